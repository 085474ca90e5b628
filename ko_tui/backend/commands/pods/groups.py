"""Group pods by workload, namespace, node or subnet."""

from collections import Counter
from collections.abc import Iterable, Sequence

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.model.fault import Category

GROUP_FIELDS = {
    "workload": ("namespace", "workload"),
    "namespace": ("namespace",),
    "node": ("node",),
    "subnet": ("vpc", "subnet"),
}
"""What the parts of :func:`group_key` are."""


def group_key(endpoint: Endpoint, by: str) -> tuple[str, ...]:
    """Return the names of an endpoint's group. They are empty if it has none."""
    if by == "node":
        return (endpoint.node,)
    if by == "subnet":
        return ("", "") if endpoint.host_network or not endpoint.switch else (endpoint.vpc, endpoint.switch)
    if by == "workload" and endpoint.namespace:
        return endpoint.namespace, endpoint.workload or endpoint.name
    return (endpoint.namespace,)


def count_pods(endpoints: Iterable[Endpoint]) -> int:
    """Return the number of pods. One with several NICs counts once."""
    return len({(end.namespace, end.name) for end in endpoints if end.kind not in ("service", "node")})


def common_group(endpoints: Sequence[Endpoint], among: Sequence[Endpoint]) -> tuple[str, str] | None:
    """Return the kind and name of the smallest group that has all of several endpoints, unless it has all pods."""
    if len(endpoints) < 2:
        return None
    candidates = []
    for by in GROUP_FIELDS:
        key = group_key(endpoints[0], by)
        if key[-1] and all(group_key(end, by) == key for end in endpoints):
            sizes = Counter(group_key(end, by) for end in among if end.lsp and end.kind != "node")
            if any(other[-1] for other in sizes.keys() - {key}):
                candidates.append((sizes[key], by, key[-1]))
    return min(candidates)[1:] if candidates else None


def may_share_cause(endpoints: Sequence[Endpoint], problems: Iterable[Category]) -> bool:
    """Return whether most of some broken endpoints have the same problem, or a node is among them."""
    most = max(Counter(problems).values(), default=0)
    return 2 * most > len(endpoints) or any(end.kind == "node" for end in endpoints)
