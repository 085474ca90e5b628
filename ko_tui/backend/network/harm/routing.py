"""Find a connection that ports, routes or router policies lose, misdirect, or pass against the objects."""

from collections.abc import Iterable, Iterator, Sequence
from itertools import chain, islice, product

from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import Endpoint, service_endpoint
from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.kinds.vpcs import Vpc
from ko_tui.backend.network.difference import Difference
from ko_tui.backend.network.harm.connections import (
    LOST,
    USUAL_PORTS,
    Connection,
    address_end,
    between,
    to_each_address,
)
from ko_tui.backend.network.harm.ends import OUTSIDE, PER_SWITCH
from ko_tui.backend.network.harm.matches import Members, matcher, networks_in, ports_in
from ko_tui.backend.network.harm.routes import Way, intended_way
from ko_tui.backend.network.harm.search import Search
from ko_tui.backend.network.harm.simulation import Passage
from ko_tui.backend.network.ports.row_differences import PortDifference
from ko_tui.backend.network.subnets.rows.differences import RoutingDifference
from ko_tui.backend.network.subnets.rows.keys import router_of
from ko_tui.backend.network.writers.topology_rows import POLICY, ROUTE, ROUTER_PORT, route_match
from ko_tui.ovn.addresses import in_networks, networks_overlap, split_addresses
from ko_tui.ovn.packet import PORT_PROTOCOLS, Protocol
from ko_tui.texts.i18n import N_

_PASSES = N_("{connection} passes, although a router policy of its Vpc forbids it")
_OTHER_HOP = N_("{connection} is sent to {actual}, not to {expected}")
_OTHER_NETWORK = N_("{connection} leaves on another VLAN or physical network")
_FORGED = N_("{connection} passes with the source address {address}, although port security forbids it")
_PHYSICAL_COLUMNS = ("tag", "options:network_name")
_PING = Protocol.ICMP, 0
MAX_ENDS = 12  # that a match or the routes of a Vpc name


def port_harm(search: Search, difference: PortDifference) -> Iterator[str]:
    """Yield the wrong ways of the packets from and to a NIC or a node's join port."""
    nic = difference.nic
    if nic.kind != "node" and nic.phase != "Running":
        return
    peers = [end for end in search.ends.sample(search.ends.vpc_of(nic), nic.switch) if end.lsp != nic.lsp]
    connections = [*_to_gateway(nic), *_pairs([nic], [*peers, *OUTSIDE]), *_pairs(peers, [nic])]
    if nic.kind == "node":  # it forwards the packets of other hosts
        pods = list(islice(search.ends.on_node(nic.node), PER_SWITCH))
        forwarded = (replace(each, source=host.name) for host in OUTSIDE for each in _pairs([nic], pods))
        connections += (*_pairs(pods, OUTSIDE), *(each for each in forwarded if _has_one_family(each)))
    yield from _wrong_ways(search, connections)


def _has_one_family(connection: Connection) -> bool:
    return (":" in connection.source) == (connection.family == 6)


def gateway_harm(search: Search, difference: PortDifference) -> Iterator[str]:
    """Yield the wrong ways of the packets that the port groups of a pod should lead out of OVN."""
    nic = difference.nic
    if nic.phase == "Running" and search.flows.is_working(nic):
        yield from _wrong_ways(search, _pairs([nic], [*OUTSIDE, *_proxied_services(search, nic)]))


def forgery_harm(search: Search, difference: PortDifference) -> Iterator[str]:
    """Yield the packets with a foreign source address that a pod with port security can send."""
    nic = difference.nic
    peers = search.ends.sample(search.ends.vpc_of(nic), nic.switch) if nic.phase == "Running" else []
    allowed = split_addresses(difference.expected.replace(" ", ","))
    listed = split_addresses(difference.actual.replace(" ", ","))
    owners = [end for address in listed for end in search.ends.within(search.ends.vpc_of(nic), address)]
    for connection, other in product((*_pairs([nic], peers), *_to_gateway(nic)), (*owners, *peers, *OUTSIDE)):
        source = other.subnet_ip(connection.family)
        if source not in ("", connection.address, *allowed):
            for passage in search.unfiltered(replace(connection, source=source)):
                if passage.exits:
                    yield connection.shows(_FORGED, address=source)


def link_harm(search: Search, difference: Difference, vpc: str, networks: str) -> Iterator[str]:
    """Yield the wrong ways through a router or, with ``networks``, through its link to these."""
    for connection in _link_connections(search, vpc, networks, _linked_ends(search, difference, networks)):
        way = intended_way(search, connection)
        hops = list(way.next_hops if way else ())
        if not hops or (way and way.is_peered):
            hops.append(connection.address)
        if not networks or any(in_networks(place, networks) for place in (connection.source, *hops)):
            yield from _wrong_ways(search, [connection])
            yield from _wrong_network(search, connection, difference)


