"""Only cells that differ are sent, and the terminal shows the same as if all were."""

import pyte
from hypothesis import given
from hypothesis import strategies as st
from rich.cells import cell_len, set_cell_size

from ko_tui.terminal.shown_cells import ShownCells

LINES, COLUMNS, MIDDLE = 3, 16, 7
PARAMETERS = (
    *("1", "7;31", "1;38;5;110", "48;5;17", "38;5;1;48;5;17"),
    *("38;2;1;4;7;48;2;3;38;5", "1;92;44", "1;39;104"),
)
STYLES = ("", *(f"\x1b[{parameters}m" for parameters in PARAMETERS))

runs = st.lists(
    st.tuples(st.sampled_from(STYLES), st.text("ab ─文字", min_size=1, max_size=6)), min_size=1, max_size=3
)
pieces = st.dictionaries(st.tuples(st.integers(1, LINES), st.booleans()), runs, min_size=1)
frames = st.lists(pieces, min_size=1, max_size=6)


def painted(pieces: dict[tuple[int, bool], list[tuple[str, str]]]) -> str:
    """Return a frame as Textual writes it: each line has two widgets, with the border at MIDDLE."""
    frame = ""
    for (line, left), runs in pieces.items():
        room = MIDDLE if left else COLUMNS - MIDDLE
        frame += f"\x1b[{line};{1 if left else MIDDLE + 1}H"
        for number, (style, text) in enumerate(runs):
            text = set_cell_size(text, room if number == len(runs) - 1 else min(room, cell_len(text)))
            room -= cell_len(text)
            frame += f"{style}{text}\x1b[0m" if style else text
        frame += "\n" if line < LINES else ""
    return f"{frame}\x1b[1;1H"


def cells(screen: pyte.Screen) -> list[list[pyte.screens.Char]]:
    return [[screen.buffer[line][column] for column in range(COLUMNS)] for line in range(LINES)]


@given(frames)
def test_the_terminal_shows_the_same(frames: list[dict[tuple[int, bool], list[tuple[str, str]]]]) -> None:
    whole, changed = pyte.Screen(COLUMNS, LINES), pyte.Screen(COLUMNS, LINES)
    all_cells, shown = pyte.Stream(whole), ShownCells()
    changed_cells = pyte.Stream(changed)
    for screen in (whole, changed):
        screen.reset_mode(7, private=True)  # no line wrap
    for frame in map(painted, frames):
        all_cells.feed(frame)
        changed_cells.feed(shown.changes(frame))
        assert cells(changed) == cells(whole)
        assert (changed.cursor.y, changed.cursor.x) == (whole.cursor.y, whole.cursor.x)
        assert shown.changes(frame) == ""


def test_what_did_not_change_is_not_sent() -> None:
    shown = ShownCells()
    line = "\x1b[2;1H\x1b[1m{}\x1b[0m  ready\n\x1b[1;1H"
    assert shown.changes(line.format("web-0")) == "\x1b[2;1H\x1b[1mweb-0\x1b[0m  ready\x1b[1;1H"
    assert shown.changes(line.format("web-1")) == "\x1b[2;5H\x1b[1m1\x1b[0m\x1b[1;1H"
    shown.forget()
    assert "ready" in shown.changes(line.format("web-1"))


def test_only_the_colour_that_differs_is_sent() -> None:
    frame = "\x1b[1;1H\x1b[31;44ma\x1b[0m\x1b[31;44mb\x1b[0m\x1b[32;44mc\x1b[0m\x1b[1;4H"
    assert ShownCells().changes(frame) == "\x1b[1;1H\x1b[31;44mab\x1b[32mc\x1b[0m"
