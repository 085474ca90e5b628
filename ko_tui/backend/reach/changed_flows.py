"""Which packets a change can affect: the logical flows that differ, and the endpoints that they may match.

Nothing is missed: where a match asks for what is not known of a packet beforehand, it counts as matching.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import cache, partial, reduce
from operator import and_, or_
from typing import Any, NamedTuple

from msgspec import Struct

from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.ovn.language.lexer import ETHERNET, IPV4, IPV6, Format, Number, parse_number
from ko_tui.ovn.language.match import Boolean, Compare, Constant, Expression, Term, comparisons, fold, parsed
from ko_tui.ovn.ovsdb.file import Database, datapath_groups
from ko_tui.ovn.ovsdb.rows import many
from ko_tui.ovn.ovsdb.rows import value as typed
from ko_tui.ovn.packet import BROADCAST, DEFAULT_SOURCE_PORT, TRANSPORTS, Packet, Protocol, split_port
from ko_tui.ovn.simulate.clauses import state_of
from ko_tui.ovn.simulate.equivalence import FlowRow
from ko_tui.ovn.simulate.matching import Scope, compile_match, nameless
from ko_tui.ovn.simulate.packet_state import State
from ko_tui.ovn.simulate.southbound import Southbound
from ko_tui.ovn.versions import DEFAULT
from ko_tui.util.regex import regex

_PROTOCOL = regex(r"\b(?:tcp|udp|sctp|icmp[46]?|ip\.proto)\b")
WITH_PORT = regex(r"\b(?:tcp|udp|sctp)\.(?:src|dst)\b")
_TRANSLATED = regex(r"ct_[sd]nat(?:_in_czone)?\(([^),]+)")
_NEXT_HOP = regex(r"\b(?:xx)?reg0 = ([0-9a-fA-F.:]+);")
_KEYED = regex(r"^\d+_(?=.)")
_FLAGS = frozenset({"up", "chassis", "nb_cfg", "additional_chassis", "encap", "requested_chassis"})
"""Columns of Port_Binding that say where a port is."""
_MET = ("Static_MAC_Binding", "Load_Balancer", "Multicast_Group", "Datapath_Binding")
"""Tables beside the flows that a packet's way depends on."""
_FamilyAndProtocol = tuple[int, Protocol]  # IP family and protocol


class ChangedFlow(NamedTuple):
    """The match of a flow that only one of two states has.

    ``meets_services``: it comes before load balancing, so a packet still has the address of a Service.
    """

    match: str
    datapath: str
    pipeline: str
    table: int
    meets_services: bool


class FlowChanges(Struct, frozen=True):
    """The flows that differ, and the ports whose own row does. With ``everywhere`` any packet may be affected."""

    flows: frozenset[ChangedFlow]
    ports: frozenset[str]
    everywhere: bool
    only_flows: bool  # packets that meet none of the flows fare as before

    def __bool__(self) -> bool:
        return bool(self.flows or self.ports or self.everywhere)


def changes_between(before: Database, after: Database) -> FlowChanges:
    """Compare two southbound databases."""
    old, new = (_differing(*two) for two in ((before, after), (after, before)))
    regrouped = len(old.table("Logical_DP_Group")) or len(new.table("Logical_DP_Group"))
    changed = _flows(before, before if regrouped else old) ^ _flows(after, after if regrouped else new)
    if named := _changed_sets(old, new):
        about = re.compile(rf"[$@](?:{'|'.join(map(re.escape, named))})(?:_ip[46])?(?![\w.])")
        changed |= _flows(before, before, about.search) | _flows(after, after, about.search)
    balancing = max(
        (row.table_id for row in _all_flows(before, after) if "backends=" in row.actions), default=0
    )
    flows = {
        ChangedFlow(
            row.match,
            datapath,
            row.pipeline,
            row.table_id,
            row.pipeline == "ingress" and row.table_id <= balancing,
        )
        for row, datapath in changed
    }
    ports = _rows(old, "Port_Binding", _FLAGS) ^ _rows(new, "Port_Binding", _FLAGS)
    names = {dict(row)["logical_port"] for row in ports}
    kinds = {dict(row)["type"] for row in ports}
    same = {table: _rows(old, table) == _rows(new, table) for table in _MET}
    everywhere = bool(kinds - {"''"}) or not same["Static_MAC_Binding"]
    only_flows = not ports and all(same.values())
    ports_changed = frozenset(name.strip("'\"") for name in names)
    return FlowChanges(frozenset(flows), ports_changed, everywhere, only_flows)


