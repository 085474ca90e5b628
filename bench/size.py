"""Whole commands on one large cluster (tests/support/lab/big) at several sizes: their cost, and how it grows.

``SIZES=500,5000,20000`` are the numbers of pods. ``COMMANDS=status,pods`` selects commands; ``LIMIT=600`` stops each
after so many seconds. ``BASELINE=commit`` and ``KUBECTL_KO=script`` add the goals that are ratios to these. Every
figure is that of one run, and of an empty cache unless the command is ``trace_again`` or ``trace_ovn_only``.
"""

from __future__ import annotations

import json
import math
import os
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import closing
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

from bench._builds import ROOT, export_baseline
from bench._figures import at_most, line
from bench._meter import Cost, Meter, Program
from tests.support.lab.big.lab import BigLab
from tests.support.lab.big.objects import policy_object
from tests.support.lab.big.shape import Policy, Shape
from tests.support.lab.cluster import why_unavailable

SIZES = sorted(map(int, os.environ.get("SIZES", "500,5000,20000").split(",")))
LIMIT = int(os.environ.get("LIMIT", "600"))
REMOTE = 0.08  # seconds to the API server and back
FAR = 1.0  # so far that round trips can be counted
TIMES_KUBECTL_KO = {"trace_again": 2, "trace_ovn_only": 5}
MAX_LEADER_BUSY = 0.5  # seconds
MAX_MEMORY_MB, MEMORY_SIZE = 400, 20_000
MAX_EXPONENT = 1.0


class Command(NamedTuple):
    """``words`` have the fields of ``sample_names``. A run with another exit code meets no goal."""

    words: str
    exit_code: int = 0
    round_trip_time: float = 0.0
    keeps_cache: bool = False  # of the command before it
    only_size: int = 0
    other_exit_code: int | None = None  # also right, at some sizes


class Goal(NamedTuple):
    """The most that a field of Cost may be, in itself or as a share of the baseline's. Size 0 is every size."""

    command: str
    size: int
    figure: str
    most: float
    of_baseline: bool = False


# The nodes have OpenFlow and network namespaces only for the pods of the small lab. This one is default/web-1.
TRACE = "trace default/client 10.16.0.13 tcp 8080"
COMMANDS = {
    "trace": Command(TRACE, round_trip_time=REMOTE),
    "trace_again": Command(TRACE, round_trip_time=REMOTE, keeps_cache=True),
    "trace_ovn_only": Command(f"{TRACE} --ovn-only", round_trip_time=REMOTE, keeps_cache=True),
    "trace_service": Command("trace default/client {service} tcp 80 --ovn-only", round_trip_time=REMOTE),
    # A source route of the small lab keeps default/web-0 from DNS. In a large cluster, that is not traced.
    "status": Command("status", exit_code=1, other_exit_code=0),
    "whois": Command("whois {open_ip}"),
    "why": Command("why default/client"),  # the added pods have no network namespace to look into
    "why_blocked": Command("why {blocked}", exit_code=1),
    "map": Command("map"),
    "reach": Command("reach {blocked} tcp 8080", 1, REMOTE),
    "grid": Command("reach", exit_code=3),  # not all nodes of the endpoints are queried
    "pods": Command("pods", exit_code=1),
    "what_if": Command("what-if {policy}", exit_code=1),
    "fix": Command("fix default/client {blocked} tcp 8080"),
    "changes": Command("changes --since 2h --large", exit_code=1),
    "when": Command("when default/client {late} tcp 8080 --large", exit_code=1),
    "drops": Command("drops", exit_code=1),
    "far_dropped_trace": Command("trace default/client {blocked} tcp 8080", 1, FAR, only_size=500),
    "far_why": Command("why default/client", round_trip_time=FAR, only_size=500),
}
GOALS = (
    Goal("trace", 0, "execs", 30),
    Goal("trace_again", 0, "execs", 30),
    Goal("trace_again", 20_000, "cluster_cpu", 0.05, of_baseline=True),
    Goal("status", 20_000, "cluster_cpu", 0.25, of_baseline=True),
    Goal("pods", 500, "cpu", 0.05, of_baseline=True),
    Goal("pods", 5000, "cpu", 30),
    Goal("what_if", 500, "cpu", 0.1, of_baseline=True),
    Goal("what_if", 5000, "cpu", 0.05, of_baseline=True),
    Goal("grid", 500, "cpu", 0.1, of_baseline=True),
    Goal("reach", 5000, "seconds", 20),
    Goal("reach", 0, "execs", 25),
    Goal("far_dropped_trace", 500, "round_trips", 15),
    Goal("far_why", 500, "round_trips", 12),
)


def sample_names(shape: Shape, directory: Path) -> dict[str, str]:
    """Return the objects that commands ask about, and write the file of a policy for five pods."""
    namespace = shape.namespaces[-1]
    app, file = namespace.apps[5], directory / "policy.json"
    policy = policy_object(Policy("new", namespace, app, None))
    file.write_text(json.dumps(policy | {"metadata": {"name": "new", "namespace": namespace.name}}))
    return {
        "open_ip": app.pods[0].ip,
        "service": f"svc/{namespace.name}/{app.name}",
        "blocked": namespace.policies[0].app.pods[0].key,
        "late": shape.late_policy.app.pods[0].key,
        "policy": str(file),
    }


