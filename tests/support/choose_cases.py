"""Add to ``tests/sample.txt`` the cases that run lines which no case of CI runs.

``python -m tests.support.choose_cases CI OTHER...`` takes folders of ``covered_lines.py``: that of a CI run, and those
with further cases. It only adds: a case may be listed because it has once failed.
"""

import heapq
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path

from tests.support.covered_lines import Measured, read
from tests.support.sampling import LISTED, listed_cases

MAX_CPU_PER_LINE = 1.0  # seconds


def chosen(covered: set[int], candidates: Iterable[Measured]) -> Iterator[str]:
    """Yield the case with the least CPU for each new line, again and again, and add its lines to ``covered``."""
    queue = [(0.0, case.test, case.cpu, set(case.lines) - covered) for case in candidates if "[" in case.test]
    heapq.heapify(queue)
    while queue:
        known, test, cpu, lines = heapq.heappop(queue)
        lines -= covered
        if not lines or (price := cpu / len(lines)) > MAX_CPU_PER_LINE:
            continue
        if price > known:  # other cases may now be cheaper
            heapq.heappush(queue, (price, test, cpu, lines))
        else:
            covered |= lines
            yield test


if __name__ == "__main__":
    ci, *others = map(Path, sys.argv[1:])
    in_ci = {line for test in read(ci) for line in test.lines}
    before = len(in_ci)
    added = set(chosen(in_ci, (case for folder in others for case in read(folder))))
    LISTED.write_text("".join(f"{name}\n" for name in sorted(listed_cases() | added)))
    print(f"{len(added)} cases added. CI runs {len(in_ci):,} lines; before, {before:,}.")
