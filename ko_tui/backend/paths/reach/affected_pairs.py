"""Find the pairs of endpoints whose packets a changed flow can match.

The results may be too wide, but never too narrow: a condition on anything that is unknown in advance counts as true.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from functools import cache, cached_property, partial, reduce
from operator import and_, or_
from typing import NamedTuple

from ko_tui.backend.paths.reach.block_traffic import ECHO_TYPES
from ko_tui.backend.paths.reach.changed_flows import FlowChanges, all_flows, port_group_name
from ko_tui.backend.paths.reach.endpoint_sets import (
    EndpointSets,
    SizedAddress,
    matching_values,
    overlay,
    parse_addresses,
)
from ko_tui.ovn.language.lexer import IPV4, IPV6
from ko_tui.ovn.language.match import Boolean, Compare, Constant, Expression, Term, fold
from ko_tui.ovn.language.match_parser import parse_or_none
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.packet import BROADCAST, DEFAULT_SOURCE_PORT, TRANSPORTS, Packet, Protocol, split_port
from ko_tui.ovn.simulate.clauses import state_of
from ko_tui.ovn.simulate.matching import UNKNOWN_PORT, Scope, compile_match, empty_scope
from ko_tui.ovn.simulate.packet_state import State
from ko_tui.ovn.simulate.port_masks import mask_of
from ko_tui.ovn.simulate.southbound import Southbound
from ko_tui.ovn.versions import DEFAULT
from ko_tui.util.regex import regex

NEXT_HOP_ACTION = regex(r"\b(?:xx)?reg0 = ([0-9a-fA-F.:]+);")
_NAT_ACTION = regex(r"ct_[sd]nat(?:_in_czone)?\(([^),]+)")


class PairSets(NamedTuple):
    """All pairs of an endpoint in the set ``senders`` and one in the set ``receivers``."""

    senders: int
    receivers: int


class _AddressField(NamedTuple):
    """A field with an endpoint's own address, or with one of the ``shared`` ones that all ``users`` can have."""

    width: int
    shared: set[int]
    users: int


_Fields = Mapping[str, _AddressField | None]
"""The fields that identify one end of a packet. None stands for a logical port."""


