"""Find the connections for which one trace stands, as Open vSwitch finds the packets that share a megaflow.

A block is all connections from some sources to some destinations, with some protocols and ports. At first, only groups
and sets distinguish the members of a side: every other flow treats them alike. One connection is traced. Then each flow
that could have won in a table of that trace cuts off the connections for which its match has another result. Those
that remain hit the same flows, and the parts that were cut off are blocks of their own.

So a pod's node group, or a policy of another namespace, divides a block only if a packet gets as far as its flow.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from itertools import islice
from typing import NamedTuple

from msgspec.structs import replace

from ko_tui.backend.paths.reach.block_traffic import TRAFFIC_KEYS, Boundaries, packets_of
from ko_tui.backend.paths.reach.endpoint_sets import (
    ADDRESS_WIDTHS,
    EndpointSets,
    packet_addresses,
    parse_addresses,
)
from ko_tui.backend.paths.reach.flow_selectors import PORT_KEYS, SelectorIndex
from ko_tui.backend.paths.reach.port_partition import COMPARED_PROTOCOLS, PortRange, boundaries_of
from ko_tui.ovn.language.match import (
    AddressSet,
    Compare,
    Constant,
    Expression,
    PortGroup,
    StringConstant,
    comparisons,
    fields,
    terms,
)
from ko_tui.ovn.language.match_parser import parse_or_none
from ko_tui.ovn.packet import DEFAULT_SOURCE_PORT
from ko_tui.ovn.simulate.conntrack import connection_view
from ko_tui.ovn.simulate.flow_index import CompiledFlow, FlowIndex, FlowTable, Step
from ko_tui.ovn.simulate.matching import Test, UnknownName, all_of, compile_match
from ko_tui.ovn.simulate.packet_state import FieldLocation, State, locate_field
from ko_tui.ovn.simulate.port_masks import lowest_bit
from ko_tui.ovn.simulate.signature import Dimension, Key, signature
from ko_tui.ovn.simulate.southbound import Datapath
from ko_tui.util.regex import regex
from ko_tui.util.sharing import shared

_TRAFFIC_FIELD = regex(r"\b(?:tcp|udp|sctp|icmp[46]?|ip\.proto|ct_tp|ct_proto)\b")
_PART_OF_ADDRESS = regex(r"\b(?:ip[46]|eth)\.(?:src|dst)(?:\[(?!40\])| *[<>])")
_PORT_NAME = regex(r'"([^"]+)"')
_ADDRESS = regex(r"[0-9a-fA-F]*[.:][0-9a-fA-F.:]+")
_BACKENDS = regex(r"\bbackends=[^;)]+")


def names_sets(match: str) -> bool:
    """Return whether the flow of a match divides blocks. Any other must treat the members of a block's side alike."""
    return ("@" in match or "$" in match) and not _PART_OF_ADDRESS.search(match)


class Side:
    """The sources or the destinations of a block: a set of endpoints, and the ``number`` of the traced one."""

    def __init__(self, members: int, number: int, sets: EndpointSets) -> None:
        self.members = members
        self.number = number
        self.endpoint = sets.endpoints[number]
        self.has_others = members.bit_count() > 1
        self._addresses = packet_addresses(self.endpoint) if self.has_others else ()

    def is_in(self, field: FieldLocation, datapath: Datapath, state: State) -> bool:
        """Return whether a field of a packet has the traced endpoint's port or address."""
        if field.key in PORT_KEYS:
            port = datapath.ports.get(state[field.key] & 0xFFFF)
            return port is not None and port.name == self.endpoint.lsp
        return (field.width, field.read(state)) in self._addresses


class Connections(NamedTuple):
    """The connections with this ``traffic`` from each of the ``sources`` to each other of the ``destinations``."""

    sources: int
    destinations: int
    traffic: tuple[PortRange, ...]


