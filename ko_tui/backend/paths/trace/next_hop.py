"""The destination MAC address of the first packet, and the reason for it.

The order is that of a real sender: the requested address; the group's address for broadcast and multicast; a
neighbour in the same subnet, by its port on *that* switch; the gateway of an underlay subnet; and otherwise the
subnet's router port (kube-ovn dist/images/kubectl-ko).
"""

import ipaddress

from msgspec import Struct

from ko_tui.backend.access.cluster.background import is_background_work
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.missed_reads import note_missed
from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.source import NotInSnapshotError
from ko_tui.backend.model.advice import own_command
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.facts.pods import pod_netns, virtual_holder
from ko_tui.backend.model.facts.port_bindings import (
    PortBinding,
    PortBindings,
    current_bindings,
    port_bindings,
)
from ko_tui.backend.model.facts.ports import known_bindings
from ko_tui.backend.model.facts.switch_ports import switch_ports
from ko_tui.backend.model.findings import cluster_findings
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.names.lookup import owner_of_address
from ko_tui.backend.model.shared_facts import question_fact
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.paths.diagnosis.node_rules import check_physical_network
from ko_tui.backend.paths.diagnosis.route_rules import Unclaimed
from ko_tui.backend.paths.diagnosis.second_address import (
    SECOND_ADDRESS,
    describe_port_security,
    may_be_second_address,
)
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.errors import ClusterError
from ko_tui.ovn.addresses import EXAMPLE_ADDRESS, in_family, in_networks, parse_networks, split_list
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.packet import BROADCAST, Protocol, link_local_mac, multicast_mac, solicited_mac
from ko_tui.texts.i18n import N_, join, tr
from ko_tui.util.regex import regex
lazy from ko_tui.backend.model.facts.stack import Stack
lazy from ko_tui.backend.network.difference import Difference
lazy from ko_tui.backend.network.row_checks import check_rows_of

_MAC = regex(r"(?:[0-9a-fA-F]{2}:){5}[0-9a-fA-F]{2}")


class NoDestinationMacError(ClusterError):
    """The destination's MAC address cannot be found, so the sender sends no packet."""

    title = N_("The destination MAC address is not known")
    exit_code = 1

    @property
    def verdict(self) -> Effect:
        return Effect.MAY_STOP if self.may_arrive else Effect.STOPS


class PhysicalMacError(NoDestinationMacError):
    """The address is on a physical network, and its MAC address was not found there."""


class ProbeNotAllowedError(PhysicalMacError):
    """Only an ARP request on the physical network could find the address, and none may be sent."""

    exit_code = 3
    may_arrive = True


class UnlistedAddressError(NoDestinationMacError):
    """OVN does not list the address, but a pod or a machine may reply to ARP or ND for it."""

    title = N_("Not checked")
    exit_code = 3
    may_arrive = True


class WrongGatewayError(NoDestinationMacError):
    """The sender's gateway is an address that no port has."""

    title = N_("Wrong gateway")


class ChosenMac(Struct, frozen=True):
    """A MAC address in lower case, a sentence on why it was chosen, and the commands that found it."""

    mac: str
    why: str
    commands: tuple[CommandRun, ...] = ()


def choose_mac(
    cluster: Cluster, request: TraceRequest, source: Endpoint, destination: Endpoint, address: str
) -> ChosenMac:
    """Return the destination MAC address of a packet from ``source`` to ``address``.

    Raises NoDestinationMacError, and other kinds of ClusterError if the port bindings cannot be read.
    """
    if request.dst_mac:
        return _chosen(request.dst_mac, tr("Set by the request."))
    if derived := _derived_mac(request.protocol, source, address):
        return derived
    is_on_link = in_networks(address, source.cidr)
    if destination.mac and destination.switch == source.switch and (is_on_link or not source.cidr):
        why = tr(
            "{key} is on the same switch, {switch}: its own MAC address.",
            key=destination.key,
            switch=source.switch,
        )
        return _chosen(destination.mac, why)
    if is_on_link and address not in source.gateway.split(","):
        return _neighbour_mac(cluster, source, destination, address)
    if source.kind == "node" or _has_router(cluster, source):
        return _router_mac(cluster, source, address)
    return _physical_gateway_mac(cluster, source, _gateway_for(source, address) or source.gateway)


