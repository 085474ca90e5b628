"""Check the tunnel device and the NICs of a tunnel's nodes: their state, MTU and queues."""

from collections.abc import Collection

from ko_tui.backend.commands.follow.model import cause
from ko_tui.backend.commands.follow.traffic_control import CONGESTION_QDISCS, Hook
from ko_tui.backend.commands.follow.tunnel.ends import Tunnel, TunnelEnd
from ko_tui.backend.model.finding import Finding

_FILTER_QDISCS = ("clsact", "ingress")  # they hold no packets, and count those that their filters drop


def check_device_state(tunnel: Tunnel, end: TunnelEnd) -> Finding | None:
    """Return a finding if a node's tunnel device is down or missing. Its UDP port is then closed too."""
    device = end.devices.get(end.device_name)
    if not end.devices or (device and device.is_up):
        return None
    if _is_port_open(end, tunnel.port):
        return cause("tunnel_port_taken", node=end.node, device=end.device_name, port=tunnel.port)
    key = "tunnel_device_down" if device else "tunnel_device_missing"
    return cause(key, node=end.node, device=end.device_name)


def check_address(end: TunnelEnd) -> Finding | None:
    """Return a finding if a node lacks its tunnel address, or the device that has it is down."""
    if not (end.devices and end.address):
        return None
    if device := end.address_device:
        return check_nic(end, device.name)
    return cause("no_tunnel_address", node=end.node, address=end.address)


def check_nic(end: TunnelEnd, name: str) -> Finding | None:
    """Return a finding if a device of a node is down, or has no carrier."""
    device = end.devices.get(name)
    if device is None or (device.is_up and device.has_carrier):
        return None
    return cause("nic_no_carrier" if device.is_up else "nic_down", node=end.node, interface=name)


def check_tunnel_device_mtu(tunnel: Tunnel) -> Finding | None:
    """Return a finding if the packets exceed the MTU of the sender's tunnel device, so Open vSwitch drops them."""
    sender = tunnel.sender
    device = sender.devices.get(sender.device_name)
    if device is None or not tunnel.passed_size <= device.mtu < tunnel.lost_size:
        return None
    return cause(
        "tunnel_device_mtu", node=sender.node, device=device.name, mtu=device.mtu, size=tunnel.lost_size
    )


def check_nic_mtu(tunnel: Tunnel, end: TunnelEnd, names: Collection[str]) -> Finding | None:
    """Return a finding if the missing tunnel packets exceed the MTU of one of these devices."""
    for name in names:
        device = end.devices.get(name)
        if device and (finding := check_mtu(tunnel, "nic_mtu", device.mtu, node=end.node, interface=name)):
            return finding
    return None


def check_mtu(tunnel: Tunnel, key: str, mtu: int, **facts: object) -> Finding | None:
    """Return the cause ``key`` if the missing tunnel packets exceed ``mtu``, and none that passed does."""
    fits = mtu - tunnel.overhead
    if not tunnel.passed_size <= fits < tunnel.lost_size:
        return None
    return cause(key, mtu=mtu, size=tunnel.lost_size + tunnel.overhead, fits=fits, **facts)


def check_queues(tunnel: Tunnel, end: TunnelEnd, names: Collection[str]) -> Finding | None:
    """Return the tc filter or the queue of one of these devices that dropped as many packets as are missing."""
    if not names:
        return None
    for counter in reversed([*end.suspects]):  # a parent also counts the drops of the qdiscs listed after it
        if counter.kind != "qdisc" or counter.interface not in names:
            continue
        if counter.name in _FILTER_QDISCS:
            if finding := _check_filters(tunnel, end, counter.interface):
                return finding
        elif not end.is_receiver and (tunnel.span.arrived_sizes or counter.name not in CONGESTION_QDISCS):
            return cause("nic_queue", node=end.node, interface=counter.interface, kind=counter.name)
    return None


def _check_filters(tunnel: Tunnel, end: TunnelEnd, name: str) -> Finding | None:
    """Return the filter that drops the most in the direction of the packets. Its qdisc counts both directions."""
    hook = Hook(tunnel.kernels, end.node, name, "ingress" if end.is_receiver else "egress")
    filters = [tc_filter for tc_filter in hook.read_filters() if tc_filter.dropped or tc_filter.program]
    if not filters:
        return None
    label = max(filters, key=lambda tc_filter: tc_filter.dropped).label
    return cause("tc_filter", name=end.node, interface=name, direction=hook.direction, filter=label)


def _is_port_open(end: TunnelEnd, port: int) -> bool:
    sockets = (end.read("cat", "/proc/net/udp") or "").splitlines()
    return any(words[1].endswith(f":{port:04X}") for words in map(str.split, sockets) if len(words) > 1)
