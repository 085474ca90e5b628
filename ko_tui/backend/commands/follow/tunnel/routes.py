"""Check the sender's route and neighbour entry for the tunnel packets."""

from __future__ import annotations

from collections.abc import Iterator

from ko_tui.backend.commands.follow.evidence import known_cause
from ko_tui.backend.commands.follow.model import cause
from ko_tui.backend.commands.follow.tunnel.devices import check_address, check_mtu, check_nic, check_nic_mtu
from ko_tui.backend.commands.follow.tunnel.ends import Tunnel
from ko_tui.backend.model.finding import Finding
from ko_tui.ovn.addresses import in_networks

_REJECTING = ("blackhole", "unreachable", "prohibit")  # types of routes and of rules


def check_route(tunnel: Tunnel) -> Finding | None:
    """Return why the sender has no usable route to the receiver's tunnel address."""
    route = tunnel.route
    sender = tunnel.sender
    if route is None:
        return None
    if route.is_local:
        device = sender.device_with(tunnel.receiver.address)
        return cause("tunnel_local", interface=device.name if device else route.interface, **_facts(tunnel))
    if route.hop:
        return check_nic(sender, route.interface)
    no_route = cause("no_tunnel_route", **_facts(tunnel))
    return (
        _check_rejecting_route(tunnel) or _check_rejecting_rule(tunnel) or check_address(sender) or no_route
    )


def check_detour(tunnel: Tunnel) -> Finding | None:
    """Return a finding if no packet passes, and the route avoids the network that both tunnel addresses are in."""
    route = tunnel.route
    device = tunnel.sender.address_device
    if tunnel.leg.arrived_sizes or not (route and route.hop and device):
        return None
    if route.interface == "ovn0":
        return cause("tunnel_loop", **_facts(tunnel))
    is_direct = route.hop == tunnel.receiver.address
    if not tunnel.is_on_link or (is_direct and route.interface == device.name):
        return None
    way = f"dev {route.interface}" if is_direct else f"via {route.hop} dev {route.interface}"
    return cause("tunnel_detour", way=way, interface=device.name, **_facts(tunnel))


def check_other_device(tunnel: Tunnel) -> Finding | None:
    """Return a finding if no packet arrives, and they leave by a device that lacks the sender's tunnel address.

    That may be intended, so check it last. It always is with the address on the loopback device.
    """
    route = tunnel.route
    device = tunnel.sender.address_device
    if tunnel.leg.arrived_sizes or not (route and route.hop and device):
        return None
    seen = tunnel.sender.seen_nics
    is_rerouted = bool(seen) and route.interface not in seen  # "ip route get" does not apply packet marks
    used = seen[0] if is_rerouted else route.interface
    if device.name in (used, "lo"):
        return None
    facts = {"used": used, "interface": device.name, "port": tunnel.port, **_facts(tunnel)}
    status = known_cause(tunnel.cluster, tunnel.leg.path, tunnel.sender.node, tunnel.receiver.node)
    return status or cause("tunnel_rerouted" if is_rerouted else "tunnel_other_device", **facts)


def check_route_mtu(tunnel: Tunnel) -> Finding | None:
    """Return a finding if the tunnel packets exceed the MTU of the route's device, or that of the route itself."""
    route = tunnel.route
    if route is None:
        return None
    finding = check_nic_mtu(tunnel, tunnel.sender, [route.interface, *tunnel.sender.seen_nics])
    if finding is None and route.mtu:
        return check_mtu(tunnel, "route_mtu", route.mtu, **_facts(tunnel))
    return finding


def check_neighbour(tunnel: Tunnel) -> Finding | None:
    """Return a finding if the next hop does not reply to ARP or NDP, with the reason if the receiver shows one."""
    route = tunnel.route
    if not (route and route.hop):
        return None
    neighbour = tunnel.sender.kernel.neighbour(tunnel.cluster, route)
    if neighbour is None or not neighbour.is_unreachable:
        return None
    if route.hop == tunnel.receiver.address and (finding := check_address(tunnel.receiver)):
        return finding
    return cause("tunnel_neighbour", hop=route.hop, interface=route.interface, **_facts(tunnel))


