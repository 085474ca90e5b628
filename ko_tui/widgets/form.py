"""The fields of a form, one on a line, and the list of choices below them."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar, Self

from msgspec import Struct
from rich.cells import cell_len
from textual.actions import SkipAction
from textual.app import ComposeResult
from textual.binding import Binding
from textual.containers import Horizontal
from textual.events import Key, Paste
from textual.message import Message
from textual.widgets import Input, Static

from ko_tui.i18n import N_, plural, tr
from ko_tui.render.lines import Line, Piece, Tone, padded
from ko_tui.util.escaping import one_line
from ko_tui.widgets.commands import PLACES, Command
from ko_tui.widgets.line_view import LineView

FIELD_KEYS: tuple[Command, ...] = (
    Command("form.next", "tab,down", N_("Next field or match"), action="step(1)"),
    Command("form.previous", "shift+tab,up", N_("Previous field or match"), action="step(-1)"),
)
LABEL = 12  # cells
SCREEN_KEYS = frozenset({*(place.key for place in PLACES if place.key), "colon", "question_mark"})


class LineInput(Input):
    """One line of typing."""

    def validate_value(self, value: str) -> str:
        """Return the value with control characters made visible: names come from the cluster too."""
        return one_line(value)

    def _on_paste(self, event: Paste) -> None:
        """Leave text of several lines to the screen, which explains it."""
        if len(event.text.strip().splitlines()) > 1:
            event.prevent_default()

    def put(self, text: str) -> None:
        """Replace the text without a message: nobody typed it."""
        with self.prevent(Input.Changed):
            self.value = text
        self.cursor_position = len(text)


class FieldInput(LineInput):
    """An input that leaves up, down and tab to its form; left and right go through the field's choices."""

    commands: ClassVar[tuple[Command, ...]] = FIELD_KEYS
    BINDINGS: ClassVar[list[Binding]] = [  # type: ignore[assignment]
        Binding("down", "step(1, 'down')", show=False),
        Binding("up", "step(-1, 'up')", show=False),
        Binding("tab", "step(1, 'tab')", show=False),
        Binding("shift+tab", "step(-1, 'tab')", show=False),
    ]

    @dataclass
    class Stepped(Message):
        """Up, down or tab in a field."""

        field: Field
        step: int
        key: str

    @property
    def resting(self) -> bool:
        """Return whether it has the focus though nobody asked to edit it: then tab keys, : and ? are not text."""
        return self.has_class("-resting")

    @resting.setter
    def resting(self, resting: bool) -> None:
        if resting != self.resting:
            self.set_class(resting, "-resting")
            self.refresh_bindings()

    def focus(self, scroll_visible: bool = True) -> Self:
        self.resting = False
        return super().focus(scroll_visible)

    def check_consume_key(self, key: str, character: str | None) -> bool:
        return super().check_consume_key(key, character) and not (self.resting and key in SCREEN_KEYS)

    def on_key(self, event: Key) -> None:
        if self.resting and event.key in SCREEN_KEYS:
            event.prevent_default()
        elif event.key not in ("enter", "escape"):
            self.resting = False

    def on_mouse_down(self) -> None:
        self.resting = False

    def on_paste(self) -> None:
        self.resting = False

    def action_step(self, step: int, key: str = "tab") -> None:
        self.post_message(self.Stepped(self.query_ancestor(Field), step, key))

    def action_cursor_right(self, select: bool = False) -> None:
        if not self._turn(1):
            super().action_cursor_right(select)

    def action_cursor_left(self, select: bool = False) -> None:
        if not self._turn(-1):
            super().action_cursor_left(select)

    def _turn(self, step: int) -> bool:
        choices = self.query_ancestor(Field).choices
        if not choices or (self.value and self.value not in choices):
            return False
        at = choices.index(self.value) if self.value in choices else (-1 if step > 0 else 0)
        self.value = choices[(at + step) % len(choices)]
        return True


class Field(Horizontal):
    """``name`` is what the form calls it; ``choices`` are the only values it takes."""

    def __init__(
        self,
        name: str,
        label: str,
        *,
        value: str = "",
        hint: str = "",
        choices: Sequence[str] = (),
    ) -> None:
        super().__init__(id=f"field-{name}")
        self.field_name = name
        self.label = label
        self.choices = tuple(choices)
        self._value = value
        self._hint = hint

    def compose(self) -> ComposeResult:
        yield Static(f"{padded(tr(self.label), LABEL)}[", markup=False, classes="label")
        yield FieldInput(self._value, placeholder=tr(self._hint), compact=True)
        yield Static("]", markup=False)

    @property
    def input(self) -> FieldInput:
        return self.query_one(FieldInput)

    @property
    def value(self) -> str:
        return self.input.value.strip() if self.children else self._value

    @value.setter
    def value(self, text: str) -> None:
        # A person may arrive with values before the field is composed.
        self._value = text
        for field in self.query(FieldInput):
            field.value = text
            field.cursor_position = len(text)


# -- A short list to choose from while the focus is in a field --


class ChoiceItem(Struct, frozen=True):
    """``value`` is what is taken; ``text`` and ``about`` are shown."""

    value: str
    text: str
    about: str = ""
    tone: Tone = "name"


MOST = 60  # items that are offered


def fitting_words(items: Sequence[ChoiceItem]) -> str:
    """Return the title above the items that fit what is typed; there may be more when they are MOST."""
    return plural(
        len(items), "1 match", "{count} matches" if len(items) < MOST else "the first {count} matches"
    )


class ChoiceList(LineView):
    """Items with one marked; the cursor can be moved from outside while another widget has the focus."""

    header_rows = 1

    def __init__(self, *, id: str | None = None) -> None:
        super().__init__(id=id)
        self.items: Sequence[ChoiceItem] = ()
        self.title = ""
        self.marked = False  # Enter elsewhere takes the item under the cursor
        self._longest = 0  # cells of an item's text

    def offer(self, title: str, items: Sequence[ChoiceItem], *, marked: bool = False) -> None:
        self.title = title
        self.items = items
        self.marked = marked and bool(items)
        self._longest = max((cell_len(item.text) for item in items), default=0)
        self.lines_changed(cursor=0)

    @property
    def current(self) -> ChoiceItem | None:
        return self.items[self.cursor] if 0 <= self.cursor < len(self.items) else None

    @property
    def shows_cursor(self) -> bool:
        return self.marked

    def move_to(self, index: int, *, step: int = 1) -> None:
        super().move_to(index, step=step)
        self.marked = bool(self.items)
        self.refresh()
        self.post_message(self.Moved(self, self.cursor))

    def action_step(self, step: int) -> None:
        super().action_step(step if self.marked else 0)

    def action_choose(self) -> None:
        if not self.marked:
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
