"""The cells that the terminal shows: of each frame only those that differ are sent.

Textual repaints whole widgets, and after a change of the layout the whole screen.
"""

from __future__ import annotations

from functools import lru_cache
from itertools import compress, count
from operator import ne

from rich.cells import get_character_cell_size

from ko_tui.util.regex import regex

_PIECE = regex(r"\x1b\[(\d+);(\d+)H((?:\x1b\[[\d;]*m|[^\x1b])*)")
_RUN = regex(r"(?:\x1b\[0m)?(\x1b\[[\d;]*m)?([^\x1b\n]*)")
_RESET = "\x1b[0m"
# A style as Rich writes it: attributes, then the colour of the text, then that of the background.
_COLOUR = r"8;5;\d+|8;2;\d+;\d+;\d+|[0-79]"
_STYLE = regex(rf"\x1b\[((?:\d[;m])*)(?:(3(?:{_COLOUR})|9[0-7])[;m])?(?:(4(?:{_COLOUR})|10[0-7])m)?")


class ShownCells:
    """The style and character of each cell as they were last sent."""

    def __init__(self) -> None:
        self._lines: dict[int, list[tuple[str, str]]] = {}
        self._cursor = (0, 0)  # line and column, from 1

    def forget(self) -> None:
        """Send the next frame as a whole: the terminal may show anything."""
        self._lines.clear()
        self._cursor = (0, 0)

    def changes(self, frame: str) -> str:
        """Return the output that turns the previous frame into this one.

        In a frame a position precedes each piece of a line; the last position is that of the cursor.
        """
        output = _Output(self._cursor)
        for piece in _PIECE.finditer(frame):
            line = int(piece[1])
            column = int(piece[2])
            self._cursor = (line, column)
            for style, text in _RUN.findall(piece[3]):
                characters = _cells(text)
                if changed := self._update(line, column, style, characters):
                    start = changed.start - column
                    output.write(line, changed, style, "".join(characters[start : start + len(changed)]))
                column += len(characters)
        return output.finish(self._cursor)

    def _update(self, line: int, column: int, style: str, characters: list[str]) -> range:
        """Store a run of cells. Return the columns from the first to the last cell that differs."""
        shown = self._lines.setdefault(line, [])
        wanted = [(style, character) for character in characters]
        end = column + len(wanted)
        shown += [("", "")] * (end - len(shown))
        differing = list(compress(count(column), map(ne, shown[column:end], wanted)))
        if not differing:
            return range(0)
        shown[column:end] = wanted
        first = differing[0]
        last = differing[-1] + 1
        # Include both cells of a wide character.
        while not shown[first][1]:
            first -= 1
        while last < end and not shown[last][1]:
            last += 1
        return range(first, last)


class _Output:
    """Text for the terminal, with only the necessary changes of position and style."""

    def __init__(self, position: tuple[int, int]) -> None:
        self._parts: list[str] = []
        self._position = position
        self._style = ""

    def write(self, line: int, columns: range, style: str, text: str) -> None:
        self._move_to((line, columns.start))
        self._parts.append(_switch(self._style, style) + text)
        self._style = style
        self._position = (line, columns.stop)

    def finish(self, cursor: tuple[int, int]) -> str:
        """Return all text. It ends in the default style, with the cursor at ``cursor``."""
        self._parts.append(_switch(self._style, ""))
        self._move_to(cursor)
        return "".join(self._parts)

    def _move_to(self, position: tuple[int, int]) -> None:
        if position != self._position:
            self._parts.append(f"\x1b[{position[0]};{position[1]}H")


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
