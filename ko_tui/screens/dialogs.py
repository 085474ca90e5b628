"""Small windows: a yes or no, a name to be typed before something is changed."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TypeVar

from msgspec import Struct
from textual.app import ComposeResult
from textual.await_complete import AwaitComplete
from textual.binding import Binding
from textual.screen import ModalScreen
from textual.widgets import Input, Static

from ko_tui.i18n import tr
from ko_tui.render.lines import Line, glyphs
from ko_tui.util.escaping import visible
from ko_tui.widgets.line_view import LineView
from ko_tui.widgets.panel import Panel
from ko_tui.widgets.side_pane import Words, content

T = TypeVar("T")


class Modal(ModalScreen[T]):
    """A window that closes once, however many keys ask for it: a second time would close the screen behind it."""

    def __init__(self) -> None:
        super().__init__(classes="-ascii" if glyphs().line == "-" else "")

    def dismiss(self, result: T | None = None) -> AwaitComplete:
        return super().dismiss(result) if self.is_active else AwaitComplete()


class Window(Modal[bool]):
    """Lines in the middle of the screen; Esc and Enter close it."""

    BINDINGS = [Binding("escape", "close(False)", "Close"), Binding("enter", "close(True)", "Close")]

    def __init__(self, lines: Sequence[Line]) -> None:
        super().__init__()
        self.lines = [[(visible(text), tone) for text, tone in line] for line in lines]

    def compose(self) -> ComposeResult:
        with Panel(title=tr("Confirm"), classes="window"):
            yield Static(Words(self.lines), markup=False)
            yield from self.more()

    def more(self) -> ComposeResult:
        return iter(())

    def action_close(self, answer: bool) -> None:
        self.dismiss(answer)

    def action_stop(self) -> None:
        self.dismiss(False)


class Choice(Window):
    """Yes by Enter (or one more key), no by Esc."""

    def __init__(self, question: str, words: str, *, also: str = "") -> None:
        super().__init__([[(tr(question), "strong")], [("", "")], [(tr(words), "dim")]])
        if also:
            self._bindings.bind(also, "close(True)")


class TypedConfirmation(Window):
    """Yes only by typing a name: for what changes something."""

    def __init__(self, lines: Sequence[Line], target: str) -> None:
        super().__init__(
            [
                *lines,
                [("", "")],
                [(tr("Type "), ""), (target, "strong"), (tr(" to confirm. Esc: cancel."), "")],
            ]
        )
        self.target = target

    def more(self) -> ComposeResult:
        yield Input(id="confirmation", compact=True)

    def on_mount(self) -> None:
        self.query_one(Input).focus()

    def on_input_submitted(self, event: Input.Submitted) -> None:
        event.stop()
        if event.value.strip() == self.target:
            self.dismiss(True)
        else:
            event.input.value = ""
            event.input.placeholder = tr("type {target} to confirm", target=visible(self.target))


# -- The window in which the columns of a list are chosen, put in order, and sorted by --


class Columns(Struct, frozen=True):
    """What was chosen: ``titles`` in order (none: what fits), and by which to sort ("" for none)."""

    titles: tuple[str, ...]
    sort: str = ""


class ColumnList(LineView):
    """Titles with a mark at those that are shown."""

    def __init__(self, titles: Sequence[str], shown: Sequence[str]) -> None:
        super().__init__(id="columns")
        self.titles = [*shown, *(t for t in titles if t not in shown)]
        self.shown = set(shown)

    def line_count(self) -> int:
        return len(self.titles)

    def line(self, index: int) -> Line:
        title = self.titles[index]
        here = title in self.shown
        return [("[x] " if here else "[ ] ", "good" if here else "dim"), (tr(title), "" if here else "dim")]

    @property
    def current(self) -> str:
        return self.titles[self.cursor]

    def toggle(self) -> None:
        self.shown ^= {self.current}
        self.lines_changed()

    def shift_title(self, step: int) -> None:
        """Move the column under the cursor up or down."""
        wanted = self.cursor + step
        if 0 <= wanted < len(self.titles):
            self.titles.insert(wanted, self.titles.pop(self.cursor))
            self.lines_changed(cursor=wanted)


class ColumnChoice(Modal[Columns | None]):
    """Gives what was chosen, or None when it was left by Esc."""

    BINDINGS = [
        Binding("escape,q", "leave", "Leave"),
        Binding("enter", "take", "Take", priority=True),
        Binding("space", "mark", "Show or hide", priority=True),
        Binding("J", "shift(1)", "Down"),
        Binding("K", "shift(-1)", "Up"),
        Binding("s", "sort", "Sort by it"),
        Binding("a", "automatic", "Automatic"),
    ]

    def __init__(self, titles: Sequence[str], shown: Sequence[str]) -> None:
        super().__init__()
        self.titles = titles
        self.shown = shown

    def compose(self) -> ComposeResult:
        with Panel(title=tr("Columns"), classes="window"):
            yield ColumnList(self.titles, self.shown)
            lines: list[Line] = [
                [("", "")],
                [(tr("Space: show/hide. J, K: move. s: sort. a: automatic."), "dim")],
                [(tr("Enter: accept. Esc: cancel."), "dim")],
            ]
            yield Static(content(lines), markup=False)

    def on_mount(self) -> None:
        view = self.columns
        view.styles.height = min(len(self.titles), max(3, self.app.size.height - 10))
        view.focus()
        view.lines_changed()

    @property
    def columns(self) -> ColumnList:
        return self.query_one(ColumnList)

    def action_leave(self) -> None:
        self.dismiss(None)

    action_stop = action_leave

    def action_mark(self) -> None:
        self.columns.toggle()

    def action_shift(self, step: int) -> None:
        self.columns.shift_title(step)

    def action_automatic(self) -> None:
        self.dismiss(Columns(()))

    def action_take(self) -> None:
        self.dismiss(Columns(self._chosen()))

    def action_sort(self) -> None:
        view = self.columns
        view.shown.add(view.current)
        self.dismiss(Columns(self._chosen(), view.current))

    def _chosen(self) -> tuple[str, ...]:
        view = self.columns
        return tuple(title for title in view.titles if title in view.shown)
