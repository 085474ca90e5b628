"""Regular expressions that are compiled at their first use."""

import re

import pytest

from ko_tui.util.regex import regex


def test_it_is_compiled_at_its_first_use() -> None:
    invalid = regex("(")
    with pytest.raises(re.error):
        invalid.match("")
