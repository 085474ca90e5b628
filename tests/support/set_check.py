"""Send single members of sets of connections through a network, and compare what happens with their endings."""

from collections import Counter, defaultdict
from collections.abc import Callable
from dataclasses import dataclass, field
from ipaddress import IPv4Address, IPv6Address, ip_network
from typing import NamedTuple

from msgspec.structs import replace

from ko_tui.ovn.output.trace_model import ANSWERS, Trace
from ko_tui.ovn.packet import DEFAULT_TTL, ECHO_TYPES, TCP_SYN, Protocol
from ko_tui.ovn.sets import fields
from ko_tui.ovn.sets.connections import Connection, ConnectionSets
from ko_tui.ovn.sets.endings import Ending, Fate
from ko_tui.ovn.sets.evaluation import Extent
from ko_tui.ovn.sets.hosts import Sender, address_number, port_addresses
from ko_tui.ovn.sets.space import PacketSet, Variable
from ko_tui.ovn.simulate.conntrack import Tracker, connection_key
from ko_tui.ovn.simulate.options import ASSUMED_MAC, SimulationOptions
from ko_tui.ovn.simulate.packet_state import EMPTY, Eth, Proto, State, apply_late_source
from ko_tui.ovn.simulate.simulator import Simulation, Simulator
from ko_tui.ovn.simulate.southbound import parse_mac
from ko_tui.ovn.verdict import Verdict

_SYN_ACK = 0x12
_PINGS = {4: Proto.ICMP, 6: Proto.ICMPV6}


class Seen(NamedTuple):
    """What happened to one packet. It is FORWARDED if it left by a ``port``, with these ``headers``.

    ``flows`` has the short UUIDs of the deciding flow and its rivals, and "" if no flow decides; None if not known.
    """

    fate: Fate
    is_reply: bool = False
    port: str = ""
    headers: State = EMPTY
    flows: frozenset[str] | None = None

    def __str__(self) -> str:
        return f"{self.fate.name}, reply: {self.is_reply}, port: {self.port}, flows: {self.flows}"


Send = Callable[[str, State], Seen]
"""Sends a packet into a logical port."""


@dataclass
class Tally:
    """The ``agreed`` connections by fate, those ``excused`` by their reason, and the ``unknown`` by their action."""

    agreed: Counter[str] = field(default_factory=Counter)
    excused: Counter[str] = field(default_factory=Counter)
    unknown: Counter[str] = field(default_factory=Counter)
    wrong: list[str] = field(default_factory=list)

    @property
    def compared(self) -> int:
        return self.agreed.total() + self.excused.total() + len(self.wrong)

    def __str__(self) -> str:
        parts = {"agreed": self.agreed, "excused": self.excused, "unknown, not compared": self.unknown}
        lines = (f"  {counts.total()} {name}: {dict(counts.most_common())}" for name, counts in parts.items())
        return "\n".join((f"{self.compared} compared, {len(self.wrong)} wrong", *lines))


def seen_in(trace: Trace, simulation: Simulation) -> Seen:
    """Return what a trace shows. The headers are those of a simulation with the same path."""
    outcome = trace.outcomes[0]
    stages = [stage for _, stage in trace.stages()]
    end = next(number for number, stage in enumerate(stages) if stage is outcome.stage)
    is_reply = any(ANSWERS.intersection(stage.actions) for stage in stages[:end])
    last = simulation.steps[end]
    if any("put_dhcp" in action for action in trace.actions):  # the sets do not follow the offer
        return Seen(Fate.ANSWERED)
    if outcome.port:
        apply_late_source(headers := dict(last.state))
        return Seen(Fate.FORWARDED, is_reply, last.datapath.ports[headers["outport"]].name, headers)
    if outcome.decided and "_acl" in outcome.decided.name:
        last = next(
            step for step, stage in zip(simulation.steps, stages, strict=True) if stage is outcome.decided
        )
    flows = {flow.uuid[:8] for flow in last.flow.stage.matching(last.state)} if last.flow else {""}
    if outcome.reason in ("loopback", "no_output"):
        flows = {""}
    fates = {Verdict.DROPPED: Fate.DROPPED, Verdict.CONTROLLER: Fate.ANSWERED}
    fate = Fate.UNRESOLVED if outcome.reason == "resolve" else fates.get(outcome.verdict, Fate.UNKNOWN)
    return Seen(fate, is_reply, flows=frozenset(flows))


