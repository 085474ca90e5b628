"""The reachability grid: from the pods of each namespace, subnet or node to every Service."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import lru_cache
from operator import attrgetter
from typing import Literal

from msgspec import Struct, field

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.progress import step
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.model.names.lookup import service_ports
from ko_tui.backend.model.node_limit import NodeLimit
from ko_tui.backend.model.slow_reads import list_in_parallel
from ko_tui.backend.paths.reach.reachability import EndpointFilter, Reachability, any_endpoint
from ko_tui.backend.paths.reach.result import Reach, ReachState
from ko_tui.backend.paths.reach.results import Results
from ko_tui.backend.paths.reach.tracer import TargetPort
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.errors import ClusterError, UsageError
from ko_tui.texts.i18n import N_, english
from ko_tui.util.bit_masks import merge_masks

Grouping = Literal["namespace", "subnet", "node", "pod"]
_GROUP_OF: Mapping[Grouping, Callable[[Endpoint], str]] = {
    "namespace": attrgetter("namespace"),
    "subnet": attrgetter("switch"),
    "node": attrgetter("node"),
    "pod": attrgetter("display_key"),
}
FEW_SERVICES = 20  # for more Services, one list of all EndpointSlices replaces a request for each


class GridTarget(Struct, frozen=True):
    """The first port of a Service. ``title`` is its name and port, with the namespace if the name is ambiguous."""

    service: Endpoint
    request: TraceRequest
    title: str


class GridCell(Struct, frozen=True, cache_hash=True):
    """How many of ``count`` sources can connect, could not be traced, and have each of the ``states``.

    Of those that can connect, ``only_ovn`` do so through a node that was not checked.
    """

    count: int = 0
    reached: int = 0
    unknown: int = 0
    states: tuple[tuple[ReachState, int], ...] = ()
    only_ovn: int = 0


_Kind = tuple[ReachState, bool | None, bool]
"""The state, ``reached`` and ``only_ovn`` of a result."""


@lru_cache(maxsize=4096)  # most cells of a large grid are equal
def _cell(kinds: tuple[_Kind, ...], counts: tuple[int, ...]) -> GridCell:
    states = Counter[ReachState]()
    verdicts = Counter[bool | None]()
    only_ovn = 0
    for (state, reached, is_only_ovn), count in zip(kinds, counts, strict=True):
        states[state] += count
        verdicts[reached] += count
        only_ovn += count * is_only_ovn
    return GridCell(sum(counts), verdicts[True], verdicts[None], tuple(sorted((+states).items())), only_ovn)


class GridColumn(Struct, frozen=True):
    """The results of all sources for one Service. ``problem`` is why none could be traced."""

    target: GridTarget
    results: Results
    problem: str = ""
    _cells: dict[Grouping, dict[str, GridCell]] = field(default_factory=dict)  # a cache

    def cells(self, by: Grouping) -> dict[str, GridCell]:
        """Return the cell of each group that has sources, by the group's name."""
        if by not in self._cells:
            masks = merge_masks(
                ((reach.state, reach.reached, reach.only_ovn), mask) for mask, reach in self.results.by_state
            )
            groups = self.results.roster.groups(_GROUP_OF[by])
            counts = zip(
                *([(mask & group).bit_count() for group in groups.values()] for mask in masks.values()),
                strict=True,
            )
            kinds = tuple(masks)
            self._cells[by] = {
                name: _cell(kinds, row) for name, row in zip(groups, counts, strict=False) if any(row)
            }
        return self._cells[by]

    def groups(self, by: Grouping) -> dict[str, list[Reach]]:
        """Return the results by the names of their sources' groups."""
        groups: dict[str, list[Reach]] = {}
        for reach in self.results:
            groups.setdefault(_GROUP_OF[by](reach.source), []).append(reach)
        return groups


class GroupSummary(Struct, frozen=True):
    """A cell in JSON. ``reasons`` has the sources that cannot connect, by reason."""

    sources: int
    reached: int
    only_ovn: int
    unknown: int
    reasons: dict[str, list[str]]


class ServiceSummary(Struct, frozen=True):
    """A column in JSON."""

    service: str
    protocol: str
    port: int
    problem: str
    groups: dict[str, GroupSummary] = field(name="from")


def group_names(columns: Iterable[GridColumn], by: Grouping) -> list[str]:
    """Return the sorted names of all groups that have sources."""
    return sorted({name for column in columns for name in column.cells(by)})


def grid_targets(
    cluster: Cluster, *, is_target: EndpointFilter = any_endpoint, cancel: Cancel | None = None
) -> list[GridTarget]:
    """Return the Services that have an address and a port, sorted by namespace and name."""
    services = [
        endpoint
        for endpoint in cluster.inventory(cancel=cancel).endpoints
        if endpoint.kind == "service" and endpoint.ips and endpoint.ports and is_target(endpoint)
    ]
    name_counts = Counter(service.name for service in services)
    targets = []
    for service in sorted(services, key=lambda service: (service.namespace, service.name)):
        port = service_ports(service)[0]
        name = service.name if name_counts[service.name] == 1 else f"{service.namespace}/{service.name}"
        request = TraceRequest("everybody", service.key, port.protocol, dst_port=port.number)
        targets.append(GridTarget(service, request, f"{name}:{port.number}"))
    return targets


def reach_grid(
    cluster: Cluster,
    targets: Sequence[GridTarget],
    *,
    is_source: EndpointFilter = any_endpoint,
    cancel: Cancel | None = None,
    nodes: NodeLimit | None = None,
) -> Iterator[GridColumn]:
    """Yield the column of each target as soon as it is traced, until cancelled. Raises ClusterError kinds."""
    cancel = cancel or Cancel()
    reachability = Reachability(cluster, cancel=cancel, nodes=nodes)
    reachability.expected = [
        TargetPort(each.service, each.request.protocol, each.request.dst_port) for each in targets
    ]
    if len(targets) > FEW_SERVICES:
        list_in_parallel(cluster, ["EndpointSlice"])
    sources = 0
    with step(N_("{done:,} of {count:,} Services traced"), len(targets)) as counter:
        for target in targets:
            if cancel.cancelled:
                return
            try:
                sources = sources or reachability.sources(target.service, is_source)
                column = GridColumn(target, reachability.results(target.request, sources, target.service))
            except (ClusterError, UsageError) as error:
                column = GridColumn(target, Results(reachability.roster, target.service), error.what)
            if not cancel.cancelled:  # otherwise it has only some of the sources
                yield column
            counter.done += 1


def summarize_grid(columns: Sequence[GridColumn], by: Grouping) -> list[ServiceSummary]:
    """Return the grid in the form that JSON has."""
    summaries = []
    for column in columns:
        cells = column.cells(by)
        groups = {
            name: GroupSummary(
                cells[name].count,
                cells[name].reached,
                cells[name].only_ovn,
                cells[name].unknown,
                dict(failure_reasons(results)),
            )
            for name, results in sorted(column.groups(by).items())
        }
        request = column.target.request
        summaries.append(
            ServiceSummary(
                column.target.service.key, str(request.protocol), request.dst_port, column.problem, groups
            )
        )
    return summaries


def failure_reasons(results: Iterable[Reach]) -> list[tuple[str, list[str]]]:
    """Return each reason why sources cannot connect, with the names of these sources, the most frequent first."""
    sources: dict[str, list[str]] = {}
    for reach in results:
        if not reach.reached:
            sources.setdefault(reach.why, []).append(reach.source.display_key)
    return sorted(sources.items(), key=lambda reason: (-len(reason[1]), english(reason[0])))
