"""Evaluate the flows that name a port group, an address set or a node for all pairs of ports at once.

A packet in a table is generalized: a field that holds an address or the port of its source or destination stands for
that of any source or destination. A flow then matches a set of pairs.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from functools import partial, reduce
from operator import and_, or_
from typing import NamedTuple

from ko_tui.ovn.language.match import Boolean, ChassisResident, Compare, Expression, Term, fold
from ko_tui.ovn.language.match_parser import parse_or_none
from ko_tui.ovn.simulate.conntrack import connection_view
from ko_tui.ovn.simulate.flow_index import CompiledFlow, FlowTable
from ko_tui.ovn.simulate.matching import UNKNOWN_PORT, Test, UnknownName, compile_match
from ko_tui.ovn.simulate.packet_state import FieldLocation, State, locate_field
from ko_tui.ovn.simulate.port_masks import MaskIndex, MemberAddress, PortMasks, Slot, mask_of

PORT_FIELDS = ("inport", "outport")
_ADDRESS_WIDTHS = (32, 48, 128)
_PORT: Slot = (0, 0)
_NODE: Slot = (0, 1)
_ANY = -1  # the mask with all bits


class Role(NamedTuple):
    """What a field holds: an address, the port or the node of the source or of the destination."""

    is_source: bool
    slot: Slot


class Roles(NamedTuple):
    """The roles of values in one connection. A port is given by its datapath's UUID and its key."""

    addresses: Mapping[MemberAddress, Role]
    ports: Mapping[tuple[str, int], Role]
    nodes: Mapping[int, Role]

    @classmethod
    def of(cls, masks: PortMasks, keys: Mapping[int, tuple[str, int]], source: int) -> Roles:
        """Return the roles of the members in ``keys``, which has their ports. All but ``source`` are destinations."""
        addresses: dict[MemberAddress, Role] = {}
        ports = {}
        nodes = {}
        for number, key in keys.items():
            is_source = number == source
            addresses |= {address: Role(is_source, slot) for address, slot in masks.slots(number).items()}
            ports[key] = Role(is_source, _PORT)
            if masks.nodes[number]:
                nodes[masks.nodes[number]] = Role(is_source, _NODE)
        return cls(addresses, ports, nodes)


class PortPairs(NamedTuple):
    """The pairs of a source and a destination in two masks that are also in one option of each of the ``choices``."""

    sources: int = _ANY
    destinations: int = _ANY
    choices: tuple[Sequence[PortPairs], ...] = ()

    def sources_to(self, destination: int) -> int:
        """Return the sources that form a pair with a destination, which is given as a mask."""
        if not self.destinations & destination:
            return 0
        sources = self.sources
        for options in self.choices:
            sources &= reduce(or_, (option.sources_to(destination) for option in options))
        return sources


_ALL_PAIRS = PortPairs()
_NO_PAIRS = PortPairs(0, 0)


def _intersection(parts: list[PortPairs]) -> PortPairs:
    parts = [part for part in parts if part is not _ALL_PAIRS]
    if len(parts) < 2:
        return parts[0] if parts else _ALL_PAIRS
    sources = _common(part.sources for part in parts)
    destinations = sources and _common(part.destinations for part in parts)
    if not destinations:
        return _NO_PAIRS
    return PortPairs(sources, destinations, tuple(options for part in parts for options in part.choices))


def _common(masks: Iterable[int]) -> int:
    """Return the bits that all masks have. A single mask is not copied, since many flows share it."""
    return reduce(and_, [mask for mask in masks if mask != _ANY] or [_ANY])


def _union(parts: list[PortPairs]) -> PortPairs:
    parts = [part for part in parts if part.sources and part.destinations]
    if len(parts) < 2:
        return parts[0] if parts else _NO_PAIRS
    sources = reduce(or_, (part.sources for part in parts))
    return PortPairs(sources, reduce(or_, (part.destinations for part in parts)), (parts,))