def _chosen(mac: str, why: str, *commands: CommandRun) -> ChosenMac:
    return ChosenMac(mac.lower(), why, commands)


def _derived_mac(protocol: Protocol, source: Endpoint, address: str) -> ChosenMac | None:
    """Return the MAC address if it follows from the protocol or the IP address alone."""
    if protocol is Protocol.ARP_REQUEST:
        return _chosen(BROADCAST, tr("ARP requests are broadcast."))
    if protocol is Protocol.ND_NS:
        return _chosen(
            solicited_mac(address), tr("A neighbour solicitation goes to the target's multicast group.")
        )
    if ipaddress.ip_address(address).is_multicast:
        return _chosen(
            multicast_mac(address),
            tr("{address} is a multicast group: its own MAC address.", address=address),
        )
    if address in _broadcast_addresses(source):
        return _chosen(BROADCAST, tr("{address} is a broadcast address: the whole subnet.", address=address))
    if mac := link_local_mac(address):
        return _chosen(mac, tr("Derived from the link-local address {address}.", address=address))
    return None


def _broadcast_addresses(source: Endpoint) -> list[str]:
    """Return the broadcast addresses of a sender (RFC 919). A /31 or /32 has none of its own (RFC 3021)."""
    networks = (
        network for network in parse_networks(source.cidr) if network.version == 4 and network.prefixlen < 31
    )
    return ["255.255.255.255", *(str(network.broadcast_address) for network in networks)]


def _neighbour_mac(cluster: Cluster, source: Endpoint, destination: Endpoint, address: str) -> ChosenMac:
    """Return the MAC address for an address in the sender's subnet."""
    switch = source.switch
    pod = owner_of_address(cluster, address)
    if pod and pod.switch == switch and pod.mac:  # a switch of another VPC may have the same address
        return _chosen(
            pod.mac,
            tr(
                "{key} has {address} on the same switch, {switch}.",
                key=pod.key,
                address=address,
                switch=switch,
            ),
        )
    bindings = port_bindings(cluster)
    if port := _port_with(bindings, source, address):
        return _chosen(
            port.mac,
            tr(
                "Port {name} on switch {switch} has {address}.",
                name=port.name,
                switch=switch,
                address=address,
            ),
        )
    if virtual := bindings.virtual(source.lsp, address):
        return _virtual_mac(cluster, bindings, virtual, address)
    if mac := _learned_mac(cluster, address):
        return _chosen(mac, tr("OVN has learned it for {address} (MAC_Binding).", address=address))
    if _has_vlan_tag(source):
        return _probe(cluster, source, address)
    is_resolved = read_or(None, _is_resolved, cluster, source, address)
    if _has_open_port(bindings, source) or is_resolved:
        raise UnlistedAddressError(
            tr(
                "OVN has no port with {address}, but a host on subnet {switch} may have it.",
                address=address,
                switch=switch,
            ),
            tr("Use --probe to test it with real packets."),
        )
    error = _unowned_address(cluster, source, destination, address)
    if not may_be_second_address(cluster, destination, address):
        raise error
    secured = read_or("", describe_port_security, cluster, source.lsp, address)
    if is_resolved is not None:
        raise type(error)(join(" ", filter(None, (error.what, secured))), error.next_step)
    probe = tr("Use --probe to test it with real packets.") if cluster.live else ""
    raise UnlistedAddressError(
        join(" ", filter(None, (error.what, tr(SECOND_ADDRESS), secured))),
        join(" ", filter(None, (probe, error.next_step))),
    )


