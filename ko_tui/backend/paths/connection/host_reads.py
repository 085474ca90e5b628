"""Read the paths of a connection through the kernels, OpenFlow and the tunnels."""

from collections.abc import Iterator, Sequence
from functools import partial

from msgspec.structs import replace

from ko_tui.backend.access.cluster.background import background_work, is_background_work
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.guard.modes import STRICT
from ko_tui.backend.model.checks import with_dependencies
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.facts.nodes import bridge
from ko_tui.backend.model.facts.ports import known_receiver
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.flows.groups import node_groups
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.names.lookup import pods_of
from ko_tui.backend.model.slow_reads import SlowRead
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.nodes.pinger import Isolated, PodUnreached
from ko_tui.backend.network.ports.subject import Nic, needs_port
from ko_tui.backend.network.services.endpoints import backend_pods
from ko_tui.backend.paths.connection.crashed_checks import trace_check
from ko_tui.backend.paths.connection.data import Path, ServiceEndpoint
from ko_tui.backend.paths.connection.host_path import path_of_walk
from ko_tui.backend.paths.connection.hosts import stack_reads
from ko_tui.backend.paths.connection.judge import worst_path
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.connection.service import CHECK_ONE_ENDPOINT
from ko_tui.backend.paths.connection.switches import check_switches, unconfirmed_by_openflow
from ko_tui.backend.paths.connection.tunnels import tunnel_port
from ko_tui.backend.paths.connection.walk import Walk
from ko_tui.backend.paths.diagnosis.subject_rules import packet_path
from ko_tui.backend.paths.faults import BetweenNodes, HopRow, PathUnread
from ko_tui.backend.paths.hops import Hop, NextStep
from ko_tui.backend.paths.trace.model import Leg, TracePlan
from ko_tui.backend.paths.trace.recorded import has_stacks, has_whole_path
from ko_tui.ovn.effects import Part
from ko_tui.ovn.packet import host_of
from ko_tui.texts.i18n import N_

_TUNNEL_PROBLEMS = (Isolated, PodUnreached)
MAX_ENDPOINTS = 20  # that are followed to their sockets; those on one node share their execs


class HairpinUnread(PathUnread, frozen=True):
    title = N_("The pods' kernels are not read for a packet that a NAT gateway sends back into its VPC.")


class EndpointsUnread(PathUnread, frozen=True):
    title = N_("The kernels of only {count} endpoints are read.")
    advice = CHECK_ONE_ENDPOINT
    count: int


def can_read_path(cluster: Cluster, plan: TracePlan) -> bool:
    """Return whether kernels can be read, and the packet is the usual first one of a connection."""
    if not cluster.live:
        return has_whole_path(cluster, plan) or (has_stacks(cluster) and plan.is_from_socket)
    return cluster.options.mode != STRICT and plan.is_from_socket


def plan_reads(cluster: Cluster, plan: TracePlan) -> list[SlowRead]:
    """Return all that the checks and the walks read inside the ends of a connection. It requests their objects."""
    if not can_read_path(cluster, plan):
        return []
    target = plan.service if plan.service.kind == "service" else plan.destination
    receiver = None if plan.request.backend else target
    model = current_model(cluster)
    return list(connection_reads(model, plan.source, receiver, plan.packet.family, plan.packet.protocol))


def connection_reads(
    model: Model, source: Endpoint, target: Endpoint | None, family: int, protocol: str
) -> Iterator[SlowRead]:
    """Yield the reads on the hosts whose arguments follow from the Kubernetes objects, without a database."""
    receivers = read_or((), receivers_of, model, target) if target else ()
    if len(receivers) > 1 and source.lsp and model.flags.enable_lb is not False and not is_background_work():
        yield SlowRead(partial(node_groups, model.cluster, source.node, None))
    for end in (source, *receivers):
        yield from stack_reads(model, [end], family, protocol)
        if needs_port(end):
            yield from (
                read for each in with_dependencies(model, [Nic.of(end)]) for read in each.slow_reads(model)
            )


def receivers_of(model: Model, target: Endpoint) -> Sequence[Endpoint]:
    """Return the target, or the endpoints of a Service if all of them will be followed. Raises KoError."""
    if target.kind != "service":
        return [target]
    backends = backend_pods(model.cluster, target)
    keys = set(backends.values())
    nics = pods_of(model.cluster, target.namespace) if len(keys) <= MAX_ENDPOINTS else ()
    return [nic for nic in nics if nic.pod_key in keys and not backends.keys().isdisjoint(nic.ips)]


