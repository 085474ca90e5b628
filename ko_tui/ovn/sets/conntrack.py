"""Connection tracking and NAT for sets of packets, by the rules of ``simulate/conntrack.py``."""

from collections import defaultdict
from collections.abc import Callable, Hashable, Iterator
from typing import NamedTuple

from ko_tui.ovn.sets.fields import (
    CT_LABEL,
    CT_MARK,
    CT_STATE,
    DATAPATH,
    INPORT,
    OUTPORT,
    PROTOCOL,
    Bits,
    Fields,
)
from ko_tui.ovn.sets.flows import TableId
from ko_tui.ovn.sets.space import PacketSet
from ko_tui.ovn.sets.traffic import Traffic
from ko_tui.ovn.simulate.packet_state import Ct, Proto

SNAT = Bits("ct_state", 6, 1)
DNAT = Bits("ct_state", 7, 1)
MARKS = ((CT_MARK, CT_MARK), (CT_LABEL, CT_LABEL))
_OPPOSITE = {SNAT: DNAT, DNAT: SNAT}


class Entry(NamedTuple):
    """Connections that one action has committed: their fields before and after the ``nat``, and their marks."""

    packets: PacketSet
    before: Fields
    after: Fields
    marks: Fields
    nat: Bits | None = None


class Conntrack:
    """The connections of all zones. The zone of a switch port is named by its role: the client's or the server's."""

    def __init__(self, traffic: Traffic) -> None:
        self._traffic = traffic
        self._fields = traffic.fields
        self._entries = defaultdict[Hashable, list[Entry]](list)
        self._patch_ports = [number for number, port in traffic.network.ports.items() if port.peer]
        tracked = (PROTOCOL, *(bits for bits, _ in traffic.same_way))
        self._original = [(bits._replace(key=f"ct_{bits.key}"), bits) for bits in tracked]

    def clear(self, packets: PacketSet) -> None:
        """Run ``ct_clear``."""
        self._fields.clear(packets, [CT_STATE.key, *(bits.key for bits, _ in (*MARKS, *self._original))])

    def zones(self, table: TableId, packets: PacketSet, kind: str = "dnat") -> dict[Hashable, PacketSet]:
        """Return packets by their zones. A router has one for each ``kind`` of NAT."""
        if table.is_router or kind == "snat":
            return {(key, kind): part for key, part in self._fields.value(DATAPATH, packets).split().items()}
        at_router = self._fields.having(OUTPORT if table.is_egress else INPORT, packets, *self._patch_ports)
        replies = self._traffic.replies
        at_hosts = packets - at_router
        zones = {"router ports": at_router}
        if table.is_egress:
            at_client = at_hosts & self._traffic.at_client
            zones |= {
                "client": at_client,
                "server": at_hosts - replies,
                "other": (at_hosts & replies) - at_client,
            }
        else:
            zones |= {"client": at_hosts - replies, "server": at_hosts & replies}
        return {zone: part for zone, part in zones.items() if part}

    def look_up(self, zone: Hashable, packets: PacketSet, *, translates: bool) -> PacketSet:
        """Set the conntrack fields of packets, and return those that can begin a new connection."""
        traffic = self._traffic
        fields = self._fields
        invalid = fields.having(PROTOCOL, packets & traffic.replies, Proto.TCP, Proto.ICMP, Proto.ICMPV6)
        fields.clear(packets, (CT_MARK.key, CT_LABEL.key))
        fields.write(CT_STATE, packets, Ct.TRK | Ct.NEW)
        fields.write(CT_STATE, invalid, Ct.TRK | Ct.INV)
        fields.take(fields, self._original, packets)
        for entry, known in list(self._find(zone, packets)):
            packets -= known
            fields.write(CT_STATE, known & traffic.replies, Ct.TRK | Ct.EST | Ct.RPL)
            fields.take(entry.marks, MARKS, known)
            fields.take(entry.before, self._original, known)
            if translates and entry.nat:
                self._repeat_nat(entry, entry.nat, known)
        return packets - invalid

    def _find(self, zone: Hashable, packets: PacketSet) -> Iterator[tuple[Entry, PacketSet]]:
        traffic = self._traffic
        for entry in self._entries[zone]:
            candidates = packets & entry.packets
            known = self._fields.same(entry.before, traffic.same_way, candidates - traffic.replies)
            known |= self._fields.same(entry.after, traffic.way_back, candidates & traffic.replies)
            if known:
                packets -= known
                yield entry, known

    def _repeat_nat(self, entry: Entry, nat: Bits, packets: PacketSet) -> None:
        replies = packets & self._traffic.replies
        self._fields.take(entry.after, self._traffic.same_way, packets - replies)
        self._fields.write(nat, packets - replies, 1)
        self._fields.take(entry.before, self._traffic.way_back, replies)
        self._fields.write(_OPPOSITE[nat], replies, 1)

    def translate(
        self, zone: Hashable, packets: PacketSet, nat: Bits, rewrite: Callable[[PacketSet], None]
    ) -> None:
        """Apply the NAT of known connections, and commit the new ones after ``rewrite`` has changed them."""
        if new := self.look_up(zone, packets, translates=True):
            before = self._fields.copy()
            rewrite(new)
            self._fields.write(nat, new, 1)
            self._entries[zone].append(Entry(new, before, self._fields.copy(), self._fields.copy(), nat))

    def commit(self, zone: Hashable, packets: PacketSet) -> list[tuple[Entry, PacketSet]]:
        """Return the entries of requests, and create those that are missing. The packets do not change."""
        fields = self._fields
        new = packets - self._traffic.replies  # no packet follows a reply
        entries = list(self._find(zone, new))
        for entry in self._entries[zone]:
            just_balanced = fields.having(DNAT, new & entry.packets, 1)
            if known := fields.same(entry.after, self._traffic.same_way, just_balanced):
                entries.append((entry, known))
        if new := new - fields.space.union(known for _, known in entries):
            self._entries[zone].append(Entry(new, fields.copy(), fields.copy(), Fields(fields.space)))
            entries.append((self._entries[zone][-1], new))
        return entries