def _unowned_address(
    cluster: Cluster, source: Endpoint, destination: Endpoint, address: str
) -> NoDestinationMacError:
    """Return the error for an address that no port has. A load balancer of a switch does not answer ARP or ND."""
    switch = source.switch
    if destination.kind == "service":
        return NoDestinationMacError(
            tr(
                "{address} of {end} is inside subnet {switch}, where no port answers ARP or ND for it.",
                address=address,
                end=destination.key,
                switch=switch,
            ),
            tr("Use an address outside of the subnet."),
        )
    return NoDestinationMacError(
        tr(
            "No port on subnet {switch} ({cidr}) has address {address}.",
            switch=switch,
            cidr=source.cidr,
            address=address,
        ),
        tr(
            "Look up the address: {whois}. See whether a port had it before: {changes}",
            whois=own_command("whois", address),
            changes=own_command("changes", address),
        ),
        title=tr("Not found"),
    )


def _has_open_port(bindings: PortBindings, source: Endpoint) -> bool:
    """Return whether a port of the sender's switch gets the packets for unknown addresses."""
    own = bindings.ports.get(source.lsp)
    return any(own and port.any_address and port.datapath == own.datapath for port in bindings.ports.values())


def _is_resolved(cluster: Cluster, source: Endpoint, address: str) -> bool | None:
    """Return whether a pod got a reply to ARP or ND; None if it has no such entry. Raises UnreadError."""
    if not cluster.live:
        return None
    model = current_model(cluster)
    stack = Stack(model, source.node, pod_netns(model, source), ipaddress.ip_address(address).version)
    entries = [stack.neighbour(address, link.name) for link in stack.links()]
    if any(entry.mac for entry in entries):
        return True
    return False if any(entry.is_unreachable for entry in entries) else None


def _port_with(bindings: PortBindings, source: Endpoint, address: str) -> PortBinding | None:
    """Return the port on the sender's switch that has an address, if it has a MAC address."""
    owners = bindings.owners(source.lsp, address)
    return bindings.ports[owners[0]] if owners and bindings.ports[owners[0]].mac else None


def _virtual_mac(cluster: Cluster, bindings: PortBindings, virtual: PortBinding, address: str) -> ChosenMac:
    parent = bindings.ports.get(virtual.parent) or virtual_holder(current_model(cluster), virtual, address)
    if parent is None:
        raise NoDestinationMacError(
            tr(Unclaimed.title, address=address, name=virtual.name),
            tr(Unclaimed.advice, parents=", ".join(virtual.parents) or "none"),
        )
    return _chosen(
        parent.mac,
        tr("{address} is a virtual address; {port} has it now.", address=address, port=parent.name),
    )


def _physical_gateway_mac(cluster: Cluster, source: Endpoint, gateway: str) -> ChosenMac:
    """Return the MAC address of the gateway of an underlay subnet."""
    if port := _port_with(port_bindings(cluster), source, gateway):
        return _chosen(
            port.mac, tr("The underlay gateway {gateway} is port {port}.", gateway=gateway, port=port.name)
        )
    if mac := _learned_mac(cluster, gateway):
        return _chosen(
            mac, tr("OVN has learned it for the underlay gateway {gateway} (MAC_Binding).", gateway=gateway)
        )
    return _probe(cluster, source, gateway)


def _router_mac(cluster: Cluster, source: Endpoint, address: str) -> ChosenMac:
    name = f"{source.vpc}-{source.switch}"
    router = port_bindings(cluster).gateway(source.lsp, name)
    if router is None and not source.vpc and port_bindings(cluster).localnet_of(source.lsp):
        raise ProbeNotAllowedError(
            tr(
                "The gateway of {switch} is on a physical network, and not in the databases.",
                switch=source.switch,
            ),
            tr("Check the Subnet's VPC and ko-tui nbctl show; or give the gateway's MAC address."),
        )
    if router is None:
        raise NoDestinationMacError(
            tr(
                "The subnet {switch} has no router port {name}, so packets cannot leave it.",
                switch=source.switch,
                name=name,
            ),
            tr("Check the Subnet's VPC and ko-tui nbctl show; or give the gateway's MAC address."),
        )
    if source.kind != "node" and router.name == name:
        _check_gateway(cluster, source, gateway_in_use(cluster, source, _gateway_for(source, address)), name)
    return _chosen(
        router.mac, tr("Another subnet: the packet goes to the router port {name}.", name=router.name)
    )


