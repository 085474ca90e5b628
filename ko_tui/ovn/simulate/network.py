"""Simulate the real network where ``ovn-trace`` is known to differ from it.

``ovn-trace`` has no connection table, keeps one port of each load balancer for hairpin traffic, compares port security
addresses without their prefix, stops at the source NAT of gateway routers, does not swap the ports of a reset, does not
answer router solicitations, and clears the flags between the pipelines of a datapath.
Source: OVN's controller (lib/actions.c, controller/lflow.c, controller/physical.c) and Open vSwitch's conntrack,
checked with real packets by ``tests/lab/differential/real.py``.
"""

import re
from collections.abc import Hashable, Iterable, Iterator, Sequence
from functools import lru_cache
from itertools import chain
from typing import NamedTuple

from msgspec.structs import replace

from ko_tui.ovn.addresses import canonical_port_entry
from ko_tui.ovn.language.actions import ActionCall, Assign, ResultCall
from ko_tui.ovn.language.arguments import LbBackend
from ko_tui.ovn.language.lexer import ip4, ip6
from ko_tui.ovn.language.match import FieldRef
from ko_tui.ovn.layout.register_layout import register_layout
from ko_tui.ovn.output.trace_model import NO_LOCAL_BACKEND
from ko_tui.ovn.ovsdb.database import Table
from ko_tui.ovn.simulate.conntrack import ConnectionKey, Tracker, connection_key
from ko_tui.ovn.simulate.effects import Effects
from ko_tui.ovn.simulate.flow_index import CompiledFlow, FlowIndex, Step
from ko_tui.ovn.simulate.nested_packets import nested_packet
from ko_tui.ovn.simulate.options import Choices
from ko_tui.ovn.simulate.output_tree import OutputNode
from ko_tui.ovn.simulate.packet_format import ct_text
from ko_tui.ovn.simulate.packet_state import (
    EVERY_NODE,
    LATE_SOURCE,
    NO_NODE,
    Ct,
    Eth,
    Proto,
    State,
    apply_late_source,
    clear_conntrack,
    locate_register,
)
from ko_tui.ovn.simulate.port_security import denied_in, denied_out
from ko_tui.ovn.simulate.southbound import (
    V4_MAPPED,
    AllowedAddresses,
    Datapath,
    Port,
    Southbound,
    Vip,
    parse_address,
    parse_mac,
    parse_vip,
)
from ko_tui.ovn.simulate.walker import Walker

_RST = 4
_ACK = 16
FORCE_SNAT = 0b1100
"""Flags that force source NAT after DNAT or load balancing (include/ovn/logical-fields.h)."""
_PROTOCOLS = {"tcp": Proto.TCP, "udp": Proto.UDP, "sctp": Proto.SCTP}

_TRANSPORTS = {Proto.TCP: "tcp", Proto.UDP: "udp", Proto.SCTP: "sctp"}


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
    unrestricted: set[int] = set()
    for text in texts:
        first, *addresses = canonical_port_entry(text).split() or [""]
        if (number := parse_mac(first)) is not None:
            entries.setdefault(number, []).extend(addresses)
            if not addresses:
                unrestricted.add(number)
    return tuple(
        AllowedAddresses(
            number,
            *(
                Prefixes() if number in unrestricted else _prefixes(addresses, width, incoming=incoming)
                for width in (32, 128)
            ),
        )
        for number, addresses in entries.items()
    )


def _host_mask(length: str, width: int) -> int | None:
    """Return the host bits for a prefix length, a netmask or ""; None if the text is invalid."""
    if not length:
        return 0
    if length.isdecimal():
        return (1 << width - int(length)) - 1 if len(length) < 4 and int(length) <= width else None
    mask = parse_address(length)
    return None if mask is None else ~mask & (1 << width) - 1


def _prefixes(addresses: Iterable[str], width: int, *, incoming: bool) -> Prefixes:
    exact = set[int]()
    nets = []
    for address in addresses:
        text, _, length = address.partition("/")
        number = parse_address(text)
        host = _host_mask(length, width)
        if number is None or host is None or (":" in text) is not (width == 128):
            continue
        number &= (1 << width) - 1
        if host and not number & host:
            nets.append((number, (1 << width) - 1 ^ host))
        else:
            # An IPv4 port also receives its subnet's broadcast.
            exact |= {number} if incoming or width == 128 else {number, number | host}
    prefixes = Prefixes(exact)
    prefixes.nets = tuple(nets)
    return prefixes


class Balancer(NamedTuple):
    """A VIP of a load balancer, with the source addresses for its hairpin traffic."""

    vip: Vip
    protocol: int
    hairpin: dict[int, int]  # family -> address


