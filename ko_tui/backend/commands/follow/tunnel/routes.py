"""Check the sender's route and neighbour entry for the tunnel packets."""

from msgspec.structs import replace

from ko_tui.backend.commands.follow.evidence import known_cause
from ko_tui.backend.commands.follow.model import cause
from ko_tui.backend.commands.follow.tunnel.devices import check_address, check_mtu, check_nic, check_nic_mtu
from ko_tui.backend.commands.follow.tunnel.ends import Tunnel
from ko_tui.backend.model.facts.routes import KernelRoute
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.paths.connection import faults, tunnels
from ko_tui.backend.paths.connection.kernel import Routed
from ko_tui.ovn.linux.routing import Route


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
    packet = replace(tunnel.packet, source=tunnel.fixed_source)
    fault = tunnel.fault_in_sender(lambda kernel: kernel.route(packet))
    if fault and fault.key == faults.RejectingRoute.key:
        return fault
    return check_address(sender) or cause("no_tunnel_route", **_facts(tunnel))


def check_detour(tunnel: Tunnel) -> Finding | None:
    """Return a finding if no packet passes, and the route avoids the network that both tunnel addresses are in."""
    route = tunnel.route
    device = tunnel.sender.address_device
    if tunnel.span.arrived_sizes or not (route and route.hop and device):
        return None
    if route.interface == "ovn0":
        return cause("tunnel_loop", **_facts(tunnel))
    is_direct = route.hop == tunnel.receiver.address
    if not tunnel.is_on_link or (is_direct and route.interface == device.name):
        return None
    return cause("tunnel_detour", way=_way(tunnel, route), interface=device.name, **_facts(tunnel))


def check_other_device(tunnel: Tunnel) -> Finding | None:
    """Return a finding if no packet arrives, and they leave by a device that lacks the sender's tunnel address.

    That may be intended, so check it last. It always is with the address on the loopback device.
    """
    route = tunnel.route
    device = tunnel.sender.address_device
    if tunnel.span.arrived_sizes or not (route and route.hop and device):
        return None
    seen = tunnel.sender.seen_nics
    is_rerouted = bool(seen) and route.interface not in seen  # "ip route get" does not apply packet marks
    used = seen[0] if is_rerouted else route.interface
    if device.name in (used, "lo"):
        return None
    facts = {"used": used, "interface": device.name, "port": tunnel.port, **_facts(tunnel)}
    status = known_cause(tunnel.cluster, tunnel.span.path, tunnel.sender.node, tunnel.receiver.node)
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
    text = f"{tunnel.receiver.address} {_way(tunnel, route)}"
    routed = Routed(tunnel.packet, Route("unicast", device=route.interface, gateway=route.hop, text=text))
    fault = tunnel.fault_in_sender(lambda kernel: tunnels.check_neighbour(kernel, routed, None))
    if fault and route.hop == tunnel.receiver.address:
        return check_address(tunnel.receiver) or fault
    return fault


def check_neighbour_mac(tunnel: Tunnel) -> Finding | None:
    """Return a finding if no packet passes, and they are sent to a MAC address that the receiver does not have."""
    route = tunnel.route
    receiver = tunnel.receiver
    if tunnel.span.arrived_sizes or route is None:
        return None
    has_seen_them = receiver.node in tunnel.span.path.nodes_with_foreign_frames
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
    lines = (tunnel.sender.read("ip", f"-{tunnel.packet.family}", "neigh") or "").splitlines()
    entries = [words for words in map(str.split, lines) if words[1:4] == ["dev", interface, "lladdr"]]
    entry = next((words for words in entries if words[0] == target), None)
    if entry is None or any(device.mac == entry[4] for device in tunnel.receiver.devices.values()):
        return ""
    # Some clouds reply to every ARP request with one address of their own.
    is_proxy = sum(words[4] == entry[4] for words in entries) > 1 and "PERMANENT" not in entry
    return entry[4] if is_proven or not is_proxy else ""


def _way(tunnel: Tunnel, route: KernelRoute) -> str:
    via = "" if route.hop == tunnel.receiver.address else f"via {route.hop} "
    return f"{via}dev {route.interface}"


def _facts(tunnel: Tunnel) -> dict[str, str]:
    return {"node": tunnel.sender.node, "peer": tunnel.receiver.node, "target": tunnel.receiver.address}