def _differing(one: Database, other: Database) -> Database:
    """Return the rows of a database that the other does not have."""
    return Database(
        one.name, one.version, {n: rows.without(other.table(n)) for n, rows in one.tables.items()}
    )


def _flows(
    whole: Database, part: Database, wanted: Callable[[str], object] = len
) -> set[tuple[FlowRow, str]]:
    """Return each flow of a part of a database whose match is ``wanted``, with one of its datapaths."""
    groups = datapath_groups(whole)
    found = set()
    for _, row in part.table("Logical_Flow").structs(FlowRow):
        if wanted(row.match):
            bare = FlowRow(row.match, row.actions, row.pipeline, row.table_id, row.priority)
            for uuid in (*many(typed(row.logical_datapath)), *many(typed(row.logical_dp_group))):
                found |= {(bare, datapath) for datapath in groups.get(uuid, (uuid,))}
    return found


def _all_flows(before: Database, after: Database) -> Iterator[FlowRow]:
    """Yield the flows that either state has."""
    old = before.table("Logical_Flow")
    new = after.table("Logical_Flow")
    return (row for table in (old, new.without(old)) for _, row in table.structs(FlowRow))


def _rows(database: Database, table: str, without: frozenset[str] = frozenset()) -> set[Any]:
    skipped = without | {"_uuid"}
    return {
        tuple((name, repr(cell)) for name, cell in sorted(row.items()) if name not in skipped)
        for row in database.table(table).rows()
    }


def _changed_sets(before: Database, after: Database) -> set[str]:
    """Return the names of address sets and port groups with other members, as matches spell them."""
    names: set[str] = set()
    for table, column in (("Address_Set", "addresses"), ("Port_Group", "ports")):
        one, other = (
            {row["name"]: frozenset(row[column]) for row in database.table(table).rows()}
            for database in (before, after)
        )
        names |= {
            _KEYED.sub("", name) for name in one.keys() | other.keys() if one.get(name) != other.get(name)
        }
    return names


# -- The endpoints that a match may apply to, as bits: endpoints of one kind share a bit --


