"""Add to a connection what the application's own attempts show, as an observed hop."""

from collections.abc import Iterable, Iterator, Sequence

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.facts.traffic import (
    SeenConnection,
    State,
    Traffic,
    incoming_traffic,
    outgoing_traffic,
    traffic_reads,
)
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.names.lookup import find_endpoint
from ko_tui.backend.model.slow_reads import SlowRead
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.paths.connection.crashed_checks import trace_check
from ko_tui.backend.paths.connection.explanation import endpoint_names
from ko_tui.backend.paths.connection.failures import (
    ONGOING_SECONDS,
    RECENT_SECONDS,
    Failure,
    find_failure,
    has_stopped,
    in_state,
    pace,
    recent_successes,
)
from ko_tui.backend.paths.connection.host_reads import receivers_of
from ko_tui.backend.paths.connection.judge import outlasts_handshake, predicted_hop
from ko_tui.backend.paths.connection.legs import delivered_packet
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.connection.traffic_faults import (
    FAILED_CONNECTIONS,
    ClientStopped,
    ClosedNormally,
    ConnectionWorked,
    FailedBackends,
    FailingTraffic,
    MayHaveEnded,
    NoCause,
    OtherFamilyFails,
    ReachedSomeEndpoints,
    ReachedUnknownEndpoint,
    ResetAfterHandshake,
    TrafficUnread,
    WorkedEarlier,
)
from ko_tui.backend.paths.hops import AfterSyn, Hop, NextStep
from ko_tui.backend.paths.trace.model import TracePlan
from ko_tui.backend.paths.trace.neighbour import UnresolvedNextHop
from ko_tui.ovn.effects import Basis, Effect, Part
from ko_tui.ovn.packet import Protocol, host_of, split_port, with_port
from ko_tui.texts.i18n import N_, tr

MAX_SERVERS = 3  # endpoints of a Service whose sockets are read; of a larger one, only the client's are
MAX_WAIT_SECONDS = 5  # for the next connection of a client that contradicts the trace
MAX_CONFIRM_SECONDS = 3  # for that of a client that agrees with it, which only turns Allowed into Delivered
CHECK_SERVER = N_(
    "The network delivers these connections. Check whether the server is blocked or overloaded."
)
_FOLLOW = N_(
    "While the client is trying, find where the packets are lost: ko-tui follow {source} {address} {protocol} {port}"
)
_FOLLOW_LIVE = N_("On the live cluster, use follow while the client is trying.")
_ADVICE = {
    State.REFUSED: N_(
        "Check that the server listens on port {port}, and that no firewall before it rejects."
    ),
    State.UNACKNOWLEDGED: N_(
        "Suspect an MTU or a rate limit. Find where the packets are lost: ko-tui follow {source} {address} "
        "{protocol} {port}"
    ),
    State.UNACCEPTED: CHECK_SERVER,
    State.STREAMING: N_("Make the application open a new socket, or pause it until the entry expires."),
}


def reads_for_traffic(cluster: Cluster, plan: TracePlan) -> Iterator[SlowRead]:
    """Yield the reads of :func:`with_traffic`, so that they can share the execs of the walk."""
    if _has_traffic(plan):
        model = current_model(cluster)
        yield from traffic_reads(model, plan.client, _servers(model, plan))


def own_connections(cluster: Cluster, result: Connection) -> Iterator[SeenConnection]:
    """Yield all that :func:`with_traffic` uses of the sockets and conntrack entries of the two ends."""
    plan = result.plan
    if _has_traffic(plan):
        model = current_model(cluster)
        own = outgoing_traffic(model, plan.client, plan.dialled)
        yield from _to_target(result, own.connections)
        yield from in_other_family(result, own)
        yield from _seen(model, result, own).connections


