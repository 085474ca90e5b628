"""Judge ``trace`` and ``why POD`` while an application runs.

In a failing state, a client keeps trying and all checks of problems are switched off, as if no rule knew the fault.
A healthy state has traffic that can look like a failure.

Each command may exit with 0 in MAX_MISSED of the failing states, but none is delivered. No healthy state may warn.
"""

import itertools
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import ExitStack, suppress
from dataclasses import dataclass, replace
from functools import partial
from itertools import cycle, islice
from random import Random
from unittest import mock

from ko_tui.backend.model import checks
from tests.support.faults.making import at
from tests.support.generated_faults.connections import PLAIN_PODS, POOL, WEB, Connection, pod_end, works
from tests.support.generated_faults.databases import northbound
from tests.support.generated_faults.grades import Answer
from tests.support.generated_faults.large_services import PingedLab
from tests.support.generated_faults.scenarios import State, generate
from tests.support.generated_faults.states import applied, require_health, run_json, set_up
from tests.support.lab.applications import running
from tests.support.lab.places import LabFailed, until
from tests.support.lab.running import RunningLab

MAX_MISSED = 0.05  # of the failing states
OWN_PORT = 7171
_SCENARIOS = (*["any-layer"] * 8, "wire", "wire", "changed-nodes", "kube-proxy", "meter", "virtual-ip")
_PACES = ((0.5, 1), (1, 2), (1, 5), (3, 2))  # seconds between attempts, and until one is given up


@dataclass(frozen=True)
class TrafficResult:
    """The answers in one state."""

    text: str
    trace: Answer
    why: Answer

    @property
    def is_seen(self) -> bool:
        """Whether the trace has a hop for failed connections, whatever else it has read."""
        hops = self.trace.document.get("shared", ())
        return any(hop["part"] == "traffic" and hop["effect"] != "passes" for hop in hops)

    @property
    def alarms(self) -> list[str]:
        """The exit statuses other than 0, and the keys of warnings."""
        answers = (self.trace, self.why)
        findings = (finding for answer in answers for finding in answer.document.get("findings", ()))
        keys = [each["key"] for each in findings if each["severity"] in ("critical", "warning", "unknown")]
        return [*(f"exit {answer.status}" for answer in answers if answer.status), *keys]

    def __str__(self) -> str:
        answers = (
            f"exit {each.status}: {each.document.get('title', each.document['headline'])}"
            for each in (self.trace, self.why)
        )
        return "\n    ".join((self.text, *answers))


def ask(lab: RunningLab, connection: Connection, text: str) -> TrafficResult:
    """Return the answers of ``trace`` and ``why POD``."""
    trace = run_json(lab, "trace", *connection.words)
    return TrafficResult(
        f"{' '.join(connection.words)}\n    {text}", trace, run_json(lab, "why", connection.client.name)
    )


def judge_failing(lab: RunningLab, state: State, random: Random) -> TrafficResult | None:
    """Return the answers in a state; None unless each attempt of its client fails. Raises LabFailed."""
    connection = state.connection
    result = None
    with ExitStack() as undo:
        set_up(lab, state, undo)
        with applied(lab, connection, state.changes) as changes:
            if not works(lab.cluster, connection, 0.15, 0.5):
                pace = random.choice(_PACES)
                text = "\n    ".join((*(each.text for each in changes), "every {} s, for {} s".format(*pace)))
                words = ("retry", connection.address, connection.port, *pace)
                with (
                    running(lab, connection.client.place, *words) as client,
                    mock.patch.object(checks, "_check_group", lambda *_: checks.CheckResult()),
                ):
                    client.wait_for(1)
                    time.sleep(random.uniform(0, 3))  # any moment between two attempts
                    result = ask(lab, connection, f"{state.number}: {text}")
                    result = None if "ok" in client.events() else result
        require_health(lab, connection)
    return result


def failing_states(seed: int) -> Iterator[State]:
    """Yield states with a change, in which a pod makes TCP connections that are meant to work."""
    for number in itertools.count():
        state = generate(seed, number, Random(f"{seed}/{number}/scenario").choice(_SCENARIOS))
        connection = state.connection
        is_small = all(end.pod not in POOL for end in connection.ends)
        is_from_pod = connection.protocol == "tcp" and connection.client.pod
        if state.changes and is_small and is_from_pod and connection.is_allowed:
            yield state


Healthy = Callable[[RunningLab, Connection, ExitStack], Connection]
"""Starts traffic near a connection between two pods, and returns the connection to trace."""


def _client(
    lab: RunningLab, connection: Connection, stack: ExitStack, kind: str, *options: float
) -> Connection:
    words = (kind, connection.address, connection.port, *options)
    stack.enter_context(running(lab, connection.client.place, *words)).wait_for(6 if kind != "stream" else 2)
    return connection


def _own_server(lab: RunningLab, connection: Connection, stack: ExitStack, *options: float) -> Connection:
    stack.enter_context(
        running(lab, connection.servers[0].place, "serve", connection.address, OWN_PORT, *options)
    )
    return replace(connection, port=OWN_PORT)


