"""Regular expressions that are compiled at their first use."""

from __future__ import annotations

import re

import pytest

from ko_tui.util.regex import regex


def test_it_matches_as_a_compiled_pattern_does() -> None:
    assert regex("b+", re.IGNORECASE).match("bB")[0] == "bB"


def test_it_is_compiled_at_its_first_use() -> None:
    invalid = regex("(")
    with pytest.raises(re.error):
        invalid.match("")