@trace_check
def with_traffic(
    cluster: Cluster, result: Connection, cancel: Cancel | None, own: Traffic | None = None
) -> Connection:
    """Return a connection with a hop for the attempts that its two ends remember, if they have any.

    ``own`` is the traffic of its client, if that has been read.
    """
    plan = result.plan
    if not _has_traffic(plan):
        return result
    model = current_model(cluster)
    model.read_ahead(reads_for_traffic(cluster, plan))
    needs_delivered = own is None  # with it, the caller lists only failures
    own = own or outgoing_traffic(model, plan.client, plan.dialled)
    seen, unread = _seen(model, result, own)
    if unread:
        result = result.noting(TrafficUnread(plan.client.display_key, unread[0].what))
    is_balanced = not (plan.proxied or result.leg.observed.gateway)
    if failure := find_failure(seen, result.leg.service_endpoints if is_balanced else ()):
        return replace(result, traffic=_failure_hop(result, failure, seen))
    if failure := find_failure(in_other_family(result, own)):
        result = result.noting(OtherFamilyFails(_failure_title(plan, failure.connections[0].target, failure)))
    if not any(each.backend for each in _to_target(result, own.connections)):
        # Without conntrack, a later attempt that failed has left no sign.
        seen = [each for each in seen if each.age < ONGOING_SECONDS]
    return _with_successes(model, result, seen, own, cancel, needs_delivered=needs_delivered)


def _with_successes(
    model: Model,
    result: Connection,
    seen: Sequence[SeenConnection],
    own: Traffic,
    cancel: Cancel | None,
    *,
    needs_delivered: bool,
) -> Connection:
    """Return a connection with a hop for its new successes, or with a note if they do not show that it works.

    Without ``needs_delivered``, it waits for a new connection only if that can change the exit status.
    """
    successes = recent_successes(seen)
    if doubt := _doubt_about(successes, seen):
        return result.noting(doubt)
    if not successes or _may_be_other_server(result):
        return result
    predicted = predicted_hop(result)
    is_wire_doubt = predicted.part is Part.WIRE and not predicted.is_loss
    if not (predicted.passes or is_wire_doubt or outlasts_handshake(predicted)):
        new = _next_successes(model, result, own, successes, MAX_WAIT_SECONDS, cancel)
        doubtful = {address for address, path in result.endpoints.items() if not path.end.passes}
        if new and (len(doubtful) == len(result.paths) or doubtful <= {each.backend for each in new}):
            return replace(result, traffic=_success_hop(result, new))
        return result.noting(WorkedEarlier(successes[0].age))
    if not _cover_endpoints(result, successes):
        age = successes[0].age
        if reached := result.endpoints.keys() & {each.backend for each in successes}:
            return result.noting(ReachedSomeEndpoints(age, _names(result, reached)))
        return result.noting(ReachedUnknownEndpoint(age))
    if result.plan.packet.protocol is Protocol.UDP:  # its entry shows one request and the reply
        return replace(result, traffic=_success_hop(result, successes))
    longest = MAX_CONFIRM_SECONDS if needs_delivered else 0
    if is_wire_doubt:
        longest = MAX_WAIT_SECONDS
    new = _next_successes(model, result, own, successes, longest, cancel)
    if new and _cover_endpoints(result, new):
        return replace(result, traffic=_success_hop(result, new))
    return result.noting(ClosedNormally(successes[0].age))


def _cover_endpoints(result: Connection, successes: Iterable[SeenConnection]) -> bool:
    return len(result.paths) == 1 or result.endpoints.keys() <= {each.backend for each in successes}


def _doubt_about(successes: Sequence[SeenConnection], seen: Sequence[SeenConnection]) -> Fault | None:
    """Return a note if other connections may be failing in a way that looks the same as a healthy one."""
    if resets := [each for each in in_state(seen, State.RESET) if each.age <= RECENT_SECONDS]:
        return ResetAfterHandshake(resets[0].age)
    return ClientStopped(successes[0].age) if has_stopped(successes) else None


def _has_traffic(plan: TracePlan) -> bool:
    return (
        plan.is_from_socket
        and plan.packet.protocol in (Protocol.TCP, Protocol.UDP)
        and bool(plan.client.node)
    )


def _servers(model: Model, plan: TracePlan) -> Sequence[Endpoint]:
    target = plan.service if plan.service.kind == "service" else plan.destination
    servers = read_or((), receivers_of, model, target) if plan.packet.protocol is Protocol.TCP else ()
    if plan.request.backend:
        servers = [nic for nic in servers if host_of(plan.lb_dst) in nic.ips]
    return [nic for nic in servers if nic.node] if len(servers) <= MAX_SERVERS else ()