class AffectedPairs:
    """Finds the pairs of endpoints whose connections the ``changes`` between two southbound databases can affect."""

    def __init__(
        self, changes: FlowChanges, before: Southbound, after: Southbound, sets: EndpointSets
    ) -> None:
        self._states = (before, after)
        self._sets = sets
        numbered = list(enumerate(sets.endpoints))
        self._services = {number: endpoint for number, endpoint in numbered if endpoint.kind == "service"}
        self._without_port = mask_of(number for number, endpoint in numbered if not endpoint.lsp)
        self._scope = Scope(DEFAULT, self._address_set, self._port_group, sets.port_numbers.get, bool)
        self._term_masks: dict[Compare, int] = {}
        self._flows = list(self._pairs_of_flows(changes))
        self._changed_ports = sets.all if changes.everywhere else sets.with_ports(changes.ports)

    def disjoint(self, family: int, protocol: Protocol) -> list[PairSets]:
        """Return the affected pairs of sources and destinations. No pair is in two of the results."""
        affected = [
            PairSets(self._changed_ports, self._sets.all),
            PairSets(self._sets.all, self._changed_ports),
        ]
        for protocol_filter, pairs in self._flows:
            if protocol_filter.can_match(family, protocol, reply=False):
                affected.append(pairs)
            if protocol_filter.can_match(family, protocol, reply=True):
                affected.append(PairSets(pairs.receivers, pairs.senders))
        parts = overlay(_merged(affected))
        merged = _merged(PairSets(senders, reduce(or_, receivers)) for senders, receivers in parts)
        return [PairSets(senders, self._with_services(receivers)) for senders, receivers in merged]

    def _pairs_of_flows(self, changes: FlowChanges) -> Iterator[tuple[_ProtocolFilter, PairSets]]:
        sender_fields, receiver_fields = self._identifying_fields()
        by_datapath = self._datapath_masks()
        not_services = ~mask_of(self._services)
        places = {
            (flow.match, by_datapath.get(flow.datapath, 0), flow.sees_service_address)
            for flow in changes.flows
        }
        for text, nearby, sees_service_address in sorted(places):
            if (match := parse_or_none(text)) is not None:
                senders = self._evaluate(match, sender_fields) & nearby
                receivers = self._evaluate(match, receiver_fields) & nearby
                receivers &= -1 if sees_service_address else not_services
                if senders and receivers:
                    yield _ProtocolFilter(match), PairSets(*map(self._sets.interned, (senders, receivers)))

    def _with_services(self, receivers: int) -> int:
        """Return ``receivers`` and the Services that have a backend among them."""
        return receivers | mask_of(
            service for service, backends in self._backends.items() if backends & receivers
        )

    @cached_property
    def _backends(self) -> dict[int, int]:
        """The backends of each Service in either database, by its number."""
        hosts: dict[str, set[str]] = {}
        for state in self._states:
            for row in state.database.table("Load_Balancer").rows(("vips",)):
                for vip, backends in row["vips"].items():
                    known = hosts.setdefault(split_port(vip)[0], set())
                    known.update(split_port(backend)[0] for backend in backends.split(","))
        return {
            number: mask_of(
                owner
                for address in parse_addresses(host for ip in service.ips for host in hosts.get(ip, ()))
                for owner in self._sets.owners(address)
            )
            for number, service in self._services.items()
        }

    def _identifying_fields(self) -> tuple[_Fields, _Fields]:
        """Return the fields that identify a packet's sender, and those that identify its receiver."""
        databases = [state.database for state in self._states]
        nat_addresses: set[SizedAddress] = set()
        next_hops: set[SizedAddress] = set()
        for row in all_flows(*databases):
            if "nat" in row.actions:
                nat_addresses |= parse_addresses(map(str.strip, _NAT_ACTION.findall(row.actions)))
            if "reg0 = " in row.actions:
                next_hops |= parse_addresses(NEXT_HOP_ACTION.findall(row.actions))
        everyone = self._sets.all
        macs = _address_field(
            48, parse_addresses(mac for database in databases for mac in _gateway_macs(database)), everyone
        )
        senders: dict[str, _AddressField | None] = {"inport": None, "eth.src": macs}
        receivers: dict[str, _AddressField | None] = {"outport": None, "eth.dst": macs}
        for width, ip, register in ((32, "ip4", "reg0"), (128, "ip6", "xxreg0")):
            # A packet for a pod has the pod's address. One that leaves or returns can have a translated address.
            senders[f"{ip}.src"] = _address_field(width, nat_addresses, everyone)
            receivers[f"{ip}.dst"] = _address_field(width, nat_addresses, self._without_port)
            receivers[register] = _address_field(width, next_hops, everyone)
        return senders, receivers

    def _address_set(self, name: str) -> tuple[str, ...]:
        return tuple(address for state in self._states for address in state.address_sets.get(name, ()))

    def _port_group(self, name: str) -> tuple[str, ...]:
        return tuple(self._port_groups.get(name, ()))

    @cached_property
    def _port_groups(self) -> dict[str, list[str]]:
        """The ports of each group in either database and on any datapath."""
        groups: dict[str, list[str]] = {}
        for state in self._states:
            for key, ports in state.port_groups.items():
                for name in {key, port_group_name(key)}:
                    groups.setdefault(name, []).extend(ports)
        return groups

    def _datapath_masks(self) -> dict[str, int]:
        """Return, for each datapath, the endpoints that are on it or on a datapath that is connected to it."""
        networks = _connected_datapaths(self._states)
        members: dict[str, list[int]] = {network: [] for network in networks.values()}
        for name, number in self._sets.port_numbers.items():
            for state in self._states:
                if port := state.ports.get(name):
                    members[networks[port.datapath.uuid]].append(number)
        masks = {network: mask_of(numbers) | self._without_port for network, numbers in members.items()}
        return {datapath: masks[network] for datapath, network in networks.items()}

    def _evaluate(self, match: Expression, fields: _Fields) -> int:
        mask: int = fold(match, partial(self._term_mask, fields), partial(reduce, and_), partial(reduce, or_))
        return mask

    def _term_mask(self, fields: _Fields, term: Term, negated: bool) -> int:
        if isinstance(term, Boolean):
            return self._sets.all if term.value is not negated else 0
        if (
            negated
            or not isinstance(term, Compare)
            or term.field.name not in fields
            or not _names_endpoints(term)
        ):
            return self._sets.all
        if term not in self._term_masks:
            self._term_masks[term] = self._sets.interned(self._comparison_mask(term, fields[term.field.name]))
        return self._term_masks[term]

    def _comparison_mask(self, term: Compare, field: _AddressField | None) -> int:
        operands = [operand for value in term.values for operand in self._scope.constants(value)]
        if field is None:  # the packets of any endpoint can pass a port that is not an endpoint's
            numbers = [number for number, _ in operands]
            return self._sets.all if UNKNOWN_PORT in numbers else mask_of(numbers)
        is_shared = next(matching_values(field.shared, field.width, operands), None) is not None
        return self._sets.with_addresses(field.width, operands) | (field.users if is_shared else 0)


