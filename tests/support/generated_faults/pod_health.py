"""Compare ``why POD`` and ``status`` with real connections to the gateway, to DNS and out of the cluster."""

from __future__ import annotations

import socket
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from ipaddress import ip_network
from typing import Any, Literal

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.model.crashes import CRASHED
from tests.support.generated_faults.agreement import disagreements
from tests.support.generated_faults.change import Change
from tests.support.generated_faults.connections import PLAIN_PODS, POOL, Connection, to_dns, works
from tests.support.generated_faults.grades import Answer
from tests.support.lab import topology
from tests.support.lab.places import NETNS
from tests.support.lab.running import RunningLab
from tests.support.lab.sockets import inside
from tests.support.lab.topology import Pod

HealthGrade = Literal["right", "not checked", "false pass", "false alarm", "disagreement", "error"]
_TIMEOUTS = (0.15, 0.5, 1.5)
_PODS = {pod.key: pod for pod in (*topology.PODS, *POOL)}
_LOGGED_LAYERS = ("northbound", "southbound", "tunnels")  # whose changes a daemon can notice
_Finding = Mapping[str, Any]


@dataclass(frozen=True)
class HealthResult:
    """One answer. ``is_cut_off`` if the pod really cannot reach its gateway or DNS."""

    command: str
    grade: HealthGrade
    is_cut_off: bool
    text: str
    number: int = 0

    @property
    def is_miss(self) -> bool:
        return self.grade in ("false pass", "false alarm", "disagreement", "error")

    def __str__(self) -> str:
        truth = "the pod is cut off" if self.is_cut_off else "the pod reaches its gateway and DNS"
        return f"{self.number} {self.grade.upper()}: {self.command}; {truth}\n    {self.text}"


def judge_health(
    lab: RunningLab, connection: Connection, changes: Sequence[Change], run: Callable[..., Answer]
) -> Iterator[HealthResult]:
    """Yield the results for a pod of a connection, and for the cluster. The ``changes`` are in effect."""
    pod = next((end.pod for end in connection.ends if end.pod), PLAIN_PODS[0])
    is_cut_off = not (_reaches_dns(lab, pod) and all(_pings(lab, pod, address) for address in _gateways(pod)))
    layers = {change.layer for change in changes} - {"refusal"}
    answers = {words: run(*words) for words in (("why", pod.key), ("status",))}
    why, status = answers.values()
    options = SessionOptions(kubeconfig=str(lab.kubeconfig), is_long_lived=True)
    text = "\n    ".join(disagreements(options, pod.key, why, status, run))
    yield HealthResult("agreement", "disagreement" if text else "right", is_cut_off, text)
    # The real connections below teach routers new MAC addresses, so they come last.
    for words, answer in answers.items():
        findings = [item for item in answer.document.get("findings", ()) if item["severity"] != "info"]
        alarms = [item for item in findings if item["severity"] in ("critical", "warning")]
        grade: HealthGrade = "not checked" if answer.status == 3 else "right"
        if "findings" not in answer.document or any(item["key"] == CRASHED for item in findings):
            grade = "error"
        elif any(_is_false(lab, alarm, layers) for alarm in alarms):
            grade = "false alarm"
        elif words[0] == "why" and is_cut_off and answer.status == 0 and not _names_intended_loss(answer):
            grade = "false pass"
        lines = (f"{item['key']}: {item['title']} {item.get('evidence', '')}" for item in findings)
        text = "\n    ".join((f"{' '.join(words)}: exit {answer.status}", *lines))
        yield HealthResult(words[0], grade, is_cut_off, text)


def _names_intended_loss(answer: Answer) -> bool:
    """Return whether ``why`` has a note that a policy blocks DNS or the gateway."""
    return any(item["key"] in ("connection.dns", "connection.gateway") for item in answer.document["checks"])


def _is_false(lab: RunningLab, alarm: _Finding, layers: set[str]) -> bool:
    """Return whether an alarm names a connection that works, or another fault that no change can cause."""
    family, _, target = alarm["key"].partition(".")
    if family == "log":
        return layers.isdisjoint(_LOGGED_LAYERS)
    if family not in ("connection", "unreachable") or target == "api":
        return not layers
    pod = (_PODS | lab.made_pods.pods)[alarm["facts"]["pod"].partition("@")[0]]
    if target == "dns":
        return _reaches_dns(lab, pod)
    return (_pings if target == "gateway" else _connects_outside)(lab, pod, alarm["facts"]["destination"])


def _gateways(pod: Pod) -> list[str]:
    """Return the first address of each of its networks."""
    networks = (ip_network((address, 112 if ":" in address else 16), strict=False) for address in pod.ips)
    return [str(network[1]) for network in networks]


def _reaches_dns(lab: RunningLab, pod: Pod) -> bool:
    return works(lab.cluster, to_dns(pod), *_TIMEOUTS)


def _pings(lab: RunningLab, pod: Pod, address: str) -> bool:
    return lab.shell(pod.key, f"ping -c 1 -i 0.2 -w 2 {address}").returncode == 0


def _connects_outside(lab: RunningLab, pod: Pod, address: str) -> bool:
    """Return whether a pod connects to an address, which the namespace ``wire`` has meanwhile."""
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    wire, own = (NETNS / lab.cluster.netns(place) for place in ("wire", pod.key))
    lab.shell("wire", f"ip address add {address} dev lo")
    try:
        with (
            inside(wire, lambda: socket.create_server((address, 443), family=family)) as server,
            inside(own, lambda: socket.socket(family)) as client,
        ):
            client.settimeout(2)
            server.settimeout(2)
            client.connect((address, 443))
            server.accept()[0].close()
    except OSError:
        return False
    finally:
        lab.shell("wire", f"ip address del {address} dev lo")
    return True
