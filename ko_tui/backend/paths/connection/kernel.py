"""What the kernel of a pod or node does with the packets of one connection, in the order of netfilter's hooks."""

from __future__ import annotations

from ipaddress import ip_address
from typing import NamedTuple

from msgspec.structs import replace

from ko_tui.backend.model.facts.stack import Stack
from ko_tui.backend.paths.connection import faults
from ko_tui.backend.paths.connection.devices import pass_device
from ko_tui.backend.paths.connection.firewall import Firewall
from ko_tui.backend.paths.connection.record import PathRecord
from ko_tui.i18n import tr
from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.linux.packet import KernelPacket
from ko_tui.ovn.linux.routing import Route

_LOOPBACK = {4: "127.0.0.1", 6: "::1"}


class Routed(NamedTuple):
    """A packet that leaves a kernel by a route, or that is for one of its sockets."""

    packet: KernelPacket
    route: Route

    @property
    def is_local(self) -> bool:
        return self.route.type == "local"

    @property
    def next_hop(self) -> str:
        return self.route.gateway or self.packet.destination


class Kernel:
    """The kernel of ``place``. Without ``has_nat``, that table is not read. Methods raise PathEnds and UnreadError."""

    def __init__(self, stack: Stack, place: str, record: PathRecord, *, has_nat: bool = True) -> None:
        self.stack = stack
        self.place = place
        self._record = record
        self._has_nat = has_nat
        self.firewall = Firewall(stack, place, record)
        self._replies: dict[KernelPacket, KernelPacket] = {}  # conntrack: as they arrive -> as they leave

    def send(self, packet: KernelPacket) -> Routed:
        """Return where the packet of a socket goes. One without a source gets that of its route."""
        self._note_nftables()
        if not packet.source:
            packet = replace(packet, source=self._source_for(self.route(packet), packet.destination))
        sent = packet
        route = self.route(packet)
        packet = replace(packet, interface=_device(route), state=self._state(sent))
        packet = self.firewall.filter("OUTPUT", packet, "raw", "mangle")
        packet = self._balance(self._change_destination("OUTPUT", packet, _LOOPBACK[packet.family]))
        route = self.route(packet)
        return self._leave(sent, self.firewall.filter("OUTPUT", packet, "filter"), route)

    def receive(self, received: KernelPacket, device: str) -> Routed:
        """Return where a packet goes that arrives on a device."""
        self._note_nftables()
        pass_device(self.stack, self.place, device, "ingress", self._record)
        packet = replace(received, in_interface=device, state=self._state(received))
        packet = self.firewall.filter("PREROUTING", packet, "raw", "mangle")
        if device != "lo":
            own_address = self._address_on(device, packet.source)
            packet = self._change_destination("PREROUTING", packet, own_address)
            self._check_source(packet)
        route = self.route(packet)
        if route.type == "local":
            return self._deliver(received, packet, route)
        self.check_forwarding(packet)
        self.firewall.check_xfrm(packet, "fwd")
        packet = self.firewall.filter("FORWARD", replace(packet, interface=route.device), "mangle", "filter")
        return self._leave(received, packet, route)

    def receive_from_network(self, packet: KernelPacket, address: str) -> Routed:
        """Like :meth:`receive`, on the Ethernet device with an address, or else on the one towards the sender."""
        back = self.stack.route(KernelPacket(address, packet.source, packet.protocol, 0))
        own = (
            link.name
            for link in self.stack.links()
            if address in link.addresses and link.uses_arp and link.mac
        )
        return self.receive(packet, next(own, back.device))

    def _deliver(self, received: KernelPacket, packet: KernelPacket, route: Route) -> Routed:
        packet = self.firewall.filter("INPUT", packet, "mangle", "filter")
        balanced = self._balance(packet)
        if balanced is packet:
            if packet.in_interface != "lo":
                self.firewall.check_xfrm(packet, "in")
            return Routed(self._track(received, packet), route)
        packet = replace(balanced, in_interface="")
        route = self.route(packet)
        packet = self.firewall.filter("OUTPUT", replace(packet, interface=_device(route)), "filter")
        return self._leave(received, packet, route)

    def _leave(self, original: KernelPacket, packet: KernelPacket, route: Route) -> Routed:
        device = _device(route)
        hop = route.gateway or packet.destination
        via = f" via {route.gateway}" if route.gateway else ""
        self._record.add("route", self.place, f"dev {device}{via} src {packet.source}")
        packet = self.firewall.filter("POSTROUTING", replace(packet, interface=device), "mangle")
        if self._has_nat and not packet.is_reply:
            packet = self.firewall.translate("POSTROUTING", packet, self._address_on(route.device, hop))
        packet = self._track(original, packet).headers()
        pass_device(self.stack, self.place, device, "egress", self._record)
        if route.type == "local":
            return self.receive(packet, "lo")
        self.firewall.check_xfrm(packet, "out")
        if packet.family == 6 and not self.stack.neighbour(hop, device).mac:
            self.firewall.filter_discovery(self._address_on(device, hop), hop, device)
        return Routed(packet, route)

    def _state(self, packet: KernelPacket) -> str:
        if packet in self._replies or packet in self._replies.values():
            return "ESTABLISHED"
        return "INVALID" if packet.is_reply and packet.protocol != "udp" else "NEW"

    def _track(self, original: KernelPacket, packet: KernelPacket) -> KernelPacket:
        """Remember a request. Return a reply with the source that its request was sent to."""
        if packet.state == "UNTRACKED":
            return packet
        if not packet.is_reply:
            self._replies.setdefault(packet.reply(), original.reply())
            return packet
        restored = self._replies.get(original, packet)
        return replace(packet, source=restored.source, source_port=restored.source_port)

    def _change_destination(self, hook: str, packet: KernelPacket, own_address: str) -> KernelPacket:
        if packet.state == "ESTABLISHED":
            restored = self._replies.get(packet.headers(), packet)
            return replace(packet, destination=restored.destination, port=restored.port)
        return self.firewall.translate(hook, packet, own_address) if self._has_nat else packet

    def _balance(self, packet: KernelPacket) -> KernelPacket:
        return self.firewall.balance(packet) if self._has_nat and not packet.is_reply else packet

    def route(self, packet: KernelPacket) -> Route:
        """Return the usable route of a packet."""
        route = self.stack.route(packet)
        if route.is_usable:
            if len(route.devices) > 1:
                self._record.add(
                    "route", self.place, tr("only the first of several next hops was read"), "unread"
                )
            return route
        fault = {"none": faults.NO_ROUTE, "unknown": faults.UNKNOWN_ROUTE}.get(
            route.type, faults.REJECTING_ROUTE
        )
        raise fault.at(self.place, address=packet.destination, route=route.description, family=packet.family)

    def _source_for(self, route: Route, destination: str) -> str:
        if route.source or route.type == "local":
            return route.source or destination
        return self._address_on(
            route.device, destination if ":" in destination else route.gateway or destination
        )

    def _address_on(self, device: str, peer: str) -> str:
        """Return the address for packets to a peer: one of the device, in the peer's subnet if there is one."""
        networks = ",".join(
            route.network
            for route in self.stack.routes()
            if route.device == device and " proto kernel " in route.text and in_networks(peer, route.network)
        )
        ranked = (
            ((link.name != device, not in_networks(address, networks)), address)
            for link in self.stack.links()
            for address in link.addresses
            if _can_send_from(address, self.stack.family)
        )
        return min(ranked, key=lambda entry: entry[0], default=(None, _LOOPBACK[self.stack.family]))[1]

    def _check_source(self, packet: KernelPacket) -> None:
        """Validate the source of an IPv4 packet as ip-sysctl.rst describes for rp_filter and accept_local."""
        if packet.family == 6:
            return
        device = packet.in_interface
        back = self.stack.route(packet.reply())
        if back.type == "local":
            raise faults.OWN_ADDRESS.at(self.place, address=packet.source, device=back.device)
        settings = self.stack.device_settings()
        modes = {settings.get(name, {}).get("rp_filter") for name in ("all", device)}
        is_valid = back.is_usable if "loose" in modes else "strict" not in modes or device in back.devices
        if not is_valid and back.type != "unknown":
            raise faults.REVERSE_PATH.at(
                self.place,
                address=packet.source,
                device=device,
                route=back.description or tr("none"),
                family=4,
            )

    def check_forwarding(self, packet: KernelPacket) -> None:
        """End the path of a packet for another host if forwarding is off."""
        if not self.stack.forwards(packet.in_interface):
            setting = self.stack.forwarding_setting(packet.in_interface)
            raise faults.NO_FORWARDING.at(self.place, address=packet.destination, setting=setting)

    def _note_nftables(self) -> None:
        names = [name for name in self.stack.nft_tables() if self._has_nat or name != "kube-proxy"]
        if names:
            self._record.add(
                "firewall",
                self.place,
                tr("nftables table {names} not read", names=", ".join(names)),
                "unread",
            )


def _device(route: Route) -> str:
    return "lo" if route.type == "local" else route.device


def _can_send_from(address: str, family: int) -> bool:
    parsed = ip_address(address)
    return parsed.version == family and not parsed.is_loopback and not (family == 6 and parsed.is_link_local)
