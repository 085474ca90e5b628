"""A connection that fails, with what is needed to propose repairs for it."""

from __future__ import annotations

from msgspec import Struct

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.base import ObjectT
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import known_objects
from ko_tui.backend.paths.diagnosis.cause import Blocker
from ko_tui.backend.paths.reach.network_state import NetworkState
from ko_tui.backend.paths.reach.result import Reach
from ko_tui.backend.paths.trace.request import TraceRequest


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
        return {item.key: item for item in known_objects(self.cluster, kind, self.findings)}