class PairBlock:
    """Connections of which one is traced: from ``source`` to ``destination``, at the first port of ``traffic``.

    ``cut_off`` has the connections that no longer belong to it.
    """

    def __init__(self, source: Side, destination: Side, traffic: tuple[PortRange, ...]) -> None:
        self.source = source
        self.destination = destination
        self.traffic = traffic
        self.cut_off: list[Connections] = []
        first, *others = traffic
        if first.low == DEFAULT_SOURCE_PORT:  # a packet would not show whether it is the request or the reply
            higher = [replace(first, low=first.low + 1)] if first.low < first.high else []
            self.divide_traffic([replace(first, high=first.low)], [*higher, *others])

    @property
    def has_other_traffic(self) -> bool:
        """Whether it has more protocols or ports than the traced one."""
        return len(self.traffic) > 1 or self.traffic[0].low < self.traffic[0].high

    @classmethod
    def of(cls, connections: Connections, sets: EndpointSets) -> PairBlock | None:
        """Return the block of some connections; None if their only pair is an endpoint with itself."""
        sources, destinations, traffic = connections
        source = lowest_bit(sources & ~destinations or sources)
        others = destinations & ~(1 << source)
        if not others:
            return None
        return cls(Side(sources, source, sets), Side(destinations, lowest_bit(others), sets), traffic)

    @property
    def connections(self) -> Connections:
        return Connections(self.source.members, self.destination.members, self.traffic)

    def divide(self, side: Side, part: int) -> None:
        """Divide a side into the members of a set and the others, and keep those with the traced endpoint."""
        inside = side.members & part
        if not inside or inside == side.members:
            return
        kept = inside if inside >> side.number & 1 else side.members ^ inside
        side.members ^= kept
        self.cut_off.append(self.connections)
        side.members = kept
        side.has_others = kept.bit_count() > 1

    def divide_traffic(self, kept: Sequence[PortRange], others: Sequence[PortRange]) -> None:
        """Divide the traffic into two parts. ``kept`` starts with the traced port."""
        if others:
            self.cut_off.append(self.connections._replace(traffic=tuple(others)))
            self.traffic = tuple(kept)

    def sides_in(self, field: FieldLocation, datapath: Datapath, state: State) -> list[Side]:
        """Return the sides whose members have different values in a field of a packet."""
        return [
            side
            for side in (self.source, self.destination)
            if side.has_others and side.is_in(field, datapath, state)
        ]


class _Selector(NamedTuple):
    """A comparison of a whole field with ports or addresses. ``members`` are the endpoints that have these."""

    field: FieldLocation
    members: int


class _Condition(NamedTuple):
    """A term that a match requires. With ``needs_member``, it is one selector that a member must satisfy."""

    test: Test
    selectors: Sequence[_Selector]
    needs_member: bool
    boundaries: Boundaries | None  # None if it is the same for all protocols and ports


class _Visit(NamedTuple):
    """The packet of a block in one table."""

    block: PairBlock
    datapath: Datapath
    state: State

    def can_hold(self, condition: _Condition) -> bool:
        """Return False only if a condition is false for all connections of the block."""
        for field, members in condition.selectors:
            if sides := self.block.sides_in(field, self.datapath, self.state):
                return not condition.needs_member or any(side.members & members for side in sides)
        if condition.boundaries is None or not self.block.has_other_traffic:
            return condition.test(self.state)
        return any(
            condition.test(packet)
            for _, packet in packets_of(self.block.traffic, condition.boundaries, self.state)
        )

    def divide_traffic(self, test: Test, boundaries: Boundaries) -> None:
        """Cut off the protocols and ports for which a test has another result."""
        ranges: dict[bool, list[PortRange]] = {True: [], False: []}
        for ports, packet in packets_of(self.block.traffic, boundaries, self.state):
            ranges[bool(test(packet))].append(ports)
        result = bool(test(self.state))
        self.block.divide_traffic(ranges[result], ranges[not result])

    def divide_sides(self, condition: _Condition) -> None:
        """Divide the sides until their members agree on a condition."""
        for field, members in condition.selectors:
            for side in self.block.sides_in(field, self.datapath, self.state):
                self.block.divide(side, members)


class _Level:
    """The flows of one priority in one table that can divide a block, indexed by one of their conditions."""

    def __init__(self, flows: Iterable[CompiledFlow], conditions: _Conditions) -> None:
        self._by_selector: dict[FieldLocation, SelectorIndex] = {}
        self._by_values: dict[tuple[Dimension, ...], dict[Key, list[CompiledFlow]]] = {}
        self._others: list[CompiledFlow] = []
        for flow in sorted(flows, key=lambda flow: flow.match):
            if not names_sets(flow.match):
                self.add_traffic_flow(flow)
            elif (first := conditions.first(flow)) is not None and first.needs_member:
                field, members = first.selectors[0]
                index = self._by_selector.setdefault(field, SelectorIndex(field, conditions.sets))
                index.add(flow, members, first.test)
            elif first is not None:
                self._others.append(flow)

    def add_traffic_flow(self, flow: CompiledFlow) -> None:
        if (bits := signature(flow.match, flow.stage.scope)) is not None:
            fixed = {
                dimension: value
                for dimension, value in zip(*bits, strict=True)
                if dimension[1] and dimension[0] not in TRAFFIC_KEYS
            }
            self._by_values.setdefault(tuple(fixed), {}).setdefault(tuple(fixed.values()), []).append(flow)

    def candidates(self, visit: _Visit) -> Iterator[CompiledFlow]:
        """Yield at least those flows that match the packet of any connection of the block."""
        block, datapath, state = visit
        for field, index in self._by_selector.items():
            if sides := block.sides_in(field, datapath, state):
                yield from index.selecting(sides[0].members | sides[-1].members)
            else:
                yield from index.matching(datapath, state)
        yield from self._others
        if block.has_other_traffic:
            for dimensions, buckets in self._by_values.items():
                yield from buckets.get(tuple(state[key] & mask for key, mask in dimensions), ())


