"""Whole commands on large clusters (tests/support/lab/big) at several sizes: their cost, and how it grows.

``SIZES=500,5000,20000`` are the numbers of pods. ``COMMANDS=status,pods`` selects commands; ``LIMIT=600`` stops each
after so many seconds. ``BASELINE=commit`` and ``KUBECTL_KO=script`` add the goals that are ratios to these. Every
figure is the best of ``RUNS=1``, and of an empty cache unless the command is ``trace_again`` or ``trace_ovn_only``.

``CLUSTERS=usual,many_rules`` adds a cluster with many rules, for up to 5,000 pods.

20,000 pods need about 8 GB of memory, and five minutes to start. The API server is a stand-in without a bandwidth
limit, nothing changes during a run, and the history is short. The nodes share one ovs-vswitchd with few flows, so
``drops`` and ``snapshot save`` cost more in a real cluster. Their pods have no network namespaces, so ``pods`` and
``status`` read their samples twice.
"""

import math
import os
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import closing
from dataclasses import dataclass, field
from itertools import product
from pathlib import Path
from typing import NamedTuple

from bench._builds import ROOT, export_baseline
from bench._figures import SAME, at_most, line
from bench._meter import Cost, Meter, Program
from tests.support.lab.big.lab import BigLab
from tests.support.lab.big.shape import Shape
from tests.support.lab.cluster import why_unavailable

SIZES = sorted(map(int, os.environ.get("SIZES", "500,5000,20000").split(",")))
USUAL, MANY_RULES = "usual", "many_rules"
CLUSTERS = os.environ.get("CLUSTERS", USUAL).split(",")
MAX_MANY_RULES_SIZE = 5000
LIMIT = int(os.environ.get("LIMIT", "600"))
RUNS = int(os.environ.get("RUNS", "1"))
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
    """The most that a field of Cost may be. Size 0 is every size."""

    command: str
    size: int
    figure: str
    most: float


# The nodes have OpenFlow and network namespaces only for the pods of the small lab. This one is default/web-1.
TRACE = "trace default/client 10.16.0.13 tcp 8080"
COMMANDS = {
    "trace": Command(TRACE, round_trip_time=REMOTE),
    "trace_again": Command(TRACE, round_trip_time=REMOTE, keeps_cache=True),
    "trace_ovn_only": Command(f"{TRACE} --ovn-only", round_trip_time=REMOTE, keeps_cache=True),
    "trace_blocked": Command("trace default/server prod/api tcp 80", 1, REMOTE),
    "trace_service": Command("trace default/client {service} tcp 80 --ovn-only", round_trip_time=REMOTE),
    # A source route of the small lab keeps default/web-0 from DNS. In a large cluster, that is not traced.
    "status": Command("status", exit_code=2, other_exit_code=0),
    "whois": Command("whois {open_ip}"),
    # The added pods have no network namespace to look into, and no pinger confirms the tunnels.
    "why": Command("why default/client", exit_code=3, other_exit_code=0),
    "why_blocked": Command("why {blocked}", exit_code=3, other_exit_code=0),
    "why_workload": Command("why {workload} -n {namespace}", exit_code=3, other_exit_code=0),
    "pods_namespace": Command("pods -n {namespace}", exit_code=3, other_exit_code=0),
    "why_port": Command("why {blocked} tcp 8080", 1, REMOTE),
    "pods": Command("pods", exit_code=1),
    "changes": Command("changes --since 2h --large", exit_code=1),
    "drops": Command("drops", exit_code=1),
    "far_dropped_trace": Command("trace default/client {blocked} tcp 8080", 1, FAR, only_size=500),
    "far_why": Command("why default/client", 3, FAR, only_size=500, other_exit_code=0),
}
GOALS = (
    Goal("trace", 0, "execs", 30),
    Goal("trace_again", 0, "execs", 30),
    Goal("why_port", 5000, "seconds", 20),
    Goal("why_port", 0, "execs", 25),
    Goal("far_dropped_trace", 500, "round_trips", 15),
    Goal("far_why", 500, "round_trips", 12),
)


def sample_names(shape: Shape) -> dict[str, str]:
    """Return the objects that commands ask about."""
    namespace = shape.namespaces[-1]
    app = namespace.apps[5]
    return {
        "open_ip": app.pods[0].ip,
        "service": f"svc/{namespace.name}/{app.name}",
        "blocked": namespace.policies[0].app.pods[0].key,
        "namespace": namespace.name,
        "workload": f"deploy/{app.name}",
    }


def commands_for(cluster: str, size: int) -> list[str]:
    """Return those of the selected commands that run on a cluster."""
    if cluster == MANY_RULES and size > MAX_MANY_RULES_SIZE:
        return []
    selected = os.environ.get("COMMANDS", ",".join(COMMANDS)).split(",")
    return [name for name in selected if COMMANDS[name].only_size in (0, size)]


