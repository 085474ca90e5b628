"""The commands that choose the columns of the Pods table, and its sort order."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

from ko_tui.screens.frame.content import ContentScreen
from ko_tui.screens.frame.prompt.command_prompt import open_command_prompt
from ko_tui.texts.i18n import tr
from ko_tui.widgets.input_history import InputHistory
from ko_tui.widgets.live_table import LiveTable

if TYPE_CHECKING:
    from ko_tui.backend.access.cluster.endpoints import Endpoint


class ColumnCommands:
    """Chooses and sorts the columns of a screen's table. The choice is kept between runs."""

    def __init__(self, screen: ContentScreen) -> None:
        self._screen = screen
        self._history = InputHistory("pod-columns", most=1)

    @property
    def _table(self) -> LiveTable[Endpoint]:
        return self._screen.query_one(LiveTable)

    def restore(self) -> None:
        """Show the columns that were chosen last, else those of the configuration."""
        saved = self._history.lines()
        self._choose(saved[-1] if saved else self._screen.ko.settings.pod_columns)

    def action_columns(self) -> None:
        """Propose the shown columns on the command line."""
        table = self._table
        shown = [column.title for column, width in zip(table.columns, table.widths(), strict=True) if width]
        open_command_prompt(self._screen, f"columns {','.join(shown)}")

    def take_columns(self, names: str) -> None:
        """Show the columns of ``:columns NAME,IP,NODE``; with ``auto``, those that fit."""
        for name in self._choose(names):
            self._warn_unknown(name, self._all_titles())
        self._save()

    def action_sort_by(self) -> None:
        self._screen.notices.warn(tr("Usage: :sort COLUMN [down]."))

    def take_sort_by(self, args: str) -> None:
        """Sort for ``:sort COLUMN [down]``. ``:sort none`` restores the order of the API server."""
        table = self._table
        name, _, direction = args.strip().upper().partition(" ")
        titles = [column.title for column in table.columns]
        title = _title_for(name, titles)
        if title not in (*titles, "NONE"):
            self._warn_unknown(title, titles)
            return
        table.reversed = direction.strip() == "DOWN"
        table.sort_by(titles.index(title) if title in titles else -1)

    def _choose(self, names: str) -> list[str]:
        """Show the columns of a comma-separated list, and return the names that do not exist."""
        available = self._all_titles()
        stripped = (name.strip() for name in names.split(","))
        titles = [_title_for(name, available) for name in stripped if name.lower() not in ("", "auto")]
        self._table.choose_columns([title for title in titles if title in available])
        return [title for title in titles if title not in available]

    def _all_titles(self) -> list[str]:
        return [column.title for column in self._table.all_columns]

    def _warn_unknown(self, name: str, titles: Iterable[str]) -> None:
        listed = ", ".join(map(tr, titles))
        self._screen.notices.warn(tr("Unknown column: {name}. Columns: {titles}", name=name, titles=listed))

    def _save(self) -> None:
        table = self._table
        self._history.add(
            ",".join(column.title for column in table.columns) if table.has_custom_columns else "auto"
        )


def _title_for(name: str, titles: Iterable[str]) -> str:
    """Return the English title for a typed name, which may be the translated title."""
    return next((title for title in titles if tr(title) == name), name.upper())
