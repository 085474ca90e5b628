"""The destination MAC address of the first packet, and why.

The order is that of a real sender: what was given; the group's own MAC for broadcast and multicast; a neighbour of
the same subnet through the port on *that* switch; the gateway of an underlay subnet; else the router port of the
subnet (kube-ovn dist/images/kubectl-ko).
"""

from __future__ import annotations

import ipaddress
from collections.abc import Mapping
from typing import Any

from msgspec import Struct

from ko_tui.backend.cluster.addresses import in_networks, parse_networks
from ko_tui.backend.cluster.background import is_background_work
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint, is_routed
from ko_tui.backend.cluster.lookup import owner_of_address
from ko_tui.backend.cluster.port_bindings import current_bindings, port_bindings
from ko_tui.backend.cluster.runner import CommandRun
from ko_tui.backend.cluster.switch_ports import switch_ports
from ko_tui.backend.diagnosis.facts import ClusterFacts
from ko_tui.backend.diagnosis.node_rules import check_physical_network
from ko_tui.backend.source import SUBNETS, NotInSnapshotError
from ko_tui.backend.trace.request import TraceRequest
from ko_tui.catalog import text_for
from ko_tui.errors import ClusterError, KoError
from ko_tui.i18n import N_, tr
from ko_tui.ovn.packet import BROADCAST, Protocol, link_local_mac, multicast_mac, solicited_mac
from ko_tui.util.regex import regex

_MAC = regex(r"(?:[0-9a-fA-F]{2}:){5}[0-9a-fA-F]{2}")


class NoDestinationMac(ClusterError):
    """The destination's MAC address cannot be found, so the sender sends no packet."""

    title = N_("The destination MAC address is not known")

    exit_code = 1
    reason = "no_mac"


class ProbeNotAllowed(NoDestinationMac):
    """Only ARP on the physical network could find it, and this session sends none."""

    exit_code = 3


class WrongGateway(NoDestinationMac):
    """The sender's gateway is an address that no port has."""

    title = N_("Wrong gateway")


class ChosenMac(Struct, frozen=True):
    mac: str
    why: str  # a sentence
    commands: tuple[CommandRun, ...] = ()


def choose_mac(
    cluster: Cluster, request: TraceRequest, source: Endpoint, destination: Endpoint, address: str
) -> ChosenMac:
    """Return the destination MAC for a packet from ``source`` to ``address``. Raises NoDestinationMac."""
    if request.dst_mac:
        return _chosen(request.dst_mac, "tracing.set_by_request")
    if request.protocol is Protocol.ARP_REQUEST:
        return _chosen(BROADCAST, "tracing.arp_requests_broadcast")
    if request.protocol is Protocol.ND_NS:
        why = "tracing.neighbour_solicitation_goes_to_targets"
        return _chosen(solicited_mac(address), why)
    if ipaddress.ip_address(address).is_multicast:
        why = "tracing.multicast_group_own_mac"
        return _chosen(multicast_mac(address), why, address=address)
    # The last address of an IPv4 subnet, which no host has (RFC 919, RFC 3021).
    subnets = (net for net in parse_networks(source.cidr) if net.version == 4 and net.prefixlen < 31)
    if address in ("255.255.255.255", *(str(net.broadcast_address) for net in subnets)):
        why = "tracing.broadcast_address_all_of_subnet"
        return _chosen(BROADCAST, why, address=address)
    if mac := link_local_mac(address):
        return _chosen(mac, "tracing.link_local_address_made", address=address)
    same_switch = bool(destination.mac) and destination.switch == source.switch
    if same_switch and (not source.cidr or in_networks(address, source.cidr)):
        why = "tracing.on_same_switch_own"
        return _chosen(destination.mac, why, key=destination.key, switch=source.switch)
    if not in_networks(address, source.cidr) or address in source.gateway.split(","):
        return _gateway(cluster, source, address)
    return _neighbour(cluster, source, address)


