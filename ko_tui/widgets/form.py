"""The fields of a form, one on each line."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar, Self

from textual.app import ComposeResult
from textual.binding import Binding
from textual.containers import Horizontal
from textual.events import Key, Paste
from textual.geometry import Size
from textual.message import Message
from textual.reactive import Reactive
from textual.widgets import Input, Static

from ko_tui.render.glyphs import adapt_glyphs
from ko_tui.render.lines import padded
from ko_tui.texts.i18n import tr
from ko_tui.util.escaping import one_line
from ko_tui.widgets.commands import SCREEN_MODES

LABEL = 12  # cells
SCREEN_KEYS = frozenset(
    {*(screen_mode.key for screen_mode in SCREEN_MODES if screen_mode.key), "colon", "question_mark"}
)


class LineInput(Input):
    """One line of typing."""

    virtual_size = Reactive(Size(0, 0), layout=False)  # its width does not depend on the text

    def validate_value(self, value: str) -> str:
        """Return the value with control characters made visible: names come from the cluster too."""
        return one_line(value)

    def on_paste(self, event: Paste) -> None:
        """Leave text of several lines to the screen, which explains it."""
        if len(event.text.strip().splitlines()) > 1:
            event.prevent_default()

    def put(self, text: str) -> None:
        """Replace the text without posting a Changed message."""
        with self.prevent(Input.Changed):
            self.value = text
        self.cursor_position = len(text)


class FieldInput(LineInput):
    """An input that leaves up, down and tab to its form; left and right go through the field's choices."""

    BINDINGS: ClassVar[list[Binding]] = [  # type: ignore[assignment]
        Binding("down", "step(1, 'down')", show=False),
        Binding("up", "step(-1, 'up')", show=False),
        Binding("tab", "step(1, 'tab')", show=False),
        Binding("shift+tab", "step(-1, 'tab')", show=False),
    ]

    was_emptied = False  # by the last key

    @dataclass
    class Stepped(Message):
        """Up, down or tab in a field."""

        field: Field
        step: int
        key: str

    @property
    def idle(self) -> bool:
        """Whether it has the focus but is not being edited. Then the tab keys, : and ? are commands, not text."""
        return self.has_class("-idle")

    @idle.setter
    def idle(self, idle: bool) -> None:
        if idle != self.idle:
            self.set_class(idle, "-idle")
            self.refresh_bindings()

    def focus(self, scroll_visible: bool = True) -> Self:
        self.idle = False
        return super().focus(scroll_visible)

    def check_consume_key(self, key: str, character: str | None) -> bool:
        return super().check_consume_key(key, character) and not self._is_command(key)

    def _is_command(self, key: str) -> bool:
        """Return whether a key is for the screen. Only a URL or a pasted message can contain a question mark."""
        if self.idle:
            return key in SCREEN_KEYS
        return key == "question_mark" and "://" not in self.value and ": " not in self.value

    def on_key(self, event: Key) -> None:
        if self._is_command(event.key):
            event.prevent_default()
        elif event.key not in ("enter", "escape"):
            self.idle = False

    def replace(self, text: str, start: int, end: int) -> None:
        super().replace(text, start, end)
        self.was_emptied = not self.value.strip()

    def on_blur(self) -> None:
        self.was_emptied = False

    def on_mouse_down(self) -> None:
        self.idle = False

    def on_paste(self, event: Paste) -> None:
        self.idle = False

    def action_step(self, step: int, key: str = "tab") -> None:
        self.post_message(self.Stepped(self.query_ancestor(Field), step, key))

    def action_cursor_right(self, select: bool = False) -> None:
        if not self._step_choice(1):
            super().action_cursor_right(select)

    def action_cursor_left(self, select: bool = False) -> None:
        if not self._step_choice(-1):
            super().action_cursor_left(select)

    def _step_choice(self, step: int) -> bool:
        choices = self.query_ancestor(Field).choices
        if not choices or (self.value and self.value not in choices):
            return False
        if self.value in choices:
            self.value = choices[(choices.index(self.value) + step) % len(choices)]
        else:
            self.value = choices[0 if step > 0 else -1]
        return True


class Field(Horizontal):
    """A label and an input. ``name`` identifies it in the form; left and right step through its ``choices``."""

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
        yield Static(f"{padded(tr(self.label), LABEL)}[", markup=False, classes="frame label")
        yield FieldInput(self._value, placeholder=adapt_glyphs(tr(self._hint)), compact=True)
        yield Static("]", markup=False, classes="frame")

    @property
    def input(self) -> FieldInput:
        return self.query_one(FieldInput)

    @property
    def value(self) -> str:
        return self.input.value.strip() if self.children else self._value

    @value.setter
    def value(self, text: str) -> None:
        # A screen can be opened with values before its fields are composed.
        self._value = text
        for field in self.query(FieldInput):
            field.value = text
            field.cursor_position = len(text)

    def put(self, text: str) -> None:
        """Replace the value without posting a Changed message. If the user has not typed yet, typing replaces it."""
        untouched = [
            each for each in self.query(FieldInput) if each.has_focus and each.selected_text == each.value
        ]
        with self.prevent(Input.Changed):
            self.value = text
        for field in untouched:
            field.select_all()

    def propose(self, text: str) -> None:
        """Show a value. While the user has just emptied the field, it stands in place of the hint."""
        field = self.input
        field.placeholder = text or adapt_glyphs(tr(self._hint))
        if text != self.value and not (field.has_focus and field.was_emptied):
            self.put(text)
            if field.has_focus:
                field.select_all()