def check_neighbour_mac(tunnel: Tunnel) -> Finding | None:
    """Return a finding if no packet passes, and they are sent to a MAC address that the receiver does not have."""
    route = tunnel.route
    receiver = tunnel.receiver
    if tunnel.leg.arrived_sizes or route is None:
        return None
    has_seen_them = receiver.node in tunnel.leg.path.nodes_with_foreign_frames
    device = receiver.address_device
    if route.hop == receiver.address and device and device.mac:
        mac = _foreign_mac(tunnel, route.interface, is_proven=has_seen_them)
        if mac:
            return cause("tunnel_mac", mac=mac, own=device.mac, interface=route.interface, **_facts(tunnel))
    if has_seen_them and device and route.hop != receiver.address:
        return cause("tunnel_router_mac", node=receiver.node, address=receiver.address, own=device.mac)
    return None


def _foreign_mac(tunnel: Tunnel, interface: str, *, is_proven: bool) -> str:
    """Return the MAC address in the sender's entry for the receiver; "" if it is right, or may be."""
    target = tunnel.receiver.address
    lines = (tunnel.sender.read("ip", _family(target), "neigh") or "").splitlines()
    entries = [words for words in map(str.split, lines) if words[1:4] == ["dev", interface, "lladdr"]]
    entry = next((words for words in entries if words[0] == target), None)
    if entry is None or any(device.mac == entry[4] for device in tunnel.receiver.devices.values()):
        return ""
    # Some clouds reply to every ARP request with one address of their own.
    is_proxy = sum(words[4] == entry[4] for words in entries) > 1 and "PERMANENT" not in entry
    return entry[4] if is_proven or not is_proxy else ""


def _check_rejecting_route(tunnel: Tunnel) -> Finding | None:
    target = tunnel.receiver.address
    text = tunnel.sender.read("ip", _family(target), "route", "show", "table", "all") or ""
    routes = [
        words for words in map(str.split, text.splitlines()) if len(words) > 1 and words[0] in _REJECTING
    ]
    # Tables end with such a default route on purpose, for example those of VRFs.
    covering = [words for words in routes if in_networks(target, words[1])]
    if not covering:
        return None
    words = max(covering, key=lambda words: int(words[1].partition("/")[2] or 128))
    table = words[words.index("table") :][:2] if "table" in words else []
    return cause("tunnel_route_rejects", route=" ".join([*words[:2], *table]), **_facts(tunnel))


def _check_rejecting_rule(tunnel: Tunnel) -> Finding | None:
    family = _family(tunnel.receiver.address)
    for line in (tunnel.sender.read("ip", family, "rule", "show") or "").splitlines():
        priority, _, rule = line.partition(":")
        *selector, action = rule.split() or [""]
        if action in _REJECTING and all(_selector_matches(tunnel, selector)):
            facts = {"rule": rule.strip(), "priority": priority, "family": family}
            return cause("tunnel_rule_rejects", **facts, **_facts(tunnel))
    return None


def _selector_matches(tunnel: Tunnel, selector: list[str]) -> Iterator[bool]:
    """Yield whether each condition of an ip-rule(8) fits the tunnel packets. One that is not understood does not."""
    addresses = {"from": tunnel.fixed_source, "to": tunnel.receiver.address}
    values = {"ipproto": "udp", "dport": str(tunnel.port), "iif": "lo"}
    yield len(selector) % 2 == 0
    for keyword, value in zip(selector[::2], selector[1::2], strict=False):
        if keyword in addresses:
            yield value == "all" or bool(addresses[keyword] and in_networks(addresses[keyword], value))
        else:
            yield values.get(keyword) == value


def _family(address: str) -> str:
    return "-6" if ":" in address else "-4"


def _facts(tunnel: Tunnel) -> dict[str, str]:
    return {"node": tunnel.sender.node, "peer": tunnel.receiver.node, "target": tunnel.receiver.address}
