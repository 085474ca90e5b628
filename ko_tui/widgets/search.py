"""Search the lines of a list in short slices of time, so that keys are handled in between."""

import time
from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterator
from itertools import chain

SLICE_SECONDS = 0.02
_LINES_PER_CLOCK_READ = 1024


class LineSearch:
    """Searches ``count`` lines, beginning at ``start`` and wrapping around at the end.

    ``plain`` returns the text of a line, and ``test`` whether a text matches.
    """

    def __init__(
        self, test: Callable[[str], object], plain: Callable[[int], str], count: int, start: int = 0
    ) -> None:
        self.test = test
        self.plain = plain
        self.count = count
        self.start = max(0, min(start, count - 1))
        self.looked = 0  # lines so far
        self.hits: list[int] = []  # in the order of the search; sorted when it is done

    @property
    def done(self) -> bool:
        return self.looked >= self.count

    def look(self, seconds: float = SLICE_SECONDS) -> bool:
        """Search for about ``seconds``; return whether the search is done."""
        end = time.perf_counter() + seconds
        test = self.test
        plain = self.plain
        hits = self.hits
        while not self.done:
            first = self.looked
            last = min(first + _LINES_PER_CLOCK_READ, self.count)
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
