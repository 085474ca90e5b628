"""Find a connection that the ACLs block although the policies allow it, or pass although a policy forbids it."""

from collections.abc import Collection, Iterator, Sequence
from itertools import islice, product
from operator import itemgetter
from typing import NamedTuple

from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.kinds.vpcs import Vpc
from ko_tui.backend.network.difference import Difference
from ko_tui.backend.network.harm.connections import (
    BLOCKED,
    USUAL_PORTS,
    Connection,
    PortNumber,
    address_end,
    between,
    to_each_address,
)
from ko_tui.backend.network.harm.ends import OUTSIDE
from ko_tui.backend.network.harm.matches import matcher, networks_in, ports_in
from ko_tui.backend.network.harm.search import Search
from ko_tui.backend.network.harm.services import blocked_service_harm
from ko_tui.backend.network.harm.simulation import Passage
from ko_tui.backend.network.policies.acls import DIRECTIONS, EGRESS, INGRESS, TrafficDirection
from ko_tui.backend.network.policies.written_rows.acls import acl_rows
from ko_tui.backend.network.policies.written_rows.differences import FilterScope, PolicyDifference, match_in
from ko_tui.backend.network.policies.written_rows.groups import GROUPS
from ko_tui.backend.network.policies.written_rows.infrastructure import FILTERING_GROUPS, SWITCHES
from ko_tui.backend.network.policies.written_rows.targets import PORTS
from ko_tui.backend.network.ports.row_differences import PortDifference
from ko_tui.ovn.addresses import in_networks, split_addresses
from ko_tui.ovn.packet import Protocol
from ko_tui.texts.i18n import N_

MAX_PODS = 3  # of those that a difference concerns
MAX_CANDIDATES = 200  # from which those are chosen
MAX_PEERS = 24
MAX_PORTS = 24
_PASSES = N_("{connection} passes, although {kind} {name} forbids it")
_BOTH_DIRECTIONS = frozenset(direction.acl_direction for direction in DIRECTIONS)


class _Question(NamedTuple):
    """A difference, and the ``matches`` of its own ACLs. Only the packets of these can show it, if it has any."""

    difference: Difference
    scope: FilterScope
    matches: Sequence[str]


def filter_harm(search: Search, difference: Difference) -> Iterator[str]:
    """Yield the connections of the pods that a difference concerns which get the wrong verdict."""
    scope = difference.scope if isinstance(difference, PolicyDifference) else FilterScope(_BOTH_DIRECTIONS)
    acls = (difference.expected, difference.actual) if difference.table == "ACL" else ()
    question = _Question(difference, scope, [match_in(acl) for acl in acls if acl])
    for pod in _pods(search, question):
        judged: set[object] = set()  # the rules treat the connections of one kind alike
        for connection, kind in _connections(search, question, pod):
            if kind not in judged and (harm := _judge(search, connection, pod, scope)) is not None:
                judged.add(kind)
                yield from filter(None, [harm])
        if question.matches and EGRESS.acl_direction in scope.directions:
            tests = [matcher(match, search.flows.members, pod.lsp) for match in question.matches]
            yield from blocked_service_harm(search, pod, tests)


def _concerned(search: Search, question: _Question) -> Iterator[Endpoint]:
    """Yield the NICs whose ACLs differ."""
    difference, scope, _ = question
    ends = search.ends
    if isinstance(difference, PortDifference) and difference.nic.kind == "node":
        return ends.on_node(difference.nic.node)
    if scope.peer and scope.members is None:
        return (nic for nic in ends.everywhere() if nic.security_groups)
    return ends.of_pods(sorted(scope.members or ()) if scope.peer else difference.affected)


