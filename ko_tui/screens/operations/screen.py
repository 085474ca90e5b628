"""The screen that runs operations on a cluster, and shows their results."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from functools import partial
from typing import TYPE_CHECKING, ClassVar, Literal

from textual import events
from textual.containers import Container
from textual.widget import Widget

from ko_tui.errors import KoError
from ko_tui.i18n import N_, tr
from ko_tui.render.lines import Line, glyphs
from ko_tui.render.report import report_lines
from ko_tui.screens.completion import learn
from ko_tui.screens.confirmation import check_write_mode, confirm_change
from ko_tui.screens.operations.definitions import OPERATIONS, Operation, Proposal, Run, Runner
from ko_tui.screens.table import TableScreen
from ko_tui.util.escaping import visible
from ko_tui.widgets.commands import Command
from ko_tui.widgets.line_table import Column, LineTable
from ko_tui.widgets.line_view import LineView
from ko_tui.widgets.panel import ListPanel
from ko_tui.widgets.prompt import PromptLine
from ko_tui.widgets.text_view import TextView

if TYPE_CHECKING:
    from ko_tui.backend.finding import Finding, Report
    from ko_tui.backend.session import Session
    from ko_tui.backend.source import Cancel


class OperationsScreen(TableScreen["Operation"]):
    """The list of operations, and the results of the last one beside or below it."""

    mode = "operations"
    counts_rows = False
    enter_hint = "start"
    commands: ClassVar[tuple[Command, ...]] = (
        Command("operations.passed", "v", N_("Show or hide passed checks"), N_("show passed"), action="well"),
        Command(
            "operations.pane",
            "tab",
            N_("Switch between list and results"),
            N_("results"),
            action="other_pane",
        ),
        Command(
            "operations.filter",
            "slash",
            N_("Filter the list, or find in the results"),
            N_("/find"),
            action="filter",
        ),
    )

    def __init__(self) -> None:
        super().__init__()
        self.chosen: Operation | None = None  # whose results are shown
        self.argument = ""
        self._asked: Operation | None = None  # whose argument is being typed
        self._members: list[tuple[str, str]] = []  # of the database whose member is being typed
        self.checks: list[Finding] = []
        self.words: list[str] = []
        self.well = False
        self._stopped = False  # the one whose results are shown was stopped by ctrl+c

    def body(self) -> Iterable[Widget]:
        with Container(classes="panes"):
            table = LineTable[Operation](
                [
                    Column(N_("OPERATION"), lambda o: o.name, "name", 17, 20),
                    Column("", lambda o: glyphs().warn if o.propose else " ", "warn", 2, 2),
                    Column(N_("WHAT IT DOES"), lambda o: tr(o.summary), "", 30, 70, is_answer=True),
                ],
                identity=lambda o: o.name,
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
        return (f"{self.chosen.name} {self.argument}".strip() if self.chosen is not None else "",)

    def hints(self) -> Sequence[tuple[str, str]]:
        return () if self.focused is self.view else super().hints()

    def load(self, *, fresh: bool = False) -> None:
        if fresh and self.chosen is not None:
            self._named_all(self.chosen, self.argument)
        for kind in ("node", "datapath"):
            learn(self, kind)

    def apply_args(self, words: str) -> None:
        """Start ``kick nb ab12``, the operation with its argument; filter by words that name no operation."""
        named = [o for o in OPERATIONS if f"{words} ".startswith(f"{o.name} ")]
        operation = max(named, key=lambda o: len(o.name), default=None)
        argument = words.removeprefix(operation.name).strip() if operation is not None else ""
        if operation is None or (argument and not operation.needs):
            self.filter_changed(words)
        else:
            self._start(operation, argument)

    # -- starting -------------------------------------------------------------------------------------------------

    def open_row(self, row: Operation) -> None:
        if self.focused is not self.view:
            self._start(row)

    def show_details(self) -> None:
        """Show in the message line what an operation does: the list may have no room for all of it."""
        if self.focused is self.table and self.table.current is not None:
            self.notices.show(self.table.current.summary, "dim")

    def on_descendant_focus(self, event: events.DescendantFocus) -> None:
        """Give the focused one most of the room, where the two share a small screen."""
        if event.widget in (self.table, self.view):
            self.set_class(event.widget is self.view, "-reading")

    def _start(self, operation: Operation, argument: str = "") -> None:
        running = self.tasks.get("operation")
        if running is not None and running.cleans_up:
            self.notices.show(
                tr("{label} is still running. Press ctrl+c to stop it.", label=running.label), "warn"
            )
            return
        shown = self.table.shown()
        if operation in shown:  # named behind a colon, it is not under the cursor yet
            with self.table.prevent(LineView.Moved):  # what is told next stays
                self.table.cursor = shown.index(operation)
        refusal = tr("{name} changes the cluster, and ko-tui is read-only.", name=operation.name)
        if operation.propose and not check_write_mode(self, refusal):
            return
        self._asked = operation
        if argument or not operation.needs:
            self._named_all(operation, argument)
            return
        self.notices.show(operation.hint)
        if operation.needs == "member":
            self._ask_members("sb" if operation.name.endswith(" sb") else "nb")
        self.query_one(PromptLine).open(
            f"{operation.needs}: ",
            operation.hint if operation.needs == "file" and "." in operation.hint else "",
            completer=partial(self._complete, operation),
        )

    def _ask_members(self, database: Literal["nb", "sb"]) -> None:
        """Offer the members of the database, listed again each time: the dead one matters."""
        from ko_tui.backend.operations.members import describe_servers

        self._members = []

        def arrived(members: list[tuple[str, str]]) -> None:
            self._members = members
            self.query_one(PromptLine).offer_again()

        self.run_task("members", lambda session, _cancel: describe_servers(session, database), arrived)

    def _complete(self, operation: Operation, text: str) -> list[tuple[str, str]]:
        if operation.needs == "member" and self._members:
            return [(server_id, role) for server_id, role in self._members if text in server_id]
        names = self.ko.completion_names.get({"subnet": "datapath"}.get(operation.needs, operation.needs), [])
        matches: list[tuple[str, str]] = [(name, operation.needs) for name in names if text in name]
        return matches or ([] if text else [("", operation.hint)])

    def prompt_submitted(self, sign: str, text: str) -> None:
        if self._asked is not None:
            self._named_all(self._asked, text.strip())

    def _named_all(self, operation: Operation, argument: str) -> None:
        if operation.run is not None:
            self._run(operation, operation.run, argument)
        elif operation.propose is not None:
            propose = operation.propose
            # Checked first: what cannot be done is not asked about.
            self.run_task(
                "operation",
                lambda session, _cancel: propose(session, argument),
                partial(self._confirm, operation, argument),
                label=tr("checking {name}", name=operation.name),
            )

    def _confirm(self, operation: Operation, argument: str, proposal: Proposal) -> None:
        lines: list[Line] = [
            [(f"{operation.name} {argument}".strip(), "strong")],
            [("", "")],
            [(tr(proposal.effect), "warn")],
        ]
        confirm_change(self, lines, proposal.target, lambda: self._run(operation, proposal.run, argument))

    def _run(self, operation: Operation, run: Runner, argument: str) -> None:
        self.chosen = operation
        self.argument = argument
        self.checks = []
        self.words = []
        self._draw()

        def question(session: Session, cancel: Cancel) -> Report | str:
            report = partial(self.report_progress, cancel)
            return run(Run(session, cancel, argument, report, report))

        self._stopped = False
        self.run_task(
            "operation",
            question,
            self._done,
            label=operation.name,
            on_error=self._failed,
            on_progress=self._heard,
            cleans_up=operation.propose is not None,
        )
        self.count_text = ""  # of what ran before
        self.taken_at = 0.0
        self.update_title()
        self.view.focus()

    def tasks_changed(self) -> None:
        running = self.tasks.get("operation")
        self._stopped |= running is not None and running.stopping
        super().tasks_changed()

    def _heard(self, part: list[Finding] | str) -> None:
        if isinstance(part, str):
            self.words.append(part)
        else:
            self.checks += part
        self._draw()

    def _done(self, outcome: Report | str) -> None:
        if isinstance(outcome, str):
            self.words.append(outcome)
        else:
            self.checks = list(outcome.checks)
            self.words.insert(0, tr("{name}: {text}", name=tr(outcome.title), text=tr(outcome.summary)))
        self._draw()
        if self._stopped:
            self.notices.show(tr("Stopped."), "warn")
        words = tr("stopped") if self._stopped else tr("done")
        self.mark_loaded(tr("{count} checks", count=len(self.checks)) if self.checks else words)

    def _failed(self, error: KoError) -> None:
        from ko_tui.backend.source import ExecCancelledError

        if isinstance(error, ExecCancelledError):
            self.words.append(f"Stopped: {error.what}")
            self._draw()
            self.notices.show(tr("Stopped."), "warn")
            self.mark_loaded("stopped")
            return
        self.words.append(str(error))
        self._draw()
        self.mark_loaded("failed")
        self.notices.show_error(error)

    # -- results --------------------------------------------------------------------------------------------------

    def _draw(self) -> None:
        view = self.view
        at_end = view.cursor >= view.line_count() - 1
        lines: list[Line] = [
            [(visible(tr(row)), "strong")] for text in self.words for row in text.split("\n")
        ]
        lines += report_lines(self.checks, view.size.width, show_passed=self.well, keys=True)
        view.show_lines(lines or [[(tr("Working") + glyphs().ellipsis, "dim")]], stay=True, fold=True)
        if at_end and not self.checks:  # follow the steps, unless one has scrolled back
            view.lines_changed(cursor=view.line_count() - 1)

    def action_well(self) -> None:
        self.well = not self.well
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
