"""What the kernel of a pod or node does with the packets of one connection, in the order of netfilter's hooks."""

from ipaddress import ip_address
from typing import NamedTuple

from msgspec.structs import replace

from ko_tui.backend.model.facts.stack import Stack
from ko_tui.backend.paths.connection import faults
from ko_tui.backend.paths.connection.devices import pass_device
from ko_tui.backend.paths.connection.firewall import Firewall
from ko_tui.backend.paths.connection.record import PathRecord
from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.effects import Part
from ko_tui.ovn.linux.hooks import ALL_PRIORITIES, Hook
from ko_tui.ovn.linux.packet import KernelPacket, SocketOwner
from ko_tui.ovn.linux.routing import Route
from ko_tui.texts.i18n import tr

_LOOPBACK = {4: "127.0.0.1", 6: "::1"}
_BEFORE_IPVS = range(ALL_PRIORITIES.start, -98)  # in the hook OUTPUT
_AFTER_IPVS = Hook("OUTPUT", priorities=range(_BEFORE_IPVS.stop, ALL_PRIORITIES.stop))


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


class _Connection(NamedTuple):
    """An entry of conntrack: a request as it entered the kernel, and as it left or reached its socket."""

    original: KernelPacket
    translated: KernelPacket


class Kernel:
    """The kernel of ``place``. Without ``has_nat``, that table is not read. Methods raise PathEnds and UnreadError."""

    def __init__(self, stack: Stack, place: str, record: PathRecord, *, has_nat: bool = True) -> None:
        self.stack = stack
        self.place = place
        self._record = record
        self._has_nat = has_nat
        self.firewall = Firewall(stack, place, record, has_nat=has_nat)
        self.client = SocketOwner()  # of the socket that sends a request
        self._connections: dict[KernelPacket, _Connection] = {}  # by the headers of their replies

    def send(self, packet: KernelPacket) -> Routed:
        """Return where the packet of a socket goes. One without a source gets that of its route."""
        if not packet.is_reply:
            packet = replace(packet, owner=self.client)
        if not packet.source:
            packet = replace(packet, source=self._source_for(self.route(packet), packet.destination))
        sent = packet.headers()
        packet = self._reflect_mark(self._enter(packet))
        packet = replace(packet, interface=_device(self.route(packet)))
        hook = self._hook("OUTPUT", sent, _LOOPBACK[packet.family])
        packet = self.firewall.pass_hook(hook._replace(priorities=_BEFORE_IPVS), packet)
        return self._finish_output(sent, self._balance(packet))

    def receive(self, received: KernelPacket, device: str) -> Routed:
        """Return where a packet goes that arrives on a device."""
        pass_device(self.stack, self.place, device, "ingress", received)
        hook = self._hook("PREROUTING", received, self._address_on(device, received.source))
        packet = self.firewall.pass_hook(hook, replace(self._enter(received), in_interface=device))
        route = self.route(packet)
        self._check_source(packet, route)
        if route.type == "local":
            return self._deliver(received, packet, route)
        self.check_forwarding(packet)
        self.firewall.check_xfrm(packet, "fwd")
        packet = self.firewall.pass_hook(Hook("FORWARD"), replace(packet, interface=route.device))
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
        packet = self.firewall.pass_hook(self._hook("INPUT", received), packet)
        balanced = self._balance(packet)
        if balanced is packet:
            if packet.in_interface != "lo":
                self.firewall.check_xfrm(packet, "in")
            self._track(received, packet)
            return Routed(packet, route)
        packet = replace(balanced, in_interface="")
        return self._finish_output(received, replace(packet, interface=_device(self.route(packet))))

    def _finish_output(self, original: KernelPacket, packet: KernelPacket) -> Routed:
        packet = self.firewall.pass_hook(_AFTER_IPVS, packet)
        as_routed = packet.with_marks(marks._replace(mark=marks.route_mark) for marks in packet.marks)
        return self._leave(original, packet, self.route(as_routed))

    def _leave(self, original: KernelPacket, packet: KernelPacket, route: Route) -> Routed:
        if len(route.devices) > 1:
            raise faults.UnknownRoute(self.place, packet.destination, route.description, packet.family).end()
        device = _device(route)
        hop = route.gateway or packet.destination
        via = f" via {route.gateway}" if route.gateway else ""
        self._record.add(Part.ROUTE, self.place, f"dev {device}{via} src {packet.source}")
        hook = self._hook("POSTROUTING", original, self._address_on(route.device, hop))
        packet = self.firewall.pass_hook(hook, replace(packet, interface=device))
        pass_device(self.stack, self.place, device, "egress", packet)
        if route.type == "local":
            return self._loop_back(original, packet, route)
        self._track(original, packet)
        self.firewall.check_xfrm(packet, "out")
        if packet.family == 6 and not self.stack.neighbour(hop, device).mac:
            self.firewall.filter_discovery(self._address_on(device, hop), hop, device)
        return Routed(packet.headers(), route)

    def _loop_back(self, original: KernelPacket, packet: KernelPacket, route: Route) -> Routed:
        """Receive a packet on lo, where it keeps its route, its marks and its entry of conntrack."""
        packet = replace(packet, in_interface="lo", interface="", owner=SocketOwner())
        pass_device(self.stack, self.place, "lo", "ingress", packet)
        return self._deliver(original, self.firewall.pass_hook(Hook("PREROUTING"), packet), route)

    def _hook(self, name: str, original: KernelPacket, own_address: str = "") -> Hook:
        connection = self._connections.get(original.headers())
        return Hook(name, own_address, connection.original.reply() if connection else None)

    def _enter(self, packet: KernelPacket) -> KernelPacket:
        """Return a packet before its first hook, with what conntrack is going to find for it."""
        connection = self._connections.get(packet.headers())
        if connection is None:
            is_stray = packet.is_reply and packet.protocol != "udp"
            return replace(packet, is_raw=True, state="INVALID" if is_stray else "NEW")
        request = connection.translated
        packet = replace(
            packet,
            is_raw=True,
            state="ESTABLISHED",
            asked=request.asked,
            asked_port=request.asked_port,
            has_snat=request.has_snat,
        )
        return packet.with_marks(marks.of_connection for marks in request.marks)

    def _reflect_mark(self, packet: KernelPacket) -> KernelPacket:
        """Return a reply with the mark of its request, if a setting asks for that."""
        connection = self._connections.get(packet.headers())
        marks = connection.translated.marks if connection else []
        setting = {"tcp": "ipv4/tcp_fwmark_accept", "icmp": f"ipv{packet.family}/fwmark_reflect"}.get(
            packet.protocol
        )
        if setting and any(own.mark for own in marks) and self.stack.is_enabled(setting):
            return packet.with_marks(own._replace(route_mark=own.mark) for own in marks)
        return packet

    def _track(self, original: KernelPacket, packet: KernelPacket) -> None:
        if packet.state != "UNTRACKED" and not packet.is_reply:
            self._connections.setdefault(packet.reply(), _Connection(original, packet))

    def _balance(self, packet: KernelPacket) -> KernelPacket:
        return self.firewall.balance(packet) if self._has_nat and not packet.is_reply else packet

    def route(self, packet: KernelPacket) -> Route:
        """Return the usable route of a packet."""
        route = self.stack.route(packet)
        if route.is_usable:
            return route
        rejection = faults.NoRoute if route.type == "none" else faults.RejectingRoute
        fault = rejection if route.rejects else faults.UnknownRoute
        raise fault(self.place, packet.destination, route.description, packet.family).end()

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
            ((address in link.deprecated, link.name != device, not in_networks(address, networks)), address)
            for link in self.stack.links()
            for address in link.addresses
            if _can_send_from(address, self.stack.family)
        )
        return min(ranked, key=lambda entry: entry[0], default=(None, _LOOPBACK[self.stack.family]))[1]

    def _check_source(self, packet: KernelPacket, route: Route) -> None:
        """Validate the source of an IPv4 packet as ip-sysctl.rst describes for rp_filter and accept_local."""
        if packet.family == 6:
            return
        device = packet.in_interface
        back = self._route_back(packet, route)
        if back.type == "local" and not self.stack.is_enabled_on(device, "accept_local"):
            raise faults.OwnAddress(self.place, packet.source, back.device).end()
        settings = self.stack.device_settings()
        modes = {settings.get(name, {}).get("rp_filter") for name in ("all", device)}
        is_valid = (
            back.is_usable
            if "loose" in modes
            else "strict" not in modes or (back.is_usable and device in back.devices)
        )
        if not is_valid:
            fault = faults.UnknownRouteBack if back.type == "unknown" else faults.ReversePath
            raise fault(self.place, packet.source, device, back.description or tr("none"), 4).end()

    def _route_back(self, packet: KernelPacket, route: Route) -> Route:
        reply = replace(packet.reply(), in_interface=_device(route))
        plain = self.stack.route(reply)
        marked = self.stack.route(reply.with_marks(packet.marks))
        uses_mark = marked != plain and self.stack.is_enabled_on(packet.in_interface, "src_valid_mark")
        return marked if uses_mark else plain

    def check_forwarding(self, packet: KernelPacket) -> None:
        """End the path of a packet for another host if forwarding is off."""
        if not self.stack.forwards(packet.in_interface):
            setting = self.stack.forwarding_setting(packet.in_interface)
            raise faults.NoForwarding(self.place, packet.destination, setting).end()


def _device(route: Route) -> str:
    return "lo" if route.type == "local" else route.device


def _can_send_from(address: str, family: int) -> bool:
    parsed = ip_address(address)
    return parsed.version == family and not parsed.is_loopback and not (family == 6 and parsed.is_link_local)
