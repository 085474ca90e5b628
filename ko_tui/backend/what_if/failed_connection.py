"""A connection that fails, with what is needed to propose repairs for it."""

from __future__ import annotations

from msgspec import Struct

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.listing import list_decoded
from ko_tui.backend.diagnosis.cause import Blocker
from ko_tui.backend.finding import Finding
from ko_tui.backend.kinds.base import ObjectT
from ko_tui.backend.reach.network_state import NetworkState
from ko_tui.backend.reach.result import Reach
from ko_tui.backend.trace.request import TraceRequest


class FailedConnection(Struct, frozen=True):
    """A connection in one state of the network, its result, and the cause. ``findings`` collects read failures."""

    state: NetworkState
    request: TraceRequest
    source: Endpoint
    destination: Endpoint
    reach: Reach
    cause: Blocker
    findings: list[Finding]

    @property
    def cluster(self) -> Cluster:
        return self.state.cluster

    def objects(self, kind: type[ObjectT]) -> dict[str, ObjectT]:
        """Return the objects of a kind by their keys; none if they cannot be listed."""
        return {item.key: item for item in list_decoded(self.cluster, kind, self.findings)}


def host_cidr(address: str) -> str:
    """Return the CIDR that contains only this address."""
    return f"{address}/{128 if ':' in address else 32}"
