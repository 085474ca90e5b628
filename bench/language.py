"""Matches and actions parsed per second, and matches that were parsed before, in the same run.

The matches are those of a recorded cluster. Processor time, so that a busy machine does not change the ratio.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from pathlib import Path

from ko_tui.ovn.language import action_parser, match_parser
from ko_tui.ovn.versions import DEFAULT

FLOWS = Path(__file__).parent.parent / "tests" / "fixtures" / "language" / "flows-25.03.tsv"
REPEATED = 60
SPEEDUP = 20.0


def _rows() -> list[tuple[str, str]]:
    rows = (line.split("\t") for line in FLOWS.read_text().splitlines())
    return [(match, action) for _, _, match, action in rows]


def _per_second(read: Callable[[str], object], texts: Sequence[str]) -> float:
    start = time.process_time()
    for text in texts:
        read(text)
    return len(texts) / max(time.process_time() - start, 1e-9)


def _report(name: str, value: float, goal: float | None = None) -> None:
    verdict = "ok" if goal is None or value >= goal else "short"
    print(f"{name} {value:.1f} {'-' if goal is None else f'>={goal:g}'} {verdict}", flush=True)


def main() -> None:
    """Print every figure of the language: ``name value goal ok|short``."""
    rows = _rows()
    recorded = sorted({match for match, _ in rows})
    first = _per_second(match_parser.parse, recorded)
    _report("matches_first_per_second", first)
    for match in recorded:
        match_parser.parse_or_none(match, DEFAULT)
    again = _per_second(lambda match: match_parser.parse_or_none(match, DEFAULT), recorded * REPEATED)
    _report("matches_seen_text_speedup", again / first, SPEEDUP)

    lists = sorted({action for _, action in rows}) * 10
    _report(
        "action_lists_per_second", _per_second(lambda text: action_parser.parse(text, strict=False), lists)
    )


if __name__ == "__main__":
    main()
