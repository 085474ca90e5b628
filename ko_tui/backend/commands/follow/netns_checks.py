"""Check the addresses, routes and settings inside the pod or node at either end of a connection."""

import re
from collections.abc import Collection

from msgspec.structs import replace

from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.commands.follow.kernel_drops import KernelDrops
from ko_tui.backend.commands.follow.model import PathCapture, cause
from ko_tui.backend.commands.follow.stacks import Stacks
from ko_tui.backend.commands.follow.verdicts import check_next_hop, fault_in
from ko_tui.backend.model.facts.stack import Stack
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.paths.connection import faults
from ko_tui.backend.paths.connection.kernel import Kernel
from ko_tui.backend.paths.connection.sockets import accept
from ko_tui.backend.paths.trace.model import TracePlan
from ko_tui.ovn.linux.packet import KernelPacket
from ko_tui.ovn.packet import Packet, Protocol, with_port
from ko_tui.util.regex import regex

# In /proc/net/nf_conntrack: the original destination, and the source address and port of the reply.
_CONNTRACK_ENTRY = regex(r" dst=(\S+) .* src=(\S+) dst=\S+ sport=(\d+)")
_NO_MATCH = 1  # the exit status of grep(1)


def check_route(stacks: Stacks, name: str, packet: KernelPacket, interface: str) -> Finding | None:
    """Return why a pod or node does not send a packet by the ``interface`` at which it is missing."""

    def check_device(kernel: Kernel) -> None:
        route = kernel.route(packet)
        if route.device != interface:
            raise faults.WrongRoute(kernel.place, packet.destination, route.description, packet.family).end()

    if name not in stacks or not interface:
        return None
    return fault_in(stacks, name, check_device) or check_next_hop(stacks, name, packet)


def check_neighbour_mac(
    stacks: Stacks, name: str, packet: KernelPacket, valid_macs: Collection[str]
) -> Finding | None:
    """Return a finding if a packet is sent to a MAC address that is not among ``valid_macs``."""
    with stacks.reading(name):
        route = stacks[name].route(packet)
        hop = route.gateway or packet.destination
        mac = stacks[name].neighbour(hop, route.device).mac
        if mac and mac not in valid_macs:
            return cause("old_neighbour", name=name, mac=mac, hop=hop, interface=route.device)
    return None


def check_receiver_settings(stacks: Stacks, name: str, path: PathCapture) -> Finding | None:
    """Return why a kernel does not reply itself: it ignores pings, or it forwards the packets by DNAT."""
    if name not in stacks:
        return None
    if path.packet.protocol is Protocol.ICMP:
        return fault_in(
            stacks, name, lambda kernel: accept(kernel, path.delivered_request, path.result.plan.destination)
        )
    with stacks.reading(name):
        entries = "" if stacks[name].netns else _read_conntrack(stacks[name], path.packet)
        for destination, replying_address, port in _CONNTRACK_ENTRY.findall(entries):
            if replying_address != destination:
                return cause("translated", name=name, endpoint=with_port(replying_address, port))
    return None


def _read_conntrack(stack: Stack, packet: Packet) -> str:
    """Return a node's conntrack entries for a packet. Raises ClusterError."""
    pattern = f"src={packet.ip_src} dst={packet.ip_dst} .*dport={packet.dst_port} "
    run = stack.run_now("grep", "-m", "20", pattern, "/proc/net/nf_conntrack")
    return "" if run.exit_code == _NO_MATCH else require_success(run).stdout


def check_silent_source(path: PathCapture, kernels: KernelDrops) -> Finding | None:
    """Return why the source pod or node sends no packets of its own on this path."""
    plan = path.result.plan
    stacks = kernels.stacks
    name = path.points[0].owner
    if name not in stacks or not _is_sent_by_own_kernel(plan):
        return None
    interface = "ovn0" if plan.source.kind == "node" else stacks.interfaces[name]
    packet = path.sent_request
    unbound = replace(packet, source="")  # a connection is routed first without its source, and then with it
    finding = (
        check_addresses(stacks, name, packet.source)
        or check_route(stacks, name, unbound, interface)
        or _check_source_address(stacks, name, packet)
        or check_route(stacks, name, packet, interface)
        or kernels.diagnose(name, 0, path=path, is_certain=False)
    )
    if finding is None and path.probe_packets:
        return check_neighbour_mac(stacks, name, packet, {plan.packet.eth_dst})
    return finding


def _is_sent_by_own_kernel(plan: TracePlan) -> bool:
    """Return whether the source is a pod, or a node that sends through ovn0, and uses one of its own addresses."""
    destination = plan.destination
    to_overlay = destination.kind in ("pod", "vm") and not (destination.vlan or destination.host_network)
    enters_ovn = plan.source.kind == "pod" or (plan.source.kind == "node" and to_overlay)
    return enters_ovn and plan.packet.ip_src in plan.source.ips


def _check_source_address(stacks: Stacks, name: str, packet: KernelPacket) -> Finding | None:
    """Return a finding if a pod uses another source address than the captures select."""
    with stacks.reading(name):
        source = stacks[name].route_now(packet.destination).source if stacks[name].netns else ""
        if source not in ("", packet.source):
            return cause("from_another_address", name=name, target=packet.destination, address=source)
    return None


def check_addresses(stacks: Stacks, name: str, address: str) -> Finding | None:
    """Return a finding if a pod or node lacks the IP or MAC address that Kube-OVN assigned to it."""
    endpoints = stacks.cluster.inventory().endpoints if name in stacks else ()
    endpoint = next(
        (end for end in endpoints if end.key in (name, f"node/{name}") and address in end.ips), None
    )
    if endpoint is not None and not endpoint.vm:  # a VM has its addresses inside the guest
        with stacks.reading(name):
            return _compare_addresses(stacks[name], name, address, endpoint.mac)
    return None


def _compare_addresses(stack: Stack, name: str, address: str, mac: str) -> Finding | None:
    if not any(address in link.addresses for link in stack.links()):
        return cause("no_address" if stack.netns else "no_join_address", name=name, address=address)
    listing = stack.run("ip", "addr", "show").stdout
    if state := re.search(rf" {re.escape(address)}/.* (tentative|dadfailed)\b", listing):
        return cause("unusable_address", name=name, address=address, state=state[1])
    if mac and all(link.mac != mac for link in stack.links()):
        return cause("other_mac" if stack.netns else "node_mac", name=name, mac=mac)
    return None