class _Conditions:
    """Compiles the conditions of the flows of one datapath."""

    def __init__(self, stage: FlowTable, sets: EndpointSets) -> None:
        self.sets = sets
        self._scope = stage.scope
        self._compiled: dict[tuple[Expression, bool, bool], _Condition] = {}
        self._of_flows: dict[CompiledFlow, Sequence[_Condition]] = {}

    def first(self, flow: CompiledFlow) -> _Condition | None:
        """Return the most selective condition of a flow; None if OVN cannot read its match."""
        return next(self._compile_all(flow), None)

    def of(self, flow: CompiledFlow) -> Sequence[_Condition]:
        """Return the conditions of a flow, the most selective first."""
        if flow not in self._of_flows:
            self._of_flows[flow] = list(self._compile_all(flow))
        return self._of_flows[flow]

    def _compile_all(self, flow: CompiledFlow) -> Iterator[_Condition]:
        match = parse_or_none(flow.match, self._scope.version)
        if match is None:
            return
        with suppress(UnknownName):  # the flow never matches, so any division is enough
            for term in sorted(terms(match), key=_breadth):
                key = (term, names_sets(flow.match), flow.compares_connection)
                if key not in self._compiled:
                    self._compiled[key] = self._compile(*key)
                yield self._compiled[key]

    def _compile(self, term: Expression, divides_sides: bool, compares_connection: bool) -> _Condition:
        test = compile_match(term, self._scope)
        selectors = [
            selector for part in comparisons(term) if divides_sides and (selector := self._selector(part))
        ]
        return _Condition(
            (lambda state: test(connection_view(state))) if compares_connection else test,
            selectors,
            needs_member=bool(selectors) and isinstance(term, Compare) and term.op == "==",
            boundaries=boundaries_of(term)
            if any(_TRAFFIC_FIELD.match(field.name) for field in fields(term))
            else None,
        )

    def _selector(self, term: Compare) -> _Selector | None:
        field = locate_field(self._scope.version, term.field)
        if field is None or term.field.low is not None:
            return None
        if field.key in PORT_KEYS:
            members = self.sets.with_ports(self._ports(term))
        elif field.width in ADDRESS_WIDTHS and term.op in ("==", "!="):
            operands = (operand for value in term.values for operand in self._scope.constants(value))
            members = self.sets.with_addresses(field.width, operands, in_packets=True)
        else:
            return None
        return _Selector(field, self.sets.interned(members))

    def _ports(self, term: Compare) -> Iterator[str]:
        for value in term.values:
            if isinstance(value, PortGroup):
                yield from self._scope.port_group(value.name) or ()
            elif isinstance(value, StringConstant):
                yield value.value


def _breadth(term: Expression) -> int:
    """Return a rank that is lower for a term that few endpoints satisfy: one address, a port group, an address set."""
    if not isinstance(term, Compare) or term.op != "==":
        return 3
    if (
        isinstance(term.value, Constant)
        and term.value.mask is None
        and term.field.name.startswith(("ip4.", "ip6."))
    ):
        return 0
    if isinstance(term.value, PortGroup):
        return 1
    return 2 if isinstance(term.value, AddressSet) else 3


class _Table:
    """The flows of one table that can divide a block. Those of a priority are analysed when a packet gets to them."""

    def __init__(self, stage: FlowTable, conditions: _Conditions) -> None:
        self.datapath = stage.datapath
        self.conditions = conditions
        self._stage = stage
        self._flows: dict[int, list[CompiledFlow]] = {}
        for flow in stage.flows_where(names_sets):
            self._flows.setdefault(flow.priority, []).append(flow)
        self.priorities = sorted(self._flows, reverse=True)
        self._levels: dict[int, _Level] = {}
        self._seen = 0  # how many of the stage's loaded flows

    def load_for(self, state: State) -> None:
        """Add the flows that test the protocol or ports of a packet. Most others are for the VIPs of other packets."""
        loaded = self._stage.loaded_for(state)
        if len(loaded) == self._seen:
            return
        added = islice(reversed(loaded.values()), len(loaded) - self._seen)
        for flow in sorted(added, key=lambda flow: flow.match):
            if not _TRAFFIC_FIELD.search(flow.match) or names_sets(flow.match):
                continue
            if flow.priority in self._levels:
                self._levels[flow.priority].add_traffic_flow(flow)
            else:
                self._flows.setdefault(flow.priority, []).append(flow)
        self._seen = len(loaded)
        self.priorities = sorted((*self._flows, *self._levels), reverse=True)

    def level(self, priority: int) -> _Level:
        if priority not in self._levels:
            self._levels[priority] = _Level(self._flows.pop(priority), self.conditions)
        return self._levels[priority]