def _address_field(width: int, shared: Iterable[SizedAddress], users: int) -> _AddressField:
    return _AddressField(width, {value for bits, value in shared if bits == width}, users)


def _merged(affected: Iterable[PairSets]) -> list[PairSets]:
    """Return the same pairs, with those joined that have the same senders, and then the same receivers."""
    by_senders: dict[int, int] = {}
    for senders, receivers in affected:
        if senders and receivers:
            by_senders[senders] = by_senders.get(senders, 0) | receivers
    by_receivers: dict[int, int] = {}
    for senders, receivers in by_senders.items():
        by_receivers[receivers] = by_receivers.get(receivers, 0) | senders
    return [PairSets(senders, receivers) for receivers, senders in by_receivers.items()]


def _names_endpoints(term: Compare) -> bool:
    """Return whether a comparison tests a whole field for equality; for the next-hop register, with addresses."""
    if term.op != "==" or term.field.low is not None:
        return False
    if not term.field.name.endswith("reg0"):
        return True
    return all(isinstance(value, Constant) and value.format in (IPV4, IPV6) for value in term.values)


def _connected_datapaths(states: Iterable[Southbound]) -> dict[str, str]:
    """Return, for each datapath, a UUID that it shares with those that patch ports of any state connect it to."""
    networks: dict[str, set[str]] = {}
    for state in states:
        for port in state.ports.values():
            network = networks.setdefault(port.datapath.uuid, {port.datapath.uuid})
            if port.peer is not None and port.peer.datapath.uuid not in network:
                network |= networks.get(port.peer.datapath.uuid, {port.peer.datapath.uuid})
                networks |= dict.fromkeys(network, network)
    return {datapath: next(iter(network)) for datapath, network in networks.items()}


def _gateway_macs(database: Database) -> Iterator[str]:
    """Yield the MAC addresses of router ports, and those that routers have learned."""
    for port in database.table("Port_Binding").rows(("type", "mac")):
        if port["type"]:
            yield from (addresses.split(" ")[0] for addresses in port["mac"])
    yield from (row["mac"] for row in database.table("MAC_Binding").rows())


class _ProtocolFilter:
    """Tests whether a match can apply to the first packet of a connection, or to its reply, judged by protocol."""

    def __init__(self, match: Expression) -> None:
        self._tests = {fields: compile_match(match, scope) for fields, scope in _partial_scopes().items()}

    def can_match(self, family: int, protocol: Protocol, *, reply: bool) -> bool:
        known_fields, packet = _first_packet(family, protocol, reply)
        return self._tests[known_fields](packet)


@cache
def _partial_scopes() -> dict[tuple[str, ...], Scope]:
    """Return scopes in which only the protocol and some port fields are known, by these port fields."""
    return {
        fields: empty_scope().partial(dict.fromkeys(("eth.type", "nw_proto", *fields), -1))[1]
        for fields in (("tp_src",), ("tp_dst",), ("tp_src", "tp_dst"))
    }


@cache
def _first_packet(family: int, protocol: Protocol, reply: bool) -> tuple[tuple[str, ...], State]:
    """Return the port fields that are known in advance, and a packet that has their values.

    For TCP and UDP that is the client's port. For ICMP, the two fields hold the type and the code.
    """
    address = "0.0.0.0" if family == 4 else "::"
    port = DEFAULT_SOURCE_PORT
    icmp_type = ECHO_TYPES[family][1] if reply else None
    packet = state_of(
        Packet("", "", BROADCAST, BROADCAST, protocol, address, address, port, port, icmp_type=icmp_type)
    )
    if protocol not in TRANSPORTS:
        return ("tp_src", "tp_dst"), packet
    return ("tp_dst",) if reply else ("tp_src",), packet
