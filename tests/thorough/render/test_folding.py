"""Folded lines lose nothing, keep their tones, and fit."""

import pytest
from hypothesis import given
from hypothesis import strategies as st
from rich.cells import cell_len

from ko_tui.render.folding import fold, folded
from ko_tui.render.lines import Line, plain
from ko_tui.texts.i18n import join
from ko_tui.widgets.content import FoldedText

WORDS = st.text(alphabet="ab [/]中文ש=…", max_size=60)
LINES = st.lists(st.tuples(WORDS, st.sampled_from(["", "bad", "dim"])), max_size=6)


@given(LINES, st.integers(min_value=4, max_value=90))
def test_rows_fit_and_no_letter_is_lost(line: Line, width: int) -> None:
    rows = fold(line, width)
    assert all(cell_len(plain(row)) <= width for row in rows)
    assert "".join(plain(row) for row in rows).replace(" ", "") == plain(line).replace(" ", "")


def test_words_stay_whole_and_rows_stand_below_their_column() -> None:
    line: Line = [("  nbctl show  ", "name"), ("the northbound database at its leader", "")]
    assert [plain(row).rstrip() for row in fold(line, 36)] == [
        "  nbctl show  the northbound",
        "              database at its leader",
    ]


def test_a_word_of_several_tones_is_not_parted() -> None:
    line: Line = [("it was ", ""), ("refused", "bad"), (". Why", "")]
    assert [plain(row).rstrip() for row in fold(line, 14)] == ["it was", "  refused. Why"]


@pytest.mark.parametrize("width", [10, 25, 60])
def test_a_long_name_is_cut_hard_instead_of_lost(width: int) -> None:
    rows = fold([("x" * 300, "bad")], width)
    assert "".join(plain(row) for row in rows).replace(" ", "") == "x" * 300
    assert len(rows) <= 300 // (width - 2) + 2


def test_without_a_width_nothing_changes() -> None:
    lines: list[Line] = [[("a" * 50, "")]]
    assert folded(lines, 0) == lines


@given(st.lists(LINES, max_size=4), st.integers(min_value=4, max_value=90))
def test_what_a_static_shows_fits_and_has_the_height_it_says(lines: list[Line], width: int) -> None:
    text, height = FoldedText(lines).within(width)
    rows = text.plain.split("\n")
    assert height == (len(rows) if lines else 0)
    assert all(cell_len(row) <= width for row in rows)
    assert "".join(text.plain.split()) == "".join("".join(map(plain, lines)).split())


def test_a_paragraph_goes_on_at_the_edge_and_a_point_below_its_text() -> None:
    lines: list[Line] = [
        [("Nobody knows the way", "")],
        [("  • the way is known", "")],
        [(join("\n", "ab"), "bad")],
    ]
    assert [row.rstrip() for row in FoldedText(lines).within(14)[0].plain.split("\n")] == [
        "Nobody knows",
        "the way",
        "  • the way is",
        "    known",
        "a",
        "b",
    ]


def test_columns_are_kept_from_the_edge_on_too() -> None:
    lines: list[Line] = [[("src IP      ", "name"), ("The address of the pod that sends it", "")]]
    assert [row.rstrip() for row in FoldedText(lines).within(36)[0].plain.split("\n")] == [
        "src IP      The address of the pod",
        "            that sends it",
    ]


def test_chinese_is_folded_between_characters() -> None:
    rows = [plain(row) for row in fold([("追踪从 client 出发的报文，然后（也许）送达。", "")], 16, hanging=0)]
    assert rows == ["追踪从 client 出", "发的报文，然后", "（也许）送达。"]
