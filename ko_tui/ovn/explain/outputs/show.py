"""Explain ``ovn-nbctl show``, ``ovn-sbctl show`` and ``ovs-vsctl show``."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from itertools import combinations

from ko_tui.ovn.addresses import parse_network
from ko_tui.ovn.explain.outputs.conflicts import repeated, shared_keys
from ko_tui.ovn.explain.outputs.model import ExplainedState, ToolOutput
from ko_tui.ovn.explain.outputs.routers import duplicate_external_address
from ko_tui.ovn.explain.wording import first_names
from ko_tui.ovn.output.listings import Entity, parse_show
from ko_tui.texts.i18n import tr

_ADDRESS_KEYWORDS = ("unknown", "dynamic", "router")  # in the addresses of a switch port (ovn-nb(5))


def explain_northbound(output: ToolOutput) -> ExplainedState:
    """Explain ``ovn-nbctl show``."""
    entities = parse_show(output.text)
    loose_ports = _of_kind(entities, "port")  # pasted without their switch
    if loose_ports:
        entities.insert(0, Entity("switch", "?", children=loose_ports))
    switches = _of_kind(entities, "switch")
    routers = _of_kind(entities, "router")
    router_macs = {port.name: port.strings("mac") for port in _children(routers, "port")}
    problems: list[str] = []
    for switch in switches:
        problems += _duplicate_addresses(switch, router_macs)
    if routers:  # without any, the output is of one switch only
        problems += _missing_peers(switches, router_macs)
    for router in routers:
        problems += [*_duplicate_nat_addresses(router), *_overlapping_ports(router)]
    ports = _children(entities, "port")
    summary = tr(
        "Northbound database: switches {switches}, routers {routers}, ports {ports}.",
        switches=len(switches),
        routers=len(routers),
        ports=len(ports),
    )
    rows = [_datapath_row(entity) for entity in entities if entity.kind in ("switch", "router")]
    if loose_ports:
        names = [" ".join((port.name, *port.strings("addresses"))) for port in loose_ports]
        rows.append(
            tr(
                "Ports without their switch, checked for duplicate addresses: {ports}",
                ports=first_names(names),
            )
        )
    return ExplainedState(summary, problems, rows)


def _of_kind(entities: Sequence[Entity], kind: str) -> list[Entity]:
    return [entity for entity in entities if entity.kind == kind]


def _children(entities: Sequence[Entity], kind: str) -> list[Entity]:
    return [child for entity in entities for child in entity.of(kind)]


def _datapath_row(datapath: Entity) -> str:
    count = len(datapath.of("port"))
    if datapath.kind == "switch":
        return tr("switch {name}: ports {count}", name=datapath.name, count=count)
    return tr("router {name}: ports {count}", name=datapath.name, count=count)


def _duplicate_addresses(switch: Entity, router_macs: Mapping[str, list[str]]) -> Iterator[str]:
    """Yield each address that several ports have: the first to answer ARP gets the packets."""
    owners: list[tuple[str, str]] = []
    for port in switch.of("port"):
        addresses = " ".join(port.strings("addresses")).lower().split()
        owners += [(address, port.name) for address in addresses if address not in _ADDRESS_KEYWORDS]
    for port in switch.of("port"):
        owners += [(mac, port.name) for mac in router_macs.get(port.fields.get("router-port", ""), ())]
    for address, ports in shared_keys(owners).items():
        yield tr(
            "Duplicate address {address} on switch {switch}: ports {ports}. Connections to it fail "
            "at random.",
            address=address,
            ports=ports,
            switch=switch.name,
        )


def _missing_peers(switches: Sequence[Entity], router_ports: Mapping[str, object]) -> Iterator[str]:
    for switch in switches:
        for port in switch.of("port"):
            peer = port.fields.get("router-port", "")
            if peer and peer not in router_ports:
                yield tr(
                    "Port {port} of switch {switch} has no peer: router port {peer} is not in this output.",
                    port=port.name,
                    switch=switch.name,
                    peer=peer,
                )


def _duplicate_nat_addresses(router: Entity) -> list[str]:
    inbound = [nat for nat in router.of("nat") if "dnat" in nat.fields.get("type", "")]
    counts = repeated(address for nat in inbound for address in nat.strings("external ip")[:1])
    return [duplicate_external_address(address, count) for address, count in counts.items()]


def _overlapping_ports(router: Entity) -> Iterator[str]:
    cidrs = ((port.name, cidr) for port in router.of("port") for cidr in port.strings("networks"))
    networks = [(port, network) for port, cidr in cidrs if (network := parse_network(cidr)) is not None]
    for (port, network), (other_port, other_network) in combinations(networks, 2):
        if (
            port != other_port
            and network.version == other_network.version
            and network.overlaps(other_network)
        ):
            yield tr(
                "Router {router}: the networks of {first} and {second} overlap ({network}).",
                router=router.name,
                first=port,
                second=other_port,
                network=network,
            )


def explain_southbound(output: ToolOutput) -> ExplainedState:
    """Explain ``ovn-sbctl show``."""
    all_chassis = _of_kind(parse_show(output.text), "Chassis")
    rows = [
        tr(
            "{host} ({addresses}): ports {count}",
            host=_hostname(chassis) or chassis.name,
            addresses=_tunnel_addresses(chassis),
            count=len(chassis.of("Port_Binding")),
        )
        for chassis in all_chassis
    ]
    summary = tr(
        "Southbound database: chassis {count}, bound ports {ports}.",
        count=len(all_chassis),
        ports=len(_children(all_chassis, "Port_Binding")),
    )
    return ExplainedState(summary, list(_chassis_problems(all_chassis)), rows)


def _chassis_problems(all_chassis: Sequence[Entity]) -> Iterator[str]:
    hosts = ((_hostname(chassis), chassis.name) for chassis in all_chassis if _hostname(chassis))
    for host, names in shared_keys(hosts).items():
        yield tr(
            "Host {host} has more than one chassis: {chassis}. One of them is stale.",
            host=host,
            chassis=names,
        )
    addresses = ((address, chassis.name) for chassis in all_chassis for address in _tunnel_addresses(chassis))
    for address, names in shared_keys(addresses).items():
        yield tr(
            "Tunnel address {address} belongs to more than one chassis: {chassis}.",
            address=address,
            chassis=names,
        )
    for chassis in all_chassis:
        if not chassis.of("Encap"):
            yield tr("Chassis {chassis} has no tunnel address.", chassis=_hostname(chassis) or chassis.name)


def _hostname(chassis: Entity) -> str:
    return chassis.fields.get("hostname", "").strip('"')


def _tunnel_addresses(chassis: Entity) -> list[str]:
    return [address for encap in chassis.of("Encap") for address in encap.strings("ip")]


def explain_vswitch(output: ToolOutput) -> ExplainedState:
    """Explain ``ovs-vsctl show``."""
    entities = parse_show(output.text)
    bridges = _of_kind(entities, "Bridge")
    all_bridges = [
        Entity("Bridge", "?", children=entities),
        *bridges,
    ]  # ports may be pasted without their bridge
    interfaces = _children(_children(all_bridges, "Port"), "Interface")
    tunnels = [interface for interface in interfaces if interface.option("remote_ip")]
    problems = [*_failed_interfaces(all_bridges), *_tunnel_problems(tunnels)]
    if not output.is_partial:
        problems += _missing_parts(output.text, bridges, tunnels)
    problems += _lost_connections(entities)
    rows = [
        tr("bridge {name}: ports {count}", name=bridge.name, count=len(bridge.of("Port")))
        for bridge in bridges
    ]
    rows += [
        tr("tunnel {port} to {address}", port=tunnel.name, address=tunnel.option("remote_ip"))
        for tunnel in tunnels
    ]
    summary = tr(
        "Open vSwitch: bridges {bridges}, interfaces {ports}, tunnels {tunnels}.",
        bridges=len(bridges),
        ports=len(interfaces),
        tunnels=len(tunnels),
    )
    return ExplainedState(summary, problems, rows)


def _failed_interfaces(bridges: Sequence[Entity]) -> Iterator[str]:
    for bridge in bridges:
        for interface in _children(bridge.of("Port"), "Interface"):
            if error := interface.fields.get("error"):
                yield tr(
                    "Interface {port} of {bridge} failed: {error}",
                    port=interface.name,
                    bridge=bridge.name,
                    error=error.strip('"'),
                )


def _tunnel_problems(tunnels: Sequence[Entity]) -> Iterator[str]:
    for tunnel in tunnels:
        if tunnel.option("state") == "down":
            yield tr(
                "Tunnel {port} to {address} is down (BFD: {reason}).",
                port=tunnel.name,
                address=tunnel.option("remote_ip"),
                reason=tunnel.option("diagnostic"),
            )
    for address, count in repeated(tunnel.option("remote_ip") for tunnel in tunnels).items():
        if address != "flow":  # the flows choose the address of such a tunnel
            yield tr("{count} tunnels lead to the same address, {address}.", address=address, count=count)


def _missing_parts(text: str, bridges: Sequence[Entity], tunnels: Sequence[Entity]) -> Iterator[str]:
    is_whole_node = "ovs_version" in text and "Port ovn0" in text.replace('"', "")
    if bridges and "ovs_version" in text and not any(bridge.name == "br-int" for bridge in bridges):
        yield tr("Bridge br-int not found: OVN has no integration bridge on this node.")
    elif is_whole_node and not tunnels:
        yield tr(
            "No tunnel: overlay pods here cannot reach other nodes. If the cluster has several nodes, check"
            " their chassis: ko-tui sbctl show"
        )


def _lost_connections(entities: Sequence[Entity]) -> Iterator[str]:
    for entity in entities:
        targets = [entity] if entity.kind == "Manager" else entity.of("Controller")
        for target in targets:
            is_passive = target.name.startswith("p")  # ptcp:, pssl: and punix: only listen
            if "is_connected" not in target.fields and not is_passive:
                yield tr("{kind} {target} is not connected.", kind=target.kind, target=target.name)
