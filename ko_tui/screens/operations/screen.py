"""The screen that runs operations on a cluster, and shows their results."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from functools import partial
from typing import TYPE_CHECKING, ClassVar, Literal

from textual import events
from textual.containers import Container
from textual.widget import Widget

from ko_tui.backend.access.cluster.question import fresh_facts
from ko_tui.backend.access.source import ExecCancelledError
from ko_tui.backend.model.state.members import describe_servers
from ko_tui.errors import KoError
from ko_tui.i18n import N_, tr
from ko_tui.render.columns import Column
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import BLANK, Line
from ko_tui.render.report import report_lines
from ko_tui.screens.completion_names import request_names
from ko_tui.screens.confirmation import check_write_mode, confirm_change
from ko_tui.screens.file_names import complete_path
from ko_tui.screens.operations.definitions import (
    OPERATIONS,
    Operation,
    OperationFunction,
    OperationRun,
    ProposedChange,
)
from ko_tui.screens.table import TableScreen
from ko_tui.util.escaping import visible
from ko_tui.widgets.commands import Command
from ko_tui.widgets.line_table import LineTable
from ko_tui.widgets.line_view import LineView
from ko_tui.widgets.panel import ListPanel
from ko_tui.widgets.shortcuts import Shortcut
from ko_tui.widgets.text_view import TextView

if TYPE_CHECKING:
    from ko_tui.backend.access.cluster.connection import Cluster
    from ko_tui.backend.access.source import Cancel
    from ko_tui.backend.model.finding import Finding, Report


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
        self.texts: list[str] = []
        self.shows_passed = False
        self._stopped = False  # the shown operation was stopped by ctrl+c

    def body(self) -> Iterable[Widget]:
        with Container(classes="panes"):
            table = LineTable[Operation](
                [
                    Column(N_("OPERATION"), lambda operation: operation.name, "name", 17, 20),
                    Column("", lambda operation: glyphs().warn if operation.propose else " ", "warn", 2, 2),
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
        if fresh and self.shown_operation is not None:
            self._submit(self.shown_operation, self.argument)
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

    def _start(self, operation: Operation, argument: str = "") -> None:
        running = self.tasks.get("operation")
        if running is not None and running.cleans_up:
            self.notices.warn(tr("{label} is still running. Press ctrl+c to stop it.", label=running.label))
            return
        shown = self.table.shown()
        if operation in shown:  # one that a command starts is not selected yet
            with self.table.prevent(LineView.Moved):  # its handler would replace the next notice
                self.table.cursor = shown.index(operation)
        refusal = tr("{name} changes the cluster, but ko-tui is read-only.", name=operation.name)
        if operation.propose and not check_write_mode(self, refusal):
            return
        self._prompted = operation
        if argument or not operation.needs:
            self._submit(operation, argument)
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
            self._submit(self._prompted, text.strip())

    def _submit(self, operation: Operation, argument: str) -> None:
        """Run an operation that only reads; validate and confirm one that changes the cluster."""
        if operation.run is not None:
            self._run(operation, operation.run, argument)
        elif operation.propose is not None:
            propose = operation.propose
            self.run_task(
                "operation",
                lambda session, _cancel: fresh_facts()(propose)(session, argument),
                partial(self._confirm, operation, argument),
                label=tr("checking {name}", name=operation.name),
            )

    def _confirm(self, operation: Operation, argument: str, proposal: ProposedChange) -> None:
        lines: list[Line] = [
            [(f"{operation.name} {argument}".strip(), "strong")],
            BLANK,
            [(tr(proposal.effect), "warn")],
        ]
        confirm_change(self, lines, proposal.target, lambda: self._run(operation, proposal.run, argument))

    def _run(self, operation: Operation, run: OperationFunction, argument: str) -> None:
        self.shown_operation = operation
        self.argument = argument
        self.checks = []
        self.texts = []
        self._draw()

        def work(session: Cluster, cancel: Cancel) -> Report | str:
            report = partial(self.report_progress, cancel)
            return run(OperationRun(session, cancel, argument, report, report))

        self._stopped = False
        self.run_task(
            "operation",
            work,
            self._finished,
            label=operation.name,
            on_error=self._failed,
            on_progress=self._add_progress,
            cleans_up=operation.propose is not None,
        )
        self.count_text = ""
        self.taken_at = 0.0
        self.update_title()
        self.view.focus()

    def tasks_changed(self) -> None:
        running = self.tasks.get("operation")
        self._stopped |= running is not None and running.stopping
        super().tasks_changed()

    def _add_progress(self, progress: list[Finding] | str) -> None:
        if isinstance(progress, str):
            self.texts.append(progress)
        else:
            self.checks += progress
        self._draw()

    def _finished(self, outcome: Report | str) -> None:
        if isinstance(outcome, str):
            self.texts.append(outcome)
        else:
            self.checks = list(outcome.checks)
            self.texts.insert(0, tr("{name}: {text}", name=tr(outcome.title), text=tr(outcome.summary)))
        self._draw()
        if self._stopped:
            self.notices.warn(tr("Stopped."))
        status = tr("stopped") if self._stopped else tr("done")
        self.mark_loaded(tr("{count} checks", count=len(self.checks)) if self.checks else status)

    def _failed(self, error: KoError) -> None:
        if isinstance(error, ExecCancelledError):
            self.texts.append(tr("Stopped: {reason}", reason=error.what))
            self._draw()
            self.notices.warn(tr("Stopped."))
            self.mark_loaded(tr("stopped"))
            return
        self.texts.append(str(error))
        self._draw()
        self.mark_loaded(tr("failed"))
        self.notices.show_error(error)

    def _draw(self) -> None:
        view = self.view
        at_end = view.cursor >= view.line_count() - 1
        lines: list[Line] = [
            [(visible(tr(row)), "strong")] for text in self.texts for row in text.split("\n")
        ]
        lines += report_lines(self.checks, view.size.width, show_passed=self.shows_passed, keys=True)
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