def gateway_in_use(cluster: Cluster, pod: Endpoint, gateway: str) -> str:
    """Return the gateway in a pod's annotation; if no port has it, that of the pod's default route, if readable."""
    bindings = read_or(None, port_bindings, cluster) if gateway and cluster.live else None
    if bindings is None or bindings.owners(pod.lsp, gateway) or _is_underlay(cluster, pod):
        return gateway
    known = _default_gateways(cluster)
    # One pod stands for all with this annotation: after a change of a Subnet, they are many.
    if (pod.switch, gateway) not in known:
        model = Model(cluster, is_narrow=True)
        known[pod.switch, gateway] = read_or("", _default_gateway, model, pod, 6 if ":" in gateway else 4)
    return known[pod.switch, gateway] or gateway


@question_fact
def _default_gateways(_cluster: Cluster) -> dict[tuple[str, str], str]:
    """Return the gateways that were read in pods, by the switch and the gateway in their annotations."""
    return {}


def _default_gateway(model: Model, pod: Endpoint, family: int) -> str:
    route = Stack(model, pod.node, pod_netns(model, pod), family).route_now(EXAMPLE_ADDRESS[family])
    return route.hop if in_networks(route.hop, pod.cidr) else ""


def _check_gateway(cluster: Cluster, pod: Endpoint, gateway: str, router_port: str) -> None:
    """Raise WrongGatewayError if no port has a pod's gateway. A pod keeps the one that it started with."""
    if not gateway or port_bindings(cluster).owners(pod.lsp, gateway):
        return
    router = current_bindings(cluster, [router_port]).ports.get(router_port)  # it may have changed back
    addresses = [address.partition("/")[0] for address in router.addresses] if router is not None else []
    current = in_family(addresses, 6 if ":" in gateway else 4)
    if current and gateway not in addresses and not _is_underlay(cluster, pod):
        _check_router_port(cluster, pod.switch, router_port)
        raise WrongGatewayError(
            tr(
                "{source} uses gateway {gateway}, but the gateway of subnet {switch} is {current}.",
                source=pod.key,
                gateway=gateway,
                switch=pod.switch,
                current=current[0],
            ),
            tr("Recreate the pod ({interrupts_pod}): it gets the gateway when it starts."),
        )


def _check_router_port(cluster: Cluster, subnet: str, router_port: str) -> None:
    """Raise WrongGatewayError if a router port has other addresses than its Subnet."""

    def is_wrong(item: object) -> bool:
        return isinstance(item, Difference) and (item.row, item.column) == (router_port, "networks")

    subnets = [ObjectRef("Subnet", subnet)]
    wrong = filter(is_wrong, check_rows_of(current_model(cluster), subnets, is_wrong).problems)
    for finding in cluster_findings(wrong, {}, cluster.namespace):
        raise WrongGatewayError(
            tr("{name}: {text}.", name=finding.title, text=finding.evidence), finding.next_step
        )


def _gateway_for(source: Endpoint, address: str) -> str:
    return next(iter(in_family(split_list(source.gateway), ipaddress.ip_address(address).version)), "")


def _has_router(cluster: Cluster, pod: Endpoint) -> bool:
    """Return whether the gateway of a pod's subnet is a logical router, and not a physical one."""
    subnet = read_or(None, current_model(cluster).object, Subnet, pod.switch)
    return subnet.is_routed if subnet is not None else not _has_vlan_tag(pod)