class CandidateFlows:
    """The flows of a table that a generalized packet can match, each with the pairs that match it."""

    def __init__(self, pairs: Mapping[CompiledFlow, PortPairs], index: MaskIndex) -> None:
        self.pairs = pairs
        self.highest = max((flow.priority for flow in pairs), default=-2)
        self._index = index
        self._by_mask: dict[int, list[CompiledFlow]] = {}  # by the key of their destinations
        for flow, (_, destinations, _) in pairs.items():
            self._by_mask.setdefault(index.add(destinations), []).append(flow)
        self._destination = -1
        self._sources: dict[CompiledFlow, int] = {}  # towards that destination
        self._matching_exactly: dict[tuple[int, int], int] = {}  # by lowest priority and number of flows

    def matched(self, source: int, destination: int, lowest: int) -> tuple[CompiledFlow, ...]:
        """Return the flows from a priority upwards that a pair matches."""
        bit = 1 << source
        by_flow = self._sources_to(destination)
        return tuple(flow for flow, sources in by_flow.items() if flow.priority >= lowest and sources & bit)

    def sources_matching(self, matched: tuple[CompiledFlow, ...], destination: int, lowest: int) -> int:
        """Return the sources whose packets match exactly these flows, of those from a priority upwards."""
        by_flow = self._sources_to(destination)
        key = (lowest, len(matched))
        sources = self._matching_exactly.get(key)
        if sources is None:
            relevant = (mask for flow, mask in by_flow.items() if flow.priority >= lowest)
            sources = self._matching_exactly[key] = _in_exactly(len(matched), relevant)
        for flow in matched:
            sources &= by_flow.get(flow, 0)
        return sources

    def _sources_to(self, destination: int) -> Mapping[CompiledFlow, int]:
        if destination != self._destination:
            bit = 1 << destination
            flows = (
                flow for key in self._index.containing(destination) for flow in self._by_mask.get(key, ())
            )
            self._destination = destination
            self._sources = {flow: self.pairs[flow].sources_to(bit) for flow in flows}
            self._matching_exactly = {}
        return self._sources


def _in_exactly(count: int, masks: Iterator[int]) -> int:
    """Return the bits that are set in exactly ``count`` of the masks."""
    at_least = [_ANY] + [0] * (count + 1)
    for mask in filter(None, masks):
        for number in range(count + 1, 0, -1):
            at_least[number] |= at_least[number - 1] & mask
    return at_least[count] & ~at_least[count + 1]


def names_set(match: str) -> bool:
    """Return whether a match names a port group or an address set."""
    return "@" in match or "$" in match


