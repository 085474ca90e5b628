"""``python -m tests.support.generated_faults COUNT [--seed SEED] [--only NUMBER...]``."""

from __future__ import annotations

import argparse
import json
import secrets
import sys
import time
from collections import Counter, deque
from collections.abc import Iterator, Sequence

from tests.support.generated_faults.network import ConnectedLab
from tests.support.generated_faults.states import Result, State, generate, judge, require_health
from tests.support.lab.places import LabFailed

MAX_UNKNOWN, MIN_NAMED = 0.05, 0.9


def main(words: list[str]) -> int:
    options = _parser().parse_args(words)
    states = [generate(options.seed, number) for number in options.only or range(options.count)]
    print(f"Seed {options.seed}", flush=True)
    started, results = time.monotonic(), []
    for result in _results(states):
        results.append(result)
        if options.verbose or options.only or result.grade != "right":
            print(result, flush=True)
        if options.json:
            print(json.dumps(result.answer.document))
    print(f"\n{len(results)} of {len(states)} states judged in {time.monotonic() - started:.0f} s")
    return 0 if _summarize(results) and len(results) == len(states) else 1


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="python -m tests.support.generated_faults")
    parser.add_argument("count", nargs="?", type=int, default=300, help="the number of states")
    parser.add_argument("--seed", type=int, default=secrets.randbelow(10**6), help="default: a random one")
    parser.add_argument("--only", nargs="+", type=int, metavar="NUMBER", help="replay these states")
    parser.add_argument("--verbose", action="store_true", help="also print the answers that are right")
    parser.add_argument("--json", action="store_true", help="also print the JSON of each trace")
    return parser


def _results(states: Sequence[State]) -> Iterator[Result]:
    """Judge each state. If the lab fails, start a new one, and repeat an unfinished state once."""
    pending, repeated = deque(states), set()
    while pending:
        with ConnectedLab() as lab:
            try:
                while pending:
                    state = pending[0]
                    yield judge(lab, state)
                    repeated.discard(pending.popleft().number)
                    require_health(lab, state.connection)
            except LabFailed as error:
                print(
                    f"{state.number} NEW LAB: {error}", *(each.text for each in state.changes), sep="\n    "
                )
                if state.number in repeated:
                    pending.popleft()
                repeated.add(state.number)


def _summarize(results: Sequence[Result]) -> bool:
    """Print the counts, and return whether they meet the goals."""
    grades = Counter(result.grade for result in results)
    named = [result.is_named for result in results if result.is_broken]
    ovn_only = [not result.works for result in results if result.is_ovn_only]
    print(f"Really failed: {sum(not result.works for result in results)}")
    print(
        f"Unchanged, since the lab refused the change: {sum(not result.state.changes for result in results)}"
    )
    print(f'False "Delivered": {grades["false delivered"]}')
    print(f"False alarms: {grades['false alarm']}")
    print(
        f"Unknown: {grades['unknown']} (only OVN was read: {len(ovn_only)}, of which {sum(ovn_only)} failed)"
    )
    print(f"Change named: {sum(named)} of {len(named)} connections that it broke")
    print("Misses:", *(result.state.number for result in results if result.grade != "right"))
    is_wrong = grades["false delivered"] or grades["false alarm"]
    return (
        not is_wrong
        and grades["unknown"] <= MAX_UNKNOWN * len(results)
        and sum(named) >= MIN_NAMED * len(named)
    )


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
