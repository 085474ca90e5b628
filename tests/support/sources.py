"""The results of single sources, as ``why DESTINATION PORT`` finds them."""

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.model.names.lookup import find_destination
from ko_tui.backend.paths.connection.summary import ConnectionSummary
from ko_tui.backend.paths.reach.reachability import Reachability, reach
from ko_tui.backend.paths.trace.request import EVERY_SOURCE, TraceRequest, check_request, parse_words


def reach_from(cluster: Cluster, source: str, *words: str) -> ConnectionSummary:
    """Return the result of the source with a key, without those of the others. ``words`` start with a destination."""
    request = check_request(parse_words([EVERY_SOURCE, *words]))
    destination = find_destination(cluster, request.destination, request.namespace)
    reachability = Reachability(cluster)
    ((_, summary),) = reachability.results(
        request, reachability.roster.bit(reachability.endpoints[source]), destination
    )
    return summary


def reach_all(cluster: Cluster, request: TraceRequest) -> dict[str, ConnectionSummary]:
    """Return the result of each source by its key, the worst first."""
    return {source.key: summary for source, summary in reach(cluster, request)}
