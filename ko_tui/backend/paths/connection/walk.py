"""Follow a request from the client's socket to the server's, and its reply back."""

from collections.abc import Sequence
from typing import NamedTuple

from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.model.facts.ports import nic_of_port
from ko_tui.backend.model.names.lookup import node_with_address
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.services.proxy import ServiceProxy, installed_proxy
from ko_tui.backend.paths.connection import faults
from ko_tui.backend.paths.connection.expectations import check_exit, check_translated
from ko_tui.backend.paths.connection.hosts import Host, Hosts
from ko_tui.backend.paths.connection.kernel import Routed
from ko_tui.backend.paths.connection.legs import Legs, delivered_packet
from ko_tui.backend.paths.connection.record import PathEnds, PathRecord, noting, reading
from ko_tui.backend.paths.connection.reentry import is_diverted, is_for_cluster
from ko_tui.backend.paths.connection.sockets import accept
from ko_tui.backend.paths.connection.tunnels import check_neighbour
from ko_tui.backend.paths.hops import AfterSyn, Hop, physical_route, unread_gateway
from ko_tui.backend.paths.trace.model import Leg
from ko_tui.backend.paths.trace.recorded import may_skip_unsaved
from ko_tui.errors import KoError
from ko_tui.ovn.effects import Effect, Part
from ko_tui.ovn.linux.packet import KernelPacket
from ko_tui.ovn.linux.routing import Route
from ko_tui.ovn.packet import DEFAULT_TTL, split_port
from ko_tui.texts.i18n import tr

MAX_HOPS = 6  # ends a routing loop


class Diversion(NamedTuple):
    """The OpenFlow of a node sends the packet of a ``leg`` to a ``port``, unlike the logical flows.

    It arrives there as ``packet``, for the address ``mac``, after the ``hops``.
    """

    leg: Leg
    port: str
    packet: KernelPacket
    mac: str
    hops: Sequence[Hop]


