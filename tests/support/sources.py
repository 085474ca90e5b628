"""The results of single sources, as ``why DESTINATION PORT`` finds them."""

from __future__ import annotations

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.model.names.lookup import find_destination
from ko_tui.backend.paths.reach.reachability import Reachability
from ko_tui.backend.paths.reach.result import Reach
from ko_tui.backend.paths.trace.request import EVERY_SOURCE, check_request, parse_words


def reach_from(cluster: Cluster, source: str, *words: str) -> Reach:
    """Return the result of the source with a key, without those of the others. ``words`` start with a destination."""
    request = check_request(parse_words([EVERY_SOURCE, *words]))
    destination = find_destination(cluster, request.destination, request.namespace)
    reachability = Reachability(cluster)
    (result,) = reachability.results(
        request, reachability.roster.bit(reachability.endpoints[source]), destination
    )
    return reachability.confirm(request, result)