def _slow_reader(lab: RunningLab, connection: Connection, stack: ExitStack) -> Connection:
    """Send to a server that does not read, until its window is closed."""
    place = connection.client.place
    own = _own_server(lab, connection, stack, 1, 0)
    stack.enter_context(running(lab, place, "stream", own.address, own.port, 2e5))
    command = f"ss -tno state established dport = {own.port}"
    until(lambda: "persist" in lab.shell(place, command).stdout, "a closed window", step=0.2)
    return own


def _to_service(connection: Connection) -> Connection:
    address = WEB.ips[":" in connection.address]
    return replace(
        connection, target=f"svc/{WEB.namespace}/{WEB.name}", address=address, port=WEB.ports[0].port
    )


def _stateless(field: str, lab: RunningLab, connection: Connection, stack: ExitStack) -> Connection:
    rule = f"3000 '{field} == {connection.port}' allow-stateless"
    northbound(f"acl-add ovn-default from-lport {rule} -- acl-add ovn-default to-lport {rule}").apply(
        lab, stack
    )
    return _client(lab, connection, stack, "retry", 0.5, 2)


def _churn(lab: RunningLab, connection: Connection, stack: ExitStack) -> Connection:
    """Let the server of a Service's client stop answering for a moment, as when it is replaced."""
    to_service = _to_service(connection)
    client = stack.enter_context(
        running(lab, connection.client.place, "retry", to_service.address, 80, 0.2, 0.7)
    )
    rule = f"INPUT -p tcp --dport {to_service.port + 8000} -j DROP"
    tool = "ip6tables" if ":" in connection.address else "iptables"
    with ExitStack() as outage:
        for backend in WEB.backends:
            at(lab, f"{backend}: {tool} -I {rule}")
            outage.callback(at, lab, f"{backend}: {tool} -D {rule}")
        client.wait_for(3, "failed")
    client.wait_for(12, "ok")
    return to_service


HEALTHY: dict[str, Healthy] = {
    "short requests": lambda lab, each, stack: _client(lab, each, stack, "retry", 0.3, 2),
    "to a Service": lambda lab, each, stack: _client(lab, _to_service(each), stack, "retry", 0.1, 2),
    "one connection": lambda lab, each, stack: _client(lab, _own_server(lab, each, stack), stack, "stream"),
    "long poll": lambda lab, each, stack: _client(lab, _own_server(lab, each, stack), stack, "poll"),
    "slow reader": _slow_reader,
    "resets": lambda lab, each, stack: _client(lab, each, stack, "reset"),
    "one-way UDP": lambda lab, each, stack: _client(lab, replace(each, protocol="udp"), stack, "datagrams"),
    "stateless replies": partial(_stateless, "tcp.src"),
    "stateless requests": partial(_stateless, "tcp.dst"),
    "churn": _churn,
}


def judge_healthy(lab: RunningLab, kind: str, random: Random) -> TrafficResult:
    """Return the answers while two random pods have healthy traffic of a kind."""
    family = random.choice((4, 4, 6))
    client, server = (pod_end(pod, family) for pod in random.sample(PLAIN_PODS, 2))
    between = Connection(kind, client, (server,), server.name, server.address, "tcp", 7070)
    with ExitStack() as stack:
        return ask(lab, HEALTHY[kind](lab, between, stack), kind)


def _run_failing(wanted: int, seed: int) -> bool:
    counts: Counter[str] = Counter()
    states = failing_states(seed)
    while counts["states"] < wanted:
        with PingedLab() as lab, suppress(LabFailed):  # a new lab follows
            while counts["states"] < wanted:
                state = next(states)
                if result := judge_failing(lab, state, Random(f"{seed}/{state.number}")):
                    found = {
                        "states": True,
                        "exit 0 of trace": not result.trace.status,
                        "exit 0 of why": not result.why.status,
                        "delivered": result.trace.document.get("outcome") == "delivered",
                        "seen in the traffic": result.is_seen,
                    }
                    counts.update({name: int(value) for name, value in found.items()})
                    if not (result.trace.status and result.why.status):
                        print(result, flush=True)
    print("Failing:", dict(counts))
    return (
        not counts["delivered"]
        and max(counts["exit 0 of trace"], counts["exit 0 of why"]) <= MAX_MISSED * wanted
    )


def _run_healthy(wanted: int, seed: int) -> bool:
    with PingedLab() as lab:
        kinds = enumerate(islice(cycle(HEALTHY), wanted))
        results = [judge_healthy(lab, kind, Random(f"{seed}/{number}")) for number, kind in kinds]
    false = [result for result in results if result.alarms]
    print(*(f"{result}\n    {result.alarms}" for result in false), sep="\n")
    print(f"Healthy: {len(false)} of {wanted} states have an alarm")
    return not false


def run_traffic(count: int, seed: int) -> bool:
    """Judge ``count`` failing states and half as many healthy ones, and return whether they meet the goals."""
    results = _run_failing(count, seed), _run_healthy(count // 2, seed)
    return all(results)