def _pods(search: Search, question: _Question) -> list[Endpoint]:
    """Return a few of these NICs: those that the matches name, and ones with different policies."""
    model = search.model
    networks = networks_in(question.matches, search.flows.members)[:MAX_PEERS]
    ports = {name for match in question.matches for name in match.split('"')[1::2]}
    distinct: dict[object, tuple[tuple[bool, int, bool, int], Endpoint]] = {}
    for nic in search.ends.working(_candidates(search, question, networks, ports)):
        groups = frozenset(model.lookup(FILTERING_GROUPS, model.uuid_of(PORTS, nic.lsp)))
        named = tuple(any(in_networks(ip, network) for ip in nic.ips) for network in networks)
        rank = nic.lsp in ports, sum(named), _needs_node_acl(search, question, nic), len(groups)
        distinct.setdefault((rank, named, groups, nic.switch), (rank, nic))
    return [nic for _, nic in sorted(distinct.values(), key=itemgetter(0), reverse=True)[:MAX_PODS]]


def _needs_node_acl(search: Search, question: _Question, nic: Endpoint) -> bool:
    """The ACLs of a node are exceptions from NetworkPolicies, so only a pod that one isolates can show their loss."""
    if question.difference.owner.kind != "Node":
        return False
    return any(map(search.filter_of(nic).is_isolated, question.scope.directions))


def _candidates(
    search: Search, question: _Question, networks: Sequence[str], ports: Collection[str]
) -> Iterator[Endpoint]:
    """Yield the first concerned NICs, and those with one of some ports or with an address in some networks."""
    ends = search.ends
    nics = _concerned(search, question)
    first = list(islice(nics, MAX_CANDIDATES))
    yield from first
    if ports:
        yield from (nic for nic in nics if nic.lsp in ports)
    for nic, cidr in product(first[:1], networks):
        within = ends.within(ends.vpc_of(nic), cidr)
        yield from (end for end in within if end.pod_key in question.difference.affected)


def _connections(search: Search, question: _Question, pod: Endpoint) -> Iterator[tuple[Connection, object]]:
    """Yield connections of a pod that a difference can change, each with a value for the ACLs that it meets."""
    members = search.flows.members
    written = _written_matches(search, pod)
    matches = [*question.matches, *search.filter_of(pod).matches(), *written]
    peers = _peers(search, question, pod, matches)
    ports = (*ports_in(question.matches), *USUAL_PORTS, *ports_in(matches))
    pairs = [(peer, port) for peer in peers for port in _ports_with(search, peer, ports)]
    for direction in DIRECTIONS:
        if not _applies(question, pod, direction):
            continue
        own, tests = (
            [matcher(match, members, pod.lsp, direction.port_field) for match in each]
            for each in (question.matches, written)
        )
        for each in (each for pair in pairs for each in _with_peer(search, pod, direction, *pair)):
            search.considered += 1
            is_concerned = _has_peer(each, question.scope) and (not own or any(test(each) for test in own))
            if is_concerned and (expected := search.deciding_acls(each)) is not None:
                yield (
                    each,
                    (direction, *(test(each) for test in tests), *(entry.acl for _, entry in expected)),
                )


def _ports_with(search: Search, peer: Endpoint, ports: Sequence[PortNumber]) -> list[PortNumber]:
    """Return some ports, and those that the policies of a peer name: it may accept no others."""
    of_peer = ports_in(search.filter_of(peer).matches()) if peer.namespace else []
    return list(dict.fromkeys((*list(dict.fromkeys(ports))[:MAX_PORTS], *of_peer[:MAX_PORTS])))


def _applies(question: _Question, pod: Endpoint, direction: TrafficDirection) -> bool:
    """The ACLs of a switch also meet the packets of the other direction, at the port to its router."""
    return direction.acl_direction in question.scope.directions or question.difference.row == pod.switch


def _has_peer(connection: Connection, scope: FilterScope) -> bool:
    return not scope.peer or any(
        in_networks(each, scope.peer) for each in (connection.source, connection.address)
    )


def _written_matches(search: Search, pod: Endpoint) -> list[str]:
    """Return the matches of the ACLs that apply to a NIC now."""
    model = search.model
    groups = model.lookup(FILTERING_GROUPS, model.uuid_of(PORTS, pod.lsp))
    parents = (
        *(model.row(GROUPS, uuid, ("acls",)) for uuid in groups),
        model.named(SWITCHES, pod.switch, ("acls",)),
    )
    return list(dict.fromkeys(acl["match"] for parent in parents for acl in acl_rows(model, parent)))


