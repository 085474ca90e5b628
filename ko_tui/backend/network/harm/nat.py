"""Find a connection that an OvnFip, OvnSnatRule or OvnDnatRule should translate, and that OVN does not."""

from collections.abc import Iterator
from itertools import product

from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.ovn_nat import OvnDnatRule, OvnFip, OvnNatRule, OvnSnatRule
from ko_tui.backend.access.kinds.registry import OVN_NAT_KINDS
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.network.harm.connections import LOST, USUAL_PORT, Connection, address_end, between
from ko_tui.backend.network.harm.ends import OUTSIDE
from ko_tui.backend.network.harm.routes import intended_way
from ko_tui.backend.network.harm.search import Search
from ko_tui.backend.network.harm.simulation import Passage
from ko_tui.ovn.addresses import in_networks, ip_field, is_subnet
from ko_tui.ovn.packet import TRANSPORTS, Protocol
from ko_tui.ovn.simulate.options import ASSUMED_MAC
from ko_tui.texts.i18n import N_

_OTHER_SOURCE = N_("{connection} leaves with the address {actual}, not {expected}")
_NOT_FORWARDED = N_("{connection} does not reach {target}")


def ready_rules(search: Search) -> list[OvnNatRule]:
    """Return the rules that the controller has accepted."""
    rules = (rule for kind in OVN_NAT_KINDS.values() for rule in search.model.objects(kind))
    return [rule for rule in rules if rule.is_ready and not rule.is_terminating]


def nat_harm(search: Search, rule: OvnNatRule) -> Iterator[str]:
    """Yield the connections of the pods behind a rule that are not translated."""
    for external, internal in rule.translations:
        pods = [end for end in search.ends.within(rule.status.vpc, internal) if end.lsp]
        for pod in dict.fromkeys(pods):
            if not isinstance(rule, OvnSnatRule):
                yield from _inbound_harm(search, rule, pod, external)
            if not isinstance(rule, OvnDnatRule) and not _is_outranked(search, rule, pod, internal):
                yield from _outbound_harm(search, pod, external)


def _is_outranked(search: Search, rule: OvnNatRule, pod: Endpoint, internal: str) -> bool:
    """Return whether a floating IP, or a rule for a smaller network, should translate the packets of a pod."""
    return not isinstance(rule, OvnFip) and any(
        is_subnet(inner, internal)
        and (isinstance(other, OvnFip) or not is_subnet(internal, inner))
        and any(in_networks(ip, inner) for ip in pod.ips)
        for other in ready_rules(search)
        if not isinstance(other, OvnDnatRule) and other.status.vpc == rule.status.vpc
        for _, inner in other.translations
    )


def _external_subnets(search: Search, address: str) -> list[Subnet]:
    subnets = search.model.objects(Subnet)
    return [item for item in subnets if item.spec.vlan and in_networks(address, item.spec.cidr_block)]


def _outbound_harm(search: Search, pod: Endpoint, external: str) -> Iterator[str]:
    for connection in _connections_out(search, pod, external):
        for passage in search.unfiltered(connection):
            sources = [each.source for each in passage.exits if each.port.type == "localnet"]
            if not sources:
                yield connection.shows(LOST)
            elif external not in sources:
                yield connection.shows(_OTHER_SOURCE, actual=sources[0], expected=external)


def _connections_out(search: Search, pod: Endpoint, external: str) -> Iterator[Connection]:
    """Yield connections that the objects route into the network of an external address."""
    for subnet in _external_subnets(search, external):
        hosts = (*OUTSIDE, *map(address_end, subnet.addresses))
        for connection in (each for host in hosts for each in between(pod, host)):
            way = (
                intended_way(search, connection)
                if ip_field(connection.address) == ip_field(external)
                else None
            )
            hops = (way.next_hops or [connection.address]) if way and not way.drops else ()
            if any(in_networks(hop, subnet.spec.cidr_block) for hop in hops):
                yield connection


def _inbound_harm(search: Search, rule: OvnNatRule, pod: Endpoint, external: str) -> Iterator[str]:
    status = rule.status
    protocol = (status.protocol or rule.spec.protocol or "tcp").lower()
    ports = (status.external_port or rule.spec.external_port, status.internal_port or rule.spec.internal_port)
    outer, inner = (port if isinstance(rule, OvnDnatRule) else str(USUAL_PORT) for port in map(str, ports))
    if protocol not in TRANSPORTS or not (outer.isdecimal() and inner.isdecimal()):
        return
    for subnet, host in product(_external_subnets(search, external), OUTSIDE):
        for connection in between(host, address_end(external), (Protocol(protocol), int(outer))):
            for passage in _from_outside(search, connection, subnet.name, status.vpc):
                ports_reached = {
                    each.destination_port for each in passage.arrivals if each.port.name == pod.lsp
                }
                if not passage.reaches(pod) or int(inner) not in ports_reached:
                    yield connection.shows(_NOT_FORWARDED, target=pod.display_key)


def _from_outside(search: Search, connection: Connection, switch: str, vpc: str) -> list[Passage]:
    """Return the ways of a packet that the physical network hands to the router of a Vpc."""
    links = search.flows.links(switch)
    entrance = next((link.name for link in links if not link.peer), "")
    routers = (link for link in links if link.peer and link.peer.datapath.name == vpc)
    mac = next((mac for link in routers for mac in search.flows.router_addresses(link)[:1]), ASSUMED_MAC)
    sender = replace(connection.sender, lsp=entrance, mac=ASSUMED_MAC)
    return search.unfiltered(replace(connection, sender=sender), mac)
