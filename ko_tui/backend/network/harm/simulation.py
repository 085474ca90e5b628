"""Send a connection's first packet through the logical flows, as the hosts at its ends would."""

from collections.abc import Callable, Iterator, Sequence
from ipaddress import IPv4Address, IPv6Address
from itertools import pairwise
from typing import NamedTuple

from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.progress import check_cancelled
from ko_tui.backend.model.simulator import SIMULATOR_LOCK
from ko_tui.backend.network.harm.connections import Connection, require_addresses
from ko_tui.ovn.addresses import canonical_text, in_networks
from ko_tui.ovn.language.actions import ActionCall, UnknownAction
from ko_tui.ovn.language.lexer import mac
from ko_tui.ovn.output.trace_model import Outcome
from ko_tui.ovn.ovsdb.rows import many
from ko_tui.ovn.packet import BROADCAST, multicast_mac, with_port
from ko_tui.ovn.reason import Reason
from ko_tui.ovn.simulate.clauses import next_hop_of, state_of
from ko_tui.ovn.simulate.conntrack import Tracker, connection_key
from ko_tui.ovn.simulate.flow_index import Step
from ko_tui.ovn.simulate.options import ASSUMED_MAC, SimulationOptions
from ko_tui.ovn.simulate.packet_state import apply_late_source
from ko_tui.ovn.simulate.simulator import Simulation, Simulator
from ko_tui.ovn.simulate.southbound import Port
from ko_tui.util.regex import regex

MAX_CHOICES = 4  # next hops of one packet that are followed
_ACL_DIRECTIONS = {"ingress": "from-lport", "egress": "to-lport"}
_KEEPS_BACKEND = regex(r'chk_lb_aff\(|hash_fields="(?:ip(?:v6)?_src,?)+"')


class Arrival(NamedTuple):
    """A packet that leaves OVN by a port, with its headers there."""

    port: Port
    mac: str
    source: str
    address: str
    destination_port: int


