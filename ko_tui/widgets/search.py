"""Searching the lines of a list, in slices so that keys are answered meanwhile, and the filters for it."""

from __future__ import annotations

import re
import time
from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from itertools import chain

SLICE_SECONDS = 0.02
_BETWEEN_LOOKS_AT_THE_CLOCK = 1024


class LineSearch:
    """Looks through ``count`` lines, from the line ``start`` on and round the end.

    ``plain`` gives the text of a line, ``test`` whether it is one of those that are looked for.
    """

    def __init__(
        self, test: Callable[[str], object], plain: Callable[[int], str], count: int, start: int = 0
    ) -> None:
        self.test = test
        self.plain = plain
        self.count = count
        self.start = max(0, min(start, count - 1))
        self.looked = 0  # lines so far
        self.hits: list[int] = []  # in the order they were found; in their own once all were looked at

    @property
    def done(self) -> bool:
        return self.looked >= self.count

    def look(self, seconds: float = SLICE_SECONDS) -> bool:
        """Search for about ``seconds``; return whether every line was looked at."""
        end = time.perf_counter() + seconds
        test = self.test
        plain = self.plain
        hits = self.hits
        while not self.done:
            first = self.looked
            last = min(first + _BETWEEN_LOOKS_AT_THE_CLOCK, self.count)
            for step in range(first, last):
                index = (self.start + step) % self.count
                if test(plain(index)):
                    hits.append(index)
            self.looked = last
            if last == self.count:
                hits.sort()
            elif time.perf_counter() >= end:
                break
        return self.done

    def beside(self, index: int, step: int) -> Iterator[int]:
        """Return the hits in the order in which ``step`` (1 or -1) meets them from ``index``. Call it when done."""
        cut = bisect_right(self.hits, index) if step > 0 else bisect_left(self.hits, index)
        after = range(cut, len(self.hits))
        before = range(cut)
        order = chain(after, before) if step > 0 else chain(reversed(before), reversed(after))
        return (self.hits[i] for i in order)

    def from_start(self) -> Iterator[int]:
        """Return the hits so far, in the order in which they are met from the line where it started."""
        return self.beside(self.start - 1, 1) if self.done else iter(self.hits)


# -- Filters: a regular expression, inverted by ``!`` in front --


_SPECIAL = frozenset("\\.^$*+?{}[]|()")


@dataclass(frozen=True, slots=True)
class Filter:
    """``text`` as typed. Lower case matches both cases; a capital letter makes it exact.

    What is no valid expression is taken literally (``problem`` says so).
    """

    text: str
    inverted: bool = False
    words: str = ""
    literal: bool = True
    problem: str = ""

    @property
    def pattern(self) -> re.Pattern[str] | None:
        """Return the expression that marks the matches; None when empty or inverted."""
        if not self.words or self.inverted:
            return None
        return self._compiled()

    def _compiled(self) -> re.Pattern[str]:
        flags = re.IGNORECASE if self.words == self.words.lower() else re.NOFLAG
        return re.compile(re.escape(self.words) if self.literal else self.words, flags)

    @property
    def test(self) -> Callable[[str], object] | None:
        """Return the test for one text; None when the filter is empty."""
        if not self.words:
            return None
        search = self._compiled().search
        return (lambda text: not search(text)) if self.inverted else search

    def keep(self, haystack: Sequence[str], among: Sequence[int] | None = None) -> list[int]:
        """Return the indexes of the texts that match, looking only at ``among`` when given."""
        indexes = range(len(haystack)) if among is None else among
        if not self.words:
            return list(indexes)
        if self.literal and self.words == self.words.lower():
            needle = self.words
            if self.inverted:
                return [i for i in indexes if needle not in haystack[i].lower()]
            return [i for i in indexes if needle in haystack[i].lower()]
        search = self._compiled().search
        if self.inverted:
            return [i for i in indexes if not search(haystack[i])]
        return [i for i in indexes if search(haystack[i])]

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
    inverted = text.startswith("!")
    words = text[1:] if inverted else text
    literal = _SPECIAL.isdisjoint(words)
    problem = ""
    if not literal:
        try:
            re.compile(words)
        except re.error as error:
            literal = True
            problem = f"{error}; taken as plain text"
    return Filter(text, inverted, words, literal, problem)


ALL = Filter("")
