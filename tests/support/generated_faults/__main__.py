"""``python -m tests.support.generated_faults COUNT [--seed SEED] [--only NUMBER...] [--no-probe]``.

It needs nft and ipset. ``scenarios.py`` lists the kinds of states. A run passes if it meets these goals:

- No exit 1 for a connection that works, and no exit 0 for one that fails. Without the probe, a loss on the wire needs
  only its "not tested" row.
- ``why`` passes no pod that cannot reach its gateway or DNS; without pingers, it names the wire as not tested. Neither
  it nor ``status`` reports a working connection as lost, or any fault in a state without a change.
- No cell or headline is green for a connection that fails, and no two commands give it opposite outcomes or different
  causes.
- A healthy state with at most 20 endpoints is never "not checked".
- Without the probe, in the layers that ko-tui must read: MAX_UNCHECKED of the states at most are not checked, and
  MIN_NAMED of the causes are named.
- With the probe, MIN_LOCATED of the losses have their place. States with refused execs do not count here, and clients
  outside the cluster are not probed.

Random loss, rules that depend on an application's data, and IPVS are not generated. With the userspace datapath, tunnel
packets do not pass a node's firewall.
"""

import argparse
import json
import secrets
import sys
import time
from collections import Counter, deque
from collections.abc import Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor
from functools import partial
from itertools import chain
from multiprocessing import get_context

from tests.support.generated_faults.connections import POOL
from tests.support.generated_faults.grades import WRONG
from tests.support.generated_faults.large_services import LargeServicesLab, PingedLab
from tests.support.generated_faults.pod_health import HealthResult
from tests.support.generated_faults.scenarios import SCENARIOS, State, generate
from tests.support.generated_faults.states import Result, judge, judge_why_and_status
from tests.support.generated_faults.traffic import run_traffic
from tests.support.lab.places import LabFailed

MAX_UNCHECKED, MIN_NAMED, MIN_LOCATED = 0.05, 0.9, 0.95
_MIN_STATES_PER_LAB = 20