class EndpointMasks:
    """The endpoints and protocols that matches may apply to, in either of two states."""

    def __init__(self, states: Sequence[Southbound], kinds: Sequence[Sequence[Endpoint]]) -> None:
        self._states = states
        self.all = (1 << len(kinds)) - 1
        ports = {end.lsp: number for number, ends in enumerate(kinds, 1) for end in ends if end.lsp}
        own: dict[Format, dict[int, int]] = {IPV4: {}, IPV6: {}, ETHERNET: {}}
        for place, ends in enumerate(kinds):
            for value in _numbers(text for end in ends for text in (*end.ips, end.mac)):
                own[value.format][value.value] = own[value.format].get(value.value, 0) | 1 << place
        self._outside = sum(1 << place for place, ends in enumerate(kinds) if not ends[0].lsp)
        actions = {row.actions for row in _all_flows(*(each.database for each in states))}
        translated, hops = (
            set(_numbers(found.strip() for text in actions for found in pattern.findall(text)))
            for pattern in (_TRANSLATED, _NEXT_HOP)
        )

        def known(kind: Format, others: Iterable[Number], bits: int) -> dict[int, int]:
            values = (other.value for other in others if other.format is kind)
            return own[kind] | {value: own[kind].get(value, 0) | bits for value in values}

        by_port = {0: self.all} | {number: 1 << number - 1 for number in ports.values()}
        gateways = _numbers(text for each in states for text in _gateway_macs(each.database))
        macs = known(ETHERNET, gateways, self.all)
        # Field -> the endpoints whose packets have a value there.
        self._of_sender = {"inport": by_port, "eth.src": macs}
        self._of_receiver = {"outport": by_port, "eth.dst": macs}
        for kind, family, hop in ((IPV4, "ip4", "reg0"), (IPV6, "ip6", "xxreg0")):
            # What is sent to a pod has the pod's address; what leaves or returns may have another.
            self._of_sender[f"{family}.src"] = known(kind, translated, self.all)
            self._of_receiver[f"{family}.dst"] = known(kind, translated, self._outside)
            self._of_receiver[hop] = known(kind, hops, self.all)
        self._scope = Scope(
            DEFAULT, self._address_set, self._port_group, lambda port: ports.get(port, 0), bool
        )
        self._terms: dict[Compare, int] = {}
        self._near = self._connected(kinds)
        balanced = [
            (vip, behind)
            for each in states
            for row in each.database.table("Load_Balancer").rows()
            for vip, behind in row["vips"].items()
        ]
        self._behind: dict[int, int] = {}  # the bit of a Service -> those of its endpoints
        for place, ends in enumerate(kinds):
            if ends[0].kind == "service":
                hosts = (
                    one
                    for vip, behind in balanced
                    if split_port(vip)[0] in ends[0].ips
                    for one in behind.split(",")
                )
                numbers = _numbers(split_port(one)[0] for one in hosts)
                self._behind[1 << place] = reduce(or_, (own[n.format].get(n.value, 0) for n in numbers), 0)

    def with_services(self, receivers: int) -> int:
        """Return the endpoints with the Services that balance connections to them."""
        return reduce(or_, (bit for bit, behind in self._behind.items() if behind & receivers), receivers)

    def _address_set(self, name: str) -> tuple[str, ...]:
        return tuple(text for state in self._states for text in state.address_sets.get(name, ()))

    def _port_group(self, name: str) -> tuple[str, ...]:
        groups = (group for state in self._states for group in state.port_groups.items())
        return tuple(port for key, ports in groups if name in (key, _KEYED.sub("", key)) for port in ports)

    def ends(self, match: Expression) -> tuple[int, int]:
        """Return the endpoints that may have sent a packet which matches, and those that may receive it."""
        senders, receivers = (
            fold(match, partial(self._of_term, known), partial(reduce, and_), partial(reduce, or_))
            for known in (self._of_sender, self._of_receiver)
        )
        return senders, receivers

    def near(self, datapath: str) -> int:
        """Return the endpoints whose packets may come to a datapath."""
        return self._near.get(datapath, 0)

    def _connected(self, kinds: Sequence[Sequence[Endpoint]]) -> dict[str, int]:
        """Return datapath -> the endpoints on it, or on one that patch ports of either state connect with it."""
        found: dict[str, set[str]] = {}
        for port in (port for state in self._states for port in state.ports.values()):
            group = found.setdefault(port.datapath.uuid, {port.datapath.uuid})
            if port.peer is not None and port.peer.datapath.uuid not in group:
                group |= found.get(port.peer.datapath.uuid, {port.peer.datapath.uuid})
                found |= dict.fromkeys(group, group)
        bits: dict[int, int] = {}
        for place, end in ((place, end) for place, ends in enumerate(kinds) for end in ends):
            for state in self._states:
                if (own := state.ports.get(end.lsp)) is not None:
                    group = found[own.datapath.uuid]
                    bits[id(group)] = bits.get(id(group), 0) | 1 << place
        return {datapath: bits.get(id(group), 0) | self._outside for datapath, group in found.items()}

    def _of_term(self, fields: Mapping[str, Mapping[int, int]], term: Term, negated: bool) -> int:
        if isinstance(term, Boolean):
            return self.all if term.value is not negated else 0
        if negated or not isinstance(term, Compare) or term.op != "==" or term.field.low is not None:
            return self.all
        name = term.field.name
        if name not in fields or (name.endswith("reg0") and not _are_addresses(term)):
            return self.all
        if term not in self._terms:
            found = 0
            known = fields[name]
            full = (1 << self._scope.symbols[name].width) - 1
            for value, mask in (pair for each in term.values for pair in self._scope.constants(each)):
                if mask & full == full:
                    found |= known.get(value, 0)
                else:
                    found |= reduce(or_, (bits for one, bits in known.items() if one & mask == value), 0)
            self._terms[term] = found
        return self._terms[term]


