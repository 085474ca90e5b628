"""The reachability grid: from each pod, or those of each namespace, subnet or node, to every Service."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import groupby
from typing import Literal

from msgspec import Struct

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.lookup import service_ports
from ko_tui.backend.reach.reachability import Reach, Reachability
from ko_tui.backend.source import Cancel
from ko_tui.backend.trace.request import TraceRequest
from ko_tui.errors import ClusterError, UsageError

Grouping = Literal["namespace", "subnet", "node", "pod"]
GROUPINGS: tuple[Grouping, ...] = ("namespace", "subnet", "node", "pod")


class GridTarget(Struct, frozen=True):
    """A Service's first port. ``title`` is its name and port, with the namespace where several have the name."""

    service: Endpoint
    request: TraceRequest
    title: str


class GridCell(Struct, frozen=True):
    """How many of ``count`` sources can connect; ``partly`` only some connections; ``unknown`` could not be traced."""

    count: int = 0
    reached: int = 0
    unknown: int = 0
    partly: int = 0


class GridColumn(Struct, frozen=True):
    """Who reaches one Service. ``problem`` says why nothing could be traced."""

    target: GridTarget
    results: Sequence[Reach] = ()
    problem: str = ""
    _cells: dict[Grouping, dict[str, GridCell]] = {}

    def cells(self, by: Grouping) -> dict[str, GridCell]:
        """Return a cell for each group with sources."""
        if by not in self._cells:
            found: dict[str, list[bool | str | None]] = {}
            for one in self.results:
                state = "partly" if one.partly else one.reached
                found.setdefault(group_of(one.source, by), []).append(state)
            self._cells[by] = {
                name: GridCell(len(each), *map(each.count, (True, None, "partly")))
                for name, each in found.items()
            }
        return self._cells[by]

    def of(self, by: Grouping, name: str) -> list[Reach]:
        """Return the results of one cell."""
        return [one for one in self.results if group_of(one.source, by) == name]


def group_of(source: Endpoint, by: Grouping) -> str:
    """Return the name of the group that a source belongs to."""
    own = {
        "namespace": source.namespace,
        "subnet": source.switch,
        "node": source.node,
        "pod": source.short_key,
    }
    return own[by]


def group_names(columns: Iterable[GridColumn], by: Grouping) -> list[str]:
    """Return the names of all groups with sources, in order."""
    return sorted({name for column in columns for name in column.cells(by)})


def grid_targets(
    cluster: Cluster,
    *,
    is_target: Callable[[Endpoint], bool] = lambda _end: True,
    cancel: Cancel | None = None,
) -> list[GridTarget]:
    """Return the Services that have an address and a port, by namespace and name."""
    ends = cluster.inventory(cancel=cancel).endpoints
    services = [end for end in ends if end.kind == "service" and end.ips and end.ports and is_target(end)]
    names = Counter(end.name for end in services)
    found = []
    for end in sorted(services, key=lambda end: (end.namespace, end.name)):
        port = service_ports(end)[0]
        name = end.name if names[end.name] == 1 else f"{end.namespace}/{end.name}"
        request = TraceRequest("everybody", end.key, port.protocol, dst_port=port.number)
        found.append(GridTarget(end, request, f"{name}:{port.number}"))
    return found


def reach_grid(
    cluster: Cluster,
    wanted: Sequence[GridTarget],
    *,
    is_source: Callable[[Endpoint], bool] = lambda _end: True,
    cancel: Cancel | None = None,
) -> Iterator[GridColumn]:
    """Yield a column for each target as it is ready; ends early when cancelled. Raises ClusterError kinds."""
    reachability = Reachability(cluster, cancel=cancel)
    for target in wanted:
        if cancel is not None and cancel.cancelled:
            return
        try:
            column = GridColumn(target, reachability.to(target.request, is_source=is_source))
        except (ClusterError, UsageError) as error:
            column = GridColumn(target, problem=error.what)
        if cancel is not None and cancel.cancelled:  # it holds a part of the sources only
            return
        yield column


def grid_json(columns: Sequence[GridColumn], by: Grouping) -> list[dict[str, object]]:
    """Return one object for each Service: its cells, each with the reasons of those that cannot connect."""
    return [
        {
            "service": column.target.service.key,
            "protocol": str(column.target.request.protocol),
            "port": column.target.request.dst_port,
            "problem": column.problem,
            "from": {
                name: {
                    "sources": cell.count,
                    "reached": cell.reached,
                    "unknown": cell.unknown,
                    "reasons": {str(why): keys for why, keys in failure_reasons(column.of(by, name))},
                }
                for name, cell in sorted(column.cells(by).items())
            },
        }
        for column in columns
    ]


def failure_reasons(results: Iterable[Reach]) -> list[tuple[str, list[str]]]:
    """Return each reason why sources cannot connect, with their names, the most frequent first."""
    failed = sorted((one for one in results if not one.reached), key=lambda one: one.why)
    found = [
        (why, [one.source.short_key for one in alike]) for why, alike in groupby(failed, lambda one: one.why)
    ]
    return sorted(found, key=lambda pair: -len(pair[1]))
