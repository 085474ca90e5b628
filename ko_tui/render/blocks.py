"""The blocks of a renderer as lines, for front ends that have no standard output."""

from collections.abc import Callable, Iterable, Iterator

from ko_tui.render.lines import Line, Tone
from ko_tui.render.page import Block, Note, Unfolded, Verbatim
from ko_tui.util.escaping import visible


def block_lines(blocks: Iterable[Block], on_note: Callable[[str], None]) -> Iterator[Line]:
    """Yield the lines of each block. The text of a note goes to ``on_note``."""
    for block in blocks:
        match block:
            case Unfolded(lines):
                yield from lines
            case Verbatim(text):
                yield from verbatim_lines(text)
            case Note(text):
                on_note(text)
            case _:
                yield block


def verbatim_lines(text: str, tone: Tone = "") -> list[Line]:
    """Return a line for each line of a text, with control characters escaped."""
    return [[(row, tone)] for row in visible(text).splitlines()]