def _balancers(table: Table) -> list[Balancer]:
    balancers: list[Balancer] = []
    for row in table.rows():
        sources = [
            (number, text)
            for text in row["options"].get("hairpin_snat_ip", "").split()
            if (number := parse_address(text)) is not None
        ]
        hairpin = {6 if ":" in text else 4: number for number, text in sources}
        protocol = _PROTOCOLS.get(row["protocol"] or "tcp", Proto.TCP)
        vips = filter(None, map(parse_vip, row["vips"]))
        balancers += [Balancer(vip, protocol, hairpin) for vip in vips]
    return balancers


def load_balancers(southbound: Southbound) -> list[Balancer]:
    """Return every address of every load balancer."""
    return southbound.derived("Load_Balancer", _balancers)


def _static_bindings(southbound: Southbound) -> dict[tuple[str, int, int], tuple[int, bool]]:
    """Return (datapath, port key, address) -> MAC, and whether it counts before learned ones."""

    def read(table: Table) -> dict[tuple[str, int, int], tuple[int, bool]]:
        bindings = {}
        for row in table.rows():
            port = southbound.ports.get(row["logical_port"])
            address = parse_address(row["ip"])
            number = parse_mac(row["mac"])
            if port is not None and address is not None and number is not None:
                key = (port.datapath.uuid, port.tunnel_key, address)
                bindings[key] = (number, bool(row["override_dynamic_mac"]))
        return bindings

    return southbound.derived("Static_MAC_Binding", read)


def known_neighbours(southbound: Southbound) -> Iterator[tuple[str, int, int]]:
    """Yield a port's name, an IP address behind it, and the MAC address that the nodes use for that."""
    effects = NetworkEffects(southbound, Choices([]))
    learned = ((uuid, *key) for uuid, datapath in southbound.datapaths.items() for key in datapath.neighbours)
    for uuid, port, address in (*learned, *_static_bindings(southbound)):
        datapath = southbound.datapaths[uuid]
        yield datapath.ports[port].name, address, effects.macs(datapath, (port, address))[0]


def entry_chassis(southbound: Southbound, datapath: Datapath, mac: int) -> int:
    """Return the node where a packet for a MAC address enters from outside: a gateway of the switch, or any node.

    A distributed floating IP has the MAC of its pod, so the physical network delivers its packets to that pod's node.
    """
    text = mac.to_bytes(6).hex(":")
    owners = southbound.ports_by_mac.get(text) or (() if mac >> 40 & 1 else _resident_ports(southbound, text))
    names = [name for name in owners if southbound.port_number(datapath, name) is None]
    for port in datapath.ports.values():
        if port.peer is not None:
            names += [f"cr-{port.peer.name}", port.peer.name, port.name]
    return next(filter(None, map(southbound.chassis_of, chain(names, southbound.ports))), NO_NODE)


def _resident_ports(southbound: Southbound, mac: str) -> list[str]:
    """Return the ports on whose nodes a flow accepts a MAC address. A floating IP keeps that of its first pod."""
    start = f"eth.dst == {mac} && is_chassis_resident("
    matches = (row["match"] for row in southbound.database.table("Logical_Flow").containing(start))
    return [match.partition(start)[2].partition(")")[0].strip('"') for match in matches]


def _is_flooded_lookup(state: State) -> bool:
    """Return whether a packet is ARP or ND to a broadcast or multicast address."""
    return bool(state["eth.dst"] >> 40 & 1 and (state["eth.type"] == Eth.ARP or state["nd_target"]))


def _nat_target(action: ActionCall, key: ConnectionKey, is_snat: bool) -> ConnectionKey:
    """Return a packet's 5-tuple after ``ct_snat(ADDRESS)`` or ``ct_dnat(ADDRESS[, PORTS])``."""
    address = action.arguments["address"].value
    if is_snat:
        return key._replace(source=address)
    if "ports" in action.arguments:
        return key._replace(destination=address, destination_port=action.arguments["ports"].first)
    return key._replace(destination=address)