def _are_addresses(match: Compare) -> bool:
    return all(isinstance(v, Constant) and v.format in (IPV4, IPV6) for v in match.values)


def _numbers(texts: Iterable[str]) -> Iterator[Number]:
    return (value for text in texts if (value := parse_number(text)) is not None)


def _gateway_macs(database: Database) -> Iterator[str]:
    """Yield the MAC addresses of router ports, and those learned of others."""
    ports = (row for row in database.table("Port_Binding").rows(("type", "mac")) if row["type"])
    yield from (text.split(" ")[0] for row in ports for text in row["mac"])
    yield from (row["mac"] for row in database.table("MAC_Binding").rows())


def first_packets(match: Expression) -> Callable[[int, Protocol, bool], bool]:
    """Return whether a match may apply to the first packet of a connection, or to its reply.

    The test takes the IP family, the protocol, and whether it is the reply.
    """
    tests = {ports: compile_match(match, scope) for ports, scope in _scopes().items()}

    def may_have(family: int, protocol: Protocol, reply: bool) -> bool:
        ports, packet = _first_packet(family, protocol, reply)
        return tests[ports](packet)

    return may_have


@cache
def _scopes() -> dict[tuple[str, ...], Scope]:
    """Return the scopes in which a packet may match, by what is known of it beside its protocol."""
    return {
        ports: nameless().partial(dict.fromkeys(("eth.type", "nw_proto", *ports), -1))[1]
        for ports in (("tp_src",), ("tp_dst",), ("tp_src", "tp_dst"))
    }


@cache
def _first_packet(family: int, protocol: Protocol, reply: bool) -> tuple[tuple[str, ...], State]:
    """Return what is known of a packet beside its protocol, and the packet. A ping has a type and a code."""
    address, answer = ("0.0.0.0", 0) if family == 4 else ("::", 129)
    ends = (BROADCAST, BROADCAST, protocol, address, address)
    port = DEFAULT_SOURCE_PORT
    packet = Packet("", "", *ends, port, port, icmp_type=answer if reply else None)
    known = ("tp_dst" if reply else "tp_src",) if protocol in TRANSPORTS else ("tp_src", "tp_dst")
    return known, state_of(packet)


# -- Protocols and ports that the flows treat otherwise than others --


