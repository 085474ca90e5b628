"""Connection tracking, as far as one packet and its reply need it. Source: lib/conntrack.c of Open vSwitch."""

from __future__ import annotations

from collections.abc import Hashable
from typing import NamedTuple

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.ovn.simulate.packet_state import Ct, Eth, Proto, State, apply_late_source, clear_conntrack

_ECHO = {8: 0, 0: 8, 128: 129, 129: 128}
_REQUESTS = (8, 128)
_SYN = 2
_RST = 4
_ACK = 16


class ConnectionKey(NamedTuple):
    """What conntrack knows a packet by. For an echo, the first port is its ICMP type."""

    protocol: int
    source: int
    destination: int
    source_port: int
    destination_port: int

    def turned(self) -> ConnectionKey:
        """Return those of the reply."""
        ports = (self.destination_port, self.source_port)
        if self.protocol in (Proto.ICMP, Proto.ICMPV6):
            ports = (_ECHO.get(self.source_port, 0), 0)
        return ConnectionKey(self.protocol, self.destination, self.source, *ports)


def connection_key(state: State) -> ConnectionKey:
    """Return the packet's ends."""
    way = "nw_" if state["eth.type"] == Eth.IP else "ipv6_"
    second = 0 if state["nw_proto"] in (Proto.ICMP, Proto.ICMPV6) else state["tp_dst"]
    return ConnectionKey(state["nw_proto"], state[f"{way}src"], state[f"{way}dst"], state["tp_src"], second)


class Connection(Struct, eq=False):
    """``original`` are the ends of its first packet, ``reply`` those of what answers it, translated."""

    original: ConnectionKey
    reply: ConnectionKey
    mark: int = 0
    label: int = 0
    answered: bool = False


class Tracker(Struct):
    """The connections of each conntrack zone. Kept from one trace to the next, it tells what a reply meets."""

    zones: dict[Hashable, dict[ConnectionKey, Connection]] = field(default_factory=dict)
    hairpins: set[ConnectionKey] = field(
        default_factory=set
    )  # of replies that turn round, as each node learns them

    def copy(self) -> Tracker:
        """Return connections that may change without these."""
        zones: dict[Hashable, dict[ConnectionKey, Connection]] = {}
        for zone, known in self.zones.items():
            copies = {id(connection): replace(connection) for connection in known.values()}
            zones[zone] = {ends: copies[id(connection)] for ends, connection in known.items()}
        return Tracker(zones, set(self.hairpins))

    def look(self, zone: Hashable, state: State, *, translate: bool) -> Connection | None:
        """Give the packet the state that its connection has in ``zone``, and with ``translate`` its addresses."""
        apply_late_source(state)
        ends = connection_key(state)
        known = self.zones.get(zone, {})
        connection = known.get(ends)
        clear_conntrack(state)
        if connection is None:
            state["ct_state"] = Ct.TRK | self._unknown(ends, state, known)
            self._remember(state, ends)
            return None
        reply = connection.reply == ends and connection.original != ends
        connection.answered |= reply
        state["ct_state"] = Ct.TRK | (Ct.EST if connection.answered else Ct.NEW) | (Ct.RPL if reply else 0)
        state["ct_mark"] = connection.mark
        state["ct_label"] = connection.label
        self._remember(state, connection.original)
        if translate:
            _translate(state, ends, (connection.original if reply else connection.reply).turned())
        return connection

    def commit(self, zone: Hashable, state: State, to: ConnectionKey | None = None) -> Connection | None:
        """Keep the packet's connection, translated to ``to`` if it is a new one; None for a packet that begins none."""
        apply_late_source(state)
        ends = connection_key(state)
        known = self.zones.setdefault(zone, {})
        connection = self.look(zone, state, translate=to is not None)
        if connection is None and state["ct_state"] & Ct.NEW:
            translated = to or ends
            connection = Connection(ends, translated.turned())
            known[ends] = known[connection.reply] = connection
            if to is not None:
                _translate(state, ends, to)
        return connection

    def _unknown(self, ends: ConnectionKey, state: State, known: dict[ConnectionKey, Connection]) -> int:
        """Return new, related or invalid: what a packet of no known connection is."""
        if ends.protocol in (Proto.ICMP, Proto.ICMPV6) and ends.source_port not in _REQUESTS:
            error = ends.source_port not in _ECHO
            about = any(
                c.original.source == ends.destination or c.reply.source == ends.destination
                for c in known.values()
            )
            return Ct.REL | Ct.RPL if error and about else Ct.INV
        flags = state["tcp_flags"]
        if ends.protocol == Proto.TCP and (
            flags & (_SYN | _ACK) == _SYN | _ACK or not flags & (_SYN | _ACK | _RST)
        ):
            return Ct.INV
        return Ct.NEW

    def _remember(self, state: State, original: ConnectionKey) -> None:
        way = "ct_nw_" if state["eth.type"] == Eth.IP else "ct_ipv6_"
        state["ct_nw_proto"] = original.protocol
        state[f"{way}src"] = original.source
        state[f"{way}dst"] = original.destination
        state["ct_tp_src"] = original.source_port
        state["ct_tp_dst"] = original.destination_port


def _translate(state: State, ends: ConnectionKey, to: ConnectionKey) -> None:
    way = "nw_" if state["eth.type"] == Eth.IP else "ipv6_"
    if (ends.source, ends.source_port) != (to.source, to.source_port):
        state["ct_state"] |= Ct.SNAT
    if (ends.destination, ends.destination_port) != (to.destination, to.destination_port):
        state["ct_state"] |= Ct.DNAT
    state[f"{way}src"] = to.source
    state[f"{way}dst"] = to.destination
    if ends.protocol not in (Proto.ICMP, Proto.ICMPV6):
        state["tp_src"] = to.source_port
        state["tp_dst"] = to.destination_port
