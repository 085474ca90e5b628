"""Find the destinations that a pod is failing to reach now, and trace the worst."""

from collections.abc import Container, Iterator, Mapping, Sequence

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.trace.tried_destinations import request_to
from ko_tui.backend.commands.why.connections import advice_for_loss
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.facts.traffic import (
    SeenConnection,
    State,
    Traffic,
    incoming_traffic,
    outgoing_traffic,
)
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.names.lookup import find_source
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.model.packet_findings import info_note
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.untyped import untyped_finding
from ko_tui.backend.paths.connection.failures import find_failure, in_state, recent_successes, unaccepted
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.connection.round_trip import follow_connections
from ko_tui.backend.paths.connection.summary import ConnectionSummary, summarize_connection
from ko_tui.backend.paths.connection.traffic import CHECK_SERVER, in_other_family, with_traffic
from ko_tui.backend.paths.connection.traffic_faults import FailingTraffic, NoCause
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.packet import split_port
from ko_tui.texts.i18n import abbreviate, english, join, tr

FAILING_DESTINATION = "connection.destination"
UNACCEPTED = "pod.unaccepted"
MAX_TRACED = 3
MAX_SUSPECTS = 2
MAX_NAMED = 5
_Target = tuple[str, str]  # the protocol, and ADDRESS:PORT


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
    steps: list[Finding] = []
    for target, request, result in zip(
        targets, requests, follow_connections(cluster, requests, cancel), strict=True
    ):
        if isinstance(result, Connection):
            steps += _traced_step(with_traffic(cluster, result, cancel, traffic), request, traffic)
        elif target in failures:
            steps.append(_step(target[1], failures[target].text, summarize_connection(request, result)))
    if untraced := [f"{address}/{protocol}" for protocol, address in failing[MAX_TRACED:]]:
        title = tr(
            "Its connections to these destinations fail too: {names}",
            names=abbreviate(untraced, MAX_NAMED),
        )
        steps.append(info_note("connection.other_destinations", title, destinations=untraced))
    title = tr("Its recent connections were not all read")
    return [
        *steps,
        *(
            untyped_finding(Severity.INFO, "traffic.unread", title, error.what)
            for error in traffic.unread[:1]
        ),
    ]


def host_destination_steps(cluster: Cluster, nic: Endpoint, cancel: Cancel | None) -> Iterator[Finding]:
    """Yield the failing destinations of a pod on the host network as doubts: the sockets are those of its node."""
    node = find_source(cluster, f"node/{nic.node}", "")
    note = tr("{pod} shares the sockets of its node, so another process may have opened these.", pod=nic.key)
    for step in destination_steps(cluster, node, (), cancel):
        if step.key == FAILING_DESTINATION and step.severity is not Severity.INFO:
            yield replace(step, severity=Severity.UNKNOWN, evidence=join(" ", (note, step.evidence)))


def unaccepted_connections(model: Model, server: Endpoint) -> Iterator[Finding]:
    """Yield a finding if connections wait in the queue of a pod's listener."""
    seen = incoming_traffic(model, server).connections if server.node else ()
    if waiting := unaccepted(seen):
        yield untyped_finding(
            Severity.WARNING,
            UNACCEPTED,
            tr(
                "{pod} leaves connections to {address} waiting",
                pod=server.display_key,
                address=waiting[0].target,
            ),
            tr("{count} in its listen queue, for {age} s or more", count=len(waiting), age=waiting[0].age),
            next_step=tr(CHECK_SERVER),
            object=server.key,
        )


def _suspects(seen: Mapping[_Target, list[SeenConnection]], services: Container[str]) -> list[_Target]:
    """Return the latest targets for which only the server, or their load balancer, shows whether they fail."""
    targets = (target for target, own in seen.items() if _is_suspect(own, services))
    return sorted(targets, key=lambda target: (min(each.age for each in seen[target]), target))[:MAX_SUSPECTS]


def _is_suspect(connections: list[SeenConnection], services: Container[str]) -> bool:
    streams = in_state(connections, State.STREAMING)
    if any(each.backend == each.target and split_port(each.target)[0] in services for each in streams):
        return True
    return bool(in_state(connections, State.WAITING))


def _traced_step(result: Connection, request: TraceRequest, own: Traffic) -> Iterator[Finding]:
    if result.traffic is None or not result.traffic.is_loss:
        return
    summary = summarize_connection(request, result)
    end = result.plan.service
    name = result.plan.dialled if end.kind == "address" else f"{end.display_key} ({result.plan.dialled})"
    has_cause = True
    if result.diagnosis.hop is result.traffic:
        has_cause = any(not isinstance(cause.fault, NoCause) for cause in result.traffic.causes)
        summary = replace(summary, why=join(" ", (cause.title for cause in result.traffic.causes)))
    step = _step(name, result.traffic.text, summary, has_cause=has_cause)
    if others := recent_successes(in_other_family(result, own)):  # as with Happy Eyeballs (RFC 8305)
        text = tr("Its connections to {target} work.", target=others[0].target)
        step = replace(step, severity=Severity.INFO, evidence=join(" ", (text, step.evidence)))
    yield step


def _step(name: str, seen: str, summary: ConnectionSummary, *, has_cause: bool = True) -> Finding:
    is_unaccepted = isinstance(summary.fault, FailingTraffic) and summary.fault.state is State.UNACCEPTED
    is_certain = summary.outcome is not Outcome.BLOCKED and not summary.is_partial
    return untyped_finding(
        Severity.CRITICAL if is_certain else Severity.WARNING,
        FAILING_DESTINATION,
        tr("{pod} is failing to reach {name}: {text}", pod=summary.request.source, name=name, text=seen),
        summary.why,
        next_step=summary.fix if is_unaccepted else advice_for_loss(summary),
        facts={
            **summary.packet,
            "reason": summary.key,
            "why": english(summary.why),
            "has_cause": has_cause,
        },
        cause=summary.cause,
    )
