"""How long commands wait for a cluster, each with an empty cache. ``BASELINE=commit`` adds ratios to it.

Depth is the number of requests that wait for each other. ``PODS=5000`` measures a large cluster. ``COMMANDS=trace,why``
selects commands, ``WATERFALL=1`` draws every request, and ``KUBECTL_KO=file`` adds Kube-OVN's own script.
"""

import asyncio
import os
import tempfile
from collections.abc import Sequence
from pathlib import Path
from statistics import mean

from bench._builds import ROOT, export_baseline
from bench._figures import SAME, at_most
from bench._meter import Program
from bench._simulated_network import ROUNDS, Clock, Delays, SimulatedNetwork
from bench._simulated_run import Command, Run, run_command
from tests.support.lab.big.lab import BigLab
from tests.support.lab.cluster import why_unavailable
from tests.support.lab.running import RunningLab

PODS = int(os.environ.get("PODS", "0"))
REPEATS = int(os.environ.get("REPEATS", "3"))  # of which the best counts
SLOW_NETWORK = Delays.of_network(0.1, 0.1)
SLOW_EXECS = Delays.of_network(0.03, 0.3)

_TRACE = "trace default/client default/web-1 tcp 8080"
_WORKS = "Allowed|Delivered"
_AGREES = "(?s)(Allowed|Delivered).*OpenFlow +matches"
COMMANDS = {
    "trace": Command(_TRACE.split(), _WORKS, _AGREES),
    "blocked": Command(["trace", "default/server", "prod/api", "tcp", "80"], "Blocked", "(?s)Blocked.*np1"),
    "service": Command(
        ["trace", "default/client", "svc/default/web", "tcp", "80"], _WORKS, "(?s)3 of 3.*OpenFlow +matches"
    ),
    "why": Command(("why", "default/client"), "Gateway", "(?s)Gateway.*DNS.*API server"),
    "status": Command(("status",), "3/3", "(?s)web-0 cannot reach DNS.*3/3"),
    "screen": Command(("--command", _TRACE), "ls_in_", _AGREES),
}
SCRIPT_TRACE = Command(
    ["trace", "default/client", "10.16.0.13", "tcp", "8080"], "ingress", "Datapath actions"
)
DEPTHS = (
    {"status": 60} if PODS else {"trace": 7, "blocked": 9, "service": 9, "why": 14, "status": 15, "screen": 9}
)
DEFAULT_NAMES = "blocked,status" if PODS else ",".join(COMMANDS)


class Bench:
    """Runs builds of ko-tui in turn. The first is this one."""

    def __init__(self, lab: RunningLab, folder: Path) -> None:
        self.network = SimulatedNetwork(lab, folder)
        self.builds = [Program.ko_tui("now", ROOT)]
        if baseline := export_baseline(folder / "baseline"):
            self.builds.append(Program.ko_tui("baseline", baseline))
        self._folder = folder

    async def run(self, program: Program, command: Command, delays: Delays) -> Run:
        self.network.clock = Clock(delays)
        environment = {
            "PATH": os.environ["PATH"],
            "HOME": tempfile.mkdtemp(dir=self._folder),
            "LANG": "C.UTF-8",
            "TERM": "xterm-256color",
            "KUBECONFIG": str(self.network.kubeconfig),
            "PYTHONPATH": str(program.folder or ""),
        }
        return await run_command(self.network, program.argv, command, environment)

    async def best(self, programs: Sequence[tuple[Program, Command]], delays: Delays) -> list[Run]:
        """Return the fastest run of each program, with the least CPU time of its runs."""
        turns = [[await self.run(*each, delays) for each in programs] for _ in range(REPEATS)]
        return [
            min(runs, key=lambda run: run.seconds)._replace(cpu=min(run.cpu for run in runs))
            for runs in zip(*turns, strict=True)
        ]

    async def compare(self, name: str, delays: Delays) -> list[Run]:
        """Return and print the best run of each build."""
        runs = await self.best([(build, COMMANDS[name]) for build in self.builds], delays)
        unit = "rounds" if delays is ROUNDS else "s"
        for build, run in zip(self.builds, runs, strict=True):
            print(
                f"# {name}, {build.name}: {run.seconds:.3g} {unit}, first line after {run.first:.3g}; "
                f"{len(run.requests)} requests, {run.execs} of them execs; {run.cpu:.2f} s of CPU",
                flush=True,
            )
            if os.environ.get("WATERFALL"):
                print(*(f"#   {line}" for line in run.waterfall()), sep="\n")
        return runs


async def measure_depths(bench: Bench, names: Sequence[str]) -> None:
    cpu = {}
    for name in names:
        own, *baseline = await bench.compare(name, ROUNDS)
        if name in DEPTHS:
            at_most(f"round_trips.{name}.depth", round(own.seconds), DEPTHS[name])
        if baseline and name != "screen":
            cpu[name] = own.cpu / baseline[0].cpu
    if cpu:
        at_most("round_trips.mean_cpu_vs_baseline", mean(cpu.values()), SAME)


async def measure_times(bench: Bench, names: Sequence[str]) -> None:
    if len(bench.builds) > 1:
        pairs = [await bench.compare(name, SLOW_NETWORK) for name in names if name != "screen"]
        ratio = mean(own.seconds / baseline.seconds for own, baseline in pairs)
        at_most("round_trips.slow_network_vs_baseline", ratio, SAME)
    if path := os.environ.get("KUBECTL_KO"):
        script = Program("kubectl-ko", ("bash", str(Path(path).resolve())))
        own, other = await bench.best(
            [(bench.builds[0], COMMANDS["trace"]), (script, SCRIPT_TRACE)], SLOW_EXECS
        )
        print(f"# trace with execs of 300 ms: {own.seconds:.2f} s; kubectl ko trace: {other.seconds:.2f} s")
        at_most("round_trips.trace_vs_kubectl_ko", own.seconds / other.seconds, 1)


async def measure(lab: RunningLab, folder: Path) -> None:
    bench = Bench(lab, folder)
    listening = asyncio.create_task(bench.network.listen())
    names = os.environ.get("COMMANDS", DEFAULT_NAMES).split(",")
    await measure_depths(bench, names)
    if not PODS:
        await measure_times(bench, names)
    listening.cancel()


def main() -> None:
    if reason := why_unavailable():
        print(f"# round_trips: {reason}")
        return
    with BigLab(PODS) if PODS else RunningLab() as lab, tempfile.TemporaryDirectory() as folder:
        asyncio.run(measure(lab, Path(folder)))


if __name__ == "__main__":
    main()
