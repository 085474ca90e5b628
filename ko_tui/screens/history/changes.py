"""What changed in the network, with its effect on connections in the pane; the past of a connection."""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING, Any, ClassVar

from textual.widget import Widget

from ko_tui.backend.history.queries import ChangesResult
from ko_tui.backend.query import to_json
from ko_tui.i18n import N_, join, plural, tr
from ko_tui.render.history.changes import detail_lines, effect_lines
from ko_tui.render.history.connection import TONES, connection_history_lines, state_change_lines
from ko_tui.render.history.log import moment_text, origin_notes
from ko_tui.render.lines import Line, plain, text_lines
from ko_tui.render.trace.stages import trace_lines
from ko_tui.screens.base import BaseScreen
from ko_tui.screens.command_words import read_words
from ko_tui.screens.demo_guide import show_guide
from ko_tui.screens.table import DetailsScreen, filter_command
from ko_tui.util.escaping import json_text
from ko_tui.widgets.commands import Command, object_command
from ko_tui.widgets.line_table import Column, LineTable
from ko_tui.widgets.panel import ListPanel
from ko_tui.widgets.side_pane import SidePane

if TYPE_CHECKING:
    from ko_tui.backend.database_log.log import DatabaseLog
    from ko_tui.backend.history.connection_history import ConnectionHistory, StateChange
    from ko_tui.backend.reach.comparison import NetworkComparison
    from ko_tui.backend.session import Session
    from ko_tui.backend.source import Cancel
    from ko_tui.backend.trace.request import TraceRequest
    from ko_tui.ovn.explain.changes import ChangeSet, ObjectChange
    from ko_tui.screens.links import ObjectLookup

NEWEST_FIRST = tr("Changes, the newest first")


class TimeLine(LineTable[Any]):
    """Rows with a ``time``, the newest first: left and right move in time."""

    def __init__(self, *columns: Column[Any]) -> None:
        time: Column[Any] = Column(N_("TIME"), lambda row: moment_text(row.time, 0.0)[5:], "dim", 14, 14)
        super().__init__(
            [time, *columns], identity=lambda row: (row.time, columns[0].text(row)), id="changes"
        )

    def action_shift(self, columns: int) -> None:
        self.action_step(1 if columns < 0 else -1)


