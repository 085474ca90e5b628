"""Find all pairs of ports for which one traced connection stands.

Another pair gets the same trace, with its own names and addresses, if all of this holds:

1. Each of its ports is equivalent to the traced one: the flows without sets name both in the same way.
2. In each table on the path, its packet matches the same flows with sets, of those that could have won. A set that
   the path did not consult separates nothing: not the source route of a node's pods, if a route inside outranks it.
3. Neither port took part in another role, such as next hop, or target of a NAT rule. The backends of a load balancer
   that the packet did not go to take no part.
4. Its ports share a node if the traced ones do, and each is on a node of the path if the traced one is.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from functools import cache, lru_cache, reduce
from operator import and_, itemgetter
from typing import NamedTuple

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.ovn.simulate.equivalence import BACKENDS, EquivalenceClasses, tokens
from ko_tui.ovn.simulate.flow_index import CompiledFlow, FlowIndex, Step
from ko_tui.ovn.simulate.port_masks import Member, MemberAddress, PortMasks, mask_of, parse_member_address
from ko_tui.ovn.simulate.set_flows import PORT_FIELDS, CandidateFlows, Roles, SetFlows, names_set
from ko_tui.ovn.simulate.southbound import Datapath

_ADDRESS_FIELDS = {"nw_src": 32, "nw_dst": 32, "ipv6_src": 128, "ipv6_dst": 128, "eth.src": 48, "eth.dst": 48}
_identities = itemgetter(*PORT_FIELDS, "chassis", *_ADDRESS_FIELDS)


class _Lookup(NamedTuple):
    """The flows with sets that a packet ``matched`` in a table, of those from the priority ``lowest`` upwards."""

    candidates: CandidateFlows
    lowest: int
    matched: tuple[CompiledFlow, ...]


class _NamedPorts(NamedTuple):
    """The numbers of the members that a flow names. ``own`` are those whose equivalents have a flow like it."""

    own: frozenset[int]
    in_actions: frozenset[int]
    backends: frozenset[int]


class TraceFootprint(Struct, frozen=True):
    """The pairs that behave like a traced one. The masks are upper bounds; :meth:`Footprints.sources` is exact.

    ``shares_node`` is None if no pair has to be tested for that: there is no destination port, or no other pair.
    With ``is_hairpin``, the pairs are those of each source with itself.
    """

    sources: int
    destinations: int
    shares_node: bool | None = None
    lookups: tuple[_Lookup, ...] = ()
    is_hairpin: bool = False

    @property
    def possible_destinations(self) -> int:
        """A closer upper bound than ``destinations``."""
        masks = (
            candidates.pairs[flow].destinations for candidates, _, matched in self.lookups for flow in matched
        )
        return reduce(and_, masks, self.destinations)

    def with_flow(self, hit: CompiledFlow, other: CompiledFlow) -> TraceFootprint | None:
        """Return the pairs that hit another flow with sets in place of one that the traced pair hit.

        Their packets take the same path, if that flow has the same priority and actions. If not, return None.
        """
        positions = [position for position, lookup in enumerate(self.lookups) if hit in lookup.matched]
        if len(positions) != 1 or (hit.priority, hit.actions_text) != (other.priority, other.actions_text):
            return None
        lookups = list(self.lookups)
        lookup = lookups[positions[0]]
        if lookup.matched != (hit,) or other not in lookup.candidates.pairs:
            return None
        lookups[positions[0]] = lookup._replace(matched=(other,))
        return replace(self, lookups=tuple(lookups))


class Footprints:
    """Generalizes traces between the members, for IP packets only. ``on_member`` may raise to stop."""

    def __init__(
        self,
        index: FlowIndex,
        members: Sequence[Member],
        classes: EquivalenceClasses,
        on_member: Callable[[], None] = lambda: None,
    ) -> None:
        self._index = index
        self.masks = PortMasks(index.southbound, members)
        numbers: dict[Hashable, list[int]] = {}
        self._equivalents: list[list[int]] = []
        for number, member in enumerate(members):
            on_member()
            class_number = classes.class_of(member.port)
            is_comparable = class_number is not None and len(self.masks.with_port(member.port)) == 1
            equivalents = numbers.setdefault((class_number, member.kind), []) if is_comparable else []
            equivalents.append(number)
            self._equivalents.append(equivalents)
        self._class_masks: dict[int, int] = {}  # by the first member
        self._set_flows: dict[tuple[str, str, int], SetFlows] = {}
        self._names_in = cache(self._read_names)
        self._surroundings = lru_cache(maxsize=256)(self._find_surroundings)

    def equivalents(self, number: int) -> int:
        """Return the members that a member can stand for, whatever the trace."""
        equivalents = self._equivalents[number]
        if len(equivalents) == 1:
            return 1 << number
        if equivalents[0] not in self._class_masks:
            self._class_masks[equivalents[0]] = mask_of(equivalents)
        return self._class_masks[equivalents[0]]

    def of(
        self,
        source: int,
        destination: int | None,
        traces: Sequence[Sequence[Step]],
        constants: Iterable[str] = (),
    ) -> TraceFootprint:
        """Return the footprint of the packets of one connection between two members, given by their numbers.

        ``destination`` is None if the packets go to no member, or if no other destination is of interest.
        ``constants`` are addresses that the packets have whichever pair sends them.
        """
        if destination is not None and source in self.masks.relatives(destination):
            return TraceFootprint(1 << source, 1 << destination)
        ends = (source,) if destination is None else (destination, source)
        roles = Roles.of(self.masks, {end: self._port_key(end) for end in ends}, source)
        others, nodes = self._third_parties(ends, roles, traces)
        others.update(self._owners(constants))
        if self._is_backend(source, traces):  # the load balancer may have chosen it
            others.add(source)
        sources = self._substitutes(source, others, nodes)
        destinations = -1 if destination is None else self._substitutes(destination, others, nodes)
        lookups = self._lookups(roles, traces, source, destination or 0)
        shares_node = (
            None if destination is None else self.masks.nodes[source] == self.masks.nodes[destination]
        )
        return TraceFootprint(sources, destinations, shares_node, lookups)

    def of_hairpin(
        self, source: int, traces: Sequence[Sequence[Step]], constants: Iterable[str]
    ) -> TraceFootprint:
        """Return the footprint of a connection that a load balancer sends back to its source. See :meth:`of`."""
        roles = Roles.of(self.masks, {source: self._port_key(source)}, source)
        others, nodes = self._third_parties((source,), roles, traces)
        others.update(self._owners(constants))
        sources = self._substitutes(source, others, nodes)
        return TraceFootprint(
            sources, sources, None, self._lookups(roles, traces, source, source), is_hairpin=True
        )

    def _lookups(
        self, roles: Roles, traces: Sequence[Sequence[Step]], source: int, destination: int
    ) -> tuple[_Lookup, ...]:
        return tuple(
            _Lookup(candidates, lowest, candidates.matched(source, destination, lowest))
            for candidates, lowest in dict.fromkeys(self._consulted(roles, traces))
        )

    def sources(self, footprint: TraceFootprint, destination: int | None = None) -> int:
        """Return the sources whose connections to a destination are in a footprint."""
        number = destination or 0
        if not footprint.destinations >> number & 1:
            return 0
        sources = footprint.sources & 1 << number if footprint.is_hairpin else footprint.sources
        if footprint.shares_node is not None:
            sources &= self._surroundings(number)[footprint.shares_node]
        for candidates, lowest, matched in footprint.lookups:
            if sources:
                sources &= candidates.sources_matching(matched, number, lowest)
        return sources

    def _find_surroundings(self, destination: int) -> tuple[int, int]:
        """Return the members on other nodes than a destination, and those on its node, without its relatives."""
        unrelated = self.masks.all ^ mask_of(self.masks.relatives(destination))
        on_node = self.masks.on_node(self.masks.nodes[destination])
        return unrelated & ~on_node, unrelated & on_node

    def _port_key(self, number: int) -> tuple[str, int]:
        port = self._index.southbound.ports.get(self.masks.members[number].port)
        return (port.datapath.uuid, port.tunnel_key) if port is not None else ("", number)

    def _substitutes(self, end: int, others: set[int], nodes: set[int]) -> int:
        """Return the members that can take the place of one end, on a path with these other members and nodes."""
        if not others.isdisjoint(self.masks.siblings(end)):
            return 1 << end
        members = self.equivalents(end)
        if others:
            members &= ~mask_of(others)
        for node in nodes:
            on_node = self.masks.on_node(node)
            members &= on_node if self.masks.nodes[end] == node else ~on_node
        return members

    def _third_parties(
        self, ends: Sequence[int], roles: Roles, traces: Sequence[Sequence[Step]]
    ) -> tuple[set[int], set[int]]:
        """Return the members and the nodes in the traces other than their ``ends``."""
        steps = [step for steps in traces for step in steps]
        members = self._named_by_flows(ends, {step.flow for step in steps if step.flow is not None})
        nodes: set[int] = set()
        keys: set[tuple[Datapath, int]] = set()
        addresses: set[tuple[int, int]] = set()
        for datapath, (inport, outport, node, *values) in {
            (step.datapath, _identities(step.state)) for step in steps
        }:
            keys.update(((datapath, inport), (datapath, outport)))
            addresses.update(zip(_ADDRESS_FIELDS.values(), values, strict=True))
            if node not in roles.nodes:
                nodes.add(node)
        for datapath, key in keys:
            if (datapath.uuid, key) not in roles.ports and (port := datapath.ports.get(key)):
                members.update(self.masks.with_port(port.name))
                nodes.add(self._index.southbound.chassis_of(port.name))
        for address in addresses.difference(roles.addresses):
            members.update(self.masks.with_address(MemberAddress(*address)))
        return members, nodes - {0}

    def _named_by_flows(self, ends: Sequence[int], flows: Iterable[CompiledFlow]) -> set[int]:
        """Return the members that the actions of flows name, unless as an end in one of its own flows."""
        members: set[int] = set()
        for flow in flows:
            if (named := self._names_in(flow)) is not None:
                members |= named.in_actions - named.own.intersection(ends)
        return members

    def _is_backend(self, member: int, traces: Sequence[Sequence[Step]]) -> bool:
        """Return whether a load balancer on the path has a member among its backends."""
        flows = {step.flow for steps in traces for step in steps if step.flow is not None}
        return any(named and member in named.backends for named in map(self._names_in, flows))

    def _read_names(self, flow: CompiledFlow) -> _NamedPorts | None:
        in_actions = self._named_in(BACKENDS.sub("", flow.actions_text))
        backends = self._named_in(" ".join(BACKENDS.findall(flow.actions_text)))
        if not in_actions and not backends:
            return None
        own = frozenset() if names_set(flow.match) else self._named_in(flow.match)
        return _NamedPorts(own, in_actions, backends)

    def _named_in(self, text: str) -> frozenset[int]:
        names = tokens(text)
        ports = (number for name in names for number in self.masks.with_port(name.strip('"')))
        return frozenset((*ports, *self._owners(name for name in names if name[0] != '"')))

    def _owners(self, texts: Iterable[str]) -> Iterator[int]:
        for address in filter(None, map(parse_member_address, texts)):
            yield from self.masks.with_address(address)

    def _consulted(
        self, roles: Roles, traces: Sequence[Sequence[Step]]
    ) -> Iterator[tuple[CandidateFlows, int]]:
        """Yield the flows with sets of each table on the path, and the lowest priority that could have won there."""
        for steps in traces:
            previous: Step | None = None
            for step in steps:
                for table in range(_first_table(previous, step), step.table + 1):
                    lowest = step.flow.priority if table == step.table and step.flow is not None else -1
                    flows = self._set_flows.get((step.datapath.uuid, step.pipeline, table))
                    flows = flows or self._read_table(step, table)
                    if flows.highest >= lowest:
                        candidates = flows.candidates(step.state, roles)
                        if candidates.highest >= lowest:
                            yield candidates, lowest
                previous = step

    def _read_table(self, step: Step, table: int) -> SetFlows:
        flows = SetFlows(self._index.stage(step.datapath, step.pipeline, table), self.masks)
        self._set_flows[step.datapath.uuid, step.pipeline, table] = flows
        return flows


def _first_table(previous: Step | None, step: Step) -> int:
    """Return the first table that the packet passed on its way to ``step``. Tables with only ``next;`` have no step."""
    if previous is None or previous.datapath is not step.datapath or previous.pipeline != step.pipeline:
        return 0
    return previous.table + 1 if previous.table < step.table else 0
