"""The results of a file of connectivity tests."""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING, ClassVar

from msgspec import Struct
from msgspec.structs import replace
from textual.widget import Widget

from ko_tui.backend.commands.reach.check_query import CheckResult, WatchedCheck
from ko_tui.backend.paths.reach.failures import path_reason
from ko_tui.i18n import N_, tr
from ko_tui.render.columns import Column
from ko_tui.render.connectivity import passed_state, paths_summary
from ko_tui.render.lines import Piece
from ko_tui.screens.jumps import open_trace
from ko_tui.screens.links import object_of_endpoint
from ko_tui.screens.screen_query import run_query
from ko_tui.screens.table import TableScreen, filter_command
from ko_tui.widgets.commands import Command, object_command
from ko_tui.widgets.line_table import LineTable
from ko_tui.widgets.panel import ListPanel

if TYPE_CHECKING:
    from ko_tui.backend.access.cluster.connection import Cluster
    from ko_tui.backend.access.source import Cancel
    from ko_tui.backend.paths.reach.connectivity import CheckedPath, ConnectivityResult
    from ko_tui.screens.links import ObjectLookup


class TestedPath(Struct, frozen=True):
    """A row: a path of a test that failed or is unknown, or a whole test that has no such path."""

    result: ConnectivityResult
    passed: bool | None
    path: CheckedPath | None = None

    @property
    def state(self) -> Piece:
        return passed_state(self.passed)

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
        error = self.result.error
        return f"{tr(error.what)} {tr(error.next_step)}".rstrip() if error is not None else ""


class NetworkTestsScreen(TableScreen[TestedPath]):
    """The results of the file in the settings, failures first. Enter traces a path."""

    mode = "status"
    enter_hint = N_("trace")
    counts_rows = False
    topic = "tests"
    activity = N_("checking paths")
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
        return (tr("tests of {file}", file=self.ko.settings.network_tests),)

    def fetch(self, session: Cluster, cancel: Cancel, *, fresh: bool) -> CheckResult:
        return run_query(self, WatchedCheck(self.ko.settings.network_tests), session, cancel)

    def show_result(self, result: CheckResult) -> None:
        tests = result.tests
        broken = [TestedPath(test, False, path) for test in tests for path in test.broken]
        unknown = [TestedPath(test, None, path) for test in tests for path in test.unknown]
        others = [
            TestedPath(test, result.has_passed(test)) for test in tests if not (test.broken or test.unknown)
        ]
        others.sort(key=lambda row: row.passed is True)
        self.table.show([*broken, *unknown, *others])
        self.show_details()
        self.mark_loaded(paths_summary(tests))

    def show_details(self) -> None:
        """Show the full reason at the foot, because its column may be too narrow."""
        row = self.table.current
        if row is None:
            self.notices.clear()
        else:
            self.notices.show(
                tr("{name}: {text}", name=tr(row.result.test.name), text=row.reason or row.state[0])
            )

    def exact_commands(self) -> list[str]:
        return [f"ko-tui test {shlex.quote(self.ko.settings.network_tests)} --all"]

    def object_of(self, row: TestedPath) -> ObjectLookup:
        """Return the object that stops the packets, else the source."""
        if row.path is None:
            return None
        return row.path.reach.cause or object_of_endpoint(row.path.reach.source)

    def open_row(self, row: TestedPath) -> None:
        if row.path is not None:
            open_trace(self, replace(row.path.request, engine="local"))
