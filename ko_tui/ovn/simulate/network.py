"""How the network treats a packet where ``ovn-trace`` is known to differ.

``ovn-trace`` knows no connections, keeps one port of each load balancer for hairpin traffic, compares addresses of
port security without their prefix, stops at the source NAT of gateway routers, does not swap the ports of a reset,
answers no router solicitation, and forgets flags between a datapath's pipelines.
Facts: OVN's controller (lib/actions.c, controller/lflow.c, controller/physical.c) and Open vSwitch's conntrack, checked
with real packets by ``tests/differential/real.py``.
"""

from __future__ import annotations

import re
from collections.abc import Hashable, Iterable, Sequence
from functools import lru_cache
from typing import NamedTuple

from ko_tui.ovn.language.actions import ActionCall, Assign, ResultCall
from ko_tui.ovn.language.lexer import ip4, ip6
from ko_tui.ovn.language.match import FieldRef
from ko_tui.ovn.ovsdb.database import Table
from ko_tui.ovn.simulate.conntrack import Tracker, connection_key
from ko_tui.ovn.simulate.effects import Effects
from ko_tui.ovn.simulate.flow_index import CompiledFlow, FlowIndex, Step
from ko_tui.ovn.simulate.nested_packets import nested_packet
from ko_tui.ovn.simulate.options import Choices
from ko_tui.ovn.simulate.output_tree import OutputNode
from ko_tui.ovn.simulate.packet_format import ct_text
from ko_tui.ovn.simulate.packet_state import (
    LATE_SOURCE,
    NO_NODE,
    Ct,
    Eth,
    Proto,
    State,
    apply_late_source,
    clear_conntrack,
    register,
)
from ko_tui.ovn.simulate.port_security import denied_in, denied_out
from ko_tui.ovn.simulate.southbound import (
    V4_MAPPED,
    AllowedAddresses,
    Datapath,
    Port,
    Vip,
    parse_address,
    parse_mac,
    parse_vip,
)
from ko_tui.ovn.simulate.walker import Walker

_RST = 4
_ACK = 16
FORCE_SNAT = 0b1100
"""Flags that ask for the source NAT of what was translated or balanced (include/ovn/logical-fields.h)."""
_PROTOCOLS = {"tcp": Proto.TCP, "udp": Proto.UDP, "sctp": Proto.SCTP}


class Prefixes(frozenset[int]):
    """Addresses of a port security entry, which may be whole subnets."""

    nets: tuple[tuple[int, int], ...] = ()

    def __contains__(self, address: object) -> bool:
        return super().__contains__(address) or any(
            isinstance(address, int) and address & mask == net for net, mask in self.nets
        )

    def __bool__(self) -> bool:
        return len(self) > 0 or bool(self.nets)


@lru_cache(maxsize=4096)
def allowed_addresses(texts: tuple[str, ...], *, incoming: bool) -> tuple[AllowedAddresses, ...]:
    """Parse Port_Binding.port_security. An address whose host bits are zero stands for its subnet (ovn-nb(5))."""
    entries: dict[int, list[str]] = {}
    free: set[int] = set()
    for text in texts:
        first, *words = text.split() or [""]
        if (number := parse_mac(first)) is not None:
            entries.setdefault(number, []).extend(words)
            free |= set() if words else {number}
    return tuple(
        AllowedAddresses(
            number,
            *(
                Prefixes() if number in free else _prefixes(words, width, incoming=incoming)
                for width in (32, 128)
            ),
        )
        for number, words in entries.items()
    )


def _prefixes(words: Iterable[str], width: int, *, incoming: bool) -> Prefixes:
    exact = set[int]()
    nets = []
    for word in words:
        text, _, length = word.partition("/")
        number = parse_address(text)
        if number is None or (":" in text) is not (width == 128):
            continue
        number &= (1 << width) - 1
        host = (1 << width - int(length or width)) - 1
        if host and not number & host:
            nets.append((number, (1 << width) - 1 ^ host))
        else:
            # The subnet's broadcast.
            exact |= {number} if incoming or width == 128 else {number, number | host}
    made = Prefixes(exact)
    made.nets = tuple(nets)
    return made


class Balancer(NamedTuple):
    """An address of a load balancer, with what the source of hairpin traffic becomes."""

    vip: Vip
    protocol: int
    hairpin: dict[int, int]  # family -> address


def _balancers(table: Table) -> list[Balancer]:
    found: list[Balancer] = []
    for row in table.rows():
        sources = [
            (n, a)
            for a in row["options"].get("hairpin_snat_ip", "").split()
            if (n := parse_address(a)) is not None
        ]
        hairpin = {6 if ":" in text else 4: number for number, text in sources}
        protocol = _PROTOCOLS.get(row["protocol"] or "tcp", Proto.TCP)
        vips = filter(None, map(parse_vip, row["vips"]))
        found += [Balancer(vip, protocol, hairpin) for vip in vips]
    return found