def main(words: list[str]) -> int:
    options = _parser().parse_args(words)
    numbers = options.only or range(options.count)
    labs = max(1, min(options.labs, len(numbers) // _MIN_STATES_PER_LAB))
    print(f"Seed {options.seed}", flush=True)
    if options.traffic:
        return int(not run_traffic(options.count, options.seed))
    started = time.monotonic()
    with ProcessPoolExecutor(labs, get_context("fork")) as pool:  # other workers cannot import this module
        shares = pool.map(partial(_run, options), [numbers[first::labs] for first in range(labs)])
        results = sorted((result for share in shares for result in share), key=lambda result: result.number)
    count = len({result.number for result in results})
    print(f"\n{count} of {len(numbers)} states judged in {time.monotonic() - started:.0f} s")
    goals = [count == len(numbers)]
    if traces := [each for each in results if isinstance(each, Result) and not each.is_probe]:
        goals.append(_summarize_traces(traces))
    if probes := [each for each in results if isinstance(each, Result) and each.is_probe]:
        goals.append(_summarize_probes(probes))
    if health := [each for each in results if isinstance(each, HealthResult)]:
        goals.append(_summarize_health(health))
    return 0 if all(goals) else 1


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="python -m tests.support.generated_faults")
    parser.add_argument("count", nargs="?", type=int, default=300, help="the number of states")
    parser.add_argument("--seed", type=int, default=secrets.randbelow(10**6), help="default: a random one")
    parser.add_argument("--only", nargs="+", type=int, metavar="NUMBER", help="replay these states")
    parser.add_argument("--scenario", choices=SCENARIOS, help="draw only states of this kind")
    parser.add_argument("--traffic", action="store_true", help="judge the answers while an application runs")
    parser.add_argument("--no-probe", action="store_true", help="skip the trace with --probe")
    parser.add_argument(
        "--ask", choices=("trace", "why"), help="only trace, or only why, status, pods and the screens"
    )
    parser.add_argument("--labs", type=int, default=2, help="the number of labs that run in parallel")
    parser.add_argument("--verbose", action="store_true", help="also print the answers that are right")
    parser.add_argument("--json", action="store_true", help="also print the JSON of each trace")
    return parser


def _run(options: argparse.Namespace, numbers: Sequence[int]) -> list[Result | HealthResult]:
    """Return the results of some states, and print each miss at once."""
    states = [generate(options.seed, number, options.scenario) for number in numbers]
    scenario = f" --scenario {options.scenario}" if options.scenario else ""
    results = []
    large = [state for state in states if any(end.pod in POOL for end in state.connection.ends)]
    small = [state for state in states if state not in large]  # each pod of the pool costs status an exec
    for result in chain(_results(PingedLab, small, options), _results(LargeServicesLab, large, options)):
        results.append(result)
        if options.verbose or options.only or result.is_miss:
            replay = f"make generated-faults SEED={options.seed} ARGS='--only {result.number}{scenario}'"
            print(f"{result}\n    {replay}", flush=True)
        if options.json and isinstance(result, Result):
            print(json.dumps(result.answer.document), flush=True)
    return results


def _results(
    make_lab: type[PingedLab], states: Sequence[State], options: argparse.Namespace
) -> Iterator[Result | HealthResult]:
    """Judge each state. If the lab fails, start a new one, and repeat the state once."""
    pending, repeated = deque(states), set()
    while pending:
        with make_lab() as lab:
            try:
                while pending:
                    yield from _judge(lab, pending[0], options)
                    pending.popleft()
            except LabFailed as error:
                state = pending[0]
                texts = (each.text for each in (*state.setup, *state.changes))
                print(f"{state.number} NEW LAB: {str(error)[-1000:]}", *texts, sep="\n    ", flush=True)
                if state.number in repeated:
                    pending.popleft()
                repeated.add(state.number)


def _judge(lab: PingedLab, state: State, options: argparse.Namespace) -> list[Result | HealthResult]:
    traces = [] if options.ask == "why" else judge(lab, state, probe=not options.no_probe)
    health = [] if options.ask == "trace" else judge_why_and_status(lab, state)
    return [*traces, *health]


def _summarize_health(results: Sequence[HealthResult]) -> bool:
    """Print the count of each grade of why and status, and return whether no answer is wrong."""
    for command in ("why", "status", "agreement", "claims"):
        own = [result for result in results if result.command == command]
        print(
            f"\n{command}: {len(own)} states, in {sum(each.is_cut_off for each in own)} the pod was cut off"
        )
        for grade, count in Counter(result.grade for result in own).most_common():
            print(f"  {grade.capitalize()}: {count}")
    return not any(result.is_miss for result in results)


def _summarize_grades(title: str, results: Sequence[Result]) -> bool:
    """Print the count of each grade, and return whether no answer is wrong."""
    grades = Counter(result.grade for result in results)
    print(
        f"\n{title}: {len(results)} states, of which {sum(not each.truth.works for each in results)} really failed"
    )
    for grade in ("right", "not checked", "not named", *WRONG):
        misses = [result.number for result in results if result.grade == grade and result.is_miss]
        print(f"  {grade.capitalize()}: {grades[grade]}" + (f", misses {misses}" if misses else ""))
    return not any(grades[grade] for grade in WRONG)


def _summarize_traces(results: Sequence[Result]) -> bool:
    """Print the counts without a probe, and return whether they meet the goals."""
    is_right = _summarize_grades("Without the probe", results)
    readable = [result for result in results if result.must_be_definite]
    unchecked = sum(result.grade.endswith("not checked") for result in readable)
    named = [result.grade == "right" for result in readable if result.truth.is_broken]
    print(f"  Healthy usual states: {sum(result.truth.is_usual for result in results)}")
    print(f"  Losses on the wire: {sum(result.truth.is_wire_loss for result in results)}")
    print(f"  Changes that the lab refused: {sum(len(result.skipped) for result in results)}")
    print(
        f"  In {len(readable)} readable states: {unchecked} not checked, cause named in {sum(named)} of {len(named)}"
    )
    return is_right and unchecked <= MAX_UNCHECKED * len(readable) and sum(named) >= MIN_NAMED * len(named)


def _summarize_probes(results: Sequence[Result]) -> bool:
    """Print the counts with a probe, and return whether they meet the goals."""
    is_right = _summarize_grades("With the probe", results)
    located = [each.grade == "right" for each in results if each.truth.is_broken and each.must_be_definite]
    print(f"  Attempts made: {sum(result.claim.has_attempt for result in results)}")
    print(f"  Place of the loss, where no exec was refused: {sum(located)} of {len(located)}")
    return is_right and sum(located) >= MIN_LOCATED * len(located)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
