"""A trace to a Service. A connection may be sent to any of its endpoints, so each of them is checked."""

from collections.abc import Collection, Sequence
from functools import partial

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint, by_address
from ko_tui.backend.access.progress import counted
from ko_tui.backend.access.source import Cancel, ExecCancelledError, RequestCancelledError
from ko_tui.backend.model.checks import check_subjects
from ko_tui.backend.model.facts.services import not_an_endpoint
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.names.lookup import nics_by_port_binding, pods_of
from ko_tui.backend.model.node_limit import NodeLimit
from ko_tui.backend.model.simulator import update_simulator
from ko_tui.backend.network.ports.subject import Nic, needs_port
from ko_tui.backend.network.services.endpoints import backend_pods
from ko_tui.backend.paths.connection.crashed_checks import trace_check
from ko_tui.backend.paths.connection.data import Path, ServiceEndpoint
from ko_tui.backend.paths.connection.endpoint_selection import selection_notes
from ko_tui.backend.paths.connection.explanation import why_not
from ko_tui.backend.paths.connection.logical_walk import walk_neighbours, walk_request, walk_to_endpoint
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.connection.reply import walk_reply
from ko_tui.backend.paths.diagnosis.flow_notes import EndpointNote
from ko_tui.backend.paths.diagnosis.service_rules import RequestedBackend
from ko_tui.backend.paths.faults import Composed
from ko_tui.backend.paths.hops import Hop, obstacle
from ko_tui.backend.paths.trace.model import Leg
from ko_tui.backend.paths.trace.plan import make_plan
from ko_tui.backend.paths.trace.quick import QuickTracer
from ko_tui.backend.paths.trace.run import trace_leg
from ko_tui.errors import KoError
from ko_tui.ovn.effects import Effect, Part
from ko_tui.ovn.packet import host_of
from ko_tui.texts.i18n import N_

CHECK_ONE_ENDPOINT = N_("To check one endpoint and its node, add --backend POD.")
MAX_NODES = 30  # of the endpoints, whose state is read; each takes four execs


class EndpointsNotTraced(Composed, frozen=True):
    key = "endpoints_not_traced"
    title = N_("OVN forwards it to one of {count} endpoints. The others could not be traced: {why}")
    packet_effect = Effect.NOT_READ
    count: int
    why: str
    advice: str


class NodesNotChecked(Fault, frozen=True):
    key = "nodes_not_checked"
    title = N_("{count} nodes of the endpoints were not checked.")
    advice = CHECK_ONE_ENDPOINT
    packet_effect = Effect.NOT_READ
    count: int
    nodes: Collection[str]


@trace_check
def walk_endpoints(cluster: Cluster, first: Connection, cancel: Cancel | None) -> Connection:
    """Return a connection to a Service with a path for each endpoint. ``first`` has the request to one of them.

    It shows an endpoint that does not respond, if there is one, and the sender itself only as a last resort. Raises
    UsageError for a requested endpoint that the Service does not have.
    """
    plan = first.plan
    endpoints = first.leg.service_endpoints
    if endpoints and plan.lb_dst and host_of(plan.lb_dst) not in map(host_of, endpoints):
        raise not_an_endpoint(plan.lb_dst, plan.destination, endpoints)
    if not endpoints or plan.lb_dst or (plan.proxied and plan.request.backend) or plan.request.ct:
        return first
    result = _to_all(cluster, first, cancel) if len(endpoints) > 1 else first
    return result.noting(*selection_notes(cluster, result, cancel))


def _to_all(cluster: Cluster, first: Connection, cancel: Cancel | None) -> Connection:
    nodes = NodeLimit(cluster, MAX_NODES)
    try:
        paths = _walk_all(cluster, first, nodes, cancel)
    except ExecCancelledError, RequestCancelledError:
        raise
    except KoError as error:
        fault = EndpointsNotTraced(len(first.leg.service_endpoints), error.what, error.next_step)
        return first.depending_on(Hop.of(Part.SERVICE, "", fault))
    ranks = {
        address: (not path.end.is_loss, path.end.passes, host_of(address) in first.plan.source.ips)
        for address, path in paths.items()
    }
    addresses = sorted(first.leg.service_endpoints, key=ranks.__getitem__)
    result = replace(first, paths=tuple(paths[address] for address in dict.fromkeys(addresses)))
    if nodes.left_out:
        unread = NodesNotChecked(len(nodes.left_out), nodes.left_out)
        result = result.depending_on(Hop.of(Part.NODE, first.plan.service.key, unread))
    traced = next(filter(first.leg.went_to, addresses), None)
    if traced and ranks[traced] == ranks[addresses[0]]:
        return _showing(result, traced, first.path, cancel)
    return _showing(result, addresses[0], _request_to(cluster, first, addresses[0], cancel), cancel)


