"""A short list of choices for the field that has the focus."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import Struct
from rich.cells import cell_len
from textual.actions import SkipAction

from ko_tui.i18n import plural, tr
from ko_tui.render.lines import Line, Piece, Tone, padded
from ko_tui.widgets.line_view import LineView


class ChoiceItem(Struct, frozen=True):
    """A choice. ``text`` and ``about`` are shown, and ``value`` goes into the field."""

    value: str
    text: str
    about: str = ""
    tone: Tone = "name"


MAX_CHOICES = 60  # items that are offered


def matches_title(items: Sequence[ChoiceItem]) -> str:
    """Return the title above the items that fit what is typed; a full list may be incomplete."""
    return plural(
        len(items), "1 match", "{count} matches" if len(items) < MAX_CHOICES else "the first {count} matches"
    )


class ChoiceList(LineView):
    """A list of choices. Its cursor can be moved from outside while another widget has the focus."""

    header_rows = 1

    def __init__(self, *, id: str | None = None) -> None:
        super().__init__(id=id)
        self.items: Sequence[ChoiceItem] = ()
        self.title = ""
        self.has_selection = False  # if set, Enter in a field accepts the item under the cursor
        self._longest = 0  # cells of an item's text

    def offer(self, title: str, items: Sequence[ChoiceItem], *, select_first: bool = False) -> None:
        self.title = title
        self.items = items
        self.has_selection = select_first and bool(items)
        self._longest = max((cell_len(item.text) for item in items), default=0)
        self.lines_changed(cursor=0)

    @property
    def current(self) -> ChoiceItem | None:
        return self.items[self.cursor] if 0 <= self.cursor < len(self.items) else None

    @property
    def shows_cursor(self) -> bool:
        return self.has_selection

    def move_to(self, index: int, *, step: int = 1) -> None:
        super().move_to(index, step=step)
        self.has_selection = bool(self.items)
        self.refresh()
        self.post_message(self.Moved(self, self.cursor))

    def action_step(self, step: int) -> None:
        super().action_step(step if self.has_selection else 0)

    def action_choose(self) -> None:
        if not self.has_selection:
            raise SkipAction  # Enter is for the form
        super().action_choose()

    def line_count(self) -> int:
        return len(self.items)

    def header(self, row: int) -> Line:
        return [(tr(self.title), "dim")]

    def line(self, index: int) -> Line:
        item = self.items[index]
        width = max(24, min(self._longest, self.size.width // 3))
        pieces: list[Piece] = [(f"  {padded(item.text, width)} ", item.tone), (item.about, "dim")]
        return pieces
