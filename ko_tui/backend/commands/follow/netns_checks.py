"""Check the addresses, routes and settings inside the pod or node at either end of a connection."""

from __future__ import annotations

import re

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.commands.follow.kernel import Kernel
from ko_tui.backend.commands.follow.kernel_drops import KernelDrops
from ko_tui.backend.commands.follow.model import PathCapture, cause
from ko_tui.backend.commands.follow.unchecked import report_unchecked
from ko_tui.backend.model.facts.routes import parse_links
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.paths.trace.model import TracePlan
from ko_tui.errors import KoError
from ko_tui.ovn.packet import Packet, Protocol, with_port
from ko_tui.util.regex import regex

# In /proc/net/nf_conntrack: the original destination, and the source address and port of the reply.
_CONNTRACK_ENTRY = regex(r" dst=(\S+) .* src=(\S+) dst=\S+ sport=(\d+)")
_NO_MATCH = 1  # the exit status of grep(1)


def check_sender_netns(
    kernels: KernelDrops, name: str, address: str, target: str = "", interface: str = ""
) -> Finding | None:
    """Return why the pod or node ``name`` cannot send from ``address``, to ``target`` if one is given.

    ``interface`` is the one that should be used, for a kernel whose interface is not known.
    """
    cluster = kernels.cluster
    kernel = kernels.kernels.get(name)
    if kernel is None or not (kernel.interface or interface):
        return None
    finding = _check_addresses(cluster, kernel, address)
    if finding or not target:
        return finding
    route = kernel.route(cluster, target, address)
    if route is not None and route.interface not in ("", kernel.interface or interface):
        return cause("other_interface", name=name, interface=route.interface)
    return kernel.check_next_hop(cluster, target, address)


def check_receiver_settings(kernels: KernelDrops, name: str, packet: Packet) -> Finding | None:
    """Return why a kernel does not reply itself: it ignores pings, or it forwards the packets by DNAT."""
    kernel = kernels.kernels.get(name)
    if kernel is None:
        return None
    if packet.protocol is Protocol.ICMP:
        setting = "net.ipv6.icmp.echo_ignore_all" if packet.family == 6 else "net.ipv4.icmp_echo_ignore_all"
        is_set = kernel.sysctl(kernels.cluster, setting) == "1"
        return cause("ignores_pings", name=kernel.name, setting=setting) if is_set else None
    if kernel.netns:
        return None
    entries = _read_conntrack(kernels.cluster, kernel, packet)
    for destination, replying_address, port in _CONNTRACK_ENTRY.findall(entries):
        if replying_address != destination:
            return cause("translated", name=kernel.name, endpoint=with_port(replying_address, port))
    return None


def _read_conntrack(cluster: Cluster, kernel: Kernel, packet: Packet) -> str:
    """Return a node's conntrack entries for a packet; "" if there is none, or after a reported failure."""
    pattern = f"src={packet.ip_src} dst={packet.ip_dst} .*dport={packet.dst_port} "
    argv = ("grep", "-m", "20", pattern, "/proc/net/nf_conntrack")
    try:
        run = cluster.run(kernel.as_root(cluster).pod, argv, timeout=10)
        return "" if run.exit_code == _NO_MATCH else require_success(run).stdout
    except KoError as error:
        report_unchecked(kernel.failure(error))
        return ""


def check_silent_source(path: PathCapture, kernels: KernelDrops) -> Finding | None:
    """Return why the source pod or node sends no packets of its own on this path."""
    plan = path.result.plan
    packet = plan.packet
    kernel = kernels.kernels.get(path.points[0].owner)
    if kernel is None or not _is_sent_by_own_kernel(plan):
        return None
    interface = "ovn0" if plan.source.kind == "node" else kernel.interface
    finding = (
        _check_source_route(kernels.cluster, kernel, plan, interface)
        or check_sender_netns(kernels, kernel.name, packet.ip_src, packet.ip_dst, interface)
        or kernels.diagnose(kernel.name, 0, path=path)
    )
    if finding is None and path.probe_packets:
        return kernel.check_neighbour_mac(kernels.cluster, packet.ip_dst, {packet.eth_dst})
    return finding


def _is_sent_by_own_kernel(plan: TracePlan) -> bool:
    """Return whether the source is a pod, or a node that sends through ovn0, and uses one of its own addresses."""
    destination = plan.destination
    to_overlay = destination.kind in ("pod", "vm") and not (destination.vlan or destination.host_network)
    enters_ovn = plan.source.kind == "pod" or (plan.source.kind == "node" and to_overlay)
    return enters_ovn and plan.packet.ip_src in plan.source.ips


def _check_source_route(cluster: Cluster, kernel: Kernel, plan: TracePlan, interface: str) -> Finding | None:
    """Return a finding if the kernel would choose another interface or source address than the trace has."""
    target = plan.packet.ip_dst
    route = kernel.route(cluster, target)
    if route is None:
        return None
    if route.hop and route.interface == interface and plan.source.kind == "node":
        # A connection is routed again with its source address, by which a rule may select another table.
        route = kernel.route(cluster, target, plan.packet.ip_src) or route
    if route.hop and interface not in ("", route.interface):
        return cause("by_another_interface", name=kernel.name, target=target, interface=route.interface)
    if plan.source.kind == "pod" and route.source not in ("", plan.packet.ip_src):
        return cause("from_another_address", name=kernel.name, target=target, address=route.source)
    return None


def _check_addresses(cluster: Cluster, kernel: Kernel, address: str) -> Finding | None:
    """Return a finding if a kernel lacks the IP or MAC address that Kube-OVN assigned to it."""
    name = kernel.name
    endpoint = next(
        (
            endpoint
            for endpoint in cluster.inventory().endpoints
            if endpoint.key in (name, f"node//{name}") and address in endpoint.ips
        ),
        None,
    )
    if endpoint is None or endpoint.vm:  # a VM has its addresses inside the guest
        return None
    output = kernel.read(cluster, "ip", "addr", "show")
    return _compare_addresses(kernel, output, address, endpoint.mac) if output else None


def _compare_addresses(kernel: Kernel, ip_addr_output: str, address: str, mac: str) -> Finding | None:
    if not any(address in link.addresses for link in parse_links(ip_addr_output)):
        return cause("no_address", name=kernel.name, address=address)
    if state := re.search(rf" {re.escape(address)}/.* (tentative|dadfailed)\b", ip_addr_output):
        return cause("unusable_address", name=kernel.name, address=address, state=state[1])
    if mac not in ip_addr_output:
        return cause("other_mac" if kernel.netns else "node_mac", name=kernel.name, mac=mac)
    return None