def _seen(model: Model, result: Connection, own: Traffic) -> Traffic:
    """Return the connections of a trace's client to its target, with what only the servers show of them."""
    seen = {each.port: each for each in _to_target(result, own.connections)}
    elsewhere = {each.port for each in own.connections}.difference(seen)
    unread = list(own.unread)
    for server in _servers(model, result.plan):
        incoming = incoming_traffic(model, server)
        unread += incoming.unread
        for each in _from_client(result, incoming.connections):
            if each.port not in elsewhere and _adds_to(result.plan, each, seen.get(each.port)):
                seen[each.port] = each._replace(backend=each.target)
    return Traffic(list(seen.values()), unread)


def _to_target(result: Connection, connections: Sequence[SeenConnection]) -> Iterator[SeenConnection]:
    plan = result.plan
    # A client of a headless Service connects to the address of an endpoint.
    targets = {plan.dialled} if plan.service.ips or not plan.proxied else {*plan.proxied.addresses}
    is_tracked = _tracks_replies(result)
    for each in connections:
        is_wanted = (each.protocol, each.target in targets) == (plan.packet.protocol, True)
        is_selected = plan.request.src_port in (0, each.port) and (
            not plan.request.backend or host_of(each.backend) == host_of(plan.lb_dst)
        )
        if is_wanted and is_selected and (is_tracked or each.has_socket):
            yield each


def _tracks_replies(result: Connection) -> bool:
    """Return False if the reply skips the client's conntrack zone, where each connection then looks unanswered."""
    stages = [hop.stage.stage for hop in result.path.reply if hop.stage]
    lookups = [stage for stage in stages if stage.name == "ls_out_pre_stateful"]
    arrives = bool(lookups) and not result.path.ends_in_reply
    return not arrives or any(action.startswith("ct_") for action in lookups[-1].actions)


def _from_client(result: Connection, connections: Sequence[SeenConnection]) -> Iterator[SeenConnection]:
    plan = result.plan
    packet = delivered_packet(result.path.legs[-1])
    targets = set(result.endpoints) or {with_port(packet.destination, packet.port)}
    for each in connections:
        is_from_client = each.source in (*plan.client.ips, packet.source)
        if is_from_client and plan.request.src_port in (0, each.port) and each.target in targets:
            yield each


def _adds_to(plan: TracePlan, at_server: SeenConnection, at_client: SeenConnection | None) -> bool:
    """Return whether a server's socket shows more than the client. A success must be known to have taken this path."""
    if at_server.state in (State.UNACCEPTED, State.UNACKNOWLEDGED, State.ABANDONED):
        return True
    is_direct = at_server.target == plan.dialled and at_server.source in plan.client.ips
    is_new = at_client.state is not State.COMPLETED if at_client else is_direct
    return at_server.state is State.COMPLETED and is_new


def _may_be_other_server(result: Connection) -> bool:
    """Return whether a sidecar, or another host with the same address, may have accepted the connections."""
    has_proxy = any((hop.part, hop.effect) == (Part.PROXY, Effect.NOT_READ) for hop in result.path.hops)
    return has_proxy or result.diagnosis.reaches_other_host


def _next_successes(
    model: Model,
    result: Connection,
    own: Traffic,
    successes: Sequence[SeenConnection],
    longest: float,
    cancel: Cancel | None,
) -> list[SeenConnection]:
    """Wait for a client that keeps connecting, and return the successes that began after ``own`` was read.

    The close of a connection does not date its start. There are none if the wait would exceed ``longest`` seconds.
    """
    seconds = pace(successes) + 1
    is_complete = own.has_all_open(list(_to_target(result, own.connections)))
    if not (model.cluster.live and is_complete and successes[0].age <= seconds <= longest):
        return []
    (cancel or Cancel()).wait(seconds)
    known = {each.port for each in _to_target(result, own.connections)}
    again = _to_target(result, outgoing_traffic(model, result.plan.client, is_again=True).connections)
    new = recent_successes([each for each in again if each.port not in known])
    # The first reading has only a sample of those that had already ended. Ages are rounded down.
    return [each for each in new if each.age + 1 <= seconds]


