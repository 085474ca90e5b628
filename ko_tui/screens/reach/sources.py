"""Who can connect to what: to one destination, and as a file of tests expects."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Iterable, Sequence
from typing import TYPE_CHECKING, ClassVar

from msgspec import Struct
from msgspec.structs import replace
from textual.widget import Widget

from ko_tui.backend.reach.failures import path_reason
from ko_tui.i18n import N_, tr
from ko_tui.render.columns import node_column
from ko_tui.render.connectivity import passed_state, paths_summary
from ko_tui.render.lines import Piece
from ko_tui.render.reach import reach_groups, reach_reason, reach_state, reach_summary
from ko_tui.screens.age import taken_below
from ko_tui.screens.command_words import NO_WORDS, GivenWords
from ko_tui.screens.jumps import open_trace
from ko_tui.screens.links import object_of_endpoint
from ko_tui.screens.table import TableScreen, filter_command
from ko_tui.widgets.commands import Command, object_command
from ko_tui.widgets.filters import read_filter
from ko_tui.widgets.line_table import Column, LineTable
from ko_tui.widgets.panel import ListPanel

if TYPE_CHECKING:
    from ko_tui.backend.cluster.endpoints import Endpoint
    from ko_tui.backend.reach.connectivity import CheckedPath, ConnectivityResult
    from ko_tui.backend.reach.result import Reach
    from ko_tui.backend.session import Session
    from ko_tui.backend.source import Cancel
    from ko_tui.backend.trace.request import TraceRequest
    from ko_tui.screens.links import ObjectLookup


class ReachScreen(TableScreen["list[Reach]"]):
    """A line for each reason why sources cannot connect, then for those that can; Enter lists its sources, or shows the
    whole trace of one."""

    mode = "reach"
    enter_hint = "open"
    counts_rows = False
    topic = "reach"
    activity = tr("tracing from everywhere")
    commands: ClassVar[tuple[Command, ...]] = (object_command("reach"), filter_command("reach"))

    def __init__(
        self,
        request: TraceRequest,
        found: list[Reach] | None = None,
        origin: str = "",
        *,
        given: GivenWords = NO_WORDS,
    ) -> None:
        """Trace ``request`` from everywhere, or show what was ``found`` already for the sources of ``origin``.

        ``given`` has the options of ``ko-tui reach``."""
        super().__init__()
        self.given = given
        self.request = request
        self._found = found
        self._origin = origin

    def body(self) -> Iterable[Widget]:
        columns: list[Column[list[Reach]]] = [
            Column(N_("RESULT"), lambda r: reach_state(r[0])[0], lambda r: reach_state(r[0])[1], 9, 10),
            Column(N_("FROM"), _names, "", 22, 50, middle=True, shown=_sources),
            node_column(lambda r: r[0].source.node if len(r) == 1 else "", rank=2),
            Column(N_("REASON"), lambda r: reach_reason(r[0]), "", 36, 400, is_answer=True),
        ]
        empty = tr("The packet is traced from every pod, VM and node.")
        table = LineTable(columns, identity=lambda r: r[0].source.key, empty=empty)
        yield ListPanel(table, title=tr("Sources, with the reason for each result"))

    def crumbs(self) -> Sequence[str]:
        to = self.request.line().partition("-> ")[2]
        return (f"{self._origin} -> {to}" if self._origin else tr("reachability of {value}", value=to),)

    def load(self, *, fresh: bool = False) -> None:
        if self._found is not None and not fresh:
            self.show_result(self._found)
            self.mark_loaded(self.count_text, taken_below(self))
        else:
            self._origin = ""
            super().load(fresh=fresh)

    def fetch(self, session: Session, cancel: Cancel, *, fresh: bool) -> list[Reach]:
        from ko_tui.backend.reach.reachability import reach

        def progress(done: int, count: int) -> None:
            self.report_progress(
                cancel, tr("{done:,} of {count:,} traced", done=done, count=count), latest=True
            )

        is_source = selection(self.given.value("--from"))
        return reach(session, self.request, is_source=is_source, cancel=cancel, on_progress=progress)

    def show_result(self, answer: list[Reach]) -> None:
        groups = reach_groups(answer)
        lists_all = len(groups) == 1 or "--all" in self.given.options
        self.table.show([[one] for one in answer] if lists_all else groups)
        self.show_details()
        self.mark_loaded(reach_summary(answer, brief=True))

    def show_details(self) -> None:
        """Tell the whole reason at the foot, where the table has no room to wrap it."""
        group = self.table.current
        has_room = self.table.wanted_height(self.size.height) <= self.table.size.height
        self.notices.show("" if group is None or has_room else reach_reason(group[0]))

    def object_of(self, row: list[Reach]) -> ObjectLookup:
        """Return the object that stops the packets; for a source that can connect, the source."""
        return row[0].cause or object_of_endpoint(row[0].source)

    def open_row(self, row: list[Reach]) -> None:
        if len(row) > 1:
            self.app.push_screen(ReachScreen(self.request, row, _sources(row)))
        else:
            open_trace(self, request_of(row[0], self.request))


def selection(pattern: str, namespace: str = "") -> Callable[[Endpoint], bool]:
    """Return the test for endpoints whose name matches, and whose namespace too unless it is ""."""
    matches = read_filter(pattern).test or bool
    return lambda end: namespace in ("", end.namespace) and bool(matches(end.key))


def request_of(one: Reach, request: TraceRequest) -> TraceRequest:
    """Return the request from one source; to an endpoint that it does not reach, if there is one."""
    backend = one.missed[0] if one.missed else request.backend
    return replace(request, source=one.source.key, engine="local", backend=backend)


def _names(group: Sequence[Reach]) -> str:
    return ", ".join(one.source.short_key for one in group)


def _sources(group: Sequence[Reach]) -> str:
    """Return the name of the only source, else how many there are."""
    return group[0].source.short_key if len(group) == 1 else tr("{count:,} sources", count=len(group))


# -- The results of a file of connectivity tests --


class TestedPath(Struct, frozen=True):
    """A line: a path that is not as expected, or a test without one."""

    result: ConnectivityResult
    path: CheckedPath | None = None

    @property
    def state(self) -> Piece:
        return passed_state(
            self.result.passed if self.path is None else None if self.path.reach.reached is None else False
        )

    @property
    def source(self) -> str:
        return self.path.reach.source.short_key if self.path is not None else ""

    @property
    def destination(self) -> str:
        return self.path.destination if self.path is not None else ", ".join(self.result.test.to)

    @property
    def reason(self) -> str:
        if self.path is not None:
            return tr(path_reason(self.path))
        if self.result.wrong_endpoints:
            return tr(self.result.wrong_endpoints)
        problem = self.result.error
        return f"{tr(problem.what)} {tr(problem.next_step)}".rstrip() if problem is not None else ""


class NetworkTestsScreen(TableScreen["TestedPath"]):
    """The results of the file that the settings name, broken paths first; Enter traces one."""

    mode = "status"
    enter_hint = "trace"
    counts_rows = False
    topic = "tests"
    activity = tr("checking paths")
    commands: ClassVar[tuple[Command, ...]] = (object_command("tests"), filter_command("tests"))

    def body(self) -> Iterable[Widget]:
        columns: list[Column[TestedPath]] = [
            Column(N_("RESULT"), lambda row: row.state[0], lambda row: row.state[1], 8, 9),
            Column(N_("TEST"), lambda row: tr(row.result.test.name), "", 16, 40, rank=2),
            Column(N_("FROM"), lambda row: row.source, "", 12, 40, middle=True),
            Column(N_("TO"), lambda row: row.destination, "", 14, 40, middle=True),
            Column(N_("REASON"), lambda row: row.reason, "", 24, 400, is_answer=True),
        ]
        table = LineTable(
            columns,
            identity=lambda row: (row.result.test.name, row.source, row.destination),
            empty=N_("Every path of the tests is simulated."),
        )
        yield ListPanel(table, title=tr("Connectivity tests, failures first"))

    def crumbs(self) -> Sequence[str]:
        return (tr("tests of {value}", value=self.ko.settings.network_tests),)

    def fetch(self, session: Session, cancel: Cancel, *, fresh: bool) -> list[ConnectivityResult]:
        return session.network_tests(self.ko.settings.network_tests, cancel=cancel)

    def show_result(self, answer: list[ConnectivityResult]) -> None:
        broken = [TestedPath(result, path) for result in answer for path in result.broken]
        unknown = [TestedPath(result, path) for result in answer for path in result.unknown]
        whole = [TestedPath(result) for result in answer if not (result.broken or result.unknown)]
        whole.sort(key=lambda row: row.result.passed is True)
        self.table.show([*broken, *unknown, *whole])
        self.show_details()
        self.mark_loaded(paths_summary(answer))

    def show_details(self) -> None:
        """Tell the whole reason at the foot: its column may be too narrow."""
        row = self.table.current
        name = tr(row.result.test.name) if row is not None else ""
        self.notices.show(
            "" if row is None else tr("{name}: {text}", name=name, text=row.reason or row.state[0])
        )

    def exact_commands(self) -> list[str]:
        return [f"ko-tui check {shlex.quote(self.ko.settings.network_tests)} --all"]

    def object_of(self, row: TestedPath) -> ObjectLookup:
        """Return the object that stops the packets, else the source."""
        if row.path is None:
            return None
        return row.path.reach.cause or object_of_endpoint(row.path.reach.source)

    def open_row(self, row: TestedPath) -> None:
        if row.path is not None:
            open_trace(self, replace(row.path.request, engine="local"))