class NetworkEffects(Effects):
    """Look-ups as the nodes answer them."""

    tracker: Tracker

    def macs(self, datapath: Datapath, neighbour: tuple[int, int]) -> Sequence[int]:
        """Return the MACs known for a port key and an address; ovn-trace does not read static ones."""
        learned = tuple(super().macs(datapath, neighbour))
        static = self.southbound.derived("Static_MAC_Binding", self._static).get((datapath.uuid, *neighbour))
        if static is None:
            return learned
        if static[1] or not learned:
            self.choices.correct("static_mac")
        return (static[0], *learned) if static[1] else (*learned, static[0])

    def _static(self, table: Table) -> dict[tuple[str, int, int], tuple[int, bool]]:
        """Return (datapath, port key, address) -> MAC, and whether it counts before learned ones."""
        found = {}
        for row in table.rows():
            port = self.southbound.ports.get(row["logical_port"])
            address = parse_address(row["ip"])
            number = parse_mac(row["mac"])
            if port is not None and address is not None and number is not None:
                key = (port.datapath.uuid, port.tunnel_key, address)
                found[key] = (number, bool(row["override_dynamic_mac"]))
        return found

    def balancers(self) -> list[Balancer]:
        """Return every address of every load balancer."""
        return self.southbound.derived("Load_Balancer", _balancers)

    def balancer(self, state: State) -> Balancer | None:
        """Return the load balancer of the address and port that the flows have noted as the packet's original ones."""
        port = register(state, 2) & 0xFFFF
        v4 = state["eth.type"] == Eth.IP
        # Since 25.03 the address is in reg4 (northd.c).
        noted = [V4_MAPPED | register(state, number) for number in (1, 4)] if v4 else [state["xxreg1"]]
        for balancer in self.balancers():
            vip = balancer.vip
            here = vip.port == port and balancer.protocol == state["nw_proto"]
            if vip.address in noted and vip.family == (4 if v4 else 6) and (here or not vip.port):
                return balancer
        return None

    def advertise(self, state: State) -> None:
        """Turn a router solicitation into the advertisement that answers it (RFC 4861)."""
        self.choices.correct("router_advertisement")
        state["tp_src"] = 134

    def _hairpin(self, action: ResultCall, state: State, parent: OutputNode) -> None:
        if action.name == "chk_lb_hairpin_reply":
            answer = connection_key(state) in self.tracker.hairpins
        else:
            way = "nw_" if state["eth.type"] == Eth.IP else "ipv6_"
            same = state["eth.type"] in (Eth.IP, Eth.IPV6) and state[f"{way}src"] == state[f"{way}dst"]
            answer = same and bool(state["ct_state"] & Ct.DNAT) and self.balancer(state) is not None
        if answer:
            self.choices.correct("hairpin")
        self.write(action.field, state, int(answer))

    def _snat_to_vip(self, datapath: Datapath, state: State, parent: OutputNode) -> None:
        """Give a packet for its own sender the service's address as its source."""
        v4 = state["eth.type"] == Eth.IP
        balancer = self.balancer(state)
        source = state["ct_nw_dst" if v4 else "ct_ipv6_dst"]
        if balancer is not None and (chosen := balancer.hairpin.get(4 if v4 else 6)):
            source = chosen & 0xFFFFFFFF if v4 else chosen
        translated = dict(state)
        self.tracker.commit(
            (datapath.uuid, "snat"), translated, connection_key(state)._replace(source=source)
        )
        self.tracker.hairpins.add(connection_key(translated).turned())
        clear_conntrack(state)
        state[LATE_SOURCE] = source  # the action does not recirculate the packet
        parent.add(f"/* nat(src={ip4(source) if v4 else ip6(source)}) */")

    def _check_security(self, action: ResultCall, datapath: Datapath, state: State) -> None:
        incoming = action.name == "check_in_port_sec"
        port = datapath.ports.get(state["inport" if incoming else "outport"] & 0xFFFF)
        if port is None or port.type or not port.security:  # nodes check pods and VMs
            self.write(action.field, state, 0)
            return
        allowed = allowed_addresses(port.allowed, incoming=incoming)
        check = denied_in if incoming else denied_out
        denied = check(state, allowed)
        if denied is not check(state, port.security):
            self.choices.correct("port_security")
        self.write(action.field, state, int(denied))