class BlockDivider:
    """Divides blocks by the flows of one southbound database."""

    def __init__(self, index: FlowIndex, sets: EndpointSets) -> None:
        self._index = index
        self._sets = sets
        self._tables: dict[tuple[str, str, int], _Table] = {}
        self._conditions: dict[str, _Conditions] = {}
        self._named: dict[str, frozenset[int]] = {}

    def follow(self, block: PairBlock, steps: Sequence[Step]) -> None:
        """Divide a block until all its connections take the ``steps`` of the traced one."""
        for step, table in tables_passed(steps):
            if table == step.table and step.flow is not None:
                self.divide_in(block, step, table, step.flow.priority)
                self._cut_off_targets(block, step.flow)
            else:
                self.divide_in(block, step, table, 0)

    def divide_in(self, block: PairBlock, step: Step, number: int, lowest_priority: int) -> None:
        """Divide a block by the flows of a table that the packet of a step passes, down to a priority."""
        table = self._tables.get((step.datapath.uuid, step.pipeline, number)) or self._load(step, number)
        if block.has_other_traffic:
            table.load_for(step.state)
        for priority in table.priorities:
            if priority < lowest_priority:
                break
            visit = _Visit(block, table.datapath, step.state)
            for flow in table.level(priority).candidates(visit):
                _divide_by_flow(visit, table.conditions.of(flow))

    def _load(self, step: Step, number: int) -> _Table:
        uuid = step.datapath.uuid
        stage = self._index.stage(self._index.southbound.datapaths[uuid], step.pipeline, number)
        if uuid not in self._conditions:
            self._conditions[uuid] = _Conditions(stage, self._sets)
        table = self._tables[uuid, step.pipeline, number] = _Table(stage, self._conditions[uuid])
        return table

    def _cut_off_targets(self, block: PairBlock, flow: CompiledFlow) -> None:
        """Give each endpoint that a flow's actions name a side of its own, such as the node that is the next hop.

        An exception is a flow for the traced endpoint itself, since each other member of its side has one too.
        """
        targets = self._named_in(flow.actions_text)
        if targets and not names_sets(flow.match):
            targets -= self._named_in(flow.match) & {block.source.number, block.destination.number}
        for number in sorted(targets):
            block.divide(block.source, 1 << number)
            block.divide(block.destination, 1 << number)

    def _named_in(self, text: str) -> frozenset[int]:
        """Return the numbers of the endpoints that a match or actions name, except as backends."""
        if text not in self._named:
            ports = self._sets.port_numbers
            addresses = parse_addresses(_ADDRESS.findall(_BACKENDS.sub("", text)))
            numbers = frozenset(
                {ports[name] for name in _PORT_NAME.findall(text) if name in ports}.union(
                    *map(self._sets.owners, addresses)
                )
            )
            self._named[text] = shared(numbers)
        return self._named[text]


def _divide_by_flow(visit: _Visit, conditions: Sequence[_Condition]) -> None:
    """Divide a block until its connections agree on whether they satisfy all conditions of a flow."""
    if not all(map(visit.can_hold, conditions)):
        return
    for condition in conditions:
        visit.divide_sides(condition)
        if condition.selectors and not visit.can_hold(condition):
            return
    if visit.block.has_other_traffic and any(condition.boundaries is not None for condition in conditions):
        ports = [condition.boundaries for condition in conditions if condition.boundaries]
        boundaries = {
            protocol: sorted({port for part in ports for port in part.get(protocol, ())})
            for protocol in COMPARED_PROTOCOLS
        }
        visit.divide_traffic(all_of(condition.test for condition in conditions), boundaries)


def tables_passed(steps: Iterable[Step]) -> Iterator[tuple[Step, int]]:
    """Yield each table that a packet passes, with its step. One that only runs ``next;`` gets the following step."""
    last_tables: dict[tuple[str, str], int] = {}
    for step in steps:
        pipeline = (step.datapath.uuid, step.pipeline)
        previous = last_tables.get(pipeline, -1)
        last_tables[pipeline] = step.table
        first = previous + 1 if previous < step.table else 0  # or the packet has entered the pipeline again
        for table in range(first, step.table + 1):
            yield step, table