def in_other_family(result: Connection, own: Traffic) -> list[SeenConnection]:
    """Return the connections of a client to the same destination and port, by its address of the other IP family."""
    plan = result.plan
    address, port = split_port(plan.dialled)
    others = [each for each in own.connections if (":" in host_of(each.target)) != (":" in address)]
    # A destination that was given as an address has only that one.
    end = read_or(None, find_endpoint, result.leg.model.cluster, plan.service.key, "") if others else None
    targets = {with_port(ip, port) for ip in (end.ips if end else ())}
    return [each for each in others if each.protocol == plan.packet.protocol and each.target in targets]


def _failure_title(plan: TracePlan, target: str, failure: Failure) -> str:
    return tr(FAILED_CONNECTIONS, source=plan.client.display_key, target=target, text=failure.text)


def _success_hop(result: Connection, successes: Sequence[SeenConnection]) -> Hop:
    client = result.plan.client.display_key
    age = successes[0].age
    fault = ConnectionWorked(client, result.plan.dialled, age)
    return Hop.of(Part.TRAFFIC, client, fault, tr("a connection worked {age} s ago", age=age), Basis.OBSERVED)


def _failure_hop(result: Connection, failure: Failure, seen: Sequence[SeenConnection]) -> Hop:
    """Return the hop of failed connections. A doubt about their path is their likely cause, and keeps its advice."""
    plan = result.plan
    client = plan.client.display_key
    title = _failure_title(plan, plan.dialled, failure)
    needs_packets = failure.state in (State.UNANSWERED, State.UNACKNOWLEDGED, State.ABANDONED)
    is_saved = not result.leg.model.cluster.live
    advice = tr(
        _FOLLOW_LIVE if needs_packets and is_saved else _ADVICE.get(failure.state, _FOLLOW),
        source=plan.client.key,
        address=host_of(plan.dialled),
        protocol=str(plan.packet.protocol),
        port=plan.dialled.rpartition(":")[2],
    )
    finding = Finding.of(
        FailingTraffic(
            failure.state, failure.effect, title, advice, len(failure.connections), failure.connections[0].age
        ),
        AfterSyn(failure.state not in (State.UNANSWERED, State.REFUSED)),
    )
    hop = Hop.of(Part.TRAFFIC, client, finding, failure.text, Basis.OBSERVED)
    predicted = predicted_hop(result)
    causes = tuple(_backend_causes(result, failure))
    if not predicted.passes:
        likely = (replace(predicted.statement, verdict=None), *predicted.causes)
        return replace(hop, causes=(*likely, *causes), next_steps=(*predicted.next_steps, *hop.next_steps))
    if failure.state in (State.UNACCEPTED, State.STREAMING):
        return replace(hop, causes=causes)
    may_have_ended = failure.effect is Effect.MAY_STOP and in_state(seen, State.OPEN, State.WAITING)
    unknown = result.diagnosis.find(UnresolvedNextHop) or Finding.of(
        MayHaveEnded() if may_have_ended else NoCause()
    )
    again = NextStep(tr("A repair shows only after the next attempt. To make one, use --probe."))
    steps = (*hop.next_steps, again) if result.offers_probe and hop.is_loss else hop.next_steps
    return replace(hop, causes=(*causes, unknown), next_steps=steps)


def _backend_causes(result: Connection, failure: Failure) -> Iterator[Finding]:
    """Yield where the failed connections to a Service have gone, unless that is to all of its endpoints."""
    endpoints = set(result.leg.service_endpoints)
    backends = {each.backend for each in failure.connections} - {""}
    if not endpoints or result.plan.proxied or backends in (set(), endpoints):
        return
    if result.plan.dialled in backends:
        text = N_("They began before the Service had a load balancer, and are not translated.")
    elif backends <= endpoints:
        text = N_("They went to {endpoints}.")
    else:
        text = N_("They go to {endpoints}, which OVN no longer selects.")
        backends -= endpoints
    yield Finding.of(FailedBackends(tr(text, endpoints=_names(result, backends)), sorted(backends)))


def _names(result: Connection, backends: Iterable[str]) -> str:
    paths = result.endpoints
    return endpoint_names(
        {
            each: path.endpoint.pod if (path := paths.get(each)) and path.endpoint else ""
            for each in sorted(backends)
        }
    )
