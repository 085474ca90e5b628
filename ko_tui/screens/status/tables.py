"""The tables behind the tiles of Status."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from itertools import takewhile
from typing import TYPE_CHECKING, ClassVar

from textual.widget import Widget

from ko_tui.render.status.health import health_lines, health_sections
from ko_tui.screens.frame.named_objects import open_named
from ko_tui.screens.status.overview import FIND, PAUSE, OverviewScreen
from ko_tui.texts.i18n import N_
from ko_tui.widgets.commands import Command
from ko_tui.widgets.text_view import TextView

if TYPE_CHECKING:
    from ko_tui.backend.commands.status.overview import Overview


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
            lines = health_lines(self.health, self.app.size.width, current=self.error_banner.error is None)
            self.view.show_lines(lines, stay=True)
