"""What the execs of a whole trace cost, with kube-proxy's rules for few and for 5,000 Services. Best of three.

``BASELINE=commit`` and ``KUBECTL_KO=file``, Kube-OVN's own script, run in turn with this build. Wall times are printed
only through a real kubelet (``tests/support/lab/real/kubelet.py``). A node's CPU is that of the commands in its pods,
which are run again for that; it does not include the runtime and the daemons.
"""

from __future__ import annotations

import os
import resource
import subprocess
import sys
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple
from urllib.parse import parse_qs

from bench._builds import ROOT, export_baseline
from bench._figures import at_most
from bench._meter import Program
from tests.support.lab.big.proxy_rules import load_proxy_rules, service_rules
from tests.support.lab.big.shape import REPLICAS, Shape
from tests.support.lab.cluster import why_unavailable
from tests.support.lab.objects.parts import SUFFIXES
from tests.support.lab.places import run
from tests.support.lab.real.kubelet import lab_with_kubelet, why_no_kubelet
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import NODES, WORKER

ROUNDS = 3
TRACES = {
    "pods": ("default/client", "10.16.0.13", "tcp", "8080"),
    "service": ("default/client", "web.default:80"),
    "from_node": (f"node/{WORKER}", "svc/default/web", "tcp", "80", "--backend=10.16.0.13"),
}


class Cost(NamedTuple):
    seconds: float
    execs: int
    node_cpu: float


def measure(lab: RunningLab, program: Program, words: Sequence[str]) -> Cost:
    """Return the cost of a trace that succeeds."""
    home = lab.directory / program.name
    environment = lab.environment(
        KO_TUI_STATE=str(home / "state"),
        XDG_CACHE_HOME=str(home / "cache"),
        PYTHONPATH=str(program.folder or ""),
    )
    began = time.time()
    result = subprocess.run([*program.argv, "trace", *words], env=environment, capture_output=True, text=True)
    seconds = time.time() - began
    if result.returncode:
        print(
            f"# execs: {program.name} ended with status {result.returncode}: {(result.stdout or result.stderr)[:200]!r}"
        )
        assert program.name != "ko-tui"
    execs = [request for request in lab.audit if request.started >= began and request.path.endswith("/exec")]
    index = [node.name for node in NODES].index(WORKER)
    pods = tuple(f"{app}-{suffixes[index]}/exec" for app, suffixes in SUFFIXES.items())
    commands = [parse_qs(request.query)["command"] for request in execs if request.path.endswith(pods)]
    return Cost(seconds, len(execs), cpu_on_node(lab, commands))


def cpu_on_node(lab: RunningLab, commands: Sequence[Sequence[str]]) -> float:
    before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
    for argv in commands:
        prefix = lab.cluster.node_place(WORKER).prefix()
        subprocess.run([*prefix, *argv], env={"PATH": "/usr/sbin:/usr/bin"}, capture_output=True)
    return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before


def best_costs(lab: RunningLab, programs: Sequence[Program], words: Sequence[str]) -> dict[str, Cost]:
    """Return the least of each figure, by program."""
    rounds = [[measure(lab, program, words) for program in programs] for _ in range(ROUNDS)]
    return {
        program.name: Cost(*map(min, zip(*costs, strict=True)))
        for program, *costs in zip(programs, *rounds, strict=True)
    }


def report(trace: str, services: int, costs: Mapping[str, Cost], *, has_kubelet: bool) -> None:
    name = f"execs.{services}_services.{trace}"
    for program, cost in costs.items():
        wall = f"{cost.seconds:.2f} s, " if has_kubelet else ""
        print(
            f"# {name}: {program} {wall}{cost.execs} execs, {cost.node_cpu:.2f} s of the node's CPU",
            flush=True,
        )
    own = costs["ko-tui"]
    if trace == "pods":
        at_most(f"{name}.count", own.execs, 8)
    if has_kubelet and "kubectl-ko" in costs:
        at_most(f"{name}.wall_vs_kubectl_ko", own.seconds / costs["kubectl-ko"].seconds, 0.6)
    if has_kubelet and "baseline" in costs and trace == "service":
        at_most(f"{name}.wall_vs_baseline", own.seconds / costs["baseline"].seconds, 0.5)
    if "baseline" in costs and services == 5000:
        at_most(f"{name}.node_cpu_vs_baseline", own.node_cpu / costs["baseline"].node_cpu, 0.2)


def load_services(lab: RunningLab, count: int) -> None:
    """Give each node the rules of some Services and of the traced one, and a route for its address."""
    load_proxy_rules(lab.cluster, (), Shape(count * REPLICAS))
    rules = service_rules("default/web", "10.96.0.100", ("10.16.0.10", "10.16.0.12", "10.16.0.13"))
    table = "\n".join(("*nat", *rules, "COMMIT", ""))
    for node in NODES:
        prefix = lab.cluster.node_place(node.name).prefix()
        run(*prefix, "iptables-nft-restore", "--noflush", stdin=table)
        run(*prefix, "ip", "route", "replace", "10.96.0.100", "via", "100.64.0.1")


def compare(lab: RunningLab, *, has_kubelet: bool) -> None:
    builds = [Program.ko_tui("ko-tui", ROOT)]
    if baseline := export_baseline(lab.directory / "baseline-files"):
        builds.append(Program.ko_tui("baseline", baseline))
    script = os.environ.get("KUBECTL_KO")
    scripts = [Program("kubectl-ko", ("bash", str(Path(script).resolve())))] if script else []
    for services in (10, 5000):
        load_services(lab, services)
        for trace, words in TRACES.items():
            costs = best_costs(lab, builds + scripts if trace == "pods" else builds, words)
            report(trace, services, costs, has_kubelet=has_kubelet)


def main() -> None:
    if reason := why_unavailable():
        print(f"# execs: {reason}")
    elif reason := why_no_kubelet():
        print(f"# execs: no wall times without a real kubelet: {reason}")
        with RunningLab() as lab:
            compare(lab, has_kubelet=False)
    elif "--isolated" not in sys.argv:
        os.execvp("unshare", ["unshare", "--net", sys.executable, "-m", "bench.execs", "--isolated"])
    else:
        run("ip", "link", "set", "lo", "up")
        with lab_with_kubelet() as lab:
            compare(lab, has_kubelet=True)


if __name__ == "__main__":
    main()
