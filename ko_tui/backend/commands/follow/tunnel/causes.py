"""Explain a loss between two Open vSwitches of the kernel datapath.

The packets pass the sender's tunnel device, IP stack and NIC, the network, and the same places of the receiver in
reverse. Each part has its own checks, so that only a place that lost packets is blamed.
"""

from collections.abc import Iterator

from msgspec.structs import replace

from ko_tui.backend.commands.follow.conntrack import check_conntrack_table
from ko_tui.backend.commands.follow.evidence import LossEvidence, known_cause
from ko_tui.backend.commands.follow.kernel_counters import KernelCounter
from ko_tui.backend.commands.follow.model import MIN_MTU, Span, cause
from ko_tui.backend.commands.follow.tunnel import devices, routes
from ko_tui.backend.commands.follow.tunnel.ends import Tunnel, TunnelEnd
from ko_tui.backend.commands.follow.tunnel.xfrm import XfrmPolicy, find_policy
from ko_tui.backend.commands.follow.verdicts import kernel_of
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.paths.connection.record import PathRecord

_ALWAYS_FITS = 1280  # bytes of a tunnel packet that nearly every network carries (RFC 8200)
_REVERSE_PATH = KernelCounter("protocol", "TcpExt.IPReversePathFilter")
_CHECKSUMS_IPV4 = KernelCounter("protocol", "Udp.InCsumErrors")
_CHECKSUMS_IPV6 = KernelCounter("protocol", "Udp6InCsumErrors")

_Checks = Iterator[Finding | None]


def explain_tunnel_loss(span: Span, evidence: LossEvidence, *, has_enough: bool) -> Finding | None:
    """Return why packets are lost between two tunnel devices; None if they are lost elsewhere.

    Unless the span ``has_enough`` packets to compare with counters, only the state of the nodes is a cause, or a
    partial loss in the queues of the sender's NIC.
    """
    if span.start.node not in span.path.tunnel_devices or not span.start.is_of_tunnel:
        return None
    if span.is_arriving and span.start.kind == "tunnel_device":  # they have entered Open vSwitch
        return None
    if span.is_arriving:
        tunnel = Tunnel(span, evidence, _other_node(span, is_behind=True), span.start.node)
    else:
        tunnel = Tunnel(span, evidence, span.start.node, _other_node(span, is_behind=False))
    if span.start.kind == "tunnel":
        checks = _in_receiver(tunnel, has_enough) if span.is_arriving else _in_network(tunnel, has_enough)
    else:
        checks = _after_tunnel_device(tunnel, has_enough)
    return next(filter(None, checks), None)


def check_tunnel_device(span: Span, evidence: LossEvidence, *, has_enough: bool) -> Finding | None:
    """Return why the tunnel device loses packets that seem to be lost in Open vSwitch."""
    is_at_switch = span.is_arriving if span.start.kind == "tunnel_device" else span.start.kind != "tunnel"
    if span.start.node not in span.path.tunnel_devices or not is_at_switch:
        return None
    return next(filter(None, _around_switch(span, evidence, has_enough)), None)


def _other_node(span: Span, *, is_behind: bool) -> str:
    """Return the node that the packets came from, or the one that they go to."""
    points = span.path.points
    if not is_behind and span.end.node != span.start.node:
        return span.end.node
    onward = points[span.start_index :: 1 if is_behind == span.is_reply else -1]
    return next((point.node for point in onward if point.node != span.start.node), "")


def _around_switch(span: Span, evidence: LossEvidence, has_enough: bool) -> _Checks:
    """Check the tunnel device where packets pass it unseen: its ingress comes after a capture, its egress before."""
    plan = span.path.result.plan
    tunnel = Tunnel(span, evidence, span.start.node, span.start.node)
    sender = tunnel.sender
    if span.is_arriving and has_enough:
        yield devices.check_queues(tunnel, tunnel.receiver, [sender.device_name])
    is_overlay = not (plan.source.vlan or plan.destination.vlan)
    if span.end.kind == "tunnel_device" or (is_overlay and span.end.node != span.start.node):
        yield devices.check_device_state(tunnel, sender)
        yield devices.check_tunnel_device_mtu(tunnel)
        if has_enough:
            yield devices.check_queues(tunnel, sender, [sender.device_name])