class NetworkEffects(Effects):
    """Lookups and checks as the nodes perform them."""

    tracker: Tracker

    def macs(self, datapath: Datapath, neighbour: tuple[int, int]) -> Sequence[int]:
        """Return the MACs known for a port key and an address; ovn-trace does not read static ones."""
        learned = tuple(super().macs(datapath, neighbour))
        static = _static_bindings(self.southbound).get((datapath.uuid, *neighbour))
        if static is None:
            return learned
        static_mac, overrides = static
        if overrides or not learned:
            self.choices.correct("static_mac")
        return (static_mac, *learned) if overrides else (*learned, static_mac)

    def balancer(self, state: State) -> Balancer | None:
        """Return the load balancer of the original destination, which the flows saved in registers."""
        layout = register_layout(self.southbound.version)
        port = locate_register(layout.vip_port).read(state)
        v4 = state["eth.type"] == Eth.IP
        names = (layout.old_vip4, layout.vip4) if v4 else (layout.vip6,)
        saved = [V4_MAPPED * v4 | locate_register(name).read(state) for name in names]
        for balancer in load_balancers(self.southbound):
            vip = balancer.vip
            same_port = vip.port == port and balancer.protocol == state["nw_proto"]
            if vip.address in saved and vip.family == (4 if v4 else 6) and (same_port or not vip.port):
                return balancer
        return None

    def advertise(self, state: State) -> None:
        """Turn a router solicitation into the advertisement that answers it (RFC 4861)."""
        self.choices.correct("router_advertisement")
        state["tp_src"] = 134

    def _hairpin(self, action: ResultCall, state: State, parent: OutputNode) -> None:
        if action.name == "chk_lb_hairpin_reply":
            is_hairpin = connection_key(state) in self.tracker.hairpins
        else:
            prefix = "nw_" if state["eth.type"] == Eth.IP else "ipv6_"
            same_address = (
                state["eth.type"] in (Eth.IP, Eth.IPV6) and state[f"{prefix}src"] == state[f"{prefix}dst"]
            )
            is_hairpin = (
                same_address and bool(state["ct_state"] & Ct.DNAT) and self.balancer(state) is not None
            )
        if is_hairpin:
            self.choices.correct("hairpin")
        self.write(action.field, state, int(is_hairpin))

    def _snat_to_vip(self, datapath: Datapath, state: State, parent: OutputNode) -> None:
        """Translate the source of a hairpin packet to the VIP, or to ``hairpin_snat_ip``."""
        v4 = state["eth.type"] == Eth.IP
        balancer = self.balancer(state)
        source = state["ct_nw_dst" if v4 else "ct_ipv6_dst"]
        if balancer is not None and (chosen := balancer.hairpin.get(4 if v4 else 6)):
            source = chosen & 0xFFFFFFFF if v4 else chosen
        translated = dict(state)
        self.tracker.commit(
            (datapath.uuid, "snat"), translated, connection_key(state)._replace(source=source)
        )
        self.tracker.hairpins.add(connection_key(translated).reversed())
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
    """Runs one trace with the behaviour of real nodes."""

    tracker: Tracker
    cleared = dict.fromkeys(Walker.cleared.keys() - {"flags"}, 0)

    def __init__(
        self, index: FlowIndex, choices: Choices, tracker: Tracker, *, stop_loops: bool = False
    ) -> None:
        super().__init__(index, choices, stop_loops=stop_loops)
        self.tracker = tracker
        self.effects: NetworkEffects = NetworkEffects(index.southbound, choices)
        self.effects.tracker = tracker

    def on_entry(self, datapath: Datapath, state: State) -> State:
        """Place the packet on the node of its inport. One of type remote is in another zone, so it is external."""
        port = datapath.ports.get(state["inport"] & 0xFFFF)
        southbound = self.southbound
        if port and port.type != "remote" and (chassis := southbound.chassis_of(port.name)):
            self.uses_bindings = True
            return state | {"chassis": chassis}
        chassis = entry_chassis(southbound, datapath, state["eth.dst"])
        is_flooded = port is not None and port.type == "localnet" and _is_flooded_lookup(state)
        return state | {"chassis": EVERY_NODE if is_flooded and chassis != NO_NODE else chassis}

    def flood_order(self, ports: Sequence[Port]) -> Sequence[Port]:
        """Return the ports in OVN's order: routers first (controller/physical.c)."""
        return sorted(ports, key=lambda port: (port.type != "patch", port.uuid))

    def select(self, action: ResultCall, step: Step, state: State, parent: OutputNode) -> None:
        """Run ``select``. Open vSwitch recirculates the packet for its hash, and discards the remaining actions."""
        super().select(action, step, state, parent)
        self.flood_aborted = True

    def _fork(self, step: Step, state: State, parent: OutputNode) -> None:
        """Continue behind conntrack, with a copy of the packet."""
        self.next_table(step, state, parent)
        self.flood_aborted = False

    def on_egress(self, port: Port | None, state: State) -> State:
        """Return a copy of the packet on the node that has ``port``."""
        chassis = self.southbound.chassis_of(port.name) if port is not None else 0
        copy = dict(state)
        if chassis not in (0, state["chassis"]):
            apply_late_source(copy)
            copy |= {"chassis": chassis, "flags": 0}  # a tunnel does not carry them
        return copy

    def commit_lb_aff(self, step: Step, state: State, parent: OutputNode) -> None:
        """Run ``commit_lb_aff``: a client's first packet ends here, so trace its retransmission.

        The retransmission finds its backend with ``chk_lb_aff``; the table after that has a flow for each backend.
        """
        self.choices.correct("affinity")
        key = connection_key(state)
        retransmission = dict(state)
        lookups = (
            earlier
            for earlier in reversed(self.steps)
            if earlier.flow and "chk_lb_aff(" in earlier.flow.actions_text
        )
        before = next((earlier for earlier in lookups if earlier.datapath is step.datapath), step)
        address = ip4(key.destination) if state["eth.type"] == Eth.IP else ip6(key.destination)
        port = rf"(?: && (reg\d\[\d+\.\.\d+\]) == {key.destination_port})?"
        backend_flow = re.compile(rf"(\w+)\[(\d+)\] == 1 && .*\b(\w+) == {re.escape(address)}{port}")
        flows = self.index.stage(step.datapath, before.pipeline, before.table + 1).flows
        if (
            matched := next(filter(None, (backend_flow.fullmatch(flow.match) for flow in flows)), None)
        ) is None:
            before = step
        else:
            retransmission = dict(before.state)
            bit = int(matched[2])
            self.effects.write(FieldRef(matched[1], bit, bit), retransmission, 1)
            self.effects.write(FieldRef(matched[3]), retransmission, key.destination)
            if matched[4]:
                locate_register(matched[4]).write(retransmission, key.destination_port)
        self.next_table(before, retransmission, parent)

    def choose(self, flows: Sequence[CompiledFlow]) -> CompiledFlow | None:
        """Return any of the matching flows of one priority: Open vSwitch does not define which one wins."""
        if len(flows) > 1:
            return flows[self.choices.pick(len(flows))]
        return flows[0] if flows else None

    def build_nested(self, name: str, state: State) -> tuple[str, State] | None:
        """Return the packet for a nested action. Unlike in ovn-trace, a reset has its ports swapped."""
        if name == "reject" and state["eth.type"] not in (Eth.IP, Eth.IPV6):
            return None  # only IP packets can be rejected
        if name == "reject" and state["nw_proto"] == Proto.TCP and state["tcp_flags"] & _RST:
            return None  # a reset is not answered with a reset
        nested = nested_packet(name, state, complete=True)
        if nested is None or nested[0] not in ("tcp_reset", "sctp_abort"):
            return nested
        self.choices.correct("reset")
        swapped = {"nw_proto": state["nw_proto"], "tp_src": state["tp_dst"], "tp_dst": state["tp_src"]}
        return nested[0], nested[1] | swapped | {"tcp_flags": _RST | _ACK}

    def zone(self, step: Step, state: State, kind: str = "dnat") -> Hashable:
        """Return the conntrack zone: a switch has one for each port, a router one for each kind of NAT."""
        datapath = step.datapath
        if datapath.kind == "router":
            return datapath.uuid, kind
        if kind == "snat":
            return datapath.uuid, kind
        port = datapath.ports.get(state["inport" if step.pipeline == "ingress" else "outport"] & 0xFFFF)
        return port.name if port is not None and not port.peer else ""

    def on_patch_port(self, state: State) -> State:
        """Return the packet behind a patch port: no connection state and no flags go along."""
        clear_conntrack(state)
        state["flags"] = 0
        return state

    def ct_next(self, step: Step, state: State, parent: OutputNode) -> None:
        """Run ``ct_next``."""
        tracked = dict(state)
        self.tracker.lookup(self.zone(step, state), tracked, translate=False)
        node = parent.title(f"ct_next(ct_state={ct_text(tracked['ct_state'])})")
        self._fork(step, tracked, node)

    def ct_nat(self, action: ActionCall, step: Step, state: State, parent: OutputNode) -> None:
        """Run ``ct_dnat`` or ``ct_snat``."""
        apply_late_source(state)
        is_snat = not action.name.startswith("ct_dnat")
        if is_snat and state["flags"] & FORCE_SNAT and step.pipeline == "egress":
            self.choices.correct("force_snat")
        in_common_zone = action.name.endswith("_in_czone")
        zone = self.zone(step, state, "snat" if is_snat and not in_common_zone else "dnat")
        tracked = dict(state)
        if action.arguments:
            self.tracker.commit(zone, tracked, _nat_target(action, connection_key(state), is_snat))
        else:
            if is_snat and step.datapath.has_l3gateway:
                self.choices.correct("gateway_snat")
            self.tracker.lookup(zone, tracked, translate=True)
        title = self._nat_title("ct_snat" if is_snat else "ct_dnat", state, tracked)
        self._fork(step, tracked, parent.title(title))

    def recirculate(self, header: str, step: Step, state: State, parent: OutputNode) -> None:
        """Run ``ct_commit_nat`` and ``ct_commit_to_zone``."""
        apply_late_source(state)
        tracked = dict(state)
        name = header.partition(" ")[0]
        self.tracker.commit(
            self.zone(step, state, "snat" if "(snat)" in name else "dnat"), tracked, connection_key(state)
        )
        self._fork(step, tracked, parent.title(self._nat_title(name, state, tracked)))

    def _nat_title(self, name: str, before: State, after: State) -> str:
        """Return the title of a step through conntrack, with the addresses and the source port that it changed.

        A new destination port is left out, because it is among the backends of the action.
        """
        v4 = before["eth.type"] == Eth.IP
        family, key, show = ("ip4", "nw_", ip4) if v4 else ("ip6", "ipv6_", ip6)
        changed = [
            f"{family}.{side}={show(after[key + side])}"
            for side in ("src", "dst")
            if before[key + side] != after[key + side]
        ]
        if before["tp_src"] != after["tp_src"] and (transport := _TRANSPORTS.get(after["nw_proto"])):
            changed.append(f"{transport}.src={after['tp_src']}")
        return f"{name}({', '.join(changed)})" if changed else name

    def ct_lb(self, action: ActionCall, step: Step, state: State, parent: OutputNode) -> None:
        """Run ``ct_lb_mark``: choose a backend for a new connection, apply the known one to others."""
        apply_late_source(state)
        tracked = dict(state)
        zone = self.zone(step, state)
        family = 4 if state["eth.type"] == Eth.IP else 6
        backends = action.arguments.get("backends", ())
        if action.name == "ct_lb_mark_local" and backends and self.uses_bindings:
            backends = self._local_backends(action, state, parent)
            if not backends:
                parent.add(NO_LOCAL_BACKEND)
                return
        chosen = self._choose_backend(backends, family, parent) if backends else None
        if backends and chosen is None:
            return
        if chosen is None:
            self.tracker.lookup(zone, tracked, translate=True)
        else:
            key = connection_key(state)
            to = key._replace(destination=chosen[0], destination_port=chosen[1] or key.destination_port)
            connection = self.tracker.commit(zone, tracked, to)
            if connection is not None:
                # ct_mark.natted, ct_mark.skip_snat and ct_mark.force_snat
                connection.mark |= (
                    2 | 4 * ("skip_snat" in action.arguments) | 8 * ("force_snat" in action.arguments)
                )
                tracked["ct_mark"] = connection.mark
        name = "ct_lb" if action.name == "ct_lb" else "ct_lb_mark"
        self._fork(step, tracked, parent.title(self._nat_title(name, state, tracked)))
        self.flood_aborted = len(backends) > 1  # chosen by the packet's hash, as ``select`` does

    def _local_backends(self, action: ActionCall, state: State, parent: OutputNode) -> Sequence[LbBackend]:
        """Return the backends on the packet's node, and remove the others from the action that was printed last."""
        local = tuple(
            backend
            for backend in action.arguments["backends"]
            if self.southbound.chassis_of(backend.logical_port or "") == state["chassis"]
        )
        if local != action.arguments["backends"]:
            self.choices.correct("locality")
            arguments = {**action.arguments, "backends": local} if local else {}
            parent.children[-1] = str(replace(action, arguments=arguments))
        return local

    def ct_commit(self, action: ActionCall, step: Step, state: State) -> None:
        """Run ``ct_commit``: store the connection with its marks. The packet does not change."""
        tracked = dict(state)
        connection = self.tracker.commit(self.zone(step, state), tracked)
        if connection is None:
            return
        marks = dict(state) | {"ct_mark": connection.mark, "ct_label": connection.label}
        assignments = [Assign(FieldRef(name), value) for name, value in action.arguments.items()]
        for assignment in (*action.actions, *assignments):
            if isinstance(assignment, Assign):
                self.effects.apply(assignment, step.datapath, marks, step.pipeline, OutputNode(), [])
        connection.mark = marks["ct_mark"]
        connection.label = marks["ct_label"]
