"""Find the pairs of endpoints whose packets a logical flow can match.

Endpoints come in groups that the flows treat alike. A set of groups is a bit mask: bit N stands for group N. The
results may be too wide, but never too narrow: a condition on anything that is unknown in advance counts as true.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache, cached_property, partial, reduce
from operator import and_, or_
from typing import NamedTuple

from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.reach.changed_flows import FlowChanges, all_flows, port_group_name
from ko_tui.ovn.language.lexer import ETHERNET, IPV4, IPV6, Format, Number, parse_number
from ko_tui.ovn.language.match import Boolean, Compare, Constant, Expression, Term, fold
from ko_tui.ovn.language.match_parser import parse_or_none
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.packet import BROADCAST, DEFAULT_SOURCE_PORT, TRANSPORTS, Packet, Protocol, split_port
from ko_tui.ovn.simulate.clauses import state_of
from ko_tui.ovn.simulate.matching import Scope, compile_match, empty_scope
from ko_tui.ovn.simulate.packet_state import State
from ko_tui.ovn.simulate.southbound import Southbound
from ko_tui.ovn.versions import DEFAULT
from ko_tui.util.regex import regex

NEXT_HOP_ACTION = regex(r"\b(?:xx)?reg0 = ([0-9a-fA-F.:]+);")
_NAT_ACTION = regex(r"ct_[sd]nat(?:_in_czone)?\(([^),]+)")
ICMPV6_ECHO_REPLY = 129

_MaskByValue = Mapping[int, int]
"""For each value of a field, the groups whose packets can have it."""


class PairMask(NamedTuple):
    """All pairs of a group in the mask ``senders`` and a group in the mask ``receivers``."""

    senders: int
    receivers: int

    def reversed(self) -> PairMask:
        return PairMask(self.receivers, self.senders)

    def contains(self, source: int, destination: int) -> bool:
        """Return whether it has the pair of two groups, given by their numbers."""
        return bool(self.senders >> source & 1 and self.receivers >> destination & 1)


class EndpointMasks:
    """Finds the ``groups`` that a match can apply to in either of two southbound databases."""

    def __init__(self, before: Southbound, after: Southbound, groups: Sequence[Sequence[Endpoint]]) -> None:
        self._states = (before, after)
        self.all = (1 << len(groups)) - 1
        self.services = _mask(number for number, group in enumerate(groups) if group[0].kind == "service")
        self._without_port = _mask(number for number, group in enumerate(groups) if not group[0].lsp)
        self._group_of_port = {
            endpoint.lsp: number for number, group in enumerate(groups) for endpoint in group if endpoint.lsp
        }
        self._owners = _address_owners(groups)
        self._sender_fields, self._receiver_fields = self._field_masks()
        self._scope = Scope(DEFAULT, self._address_set, self._port_group, self._port_key, bool)
        self._term_cache: dict[Compare, int] = {}
        self._by_datapath = self._datapath_masks()
        self._backends = {number: self._backend_mask(groups[number][0]) for number in set_bits(self.services)}

    def pairs(self, match: Expression) -> PairMask:
        """Return the groups that can send a matching packet, and those that can receive it."""
        return PairMask(
            self._evaluate(match, self._sender_fields), self._evaluate(match, self._receiver_fields)
        )

    def at_datapath(self, uuid: str) -> int:
        """Return the groups whose packets can reach a datapath."""
        return self._by_datapath.get(uuid, 0)

    def of_ports(self, ports: Iterable[str]) -> int:
        """Return the groups that have these logical ports."""
        return _mask(self._group_of_port[port] for port in ports if port in self._group_of_port)

    def with_services(self, receivers: int) -> int:
        """Return ``receivers`` and the Services that have a backend among them."""
        return receivers | _mask(
            service for service, backends in self._backends.items() if backends & receivers
        )

    def _field_masks(self) -> tuple[dict[str, _MaskByValue], dict[str, _MaskByValue]]:
        """Return the masks of the fields that identify a packet's sender, and of those that identify its receiver."""
        databases = [state.database for state in self._states]
        actions = {row.actions for row in all_flows(*databases)}
        nat_addresses = _numbers(address.strip() for text in actions for address in _NAT_ACTION.findall(text))
        next_hops = _numbers(address for text in actions for address in NEXT_HOP_ACTION.findall(text))
        gateway_macs = _numbers(mac for database in databases for mac in _gateway_macs(database))
        ports = {0: self.all} | {number + 1: 1 << number for number in self._group_of_port.values()}
        macs = self._address_masks(ETHERNET, gateway_macs, self.all)
        senders: dict[str, _MaskByValue] = {"inport": ports, "eth.src": macs}
        receivers: dict[str, _MaskByValue] = {"outport": ports, "eth.dst": macs}
        for address_format, ip, register in ((IPV4, "ip4", "reg0"), (IPV6, "ip6", "xxreg0")):
            # A packet for a pod has the pod's address. One that leaves or returns can have a translated address.
            senders[f"{ip}.src"] = self._address_masks(address_format, nat_addresses, self.all)
            receivers[f"{ip}.dst"] = self._address_masks(address_format, nat_addresses, self._without_port)
            receivers[register] = self._address_masks(address_format, next_hops, self.all)
        return senders, receivers

    def _address_masks(self, address_format: Format, shared: Iterable[Number], users: int) -> _MaskByValue:
        """Return the masks of the endpoints' own addresses, and of ``shared`` ones that all ``users`` can have."""
        masks = dict(self._owners[address_format])
        for address in shared:
            if address.format is address_format:
                masks[address.value] = masks.get(address.value, 0) | users
        return masks

    def _port_key(self, port: str) -> int:
        """Return the value that stands for a port in a match: its group's number plus 1, or 0 for any other port."""
        return self._group_of_port.get(port, -1) + 1

    def _address_set(self, name: str) -> tuple[str, ...]:
        return tuple(address for state in self._states for address in state.address_sets.get(name, ()))

    def _port_group(self, name: str) -> tuple[str, ...]:
        groups = (group for state in self._states for group in state.port_groups.items())
        return tuple(port for key, ports in groups if name in (key, port_group_name(key)) for port in ports)

    def _datapath_masks(self) -> dict[str, int]:
        """Return, for each datapath, the groups that are on it or on a datapath that is connected to it."""
        networks = _connected_datapaths(self._states)
        masks = dict.fromkeys(networks.values(), self._without_port)
        for name, number in self._group_of_port.items():
            for state in self._states:
                if port := state.ports.get(name):
                    masks[networks[port.datapath.uuid]] |= 1 << number
        return {datapath: masks[network] for datapath, network in networks.items()}

    def _backend_mask(self, service: Endpoint) -> int:
        backends = [
            backend for vip, backends in self._vips if vip in service.ips for backend in backends.split(",")
        ]
        addresses = _numbers(split_port(backend)[0] for backend in backends)
        return reduce(or_, (self._owners[address.format].get(address.value, 0) for address in addresses), 0)

    @cached_property
    def _vips(self) -> list[tuple[str, str]]:
        """The virtual addresses of all load balancers, without their ports, each with its backends."""
        return [
            (split_port(vip)[0], backends)
            for state in self._states
            for row in state.database.table("Load_Balancer").rows()
            for vip, backends in row["vips"].items()
        ]

    def _evaluate(self, match: Expression, fields: Mapping[str, _MaskByValue]) -> int:
        mask: int = fold(match, partial(self._term_mask, fields), partial(reduce, and_), partial(reduce, or_))
        return mask

    def _term_mask(self, fields: Mapping[str, _MaskByValue], term: Term, negated: bool) -> int:
        if isinstance(term, Boolean):
            return self.all if term.value is not negated else 0
        if (
            negated
            or not isinstance(term, Compare)
            or term.field.name not in fields
            or not _names_endpoints(term)
        ):
            return self.all
        if term not in self._term_cache:
            self._term_cache[term] = self._comparison_mask(term, fields[term.field.name])
        return self._term_cache[term]

    def _comparison_mask(self, term: Compare, masks: _MaskByValue) -> int:
        all_bits = (1 << self._scope.symbols[term.field.name].width) - 1
        groups = 0
        for operand in term.values:
            for value, bits in self._scope.constants(operand):
                if bits & all_bits == all_bits:
                    groups |= masks.get(value, 0)
                else:
                    groups |= reduce(
                        or_, (mask for address, mask in masks.items() if address & bits == value), 0
                    )
        return groups


