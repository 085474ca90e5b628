"""The reachability grid: from the pods of each namespace, subnet or node to every Service."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import Literal, get_args

from msgspec import Struct, field

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.lookup import service_ports
from ko_tui.backend.reach.reachability import EndpointFilter, Reachability, any_endpoint
from ko_tui.backend.reach.result import Reach
from ko_tui.backend.source import Cancel
from ko_tui.backend.trace.request import TraceRequest
from ko_tui.errors import ClusterError, UsageError
from ko_tui.i18n import english

Grouping = Literal["namespace", "subnet", "node", "pod"]
GROUPINGS: tuple[Grouping, ...] = get_args(Grouping)


class GridTarget(Struct, frozen=True):
    """The first port of a Service. ``title`` is its name and port, with the namespace if the name is ambiguous."""

    service: Endpoint
    request: TraceRequest
    title: str


class GridCell(Struct, frozen=True):
    """How many of ``count`` sources can connect, could not be traced, or can connect only ``partly``."""

    count: int = 0
    reached: int = 0
    unknown: int = 0
    partly: int = 0

    @classmethod
    def of(cls, results: Sequence[Reach]) -> GridCell:
        states = Counter("partly" if reach.partly else reach.reached for reach in results)
        return cls(len(results), reached=states[True], unknown=states[None], partly=states["partly"])


class GridColumn(Struct, frozen=True):
    """The results of all sources for one Service. ``problem`` is why none could be traced."""

    target: GridTarget
    results: Sequence[Reach] = ()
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
            return source.short_key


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
) -> Iterator[GridColumn]:
    """Yield the column of each target as soon as it is traced, until cancelled. Raises ClusterError kinds."""
    cancel = cancel or Cancel()
    reachability = Reachability(cluster, cancel=cancel)
    for target in targets:
        if cancel.cancelled:
            return
        try:
            column = GridColumn(target, reachability.to(target.request, is_source=is_source))
        except (ClusterError, UsageError) as error:
            column = GridColumn(target, problem=error.what)
        if not cancel.cancelled:  # otherwise it has only some of the sources
            yield column


def summarize_grid(columns: Sequence[GridColumn], by: Grouping) -> list[ServiceSummary]:
    """Return the grid in the form that JSON has."""
    summaries = []
    for column in columns:
        cells = column.cells(by)
        groups = {
            name: GroupSummary(
                cells[name].count, cells[name].reached, cells[name].unknown, dict(failure_reasons(results))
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
            sources.setdefault(reach.why, []).append(reach.source.short_key)
    return sorted(sources.items(), key=lambda reason: (-len(reason[1]), english(reason[0])))