@trace_check
def show_endpoint(
    cluster: Cluster, result: Connection, endpoint: str, *, cancel: Cancel | None = None
) -> Connection:
    """Return the result of :func:`walk_endpoints` with the stages to another ``ADDRESS:PORT``."""
    request = _request_to(cluster, result, endpoint, cancel)
    if endpoint not in result.endpoints:  # only a kernel balances to it
        return Connection((request,), is_pinned=True)
    return replace(_showing(result, endpoint, request, cancel), is_pinned=True)


def _showing(result: Connection, endpoint: str, request: Path, cancel: Cancel | None) -> Connection:
    """Return a connection in which the path to an endpoint has the explained stages of ``request``."""
    quick = result.endpoints[endpoint]
    path = replace(quick, legs=request.legs)
    if not request.end.passes or not obstacle(quick.request):
        path = replace(path, request=request.request, entry=request.entry)
    if path.ends_in_reply:
        path = walk_reply(
            replace(path, reply=()), partial(trace_leg, path.legs[0].model.cluster, cancel=cancel)
        )
        path = replace(path, reply=path.reply or quick.reply)
    shown = list(result.endpoints).index(endpoint)
    return replace(result, shown=shown).showing(replace(path, brief=why_not(quick), next_steps=None))


class ShownEndpoint(EndpointNote, frozen=True):
    key = "shown_endpoint"
    title = N_("The trace shows endpoint {endpoint}.")
    endpoint: str


def _request_to(cluster: Cluster, result: Connection, endpoint: str, cancel: Cancel | None) -> Path:
    """Trace the request to one endpoint in detail. Its plan keeps the request as it was."""
    request = result.plan.request
    plan = replace(make_plan(cluster, replace(request, backend=endpoint)), through_balancer=True)
    path = walk_request(plan, partial(trace_leg, cluster, cancel=cancel))
    leg = path.legs[0]
    note = Finding.of(ShownEndpoint(endpoint))
    leg = replace(leg, plan=replace(leg.plan, request=request), notes=(note, *notes_for_any_endpoint(leg)))
    return replace(path, legs=(leg, *path.legs[1:]))


def notes_for_any_endpoint(leg: Leg) -> tuple[Finding, ...]:
    """Return the notes of a leg without those on how its endpoint was chosen."""
    return tuple(note for note in leg.notes if not isinstance(note.fault, RequestedBackend | EndpointNote))


def _walk_all(
    cluster: Cluster, first: Connection, nodes: NodeLimit, cancel: Cancel | None
) -> dict[str, Path]:
    """Simulate a connection to each endpoint. Only the ``nodes`` within the limit are read. Raises KoError."""
    if error := update_simulator(cluster, cancel):
        raise error
    plan = make_plan(cluster, first.plan.request) if first.leg.balanced else first.plan
    endpoints = sorted(first.leg.service_endpoints)
    known = {pod.key: pod for pod in _known_pods(cluster, plan.service, endpoints)}
    owners = by_address(known.values()) | by_address(
        pod for pod in known.values() if pod.vpc == plan.source.vpc
    )
    pods = {host: owners[host][0] for host in map(host_of, endpoints) if len(owners.get(host, ())) == 1}
    names = {host: pod.key for host, pod in pods.items()} | dict(backend_pods(cluster, plan.service))
    nodes.require((*first.leg.flows.nodes, plan.source.node))
    nodes.admit(pod.node for pod in pods.values())
    nodes.enter([plan.source])
    nodes.enter(pods.values())
    paths = {}
    with nodes.applied():
        check_subjects(nodes.model, map(Nic.of, filter(needs_port, pods.values())))  # in parallel
        for address in counted(endpoints, N_("{done:,} of {count:,} endpoints traced")):
            trace = QuickTracer(cluster, cancel).trace
            is_traced = first.leg.went_to(address) and first.path.end.passes
            path = first.path if is_traced else walk_to_endpoint(plan, address, trace, first.path)
            endpoint = ServiceEndpoint(address, names.get(host_of(address), ""))
            paths[address] = replace(
                walk_neighbours(walk_reply(path, trace, known)), endpoint=endpoint, reply_leg=None
            )
    return paths


def _known_pods(cluster: Cluster, service: Endpoint, backends: Sequence[str]) -> list[Endpoint]:
    """Return endpoints that include the pods behind a Service. Of other namespaces, only those pods are read."""
    if cluster.known_inventory() is None:
        pods = pods_of(cluster, service.namespace)
        elsewhere = set(map(host_of, backends)).difference(ip for pod in pods for ip in pod.ips)
        return [*pods, *nics_by_port_binding(cluster, elsewhere)]
    return list(cluster.inventory().endpoints)