class PortPartition:
    """Which connections depend on their protocol, and at which ports that changes, for all flows of the databases."""

    def __init__(
        self, databases: Iterable[Database], affected: EndpointMasks, protocols: Sequence[Protocol]
    ) -> None:
        self.outside: set[int] = set()  # edges that no flow has: a NAT gateway translates these ports
        # Of both: (senders, receivers) of the request.
        self._protocols: dict[int, set[tuple[int, int]]] = {4: set(), 6: set()}
        self._ports: dict[Protocol, dict[tuple[int, int], set[int]]] = {each: {} for each in protocols}
        for text in filter(_PROTOCOL.search, {row.match for row in _all_flows(*databases)}):
            if (match := parsed(text)) is None:
                continue
            ends = affected.ends(match)
            if not all(ends):
                continue
            may_have = first_packets(match)
            for family, areas in self._protocols.items():
                for reply, area in ((False, ends), (True, ends[::-1])):
                    if len({may_have(family, each, reply) for each in protocols}) > 1:
                        areas.add(area)
            for term in comparisons(match) if WITH_PORT.search(text) else ():
                name, _, part = term.field.name.partition(".")
                if name in self._ports and part in ("src", "dst"):
                    area = ends if part == "dst" else ends[::-1]  # replies come from the port
                    self._ports[Protocol(name)].setdefault(area, set()).update(port_boundaries(term))

    def by_protocol(self, family: int, source: int, destination: int) -> bool:
        """Return whether flows tell protocols apart between two kinds of endpoints, given by their bits' places."""
        return any(one >> source & 1 and other >> destination & 1 for one, other in self._protocols[family])

    def edges(self, protocol: Protocol, source: int, destination: int) -> set[int]:
        """Return the ports at which flows may begin to treat a connection otherwise; with -1 any connection."""
        found = set(self.outside if source < 0 else ())
        for (senders, receivers), ports in self._ports[protocol].items():
            if source < 0 or (senders >> source & 1 and receivers >> destination & 1):
                found |= ports
        return found


def port_boundaries(term: Compare) -> Iterator[int]:
    """Yield the first port of each range in which a comparison may come out otherwise than before it."""
    for value in term.values:
        if isinstance(value, Constant):
            size = 1 if value.mask is None else (~value.mask & 0xFFFF) + 1
            yield from (value.value, value.value + size)


def touched_pairs(
    changes: FlowChanges,
    affected: EndpointMasks,
    pairs: Iterable[_FamilyAndProtocol],
    ports: Mapping[str, int],
    services: int,
) -> dict[_FamilyAndProtocol, dict[int, int]]:
    """Return, for each IP family and protocol, source bit -> bits of destinations that the change may affect.

    ``ports`` gives the bit of each port, ``services`` are the bits of Services.
    """
    found: dict[_FamilyAndProtocol, dict[int, int]] = {}
    known: list[tuple[Callable[[int, Protocol, bool], bool], int, int]] = []
    for flow in changes.flows:
        if (match := parsed(flow.match)) is not None:
            near = affected.near(flow.datapath)
            senders, receivers = affected.ends(match)
            if not flow.meets_services:
                receivers &= ~services
            known.append((first_packets(match), near & senders, near & receivers))
    own = reduce(or_, (bits for port, bits in ports.items() if port in changes.ports), 0)
    for family, protocol in pairs:
        rows: dict[int, int] = {}
        areas = {(own, affected.all), (affected.all, own)}
        if changes.everywhere:
            areas = {(affected.all, affected.all)}
        for may_have, senders, receivers in known:
            if may_have(family, protocol, False):
                areas.add((senders, receivers))
            if may_have(family, protocol, True):
                areas.add((receivers, senders))
        for sources, receivers in areas:
            destinations = affected.with_services(receivers)
            for bit in bits_of(sources) if destinations else ():
                rows[bit] = rows.get(bit, 0) | destinations
        found[family, protocol] = rows
    return found


def changed_prefixes(changes: FlowChanges) -> set[str]:
    """Return the destinations that changed flows name, as ``10.9.0.0/16``."""
    found = set()
    for flow in changes.flows:
        match = parsed(flow.match) if ".dst" in flow.match else None
        for term in comparisons(match) if match is not None else ():
            if term.op == "==" and term.field.name in ("ip4.dst", "ip6.dst"):
                found |= {str(value) for value in term.values if isinstance(value, Constant)}
    return found


def bits_of(number: int) -> Iterator[int]:
    """Yield the positions of the bits that are set."""
    while number:
        low = number & -number
        yield low.bit_length() - 1
        number ^= low