def _linked_ends(search: Search, difference: Difference, networks: str) -> list[Endpoint]:
    """Return a few ends of the Subnet that has a difference, or else of those with some networks."""
    subnets = search.model.objects(Subnet)
    switches = [item.name for item in subnets if networks_overlap(item.spec.cidr_block, networks)]
    if difference.owner.kind == "Subnet":
        switches = [difference.owner.name]
    return [end for name in switches for end in _some(search, search.ends.on_switch(name))]


def _link_connections(
    search: Search, vpc: str, networks: str, members: Sequence[Endpoint]
) -> Iterator[Connection]:
    ends = search.ends
    users = (item.name for item in search.model.objects(Vpc) if _routes_to(item, networks))
    others = [end for name in dict.fromkeys((*_with_peers(search, vpc), *users)) for end in ends.sample(name)]
    linked = members if networks else others
    return chain(
        chain.from_iterable(map(_to_gateway, linked)),
        _pairs(members, [*members, *others, *OUTSIDE]),
        _pairs(others, linked),
        (each for end in others for each in _pairs([end], _routed_ends(search, ends.vpc_of(end)))),
    )


def _some(search: Search, ends: Sequence[Endpoint]) -> Sequence[Endpoint]:
    """Return a few working ends or, if the switch has none, any."""
    return list(islice(search.ends.working(ends), PER_SWITCH)) or ends[:PER_SWITCH]


def _routes_to(vpc: Vpc, networks: str) -> bool:
    hops = [route.next_hop for route in vpc.spec.static_routes]
    hops += (route.next_hop for route in vpc.spec.policy_routes)
    return any(in_networks(hop, networks) for listed in hops for hop in split_addresses(listed))


def _routed_ends(search: Search, name: str) -> list[Endpoint]:
    """Return the ends behind the static routes of a Vpc, also those in its peers."""
    vpc = search.model.object(Vpc, name)
    prefixes = [route.cidr for route in vpc.spec.static_routes] if vpc else []
    return [*OUTSIDE, *_ends_in(search, name, prefixes)]


def _with_peers(search: Search, name: str) -> list[str]:
    vpc = search.model.object(Vpc, name)
    return [name, *(peering.remote_vpc for peering in (vpc.spec.vpc_peerings if vpc else ()))]


def _ends_in(search: Search, name: str, networks: Iterable[str]) -> list[Endpoint]:
    vpcs = _with_peers(search, name)
    found = (end for network in networks for each in vpcs for end in search.ends.within(each, network))
    return list(dict.fromkeys(found))[:MAX_ENDS]


def _wrong_network(search: Search, connection: Connection, difference: Difference) -> Iterator[str]:
    if difference.column in _PHYSICAL_COLUMNS:
        exits = (each for passage in search.unfiltered(connection) for each in passage.exits)
        ports = (each.port for each in exits if each.port.name == difference.row)
        if any(search.flows.setting(port, difference.column) != difference.expected for port in ports):
            yield connection.shows(_OTHER_NETWORK)


def rule_harm(search: Search, difference: RoutingDifference) -> Iterator[str]:
    """Yield the wrong ways of the packets that a missing or altered route, policy or set is for."""

    def members(name: str) -> Sequence[str]:
        return difference.sets[name] if name in difference.sets else search.flows.members(name)

    pods = list(islice(search.ends.working(search.ends.of_pods(difference.affected)), PER_SWITCH))
    addresses = f"{difference.actual},{difference.expected}" if difference.table == "Address_Set" else ""
    if difference.match:
        yield from _matching_harm(search, difference.router, difference.match, members, pods)
    senders = _ends_in(search, difference.router, addresses.split(",")) if difference.match else pods
    yield from _wrong_ways(search, _pairs(senders, _routed_ends(search, difference.router)))


def extra_row_harm(search: Search, difference: Difference) -> Iterator[str]:
    """Yield the wrong ways of the packets that a route, policy or router port applies to, which no object needs."""
    row = search.model.row(difference.table, difference.uuid)
    if row is None:
        return
    matches = []
    if difference.table == POLICY:
        matches = [row["match"]]
    elif difference.table == ROUTE:
        matches = [route_match(row["ip_prefix"], row["policy"])[1]]
    elif difference.table == ROUTER_PORT:
        matches = [route_match(network, None)[1] for network in row["networks"]]
    for match in matches:
        yield from _matching_harm(search, router_of(search.model, row["_uuid"]), match, search.flows.members)


