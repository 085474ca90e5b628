"""The filter behind / and in arguments: a text, or a regular expression after ``~``. A leading ``!`` inverts it."""

import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from ko_tui.util.regex import regex

REGEX_SIGN = "~"
_NEGATED_FIELD = regex(
    r"!(?:(?:ct|ip|eth|flags)\.[a-z]|is_chassis_resident|reg\d)"
)  # as in OVN's own matches


@dataclass(frozen=True, slots=True)
class Filter:
    """A filter, with its ``text`` as typed. It ignores case unless it has a capital letter.

    An invalid expression is matched literally, and ``problem`` has the reason.
    """

    text: str
    inverted: bool = False
    words: str = ""
    literal: bool = True
    problem: str = ""

    @property
    def pattern(self) -> re.Pattern[str] | None:
        """The expression that marks the matches; None when empty or inverted."""
        if not self.words or self.inverted:
            return None
        return self._compiled()

    def _compiled(self) -> re.Pattern[str]:
        flags = re.IGNORECASE if self.words == self.words.lower() else re.NOFLAG
        return re.compile(re.escape(self.words) if self.literal else self.words, flags)

    @property
    def test(self) -> Callable[[str], object] | None:
        """The test for one text; None when the filter is empty."""
        if not self.words:
            return None
        search = self._compiled().search
        return (lambda text: not search(text)) if self.inverted else search

    def keep(self, haystack: Sequence[str], among: Sequence[int] | None = None) -> list[int]:
        """Return the indexes of the texts that pass. With ``among``, only these indexes are considered."""
        indexes = range(len(haystack)) if among is None else among
        if not self.words:
            return list(indexes)
        inverted = self.inverted
        if self.literal and self.words == self.words.lower():  # several times as fast as an expression
            needle = self.words
            return [index for index in indexes if (needle in haystack[index].lower()) != inverted]
        search = self._compiled().search
        return [index for index in indexes if (search(haystack[index]) is not None) != inverted]

    def narrows(self, older: Filter) -> bool:
        """Return whether every text that matches this filter also matches ``older``."""
        return (
            self.literal
            and older.literal
            and not self.inverted
            and not older.inverted
            and bool(older.words)
            and self.words.startswith(older.words)
            and (self.words == self.words.lower()) == (older.words == older.words.lower())
        )


def read_filter(text: str) -> Filter:
    """Return the filter for what was typed behind the slash."""
    inverted = text.startswith("!") and not _NEGATED_FIELD.match(text)
    words = text[1:] if inverted else text
    literal = not words.startswith(REGEX_SIGN)
    words = words.removeprefix(REGEX_SIGN)
    if literal and words.count("…") in (1, 2):  # a name as a table shortens it
        return Filter(text, inverted, ".*".join(map(re.escape, words.strip("…").split("…"))), literal=False)
    problem = ""
    if not literal:
        try:
            re.compile(words)
        except re.error as error:
            literal = True
            problem = f"{error}; treated as plain text"
    return Filter(text, inverted, words, literal, problem)


ALL = Filter("")
