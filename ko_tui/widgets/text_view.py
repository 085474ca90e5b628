"""A text as a list of lines, coloured or folded on demand."""

from collections.abc import Callable, Sequence

from textual import events
from textual.geometry import Size

from ko_tui.render.folding import fold, folded, unwrapped
from ko_tui.render.lines import Line, plain
from ko_tui.widgets.line_view import LineView

Colour = Callable[[str], Line]
SCANNED_LINES = 1000  # a text can have millions of lines, so only this many are inspected


def uncoloured(text: str) -> Line:
    return [(text, "")]


class TextView(LineView):
    """Lines of text; ``colour`` is applied to a line when it becomes visible. ``prose`` is folded, not cut."""

    marks_cuts = True

    def __init__(
        self, text: str = "", colour: Colour = uncoloured, *, prose: bool = False, id: str | None = None
    ) -> None:
        super().__init__(id=id)
        self.colour = colour
        self.texts: list[str] = text.split("\n") if text else []
        self.lines: Sequence[Line] | None = None  # set if the lines were given with their tones
        # Set for prose, which is folded again for each width.
        self.unfolded: Sequence[Line] | None = [uncoloured(t) for t in self.texts] if prose else None
        self._folded_to = Size(0, 0)
        self._origins: list[int] = []  # for each folded row, the index of its line

    def on_mount(self) -> None:
        self.lines_changed()

    def show_text(self, text: str) -> None:
        self.show_texts(text.rstrip("\n").split("\n") if text else [])

    def show_texts(self, texts: list[str], *, stay: bool = False) -> None:
        """Show these lines; the list is kept, not copied. ``stay`` keeps the cursor where it is."""
        self.lines = self.unfolded = None
        self.texts = texts
        self.lines_changed(cursor=None if stay else 0)

    def show_lines(self, lines: Sequence[Line], *, stay: bool = False, fold: bool = False) -> None:
        """Show lines with tones. ``stay`` keeps the cursor where it is; ``fold`` wraps long lines."""
        self.unfolded = lines if fold else None
        self._set(self._fold(lines) if fold else lines)
        self.lines_changed(cursor=None if stay else 0)

    def on_resize(self, _: events.Resize) -> None:
        if self.unfolded is not None and self.outer_size != self._folded_to:
            self._folded_to = self.outer_size
            self._set(self._fold(self.unfolded))
            self.lines_changed()

    def _fold(self, lines: Sequence[Line]) -> list[Line]:
        """Return the lines folded to the width, less that of the scroll bar if one is needed."""
        width, height = self.outer_size
        if self.styles.scrollbar_gutter == "stable" or len(folded(lines, width)) > height:
            width -= self.styles.scrollbar_size_vertical
        rows: list[Line] = []
        self._origins = []
        for number, line in enumerate(lines):
            parts = fold(line, width) if width > 0 else (line,)
            rows += parts
            self._origins += [number] * len(parts)
        return rows

    def _set(self, lines: Sequence[Line]) -> None:
        self.lines = lines
        self.texts = [plain(line) for line in lines]

    def add_texts(self, texts: Sequence[str], *, follow: bool = True) -> None:
        """Append lines. With ``follow``, a cursor on the last line moves to the new last line."""
        at_end = self.cursor >= len(self.texts) - 1
        self.texts.extend(texts)
        self.lines_changed(cursor=len(self.texts) - 1 if follow and at_end else self.cursor)

    def has_wider_line(self, width: int) -> bool:
        """Return whether one of the first lines is wider than ``width``, so that the text scrolls sideways."""
        return self.unfolded is None and any(len(text) > width for text in self.texts[:SCANNED_LINES])

    def line_count(self) -> int:
        return len(self.texts)

    def line(self, index: int) -> Line:
        return self.lines[index] if self.lines is not None else self.colour(self.texts[index])

    def plain(self, index: int) -> str:
        return self.texts[index]

    def copied(self, index: int) -> str:
        """Return the whole line that the row is a part of."""
        if self.unfolded is not None and index < len(self._origins):
            return unwrapped(self.unfolded[self._origins[index]])
        return self.texts[index]

    def as_text(self) -> str:
        """Return the text as it was before it was folded."""
        texts = self.texts if self.unfolded is None else [plain(line) for line in self.unfolded]
        return "\n".join(texts) + ("\n" if texts else "")