class SetFlows:
    """The flows of one table that name a port group, an address set, or the node of a port."""

    def __init__(self, stage: FlowTable, masks: PortMasks) -> None:
        self._stage = stage
        self._masks = masks
        self._tests: dict[Term, Test] = {}
        self._members = masks.passing
        self._locations: dict[Term, FieldLocation] = {}  # of the comparisons with addresses and ports
        # All that decides for which pairs the flows match:
        self._other_tests: dict[Hashable, Test] = {}
        self._fields: dict[FieldLocation, list[Compare]] = {}  # each with its comparisons for equality
        self._tests_node = False
        self._flows = [
            (flow, match)
            for flow in stage.flows_where(lambda text: names_set(text) or "is_chassis_resident" in text)
            if (match := self._read(flow))
        ]
        self.highest = max((flow.priority for flow, _ in self._flows), default=-2)
        self._candidates: dict[Hashable, CandidateFlows] = {}

    def _read(self, flow: CompiledFlow) -> Expression | None:
        """Record what a flow tests, and return its match; None if it never matches."""
        match = parse_or_none(flow.match, self._stage.scope.version)
        if match is None:
            return None
        return match if fold(match, self._read_term, all, all) else None

    def _read_term(self, term: Term, _negated: bool) -> bool:
        scope = self._stage.scope
        if isinstance(term, ChassisResident):
            self._tests_node = True
        if not isinstance(term, Compare) or term in self._locations:
            return True
        try:
            for value in term.values:
                scope.constants(value)
        except UnknownName:
            return False
        location = locate_field(scope.version, term.field)
        if location is not None and term.op in ("==", "!=") and _may_identify(location):
            self._locations[term] = location
            self._fields.setdefault(location, []).append(term if term.op == "==" else term.negated)
            if prerequisites := scope.symbols[term.field.name].prerequisites:
                self._other_tests[prerequisites] = scope.predicate(prerequisites)
        else:
            self._other_tests |= {variant: self._test(variant) for variant in (term, term.negated)}
        return True

    def _test(self, term: Term) -> Test:
        if term not in self._tests:
            self._tests[term] = compile_match(term, self._stage.scope)
        return self._tests[term]

    def candidates(self, state: State, roles: Roles) -> CandidateFlows:
        """Return the flows that a packet can match, if its values with a role are those of any pair."""
        view = connection_view(state) if self._stage.compares_connection else state
        context = (
            tuple([test(state) for test in self._other_tests.values()]),
            view is state or tuple([test(view) for test in self._other_tests.values()]),
            (roles.nodes.get(state["chassis"]) or state["chassis"]) if self._tests_node else None,
        )
        values = tuple(
            [self._role(location, state, roles) or location.read(state) for location in self._fields]
        )
        if (context, values) not in self._candidates:
            # Many values have the same effect, such as the addresses of all Services.
            effects = tuple(
                value if isinstance(value, Role) else bytes(self._test(term)(state) for term in terms)
                for value, terms in zip(values, self._fields.values(), strict=True)
            )
            if (context, effects) not in self._candidates:
                self._candidates[context, effects] = self._find_candidates(state, view, roles)
            self._candidates[context, values] = self._candidates[context, effects]
        return self._candidates[context, values]

    def _find_candidates(self, state: State, view: State, roles: Roles) -> CandidateFlows:
        flows = {}
        for flow, match in self._flows:
            of_term = partial(self._term_pairs, view if flow.compares_connection else state, roles)
            pairs = fold(match, of_term, _intersection, _union)
            if pairs.sources and pairs.destinations and pairs is not _ALL_PAIRS:
                flows[flow] = pairs
        return CandidateFlows(flows, self._masks.destinations)

    def _role(self, location: FieldLocation, state: State, roles: Roles) -> Role | None:
        if location.key in PORT_FIELDS:
            return roles.ports.get((self._stage.datapath.uuid, state[location.key]))
        return roles.addresses.get(MemberAddress(location.width, location.read(state)))

    def _term_pairs(self, state: State, roles: Roles, term: Term, negated: bool) -> PortPairs:
        if isinstance(term, Boolean):
            return _constant(term.value is not negated)
        if isinstance(term, ChassisResident):
            role = roles.nodes.get(state["chassis"])
            if role is None:
                return _constant(self._test(term)(state) is not negated)
            members = self._masks.on_node(self._stage.scope.chassis(term.port))
            return _pairs_with(role, self._masks.all ^ members if negated else members)
        comparison = term.negated if negated else term
        role = self._role(self._locations[term], state, roles) if term in self._locations else None
        if role is None:
            return _constant(self._test(comparison)(state))
        scope = self._stage.scope
        prerequisites = scope.symbols[term.field.name].prerequisites
        if prerequisites and not scope.predicate(prerequisites)(state):
            return _NO_PAIRS
        key = (comparison, role.slot, self._stage.datapath.uuid if role.slot == _PORT else "")
        if key not in self._members:
            self._members[key] = self._passing(comparison, role.slot)
        return _pairs_with(role, self._members[key])

    def _passing(self, comparison: Compare, slot: Slot) -> int:
        """Return the members whose port, or whose address in a slot, passes a comparison."""
        constants = [
            constant for value in comparison.values for constant in self._stage.scope.constants(value)
        ]
        if slot != _PORT:
            members = self._masks.matching(slot, constants)
        elif comparison.op == "!=" and any(key == UNKNOWN_PORT for key, _ in constants):
            return 0
        else:
            ports = filter(None, (self._stage.datapath.ports.get(key) for key, _ in constants))
            members = mask_of(number for port in ports for number in self._masks.with_port(port.name))
        return members if comparison.op == "==" else self._masks.all ^ members


def _may_identify(location: FieldLocation) -> bool:
    return location.key in PORT_FIELDS or location.width in _ADDRESS_WIDTHS


def _constant(matches: bool) -> PortPairs:
    return _ALL_PAIRS if matches else _NO_PAIRS


def _pairs_with(role: Role, members: int) -> PortPairs:
    return PortPairs(sources=members) if role.is_source else PortPairs(destinations=members)
