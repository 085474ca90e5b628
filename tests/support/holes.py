"""Make it visible where an empty value leaves a hole in a sentence, as in "No pod runs on node ."

Many texts are made and then not used, so the hole is marked, and a test looks for the mark in what is shown.
"""

import re
from collections.abc import Mapping

import pytest

from ko_tui.texts import i18n
from ko_tui.util.templates import fill

HOLE = "<empty:"
# A placeholder that is a word of a sentence. One within quotes, or at the end of a word, may be empty.
_WORD = re.compile(r"(?:(?<=[ (/])|^(?=\{\w+\}:? \w))\{(\w+)\}")


def fill_with_marks(template: str, values: Mapping[str, object]) -> str:
    """Return a filled template, with a mark for each word that is empty or None."""
    is_separator = "part0" in values or template == " or {text}"
    words = [] if is_separator else _WORD.findall(template)
    marks = {name: f"{HOLE}{name}>" for name in words if values.get(name, 0) in (None, "", (), [])}
    return fill(template, {**values, **marks})


@pytest.fixture
def marked_holes(monkeypatch: pytest.MonkeyPatch) -> None:
    """Put HOLE into each text that gets an empty value."""
    monkeypatch.setattr(i18n, "fill", fill_with_marks)
