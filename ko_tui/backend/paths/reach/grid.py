"""The reachability grid: from the pods of each namespace, subnet or node to every Service."""

from __future__ import annotations

from collections import Counter
from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from functools import lru_cache
from itertools import groupby
from typing import Literal, get_args

from msgspec import Struct, field
from msgspec.structs import astuple, replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.progress import step
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.model.names.lookup import service_ports
from ko_tui.backend.model.node_limit import NodeLimit
from ko_tui.backend.model.slow_reads import list_in_parallel
from ko_tui.backend.paths.reach.reachability import EndpointFilter, Reachability, any_endpoint
from ko_tui.backend.paths.reach.result import Reach, ReachState
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.errors import ClusterError, UsageError
from ko_tui.i18n import N_, english
from ko_tui.ovn.simulate.port_masks import mask_of, set_bits

Grouping = Literal["namespace", "subnet", "node", "pod"]
GROUPINGS: tuple[Grouping, ...] = get_args(Grouping)
_FEW_TARGETS = 20  # for more Services, one list of all EndpointSlices replaces a request for each


class GridTarget(Struct, frozen=True):
    """The first port of a Service. ``title`` is its name and port, with the namespace if the name is ambiguous."""

    service: Endpoint
    request: TraceRequest
    title: str


class GridCell(Struct, frozen=True):
    """How many of ``count`` sources can connect, could not be traced, and have each of the ``states``.

    Of those that can connect, ``only_ovn`` do so through a node that was not checked.
    """

    count: int = 0
    reached: int = 0
    unknown: int = 0
    states: tuple[tuple[ReachState, int], ...] = ()
    only_ovn: int = 0

    @classmethod
    def of(cls, results: Sequence[Reach]) -> GridCell:
        verdicts = Counter(reach.reached for reach in results)
        states = tuple(sorted(Counter(reach.state for reach in results).items()))
        only_ovn = sum(reach.only_ovn for reach in results)
        return _shared_cell(len(results), verdicts[True], verdicts[None], states, only_ovn)


_shared_cell = lru_cache(maxsize=4096)(GridCell)  # most cells of a large grid are equal


class PackedResults:
    """The results for one destination, with one bit for each source. A grid has too many to keep an object for each.

    ``endpoints`` are sorted by key, and ``numbers`` has their positions. The order of ``results`` is kept.
    """

    def __init__(
        self,
        results: Iterable[Reach],
        endpoints: Sequence[Endpoint],
        numbers: Mapping[str, int],
        checked_nodes: Container[str],
    ) -> None:
        self._checked_nodes = checked_nodes
        self._endpoints = endpoints
        self._runs: list[
            tuple[Reach, int, int]
        ] = []  # a result, its source's number, and the mask from there on
        for _, equal in groupby(results, key=_without_source):
            run = list(equal)
            first = numbers[run[0].source.key]
            self._runs.append((run[0], first, mask_of(numbers[result.source.key] - first for result in run)))

    def __iter__(self) -> Iterator[Reach]:
        for result, first, mask in self._runs:
            for offset in set_bits(mask):
                yield replace(result, source=self._endpoints[first + offset]).checked_on(self._checked_nodes)


def _without_source(result: Reach) -> tuple[object, ...]:
    return astuple(result)[1:]


class GridColumn(Struct, frozen=True):
    """The results of all sources for one Service. ``problem`` is why none could be traced."""

    target: GridTarget
    results: Iterable[Reach] = ()
    problem: str = ""
    _cells: dict[Grouping, dict[str, GridCell]] = field(default_factory=dict)  # a cache

    def cells(self, by: Grouping) -> dict[str, GridCell]:
        """Return the cell of each group that has sources, by the group's name."""
        if by not in self._cells:
            self._cells[by] = {name: GridCell.of(results) for name, results in self.groups(by).items()}
        return self._cells[by]

    def groups(self, by: Grouping) -> dict[str, list[Reach]]:
        """Return the results by the names of their sources' groups."""
        groups: dict[str, list[Reach]] = {}
        for reach in self.results:
            groups.setdefault(group_of(reach.source, by), []).append(reach)
        return groups

    def of(self, by: Grouping, name: str) -> list[Reach]:
        """Return the results of one cell."""
        return [reach for reach in self.results if group_of(reach.source, by) == name]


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


def group_of(source: Endpoint, by: Grouping) -> str:
    """Return the name of the group that a source belongs to."""
    match by:
        case "namespace":
            return source.namespace
        case "subnet":
            return source.switch
        case "node":
            return source.node
        case "pod":
            return source.display_key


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
    reachability = Reachability(
        cluster, cancel=cancel, nodes=nodes, services=[target.service for target in targets]
    )
    if len(targets) > _FEW_TARGETS:
        list_in_parallel(cluster, ["EndpointSlice"])
    endpoints = sorted(reachability.endpoints.values(), key=lambda endpoint: endpoint.key)
    numbers = {endpoint.key: number for number, endpoint in enumerate(endpoints)}
    with step(N_("{done:,} of {count:,} Services traced"), len(targets)) as counter:
        for target in targets:
            if cancel.cancelled:
                return
            try:
                results = reachability.to(target.request, is_source=is_source)
                column = GridColumn(
                    target, PackedResults(results, endpoints, numbers, reachability.checked_nodes)
                )
            except (ClusterError, UsageError) as error:
                column = GridColumn(target, problem=error.what)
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
