"""The screen with two traces side by side, opened where they diverge."""

from collections.abc import Iterable, Sequence
from math import inf
from typing import ClassVar, NamedTuple, Self

from textual.widget import Widget
from textual.widgets import Static

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.trace.command import with_round_trip
from ko_tui.backend.model.names.lookup import cached_names
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.debugger.fork import compare_connections, trace_beside
from ko_tui.backend.paths.trace.request import parse_other
from ko_tui.ovn.explain.trace.comparison import TraceComparison
from ko_tui.render.folding import FRAME
from ko_tui.render.lines import plain
from ko_tui.render.trace.fork import comparison_lines, fitting_fork_rows, fork_head
from ko_tui.render.trace.verdict import outcome_line
from ko_tui.screens.frame.base import BaseScreen
from ko_tui.screens.frame.screen_query import TaskFrontend
from ko_tui.texts.i18n import N_, tr
from ko_tui.widgets.commands import Command
from ko_tui.widgets.content import content
from ko_tui.widgets.menu import Menu, command_actions
from ko_tui.widgets.panel import Panel
from ko_tui.widgets.shortcuts import Shortcut
from ko_tui.widgets.text_view import TextView

COPY_WIDTH = 100  # cells
FRAME_ROWS = 6  # of the title, the borders and the keys


class Fork(NamedTuple):
    """Two connections with their comparison."""

    a: Connection
    b: Connection
    comparison: TraceComparison

    @classmethod
    def of(cls, session: Cluster, a: Connection, b: Connection) -> Fork:
        """Compare two connections. Call it in a thread."""
        return cls(a, b, compare_connections(a, b, cached_names(session, a.plan.source, b.plan.source)))


class ForkScreen(BaseScreen):
    """Two finished traces. They are called by their ``names``, or else by their packets."""

    mode = "trace"
    crumb = N_("fork")
    legend = {
        "◆": N_("fork of two traces"),
        "⊘ ✖": N_("the outcomes diverge"),
        "═": N_("same in both"),
        "├": N_("start of a pipeline"),
    }
    commands: ClassVar[tuple[Command[Self], ...]] = (
        Command("fork.unfold", Shortcut.UNFOLD, N_("Unfold or fold the equivalent stages")),
        Command("fork.path", Shortcut.FORK, N_("Stop comparing the traces"), N_("one trace")),
    )

    def __init__(self, fork: Fork, names: Sequence[str] = ()) -> None:
        super().__init__()
        self.fork = fork
        self._names = names or [each.plan.request.line() for each in (fork.a, fork.b)]
        self._is_unfolded = fork.comparison.same

    def body(self) -> Iterable[Widget]:
        yield Static(id="fork-head", markup=False)
        yield Panel(TextView(id="fork"), title=tr("Paths"), id="fork-panel")

    def load(self, *, fresh: bool = False) -> None:
        self.mark_loaded("", self.taken_at or None)

    def on_resize(self) -> None:
        a, b, comparison = self.fork
        verdicts = [outcome_line(a), outcome_line(b)]
        head = fork_head(comparison, self._names, verdicts, self.app.size.width - 4)
        self.query_one("#fork-head", Static).update(content(head))
        width = self.app.size.width - FRAME - 1
        room = self.app.size.height - len(head) - FRAME_ROWS
        self.view.show_lines(fitting_fork_rows(comparison, width, inf if self._is_unfolded else room))

    def action_unfold(self) -> None:
        self._is_unfolded = not self._is_unfolded
        self.on_resize()

    def row_menu(self) -> Menu:
        return Menu(tr("Two traces"), command_actions("fork.unfold", "fork.path", "app.copy", "app.save"))

    def action_path(self) -> None:
        self.app.pop_screen()

    def copy_text(self) -> str:
        a, b, comparison = self.fork
        return "".join(
            f"{plain(line).rstrip()}\n"
            for line in comparison_lines(comparison, self._names, COPY_WIDTH, (a, b))
        )

    save_text = copy_text


def compare_with(screen: BaseScreen, first: Connection, text: str) -> None:
    """Open a trace beside that of another source or packet, which ``text`` names."""

    def trace(session: Cluster, cancel: Cancel) -> tuple[Fork, Sequence[str]]:
        logical = trace_beside(session, parse_other(text, first.plan.request), first, cancel)
        frontend = TaskFrontend()
        return Fork.of(session, first, with_round_trip(session, logical, cancel, frontend)), frontend.notes

    def show(traced: tuple[Fork, Sequence[str]]) -> None:
        both = ForkScreen(traced[0])
        both.caveats = traced[1]
        screen.app.push_screen(both)

    screen.run_task("trace", trace, show, label=tr("tracing the other packet"), opens_screen=True)


def show_fork(screen: BaseScreen, a: Connection, b: Connection, names: Sequence[str]) -> None:
    """Open two finished traces side by side."""
    screen.run_task(
        "fork",
        lambda session, _: Fork.of(session, a, b),
        lambda fork: screen.app.push_screen(ForkScreen(fork, names)),
        label=tr("comparing"),
        opens_screen=True,
    )
