"""Choose the engine of a trace: ovn-trace where it is cheap for the cluster, else the simulator."""

from typing import NamedTuple

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.replicas.database_size import SECONDS_PER_CELL, cell_count
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.paths.trace.request import Engine
from ko_tui.texts.i18n import tr

MAX_BUSY_SECONDS = 0.5
"""How long ovn-trace may keep a database server from other work, unless it is requested by name."""
_IMPLICIT_COLUMNS = 2  # _uuid and _version


class EngineProposal(NamedTuple):
    """An engine, and the reason for it as a sentence."""

    engine: Engine
    why: str


def propose_engine(cluster: Cluster) -> EngineProposal:
    """Return the engine that suits the size of the cluster. Never raises, and downloads nothing."""
    if not cluster.live:
        return EngineProposal("local", tr("Snapshots are always traced by ko-tui."))
    cells = _count_cells(cluster)
    if cells is None:
        return EngineProposal("ovn-trace", tr("The size of the southbound database is not known."))
    seconds = cells * SECONDS_PER_CELL
    if seconds <= MAX_BUSY_SECONDS:
        return EngineProposal("ovn-trace", tr("The southbound database is small."))
    why = tr("ovn-trace would keep a database server busy for about {seconds:.1f} s.", seconds=seconds)
    return EngineProposal("local", why)


def _count_cells(cluster: Cluster) -> int | None:
    """Return the rows times the columns of all southbound tables: by the copy if it is here, else by the server."""
    if (replica := cluster.replicators["sb"].replica) is not None:
        tables = replica.database.tables.values()
        return sum(len(table) * (len(table.columns) + _IMPLICIT_COLUMNS) for table in tables)
    return read_or(None, cell_count, cluster, "sb")
