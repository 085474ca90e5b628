"""The cells that the terminal shows: of each frame only those that differ are sent.

Textual repaints whole widgets, and after a change of the layout the whole screen.
"""

from functools import lru_cache
from itertools import compress, count
from operator import ne

from rich.cells import get_character_cell_size

from ko_tui.util.regex import regex

_PIECE = regex(r"\x1b\[(\d+);(\d+)H((?:\x1b\[[\d;]*m|[^\x1b]++)*)")
_RUN = regex(r"(?:\x1b\[0m)?(\x1b\[[\d;]*m)?([^\x1b\n]*)")
_Cell = tuple[str, str]  # its style and its text
_RESET = "\x1b[0m"
# A style as Rich writes it: attributes, then the colour of the text, then that of the background.
_COLOUR = r"8;5;\d+|8;2;\d+;\d+;\d+|[0-79]"
_STYLE = regex(rf"\x1b\[((?:\d[;m])*)(?:(3(?:{_COLOUR})|9[0-7])[;m])?(?:(4(?:{_COLOUR})|10[0-7])m)?")


class ShownCells:
    """The style and character of each cell as they were last sent."""

    def __init__(self) -> None:
        self._lines: dict[int, list[_Cell | None]] = {}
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
                cells = _cells(style, text)
                if changed := self._update(line, column, cells):
                    output += [
                        self._move_to(line, changed.start, len(changed)),
                        _switch(current_style, style),
                    ]
                    output += [cell[1] for cell in cells[changed.start - column : changed.stop - column]]
                    current_style = style
                column += len(cells)
        return "".join([*output, _switch(current_style, ""), self._move_to(*position)])

    def _move_to(self, line: int, column: int, cells: int = 0) -> str:
        """Return what moves the cursor, unless it is there already. ``cells`` are then written."""
        is_there = self._cursor == (line, column)
        self._cursor = (line, column + cells)
        return "" if is_there else f"\x1b[{line};{column}H"

    def _update(self, line: int, column: int, cells: list[_Cell]) -> range:
        """Store a run of cells. Return the columns from the first to the last cell that differs."""
        shown = self._lines.setdefault(line, [])
        end = column + len(cells)
        if shown[column:end] == cells:
            return range(0)
        shown += [None] * (end - len(shown))
        before = shown[column:end]
        shown[column:end] = cells
        first = next(compress(count(), map(ne, before, cells, strict=False)))
        last = next(compress(count(len(cells), -1), map(ne, reversed(before), reversed(cells), strict=False)))
        # Include both cells of a wide character.
        while not cells[first][1]:
            first -= 1
        while last < len(cells) and not cells[last][1]:
            last += 1
        return range(column + first, column + last)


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
def _cells(style: str, text: str) -> list[_Cell]:
    """Return the cells of a text. The second cell of a wide character is empty; a combining mark joins its base."""
    if text.isascii():
        return [(style, character) for character in text]
    cells: list[str] = []
    for character in text:
        size = get_character_cell_size(character)
        if size:
            base = len(cells)
            cells += [character, *[""] * (size - 1)]
        elif cells:
            cells[base] += character
    return [(style, cell) for cell in cells]
