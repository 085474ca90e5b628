"""Small dialogs in the middle of the screen."""

from collections.abc import Sequence

from textual.app import ComposeResult
from textual.await_complete import AwaitComplete
from textual.binding import Binding
from textual.containers import VerticalScroll
from textual.screen import ModalScreen
from textual.widgets import Static

from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import BLANK, Line
from ko_tui.texts.i18n import tr
from ko_tui.widgets.content import FoldedText
from ko_tui.widgets.panel import Panel

_FIXED_ROWS = 8  # of a window: its frame, a last line of up to two rows, and an input


class Modal[T](ModalScreen[T]):
    """A dialog that closes only once: a second key would otherwise close the screen behind it too."""

    def __init__(self) -> None:
        super().__init__(classes="-ascii" if glyphs().line == "-" else "")

    def dismiss(self, result: T | None = None) -> AwaitComplete:
        return super().dismiss(result) if self.is_active else AwaitComplete()


class Window(Modal[bool]):
    """A dialog with lines of text. Its result is True for Enter, and False for Esc.

    A long text scrolls. Its last line, the instruction, stays visible.
    """

    BINDINGS = [
        Binding("escape", "close(False)", "Close"),
        Binding("enter", "close(True)", "Close"),
        Binding("up", "scroll_text(-1)"),
        Binding("down", "scroll_text(1)"),
    ]

    def __init__(self, lines: Sequence[Line]) -> None:
        super().__init__()
        self.lines = lines

    def compose(self) -> ComposeResult:
        with Panel(title=tr("Confirm"), classes="window"):
            with VerticalScroll(can_focus=False):
                yield Static(FoldedText(self.lines[:-1]), markup=False)
            yield Static(FoldedText(self.lines[-1:]), markup=False)
            yield from self.inputs()

    def inputs(self) -> ComposeResult:
        """Yield the widgets below the text."""
        return iter(())

    def on_resize(self) -> None:
        self.query_one(VerticalScroll).styles.max_height = max(1, self.size.height - _FIXED_ROWS)

    def action_scroll_text(self, rows: int) -> None:
        self.query_one(VerticalScroll).scroll_relative(y=rows, animate=False)

    def action_close(self, confirmed: bool) -> None:
        self.dismiss(confirmed)

    def action_stop(self) -> None:
        self.dismiss(False)


class Choice(Window):
    """A yes-or-no question, with a ``hint`` on its keys."""

    def __init__(self, question: str, hint: str) -> None:
        super().__init__([[(question, "strong")], BLANK, [(hint, "dim")]])


class YesOrNo(Choice):
    """A question whose result is True for Enter and y, False for n, and None for Esc."""

    BINDINGS = [Binding("y", "close(True)"), Binding("n", "close(False)"), Binding("escape", "stop")]

    def action_stop(self) -> None:
        self.dismiss(None)


class QuitChoice(Choice):
    """The question before quitting. The key that opened it works like Enter."""

    BINDINGS = [Binding("q", "close(True)")]
