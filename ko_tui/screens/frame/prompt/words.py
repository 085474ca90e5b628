"""Split a typed line into words, as a shell does."""

import re
import shlex

from ko_tui.screens.frame.prompt.file_names import expand_home
from ko_tui.syntax.global_options import find_command
from ko_tui.util.concealed import conceal
from ko_tui.util.regex import regex

PROGRAM_PREFIX = regex(r"^(?:\$ )?(?:kubectl[ -]ko(?:[-_]tui)?|ko-tui)(?:\s+|$)")  # of a line from a shell
_DATE_AND_TIME = r"\d{4}-\d\d-\d\d \d\d?:\d\d\S*"  # one word, also without quotes
_QUOTING = r"""'([^']*)'|"((?:\\.|[^"\\])*)"|\\([ '"\\])"""
_WORD = regex(rf"{_DATE_AND_TIME}|(?:{_QUOTING}|\S)+")


def split_words(text: str) -> list[str]:
    """Return the words of a line without their quotes. A lone quote stays, and so does the backslash of a regex."""
    words = (re.sub(_QUOTING, _unquoted, word[0]) for word in _WORD.finditer(text))
    return [expand_home(word) if word.startswith("~/") else word for word in words]


def _unquoted(quoting: re.Match[str]) -> str:
    return quoting[1] or quoting[3] or (quoting[2] or "").replace('\\"', '"')


def without_secrets(line: str) -> str:
    """Return a line with a placeholder in place of each secret, so that no history or message has it."""
    words = split_words(line)
    concealed = conceal(words)
    return line if concealed == words else shlex.join(concealed)


def split_filter(text: str) -> tuple[str, str]:
    """Split ``ARGUMENTS /FILTER`` at the first word that begins with a slash. ``ns/name`` is not split."""
    arguments, _, filter_text = f" {text}".partition(" /")  # the space lets the first word be the filter
    return arguments.strip(), filter_text


def split_command(line: str) -> tuple[list[str], str, str]:
    """Return the options before the name of a command, the name, and the text after it, without a comment."""
    line = PROGRAM_PREFIX.sub("", line.strip().removeprefix(":"))
    line = next((line[: word.start()] for word in _WORD.finditer(line) if word[0] == "#"), line)
    words = split_words(line)
    position = find_command(words)
    if position is None:
        return words, "", ""
    name = list(_WORD.finditer(line))[position]
    return words[:position], words[position], line[name.end() :].strip()