def _is_underlay(cluster: Cluster, pod: Endpoint) -> bool:
    subnet = read_or(None, current_model(cluster).object, Subnet, pod.switch)
    return bool(subnet.spec.vlan) if subnet is not None else _has_vlan_tag(pod)


def _has_vlan_tag(pod: Endpoint) -> bool:
    return pod.vlan not in ("", "0")


def _learned_mac(cluster: Cluster, address: str) -> str:
    """Return the MAC address that OVN has learned for an address, or ""."""
    try:
        rows = cluster.rows("sb", "MAC_Binding", ("ip", "mac"), where=(f'ip="{address}"',)).value
    except NotInSnapshotError as error:
        note_missed(error)
        return ""
    return str(rows[0]["mac"]) if rows else ""


@question_fact
def _send_probe(cluster: Cluster, node: str, netns: str, address: str) -> CommandRun:
    argv = ("timeout", "-k", "2", "8", "nsenter", f"--net={netns}", *_probe_command(address))
    return cluster.run_on_node(node, argv, timeout=12)


def _recorded_probe(cluster: Cluster, source: Endpoint, address: str) -> CommandRun:
    """Return the ARP request that a snapshot has saved with a connection. Raises ClusterError."""
    return _send_probe(cluster, source.node, pod_netns(current_model(cluster), source), address)


def _probe(cluster: Cluster, source: Endpoint, address: str) -> ChosenMac:
    """Find a MAC address by ARP or neighbour discovery from the sender's network namespace, as the sender would."""
    model = current_model(cluster)
    localnet = known_bindings(model).localnet_of(source.lsp)
    if fault := read_or(None, check_physical_network, source, source.node, localnet, model):
        raise PhysicalMacError(fault.title, fault.next_step)
    if cluster.live or not read_or(None, _recorded_probe, cluster, source, address):
        _check_probe_allowed(cluster, address)
    listing = switch_ports(cluster, source.node)
    lookup = listing.run
    netns = next((port.netns for port in listing.ports if port.lsp == source.lsp), "")
    if not netns:
        raise NoDestinationMacError(
            tr(
                "The network namespace of {key} was not found on node {node}.",
                key=source.key,
                node=source.node,
            ),
            tr("Specify the MAC address of the gateway."),
        )
    run = _send_probe(cluster, source.node, netns, address)
    macs = list(dict.fromkeys(mac.lower() for mac in _MAC.findall(run.stdout)))
    if not macs and run.stderr.startswith(("arping: ", "Raw IPv6 socket: ", "eth0: ")):  # it sent no request
        require_success(run)
    if not macs:
        raise PhysicalMacError(
            tr("{address} did not reply to {key} on the physical network.", address=address, key=source.key),
            tr("Check the physical gateway and the VLAN. To trace anyway, add the gateway's MAC address."),
        )
    also = tr(" ({count} replied; the first is used)", count=len(macs)) if len(macs) > 1 else ""
    why = tr(
        "{address} replied to {key} on the physical network{also}.",
        address=address,
        key=source.key,
        also=also,
    )
    return _chosen(macs[0], why, lookup, run)


def _probe_command(address: str) -> tuple[str, ...]:
    if ":" in address:
        return ("ndisc6", "-q", "-n", "-r", "3", "-1", address, "eth0")
    return ("arping", "-c", "3", "-C", "1", "-i", "eth0", address)


def _check_probe_allowed(cluster: Cluster, address: str) -> None:
    problem = tr(
        "{address} is on a physical network and OVN has not learned its MAC address.", address=address
    )
    if not cluster.live or cluster.options.mode == "strict":
        advice = tr(
            "ko-tui sends no ARP request to the physical network. Add the MAC address of {address} after the "
            "destination.",
            address=address,
        )
        raise ProbeNotAllowedError(problem, advice)
    if is_background_work():
        advice = tr("Run the trace to send an ARP request, or add the MAC address after the destination.")
        raise ProbeNotAllowedError(problem, advice)
