"""The regular expressions of ``forms.toml``: how the lines of each tool's output look."""

import re
from functools import cache
from pathlib import Path

from ko_tui.util.data_files import load_toml

_FORMS = load_toml(Path(__file__).with_suffix(".toml"))


@cache
def form(name: str, table: str = "parts") -> str:
    """Return the expression of an entry; one that matches nothing when there is none."""
    entry = _FORMS[table].get(name, "(?!)")
    text = entry if isinstance(entry, str) else "|".join(entry)
    return "(?:{})".format(re.sub(r"<<(\w+)>>", lambda part: form(part[1]), text))


def forms(table: str) -> dict[str, str]:
    """Return each entry of a table as a group with its name."""
    return {name: f"(?P<{name}>{form(name, table)})" for name in _FORMS[table]}
