"""The tables behind the tiles of Status, and what both screens share."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from itertools import takewhile
from typing import TYPE_CHECKING, ClassVar

from textual.widget import Widget

from ko_tui.errors import KoError
from ko_tui.i18n import N_, tr
from ko_tui.render.status.health import health_sections
from ko_tui.screens.base import BaseScreen
from ko_tui.util.clock import now
from ko_tui.util.escaping import json_text
from ko_tui.widgets.commands import Command
from ko_tui.widgets.line_view import TextView

if TYPE_CHECKING:
    from ko_tui.backend.session import Session
    from ko_tui.backend.source import Cancel
    from ko_tui.backend.status.model import Health
    from ko_tui.backend.status.overview import Overview

LEAST_SECONDS = 5
PAUSE = Command("status.pause", "U", N_("Pause or resume automatic refresh"), N_("pause"), action="pause")
FIND = Command("status.filter", "slash", N_("Find; n: next, N: previous"), N_("/find"), action="filter")


class OverviewScreen(BaseScreen):
    """A screen that queries the health of the cluster every few seconds."""

    mode = "status"
    topic = "health"
    doing = tr("querying all members and nodes")
    overview: Overview | None = None

    @property
    def health(self) -> Health | None:
        """Return the last result; None before the first, and for an earlier time."""
        return self.overview.health if self.overview is not None else None

    def fetch(self, session: Session, cancel: Cancel, *, fresh: bool) -> Overview:
        from ko_tui.backend.status.overview import read_overview

        return read_overview(session, cancel)

    def every(self) -> float:
        return max(LEAST_SECONDS, self.ko.settings.status_seconds)

    def raw_text(self) -> tuple[str, str]:
        """Return the output of the databases' servers, and below it all that was collected, as JSON."""
        if self.health is None:
            return "", "plain"
        servers = [
            f"# {database.upper()} on {member.pod}, node {member.node}\n{member.output.strip()}\n"
            for database, members in self.health.members.items()
            for member in members
            if member.output.strip()
        ]
        collected = json_text(self.health.to_json(), indent=2)
        return "\n".join([*servers, "# all that was collected", collected]), "plain"

    def exact_commands(self) -> list[str]:
        return ["ko-tui status --json", *self.health.commands] if self.health is not None else []


class StatusTablesScreen(OverviewScreen):
    """All that ``ko-tui status`` prints, opened at a section. It refreshes in place of the screen below."""

    crumb = tr("tables")
    passing = True
    commands: ClassVar[tuple[Command, ...]] = (PAUSE, FIND)

    def __init__(self, below: OverviewScreen, section: str, on_result: Callable[[Overview], None]) -> None:
        super().__init__()
        self.overview = below.overview
        self.taken_at = below.taken_at
        self.paused = below.paused
        self._trouble = below._trouble
        self.section = section
        self.on_result = on_result

    def body(self) -> Iterable[Widget]:
        yield TextView(id="health")

    def on_mount(self) -> None:
        super().on_mount()
        self._refresh()
        self.call_after_refresh(self._go_to_section)

    def _refresh(self) -> None:
        """Query when the screen below would have: opening the tables reads nothing."""
        if self._next_load is not None:
            self._next_load.stop()
        wait = self.taken_at + self.every() - now()
        self._next_load = self.set_timer(max(wait, 0.01), super()._refresh)

    def _go_to_section(self) -> None:
        if self.health is None:
            return
        sections = health_sections(self.health, self.app.size.width)
        above = sum(len(sections[name]) for name in takewhile(lambda name: name != self.section, sections))
        heading = above + 1 if above else 0  # behind an empty line
        self.view.move_to(heading)
        self.view.scroll_to(y=heading, animate=False, force=True)

    def arrived(self, answer: Overview) -> None:
        self.overview = answer
        self.had("")
        self.on_result(answer)
        self._draw()

    def show_trouble(self, error: KoError, *, retry_in: int = 0) -> None:
        super().show_trouble(error, retry_in=retry_in)
        self._draw()

    def on_resize(self) -> None:
        self._draw()

    def _draw(self) -> None:
        if self.health is not None and self.is_mounted:
            sections = health_sections(self.health, self.app.size.width, current=self._trouble is None)
            self.view.show_lines([line for lines in sections.values() for line in lines], stay=True)