def _after_tunnel_device(tunnel: Tunnel, has_enough: bool) -> _Checks:
    """Check the sender's IP stack. Captures do not recognize VXLAN or ESP at a NIC, so then check the rest too."""
    sender = tunnel.sender
    receiver = tunnel.receiver
    yield routes.check_route(tunnel)
    policy = _policy(tunnel, sender)
    if policy and policy.blocks:
        yield cause("xfrm_block", node=sender.node, selector=policy.selector, direction="out")
    is_encrypted = policy is not None and policy.requires_ipsec
    if is_encrypted:
        yield _check_ipsec_peer(tunnel)
    yield from _in_sender(tunnel, has_enough)
    if tunnel.is_geneve and not is_encrypted:
        if has_enough:
            yield cause("sender_stack", node=sender.node, device=sender.device_name, port=tunnel.port)
        return
    yield from _check_network(tunnel, has_enough)
    yield from _check_receiver(tunnel, has_enough, is_encrypted=is_encrypted)
    if has_enough:
        yield _check_xfrm_errors(tunnel) if is_encrypted else _check_nat(tunnel)
        yield routes.check_other_device(tunnel)
        yield _check_path_mtu(tunnel)
        key = "ipsec_tunnel" if is_encrypted else "vxlan_tunnel"
        yield cause(key, here=sender.node, there=receiver.node, device=sender.device_name)


def _in_sender(tunnel: Tunnel, has_enough: bool) -> _Checks:
    sender = tunnel.sender
    yield routes.check_route_mtu(tunnel)
    if unresolved := routes.check_neighbour(tunnel):
        yield routes.check_detour(tunnel) or unresolved
    if has_enough or tunnel.span.arrived_sizes:  # a rate limit slows TCP down to a few packets
        yield devices.check_queues(
            tunnel, sender, [tunnel.route.interface] if tunnel.route else sender.seen_nics
        )
    if has_enough:
        yield _check_firewall(tunnel, sender)
        yield check_conntrack_table(tunnel.stacks, sender.node)


def _in_network(tunnel: Tunnel, has_enough: bool) -> _Checks:
    """Check why packets that left the sender do not arrive. Without a cause here, the network lost them."""
    yield from _check_network(tunnel, has_enough)
    if has_enough:
        yield routes.check_other_device(tunnel)
        yield _check_path_mtu(tunnel)


def _check_network(tunnel: Tunnel, has_enough: bool) -> _Checks:
    sender = tunnel.sender
    receiver = tunnel.receiver
    if tunnel.route and tunnel.route.is_local:  # a capture sees them on the loopback device
        yield routes.check_route(tunnel)
    if tunnel.route and tunnel.route.interface == "ovn0":  # another detour may be intended
        yield routes.check_detour(tunnel)
    if receiver.address_device or tunnel.is_on_link:  # else it may be behind a NAT
        yield devices.check_address(receiver)
    yield routes.check_neighbour_mac(tunnel)
    yield devices.check_nic_mtu(tunnel, sender, sender.seen_nics)
    nic = receiver.address_device
    yield devices.check_nic_mtu(tunnel, receiver, [*receiver.seen_nics, *([nic.name] if nic else [])])
    if has_enough:  # a capture sees them at a bond, VLAN or bridge before the NIC below it drops them
        yield devices.check_queues(
            tunnel, sender, sender.lower_devices(tunnel.route.interface if tunnel.route else "")
        )


def _check_path_mtu(tunnel: Tunnel) -> Finding | None:
    """Return a finding if only large packets are missing."""
    nodes = {"here": tunnel.sender.node, "there": tunnel.receiver.node}
    small = tunnel.passed_size
    large = tunnel.lost_size
    if small and min(*tunnel.span.missing.values(), large) > max(small, MIN_MTU):
        return known_cause(tunnel.cluster, tunnel.span.path) or cause(
            "mtu", small=small, large=large, **nodes
        )
    if tunnel.span.arrived_sizes or large + tunnel.overhead <= _ALWAYS_FITS:
        return None
    status = known_cause(tunnel.cluster, tunnel.span.path, *nodes.values())
    return status or cause("tunnel_large", size=large + tunnel.overhead, port=tunnel.port, **nodes)


def _in_receiver(tunnel: Tunnel, has_enough: bool) -> _Checks:
    receiver = tunnel.receiver
    yield from _check_receiver(tunnel, has_enough, is_encrypted=False)
    if has_enough:
        yield _check_nat(tunnel)
        nic = next(iter(receiver.seen_nics), "")
        yield cause(
            "receiver_stack", node=receiver.node, interface=nic, device=receiver.device_name, port=tunnel.port
        )


