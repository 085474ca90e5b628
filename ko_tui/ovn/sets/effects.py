"""The actions that change packets without leaving the table, as ``simulate/network.py`` runs them for one."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from ko_tui.ovn.language.actions import ActionCall, Assign, Exchange, ResultCall
from ko_tui.ovn.language.match import FieldRef
from ko_tui.ovn.packet import link_local
from ko_tui.ovn.sets.conntrack import MARKS, Conntrack
from ko_tui.ovn.sets.fields import (
    CT_STATE,
    DATAPATH,
    DST_PORT,
    ETH_DST,
    ETH_SRC,
    ICMP_TYPE,
    INPORT,
    OUTPORT,
    PROTOCOL,
    SRC_PORT,
    TTL,
    Bits,
    Fields,
)
from ko_tui.ovn.sets.flows import TableId
from ko_tui.ovn.sets.matcher import Matcher
from ko_tui.ovn.sets.space import PacketSet
from ko_tui.ovn.sets.traffic import Traffic
from ko_tui.ovn.sets.values import Constants, UnsupportedError, exactly, source_of
from ko_tui.ovn.simulate.network import Prefixes, allowed_addresses, known_neighbours
from ko_tui.ovn.simulate.southbound import V4_MAPPED, AllowedAddresses

_NO_EFFECT = frozenset(
    {"log", "sample", "mirror", "put_fdb", "mac_cache_use", "commit_ecmp_nh", "set_meter", "set_queue"}
)
_NOT_FOUND = frozenset(  # lookups in what a node has learned, which is nothing before the first packet
    {"chk_lb_aff", "chk_lb_hairpin", "chk_lb_hairpin_reply", "dns_lookup", "chk_ecmp_nh", "chk_ecmp_nh_mac"}
)
_COPIES = {
    "ct_nw_dst": Bits("ct_nw_dst"),
    "ct_ip6_dst": Bits("ct_ipv6_dst", 0, 128),
    "ct_tp_dst": Bits("ct_tp_dst", 0, 16),
    "ct_proto": PROTOCOL,
    "ct_state_save": CT_STATE._replace(width=8),
}
_GROUP_ADDRESSES = {4: [(0xFFFFFFFF, -1), (0xE << 28, 0xF << 28)], 6: [(0xFF << 120, 0xFF << 120)]}


class Effects:
    """Runs these actions in one table, which has the packets ``present``. The methods raise UnsupportedError."""

    def __init__(self, traffic: Traffic, conntrack: Conntrack, table: TableId, present: PacketSet) -> None:
        self._traffic = traffic
        self._conntrack = conntrack
        self._table = table
        self._present = present
        self._fields = traffic.fields
        self._network = traffic.network

    def apply(self, variants: Sequence[tuple[Any, PacketSet]], packets: PacketSet) -> None:
        """Run an action of several flows, each with its own constants for its own packets."""
        match action := variants[0][0]:
            case Assign():
                self._assign(self._fields, variants, packets)
            case Exchange():
                self._exchange(self._network.bits(action.left), self._network.bits(action.right), packets)
            case ResultCall():
                self._store_result(action, self._network.bits(action.field), packets)
            case ActionCall():
                self._call(action, packets)
            case _:
                raise UnsupportedError(str(action))

    def _assign(self, fields: Fields, variants: Sequence[tuple[Any, PacketSet]], packets: PacketSet) -> None:
        action = variants[0][0]
        target = self._network.bits(action.field)
        if isinstance(action.value, FieldRef):
            fields.take(fields, [(target, self._network.bits(action.value))], packets)
            return
        values = [(self._network.scope.constants(each.value)[0][0], hit) for each, hit in variants]
        for shift, width in _runs(getattr(action.value, "mask", None), target.width):
            part = Bits(target.key, target.shift + shift, width)
            fields.write(part, packets, source_of((value >> shift, hit) for value, hit in values))
        if target == ICMP_TYPE:  # a router turns a ping into its reply
            self._traffic.replies |= packets
            self._exchange(SRC_PORT, DST_PORT, packets)

    def _exchange(self, left: Bits, right: Bits, packets: PacketSet) -> None:
        self._fields.take(self._fields, [(left, right), (right, left)], packets)

    def _call(self, action: ActionCall, packets: PacketSet) -> None:
        match action.name:
            case "ip.ttl--":
                self._fields.store(
                    TTL, self._fields.value(TTL, packets).mapped(lambda ttl: max(ttl - 1, 0), 8)
                )
            case "get_arp" | "get_nd":
                self._resolve(action, packets)
            case "ct_clear":
                self._conntrack.clear(packets)
            case "ct_commit":
                self._commit(action, packets)
            case name if name not in _NO_EFFECT:
                raise UnsupportedError(name)

    def _store_result(self, action: ResultCall, target: Bits, packets: PacketSet) -> None:
        fields = self._fields
        fields.write(target, packets, 0)
        match action.name:
            case "check_in_port_sec" | "check_out_port_sec":
                denied = self._insecure(packets, incoming=action.name == "check_in_port_sec")
                fields.write(target, packets & fields.space.union(denied), 1)
            case "get_fdb":
                self._get_fdb(action, target, packets)
            case "lookup_fdb":
                learned = Bits("learned port")
                self._get_fdb(action, learned, packets)
                pair = learned, self._network.bits(action.arguments["port"])
                fields.write(target, fields.same(fields, [pair], packets), 1)
            case "check_pkt_larger":  # the first packets are small
                pass
            case name if name in _COPIES:
                fields.take(fields, [(target, _COPIES[name])], packets)
            case name if name not in _NOT_FOUND:
                raise UnsupportedError(name)

    def _get_fdb(self, action: ResultCall, target: Bits, packets: PacketSet) -> None:
        network = self._network
        learning = (key for key, datapath in network.datapaths.items() if datapath.fdb)
        for key, part in self._fields.value(DATAPATH, packets).split(learning).items():
            ports = network.datapaths[key].ports
            entries = network.datapaths[key].fdb.items()
            table = {mac: network.port_number(ports[port].name) for mac, port in entries if port in ports}
            self._fields.look_up(target, network.bits(action.arguments["mac"]), table, part)

    def _resolve(self, action: ActionCall, packets: PacketSet) -> None:
        port = self._network.bits(action.arguments["port"])
        address = self._network.bits(action.arguments["address"])
        tables = defaultdict[int, dict[int, int]](dict)
        for name, neighbour, mac in known_neighbours(self._network.southbound):
            if (neighbour >> 32 << 32 == V4_MAPPED) == (address.width == 32):
                tables[self._network.port_number(name)][neighbour] = mac
        self._fields.write(ETH_DST, packets, 0)
        for number, part in self._fields.value(port, packets).split(tables).items():
            self._fields.look_up(ETH_DST, address, tables[number], part)

    def _commit(self, action: ActionCall, packets: PacketSet) -> None:
        packets |= self._present - self._traffic.alive  # with the dropped packets, the set is simpler
        arguments = (Assign(FieldRef(name), value) for name, value in action.arguments.items())
        assignments = [each for each in (*action.actions, *arguments) if isinstance(each, Assign)]
        for zone, part in self._conntrack.zones(self._table, packets).items():
            for entry, committed in self._conntrack.commit(zone, part):
                marked = self._fields.copy()
                marked.take(entry.marks, MARKS, committed)
                for assignment in assignments:
                    self._assign(marked, [(assignment, committed)], committed)
                entry.marks.take(marked, MARKS, committed)

    def _insecure(self, packets: PacketSet, *, incoming: bool) -> Iterator[PacketSet]:
        """Yield the packets that the port security of each port drops."""
        matcher = Matcher(self._network, self._fields, packets)
        side, mac = (INPORT, ETH_SRC) if incoming else (OUTPORT, ETH_DST)
        address = self._traffic.source if incoming else self._traffic.destination
        for number, port in self._network.ports.items():
            if port.allowed and not port.type and port.security and (denied := matcher.equal(side, number)):
                for entry in allowed_addresses(port.allowed, incoming=incoming):
                    allowed = _allowed(entry, self._network.family, incoming=incoming)
                    denied -= matcher.equal(mac, entry.mac) & matcher.among(address, allowed)
                yield denied


def _allowed(entry: AllowedAddresses, family: int, *, incoming: bool) -> Constants:
    """Return the addresses that an entry of port security admits; see ``simulate/port_security.py``."""
    if not entry.ipv4 and not entry.ipv6:
        return [(0, 0)]
    addresses = entry.ipv4 if family == 4 else entry.ipv6
    assert isinstance(addresses, Prefixes)
    own = [*exactly(addresses), *addresses.nets, *exactly([link_local(entry.mac)] if family == 6 else [])]
    if incoming:
        return own
    return [*own, *_GROUP_ADDRESSES[family]] if addresses else []


def _runs(mask: int | None, width: int) -> Iterable[tuple[int, int]]:
    """Return the position and width of the parts of a field that a mask selects."""
    return [(0, width)] if mask is None else [(bit, 1) for bit in range(width) if mask >> bit & 1]