def _chosen(mac: str, why: str, /, *commands: CommandRun, **values: object) -> ChosenMac:
    return ChosenMac(mac.lower(), text_for(why, **values), commands)


def _neighbour(cluster: Cluster, source: Endpoint, address: str) -> ChosenMac:
    """Return the MAC of an address in the sender's subnet."""
    bindings = port_bindings(cluster)
    owner = owner_of_address(cluster, address)
    where: dict[str, Any] = {"address": address, "switch": source.switch, "cidr": source.cidr}
    if owner and owner.switch == source.switch and owner.mac:
        return _chosen(owner.mac, "tracing.on_same_switch", key=owner.key, **where)
    # The same address may exist on a switch of another VPC too.
    name = next(iter(bindings.owners(source.lsp, address)), "")
    if name and (mac := bindings.ports[name].mac):
        return _chosen(mac, "tracing.port_on_switch", name=name, **where)
    if (virtual := bindings.virtual(source.lsp, address)) is not None:
        parent = bindings.ports.get(virtual.parent)
        if parent is not None:
            why = "tracing.virtual_address_now"
            return _chosen(parent.mac, why, port=parent.name, **where)
        raise NoDestinationMac(
            tr(
                "No port has claimed the virtual address {address} ({name}).",
                address=address,
                name=virtual.name,
            ),
            tr(
                "Check keepalived in these pods, which may claim it: {parents}.",
                parents=", ".join(virtual.parents) or "none",
            ),
        )
    if mac := _learned_mac(cluster, address):
        return _chosen(mac, "tracing.ovn_learned_for_mac", **where)
    if source.vlan and source.vlan != "0":
        return _probe(cluster, source, address)
    raise NoDestinationMac(
        tr("No port on subnet {switch} ({cidr}) has address {address}.", **where),
        tr("To trace the packet anyway, add a MAC address after the destination."),
    )


def _gateway(cluster: Cluster, source: Endpoint, address: str) -> ChosenMac:
    """Return the MAC of the gateway by which a packet leaves the sender's subnet."""
    spec = _spec(cluster, source) if source.kind != "node" else {}
    # A VLAN with a physical gateway (Subnet spec of kubeovn.io/v1).
    if not is_routed(spec):
        gateway = _own_gateway(source, address) or source.gateway
        bindings = port_bindings(cluster)
        port = next(iter(bindings.owners(source.lsp, gateway)), "")
        if port and (mac := bindings.ports[port].mac):
            return _chosen(mac, "tracing.underlay_gateway_port", gateway=gateway, port=port)
        if mac := _learned_mac(cluster, gateway):
            why = "tracing.ovn_learned_for_underlay"
            return _chosen(mac, why, gateway=gateway)
        return _probe(cluster, source, gateway)
    name = f"{source.vpc}-{source.switch}"
    router = port_bindings(cluster).gateway(source.lsp, name)
    if router is None:
        raise NoDestinationMac(
            tr(
                "The subnet {switch} has no router port {name}, so packets cannot leave it.",
                switch=source.switch,
                name=name,
            ),
            tr("Check the Subnet's VPC and kubectl ko nbctl show; or give the gateway's MAC address."),
        )
    check_gateway(cluster, source, address)
    return _chosen(router.mac, "tracing.another_subnet_packet_goes", name=router.name)


def _own_gateway(source: Endpoint, address: str) -> str:
    """Return the gateway by which a sender reaches ``address``: the one of its family."""
    return next((one for one in source.gateway.split(",") if one and (":" in one) == (":" in address)), "")


