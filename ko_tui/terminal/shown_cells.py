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
        """Return what is to be sent of a frame: runs of one style, and where they begin.

        In a frame a position precedes each piece of a line; the last position is that of the cursor.
        """
        sent: list[str] = []
        pen = self._cursor
        place = self._cursor
        ink = ""  # the style that the terminal writes in
        for piece in _PIECE.finditer(frame):
            place = line, column = int(piece[1]), int(piece[2])
            shown = self._lines.setdefault(line, [])
            for style, text in _RUN.findall(piece[3]):
                characters = _cells(text)
                wanted = [(style, character) for character in characters]
                end = column + len(wanted)
                shown += [("", "")] * (end - len(shown))
                if differ := list(compress(count(column), map(ne, shown[column:end], wanted))):
                    shown[column:end] = wanted
                    first = differ[0]
                    last = differ[-1] + 1
                    while not shown[first][1]:  # the rest of a wide character
                        first -= 1
                    while last < end and not shown[last][1]:
                        last += 1
                    if pen != (line, first):
                        sent.append(f"\x1b[{line};{first}H")
                    changed = "".join(characters[first - column : last - column])
                    sent.append(_switch(ink, style) + changed)
                    ink = style
                    pen = line, last
                column = end
        sent.append(_switch(ink, ""))
        if pen != place:
            sent.append(f"\x1b[{place[0]};{place[1]}H")
        self._cursor = place
        return "".join(sent)


@lru_cache(maxsize=1024)
def _switch(old: str, new: str) -> str:
    """Return what changes the terminal's style; where only colours differ, these alone."""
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
    """Return the character of each cell; "" for the rest of a wide one. A combining one belongs to the one before."""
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
