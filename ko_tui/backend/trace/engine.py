"""Choose the engine of a trace: ovn-trace or the simulator."""

from __future__ import annotations

from typing import NamedTuple

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.database_size import max_flows
from ko_tui.backend.trace.request import Engine
from ko_tui.errors import KoError
from ko_tui.i18n import tr


class EngineProposal(NamedTuple):
    """An engine, an upper bound of the number of logical flows (None if unknown), and the reason as a sentence."""

    engine: Engine
    flows: int | None
    why: str


def propose_engine(cluster: Cluster, threshold: int) -> EngineProposal:
    """Return the engine that suits the size of the cluster. ovn-trace reads the whole southbound database each time.

    Above ``threshold`` logical flows it is the simulator; 0 means always ovn-trace. Never raises.
    """
    if not cluster.live:
        return EngineProposal("local", None, tr("Snapshots are always traced by ko-tui."))
    try:
        flows = max_flows(cluster)
    except KoError:
        flows = None
    if flows is None:
        return EngineProposal("ovn-trace", None, tr("The size of the southbound database is not known."))
    size = tr("The southbound database has at most {flows:,} logical flows", flows=flows)
    if not threshold or flows <= threshold:
        return EngineProposal("ovn-trace", flows, tr("{size}.", size=size))
    return EngineProposal(
        "local",
        flows,
        tr("{size}; ovn-trace would read them all each time, in the pod that leads.", size=size),
    )