def _names_endpoints(term: Compare) -> bool:
    """Return whether a comparison tests a whole field for equality; for the next-hop register, with addresses."""
    if term.op != "==" or term.field.low is not None:
        return False
    if not term.field.name.endswith("reg0"):
        return True
    return all(isinstance(value, Constant) and value.format in (IPV4, IPV6) for value in term.values)


def _address_owners(groups: Sequence[Sequence[Endpoint]]) -> dict[Format, dict[int, int]]:
    """Return, for each IP or MAC address, the groups that have it."""
    owners: dict[Format, dict[int, int]] = {IPV4: {}, IPV6: {}, ETHERNET: {}}
    for number, group in enumerate(groups):
        for address in _numbers(text for endpoint in group for text in (*endpoint.ips, endpoint.mac)):
            masks = owners[address.format]
            masks[address.value] = masks.get(address.value, 0) | 1 << number
    return owners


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


def _numbers(texts: Iterable[str]) -> set[Number]:
    return {number for text in texts if (number := parse_number(text)) is not None}


def _gateway_macs(database: Database) -> Iterator[str]:
    """Yield the MAC addresses of router ports, and those that routers have learned."""
    for port in database.table("Port_Binding").rows(("type", "mac")):
        if port["type"]:
            yield from (addresses.split(" ")[0] for addresses in port["mac"])
    yield from (row["mac"] for row in database.table("MAC_Binding").rows())


