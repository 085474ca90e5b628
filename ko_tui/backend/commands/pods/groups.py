"""Sum up the states of pods by workload or by namespace."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from msgspec import Struct

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.model.finding import RANK, Finding, Severity


class PodGroup(Struct, frozen=True):
    """The pods of a workload, or of a namespace if ``workload`` is "". ``problems`` counts those that have one."""

    namespace: str
    workload: str
    pods: int
    problems: int
    worst: Finding


def group_pods(states: Iterable[tuple[Endpoint, Finding]], *, by_workload: bool) -> list[PodGroup]:
    """Return the groups of all endpoints except nodes, the worst first."""
    members: dict[tuple[str, str], list[tuple[Endpoint, Finding]]] = {}
    for endpoint, state in states:
        if endpoint.namespace:
            workload = (endpoint.workload or endpoint.name) if by_workload else ""
            members.setdefault((endpoint.namespace, workload), []).append((endpoint, state))
    groups = [_summarize(namespace, workload, pairs) for (namespace, workload), pairs in members.items()]
    return sorted(groups, key=lambda group: (RANK[group.worst.severity], group.namespace, group.workload))


def _summarize(namespace: str, workload: str, states: Sequence[tuple[Endpoint, Finding]]) -> PodGroup:
    # Names are counted, so that a pod with several NICs counts once.
    pods = {endpoint.name for endpoint, _ in states if endpoint.kind != "service"}
    failed = {
        endpoint.name for endpoint, state in states if state.severity in (Severity.CRITICAL, Severity.WARNING)
    }
    worst = min((state for _, state in states), key=lambda state: RANK[state.severity])
    return PodGroup(namespace, workload, len(pods), len(failed), worst)