def check_gateway(cluster: Cluster, source: Endpoint, address: str) -> None:
    """Raise WrongGateway when no port has the gateway by which a pod sends to ``address``.

    That is so after a change of the subnet's gateway: a pod keeps the one that it started with.
    """
    gateway = _own_gateway(source, address)
    name = f"{source.vpc}-{source.switch}"
    bindings = port_bindings(cluster)
    if source.kind == "node" or not gateway or name not in bindings.ports:
        return
    if bindings.owners(source.lsp, gateway):
        return
    router = current_bindings(cluster, [name]).ports.get(name)  # it may have changed back
    present = [one.partition("/")[0] for one in router.addresses] if router is not None else []
    current = next((one for one in present if (":" in one) == (":" in address)), "")
    if current and gateway not in present and not _spec(cluster, source).get("vlan"):
        raise WrongGateway(
            tr(
                "{source} uses gateway {gateway}, but the gateway of subnet {switch} is {current}.",
                source=source.key,
                gateway=gateway,
                switch=source.switch,
                current=current,
            ),
            tr("Recreate the pod: it gets the gateway when it starts."),
        )


def _spec(cluster: Cluster, source: Endpoint) -> Mapping[str, Any]:
    """Return the spec of the sender's Subnet; where it cannot be read, the VLAN alone."""
    try:
        return cluster.source.get(SUBNETS, "", source.switch).spec
    except KoError:
        return {"vlan": source.vlan if source.vlan != "0" else ""}


def _learned_mac(cluster: Cluster, address: str) -> str:
    """Return the MAC that OVN has learned for an address, or "". Raises ClusterError if the table cannot be read."""
    try:
        rows = cluster.rows("sb", "MAC_Binding", ("ip", "mac"), where=(f'ip="{address}"',)).value
    except NotInSnapshotError:
        return ""
    return str(rows[0]["mac"]) if rows else ""


def _probe(cluster: Cluster, source: Endpoint, address: str) -> ChosenMac:
    """Find a MAC by ARP or neighbour discovery from the sender's own network namespace, as it would itself."""
    facts = ClusterFacts(cluster)
    if fault := check_physical_network(source, source.node, facts.bindings.localnet_of(source.lsp), facts):
        raise NoDestinationMac(fault.title, fault.next_step)
    if not cluster.live or cluster.options.mode == "strict":
        raise ProbeNotAllowed(
            tr(
                "{address} is on a physical network and OVN has not learned its MAC address.", address=address
            ),
            tr(
                "ko-tui sends no ARP request to the physical network. Write the MAC address behind the "
                "destination: {address} MAC",
                address=address,
            ),
        )
    if is_background_work():
        raise ProbeNotAllowed(
            tr(
                "{address} is on a physical network and OVN has not learned its MAC address.", address=address
            ),
            tr("Run the trace to send an ARP request, or write the MAC address behind the destination."),
        )
    ports = switch_ports(cluster, source.node)
    netns = next((port.netns for port in ports.ports if port.lsp == source.lsp), "")
    ends: dict[str, Any] = {"key": source.key, "node": source.node, "address": address}
    if not netns:
        raise NoDestinationMac(
            tr("The network namespace of {key} was not found on node {node}.", **ends),
            tr("Give the MAC address of the gateway."),
        )
    probe = (
        ("arping", "-c", "3", "-C", "1", "-i", "eth0", address)
        if ":" not in address
        else ("ndisc6", "-q", "-n", "-r", "3", "-1", address, "eth0")
    )
    run = cluster.run(
        cluster.cni(source.node), ("timeout", "-k", "2", "8", "nsenter", f"--net={netns}", *probe), timeout=12
    )
    macs = list(dict.fromkeys(m.lower() for m in _MAC.findall(run.stdout)))
    if not macs:
        raise NoDestinationMac(
            tr("{address} did not reply to {key} on the physical network.", **ends),
            tr("Check the physical gateway and the VLAN. To trace anyway, add the gateway's MAC address."),
        )
    also = tr(" ({count} replied; the first is used)", count=len(macs)) if len(macs) > 1 else ""
    why = "tracing.replied_to_on_physical"
    return _chosen(macs[0], why, ports.run, run, also=also, **ends)