def _mask(numbers: Iterable[int]) -> int:
    return reduce(or_, (1 << number for number in numbers), 0)


def set_bits(mask: int) -> Iterator[int]:
    """Yield the numbers of the bits that are set, the lowest first."""
    while mask:
        lowest = mask & -mask
        yield lowest.bit_length() - 1
        mask ^= lowest


class ProtocolFilter:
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
    echo_reply = 0 if family == 4 else ICMPV6_ECHO_REPLY
    port = DEFAULT_SOURCE_PORT
    icmp_type = echo_reply if reply else None
    packet = state_of(
        Packet("", "", BROADCAST, BROADCAST, protocol, address, address, port, port, icmp_type=icmp_type)
    )
    if protocol not in TRANSPORTS:
        return ("tp_src", "tp_dst"), packet
    return ("tp_dst",) if reply else ("tp_src",), packet


class AffectedPairs:
    """Finds the pairs of groups whose connections a change can affect."""

    def __init__(self, changes: FlowChanges, masks: EndpointMasks) -> None:
        self._masks = masks
        self._flows: list[tuple[ProtocolFilter, PairMask]] = []
        for flow in changes.flows:
            match = parse_or_none(flow.match)
            if match is None:
                continue
            senders, receivers = masks.pairs(match)
            if not flow.sees_service_address:
                receivers &= ~masks.services
            nearby = masks.at_datapath(flow.datapath)
            self._flows.append((ProtocolFilter(match), PairMask(senders & nearby, receivers & nearby)))
        changed = masks.all if changes.everywhere else masks.of_ports(changes.ports)
        self._at_changed_ports = {PairMask(changed, masks.all), PairMask(masks.all, changed)}

    def destinations_by_source(self, family: int, protocol: Protocol) -> dict[int, int]:
        """Return the mask of the affected destinations for the number of each source group."""
        affected = set(self._at_changed_ports)
        for protocol_filter, pairs in self._flows:
            if protocol_filter.can_match(family, protocol, reply=False):
                affected.add(pairs)
            if protocol_filter.can_match(family, protocol, reply=True):
                affected.add(pairs.reversed())
        destinations: dict[int, int] = {}
        for pairs in affected:
            if receivers := self._masks.with_services(pairs.receivers):
                for source in set_bits(pairs.senders):
                    destinations[source] = destinations.get(source, 0) | receivers
        return destinations