def _peers(search: Search, question: _Question, pod: Endpoint, matches: Sequence[str]) -> list[Endpoint]:
    """Return the other ends: those that the rules name, and some that they may not."""
    ends = search.ends
    vpc = ends.vpc_of(pod)
    scope = question.scope
    if scope.peer:
        named = [end for end in ends.within(vpc, scope.peer) if end.lsp != pod.lsp]
        return named + [end for end in ends.sample(vpc, pod.switch) if "/" in scope.peer]
    networks = [*scope.examples, *networks_in(matches, search.flows.members)]
    found = (end for network in networks[:MAX_CANDIDATES] for end in ends.within(vpc, network))
    named = list(islice(dict.fromkeys(found), MAX_PEERS))
    own_node = [end for end in ends.working(ends.node(pod.node)) if ends.vpc_of(end) == vpc]
    gateways = map(address_end, split_addresses(pod.gateway))
    others = (*named, *ends.sample(vpc, pod.switch), *own_node, *OUTSIDE, *gateways)
    return [end for end in dict.fromkeys(others) if end.lsp != pod.lsp]


def _with_peer(
    search: Search, pod: Endpoint, direction: TrafficDirection, peer: Endpoint, port: PortNumber
) -> Iterator[Connection]:
    if peer.name in split_addresses(pod.gateway):
        if direction is not INGRESS and port[0] is Protocol.ICMP:
            yield from between(pod, peer, port)
    elif direction is not INGRESS:
        if peer.kind != "address" or _has_way_out(search, pod):
            yield from to_each_address(pod, peer, port)
    elif peer.kind != "address":  # a node also sends from its InternalIP
        yield from (each.reversed for each in to_each_address(pod, peer, port))
    elif _has_way_out(search, pod):
        for link in search.flows.links(pod.switch)[:1]:  # as it enters the pod's switch
            mac = next(iter(search.flows.router_addresses(link)), "02:00:00:00:00:01")
            yield from between(replace(peer, lsp=link.name, switch=pod.switch, mac=mac), pod, port)


def _has_way_out(search: Search, pod: Endpoint) -> bool:
    """Return whether the objects connect the subnet of a pod to networks outside the cluster."""
    name = search.ends.vpc_of(pod)
    vpc = search.model.object(Vpc, name)
    subnet = search.model.object(Subnet, pod.switch)
    is_connected = vpc is not None and bool(vpc.spec.static_routes or vpc.spec.policy_routes)
    return name == search.model.flags.cluster_router or is_connected or bool(subnet and subnet.spec.vlan)


def _judge(search: Search, connection: Connection, pod: Endpoint, scope: FilterScope) -> str | None:
    """Return the harm at a pod's ACLs; "" if they are right; None if something else decides about the connection."""
    drops = [(end, acl) for end, acl in search.deciding_acls(connection) or () if acl.drops]
    own = [acl for end, acl in drops if end.switch == pod.switch and end.lsp in (pod.lsp, pod.switch)]
    # While any NetworkPolicy exists, a pod and its node may reach each other despite other rules.
    has_own_node = any(
        end.kind == "node" and end.name == pod.node for end in (connection.sender, connection.receiver)
    )
    if len(own) < len(drops) or (own and has_own_node):
        return None
    passage, *_ = search.flows.send(connection)
    if passage.is_unknown:
        return None
    if _arrives(passage):
        return connection.shows(_PASSES, kind=own[0].owner.kind, name=own[0].owner.path) if own else ""
    if passage.filtered_on != pod.switch or passage.filter_direction not in scope.directions:
        return None
    return "" if own else connection.shows(BLOCKED)


def _arrives(passage: Passage) -> bool:
    receiver = passage.connection.receiver
    if receiver.kind == "address":
        return bool(passage.exits) or passage.is_answered
    return passage.reaches(receiver)
