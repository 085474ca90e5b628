"""The start that texts have in common."""

from hypothesis import given
from hypothesis import strategies as st

from ko_tui.util.prefixes import common_prefix


def test_no_texts_have_an_empty_prefix() -> None:
    assert common_prefix([]) == ""


@given(st.lists(st.text("ab", max_size=4), min_size=1, max_size=4))
def test_the_prefix_is_the_longest_that_all_have(texts: list[str]) -> None:
    starts = [texts[0][:length] for length in range(len(texts[0]) + 1)]
    assert common_prefix(texts) == [start for start in starts if all(t.startswith(start) for t in texts)][-1]
