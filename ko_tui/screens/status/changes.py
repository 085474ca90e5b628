"""The list of all changes: what changed in the network, and who changed it."""

import shlex
from collections.abc import Iterable, Sequence
from typing import ClassVar, Self

from textual.widget import Widget

from ko_tui.backend.commands.changes.query import Changes, ChangesResult
from ko_tui.backend.commands.query import to_json
from ko_tui.render.changes import detail_lines
from ko_tui.render.columns import Column
from ko_tui.render.database_log import log_caveats, moment_text
from ko_tui.screens.frame.object_menu import object_actions, object_title
from ko_tui.screens.frame.prompt.words import split_filter, split_words
from ko_tui.screens.frame.screen_query import run_query
from ko_tui.screens.frame.table import TableScreen, filter_command
from ko_tui.screens.frame.timeline import TimeLine
from ko_tui.syntax.query_parser import CommandLineParser
from ko_tui.texts.i18n import N_, join, plural, tr
from ko_tui.util.clock import now
from ko_tui.util.escaping import json_text
from ko_tui.widgets.commands import Command
from ko_tui.widgets.menu import Menu
from ko_tui.widgets.panel import ListPanel
from ko_tui.widgets.shortcuts import Shortcut
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.access.source import Cancel
lazy from ko_tui.ovn.explain.changes.northbound import ObjectChange

RELOAD_SECONDS = 5.0  # the age from which the list is read again when it is opened
HEADING = N_("Changes, newest first")


class ChangesScreen(TableScreen["ObjectChange"]):
    """A row for each changed object. With ``subject``, a pod or Service, it opens over Pods and shows only that."""

    mode = "changes"
    topic = "changes"
    activity = N_("reading the log of the northbound database")
    commands: ClassVar[tuple[Command[Self], ...]] = (
        Command(
            "changes.unfold",
            Shortcut.UNFOLD,
            N_("Show or hide pods that were created and deleted"),
            action="pods",
        ),
        filter_command("changes"),
    )

    def __init__(self, subject: str = "", selected: ObjectChange | None = None) -> None:
        super().__init__()
        self._selected = selected  # the cursor starts on it
        self._opened_from_pods = bool(subject)
        if self._opened_from_pods:
            self.mode = "pods"  # keeps the Pods tab highlighted
        self.subject = subject
        self.since = ""
        self.namespace = ""
        self.shows_pods = False
        self._loaded: ChangesResult | None = None

    def body(self) -> Iterable[Widget]:
        columns: list[Column[ObjectChange]] = [
            Column(
                N_("OBJECT"),
                lambda row: f"{row.object.kind} {row.object.path}".strip(),
                "name",
                12,
                44,
                middle=True,
            ),
            Column(
                N_("CHANGE"), lambda row: join("; ", row.caveats + row.parts), "", 20, 120, is_answer=True
            ),
            Column(N_("BY"), lambda row: "; ".join(row.by).replace("ovn-nbctl ", ""), "dim", 8, 40, rank=6),
        ]
        yield ListPanel(TimeLine(*columns), title=HEADING)

    def crumbs(self) -> Sequence[str]:
        return (self.subject,) if self._opened_from_pods else (self._args(),)

    def _args(self) -> str:
        """Return the arguments with which ``ko-tui changes`` lists the same."""
        options = {"-n": self.namespace, "--since": self.since}
        given = [part for name, value in options.items() if value for part in (name, value)]
        return shlex.join(filter(None, [self.subject, *given, "--all" if self.shows_pods else ""]))

    def apply_args(self, args: str) -> None:
        """Show what ``ko-tui changes ARGS`` lists. Text after a slash is a filter."""
        words, text = split_filter(args)
        given = CommandLineParser("changes").parse_command([], split_words(words)).options
        previous_args = self._args()
        self.subject = given.object
        self.since = given.since
        self.namespace = given.namespace
        self.shows_pods = given.all
        self.filter_changed(text)
        if self._args() != previous_args:
            self.table.show([])
            self.table.empty = ""
            self.load(fresh=True)

    async def action_back(self) -> None:
        """Show all changes again before leaving the screen."""
        if self._selected is not None:
            await self.navigator.back()
        elif not self._opened_from_pods and self._args() and not self.came_from:
            self.apply_args("")
        else:
            await super().action_back()

    def fetch(self, session: Cluster, cancel: Cancel, *, fresh: bool) -> ChangesResult:
        query = Changes(self.subject, self.since, all=self.shows_pods, namespace=self.namespace)
        return run_query(self, query, session, cancel, shows_notes=False)  # the empty table has that note

    def show_result(self, result: ChangesResult) -> None:
        selected = self._selected if self._loaded is None else None
        self._loaded = result
        rows = result.change_set.listed
        self.table.empty = tr("No changes.")
        if self.subject and not self._opened_from_pods:
            self.table.empty = tr("No changes affect {name}.", name=self.subject)
        self.table.show(rows, follow=True)
        count = plural(len(rows), "{count:,} change", "{count:,} changes", none="no changes")
        since = moment_text(result.log.history.since, result.now)
        self.mark_loaded(tr("{count} since {time}", count=count, time=since))
        if selected is not None:
            keys = ((row.first, row.object) for row in self.table.shown())
            wanted = (selected.first, selected.object)
            self.table.move_to(next((index for index, key in enumerate(keys) if key == wanted), 0))
        if caveats := log_caveats(result.log, result.now):
            self.notices.warn(join(" ", caveats))

    def on_screen_resume(self) -> None:
        if self.session and self.session.live and 0 < self.taken_at < now() - RELOAD_SECONDS:
            self.load()

    def menu_of(self, row: ObjectChange) -> Menu:
        read_at = self._loaded.now if self._loaded else 0.0
        return Menu(
            object_title(row.object),
            list(object_actions(self, row.object)),
            lambda _: detail_lines(row, read_at),
            (row.time, row.object.key),
        )

    def action_pods(self) -> None:
        self.shows_pods = not self.shows_pods
        self.load(fresh=True)

    def raw_text(self) -> tuple[str, str]:
        if self._loaded is None:
            return "", "plain"
        return json_text(to_json(self._loaded), indent=2), "plain"

    def exact_commands(self) -> list[str]:
        return [f"ko-tui changes {self._args()}".strip()]
