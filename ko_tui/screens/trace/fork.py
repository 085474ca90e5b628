"""The screen with two traces side by side, opened where they diverge."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from functools import partial
from typing import ClassVar, NamedTuple

from textual.geometry import Size
from textual.widget import Widget
from textual.widgets import Static

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.trace.command import with_round_trip
from ko_tui.backend.model.names.lookup import cached_names
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.debugger.fork import compare_connections, trace_beside, trace_on_copy
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.ovn.explain.trace.comparison import TraceComparison
from ko_tui.render.lines import Line, plain
from ko_tui.render.trace.fork import comparison_lines, fork_head, pair_cards
from ko_tui.render.trace.verdict import outcome_line
from ko_tui.screens.frame.base import BaseScreen
from ko_tui.screens.frame.screen_query import TaskFrontend
from ko_tui.screens.registry import make_screen
from ko_tui.screens.trace.recent import remember_trace
from ko_tui.texts.i18n import N_, tr
from ko_tui.widgets.commands import Command
from ko_tui.widgets.content import content
from ko_tui.widgets.fork_view import ForkView
from ko_tui.widgets.panel import Panel
from ko_tui.widgets.shortcuts import Shortcut
from ko_tui.widgets.sized_text import SizedText

COPY_WIDTH = 100  # cells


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
    is_provisional = False  # until the whole path of B is read
    legend = {
        "◆": N_("fork of two traces"),
        "✖": N_("the outcomes diverge"),
        "▶": N_("the chosen rival"),
        "═": N_("same in both"),
        "├": N_("start of a pipeline"),
    }
    commands: ClassVar[tuple[Command, ...]] = (
        Command("fork.unfold", Shortcut.UNFOLD, N_("Unfold or fold the equivalent stages"), N_("unfold")),
        Command("fork.path", Shortcut.FORK, N_("Show only the path of B"), N_("only B")),
        Command("fork.edit", Shortcut.EDIT, N_("Edit the packet and trace again"), N_("edit B")),
    )

    def __init__(self, fork: Fork, names: Sequence[str] = (), chosen: str | None = None) -> None:
        super().__init__()
        self.fork = fork
        self._names = names or [each.plan.request.line() for each in (fork.a, fork.b)]
        self.pairs = ForkView(fork.comparison, chosen)
        self._cards = SizedText(self._card_lines, id="flows")

    def body(self) -> Iterable[Widget]:
        yield Static(id="fork-head", markup=False)
        yield Panel(self.pairs, title=tr("Paths"), id="fork-panel")
        yield Panel(self._cards, title=tr("Flows of the selected stage"), id="flows-panel")

    def load(self, *, fresh: bool = False) -> None:
        self.mark_loaded("", self.taken_at or None)

    def on_resize(self) -> None:
        self._draw_head()

    def _draw_head(self) -> None:
        a, b, comparison = self.fork
        verdicts = [outcome_line(a), outcome_line(b, is_provisional=self.is_provisional)]
        self.query_one("#fork-head", Static).update(
            content(fork_head(comparison, self._names, verdicts, self.app.size.width - 4))
        )

    def show_details(self) -> None:
        self._cards.redraw()

    def _card_lines(self, size: Size) -> Sequence[Line]:
        return pair_cards(pair, *size) if (pair := self.pairs.current) else ()

    def action_unfold(self) -> None:
        self.pairs.toggle_folding()

    def action_edit(self) -> None:
        self.app.push_screen(make_screen("trace", self.fork.b))

    def action_path(self) -> None:
        self.app.pop_screen()

    def activate_line(self) -> None:
        self.action_path()

    def copy_text(self) -> str:
        a, b, comparison = self.fork
        return "".join(
            f"{plain(line).rstrip()}\n"
            for line in comparison_lines(comparison, self._names, COPY_WIDTH, (a, b))
        )

    save_text = copy_text


class NewForkScreen(ForkScreen):
    """A trace beside a new one, which is first traced on the local copy, and then in the cluster."""

    enter_hint = N_("open B here")
    is_provisional = True
    _logical: Connection | None = None  # B before its hosts were read

    def load(self, *, fresh: bool = False) -> None:
        self.run_task("trace", partial(self._trace, fresh), self._show, label=tr("reading the whole path"))

    def _trace(self, fresh: bool, session: Cluster, cancel: Cancel) -> tuple[Connection, Fork]:
        if fresh:
            session.refresh()
        logical = trace_beside(session, self.fork.b.plan.request, self.fork.a, cancel)
        frontend = TaskFrontend()
        whole = with_round_trip(session, logical, cancel, frontend)
        self.report_caveats(cancel, frontend.notes)
        return logical, Fork.of(session, self.fork.a, whole)

    def _show(self, traced: tuple[Connection, Fork]) -> None:
        self._logical, self.fork = traced
        self.is_provisional = False
        remember_trace(self, self.fork.b.plan.request, self.fork.b.outcome)
        self.pairs.show(self.fork.comparison)
        self._draw_head()
        self.show_details()
        self.mark_loaded("")

    def release_keys(self) -> None:
        self.ko.key_order.release(self)  # the provisional trace can be used

    def action_path(self) -> None:
        """Open B at the selected stage, as soon as it is complete."""

        def show_and_open(traced: tuple[Connection, Fork]) -> None:
            self._show(traced)
            self.action_path()

        if self._logical is None:
            self.run_task(
                "trace", partial(self._trace, False), show_and_open, label=tr("tracing"), opens_screen=True
            )
        else:
            pair = self.pairs.current
            screen = make_screen("trace result", self._logical, fork=self.fork, stage=pair and pair.b)
            assert isinstance(screen, BaseScreen)
            screen.caveats = self.caveats
            self.app.switch_screen(screen)


def begin_fork(first: Connection, request: TraceRequest, session: Cluster, cancel: Cancel) -> Fork:
    """Return a trace beside the provisional one of a request. Raises UsageError and ClusterError."""
    return Fork.of(
        session,
        first,
        trace_on_copy(session, request, first) or trace_beside(session, request, first, cancel),
    )


def open_fork(
    screen: BaseScreen,
    first: Connection,
    find_request: Callable[[Cluster], TraceRequest],
    chosen: str | None = None,
) -> None:
    """Open a trace beside that of another request; at the flow with the UUID ``chosen``, if one is given."""
    screen.run_task(
        "trace",
        lambda session, cancel: begin_fork(first, find_request(session), session, cancel),
        lambda fork: screen.app.push_screen(NewForkScreen(fork, chosen=chosen)),
        label=tr("tracing the other packet"),
        opens_screen=True,
    )


def show_fork(screen: BaseScreen, a: Connection, b: Connection, names: Sequence[str]) -> None:
    """Open two finished traces side by side."""
    screen.run_task(
        "fork",
        lambda session, _: Fork.of(session, a, b),
        lambda fork: screen.app.push_screen(ForkScreen(fork, names)),
        label=tr("comparing"),
        opens_screen=True,
    )