def _matching_harm(
    search: Search, vpc: str, match: str, members: Members, pods: Sequence[Endpoint] = ()
) -> Iterator[str]:
    named = _ends_in(search, vpc, networks_in([match], members))
    sample = search.ends.sample(vpc)
    entering = (item.name for item in search.model.objects(Subnet) if f'"{vpc}-{item.name}"' in match)
    on_ports = (end for name in entering for end in _some(search, search.ends.on_switch(name)))
    of_peers = (end for name in _with_peers(search, vpc)[1:] for end in search.ends.sample(name))
    senders = [end for end in (*pods, *named, *on_ports, *sample, *of_peers) if end.lsp]
    names_protocol = any(word in match for word in ("tcp", "udp", "sctp", "icmp", "ip.proto"))
    ports = dict.fromkeys((*ports_in([match]), *USUAL_PORTS)) if names_protocol else USUAL_PORTS[:1]
    for sender in dict.fromkeys(senders):
        matches = matcher(match, members, f"{vpc}-{sender.switch}")
        receivers = dict.fromkeys(
            (*named, *_routed_ends(search, vpc), *sample, *_proxied_services(search, sender))
        )
        remote = (end for end in receivers if end.switch != sender.switch)
        for receiver, port in product(_receivers_of(sender, remote), ports):
            candidates = list(to_each_address(sender, receiver, port))
            search.considered += len(candidates)
            routed = (each for each in filter(matches, candidates) if _enters(search, each, vpc))
            yield from _wrong_ways(search, routed)


def _enters(search: Search, connection: Connection, vpc: str) -> bool:
    """Return whether the flows take a packet to the router of a Vpc."""
    return any(vpc in passage.routers for passage in search.flows.send(connection))


def _proxied_services(search: Search, sender: Endpoint) -> list[Endpoint]:
    """Return a Service if OVN should leave the Services of a sender to the nodes."""
    model = search.model
    subnet = model.object(Subnet, sender.switch)
    if model.flags.enable_lb is not False and not (subnet and subnet.spec.enable_lb is False):
        return []
    return [service_endpoint(item.raw) for item in model.objects(Service, "default") if item.cluster_ips][:1]


def _to_gateway(end: Endpoint) -> Iterator[Connection]:
    return (each for ip in split_addresses(end.gateway) for each in between(end, address_end(ip), _PING))


def _receivers_of(sender: Endpoint, ends: Iterable[Endpoint]) -> list[Endpoint]:
    """Return the ends that a sender reaches through OVN. For a node, those are the pods."""
    is_node = sender.kind == "node"
    return [end for end in ends if sender.lsp and (not is_node or (end.lsp and end.kind != "node"))]


def _pairs(senders: Iterable[Endpoint], receivers: Sequence[Endpoint]) -> Iterator[Connection]:
    pairs = ((sender, receiver) for sender in senders for receiver in _receivers_of(sender, receivers))
    return (connection for pair in pairs for connection in between(*pair))


def _wrong_ways(search: Search, connections: Iterable[Connection]) -> Iterator[str]:
    for connection in connections:
        packet = connection if _is_allowed(search, connection) else _as_reply(search, connection)
        if packet is not None and (way := intended_way(search, packet)):
            yield from filter(None, (_harm(each, way) for each in search.unfiltered(packet)))


def _as_reply(search: Search, connection: Connection) -> Connection | None:
    """Return a reply between the same ends, for a direction in which the policies allow no new connections."""
    request = connection.reversed
    if request.sender.lsp and request.protocol in PORT_PROTOCOLS and _is_allowed(search, request):
        passage, *_ = search.flows.send(request)
        return request.reply if passage.reaches(request.receiver) else None
    return None


def _is_allowed(search: Search, connection: Connection) -> bool:
    """Return whether no policy is known to forbid a connection."""
    return not any(acl.drops for _, acl in search.deciding_acls(connection) or ())


def _harm(passage: Passage, way: Way) -> str:
    connection = passage.connection
    receiver = connection.receiver
    if way.drops:
        return connection.shows(_PASSES) if passage.exits else ""
    if way.is_physical:
        arrives = any(each.port.type == "localnet" for each in passage.exits)
    elif way.is_peered or not way.next_hops:
        arrives = passage.reaches(receiver) if receiver.lsp else passage.is_answered
    else:
        arrives = bool(passage.exits or passage.routers[1:])
    if not arrives:
        return connection.shows(LOST)
    # No object specifies the way to a node. Any other node forwards the packet to it.
    if way.next_hops and passage.next_hop not in way.next_hops and receiver.kind != "node":
        return connection.shows(_OTHER_HOP, actual=passage.next_hop, expected=", ".join(way.next_hops))
    return ""
