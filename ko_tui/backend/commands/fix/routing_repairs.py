"""Propose routes, peerings, gateways and NAT rules for a connection that crosses the border of a VPC."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from difflib import get_close_matches

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.base import NatRuleObject, TypedObject
from ko_tui.backend.access.kinds.ips import IP
from ko_tui.backend.access.kinds.nat_gateways import IptablesDnatRule, IptablesEIP, VpcNatGateway
from ko_tui.backend.access.kinds.ovn_nat import OvnDnatRule, OvnEip
from ko_tui.backend.access.kinds.registry import GATEWAY_NAT_KINDS, OVN_NAT_KINDS
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.kinds.vpcs import Vpc
from ko_tui.backend.access.objects import KubeObject, Spec
from ko_tui.backend.commands.fix.failed_connection import FailedConnection
from ko_tui.backend.commands.what_if.edits import Edit, create_object, edit_spec
from ko_tui.backend.commands.whois.query import whois
from ko_tui.backend.model.facts.controller import controller_flags
from ko_tui.backend.network.writers.subnet_gateways import ready_gateway_nodes
from ko_tui.backend.paths.reach.network_state import Traffic
from ko_tui.ovn.addresses import host_cidr, in_networks, ip_field, merge_lists, parse_networks
from ko_tui.ovn.packet import Protocol

_REFERENCE_FIELDS: Mapping[str, type[TypedObject]] = {
    "ovnEip": OvnEip,
    "ipName": IP,
    "eip": IptablesEIP,
}  # of a NAT rule, with their kinds
_PEERING_POLICY_PRIORITY = 30500
_MAX_EIP_CANDIDATES = 256


def correct_nat_references(connection: FailedConnection) -> Iterator[Edit]:
    """Yield the NAT rules that refer to a missing object, changed to the most similar existing name."""
    for field, referenced_kind in _REFERENCE_FIELDS.items():
        rules = [(rule.kind, rule.raw) for rule in _nat_rules(connection) if rule.raw.spec.get(field)]
        existing = connection.objects(referenced_kind) if rules else {}
        for kind, rule in rules:
            if rule.spec[field] not in existing:
                for name in get_close_matches(rule.spec[field], existing, n=1):
                    yield edit_spec(kind, rule, {field: name})


def _nat_rules(connection: FailedConnection) -> list[NatRuleObject]:
    kinds = (*OVN_NAT_KINDS.values(), *GATEWAY_NAT_KINDS.values())
    return [rule for kind in kinds for rule in connection.objects(kind).values()]


def repair_egress(connection: FailedConnection) -> Iterator[Edit]:
    """Yield what a packet may need to leave the cluster: a route, a gateway node that is ready, or an SNAT rule."""
    pod = connection.source
    external_subnets = _external_subnets(connection, pod.vpc)
    all_gateways = connection.objects(VpcNatGateway)
    gateways = {name: gateway for name, gateway in all_gateways.items() if gateway.spec.vpc == pod.vpc}
    if connection.reach.key in ("no_route", "own_hop"):
        hops = [gateway.spec.lan_ip for gateway in gateways.values()]
        hops += [subnet.spec.gateway for subnet in external_subnets.values()]
        yield from _routes_to_gateways(connection, merge_lists(*hops))
    subnet = connection.objects(Subnet).get(pod.switch)
    if (
        subnet
        and subnet.spec.gateway_type == "centralized"
        and not ready_gateway_nodes(connection.cluster, subnet)
    ):
        yield edit_spec("Subnet", subnet.raw, {"gatewayNode": pod.node})
    yield from _snat_rules(connection, list(external_subnets), list(gateways))


def _routes_to_gateways(connection: FailedConnection, hops: Sequence[str]) -> Iterator[Edit]:
    """Yield the source's Vpc with a route through each next hop of the destination's IP family."""
    vpc = connection.objects(Vpc).get(connection.source.vpc)
    if vpc is None:
        return
    address = connection.destination.ips[0]
    for hop in hops:
        if ip_field(hop) == ip_field(address):
            yield _append_to_vpc(vpc.raw, {"staticRoutes": _host_route(address, hop)})


def _snat_rules(
    connection: FailedConnection, ovn_eips: Sequence[str], gateways: Sequence[str]
) -> Iterator[Edit]:
    """Yield SNAT rules for a source whose packets reach a physical network untranslated."""
    pod = connection.source
    family = 6 if ":" in connection.destination.ips[0] else 4
    outcome = connection.state.outcome(pod, connection.destination, Traffic(family, Protocol.ICMP))
    if not outcome.physical or connection.state.snat_address(pod, family):
        return
    for name in ovn_eips:
        yield create_object("OvnSnatRule", pod.lsp, {"ovnEip": name, "ipName": pod.lsp})
    eips = [name for name, eip in connection.objects(IptablesEIP).items() if eip.spec.gateway in gateways]
    if eips and family == 4:
        yield create_object(
            "IptablesSnatRule", pod.lsp, {"eip": eips[0], "internalCIDR": host_cidr(pod.ip(4))}
        )


def repair_ingress(connection: FailedConnection) -> Iterator[Sequence[Edit]]:
    """Yield what a client outside may need: a DNAT rule for the port, or a floating IP for the pod."""
    for edit in _dnat_rules(connection):
        yield [edit]
    if connection.destination.lsp:
        yield from _floating_ips(connection)


def _dnat_rules(connection: FailedConnection) -> Iterator[Edit]:
    """Yield a copy of each DNAT rule of the destination address, for the port of the request."""
    protocol = str(connection.request.protocol)
    port = str(connection.request.dst_port)
    for kind in (OvnDnatRule, IptablesDnatRule):
        eips = connection.objects(kind.eip_kind)
        for rule in connection.objects(kind).values():
            eip = eips.get(rule.eip)
            if eip is not None and connection.destination.key in eip.addresses:
                spec = rule.raw.spec | {"protocol": protocol, "externalPort": port}
                yield create_object(rule.kind, f"{eip.name}-{protocol}-{port}", spec)


def _floating_ips(connection: FailedConnection) -> Iterator[Sequence[Edit]]:
    """Yield an OvnFip with an unused OvnEip. If there is none, yield one with a new OvnEip in each external subnet."""
    port = connection.destination.lsp
    unused = {name for name, eip in connection.objects(OvnEip).items() if eip.spec.type == "nat"}
    unused -= {rule.eip for rule in _nat_rules(connection) if rule.eip_kind is OvnEip}
    if unused:
        yield [create_object("OvnFip", port, {"ovnEip": min(unused), "ipName": port})]
        return
    for subnet in _external_subnets(connection, connection.destination.vpc).values():
        if address := _highest_free_address(connection.cluster, subnet):
            field = "v6Ip" if ":" in address else "v4Ip"
            yield [
                create_object("OvnEip", port, {"externalSubnet": subnet.name, "type": "nat", field: address}),
                create_object("OvnFip", port, {"ovnEip": port, "ipName": port}),
            ]


def _highest_free_address(cluster: Cluster, subnet: Subnet) -> str | None:
    network = parse_networks(subnet.spec.cidr_block)[0]
    candidates = (
        str(network[-offset]) for offset in range(2, min(network.num_addresses, _MAX_EIP_CANDIDATES))
    )
    return next((address for address in candidates if whois(cluster, address).state == "free"), None)


def _external_subnets(connection: FailedConnection, vpc: str) -> dict[str, Subnet]:
    """Return the external subnets of a VPC, by the name of the OvnEip that its router has in each."""
    eips = connection.objects(OvnEip)
    subnets = {f"{vpc}-{subnet.name}": subnet for subnet in connection.objects(Subnet).values()}
    return {name: subnet for name, subnet in subnets.items() if name in eips}


def repair_peering(connection: FailedConnection) -> Iterator[Sequence[Edit]]:
    """Yield both VPCs with a peering and a route to the other endpoint. Overlapping subnets cannot be peered."""
    source = connection.source
    destination = connection.destination
    vpcs = connection.objects(Vpc)
    if not _can_peer(source, destination, vpcs):
        return
    addresses = _link_addresses(vpcs, source.vpc, destination.vpc)
    default_vpc = controller_flags(connection.cluster).cluster_router
    edits = [
        _peer_with(vpcs[source.vpc], destination, addresses, default_vpc),
        _peer_with(vpcs[destination.vpc], source, addresses, default_vpc),
    ]
    yield [edit for edit in edits if edit.changed.spec != edit.original.spec]


def _can_peer(source: Endpoint, destination: Endpoint, vpcs: Mapping[str, Vpc]) -> bool:
    if source.vpc == destination.vpc or not all(
        side.vpc in vpcs and side.ip(4) for side in (source, destination)
    ):
        return False
    networks = parse_networks(destination.cidr)
    return not any(network.overlaps(other) for network in parse_networks(source.cidr) for other in networks)


def _link_addresses(vpcs: Mapping[str, Vpc], first: str, second: str) -> dict[str, str]:
    """Return the address, with prefix length, that each of two VPCs has or can have on the link between them."""
    existing = {
        (vpc.name, peering.remote_vpc): peering.local_address.split(",")[0]
        for vpc in vpcs.values()
        for peering in vpc.spec.vpc_peerings
    }
    taken = list(existing.values())
    first_address = existing.get((first, second))
    second_address = existing.get((second, first))
    link = parse_networks(first_address or second_address or _free_link_network(taken))[0]
    hosts = (f"{host}/{link.prefixlen}" for host in link.hosts())
    unused = (address for address in hosts if address not in taken)
    return {first: first_address or next(unused), second: second_address or next(unused)}


def _free_link_network(taken: Sequence[str]) -> str:
    prefixes = (f"169.254.{number}." for number in range(256))
    return next(
        f"{prefix}0/30" for prefix in prefixes if not any(address.startswith(prefix) for address in taken)
    )


def _peer_with(vpc: Vpc, remote: Endpoint, link_addresses: Mapping[str, str], default_vpc: str) -> Edit:
    """Return a Vpc with what it lacks to reach an endpoint of another VPC."""
    address = remote.ip(4)
    route = _host_route(address, link_addresses[remote.vpc])
    additions: dict[str, Spec] = {}
    if not any(
        old.next_hop == route["nextHopIP"] and in_networks(address, old.cidr)
        for old in vpc.spec.static_routes
    ):
        additions["staticRoutes"] = route
    if all(peering.remote_vpc != remote.vpc for peering in vpc.spec.vpc_peerings):
        additions["vpcPeerings"] = {"remoteVpc": remote.vpc, "localConnectIP": link_addresses[vpc.name]}
    if vpc.name == default_vpc:  # its policies send every other destination to a node
        match = f"ip4.dst == {address}"
        additions["policyRoutes"] = {"priority": _PEERING_POLICY_PRIORITY, "match": match, "action": "allow"}
    return _append_to_vpc(vpc.raw, additions)


def _append_to_vpc(vpc: KubeObject, additions: Mapping[str, Spec]) -> Edit:
    """Return an edit that appends one item to each of these lists of the spec, without a duplicate."""
    fields = {}
    for field, item in additions.items():
        others = [old for old in vpc.spec.get(field) or () if old != item]
        fields[field] = [*others, item]
    return edit_spec("Vpc", vpc, fields)


def _host_route(address: str, hop: str) -> Spec:
    return {"policy": "policyDst", "cidr": host_cidr(address), "nextHopIP": hop.partition("/")[0]}
