"""A short list of choices: for a field, for the prompt, or in a dialog."""

from collections.abc import Sequence
from typing import Literal, NamedTuple

from rich.cells import cell_len
from textual.binding import Binding
from textual.widgets import OptionList

from ko_tui.render.lines import Line, Tone, padded
from ko_tui.texts.i18n import plural
from ko_tui.util.escaping import one_line
from ko_tui.widgets.content import content
from ko_tui.widgets.shortcuts import Shortcut


class ChoiceItem(NamedTuple):
    """A choice. ``text`` and ``about`` are shown, and ``value`` is a name, or what ``kind`` states."""

    value: str
    text: str
    about: str = ""
    tone: Tone = ""
    kind: Literal["name", "destination", "trace", "action"] = "name"


MAX_CHOICES = 60  # items that are offered
_MAX_PADDED = 40  # cells of a text, before its description


def matches_title(items: Sequence[ChoiceItem]) -> str:
    """Return the title above the items that fit what is typed; a full list may be incomplete."""
    return plural(
        len(items), "1 match", "{count} matches" if len(items) < MAX_CHOICES else "the first {count} matches"
    )


class ChoiceList(OptionList):
    """A list of choices. Its selection can be moved from outside while another widget has the focus."""

    BINDINGS = [
        Binding(shortcut.keys, action, show=False, id=shortcut.id)
        for shortcut, action in (
            (Shortcut.DOWN, "cursor_down"),
            (Shortcut.UP, "cursor_up"),
            (Shortcut.TOP, "first"),
            (Shortcut.BOTTOM, "last"),
        )
    ]
    items: Sequence[ChoiceItem] = ()

    def offer(self, items: Sequence[ChoiceItem], selected: int | None = None) -> None:
        """Show ``items``, and select the one at the index ``selected``."""
        if items != self.items:
            self.items = items
            width = min(_MAX_PADDED, max((cell_len(item.text) for item in items), default=0))
            self.clear_options().add_options(content([_item_line(item, width)]) for item in items)
        self.highlighted = selected

    @property
    def current(self) -> ChoiceItem | None:
        """The selected item."""
        return None if self.highlighted is None else self.items[self.highlighted]

    def step(self, step: int) -> None:
        """Select the next item for a positive ``step``, or else the previous one."""
        (self.action_cursor_down if step > 0 else self.action_cursor_up)()

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool:
        """Leave Enter to the screen while no item is selected. Textual cannot page a list that is not drawn."""
        if action.startswith("page"):
            return bool(self.scrollable_content_region)
        return action != "select" or self.highlighted is not None


def _item_line(item: ChoiceItem, width: int) -> Line:
    return [(padded(one_line(item.text), width), item.tone), (f"  {one_line(item.about)}", "dim")]
