"""From a request to its parsed verdict, against the bare commands of the longest chain that it needs.

The chain: who leads the northbound database, the router port's MAC address there, then ovn-trace. The bare commands
run by kubectl exec, one after the other, as a person would run them by hand.

With ``KUBECTL_KO=file``, Kube-OVN's own script, whole processes are compared too: ``ko-tui trace``, which traces the
reply and all endpoints as well, against ``kubectl ko trace``. With ``BEFORE=directory``, a worktree of an earlier
commit with its own ``.venv``, the processor time of the two builds is compared.
"""

from __future__ import annotations

import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from pathlib import Path

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.replicas.leader import role_command
from ko_tui.backend.access.session import open_session
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.trace.plan import prepare_trace
from ko_tui.backend.paths.trace.request import parse_line
from tests.support.lab.cluster import why_unavailable
from tests.support.lab.running import RunningLab

ROUNDS = 9
LINE = "default/client svc/kube-system/kube-dns udp 53"
DESTINATIONS = {"pod": ("default/web-0", "10.16.0.12"), "service": ("svc/default/web", "10.96.0.100")}


def ours(lab: RunningLab) -> tuple[float, Cluster]:
    """Seconds for a session that knows nothing yet: everything is found anew."""
    session = open_session(SessionOptions(kubeconfig=str(lab.kubeconfig), context="admin"))
    began = time.perf_counter()
    trace_request(session, parse_line(LINE))
    return time.perf_counter() - began, session


def bare(lab: RunningLab, chain: list[tuple[str, tuple[str, ...]]]) -> float:
    """Seconds for the same commands by kubectl exec."""
    began = time.perf_counter()
    for pod, argv in chain:
        words = ("kubectl", "exec", "-n", "kube-system", pod, "-c", "ovn-central", "--", *argv)
        subprocess.run(words, env=lab.environment(), check=True, capture_output=True)
    return time.perf_counter() - began


def in_pod(lab: RunningLab, chain: list[tuple[str, tuple[str, ...]]], members: list[int]) -> float:
    """Seconds for the same commands inside the pods, without any Kubernetes."""
    began = time.perf_counter()
    for member, (_, argv) in zip(members, chain, strict=True):
        lab.cluster.central_place(member).run(*argv)
    return time.perf_counter() - began


def process(lab: RunningLab, words: Sequence[str], folder: str = ".") -> tuple[float, float]:
    """Return how many seconds a whole process takes, and how many of a processor."""
    env = {name: value for name, value in lab.environment().items() if name != "PYTHONDONTWRITEBYTECODE"}
    began = time.perf_counter()
    started = subprocess.Popen(
        words, env=env, cwd=folder, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL
    )
    _, status, used = os.wait4(started.pid, 0)
    assert status == 0, words
    return time.perf_counter() - began, used.ru_utime + used.ru_stime


def floor(lab: RunningLab, words: Sequence[str]) -> tuple[str, ...]:
    """Return a program that only sends the commands which ko-tui sends for these words; see ``_floor``."""
    with tempfile.TemporaryDirectory() as state:
        env = lab.environment() | {"KO_TUI_STATE": state}
        subprocess.run([sys.executable, "-m", "ko_tui", *words], env=env, check=True, capture_output=True)
        entries = [json.loads(line) for line in Path(state, "audit.jsonl").read_text().splitlines()]
    sent = [[one[name] for name in ("namespace", "pod", "container", "argv")] for one in entries]
    return sys.executable, "-m", "bench._floor", json.dumps(sent)


def whole_processes(lab: RunningLab) -> None:
    """Print the ratios of a whole ``ko-tui trace`` to kubectl ko and to an earlier build, measured in turn."""
    script, before = os.environ.get("KUBECTL_KO"), os.environ.get("BEFORE")
    for name, (destination, address) in DESTINATIONS.items():
        words = ("-m", "ko_tui", "trace", "default/client", destination, "tcp", "80")
        commands = {"ko-tui": ((sys.executable, *words), ".")}
        if script:
            commands["kubectl ko"] = (("bash", script, "trace", "default/client", address, "tcp", "80"), ".")
            commands["its requests alone"] = (floor(lab, words[2:]), ".")
        if before:
            commands["before"] = ((f"{before}/.venv/bin/python", *words), before)
        taken: dict[str, list[tuple[float, float]]] = {which: [] for which in commands}
        for _ in range(ROUNDS):
            for which, command in commands.items():
                taken[which].append(process(lab, *command))
        seconds, cpu = ({w: statistics.median(t[n] for t in taken[w]) for w in taken} for n in (0, 1))
        if script:
            ratio = seconds["kubectl ko"] / seconds["ko-tui"]
            print(f"trace.{name}_vs_kubectl_ko {ratio:.1f}x >=5x {'ok' if ratio >= 5 else 'short'}")
            print(
                f"# trace.{name}: its requests alone {seconds['kubectl ko'] / seconds['its requests alone']:.1f}x"
            )
        if before:
            ratio = cpu["ko-tui"] / cpu["before"]
            print(f"trace.{name}_cpu_vs_before {ratio:.2f}x <=0.5x {'ok' if ratio <= 0.5 else 'short'}")
        for which in commands if len(commands) > 1 else ():
            print(f"# trace.{name}: {which} {seconds[which]:.2f} s, {cpu[which]:.2f} s of a processor")


def main() -> None:
    if reason := why_unavailable():
        print(f"# trace: {reason}")
        return
    with RunningLab() as lab:
        _, session = ours(lab)
        plan = prepare_trace(session, parse_line(LINE))
        nb, sb = session.leader("nb"), session.leader("sb")
        router_port = ("ovn-nbctl", "--format=json", "--columns=name,mac", "find", "Logical_Router_Port")
        chain = [
            (nb.pod.name, role_command("nb")),
            (nb.pod.name, (*router_port, "name=ovn-cluster-ovn-default")),
            (sb.pod.name, plan.ovn_trace),
        ]
        leads = lab.cluster.leader("nb")
        members = [leads, leads, lab.cluster.leader("sb")]
        session.close()
        by_hand, inside = [], []
        for _ in range(ROUNDS):
            took, used = ours(lab)
            used.close()
            by_hand.append(took / bare(lab, chain))
            inside.append(took / in_pod(lab, chain, members))
        whole_processes(lab)
    ratio = statistics.median(by_hand)
    print(
        f"trace.request_to_verdict_vs_kubectl_exec {ratio:.2f}x <=1.25x {'ok' if ratio <= 1.25 else 'short'}"
    )
    print(
        f"# trace.request_to_verdict_vs_commands_in_the_pod {statistics.median(inside):.2f}x (no Kubernetes between)"
    )


if __name__ == "__main__":
    main()