def _check_receiver(tunnel: Tunnel, has_enough: bool, *, is_encrypted: bool) -> _Checks:
    receiver = tunnel.receiver
    if not receiver.device_name:
        return
    yield devices.check_device_state(tunnel, receiver)
    if receiver.address_device is None and tunnel.is_on_link:
        yield devices.check_address(receiver)
    policy = _policy(tunnel, receiver)
    if policy and policy.blocks:
        yield cause("xfrm_block", node=receiver.node, selector=policy.selector, direction="in")
    if policy and policy.requires_ipsec and not is_encrypted:
        yield cause("ipsec_required", node=receiver.node, peer=tunnel.sender.node)
    if has_enough:
        yield from _check_receiver_counters(tunnel)


def _check_receiver_counters(tunnel: Tunnel) -> _Checks:
    receiver = tunnel.receiver
    nic = receiver.address_device
    nics = receiver.seen_nics or ([nic.name] if nic else [])
    yield devices.check_queues(tunnel, receiver, nics)
    if _REVERSE_PATH in receiver.suspects and tunnel.source and nics:
        yield _check_reverse_path(tunnel, nics[0])
    yield _check_firewall(tunnel, receiver)
    if (_CHECKSUMS_IPV6 if ":" in receiver.address else _CHECKSUMS_IPV4) in receiver.suspects:
        yield _checksum_cause(tunnel)
    yield check_conntrack_table(tunnel.stacks, receiver.node)


def _check_reverse_path(tunnel: Tunnel, nic: str) -> Finding | None:
    receiver = tunnel.receiver
    with tunnel.stacks.reading(receiver.node):
        if receiver.stack.route_now(tunnel.source).interface != nic:
            return tunnel.kernels.reverse_path_cause(receiver.node, tunnel.source, nic)
    return None


def _checksum_cause(tunnel: Tunnel) -> Finding:
    sender = tunnel.sender
    nodes = {"node": tunnel.receiver.node, "peer": sender.node}
    for nic in sender.seen_nics[:1] or ([tunnel.route.interface] if tunnel.route else []):
        if "tx-checksumming: on" in (sender.read("ethtool", "-k", nic) or ""):
            return cause("tunnel_checksum_offload", interface=nic, **nodes)
    return cause("tunnel_checksum", **nodes)


def _check_firewall(tunnel: Tunnel, end: TunnelEnd) -> Finding | None:
    if not (tunnel.source and tunnel.receiver.address):
        return None
    lost = len(tunnel.span.missing)
    return tunnel.kernels.diagnose_tunnel(end.node, lost, tunnel.packet, is_receiver=end.is_receiver)


def _check_nat(tunnel: Tunnel) -> Finding | None:
    """Return a NAT rule of the receiver that gives packets to the tunnel's port another destination."""
    receiver = tunnel.receiver
    if not (tunnel.source and receiver.address and receiver.device_name):
        return None
    record = PathRecord()
    firewall = kernel_of(receiver.stack, receiver.node, record).firewall
    packet = replace(tunnel.packet, in_interface=next(iter(receiver.seen_nics), ""))
    with tunnel.stacks.reading(receiver.node), record.until_end():
        firewall.translate("PREROUTING", packet, receiver.address)
    rule = next((rule.text for rule in firewall.translations), "")
    return cause("tunnel_dnat", node=receiver.node, port=tunnel.port, rule=rule) if rule else None


def _check_xfrm_errors(tunnel: Tunnel) -> Finding | None:
    """Return the IPsec error that the sender or the receiver counted for at least all missing packets."""
    for end, prefix in ((tunnel.sender, "XfrmOut"), (tunnel.receiver, "XfrmIn")):
        for counter, count in tunnel.kernels.growth.of_xfrm(end.node).items():
            if counter.startswith(prefix) and count >= len(tunnel.span.missing):
                key = "ipsec_no_state" if counter.endswith("NoStates") else "ipsec_error"
                return cause(key, node=end.node, counter=counter, count=count)
    return None


def _policy(tunnel: Tunnel, end: TunnelEnd) -> XfrmPolicy | None:
    if not (tunnel.source and tunnel.receiver.address and end.xfrm_policies):
        return None
    direction = "in" if end.is_receiver else "out"
    return find_policy(end.xfrm_policies, direction, tunnel.source, tunnel.receiver.address, tunnel.port)


def _check_ipsec_peer(tunnel: Tunnel) -> Finding | None:
    """Return a finding if the receiver has no IPsec policy for packets that the sender only sends encrypted."""
    if tunnel.receiver.xfrm_policies is None or _policy(tunnel, tunnel.receiver):
        return None
    return cause("ipsec_one_side", node=tunnel.sender.node, peer=tunnel.receiver.node)
