"""Find the destinations that a pod is failing to reach now, and trace the worst."""

from __future__ import annotations

from collections.abc import Container, Iterator, Sequence

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.why.connections import advice_for_loss
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.facts.traffic import SeenConnection, State, incoming_traffic, outgoing_traffic
from ko_tui.backend.model.finding import Finding, Severity
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.model.packet_findings import info_note
from ko_tui.backend.paths.connection.failures import find_failure, in_state
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.connection.round_trip import follow_connections
from ko_tui.backend.paths.connection.summary import ConnectionSummary, summarize_connection
from ko_tui.backend.paths.connection.traffic import NO_CAUSE, with_traffic
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.packet import Protocol, split_port
from ko_tui.texts.i18n import abbreviate, english, join, tr

FAILING_DESTINATION = "connection.destination"
UNACCEPTED = "pod.unaccepted"
MAX_TRACED = 3
MAX_NAMED = 5
_LOCAL = "127.0.0.0/8,::1/128,fe80::/10"
_Target = tuple[str, str]  # the protocol, and ADDRESS:PORT


def destination_steps(
    cluster: Cluster, nic: Endpoint, endpoints: Sequence[Endpoint], cancel: Cancel | None
) -> list[Finding]:
    """Return a step for each of the worst destinations whose connections fail, and one that names the others.

    ``endpoints`` has all Services.
    """
    services = {ip for end in endpoints if end.kind == "service" for ip in end.ips}
    traffic = outgoing_traffic(current_model(cluster), nic)
    seen: dict[_Target, list[SeenConnection]] = {}
    for each in traffic.connections:
        if not in_networks(split_port(each.target)[0], _LOCAL):
            seen.setdefault((each.protocol, each.target), []).append(each)
    failures = {target: failure for target, own in seen.items() if (failure := find_failure(own))}
    failing = sorted(
        (target for target, failure in failures.items() if failure.effect is not Effect.MAY_STOP),
        key=lambda target: (
            failures[target].effect is not Effect.STOPS,
            -len(failures[target].connections),
            target,
        ),
    )
    # Only the server, or the load balancer of the destination, shows whether these fail.
    suspects = sorted(
        target for target, own in seen.items() if target not in failures and _is_suspect(own, services)
    )
    targets = [*failing, *suspects[:1]][:MAX_TRACED]
    requests = [_request(nic, target) for target in targets]
    steps: list[Finding] = []
    for target, request, result in zip(
        targets, requests, follow_connections(cluster, requests, cancel), strict=True
    ):
        if isinstance(result, Connection):
            steps += _traced_step(with_traffic(cluster, result, cancel, traffic), request)
        elif target in failures:
            steps.append(_step(target[1], failures[target].text, summarize_connection(request, result)))
    if others := [f"{address}/{protocol}" for protocol, address in failing[MAX_TRACED:]]:
        title = tr(
            "Its connections to these destinations also get no answer: {names}",
            names=abbreviate(others, MAX_NAMED),
        )
        steps.append(info_note("connection.other_destinations", title, destinations=others))
    title = tr("Its recent connections were not all read")
    return [
        *steps,
        *(Finding(Severity.INFO, "traffic.unread", title, error.what) for error in traffic.unread[:1]),
    ]


def unaccepted_connections(model: Model, server: Endpoint) -> Iterator[Finding]:
    """Yield a finding if connections wait in the queue of a pod's listener."""
    seen = incoming_traffic(model, server).connections if server.node else ()
    if waiting := in_state(seen, State.UNACCEPTED):
        yield Finding(
            Severity.CRITICAL,
            UNACCEPTED,
            tr(
                "{pod} does not accept connections to {address}",
                pod=server.display_key,
                address=waiting[0].target,
            ),
            tr("{count} in its listen queue, for {age} s or more", count=len(waiting), age=waiting[0].age),
            next_step=tr(
                "The network delivers these connections. Check why the server's process is blocked."
            ),
            object=server.key,
        )


def _is_suspect(connections: list[SeenConnection], services: Container[str]) -> bool:
    streams = in_state(connections, State.STREAMING)
    if any(each.backend == each.target and split_port(each.target)[0] in services for each in streams):
        return True
    return bool(in_state(connections, State.WAITING)) and not in_state(connections, State.COMPLETED)


def _request(nic: Endpoint, target: _Target) -> TraceRequest:
    address, port = split_port(target[1])
    return TraceRequest(nic.key, address, Protocol(target[0]), int(port or 0), engine="local")


def _traced_step(result: Connection, request: TraceRequest) -> Iterator[Finding]:
    if result.traffic is None or not result.traffic.is_loss:
        return
    summary = summarize_connection(request, result)
    end = result.plan.service
    name = result.plan.dialled if end.kind == "address" else f"{end.display_key} ({result.plan.dialled})"
    has_cause = True
    if result.diagnosis.hop is result.traffic:
        has_cause = any(cause.key != NO_CAUSE for cause in result.traffic.causes)
        summary = replace(summary, why=join(" ", (cause.title for cause in result.traffic.causes)))
    yield _step(name, result.traffic.text, summary, has_cause=has_cause)


def _step(name: str, seen: str, summary: ConnectionSummary, *, has_cause: bool = True) -> Finding:
    is_certain = summary.outcome is not Outcome.BLOCKED and not summary.is_partial
    return Finding(
        Severity.CRITICAL if is_certain else Severity.WARNING,
        FAILING_DESTINATION,
        tr("{pod} is failing to reach {name}: {text}", pod=summary.request.source, name=name, text=seen),
        summary.why,
        next_step=summary.fix if summary.reason == "traffic.unaccepted" else advice_for_loss(summary),
        facts={
            **summary.packet,
            "reason": summary.reason,
            "why": english(summary.why),
            "has_cause": has_cause,
        },
        cause=summary.cause,
    )
