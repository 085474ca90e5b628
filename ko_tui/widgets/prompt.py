"""The bottom line: a message, or the input after ``/`` or ``:`` with its completions above it."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from math import inf
from typing import TYPE_CHECKING, ClassVar

from rich.cells import cell_len
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal
from textual.message import Message
from textual.widgets import Static

from ko_tui.i18n import tr
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line, Tone
from ko_tui.util.escaping import one_line
from ko_tui.widgets.bars import FoldedBar, KeyBar
from ko_tui.widgets.content import content
from ko_tui.widgets.input_history import HistoryCursor
from ko_tui.widgets.textual_compat import event_clock

if TYPE_CHECKING:
    from textual.widgets import Input

    from ko_tui.widgets.form import LineInput


SHOWN = 7
Completer = Callable[[str], Sequence[tuple[str, str]]]  # text -> (whole new text, what it is)


class Candidates(Static):
    """The completions above the line; hidden when there are none."""

    def __init__(self) -> None:
        super().__init__("", markup=False)

    def on_mount(self) -> None:
        self.display = False

    def offer(self, candidates: Sequence[tuple[str, str]], chosen: int = -1) -> None:
        first = max(0, min(chosen - SHOWN + 1, len(candidates) - SHOWN))
        lines: list[Line] = []
        width = max((len(text) for text, _ in candidates[first : first + SHOWN]), default=0)
        for number, (text, what) in enumerate(candidates[first : first + SHOWN], first):
            tone: Tone = "strong" if number == chosen else "name"
            sign = "> " if number == chosen else "  "
            lines.append(
                [
                    (sign, "head"),
                    (one_line(text).ljust(min(width, 60)), tone),
                    ("  " + one_line(tr(what)), "dim"),
                ]
            )
        if len(candidates) > SHOWN:
            lines.append([(tr("  {count:,} in all", count=len(candidates)), "dim")])
        self.display = bool(lines)
        self.update(content(lines))


def _is_answer(message: Line) -> bool:
    return any(tone in ("bad", "warn", "good") for _, tone in message[1:2])  # behind the margin


class PromptLine(Horizontal):
    """Shows the last message until something is typed. Up and down walk through history, tab takes a completion."""

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape", "close", "Back", show=False),
        Binding("up", "walk(-1)", show=False),
        Binding("down", "walk(1)", show=False),
        Binding("tab", "complete(1)", show=False),
        Binding("shift+tab", "complete(-1)", show=False),
    ]

    class Typed(Message):
        """``text`` is behind ``sign`` now."""

        def __init__(self, sign: str, text: str = "") -> None:
            super().__init__()
            self.sign = sign
            self.text = text

    class Changed(Typed):
        """It is being typed."""

    class Submitted(Typed):
        """Enter was pressed."""

    class Closed(Typed):
        """Esc was pressed."""

    def __init__(self) -> None:
        super().__init__()
        self.sign = ""
        self.told_at = 0.0
        self._covered: Line | None = None  # the hint that an answer hides
        self.problem = ""  # why the input is invalid
        self.found = ""  # the number of matches, for a list that is searched and not filtered
        self.history: list[str] = []
        self.completer: Completer | None = None
        self._walk: HistoryCursor | None = None
        self._candidates: Sequence[tuple[str, str]] = ()
        self._chosen = -1
        self._field: LineInput | None = None

    def compose(self) -> ComposeResult:
        yield FoldedBar(id="prompt-words")

    @property
    def field(self) -> LineInput:
        """The input field. It is created on first use, since importing Input would delay the first paint."""
        from ko_tui.widgets.form import LineInput

        if self._field is None:
            self._field = LineInput(id="prompt-input", compact=True, select_on_focus=False)
            self._field.display = False
            self.mount(self._field)
        return self._field

    @property
    def words(self) -> FoldedBar:
        return self.query_one("#prompt-words", FoldedBar)

    def tell(self, line: Line) -> None:
        """Show a message until the next."""
        if not self.sign:
            self.told_at = event_clock()
            self._covered = None
            self.words.say([(" ", ""), *line])

    def interject(self, line: Line) -> None:
        """Show feedback on a key in place of a hint. The hint returns when the feedback is cleared."""
        covered = self.words.shown if self._covered is None else self._covered
        self.tell(line)
        self._covered = () if _is_answer(covered) else covered

    def clear_answer(self, at: float = inf) -> None:
        """Clear the feedback on a key if it was shown before the time ``at``. Hints and details stay."""
        if at <= self.told_at:
            return
        for words in self.query(FoldedBar):  # There is none while the screen is composed.
            if _is_answer(words.shown):
                words.say(self._covered or ())
                self._covered = None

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
        self.problem = self.found = ""
        self._walk = None
        self.add_class("-typing")
        self.words.say([(sign, "head")])
        self.words.styles.width = cell_len(sign)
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
        self.remove_class("-typing")
        self.field.display = False
        self.words.styles.clear_rule("width")
        self.words.say([])
        self._show(())
        if submitted:
            self.post_message(self.Submitted(sign, text))
        else:
            self.post_message(self.Closed(sign))

    def action_close(self) -> None:
        self.close(submitted=False)

    def understood(self, problem: str, found: str = "") -> None:
        """Show in the key bar what is wrong with the typed filter ("": nothing), and how much it finds."""
        if (problem, found) != (self.problem, self.found):
            self.problem = problem
            self.found = found
            self.screen.query_one(KeyBar).lay_out()

    def hints(self) -> Sequence[tuple[str, str]]:
        """Return the keys that work while a line is being typed; none otherwise."""
        if not self.sign:
            return ()
        if self.sign == "/" and self.problem:
            return ((glyphs().warn, self.problem), ("esc", "clear"))
        if self.sign == "/":
            found = (("", self.found),) if self.found else ()
            return (*found, ("enter", "apply"), ("esc", "clear"), ("!", "inverts"))
        more = [("tab", "complete")] if self.completer is not None else []
        if self.history:
            more.append(("up", "history"))
        return (("enter", "run"), *more, ("esc", "back"))

    def insert(self, character: str) -> None:
        """Insert a key that was pressed before the field had the focus."""
        self.field.replace(character, *self.field.selection)

    def action_walk(self, step: int) -> None:
        if self._walk is None:
            self._walk = HistoryCursor(self.history, self.field.value)
        kept = self._walk
        self._set(self._walk.older() if step < 0 else self._walk.newer())
        self._walk = kept

    def action_complete(self, step: int) -> None:
        if not self._candidates:
            return
        self._chosen = (self._chosen + step) % len(self._candidates)
        self._set(self._candidates[self._chosen][0], offer=False)
        self._show(self._candidates, self._chosen)

    def _set(self, text: str, *, offer: bool = True) -> None:
        self.field.put(text)
        if offer:
            self._offer(text)

    def offer_again(self) -> None:
        """Complete again with names that have arrived since."""
        if self.sign and self._chosen < 0:
            self._offer(self.field.value)

    def _offer(self, text: str) -> None:
        self._candidates = self.completer(text) if self.completer is not None else ()
        self._chosen = -1
        self._show(self._candidates)

    def _show(self, candidates: Sequence[tuple[str, str]], chosen: int = -1) -> None:
        self.screen.query_one(Candidates).offer(candidates, chosen)

    def on_input_changed(self, event: Input.Changed) -> None:
        event.stop()
        if not self.sign:
            return
        self._walk = None
        self._offer(event.value)
        self.post_message(self.Changed(self.sign, event.value))

    def on_input_submitted(self, event: Input.Submitted) -> None:
        event.stop()
        self.close(submitted=True, text=event.value)