class ChangesScreen(DetailsScreen["ObjectChange"]):
    """A line for each object that changed; with ``about`` only what concerns that pod or Service."""

    mode = "changes"
    enter_hint = "effect"
    topic = "changes"
    activity = tr("reading the log of the northbound database")
    commands: ClassVar[tuple[Command, ...]] = (
        Command(
            "changes.details",
            "d",
            N_("Show which connections this change broke or allowed"),
            action="details",
        ),
        Command(
            "changes.unfold",
            "v",
            N_("Show or hide pods that were created and deleted"),
            N_("pods"),
            action="pods",
        ),
        object_command("changes"),
        Command("changes.pane", "tab", N_("Switch between list and details"), action="other_pane"),
        filter_command("changes"),
    )

    def __init__(self, about: str = "") -> None:
        super().__init__()
        self.about = about
        self.since = ""
        self.namespace = ""
        self.mode = "pods" if about else self.mode
        self.found: tuple[ChangeSet, DatabaseLog, float] | None = None
        self.everything = False
        self._effects: dict[tuple[int, int], list[Line]] = {}

    def body(self) -> Iterable[Widget]:
        columns: list[Column[ObjectChange]] = [
            Column(
                N_("OBJECT"),
                lambda c: f"{c.object.kind} {c.object.path}".strip(),
                "name",
                12,
                44,
                middle=True,
            ),
            Column(N_("CHANGE"), lambda c: tr(join("; ", c.parts)), "", 20, 120, is_answer=True),
            Column(N_("BY"), lambda c: "; ".join(c.by).replace("ovn-nbctl ", ""), "dim", 8, 40, rank=6),
        ]
        yield from self.panes(
            TimeLine(*columns),
            SidePane(id="details", title=tr("Effect")),
            NEWEST_FIRST,
        )

    def crumbs(self) -> Sequence[str]:
        return (self._words(),) if self.mode == "changes" else (self.about,)

    def _words(self) -> str:
        """Return what is shown, as the words behind ``ko-tui changes``."""
        options = {"-n": self.namespace, "--since": self.since}
        given = [word for name, value in options.items() if value for word in (name, value)]
        return shlex.join(filter(None, [self.about, *given, "--all" if self.everything else ""]))

    def apply_args(self, words: str) -> None:
        """Show what ``ko-tui changes WORDS`` lists; what follows a slash is a filter."""
        given = read_words("changes", words)
        about, _, text = f" {given.rest}".partition(" /")
        before = self._words()
        self.about = about.strip()
        self.since = given.value("--since")
        self.namespace = given.value("-n")
        self.everything = "--all" in given.options
        self.pane.display = self.pane.display or "--effects" in given.options
        self.filter_changed(text)
        if self._words() != before:
            self.table.show([])  # they answer other words
            self.table.empty = ""
            self.load(fresh=True)

    async def action_back(self) -> None:
        """Show all changes again, before the screen is left."""
        if self.mode == "changes" and self._words() and not (self.pane.display or self.came_from):
            self.apply_args("")
        else:
            await super().action_back()

    def fetch(self, session: Session, cancel: Cancel, *, fresh: bool) -> tuple[ChangeSet, DatabaseLog, float]:
        from ko_tui.backend.database_log.changes import changes_since, in_namespace
        from ko_tui.backend.database_log.times import cluster_time

        found, past = changes_since(
            session, self.since, self.about, everything=self.everything, cancel=cancel
        )
        found.listed = in_namespace(found.listed, self.namespace)
        return found, past, cluster_time(session)

    def show_result(self, answer: tuple[ChangeSet, DatabaseLog, float]) -> None:
        self.found = answer
        found, past, now = answer
        self.table.empty = N_("No changes.")
        if self.about and self.mode == "changes":
            self.table.empty = tr("No change concerns {name}. To name a time, use --since.", name=self.about)
        self.table.show(found.listed)
        count = plural(len(found.listed), "{count:,} change", "{count:,} changes", none="no changes")
        self.pane.display = self.pane.display or bool(self.about and found.listed)
        self.mark_loaded(tr("{count} since {time}", count=count, time=moment_text(past.history.since, now)))
        self.query_one(ListPanel).set_titles(NEWEST_FIRST, tr(":at TIME shows the cluster as it was"))
        self.show_details()
        show_guide(self, "changes")
        if doubts := origin_notes(past, now)[1:]:
            self.notices.show(join(" ", doubts), "warn")

    def show_details(self) -> None:
        change = self.table.current
        if not self.pane.display or change is None or self.found is None:
            self.pane.show_titled(())
            return
        key = (change.first, change.number)
        more = self._effects.get(key) or text_lines(N_("Comparing connections."), tone="dim")
        self.pane.show_titled(detail_lines(change, self.found[2]) + more, stay=True)

        def question(session: Session, cancel: Cancel) -> NetworkComparison | None:
            from ko_tui.backend.history.effect import change_effect

            return change_effect(session, change, cancel=cancel)

        def arrived(answer: NetworkComparison | None) -> None:
            self._effects[key] = effect_lines(answer)
            self.show_details()

        if key not in self._effects:
            self.run_task("effect", question, arrived, label=tr("comparing connections"))

    def action_pods(self) -> None:
        self.everything = not self.everything
        self.load(fresh=True)

    def object_of(self, row: ObjectChange) -> ObjectLookup:
        return row.object

    def raw_text(self) -> tuple[str, str]:
        return (json_text(to_json(ChangesResult.of(*self.found)), indent=2) if self.found else ""), "plain"

    def exact_commands(self) -> list[str]:
        return [f"ko-tui changes {self._words()}".strip()]


class HistoryScreen(DetailsScreen["StateChange"]):
    """A line for each verdict that a connection had, and the trace of that time in the pane."""

    mode = "trace"
    crumb = tr("History")
    topic = "history"
    activity = tr("reading the logs of the databases")
    commands: ClassVar[tuple[Command, ...]] = (
        Command(
            "history.pane", "tab", N_("Switch between list and details"), N_("trace"), action="other_pane"
        ),
    )

    def __init__(self, request: TraceRequest) -> None:
        super().__init__()
        self.request = request
        self.now = 0.0

    def body(self) -> Iterable[Widget]:
        verdict: Column[StateChange] = Column(
            N_("VERDICT"), lambda t: tr(t.text), lambda t: TONES[t.works], 20, 120, is_answer=True
        )
        yield from self.panes(
            TimeLine(verdict),
            SidePane(id="details", title=tr("Trace at that time")),
            tr("Verdicts, the newest first"),
        )

    def hints(self) -> Sequence[tuple[str, str]]:
        return super().hints() or (("left", tr("earlier")), ("right", tr("later")))

    def fetch(self, session: Session, cancel: Cancel, *, fresh: bool) -> tuple[ConnectionHistory, float]:
        from ko_tui.backend.database_log.times import cluster_time
        from ko_tui.backend.history.connection_history import connection_history

        return connection_history(session, self.request, cancel=cancel), cluster_time(session)

    def show_result(self, answer: tuple[ConnectionHistory, float]) -> None:
        found, self.now = answer
        self.table.show(found.states)
        self.pane.display = True
        self.mark_loaded(plain(connection_history_lines(found, self.now)[0]).rstrip(".。"))
        self.notices.show(join(" ", origin_notes(found.log, self.now)))
        self.show_details()

    def show_details(self) -> None:
        if (turn := self.table.current) is not None:
            width = self.app.size.width - 4 if self.is_stacked else self.app.size.width * 2 // 5 - 5
            trace = trace_lines(turn.result.whole, width) if turn.result else []
            self.pane.show(state_change_lines(turn, self.now) + trace)

    def on_resize(self) -> None:
        self.show_details()

    async def action_back(self) -> None:
        await BaseScreen.action_back(self)
