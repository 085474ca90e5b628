"""Compare ``why POD`` and ``status`` with real connections to the gateway, to DNS and out of the cluster."""

import socket
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from functools import cache, partial
from ipaddress import ip_network
from typing import Any, Literal

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.model.crashes import Crashed
from tests.support.generated_faults.agreement import Answers, ask_all, disagreements
from tests.support.generated_faults.claims import (
    Statement,
    claims_all_pods,
    differences,
    false_cells,
    stated_by_status,
    stated_by_why,
)
from tests.support.generated_faults.connections import PLAIN_PODS, POOL, TENANTS, to_dns, works
from tests.support.generated_faults.grades import Answer
from tests.support.generated_faults.scenarios import State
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


def judge_health(lab: RunningLab, state: State, run: Callable[..., Answer]) -> Iterator[HealthResult]:
    """Yield the results for a pod of a connection, and for the cluster. The changes of the state are in effect."""
    pod = next((end.pod for end in state.connection.ends if end.pod), PLAIN_PODS[0])
    is_cut_off = not (_reaches_dns(lab, pod) and all(_pings(lab, pod, address) for address in _gateways(pod)))
    layers = state.layers - {"refusal"}
    answers = ask_all(SessionOptions(kubeconfig=str(lab.kubeconfig), is_long_lived=True), pod.key, run)
    for name, misses in (
        ("agreement", disagreements(answers)),
        ("claims", _false_claims(lab, state, answers, run)),
    ):
        text = "\n    ".join(misses)
        yield HealthResult(name, "disagreement" if text else "right", is_cut_off, text)
    # The real connections below teach routers new MAC addresses, so they come last.
    for words, answer in ((("why", pod.key), answers.why), (("status",), answers.status)):
        findings = [item for item in answer.document.get("findings", ()) if item["severity"] != "info"]
        alarms = [item for item in findings if item["severity"] in ("critical", "warning")]
        is_unfounded = bool(answer.status) and not (state.changes or alarms)
        grade: HealthGrade = "not checked" if answer.status == 3 else "right"
        if "findings" not in answer.document or any(item["key"] == Crashed.key for item in findings):
            grade = "error"
        elif is_unfounded or any(_is_false(lab, alarm, layers) for alarm in alarms):
            grade = "false alarm"
        elif words[0] == "why" and is_cut_off and answer.status == 0 and not _names_intended_loss(answer):
            grade = "not checked" if _is_unseen_loss(state, answer) else "false pass"
        lines = (f"{item['key']}: {item['title']} {item.get('evidence', '')}" for item in findings)
        text = "\n    ".join((f"{' '.join(words)}: exit {answer.status}", *lines))
        yield HealthResult(words[0], grade, is_cut_off, text)


def _false_claims(
    lab: RunningLab, state: State, answers: Answers, run: Callable[..., Answer]
) -> Iterator[str]:
    """Yield each outcome, cell and headline that real packets or the trace contradict."""
    pod = _PODS[answers.pod]
    really_works = cache(partial(_really_works, lab))
    packets = {"gateway": [_gateways(pod)[0], "icmp"], "dns": to_dns(pod).words[1:]}
    has_fault = False
    for target, words in packets.items():
        if pod in TENANTS and target == "dns":  # their VPC is meant to have none
            continue
        trace = run("trace", pod.key, *words)
        statements = [
            *stated_by_why(answers.why, pod.key, target, words[0]),
            *stated_by_status(answers.status, pod.key, words[0]),
            Statement("pods", answers.listed[pod.key]["outcomes"].get(target), is_deep=False),
            Statement("pods POD", answers.alone[pod.key]["outcomes"].get(target)),
        ]
        is_working = bool(really_works(pod.key, target))
        has_fault |= not is_working and trace.document.get("outcome") != "blocked"
        yield from differences(
            target, trace, statements, works=is_working, has_one_cause=len(state.changes) < 2
        )
    yield from false_cells("pods", answers.listed, really_works)
    if has_fault:
        yield from _false_headlines(state, answers)


def _false_headlines(state: State, answers: Answers) -> Iterator[str]:
    """Yield the headlines that rule out a fault of the pod, or ignore what the pingers have lost."""
    banner = answers.screen.headline()
    was_pinged = state.ping_rounds and state.layers == {"wire"}
    for is_green, text in (
        (answers.status.status == 0, answers.status.document["headline"]),
        (banner.state == "ok", " ".join(banner)),
    ):
        if is_green and (was_pinged or claims_all_pods(text)):
            yield f"false green: the headline is {text}"


def _really_works(lab: RunningLab, key: str, target: str) -> bool | None:
    pod = (_PODS | lab.made_pods.pods).get(key)
    if pod is None or key == "default/underlay":  # the lab has no router for its network
        return None
    return _reaches_dns(lab, pod) if target == "dns" else _pings(lab, pod, _gateways(pod)[0])


def _is_unseen_loss(state: State, answer: Answer) -> bool:
    """Return whether the wire has a fault that no pinger has met, and ``why`` names the wire as not tested."""
    steps = (step for step in answer.document["checks"] if step["facts"].get("outcome") == "allowed")
    is_named = any("node link untested" in step["evidence"] for step in steps)
    return "wire" in state.layers and not state.ping_rounds and is_named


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