def goals_for(cluster: str, size: int, command: str) -> list[Goal]:
    return [goal for goal in GOALS if cluster == USUAL and goal.command == command and goal.size in (0, size)]


@dataclass
class SizeBench:
    """The runs on one cluster. ``costs`` has those of this version that ended as they should."""

    cluster: str
    size: int
    meter: Meter
    names: Mapping[str, str]
    baseline: Program | None
    costs: dict[str, Cost] = field(default_factory=dict)

    @property
    def label(self) -> str:
        return str(self.size) if self.cluster == USUAL else f"{self.cluster}_{self.size}"

    def measure(self, commands: list[str]) -> None:
        for name in commands:
            cost = self.run(Program.ko_tui("now", ROOT), name)
            if cost.exit_code not in (COMMANDS[name].exit_code, COMMANDS[name].other_exit_code):
                print("#", *self.meter.output.read_text().splitlines()[-1:])
                line(
                    f"size.{name}_{self.label}_exit_code",
                    cost.exit_code,
                    f"=={COMMANDS[name].exit_code}",
                    False,
                )
                continue
            self.costs[name] = cost
            for goal in goals_for(self.cluster, self.size, name):
                at_most(f"size.{name}_{self.label}_{goal.figure}", getattr(cost, goal.figure), goal.most)
            if self.baseline:
                at_most(
                    f"size.{name}_{self.label}_cpu_vs_baseline",
                    cost.cpu / self.run(self.baseline, name).cpu,
                    SAME,
                )
        if traces := [name for name in TIMES_KUBECTL_KO if name in self.costs]:
            self._compare_with_kubectl_ko(traces)
        self._judge_all()

    def run(self, program: Program, name: str) -> Cost:
        return min((self._run_once(program, name) for _ in range(RUNS)), key=lambda cost: cost.cpu)

    def _run_once(self, program: Program, name: str) -> Cost:
        command = COMMANDS[name]
        if not command.keeps_cache:
            self.meter.clear_cache(program)
        words = [word.format_map(self.names) for word in command.words.split()]
        cost = self.meter.run(program, words, LIMIT, command.round_trip_time)
        print(f"# {name} at {self.label}, {program.name}: {cost}", flush=True)
        return cost

    def _compare_with_kubectl_ko(self, traces: list[str]) -> None:
        script = os.environ.get("KUBECTL_KO")
        if not script:
            print("# the ratios to kubectl ko need KUBECTL_KO")
            return
        theirs = self.run(Program("kubectl-ko", ("bash", script)), "trace_again")
        for name in traces:
            times, least = theirs.seconds / self.costs[name].seconds, TIMES_KUBECTL_KO[name]
            line(
                f"size.{name}_{self.size}_vs_kubectl_ko",
                times,
                f">={least}",
                times >= least and not theirs.exit_code,
            )

    def _judge_all(self) -> None:
        """Print the goals that hold for every command without its own, by the command that is worst."""
        goals = {"leader_busy": MAX_LEADER_BUSY} | (
            {"memory_mb": MAX_MEMORY_MB} if self.size <= MEMORY_SIZE else {}
        )
        for figure, most in goals.items():
            values = [
                (getattr(cost, figure), name)
                for name, cost in self.costs.items()
                if all(goal.figure != figure for goal in goals_for(self.cluster, self.size, name))
            ]
            if values:
                value, name = max(values)
                print(f"# most {figure} at {self.label}: {name}")
                at_most(f"size.any_{self.label}_{figure}", value, most)


def measure_clusters(baseline: Program | None) -> Iterator[SizeBench]:
    """Measure the selected clusters, one at a time."""
    for size, cluster in product(SIZES, CLUSTERS):
        if commands := commands_for(cluster, size):
            with BigLab(size, many_rules=cluster == MANY_RULES) as lab, closing(Meter(lab)) as meter:
                bench = SizeBench(cluster, size, meter, sample_names(lab.shape), baseline)
                bench.measure(commands)
            yield bench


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
    if unknown := set(CLUSTERS) - {USUAL, MANY_RULES}:
        raise SystemExit(f"Unknown cluster: {min(unknown)}. Use {USUAL} or {MANY_RULES}.")
    with tempfile.TemporaryDirectory(prefix="ko-bench-") as directory:
        folder = export_baseline(Path(directory))
        baseline = Program.ko_tui("baseline", folder) if folder else None
        benches = [bench for bench in measure_clusters(baseline) if bench.cluster == USUAL]
    for name, exponent in exponents(*benches[-2:]) if len(benches) > 1 else ():
        at_most(f"size.{name}_exponent", exponent, MAX_EXPONENT)


if __name__ == "__main__":
    main()
