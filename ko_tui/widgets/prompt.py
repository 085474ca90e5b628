"""The bottom line: a message, or the input after ``/`` or ``:`` with its completions above it."""

import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from math import inf
from typing import ClassVar

from rich.cells import cell_len
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal
from textual.geometry import Size
from textual.message import Message
from textual.reactive import Reactive
lazy from textual.widgets import Input

from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line
from ko_tui.texts.i18n import tr
from ko_tui.widgets.bars import FoldedBar
from ko_tui.widgets.choice_list import MAX_CHOICES, ChoiceItem, ChoiceList, matches_title
from ko_tui.widgets.input_history import HistoryCursor
lazy from ko_tui.widgets.form import LineInput

CANDIDATE_ROWS = 7
Completer = Callable[[str], Sequence[tuple[str, str]]]  # text -> (the completed text, its description)


class Candidates(ChoiceList, can_focus=False):
    """The completions above the line; hidden when there are none."""

    virtual_size = Reactive(Size(0, 0), layout=False)

    def show(self, items: Sequence[ChoiceItem]) -> None:
        """Show other completions. The list does not shrink, so that typing needs no layout."""
        if items != self.items:
            self.border_title = matches_title(items)
        if min(len(items), CANDIDATE_ROWS) > self.size.height:
            self.styles.height = min(len(items), CANDIDATE_ROWS) + 1
        self.offer(items)
        self.set_class(not items, "-empty")

    def on_option_list_option_selected(self, event: ChoiceList.OptionSelected) -> None:
        event.stop()
        if self.current:
            self.screen.query_one(PromptLine).field.put(self.current.value)


def _is_feedback(message: Line) -> bool:
    """Return whether a message reports a result, by the tone of its first piece after the margin."""
    return any(tone in ("bad", "warn", "good") for _, tone in message[1:2])


