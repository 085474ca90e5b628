"""Connection tracking, as far as one packet and its reply need it. Source: lib/conntrack.c of Open vSwitch."""

from collections.abc import Hashable
from typing import NamedTuple

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.ovn.simulate.packet_state import Ct, Eth, Proto, State, apply_late_source, clear_conntrack

_ECHO_COUNTERPART = {8: 0, 0: 8, 128: 129, 129: 128}
_ECHO_REQUESTS = (8, 128)
NO_PROTOCOL = 255  # reserved by IANA
_SYN = 2
_RST = 4
_ACK = 16


class ConnectionKey(NamedTuple):
    """The 5-tuple of a packet. For ICMP, ``source_port`` is the type."""

    protocol: int
    source: int
    destination: int
    source_port: int
    destination_port: int

    def reversed(self) -> ConnectionKey:
        """Return the key of the reply."""
        ports = (self.destination_port, self.source_port)
        if self.protocol in (Proto.ICMP, Proto.ICMPV6):
            ports = (_ECHO_COUNTERPART.get(self.source_port, 0), 0)
        return ConnectionKey(self.protocol, self.destination, self.source, *ports)


def connection_key(state: State) -> ConnectionKey:
    """Return the packet's 5-tuple."""
    prefix = "nw_" if state["eth.type"] == Eth.IP else "ipv6_"
    second = 0 if state["nw_proto"] in (Proto.ICMP, Proto.ICMPV6) else state["tp_dst"]
    return ConnectionKey(
        state["nw_proto"], state[f"{prefix}src"], state[f"{prefix}dst"], state["tp_src"], second
    )


def connection_view(state: State) -> State:
    """Return a packet as a node compares it with a flow that has the tag ``acl_ct_translation``; itself if the same.

    In such a flow, ``tcp``, ``udp`` and ``sctp`` need a valid connection, and the ports are those of its first packet
    before NAT. ovn-trace ignores the tag. Source: the OpenFlow of OVN 26.09.0; 26.03.1 drops the same packets.
    """
    if not state["chassis"] or state["nw_proto"] not in (Proto.TCP, Proto.UDP, Proto.SCTP):
        return state
    if state["ct_state"] & (Ct.TRK | Ct.INV) != Ct.TRK:
        return state | {"nw_proto": NO_PROTOCOL}
    if (state["tp_src"], state["tp_dst"]) == (state["ct_tp_src"], state["ct_tp_dst"]):
        return state
    return state | {"tp_src": state["ct_tp_src"], "tp_dst": state["ct_tp_dst"]}


class Connection(Struct, eq=False):
    """A conntrack entry: the key of its first packet, and the key of the reply after NAT."""

    original: ConnectionKey
    reply: ConnectionKey
    mark: int = 0
    label: int = 0
    has_reply: bool = False


class Tracker(Struct):
    """The connections of each conntrack zone. Pass it from one trace to the next to trace a reply."""

    zones: dict[Hashable, dict[ConnectionKey, Connection]] = field(default_factory=dict)
    hairpins: set[ConnectionKey] = field(default_factory=set)  # hairpin replies, which nodes learn

    def copy(self) -> Tracker:
        """Return an independent copy."""
        zones: dict[Hashable, dict[ConnectionKey, Connection]] = {}
        for zone, connections in self.zones.items():
            copies = {id(connection): replace(connection) for connection in connections.values()}
            zones[zone] = {key: copies[id(connection)] for key, connection in connections.items()}
        return Tracker(zones, set(self.hairpins))

    def lookup(self, zone: Hashable, state: State, *, translate: bool) -> Connection | None:
        """Set the packet's conntrack fields from its connection in ``zone``. With ``translate``, apply its NAT."""
        apply_late_source(state)
        key = connection_key(state)
        connections = self.zones.get(zone, {})
        connection = connections.get(key)
        clear_conntrack(state)
        if connection is None:
            state["ct_state"] = Ct.TRK | self._untracked_state(key, state, connections)
            self._store_original(state, key)
            return None
        reply = connection.reply == key and connection.original != key
        connection.has_reply |= reply
        state["ct_state"] = Ct.TRK | (Ct.EST if connection.has_reply else Ct.NEW) | (Ct.RPL if reply else 0)
        state["ct_mark"] = connection.mark
        state["ct_label"] = connection.label
        self._store_original(state, connection.original)
        if translate:
            _translate(state, key, (connection.original if reply else connection.reply).reversed())
        return connection

    def commit(self, zone: Hashable, state: State, to: ConnectionKey | None = None) -> Connection | None:
        """Return the packet's connection, creating it with NAT to ``to``; None if the packet cannot start one."""
        apply_late_source(state)
        key = connection_key(state)
        connections = self.zones.setdefault(zone, {})
        if to is None and state["ct_state"] & Ct.DNAT and key.reversed() in connections:
            return connections[
                key.reversed()
            ]  # a load balancer has just created it, and translated the packet
        connection = self.lookup(zone, state, translate=to is not None)
        if connection is None and state["ct_state"] & Ct.NEW:
            translated = to or key
            connection = Connection(key, translated.reversed())
            connections[key] = connection
            connections.setdefault(
                connection.reply, connection
            )  # a second commit after NAT does not undo that
            if to is not None:
                _translate(state, key, to)
        return connection

    def _untracked_state(
        self, key: ConnectionKey, state: State, connections: dict[ConnectionKey, Connection]
    ) -> int:
        """Return the state of a packet without a connection: new, related or invalid."""
        if key.protocol in (Proto.ICMP, Proto.ICMPV6) and key.source_port not in _ECHO_REQUESTS:
            is_error = key.source_port not in _ECHO_COUNTERPART
            is_related = any(
                connection.original.source == key.destination or connection.reply.source == key.destination
                for connection in connections.values()
            )
            return Ct.REL | Ct.RPL if is_error and is_related else Ct.INV
        flags = state["tcp_flags"]
        if key.protocol == Proto.TCP and (
            flags & (_SYN | _ACK) == _SYN | _ACK or not flags & (_SYN | _ACK | _RST)
        ):
            return Ct.INV
        return Ct.NEW

    def _store_original(self, state: State, original: ConnectionKey) -> None:
        prefix = "ct_nw_" if state["eth.type"] == Eth.IP else "ct_ipv6_"
        state["ct_nw_proto"] = original.protocol
        state[f"{prefix}src"] = original.source
        state[f"{prefix}dst"] = original.destination
        state["ct_tp_src"] = original.source_port
        state["ct_tp_dst"] = original.destination_port


def _translate(state: State, key: ConnectionKey, to: ConnectionKey) -> None:
    prefix = "nw_" if state["eth.type"] == Eth.IP else "ipv6_"
    if (key.source, key.source_port) != (to.source, to.source_port):
        state["ct_state"] |= Ct.SNAT
    if (key.destination, key.destination_port) != (to.destination, to.destination_port):
        state["ct_state"] |= Ct.DNAT
    state[f"{prefix}src"] = to.source
    state[f"{prefix}dst"] = to.destination
    if key.protocol not in (Proto.ICMP, Proto.ICMPV6):
        state["tp_src"] = to.source_port
        state["tp_dst"] = to.destination_port