@dataclass
class SizeBench:
    """The runs at one size. ``costs`` has those of this version that ended as they should."""

    size: int
    meter: Meter
    names: Mapping[str, str]
    baseline: Program | None
    costs: dict[str, Cost] = field(default_factory=dict)

    def measure(self, commands: list[str]) -> None:
        for name in commands:
            cost = self._run(Program.ko_tui("now", ROOT), name)
            if cost.exit_code not in (COMMANDS[name].exit_code, COMMANDS[name].other_exit_code):
                print("#", *self.meter.output.read_text().splitlines()[-1:])
                line(
                    f"size.{name}_{self.size}_exit_code",
                    cost.exit_code,
                    f"=={COMMANDS[name].exit_code}",
                    False,
                )
                continue
            self.costs[name] = cost
            for goal in GOALS:
                if goal.command == name and goal.size in (0, self.size):
                    self._judge(goal, cost)
        if traces := [name for name in TIMES_KUBECTL_KO if name in self.costs]:
            self._compare_with_kubectl_ko(traces)
        self._judge_all()

    def _run(self, program: Program, name: str) -> Cost:
        command = COMMANDS[name]
        if not command.keeps_cache:
            self.meter.clear_cache(program)
        words = [word.format_map(self.names) for word in command.words.split()]
        cost = self.meter.run(program, words, LIMIT, command.round_trip_time)
        print(f"# {name} at {self.size}, {program.name}: {cost}", flush=True)
        return cost

    def _judge(self, goal: Goal, cost: Cost) -> None:
        """Print a goal's line. A share of a baseline that was stopped is an upper bound, and is named so."""
        name, value = f"size.{goal.command}_{self.size}_{goal.figure}", getattr(cost, goal.figure)
        if not goal.of_baseline:
            at_most(name, value, goal.most)
        elif self.baseline is None:
            print(f"# {name}_of_baseline needs BASELINE")
        else:
            if COMMANDS[goal.command].keeps_cache:
                self._run(self.baseline, goal.command)
            old = self._run(self.baseline, goal.command)
            suffix = "of_stopped_baseline" if old.was_stopped else "of_baseline"
            at_most(f"{name}_{suffix}", value / getattr(old, goal.figure), goal.most)

    def _compare_with_kubectl_ko(self, traces: list[str]) -> None:
        script = os.environ.get("KUBECTL_KO")
        if not script:
            print("# the ratios to kubectl ko need KUBECTL_KO")
            return
        theirs = self._run(Program("kubectl-ko", ("bash", script)), "trace_again")
        for name in traces:
            times, least = theirs.seconds / self.costs[name].seconds, TIMES_KUBECTL_KO[name]
            line(
                f"size.{name}_{self.size}_vs_kubectl_ko",
                times,
                f">={least}",
                times >= least and not theirs.exit_code,
            )

    def _judge_all(self) -> None:
        """Print the goals that hold for every command, by the command that is worst."""
        goals = {"leader_busy": MAX_LEADER_BUSY} | (
            {"memory_mb": MAX_MEMORY_MB} if self.size <= MEMORY_SIZE else {}
        )
        for figure, most in goals.items() if self.costs else ():
            value, name = max((getattr(cost, figure), name) for name, cost in self.costs.items())
            print(f"# most {figure} at {self.size}: {name}")
            at_most(f"size.any_{self.size}_{figure}", value, most)


def exponents(small: SizeBench, large: SizeBench) -> Iterator[tuple[str, float]]:
    """Yield for each command the power of the number of pods by which its CPU time, with the cluster's, grows."""
    for name, cost in large.costs.items():
        if before := small.costs.get(name):
            growth = (cost.cpu + cost.cluster_cpu) / (before.cpu + before.cluster_cpu)
            yield name, math.log(growth, large.size / small.size)


def main() -> None:
    if reason := why_unavailable():
        print(f"# size: {reason}")
        return
    selected = os.environ.get("COMMANDS", ",".join(COMMANDS)).split(",")
    benches: list[SizeBench] = []
    with tempfile.TemporaryDirectory(prefix="ko-bench-") as directory:
        folder = export_baseline(Path(directory))
        baseline = Program.ko_tui("baseline", folder) if folder else None
        for size in SIZES:
            with BigLab(size) as lab, closing(Meter(lab)) as meter:
                benches.append(SizeBench(size, meter, sample_names(lab.shape, lab.directory), baseline))
                benches[-1].measure([name for name in selected if COMMANDS[name].only_size in (0, size)])
    for name, exponent in exponents(*benches[-2:]) if len(benches) > 1 else ():
        at_most(f"size.{name}_exponent", exponent, MAX_EXPONENT)


if __name__ == "__main__":
    main()