@trace_check
@background_work()  # sends no ARP request
def walk_hosts(cluster: Cluster, logical: Connection) -> Connection:
    """Return a connection whose paths were read on the hosts. ``logical`` has those from the databases alone."""
    if len(logical.path.legs) > 1:
        return logical.showing(logical.path.followed_by(Hop.of(Part.ROUTE, "", HairpinUnread())))
    predicted = replace(logical.leg, model=current_model(cluster))
    first = _first_walk(logical, predicted)
    path = path_of_walk(first, logical.path, predicted)
    if logical.path.end.is_loss and path.end.statement == logical.path.end.statement:
        doubt = None if path.ends_in_reply else unconfirmed_by_openflow(cluster, predicted)
        paths = logical.showing(path).paths
        return replace(
            logical, paths=tuple(each.followed_by_openflow(doubt) if doubt else each for each in paths)
        )
    endpoints = () if logical.plan.request.backend else first.record.endpoints
    others = [endpoint for endpoint in endpoints if endpoint != first.record.endpoint]
    walks = [first, *(Walk(predicted, endpoint).run() for endpoint in others[: MAX_ENDPOINTS - 1])]
    result = _from_walks(logical, predicted, check_switches(cluster, walks), others[MAX_ENDPOINTS - 1 :])
    end = result.path.end
    if note := read_or(None, loss_between_nodes, end.statement.fault, result):
        advised = result.path.explaining_end(next_steps=(NextStep.of(note),))
        return result.showing(advised).noting(note)
    return result


def _first_walk(logical: Connection, predicted: Leg) -> Walk:
    plan = predicted.plan
    shown = predicted.traced.last_address()
    if not (logical.path.end.is_loss or plan.request.backend):
        addresses = list(dict.fromkeys((shown, *map(host_of, predicted.service_endpoints))))[:MAX_ENDPOINTS]
        receivers = (known_receiver(predicted.model, plan.service, address) for address in addresses)
        ends = (plan.client, plan.source, *receivers)
        predicted.model.read_ahead(
            stack_reads(predicted.model, ends, plan.packet.family, plan.packet.protocol)
        )
    return Walk(predicted, plan.lb_dst or shown).run()


def _from_walks(
    logical: Connection, predicted: Leg, walks: Sequence[Walk], unread: Sequence[str]
) -> Connection:
    """Return the connection with a path for each walk, and for each ``unread`` endpoint."""
    known = logical.endpoints
    paths = {
        walk.record.endpoint: path_of_walk(walk, known.get(walk.record.endpoint, logical.path), predicted)
        for walk in walks
    }
    read = replace(logical, paths=tuple(paths.values()), shown=0)
    if len(walks) == 1:
        if walks[0].record.endpoints or not known:
            return read.showing(replace(read.path, endpoint=None))
        # It ends before an endpoint is selected.
        return replace(
            logical,
            paths=tuple(
                path
                if path.end.is_loss and not read.path.end.is_loss
                else replace(read.path, endpoint=path.endpoint)
                for path in logical.paths
            ),
        )
    worst = read.path if logical.is_pinned else worst_path(read)
    shown = next(address for address, path in paths.items() if path is worst)
    gap = Hop.of(Part.SOCKET, "", EndpointsUnread(len(walks)))
    paths |= {address: known.get(address, Path(worst.legs, ())).followed_by(gap) for address in unread}
    order = [address for address in known | paths if address in paths]
    named = (
        replace(
            paths[address], endpoint=known[address].endpoint if address in known else ServiceEndpoint(address)
        )
        for address in order
    )
    return replace(logical, paths=tuple(named), shown=order.index(shown))


def loss_between_nodes(problem: Fault, result: Connection) -> Finding | None:
    """Return a note on the only unread part of a path on which a pinger has a ``problem``. Raises UnreadError."""
    others = (
        fault
        for fault in (hop.statement.fault for hop in result.path.hops if not hop.passes)
        if not (fault.is_like(*_TUNNEL_PROBLEMS) or (type(fault) is HopRow and fault.part is Part.WIRE))
    )
    if not (problem.is_like(*_TUNNEL_PROBLEMS) and result.path.is_read) or any(others):
        return None
    examined = result.leg
    model = examined.model
    nodes = packet_path(examined.traced, model).tunnel_nodes
    if len(nodes) != 2:
        return None
    protocol, port = tunnel_port(model, nodes[0])
    near, far = (",".join(bridge(model, node).tunnel_addresses) for node in nodes)
    address = examined.traced.last_address()
    return Finding.of(BetweenNodes(protocol.upper(), port, near, far, examined.plan.source.key, address))
