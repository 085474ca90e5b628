"""The cells that the terminal shows: of each frame only those that differ are sent.

Textual repaints whole widgets, and after a change of the layout the whole screen.
"""

from __future__ import annotations

from functools import lru_cache
from itertools import compress, count
from operator import ne

from rich.cells import get_character_cell_size

from ko_tui.util.regex import regex

_PIECE = regex(r"\x1b\[(\d+);(\d+)H((?:\x1b\[[\d;]*m|[^\x1b]++)*+)")
_RUN = regex(r"(?:\x1b\[0m)?(\x1b\[[\d;]*m)?([^\x1b\n]*)")
_RESET = "\x1b[0m"
# A style as Rich writes it: attributes, then the colour of the text, then that of the background.
_COLOUR = r"8;5;\d+|8;2;\d+;\d+;\d+|[0-79]"
_STYLE = regex(rf"\x1b\[((?:\d[;m])*)(?:(3(?:{_COLOUR})|9[0-7])[;m])?(?:(4(?:{_COLOUR})|10[0-7])m)?")


class ShownCells:
    """The style and character of each cell as they were last sent."""

    def __init__(self) -> None:
        self._lines: dict[int, tuple[list[str], list[str]]] = {}  # the styles and the characters
        self._cursor = (0, 0)  # line and column, from 1

    def forget(self) -> None:
        """Send the next frame as a whole: the terminal may show anything."""
        self._lines.clear()
        self._cursor = (0, 0)

    def changes(self, frame: str) -> str:
        """Return the output that turns the previous frame into this one.

        In a frame a position precedes each piece of a line; the last position is that of the cursor.
        """
        output = []
        current_style = ""
        position = self._cursor
        for piece in _PIECE.finditer(frame):
            position = line, column = int(piece[1]), int(piece[2])
            for style, text in _RUN.findall(piece[3]):
                characters = _cells(text)
                if changed := self._update(line, column, style, characters):
                    output += [
                        self._move_to(line, changed.start, len(changed)),
                        _switch(current_style, style),
                    ]
                    output += characters[changed.start - column : changed.stop - column]
                    current_style = style
                column += len(characters)
        return "".join([*output, _switch(current_style, ""), self._move_to(*position)])

    def _move_to(self, line: int, column: int, cells: int = 0) -> str:
        """Return what moves the cursor, unless it is there already. ``cells`` are then written."""
        is_there = self._cursor == (line, column)
        self._cursor = (line, column + cells)
        return "" if is_there else f"\x1b[{line};{column}H"

    def _update(self, line: int, column: int, style: str, characters: list[str]) -> range:
        """Store a run of cells. Return the columns from the first to the last cell that differs."""
        styles, shown = self._lines.setdefault(line, ([], []))
        end = column + len(characters)
        wanted = [style] * len(characters), characters
        if (styles[column:end], shown[column:end]) == wanted:
            return range(0)
        differing: list[int] = []
        for cells, new in zip((styles, shown), wanted, strict=True):
            cells += ["unknown"] * (end - len(cells))
            differing += compress(count(column), map(ne, cells[column:end], new))
            cells[column:end] = new
        first = min(differing)
        last = max(differing) + 1
        # Include both cells of a wide character.
        while not shown[first]:
            first -= 1
        while last < end and not shown[last]:
            last += 1
        return range(first, last)


@lru_cache(maxsize=1024)
def _switch(old: str, new: str) -> str:
    """Return the sequence that changes the terminal's style. If only colours differ, it only sets these."""
    if old == new or not old:
        return "" if old else new
    before = _STYLE.fullmatch(old)
    after = _STYLE.fullmatch(new)
    if before is None or after is None or before[1] != after[1]:
        return _RESET + new
    defaults = {2: "39", 3: "49"}
    colours = [after[part] or default for part, default in defaults.items() if after[part] != before[part]]
    return f"\x1b[{';'.join(colours)}m"


@lru_cache(maxsize=512)
def _cells(text: str) -> list[str]:
    """Return the text of each cell: "" for the second cell of a wide character; a combining mark joins its base."""
    if text.isascii():
        return [*text]
    cells: list[str] = []
    for character in text:
        size = get_character_cell_size(character)
        if size:
            base = len(cells)
            cells += [character, *[""] * (size - 1)]
        elif cells:
            cells[base] += character
    return cells