class Passage:
    """What the flows do with a packet. Without a ``simulation``, its sender has no port or finds no gateway."""

    def __init__(self, connection: Connection, simulation: Simulation | None = None) -> None:
        self.connection = connection
        self._simulation = simulation
        self.steps: Sequence[Step] = simulation.steps if simulation else ()
        self.tracker = (simulation and simulation.tracker) or Tracker()
        self.arrivals = [_arrival(step, port, connection.family) for step, port in _outputs(self.steps)]

    def other_choices(self, options: SimulationOptions) -> Iterator[SimulationOptions]:
        """Yield the options for the ways that the packet could have taken instead."""
        if self._simulation is not None:
            counts = self._simulation.alternatives
            picks = range(1, min(max(counts, default=1), MAX_CHOICES))
            yield from (replace(options, picks=(pick,) * len(counts)) for pick in picks)
            ties = (flows for datapath, flows in self._simulation.ties if datapath.kind == "router")
            yield from (
                replace(options, tie_winner=flow.uuid) for tied in ties for flow in tied[:MAX_CHOICES]
            )

    def reaches(self, end: Endpoint) -> bool:
        """Return whether a pod or node accepts the packet. A node also accepts what it forwards."""
        return any(
            (each.port.name, each.mac) == (end.lsp, end.mac)
            and _is_bound(each.port)
            and (end.kind == "node" or each.address in end.ips)
            for each in self.arrivals
        )

    @property
    def is_answered(self) -> bool:
        """Whether the sender gets a packet from the address that it has sent to."""
        connection = self.connection
        sent = connection.sender.lsp, connection.address
        return any((each.port.name, each.source) == sent for each in self.arrivals) and not self.filtered_on

    @property
    def exits(self) -> list[Arrival]:
        """The copies that another port than the sender's gets. A host ignores those for other MAC addresses."""
        return [
            each
            for each in self.arrivals
            if each.port.name != self.connection.sender.lsp
            and (each.port.type == "localnet" or (_is_bound(each.port) and each.mac != ASSUMED_MAC))
        ]

    @property
    def filtered_on(self) -> str:
        """The switch on which an ACL drops or rejects the packet, or ""."""
        return next((each.datapath for each in self._filter_outcomes()), "")

    @property
    def filter_direction(self) -> str:
        """The direction of that ACL, or ""."""
        return next((_ACL_DIRECTIONS[each.pipeline] for each in self._filter_outcomes()), "")

    def _filter_outcomes(self) -> list[Outcome]:
        with SIMULATOR_LOCK:
            outcomes = self._simulation.tree().outcomes if self._simulation else ()
        return [each for each in outcomes if each.reason in (Reason.ACL, Reason.REJECT)]

    @property
    def is_unknown(self) -> bool:
        """Whether it meets an action that the simulator does not know."""
        actions = (action for step in self.steps if step.flow for action in step.flow.actions)
        return any(isinstance(action, UnknownAction) for action in actions)

    @property
    def routers(self) -> list[str]:
        """The names of the routers that it enters."""
        return list(
            dict.fromkeys(each.datapath.name for each in self.steps if each.datapath.kind == "router")
        )

    @property
    def next_hop(self) -> str:
        """The address to which the first router sends it; "" if it does not get that far."""
        resolving = (step for step in self.steps if step.flow and step.flow.name == "lr_in_arp_resolve")
        return next(
            (hop for step in resolving for hop in next_hop_of(step.state, step.visited.layout).values()), ""
        )

    @property
    def unresolved_hop(self) -> tuple[str, str] | None:
        """The router and the next hop for which it has to send an ARP or ND request."""
        for before, step in pairwise(self.steps):
            if mac(step.state["eth.dst"]) == ASSUMED_MAC != mac(before.state["eth.dst"]):
                hops = next_hop_of(before.state, before.visited.layout).values()
                return next(((before.datapath.name, hop) for hop in hops), None)
        return None

    @property
    def backends(self) -> set[str]:
        """The ``ADDRESS:PORT`` among which a load balancer chooses."""
        actions = (action for step in self.steps if step.flow for action in step.flow.actions)
        return {
            with_port(str(backend.address), backend.port or None)
            for action in actions
            if isinstance(action, ActionCall)
            for backend in action.arguments.get("backends", ())
        }

    @property
    def keeps_backend(self) -> bool:
        """Whether the load balancer chooses the same backend for the sender's next connections."""
        return any(_KEEPS_BACKEND.search(step.flow.actions_text) for step in self.steps if step.flow)


def _is_bound(port: Port) -> bool:
    return bool(port.chassis) and not port.type


def _outputs(steps: Sequence[Step]) -> Iterator[tuple[Step, Port]]:
    for step in steps:
        if step.pipeline == "egress" and step.flow and step.flow.actions_text == "output;":
            port = step.datapath.ports.get(step.state["outport"] & 0xFFFF)
            if port and not port.peer:
                yield step, port


def _arrival(step: Step, port: Port, family: int) -> Arrival:
    state = dict(step.state)
    apply_late_source(state)
    key = connection_key(state)
    source, address = (
        str(IPv6Address(number) if family == 6 else IPv4Address(number & 0xFFFFFFFF))
        for number in (key.source, key.destination)
    )
    return Arrival(port, mac(state["eth.dst"]), source, address, key.destination_port)


