"""The tables behind the tiles of Status, and the base class of both screens."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from itertools import takewhile
from typing import TYPE_CHECKING, ClassVar

from textual.widget import Widget

from ko_tui.i18n import N_
from ko_tui.render.status.health import health_sections
from ko_tui.screens.frame.base import BaseScreen
from ko_tui.screens.frame.tasks import short_switch_interval
from ko_tui.util.escaping import json_text
from ko_tui.widgets.commands import Command
from ko_tui.widgets.shortcuts import Shortcut
from ko_tui.widgets.text_view import TextView

if TYPE_CHECKING:
    from ko_tui.backend.access.cluster.connection import Cluster
    from ko_tui.backend.access.source import Cancel
    from ko_tui.backend.commands.status.model import Health
    from ko_tui.backend.commands.status.overview import Overview

PAUSE = Command("status.pause", None, N_("Pause or resume automatic refresh"), colon=("pause",))
FIND = Command("status.filter", Shortcut.FILTER, N_("Find; n: next, N: previous"), N_("/find"))


class OverviewScreen(BaseScreen):
    """A screen that queries the health of the cluster every few seconds."""

    mode = "status"
    topic = "health"
    activity = N_("querying all members and nodes")
    overview: Overview | None = None

    @property
    def health(self) -> Health | None:
        """The last result; None before the first, and for an earlier time."""
        return self.overview.health if self.overview is not None else None

    def fetch(self, session: Cluster, cancel: Cancel, *, fresh: bool) -> Overview:
        from ko_tui.backend.commands.status.overview import read_overview  # after the first paint

        return read_overview(session, cancel)

    def trace_connections(self, on_traced: Callable[[Overview], None]) -> None:
        """Trace the pods' connections if the cluster has changed, and pass on the overview with them.

        The first time, the screen is given a moment to be drawn and used.
        """

        def trace(session: Cluster, cancel: Cancel) -> Cluster:
            from ko_tui.backend.commands.status.overview import trace_overview

            with short_switch_interval():
                if self.overview is not None:
                    trace_overview(session, self.overview, cancel)
            return session

        def show(session: Cluster) -> None:
            from ko_tui.backend.commands.status.overview import with_last_connections

            if self.overview is not None and session is self.session:
                on_traced(with_last_connections(session, self.overview))

        def start() -> None:
            if "connections" not in self.tasks:
                self.run_task("connections", trace, show)

        if self.overview is not None and self.overview.connections is not None:
            self.call_later(start)
        else:
            self.set_timer(self.ko.timing.connections_delay, start)

    def refresh_interval(self) -> float:
        return self.ko.timing.status_refresh

    def raw_text(self) -> tuple[str, str]:
        """Return the output of the database servers, followed by all collected data as JSON."""
        if self.health is None:
            return "", "plain"
        servers = [
            f"# {database.upper()} on {member.pod}, node {member.node}\n{member.output.strip()}\n"
            for database, members in self.health.plane.members.items()
            for member in members
            if member.output.strip()
        ]
        from ko_tui.backend.commands.status.query import status_json  # not before the first paint

        collected = json_text(status_json(self.health), indent=2)
        return "\n".join([*servers, "# all collected data", collected]), "plain"

    def exact_commands(self) -> list[str]:
        from ko_tui.backend.commands.status.overview import table_commands  # not before the first paint

        if self.health is None or self.session is None:
            return []
        return ["ko-tui status --json", *(table_commands(self.health) if self.session.live else ())]


class StatusTablesScreen(OverviewScreen):
    """The output of ``ko-tui status -o wide``, opened at a section.

    It takes over the refresh of the screen ``below``, to which it passes each result through ``on_result``.
    """

    crumb = N_("tables")
    enter_hint = N_("open")
    transient = True
    commands: ClassVar[tuple[Command, ...]] = (PAUSE, FIND)

    def __init__(self, below: OverviewScreen, section: str, on_result: Callable[[Overview], None]) -> None:
        super().__init__()
        self.overview = below.overview
        self.taken_at = below.taken_at
        self.loader.paused = below.loader.paused
        self.loader.keeps_interval = True  # opening the tables reads nothing
        self.error_banner.error = below.error_banner.error
        self.section = section
        self.on_result = on_result

    def body(self) -> Iterable[Widget]:
        yield TextView(id="health")

    def set_up(self) -> None:
        self.loader.refresh()
        self.call_after_refresh(self._go_to_section)

    def activate_line(self) -> None:
        from ko_tui.screens.frame.named_objects import open_named  # not before the first paint

        open_named(self, self.copy_text())

    def _go_to_section(self) -> None:
        if self.health is None:
            return
        sections = health_sections(self.health, self.app.size.width)
        above = sum(len(sections[name]) for name in takewhile(lambda name: name != self.section, sections))
        heading = above + 1 if above else 0  # after an empty line
        self.view.move_to(heading + 1 if above else 0)
        self.view.scroll_to(y=heading, animate=False, force=True)

    def show_result(self, result: Overview) -> None:
        self.trace_connections(self._show_overview)
        self.mark_loaded("")
        self._show_overview(result)

    def _show_overview(self, result: Overview) -> None:
        self.overview = result
        self.on_result(result)
        self._draw()

    def show_load_error(self, paragraphs: Sequence[str]) -> bool:
        self._draw()
        return False

    def on_resize(self) -> None:
        self._draw()

    def _draw(self) -> None:
        if self.health is not None and self.is_mounted:
            sections = health_sections(
                self.health, self.app.size.width, current=self.error_banner.error is None
            )
            self.view.show_lines([line for lines in sections.values() for line in lines], stay=True)