class Simulated:
    """Simulates the packets of one connection, with its choice of backend and next hop."""

    def __init__(self, simulator: Simulator, member: Connection) -> None:
        self._simulator = simulator
        self._hop = member.values[Variable.NEXT_HOP]
        self._options = SimulationOptions(lb_dst=member.backend, tracker=Tracker())
        self.simulations: list[Simulation] = []

    def __call__(self, name: str, packet: State) -> Seen:
        port = self._simulator.southbound.ports[name]
        packet = packet | {"inport": port.tunnel_key}
        simulation = self._simulator.send(port.datapath, packet, self._options)
        selecting = (
            step.flow for step in simulation.steps if step.flow and "select(" in step.flow.actions_text
        )
        if flow := next(selecting, None):
            chosen, _ = flow.actions[-1].arguments["members"].weights[: self._hop + 1][-1]
            simulation = self._simulator.send(port.datapath, packet, replace(self._options, select_id=chosen))
        self._options = replace(self._options, tracker=simulation.tracker)
        self.simulations.append(simulation)
        return seen_in(simulation.tree(), simulation)


class SetCheck:
    """Plays the hosts at both ends of single connections."""

    def __init__(self, simulator: Simulator, sets: ConnectionSets) -> None:
        self.simulator = simulator
        self.sets = sets
        self._family = family = sets.hosts.family
        self._ports = simulator.southbound.ports
        self._source, self._destination = fields.IP_SRC[family], fields.IP_DST[family]
        self._hosts = {sender.port: sender for sender in sets.hosts.senders if not sender.is_outside}
        self._macs = defaultdict[str, dict[int, str]](dict)
        for name, mac, addresses in port_addresses(simulator.southbound, family):
            port = self._ports[name]
            for side in filter(None, (port, port.peer)) if port.type != "virtual" else ():
                self._macs[side.datapath.uuid] |= dict.fromkeys(map(address_number, addresses), mac)

    def against_simulator(self, member: Connection, tally: Tally) -> bool:
        """Compare a request and its reply, and return whether they agree."""
        ending = self.ending(member)
        if ending.fate is Fate.UNKNOWN:
            tally.unknown[ending.unsupported[:30]] += 1
            return False
        if difference := self.difference(member, Simulated(self.simulator, member)):
            tally.wrong.append(difference)
        else:
            tally.agreed[self.kind(member)] += 1
        return not difference

    def ending(self, member: Connection, extent: Extent = Extent.REPLIES) -> Ending:
        evaluation = self.sets.evaluate(None, extent)
        (ending,) = evaluation.endings.of(self.sets.space.point(member.values))
        return ending

    def kind(self, member: Connection, extent: Extent = Extent.REPLIES) -> str:
        """Return the name under which a connection is counted."""
        ending = self.ending(member, extent)
        return "reply " * ending.is_reply + ending.fate.name.lower()

    def difference(self, member: Connection, send: Send, extent: Extent = Extent.REPLIES) -> str:
        """Send a connection, and return how it differs from its set; "" if it does not."""
        return self.judge(member, *self.exchange(member, send, extent), extent)

    def judge(self, member: Connection, request: Seen, last: Seen, extent: Extent) -> str:
        """Return how the result of :meth:`exchange` differs from the set of a connection; "" if it does not."""
        extent = Extent.REQUESTS if self._is_to_itself(member, request) else extent
        ending = self.ending(member, extent)
        wrong = []
        if (ending.fate, ending.is_reply) != (last.fate, last.is_reply):
            wrong.append("fate")
        elif last.flows is not None and (ending.flow.uuid[:8] if ending.flow else "") not in last.flows:
            wrong.append("flow")
        elif ending.fate is Fate.FORWARDED and ending.port != last.port:
            wrong.append("port")
        elif request.port and not request.is_reply:
            point = self.sets.space.point(member.values)
            wrong = self._wrong_headers(point, request, extent)
        sender = self.sets.hosts.senders[member.sender].port
        return f"{wrong} from {sender}: {member[1:-1]}\n  seen: {last}\n  sets: {ending}" if wrong else ""

    def _wrong_headers(self, point: PacketSet, request: Seen, extent: Extent) -> list[str]:
        compared = [fields.ETH_SRC, fields.ETH_DST, self._source, self._destination, fields.TTL]
        if request.headers["nw_proto"] != _PINGS[self._family]:
            compared += (fields.SRC_PORT, fields.DST_PORT)
        expected = {bits: request.headers[bits.key] for bits in compared}
        expected[fields.OUTPORT] = self.sets.network.port_number(request.port)
        for arrival in self.sets.evaluate(point, extent).arrivals:
            if point & arrival.packets & arrival.alive:
                return [
                    bits.key
                    for bits, value in expected.items()
                    if not arrival.fields.having(bits, point, value)
                ]
        return ["arrival"]

    def exchange(self, member: Connection, send: Send, extent: Extent) -> tuple[Seen, Seen]:
        """Return what happens to the request, and how the connection ends."""
        client = self.sets.hosts.senders[member.sender]
        packet = self._request(member)
        request = self._send_from(client, packet, send)
        if request.is_reply:
            return request, _lost_reply(request, client, packet) or Seen(Fate.ANSWERED)
        server = self._hosts.get(request.port)
        if server is None:
            return request, request
        if extent is Extent.REPLIES and not self._is_to_itself(member, request):
            reply = self._send_from(server, self._reply(request.headers), send)
            if lost := _lost_reply(reply, client, packet):
                return request, lost
        is_own = request.headers[self._destination.key] in map(address_number, server.addresses)
        return request, Seen(Fate.DELIVERED) if is_own else request

    def _is_to_itself(self, member: Connection, request: Seen) -> bool:
        """Return whether a request returns to its port with its own source. The sets do not cover such a reply."""
        is_back = request.port == self.sets.hosts.senders[member.sender].port
        return is_back and request.headers[self._source.key] == address_number(member.source)

    def _request(self, member: Connection) -> State:
        addresses = address_number(member.source), address_number(member.destination)
        if member.protocol is Protocol.ICMP:
            return self._packet(TCP_SYN, _PINGS[self._family], *addresses, ECHO_TYPES[self._family][0], 0)
        return self._packet(
            TCP_SYN, getattr(Proto, member.protocol.name), *addresses, member.source_port, member.port
        )

    def _reply(self, request: State) -> State:
        return self._packet(_SYN_ACK, *connection_key(request).reversed())

    def _packet(self, flags: int, *key: int) -> State:
        names = ("nw_proto", self._source.key, self._destination.key, "tp_src", "tp_dst")
        packet = EMPTY | dict(zip(names, key, strict=True))
        packet["tcp_flags"] = flags if packet["nw_proto"] == Proto.TCP else 0
        return packet | {"eth.type": Eth.IP if self._family == 4 else Eth.IPV6, "nw_ttl": DEFAULT_TTL}

    def _send_from(self, host: Sender, packet: State, send: Send) -> Seen:
        if not (next_hop := self._next_hop(host, packet[self._destination.key])):
            return Seen(Fate.UNRESOLVED, flows=frozenset({""}))
        return send(host.port, packet | {"eth.src": parse_mac(host.mac), "eth.dst": parse_mac(next_hop)})

    def _next_hop(self, host: Sender, address: int) -> str:
        switch = self._ports[host.port].datapath
        neighbour = self._macs[switch.uuid].get(address, "")
        if not host.link.network:
            return neighbour or host.link.gateway_mac
        if (IPv4Address if self._family == 4 else IPv6Address)(address) not in ip_network(host.link.network):
            return host.link.gateway_mac
        return neighbour or ASSUMED_MAC * any(port.type == "localnet" for port in switch.ports.values())


def _lost_reply(reply: Seen, client: Sender, request: State) -> Seen | None:
    """Return how a reply ends, unless the client accepts it."""
    if reply.port != client.port:
        return reply._replace(is_reply=True)
    is_expected = connection_key(reply.headers) == connection_key(request).reversed()
    return None if is_expected else Seen(Fate.IGNORED, is_reply=True)
