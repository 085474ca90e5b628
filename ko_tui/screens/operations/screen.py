"""The screen that runs operations on a cluster, and shows their results."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from functools import partial
from typing import TYPE_CHECKING, ClassVar, Literal

from textual import events
from textual.containers import Container
from textual.widget import Widget

from ko_tui.backend.access.source import ExecCancelledError
from ko_tui.backend.commands.query import Result
from ko_tui.backend.commands.report_result import ReportResult
from ko_tui.backend.model.state.members import describe_servers
from ko_tui.errors import KoError, NotConfirmed
from ko_tui.i18n import N_, tr
from ko_tui.render.blocks import verbatim_lines
from ko_tui.render.columns import Column
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import BLANK, Line
from ko_tui.render.report import report_heading, report_lines
from ko_tui.screens.completion_names import request_names
from ko_tui.screens.confirmation import TypedConfirmation, check_write_mode
from ko_tui.screens.file_names import complete_path
from ko_tui.screens.operations.definitions import (
    OPERATIONS,
    Operation,
)
from ko_tui.screens.operations.runner import Confirmation, OperationProgress, Output, run_operation
from ko_tui.screens.table import TableScreen
from ko_tui.widgets.commands import Command
from ko_tui.widgets.line_table import LineTable
from ko_tui.widgets.line_view import LineView
from ko_tui.widgets.panel import ListPanel
from ko_tui.widgets.shortcuts import Shortcut
from ko_tui.widgets.text_view import TextView

if TYPE_CHECKING:
    from ko_tui.backend.model.finding import Finding


class OperationsScreen(TableScreen[Operation]):
    """The list of operations, and the results of the last one beside or below it."""

    mode = "operations"
    counts_rows = False
    enter_hint = N_("start")
    commands: ClassVar[tuple[Command, ...]] = (
        Command("operations.passed", Shortcut.UNFOLD, N_("Show or hide passed checks"), N_("show passed")),
        Command(
            "operations.pane",
            Shortcut.PANE,
            N_("Switch between list and results"),
            N_("results"),
            action="other_pane",
        ),
        Command(
            "operations.filter", Shortcut.FILTER, N_("Filter the list, or find in the results"), N_("/find")
        ),
    )

    def __init__(self) -> None:
        super().__init__()
        self.shown_operation: Operation | None = None
        self.argument = ""
        self._prompted: Operation | None = None  # the one whose argument is being typed
        self._members: list[tuple[str, str]] = []  # (server ID, role), for completion
        self.checks: list[Finding] = []
        self.output: list[Line] = []
        self.shows_passed = False
        self._stopped = False  # the shown operation was stopped by ctrl+c

    def body(self) -> Iterable[Widget]:
        with Container(classes="panes"):
            table = LineTable[Operation](
                [
                    Column(N_("OPERATION"), lambda operation: operation.name, "name", 17, 20),
                    Column("", lambda operation: glyphs().warn if operation.changes else " ", "warn", 2, 2),
                    Column(
                        N_("WHAT IT DOES"),
                        lambda operation: tr(operation.summary),
                        "",
                        30,
                        70,
                        is_answer=True,
                    ),
                ],
                identity=lambda operation: operation.name,
                id="operations",
            )
            yield ListPanel(table, id="operations-panel")
            results = TextView(
                tr("Press Enter to start an operation. Changes ask for confirmation first."),
                prose=True,
                id="results",
            )
            yield ListPanel(results, title=tr("Results"), id="results-panel")

    def set_up(self) -> None:
        self.table.show(OPERATIONS)
        legend = tr("{sign} changes the cluster", sign=glyphs().warn)
        self.query_one("#operations-panel", ListPanel).set_titles(tr("Checks and repairs"), legend)

    def crumbs(self) -> Sequence[str]:
        return (
            f"{self.shown_operation.name} {self.argument}".strip()
            if self.shown_operation is not None
            else "",
        )

    def hints(self) -> Sequence[tuple[str, str]]:
        return () if self.focused is self.view else super().hints()

    def load(self, *, fresh: bool = False) -> None:
        if fresh and self.shown_operation is not None and self._check_idle():
            self._run(self.shown_operation, self.argument)
        for kind in ("node", "datapath"):
            request_names(self, kind)

    def apply_args(self, args: str) -> None:
        """Start an operation with its argument, such as ``kick nb ab12``. Any other text is a filter."""
        named = [operation for operation in OPERATIONS if f"{args} ".startswith(f"{operation.name} ")]
        operation = max(named, key=lambda operation: len(operation.name), default=None)
        argument = args.removeprefix(operation.name).strip() if operation is not None else ""
        if operation is None or (argument and not operation.needs):
            self.filter_changed(args)
        else:
            self._start(operation, argument)

    def open_row(self, row: Operation) -> None:
        if self.focused is not self.view:
            self._start(row)

    def show_details(self) -> None:
        """Show the summary of the selected operation at the foot, because its column may be too narrow."""
        if self.focused is self.table and self.table.current is not None:
            self.notices.show(self.table.current.summary, "dim")

    def on_descendant_focus(self, event: events.DescendantFocus) -> None:
        """On a small screen, give most of the room to the focused panel."""
        if event.widget in (self.table, self.view):
            self.set_class(event.widget is self.view, "-reading")

    def _check_idle(self) -> bool:
        """Return whether no change is running. If one is, show a warning."""
        running = self.tasks.get("operation")
        if running is None or not running.cleans_up:
            return True
        self.notices.warn(tr("{label} is still running. Press ctrl+c to stop it.", label=running.label))
        return False

    def _start(self, operation: Operation, argument: str = "") -> None:
        if not self._check_idle():
            return
        shown = self.table.shown()
        if operation in shown:  # one that a command starts is not selected yet
            with self.table.prevent(LineView.Moved):  # its handler would replace the next notice
                self.table.cursor = shown.index(operation)
        refusal = tr("{name} changes the cluster, but ko-tui is read-only.", name=operation.name)
        if operation.changes and not check_write_mode(self, refusal):
            return
        self._prompted = operation
        if argument or not operation.needs:
            self._run(operation, argument)
        else:
            self._prompt_for_argument(operation)

    def _prompt_for_argument(self, operation: Operation) -> None:
        self.notices.show(operation.hint)
        if operation.needs == "member":
            self._load_members("sb" if operation.name.endswith(" sb") else "nb")
        self.prompt.open(
            f"{operation.needs}: ",
            operation.default,
            completer=partial(self._complete, operation),
        )

    def _load_members(self, database: Literal["nb", "sb"]) -> None:
        """Offer the members of a database for completion. They are never cached, to show which one is dead now."""
        self._members = []

        def offer(members: list[tuple[str, str]]) -> None:
            self._members = members
            self.prompt.offer_again()

        self.run_task("members", lambda session, _cancel: describe_servers(session, database), offer)

    def _complete(self, operation: Operation, text: str) -> list[tuple[str, str]]:
        if operation.needs == "member" and self._members:
            return [(server_id, role) for server_id, role in self._members if text in server_id]
        kind = "datapath" if operation.needs == "subnet" else operation.needs
        names = complete_path(text) if kind == "file" and text else self.ko.completion_names.get(kind, [])
        matches: list[tuple[str, str]] = [(name, operation.needs) for name in names if text in name]
        return matches or ([] if text else [("", operation.hint)])

    def prompt_submitted(self, sign: str, text: str) -> None:
        if self._prompted is not None:
            self._run(self._prompted, text.strip())

    def _confirm(self, change: Confirmation) -> None:
        lines: list[Line] = [[(self.crumbs()[0], "strong")], BLANK, [(tr(change.effect), "warn")]]
        self.app.push_screen(
            TypedConfirmation(lines, change.target), lambda typed: change.answer(bool(typed))
        )

    def _run(self, operation: Operation, argument: str) -> None:
        self.shown_operation = operation
        self.argument = argument
        self.checks = []
        self.output = []
        self._draw()
        self._stopped = False
        self.run_task(
            "operation",
            partial(run_operation, self, operation, argument, self.view.size.width),
            self._finished,
            label=operation.name,
            on_error=self._failed,
            on_progress=self._add_progress,
            cleans_up=operation.changes,
        )
        self.count_text = ""
        self.taken_at = 0.0
        self.update_title()
        self.view.focus()

    def tasks_changed(self) -> None:
        running = self.tasks.get("operation")
        self._stopped |= running is not None and running.stopping
        super().tasks_changed()

    def _add_progress(self, progress: OperationProgress) -> None:
        if isinstance(progress, Output):
            self.output += progress.lines
        elif isinstance(progress, list):
            self.checks += progress
        elif not self._stopped:
            self._confirm(progress)
        self._draw()

    def _finished(self, result: Result) -> None:
        status = tr("done") if result.ok else tr("incomplete")
        if isinstance(result, ReportResult):
            self.checks = list(result.checks)
            self.output.insert(0, report_heading(result))
            status = (
                tr("state unknown") if result.ok is None else tr("{count} checks", count=len(self.checks))
            )
        self._draw()
        if self._stopped:
            self.notices.warn(tr("Stopped."))
        self.mark_loaded(tr("stopped") if self._stopped else status)

    def _failed(self, error: KoError) -> None:
        if isinstance(error, ExecCancelledError | NotConfirmed):
            self.output += verbatim_lines(tr("Stopped: {reason}", reason=error.what), "strong")
            self.notices.warn(tr("Stopped."))
            self.mark_loaded(tr("stopped"))
        else:
            self.output += verbatim_lines(str(error), "strong")
            self.mark_loaded(tr("failed"))
            self.notices.show_error(error)
        self._draw()

    def _draw(self) -> None:
        view = self.view
        at_end = view.cursor >= view.line_count() - 1
        lines = self.output + report_lines(
            self.checks, view.size.width, show_passed=self.shows_passed, keys=True
        )
        view.show_lines(lines or [[(tr("Working") + glyphs().ellipsis, "dim")]], stay=True, fold=True)
        if at_end and not self.checks:  # follow the steps, unless the user has scrolled back
            view.lines_changed(cursor=view.line_count() - 1)

    def action_passed(self) -> None:
        self.shows_passed = not self.shows_passed
        if self.checks:
            self._draw()
        else:
            self.notices.explain_key(tr("No checks yet. Select an operation and press Enter."))

    def action_other_pane(self) -> None:
        (self.table if self.focused is self.view else self.view).focus()

    async def action_back(self) -> None:
        if self.focused is self.view:
            self.table.focus()
        else:
            await super().action_back()

    def save_text(self) -> str:
        return self.view.as_text()
