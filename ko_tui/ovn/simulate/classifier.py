"""Find the matching flows of a table without testing each one: a tuple space search, as in Open vSwitch."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Protocol

from ko_tui.ovn.simulate.matching import Scope
from ko_tui.ovn.simulate.packet_state import State
from ko_tui.ovn.simulate.signature import Dimension, Key, required_address, signature

PortGroups = Mapping[int, tuple[str, ...]]
"""The names of the port groups that each port is in, by port key."""


class ClassifierRule(Protocol):
    """What the classifier needs of a flow."""

    priority: int
    match: str

    def matches(self, state: State) -> bool: ...


class Subtable[FlowT: ClassifierRule]:
    """Flows whose matches test the same bits, in buckets by the values of those bits.

    Few packets find a bucket, so a lookup first tests whether the bits ``mask`` of one ``field`` are in ``values``.
    """

    __slots__ = ("buckets", "dimensions", "field", "mask", "port_field", "priority", "signature", "values")

    def __init__(self, dimensions: tuple[Dimension, ...]) -> None:
        self.signature = dimensions
        self.dimensions = tuple((key, mask) for key, mask in dimensions if mask)
        self.port_field = next(
            (key for key, mask in dimensions if not mask), ""
        )  # compared with a port group
        self.field, self.mask = self.dimensions[-1] if self.dimensions else ("inport", 0)
        self.values: set[object] = set()  # those of removed flows stay
        self.buckets: dict[Key, list[FlowT]] = {}
        self.priority = 0  # none of its flows has a higher one

    def candidates(self, state: State, port_groups: PortGroups) -> Sequence[FlowT]:
        """Return the flows that may match, by priority within each bucket."""
        key: Key = ()
        for name, mask in self.dimensions:
            key += (state[name] & mask,)
        if not self.port_field:
            return self.buckets.get(key, ())
        names = port_groups.get(state[self.port_field], ())
        return [flow for name in names for flow in self.buckets.get((*key, name), ())]

    def reorder(self, keys: Iterable[Key]) -> None:
        """Sort these buckets after a change, and delete the empty ones."""
        for key in keys:
            if bucket := self.buckets[key]:
                bucket.sort(key=lambda flow: -flow.priority)
                self.priority = max(self.priority, bucket[0].priority)
                self.values.add(key[len(self.dimensions) - 1] if self.dimensions else 0)
            else:
                del self.buckets[key]


class Classifier[FlowT: ClassifierRule]:
    """The flows of one table, indexed for lookups.

    A flow for one address is indexed when the first packet has that address: a trace meets few of them. Until then
    only its UUID is kept. ``load`` returns the flow with a UUID.
    """

    def __init__(self, scope: Scope, port_groups: PortGroups, load: Callable[[str], FlowT]) -> None:
        self._load = load
        self._scope = scope
        self._port_groups = port_groups
        self._subtables: dict[tuple[Dimension, ...], Subtable[FlowT]] = {}
        self._by_priority: list[Subtable[FlowT]] = []
        self._waiting: dict[Dimension, dict[int, str | list[str]]] = {}  # UUIDs by field and address
        self._only_flow: FlowT | None = None  # a shortcut: most tables have just one flow, "next;"

    def add(self, matches: Mapping[str, str]) -> None:
        """Add flows, given as their matches by UUID."""
        self._index(
            (), [self._load(uuid) for uuid, match in matches.items() if not self._postpone(uuid, match)]
        )

    def remove(self, matches: Mapping[str, str]) -> None:
        """Remove flows, given as they were added."""
        self._index(
            [self._load(uuid) for uuid, match in matches.items() if not self._cancel(uuid, match)], ()
        )

    def _postpone(self, uuid: str, match: str) -> bool:
        """Let a flow wait for its address, and return whether it has one."""
        required = required_address(match, self._scope.version)
        if required is None:
            return False
        field, address = required
        waiting = self._waiting.setdefault(field, {})
        if address in waiting:
            uuids = waiting[address] = _as_list(waiting[address])
            uuids.append(uuid)
        else:
            waiting[address] = uuid  # most are alone, and a list for each would double the memory
        return True

    def _cancel(self, uuid: str, match: str) -> bool:
        """Remove a flow from those that wait, and return whether it was among them."""
        required = required_address(match, self._scope.version)
        if required is None:
            return False
        field, address = required
        uuids = _as_list(self._waiting.get(field, {}).get(address, []))
        if uuid not in uuids:
            return False
        uuids.remove(uuid)
        self._waiting[field][address] = uuids
        return True

    def _index(self, removed: Iterable[FlowT], added: Iterable[FlowT]) -> None:
        touched: dict[Subtable[FlowT], set[Key]] = {}
        for flows, apply in ((removed, list.remove), (added, list.append)):
            for flow in flows:
                bits = signature(flow.match, self._scope)
                if bits is None:
                    continue  # it names a port that this datapath does not have
                dimensions, key = bits
                subtable = self._subtables.get(dimensions)
                if subtable is None:
                    subtable = self._subtables[dimensions] = Subtable(dimensions)
                apply(subtable.buckets.setdefault(key, []), flow)
                touched.setdefault(subtable, set()).add(key)
        for subtable, keys in touched.items():
            subtable.reorder(keys)
            if not subtable.buckets:
                del self._subtables[subtable.signature]
        self._by_priority = sorted(self._subtables.values(), key=lambda subtable: -subtable.priority)
        self._only_flow = self._find_only_flow()

    def _find_only_flow(self) -> FlowT | None:
        if len(self._by_priority) != 1 or len(self._by_priority[0].buckets) != 1:
            return None
        (bucket,) = self._by_priority[0].buckets.values()
        return bucket[0] if len(bucket) == 1 else None

    def _load_for(self, state: State) -> None:
        """Load and index the flows that wait for an address of this packet."""
        for (key, mask), waiting in self._waiting.items():
            if state[key] & mask in waiting:
                self._index((), map(self._load, _as_list(waiting.pop(state[key] & mask))))

    def matching(self, state: State, only: Callable[[FlowT], bool] | None = None) -> Sequence[FlowT]:
        """Return the matching flows of the highest priority, in no particular order. ``only`` limits the flows."""
        if self._waiting:
            self._load_for(state)
        if self._only_flow is not None and only is None:
            return (self._only_flow,) if self._only_flow.matches(state) else ()
        best: list[FlowT] = []
        priority = -1
        for subtable in self._by_priority:
            if priority > subtable.priority:
                break
            if state[subtable.field] & subtable.mask not in subtable.values:
                continue
            for flow in subtable.candidates(state, self._port_groups):
                if priority > flow.priority:
                    if not subtable.port_field:  # a single bucket, so the rest have lower priorities too
                        break
                elif flow.matches(state) and (only is None or only(flow)):
                    best = [*best, flow] if priority == flow.priority else [flow]
                    priority = flow.priority
        return best


def _as_list(uuids: str | list[str]) -> list[str]:
    return uuids if isinstance(uuids, list) else [uuids]