class PromptLine(Horizontal):
    """Shows the last message until something is typed. Down and Tab select a completion, Up recalls a line."""

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape", "close", "Back", show=False),
        Binding("up", "walk(-1)", show=False),
        Binding("down", "walk(1)", show=False),
        Binding("tab", "complete(1)", show=False),
        Binding("shift+tab", "complete(-1)", show=False),
    ]

    @dataclass
    class Typed(Message):
        """The input: ``sign`` is the prompt, such as / or :, and ``text`` is what follows it."""

        sign: str
        text: str = ""

    class Changed(Typed):
        """The text was edited."""

    class Submitted(Typed):
        """Enter was pressed."""

    class Closed(Typed):
        """Esc was pressed."""

    def __init__(self) -> None:
        super().__init__()
        self.sign = ""
        self._message_at = 0.0
        self._hidden_hint: Line | None = None  # restored when the feedback is cleared
        self.problem = ""  # why the input is invalid
        self._match_count = ""  # the number of matches, for a list that is searched and not filtered
        self.history: list[str] = []
        self.completer: Completer | None = None
        self._history_cursor: HistoryCursor | None = None
        self.message_bar = FoldedBar(id="prompt-words")
        self.candidates = Candidates(classes="-empty")  # the screen mounts it
        self._field: LineInput | None = None

    def compose(self) -> ComposeResult:
        yield self.message_bar

    @property
    def field(self) -> LineInput:
        """The input field. It is created on first use, since importing Input would delay the first paint."""
        if self._field is None:
            self._field = LineInput(id="prompt-input", compact=True, select_on_focus=False, validate_on=())
            self._field.display = False
            self.mount(self._field)
        return self._field

    def show_message(self, line: Line) -> None:
        """Show a message until the next one replaces it. Ignored while the user types."""
        if not self.sign:
            self._message_at = time.monotonic()
            self._hidden_hint = None
            self.message_bar.set_line([(" ", ""), *line])

    def show_feedback(self, line: Line) -> None:
        """Show feedback on a key in place of a hint. The hint returns when the feedback is cleared."""
        hint = self.message_bar.shown if self._hidden_hint is None else self._hidden_hint
        self.show_message(line)
        self._hidden_hint = () if _is_feedback(hint) else hint

    def clear_feedback(self, at: float = inf) -> None:
        """Clear the feedback on a key if it was shown before the time ``at``. Hints and details stay."""
        if at > self._message_at and _is_feedback(self.message_bar.shown):
            self.message_bar.set_line(self._hidden_hint or ())
            self._hidden_hint = None

    def open(
        self,
        sign: str,
        text: str = "",
        *,
        history: list[str] | None = None,
        completer: Completer | None = None,
    ) -> None:
        self.sign = sign
        self.history = history or []
        self.completer = completer
        self.problem = self._match_count = ""
        self._history_cursor = None
        self.message_bar.set_line([(sign, "head")])
        self.message_bar.styles.width = cell_len(sign)
        field = self.field
        field.display = True
        field.put(text)
        if sign != ":":  # Typing replaces the previous text.
            field.select_all()
        # Focus it now and not by a message, since the next keys may be queued already.
        self.screen.set_focus(field)
        self._offer(text)

    def close(self, *, submitted: bool, text: str | None = None) -> None:
        if not self.sign:
            return
        sign = self.sign
        text = self.field.value if text is None else text
        self.sign = ""
        self.field.display = False
        self.message_bar.styles.clear_rule("width")
        self.message_bar.set_line([])
        self.candidates.add_class("-empty")
        if submitted:
            self.post_message(self.Submitted(sign, text))
        else:
            self.post_message(self.Closed(sign))

    def action_close(self) -> None:
        self.close(submitted=False)

    def show_filter_status(self, problem: str, match_count: str = "") -> None:
        """Show in the key bar why the typed filter is invalid ("" if it is valid), and its number of matches."""
        self.problem = problem
        self._match_count = match_count
        self.refresh_bindings()

    def hints(self) -> Sequence[tuple[str, str]]:
        """Return the keys that work while a line is being typed; none otherwise."""
        if not self.sign:
            return ()
        if self.sign == "/" and self.problem:
            return ((glyphs().warn, self.problem), ("esc", "clear"))
        if self.sign == "/":
            match_count = (("", self._match_count),) if self._match_count else ()
            return (*match_count, ("enter", "apply"), ("esc", "clear"), ("!", "inverts"))
        extra = [("↓ tab", "complete")] if self.completer is not None else []
        if self.history:
            extra.append(("up", "history"))
        return (("enter", "run"), *extra, ("esc", "back"))

    def insert(self, character: str) -> None:
        """Insert a key that was pressed before the field had the focus."""
        self.field.replace(character, *self.field.selection)

    def action_walk(self, step: int) -> None:
        """Move through the history. Below its newest line are the completions."""
        cursor = self._history_cursor = self._history_cursor or HistoryCursor(self.history, self.field.value)
        if self.candidates.current or (cursor.is_at_end if step > 0 else not self.history):
            self._select(step)
        else:
            self.field.put(cursor.older() if step < 0 else cursor.newer())
            self._offer(self.field.value)

    def action_complete(self, step: int) -> None:
        self._select(step)
        if len(self.candidates.items) == 1 and self.field.value.endswith("/"):
            self._offer(self.field.value)  # the next Tab completes within this directory

    def _select(self, step: int) -> None:
        self.candidates.step(step)
        if choice := self.candidates.current:
            self.field.put(choice.value)

    def offer_again(self) -> None:
        """Refresh the completions, after more names were loaded."""
        if self.sign and not self.candidates.current:
            self._offer(self.field.value)

    def _offer(self, text: str) -> None:
        completions = self.completer(text) if self.completer is not None else ()
        self.candidates.show([ChoiceItem(line, line, tr(about)) for line, about in completions[:MAX_CHOICES]])

    def on_input_changed(self, event: Input.Changed) -> None:
        event.stop()
        if not self.sign:
            return
        self._history_cursor = None
        self._offer(event.value)
        self.post_message(self.Changed(self.sign, event.value))

    def on_input_submitted(self, event: Input.Submitted) -> None:
        event.stop()
        self.close(submitted=True, text=event.value)
