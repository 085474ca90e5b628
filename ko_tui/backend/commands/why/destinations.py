"""Find the destinations that a pod is failing to reach now, and trace the worst."""

from collections.abc import Container, Iterator, Mapping, Sequence

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.trace.tried_destinations import request_to
from ko_tui.backend.commands.why.connection_faults import FailingDestination
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.facts.traffic import (
    SeenConnection,
    State,
    Traffic,
    incoming_traffic,
    outgoing_traffic,
)
from ko_tui.backend.model.fault import Fault, Note
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.names.lookup import find_source
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.paths.connection.failures import find_failure, in_state, recent_successes, unaccepted
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.connection.round_trip import follow_connections
from ko_tui.backend.paths.connection.summary import summarize_connection
from ko_tui.backend.paths.connection.traffic import CHECK_SERVER, in_other_family, with_traffic
from ko_tui.backend.paths.connection.traffic_faults import NoCause
from ko_tui.backend.paths.faults import TextOnly
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.packet import split_port
from ko_tui.texts.i18n import N_, abbreviate, join, tr

MAX_TRACED = 3
MAX_SUSPECTS = 2
MAX_NAMED = 5
_Target = tuple[str, str]  # the protocol, and ADDRESS:PORT


class OtherDestinations(Note, frozen=True):
    key = "connection.other_destinations"
    title = N_("Its connections to these destinations fail too: {names}")
    destinations: list[str]

    @property
    def names(self) -> str:
        return abbreviate(self.destinations, MAX_NAMED)


class RecentTrafficUnread(Note, frozen=True):
    key = "traffic.unread"
    title = N_("Its recent connections were not all read")
    evidence: str


class Unaccepted(TextOnly, frozen=True):
    key = "pod.unaccepted"
    title = N_("{pod} leaves connections to {address} waiting")
    evidence = N_("{count} in its listen queue, for {age} s or more")
    advice = CHECK_SERVER
    about: str
    pod: str
    address: str
    count: int
    age: float


def destination_steps(
    cluster: Cluster, nic: Endpoint, endpoints: Sequence[Endpoint], cancel: Cancel | None
) -> list[Finding]:
    """Return a step for each of the worst destinations whose connections fail, and one that names the others.

    ``endpoints`` has all Services.
    """
    services = {ip for end in endpoints if end.kind == "service" for ip in end.ips}
    traffic = outgoing_traffic(current_model(cluster), nic)
    seen = traffic.by_target()
    failures = {target: failure for target, own in seen.items() if (failure := find_failure(own))}
    failing = sorted(
        (target for target, failure in failures.items() if failure.effect is not Effect.MAY_STOP),
        key=lambda target: (
            failures[target].effect is not Effect.STOPS,
            -len(failures[target].connections),
            target,
        ),
    )
    others = {target: own for target, own in seen.items() if target not in failures}
    targets = [*failing, *_suspects(others, services)][:MAX_TRACED]
    requests = [replace(request_to(nic, *target), engine="local") for target in targets]
    faults: list[Fault] = []
    for target, request, result in zip(
        targets, requests, follow_connections(cluster, requests, cancel), strict=True
    ):
        if isinstance(result, Connection):
            faults += _traced_loss(with_traffic(cluster, result, cancel, traffic), request, traffic)
        elif target in failures:
            faults.append(
                FailingDestination(summarize_connection(request, result), target[1], failures[target].text)
            )
    if untraced := [f"{address}/{protocol}" for protocol, address in failing[MAX_TRACED:]]:
        faults.append(OtherDestinations(untraced))
    faults += (RecentTrafficUnread(error.what) for error in traffic.unread[:1])
    return list(map(Finding.of, faults))


def host_destination_steps(cluster: Cluster, nic: Endpoint, cancel: Cancel | None) -> Iterator[Finding]:
    """Yield the failing destinations of a pod on the host network as doubts: the sockets are those of its node."""
    node = find_source(cluster, f"node/{nic.node}", "")
    note = tr("{pod} shares the sockets of its node, so another process may have opened these.", pod=nic.key)
    for step in destination_steps(cluster, node, (), cancel):
        if isinstance(step.fault, FailingDestination) and step.severity is not Severity.INFO:
            yield replace(step, severity=Severity.UNKNOWN, evidence=join(" ", (note, step.evidence)))


def unaccepted_connections(model: Model, server: Endpoint) -> Iterator[Finding]:
    """Yield a finding if connections wait in the queue of a pod's listener."""
    seen = incoming_traffic(model, server).connections if server.node else ()
    if waiting := unaccepted(seen):
        first = waiting[0]
        yield Finding.of(Unaccepted(server.key, server.display_key, first.target, len(waiting), first.age))


def _suspects(seen: Mapping[_Target, list[SeenConnection]], services: Container[str]) -> list[_Target]:
    """Return the latest targets for which only the server, or their load balancer, shows whether they fail."""
    targets = (target for target, own in seen.items() if _is_suspect(own, services))
    return sorted(targets, key=lambda target: (min(each.age for each in seen[target]), target))[:MAX_SUSPECTS]


def _is_suspect(connections: list[SeenConnection], services: Container[str]) -> bool:
    streams = in_state(connections, State.STREAMING)
    if any(each.backend == each.target and split_port(each.target)[0] in services for each in streams):
        return True
    return bool(in_state(connections, State.WAITING))


def _traced_loss(result: Connection, request: TraceRequest, own: Traffic) -> Iterator[Fault]:
    if result.traffic is None or not result.traffic.is_loss:
        return
    summary = summarize_connection(request, result)
    end = result.plan.service
    name = result.plan.dialled if end.kind == "address" else f"{end.display_key} ({result.plan.dialled})"
    has_cause = True
    if result.diagnosis.hop is result.traffic:
        has_cause = any(not isinstance(cause.fault, NoCause) for cause in result.traffic.causes)
        summary = replace(summary, why=join(" ", (cause.title for cause in result.traffic.causes)))
    others = recent_successes(in_other_family(result, own))
    yield FailingDestination(
        summary, name, result.traffic.text, has_cause, others[0].target if others else ""
    )