class Flows:
    """The logical flows of a cluster. ``sent`` counts the packets.

    ``mac_of`` returns the MAC address with which an address of a VPC replies to ARP or ND, or "".
    """

    def __init__(self, simulator: Simulator, mac_of: Callable[[str, str], str]) -> None:
        self._mac_of = mac_of
        self._simulator = simulator
        self._southbound = simulator.southbound
        self._passages: dict[Connection, list[Passage]] = {}
        self._links: dict[str, list[Port]] = {}
        self.sent = 0

    def members(self, name: str) -> Sequence[str]:
        """Return the addresses of a set; none if it does not exist."""
        return self._southbound.address_sets.get(name, ())

    def is_working(self, end: Endpoint) -> bool:
        """Return whether an end has a port on its switch that a node has claimed."""
        port = self._southbound.ports.get(end.lsp)
        return port is not None and _is_bound(port) and port.datapath.name == end.switch

    def links(self, switch: str) -> Sequence[Port]:
        """Return the ports of a switch that lead to a router or to a physical network."""
        if switch not in self._links:
            datapaths = (each for each in self._southbound.datapaths.values() if each.name == switch)
            ports = (port for each in datapaths if each.kind == "switch" for port in each.ports.values())
            self._links[switch] = [port for port in ports if port.peer or port.type == "localnet"]
        return self._links[switch]

    def router_addresses(self, link: Port) -> list[str]:
        """Return the MAC address and the networks of the router port behind a link."""
        row = link.peer and self._southbound.database.table("Port_Binding").get(link.peer.uuid, ("mac",))
        return canonical_text(" ".join(many(row["mac"]))).split() if row else []

    def setting(self, port: Port, name: str) -> str:
        """Return ``COLUMN`` or ``COLUMN:KEY`` of a port's binding."""
        column, _, key = name.partition(":")
        value = (self._southbound.database.table("Port_Binding").get(port.uuid, (column,)) or {})[column]
        return str((value.get(key) if key else value) or "")

    def send(self, connection: Connection, next_mac: str = "") -> Sequence[Passage]:
        """Return each way that a packet can take. Without ``next_mac``, its sender resolves the next hop."""
        if connection not in self._passages:
            port = self._southbound.ports.get(connection.sender.lsp)
            can_send = port is not None and (connection.sender.kind == "address" or _is_bound(port))
            macs = [next_mac] if next_mac else self._next_macs(connection)
            ways = [way for each in macs if port and can_send for way in self._ways(connection, port, each)]
            self._passages[connection] = ways or [Passage(connection)]
        return self._passages[connection]

    def _next_macs(self, connection: Connection) -> list[str]:
        sender = connection.sender
        address = connection.address
        if address == "255.255.255.255":
            return [BROADCAST]
        if in_networks(address, "ff00::/8"):
            return [multicast_mac(address)]
        if connection.receiver.mac and connection.receiver.switch == sender.switch:
            return [connection.receiver.mac]
        hops = [address] if in_networks(address, sender.cidr) else sender.gateway.split(",")
        links = self.links(sender.switch)
        routers = (words for link in links if (words := self.router_addresses(link)))
        macs = [first for first, *cidrs in routers if any(each.partition("/")[0] in hops for each in cidrs)]
        return macs or [ASSUMED_MAC for link in links if not link.peer][:1]

    def _ways(self, connection: Connection, port: Port, next_mac: str) -> list[Passage]:
        """Return a way for each next hop, and for each flow of a router that can win against its equals."""
        require_addresses(macs=(connection.sender.mac, next_mac))
        packet = replace(connection.packet, eth_src=connection.sender.mac, eth_dst=next_mac)
        state = state_of(packet) | {"inport": port.tunnel_key}

        def simulate(options: SimulationOptions) -> Passage:
            check_cancelled()
            self.sent += 1
            with SIMULATOR_LOCK:
                passage = Passage(connection, self._simulator.send(port.datapath, state, options))
            hop = passage.unresolved_hop
            neighbour = self._mac_of(*hop) if hop and options.next_hop_mac == ASSUMED_MAC else ""
            return simulate(replace(options, next_hop_mac=neighbour)) if neighbour else passage

        tracker = self.send(connection.request)[0].tracker if connection.request else Tracker()
        usual = SimulationOptions(tracker=tracker, next_hop_replies=True)
        first = simulate(usual)
        return [first, *map(simulate, first.other_choices(usual))]
