"""Apply random mutations one at a time, run the tests that reach each, and list those that no test catches."""

from __future__ import annotations

import argparse
import tempfile
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from queue import SimpleQueue

from tests.mutations.checkout import Checkout, Suite
from tests.mutations.sample import Mutant, draw

WORKERS = 2
FIRST_TESTS = 8  # that run by themselves: most mutations fail at once, and collecting all files takes seconds
QUICK = Suite("tests/unit")
REST_OF_CI = (
    Suite("tests/unit", has_all_cases=True),
    Suite("tests/thorough"),
    Suite("tests/integration"),
    Suite("tests/lab"),
)


def survivors(
    mutants: Sequence[Mutant], checkouts: Sequence[Checkout], catch: Callable[[Checkout, Mutant], str]
) -> list[Mutant]:
    """Return the mutants for which ``catch`` names nothing, and print what caught the others."""
    free = SimpleQueue[Checkout]()
    for checkout in checkouts:
        free.put(checkout)

    def survives(mutant: Mutant) -> bool:
        checkout = free.get()
        try:
            catcher = catch(checkout, mutant)
        finally:
            free.put(checkout)
        print(f"{mutant.number}: {catcher or 'not caught'}", flush=True)
        return not catcher

    with ThreadPoolExecutor(len(checkouts)) as pool:
        return [mutant for mutant, alive in zip(mutants, pool.map(survives, mutants), strict=True) if alive]


def after_suite(mutants: Sequence[Mutant], checkouts: Sequence[Checkout], suite: Suite) -> list[Mutant]:
    """Return the mutants that pass a suite."""
    reaching = checkouts[0].reaching_tests(mutants, suite)
    failing = checkouts[0].failed_tests()

    def catch(checkout: Checkout, mutant: Mutant) -> str:
        tests = reaching.get(mutant.number, [])
        first = tests[:: len(tests) // FIRST_TESTS + 1]
        rest = sorted(set(tests) - set(first))
        run = partial(checkout.catching_test, mutant, suite, failing=failing)
        return (run(first) if first else "") or (run(rest) if rest else "")

    return survivors(mutants, checkouts, catch)


def report(target: str, total: int, alive: Sequence[Mutant]) -> None:
    print(f"\n{target} catches {total - len(alive)} of {total}. Not caught:")
    print(*(mutant.difference() for mutant in alive), sep="\n", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(prog="make mutations", description=__doc__)
    parser.add_argument("count", type=int)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--only", type=int, nargs="+", metavar="NUMBER", help="of the same sample")
    parser.add_argument("--ci", action="store_true", help="run mypy and the other tests of CI, not make test")
    options = parser.parse_args()
    cache = Path("build/mutations")
    cache.mkdir(parents=True, exist_ok=True)
    drawn = draw(options.count, options.seed, cache)
    mutants = alive = [mutant for mutant in drawn if not options.only or mutant.number in options.only]
    with tempfile.TemporaryDirectory(prefix="ko-mutations-") as folder:
        checkouts = [Checkout(Path(folder) / str(number)) for number in range(WORKERS)]
        if options.ci:
            alive = survivors(alive, checkouts, lambda copy, mutant: "mypy" * copy.has_type_error(mutant))
        for suite in REST_OF_CI if options.ci else (QUICK,):
            alive = after_suite(alive, checkouts, suite) if alive else []
    report("The rest of CI" if options.ci else "make test", len(mutants), alive)


if __name__ == "__main__":
    main()
