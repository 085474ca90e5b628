"""The rule for a name as a screen prints it: with an ellipsis, or a host without its domain and common prefix."""

from collections.abc import Iterable
from fnmatch import fnmatchcase

from ko_tui.util.regex import regex

_ELLIPSIS = regex(r"…|\.{2,}")


def is_shortened(text: str) -> bool:
    """Return whether a name has an ellipsis, which is two dots on an ASCII terminal."""
    return bool(_ELLIPSIS.search(text) and text.strip(".…"))


def matching_names(text: str, names: Iterable[str]) -> list[str]:
    """Return the names that a text can stand for; only itself if it is one of them."""
    names = list(dict.fromkeys(names))
    if text in names:
        return [text]
    pattern = _ELLIPSIS.sub("*", text) if is_shortened(text) else text
    patterns = (pattern,) if is_shortened(text) else (text, f"*-{text}")
    matches = [
        name
        for name in names
        if any(fnmatchcase(form, each) for form in (name, name.partition(".")[0]) for each in patterns)
    ]
    if not matches and pattern.startswith("*"):  # a table may also show a part from the middle
        return [name for name in names if fnmatchcase(name, f"{pattern}*")]
    return matches