class Walk:
    """One connection, to one endpoint if it is balanced. ``predicted`` is its trace from the databases alone.

    ``entry`` is the number of hops before the last part of the request in OVN.
    """

    def __init__(self, predicted: Leg, endpoint: str, diversion: Diversion | None = None) -> None:
        self.diversion = diversion
        self._model = predicted.model
        self._plan = predicted.plan
        self.record = PathRecord(
            endpoint,
            predicted.service_endpoints,
            skips_unsaved=may_skip_unsaved(self._model.cluster, self._plan),
        )
        self.legs = Legs(predicted, self.record)
        self.entry = 0
        self.server = ""
        self.exit: Host | None = None  # the node or gateway by which the request leaves the cluster
        self._gateways: set[str] = set()  # pods that forward to a physical network
        self._answered: tuple[Host, Endpoint] | None = None  # the sender and its NIC, if OVN itself replies
        self._request = _first_packet(predicted, self.record)
        self._hosts = Hosts(self._model, self._request, self.record)

    def run(self) -> Walk:
        """Follow the connection as far as possible, and return the walk."""
        with self.record.until_end():
            client = self._hosts.of(self._plan.client)
            server, request = self._carry(*self._start(client))
            self._accept(server, request)
            self.record.is_reply = True
            receiver, reply = self._carry(*self._reply(server, request.reply()))
            if receiver is not client or reply.origin != self._request.target:
                raise faults.WrongReply(receiver.name, reply.origin, self._request.target).end()
            self.record.reply.append(Hop(Part.SOCKET, client.name))
            self.record.is_reply = False
            with noting(tr(faults.AFTER_SYN), AfterSyn()):
                self._hosts.pass_ack()
                self.legs.pass_ack()
        if not self.record.finding:
            self._note_cilium()
        return self

    def _note_cilium(self) -> None:
        """Leave the verdict open if Cilium is installed, or may be."""
        place = self._plan.source.display_key
        try:
            if installed_proxy(self._model.cluster) is ServiceProxy.CILIUM:
                self.record.add(
                    Part.FIREWALL, place, tr("the eBPF maps of Cilium were not read"), Effect.NOT_READ
                )
        except KoError as error:
            why = UnreadError.of(error, "DaemonSet").what
            self.record.add(
                Part.FIREWALL, place, tr("not checked for Cilium: {why}", why=why), Effect.NOT_READ
            )

    def _start(self, client: Host) -> tuple[Host, Routed]:
        source = self._plan.source
        if self._plan.client.kind != "address":
            return client, client.send(self._request)
        request = replace(self._request, source=self._plan.client.ips[0])
        if source.kind == "address":
            return client._replace(nics=[source]), client.send(request)
        node = self._hosts.of(nic_of_port(self._model, source.lsp) or source)
        self._gateways.add(node.name)
        return node, node.receive_from_network(request, request.destination)

    def _reply(self, server: Host, reply: KernelPacket) -> tuple[Host, Routed]:
        if self._answered is not None:
            host, nic = self._answered
            return host, host.receive(reply, nic, "")
        if self.exit is not None:
            return self.exit, self.exit.receive_from_network(reply, reply.destination)
        return server, server.send(reply)

    def _outside(self, packet: KernelPacket, localnet: str = "", mac: str = "") -> tuple[Host, Routed]:
        """Take a machine outside of the cluster to get a request, so that the way of its reply is read too."""
        if self._is_in_cluster(packet, localnet):
            raise PathEnds(physical_route(packet.destination))
        if packet.is_reply:
            raise PathEnds
        nic = Endpoint("address", packet.destination, ips=(packet.destination,), lsp=localnet, mac=mac)
        host = self._hosts.of(nic)
        return host, host.receive(packet, nic, mac)

    def _is_in_cluster(self, packet: KernelPacket, localnet: str) -> bool:
        """Return whether a packet on the physical network returns to the cluster."""
        if packet.is_reply:
            return self._plan.client.kind != "address"
        return is_for_cluster(self._model, self._plan, packet.destination, passed_proxy=not localnet)

    def _carry(self, host: Host, routed: Routed) -> tuple[Host, KernelPacket]:
        """Return the host that keeps a packet, and the packet there."""
        for _hop in range(MAX_HOPS):
            with reading(Part.ROUTE, host.name):
                nic = None if routed.is_local else host.nic_of(routed.route.device)
                if nic is None and host.is_node and host.kernel and not routed.packet.is_reply:
                    check_translated(host.kernel, routed, self._plan.service)
                if routed.is_local:
                    self._check_owner(host, routed)
                    return host, routed.packet
                host, routed = self._through_ovn(host, nic, routed) if nic else self._by_network(host, routed)
        raise _by_route(faults.WrongRoute, host, routed)

    def _check_owner(self, host: Host, routed: Routed) -> None:
        """End the path of a packet for one end of the connection that stays in another host."""
        address = routed.packet.destination
        end = self._plan.client if routed.packet.is_reply else self._plan.destination
        is_own = any(address in nic.ips for nic in host.nics)
        if end.lsp and address in end.ips and not is_own:
            raise faults.OwnAddress(host.name, address, routed.route.device).end()

    def _through_ovn(self, host: Host, nic: Endpoint, routed: Routed) -> tuple[Host, Routed]:
        if not routed.packet.is_reply:
            self.entry = len(self.record.request)
        if (other := self.diversion) and (nic.lsp, routed.packet.destination) == (
            other.leg.plan.packet.inport,
            other.leg.plan.packet.ip_dst,
        ):
            self.record.current.extend(other.hops)
            return self._receive(other.leg, other.port, other.packet, other.mac)
        leg = self.legs.trace(host, nic, routed)
        _check_ttl(host, leg)
        if leg.flows.is_answered:
            self._answered = host, nic
            router = Endpoint("address", routed.packet.destination, ips=(routed.packet.destination,))
            return Host(router.name, [router], None), Routed(routed.packet, Route("local"))
        ports = leg.traced.outputs
        if len(ports) != 1:
            raise PathEnds.unread(Part.ROUTE, "OVN", tr("it is flooded to {count} ports", count=len(ports)))
        if leg.traced.goes_to_physical_network:
            self._check_diversion(leg)
            if routed.packet.destination == leg.physical_gateway and not routed.packet.is_reply:
                self.record.request.append(unread_gateway(leg.physical_gateway))
            return self._outside(delivered_packet(leg), ports[0], leg.traced.last_packet.get("eth.dst", ""))
        return self._receive(leg, ports[0], delivered_packet(leg), leg.traced.last_packet.get("eth.dst", ""))

    def _receive(self, leg: Leg, port: str, packet: KernelPacket, mac: str) -> tuple[Host, Routed]:
        destination = leg.plan.destination
        is_known = destination.lsp == port and destination.kind != "node"
        receiver = destination if is_known else nic_of_port(self._model, port)
        if receiver is None:
            raise PathEnds.unread(Part.DEVICE, port, tr("the owner of this port is unknown"))
        host = self._hosts.of(receiver)
        if leg.observed.gateway:
            self._gateways.add(host.name)
        return host, host.receive(packet, receiver, mac)

    def _check_diversion(self, leg: Leg) -> None:
        """Name the route that sends a request out of the cluster, since its path cannot be read from there."""
        finding = leg.end.statement
        if is_diverted(leg):
            self.record.request.append(Hop.unread(Part.WIRE, "", replace(finding, severity=Severity.UNKNOWN)))

    def _by_network(self, host: Host, routed: Routed) -> tuple[Host, Routed]:
        """Follow a packet that leaves by a device outside of OVN, to another node."""
        if host.kernel is None or not (host.is_node or host.name in self._gateways):
            raise _by_route(faults.UnknownRoute, host, routed)
        for address in dict.fromkeys((routed.next_hop, routed.packet.destination)):
            if node := node_with_address(self._model.cluster, address):
                peer = self._hosts.of(node)
                check_neighbour(host.kernel, routed, peer.kernel)
                self.record.add_wire()
                return peer, peer.receive_from_network(routed.packet, address)
        if host.is_node:
            check_exit(host.kernel, routed, self._plan.client)
        check_neighbour(host.kernel, routed, None)
        outside = self._outside(routed.packet)
        source = routed.packet.source
        if not host.kernel.stack.is_local(source):
            leg = self.legs.last_request
            if leg and source != delivered_packet(leg).source:
                raise faults.ForeignSource(host.name, source).end()
            raise PathEnds  # the reply may return by another node
        self.exit = host
        return outside

    def _accept(self, server: Host, request: KernelPacket) -> None:
        self.server = server.name
        if server.kernel is not None:
            sockets = tr("the receiver's sockets")
            with reading(Part.SOCKET, server.name), self.record.if_saved(Part.SOCKET, server.name, sockets):
                self.record.add(Part.SOCKET, server.name, accept(server.kernel, request, self._plan.service))


def _check_ttl(host: Host, leg: Leg) -> None:
    if host.kernel and not host.is_node and leg.plan.packet.family == 4:
        ttl = host.kernel.stack.default_ttl()
        if ttl <= DEFAULT_TTL - int(leg.traced.last_packet.get("ip.ttl", DEFAULT_TTL)):
            raise faults.LowTtl(host.name, ttl).end()


def _by_route(fault: type[faults.RouteFault], host: Host, routed: Routed) -> PathEnds:
    packet = routed.packet
    return fault(host.name, packet.destination, routed.route.description, packet.family).end()


def _first_packet(predicted: Leg, record: PathRecord) -> KernelPacket:
    """Return the request of the client's socket. Cilium and session affinity are taken to send it to an endpoint."""
    plan = predicted.plan
    packet = plan.packet
    is_by_client = plan.proxied is not None and plan.proxied.is_chosen_by_client
    target = plan.dialled
    if predicted.service_endpoints and (is_by_client or predicted.observed.is_affinity_repeat):
        target = record.choose(predicted.service_endpoints)
    address, port = split_port(target)
    return KernelPacket("", address, str(packet.protocol), int(port or 0), source_port=packet.src_port)