class NetworkWalker(Walker):
    """A trace as the network would make it."""

    tracker: Tracker
    cleared = tuple(register for register in Walker.cleared if register != "flags")

    def __init__(self, index: FlowIndex, choices: Choices, tracker: Tracker, *, wary: bool = False) -> None:
        super().__init__(index, choices, wary=wary)
        self.tracker = tracker
        self.effects: NetworkEffects = NetworkEffects(index.southbound, choices)
        self.effects.tracker = tracker

    def begin(self, datapath: Datapath, state: State) -> State:
        """Return the packet on the node of its inport: from outside, on a gateway's of that switch, or any.

        A port of type remote is on a node of another availability zone.
        """
        port = datapath.ports.get(state["inport"] & 0xFFFF)
        sb = self.southbound
        if port and port.type != "remote" and (chassis := sb.chassis_of(port.name)):
            return state | {"chassis": chassis}
        names = []
        for each in datapath.ports.values():
            if each.peer is not None:
                names += [f"cr-{each.peer.name}", each.peer.name, each.name]
        return state | {"chassis": next(filter(None, map(sb.chassis_of, [*names, *sb.ports])), NO_NODE)}

    def flooded(self, ports: Sequence[Port]) -> Sequence[Port]:
        """Return the ports in OVN's order: routers first (controller/physical.c)."""
        return sorted(ports, key=lambda port: (port.type != "patch", port.uuid))

    def select(self, action: ResultCall, step: Step, state: State, parent: OutputNode) -> None:
        """Carry out ``select``. Open vSwitch recirculates the packet for its hash, and forgets what else was to do."""
        super().select(action, step, state, parent)
        self.is_cut = True

    def _fork(self, step: Step, state: State, parent: OutputNode) -> None:
        """Continue behind conntrack, with a copy of the packet."""
        self.follow(step, state, parent)
        self.is_cut = False

    def moved(self, port: Port | None, state: State) -> State:
        """Return a copy of the packet on the node that has ``port``."""
        chassis = self.southbound.chassis_of(port.name) if port is not None else 0
        copy = dict(state)
        if chassis not in (0, state["chassis"]):
            apply_late_source(copy)
            copy |= {"chassis": chassis, "flags": 0}  # a tunnel does not carry them
        return copy

    def affinity(self, step: Step, state: State, parent: OutputNode) -> None:
        """Carry out ``commit_lb_aff``: the first packet of a client ends here, and its repeat goes on.

        The repeat finds its endpoint where the client is looked up: the table behind has a flow for it.
        """
        self.choices.correct("affinity")
        ends = connection_key(state)
        repeat = dict(state)
        looked_up = (
            each for each in reversed(self.steps) if each.flow and "chk_lb_aff(" in each.flow.actions_text
        )
        before = next((each for each in looked_up if each.datapath is step.datapath), step)
        address = ip4(ends.destination) if state["eth.type"] == Eth.IP else ip6(ends.destination)
        port = rf"(?: && (\w+)\[0\.\.15\] == {ends.destination_port})?"
        known = re.compile(rf"(\w+)\[(\d+)\] == 1 && .*\b(\w+) == {re.escape(address)}{port}")
        flows = self.index.stage(step.datapath, before.pipeline, before.table + 1).flows
        if (found := next(filter(None, (known.fullmatch(flow.match) for flow in flows)), None)) is None:
            before = step
        else:
            repeat = dict(before.state)
            bit = int(found[2])
            self.effects.write(FieldRef(found[1], bit, bit), repeat, 1)
            self.effects.write(FieldRef(found[3]), repeat, ends.destination)
            if found[4]:
                self.effects.write(FieldRef(found[4], 0, 15), repeat, ends.destination_port)
        self.follow(before, repeat, parent)

    def choose(self, flows: Sequence[CompiledFlow]) -> CompiledFlow | None:
        """Return any of the flows of one priority that match: Open vSwitch does not define which one a node takes."""
        return flows[self.choices.pick(len(flows)) if len(flows) > 1 else 0] if flows else None

    def nested(self, name: str, state: State) -> tuple[str, State] | None:
        """Return the packet that a nested action makes. An answer goes from port to port, back."""
        if name == "reject" and state["eth.type"] not in (Eth.IP, Eth.IPV6):
            return None  # there is no answer to refuse ARP with
        if name == "reject" and state["nw_proto"] == Proto.TCP and state["tcp_flags"] & _RST:
            return None  # a reset is not refused
        made = nested_packet(name, state, whole=True)
        if made is None or made[0] not in ("tcp_reset", "sctp_abort"):
            return made
        self.choices.correct("reset")
        turned = {"nw_proto": state["nw_proto"], "tp_src": state["tp_dst"], "tp_dst": state["tp_src"]}
        return made[0], made[1] | turned | {"tcp_flags": _RST | _ACK}

    def zone(self, step: Step, state: State, kind: str = "dnat") -> Hashable:
        """Return the conntrack zone: a switch has one for each port, a router one for each kind of NAT."""
        datapath = step.datapath
        if datapath.kind == "router":
            return datapath.uuid, kind
        if kind == "snat":
            return datapath.uuid, kind
        port = datapath.ports.get(state["inport" if step.pipeline == "ingress" else "outport"] & 0xFFFF)
        return port.name if port is not None and not port.peer else ""

    def crossed(self, state: State) -> State:
        """Return the packet behind a patch port: no connection state and no flags go along."""
        clear_conntrack(state)
        state["flags"] = 0
        return state

    def track(self, step: Step, state: State, parent: OutputNode) -> None:
        """Carry out ``ct_next``."""
        tracked = dict(state)
        self.tracker.look(self.zone(step, state), tracked, translate=False)
        node = parent.title(f"ct_next(ct_state={ct_text(tracked['ct_state'])})")
        self._fork(step, tracked, node)

    def nat(self, action: ActionCall, step: Step, state: State, parent: OutputNode) -> None:
        """Carry out ``ct_dnat`` or ``ct_snat``."""
        apply_late_source(state)
        way = "dst" if action.name.startswith("ct_dnat") else "src"
        if way == "src" and state["flags"] & FORCE_SNAT and step.pipeline == "egress":
            self.choices.correct("force_snat")
        common = action.name.endswith("_in_czone")
        zone = self.zone(step, state, "snat" if way == "src" and not common else "dnat")
        tracked = dict(state)
        if not action.arguments:
            if way == "src" and step.datapath.has_l3gateway:
                self.choices.correct("gateway_snat")
            self.tracker.look(zone, tracked, translate=True)
        else:
            ends = connection_key(state)
            value = action.arguments["address"].value
            to = ends._replace(source=value) if way == "src" else ends._replace(destination=value)
            if "ports" in action.arguments and way == "dst":
                to = to._replace(destination_port=action.arguments["ports"].first)
            self.tracker.commit(zone, tracked, to)
        self._fork(step, tracked, parent.title(self._header(f"ct_{way[0]}nat", state, tracked)))

    def commit(self, header: str, step: Step, state: State, parent: OutputNode) -> None:
        """Carry out ``ct_commit_nat`` and ``ct_commit_to_zone``."""
        apply_late_source(state)
        tracked = dict(state)
        name = header.partition(" ")[0]
        self.tracker.commit(
            self.zone(step, state, "snat" if "(snat)" in name else "dnat"), tracked, connection_key(state)
        )
        self._fork(step, tracked, parent.title(self._header(name, state, tracked)))

    def _header(self, name: str, before: State, after: State) -> str:
        """Return the title of a step through conntrack, with the addresses that it changed."""
        v4 = before["eth.type"] == Eth.IP
        family, key, show = ("ip4", "nw_", ip4) if v4 else ("ip6", "ipv6_", ip6)
        changed = [
            f"{family}.{end}={show(after[key + end])}"
            for end in ("src", "dst")
            if before[key + end] != after[key + end]
        ]
        return f"{name}({', '.join(changed)})" if changed else name

    def balance(self, action: ActionCall, step: Step, state: State, parent: OutputNode) -> None:
        """Carry out ``ct_lb_mark``: choose a backend for a new connection, apply the known one to others."""
        apply_late_source(state)
        tracked = dict(state)
        zone = self.zone(step, state)
        family = 4 if state["eth.type"] == Eth.IP else 6
        backends = action.arguments.get("backends", ())
        chosen = self._backend(backends, family, parent) if backends else None
        if backends and chosen is None:
            return
        if chosen is None:
            self.tracker.look(zone, tracked, translate=True)
        else:
            ends = connection_key(state)
            to = ends._replace(destination=chosen[0], destination_port=chosen[1] or ends.destination_port)
            connection = self.tracker.commit(zone, tracked, to)
            if connection is not None:
                connection.mark |= (
                    2 | 4 * ("skip_snat" in action.arguments) | 8 * ("force_snat" in action.arguments)
                )
                tracked["ct_mark"] = connection.mark
        name = "ct_lb" if action.name == "ct_lb" else "ct_lb_mark"
        self._fork(step, tracked, parent.title(self._header(name, state, tracked)))
        self.is_cut = len(backends) > 1  # chosen by the packet's hash, as ``select`` does

    def keep(self, action: ActionCall, step: Step, state: State) -> None:
        """Carry out ``ct_commit``: the connection gets its marks; the packet goes on as it is."""
        tracked = dict(state)
        connection = self.tracker.commit(self.zone(step, state), tracked)
        if connection is None:
            return
        marks = dict(state) | {"ct_mark": connection.mark, "ct_label": connection.label}
        given = [Assign(FieldRef(name), value) for name, value in action.arguments.items()]
        for each in (*action.actions, *given):
            if isinstance(each, Assign):
                self.effects.apply(each, step.datapath, marks, step.pipeline, OutputNode(), [])
        connection.mark = marks["ct_mark"]
        connection.label = marks["ct_label"]
