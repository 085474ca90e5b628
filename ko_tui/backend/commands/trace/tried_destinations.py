"""Find the destinations that a pod, VM or node is trying to reach."""

from typing import NamedTuple

from ko_tui.backend.access.cluster.background import background_work
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.facts.traffic import outgoing_traffic
from ko_tui.backend.paths.connection.failures import find_failure
from ko_tui.backend.paths.trace.recorded import recorded_connections
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.ovn.packet import Protocol, split_port


class TriedDestination(NamedTuple):
    """The request for a destination that a source has tried, and whether its attempts fail."""

    request: TraceRequest
    has_failed: bool


@background_work()
def tried_destinations(cluster: Cluster, source: Endpoint) -> list[TriedDestination]:
    """Return those in the sockets and conntrack of a source, or in the recordings of a snapshot; failing ones first."""
    seen = outgoing_traffic(current_model(cluster), source).by_target() if cluster.has_node_outputs else {}
    failed = {target: bool(find_failure(own)) for target, own in sorted(seen.items())}
    for each in recorded_connections(cluster):
        if each.key.client == source.key:
            failed.setdefault((each.key.protocol, each.key.target), each.has_failed)
    targets = sorted(failed, key=lambda target: not failed[target])
    return [TriedDestination(request_to(source, *target), failed[target]) for target in targets]


def request_to(source: Endpoint, protocol: str, target: str) -> TraceRequest:
    """Return the request for a connection to ``ADDRESS[:PORT]``."""
    address, port = split_port(target)
    return TraceRequest(source.key, address, Protocol(protocol), int(port or 0))
