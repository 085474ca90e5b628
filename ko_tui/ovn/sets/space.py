"""Sets of connections as binary decision diagrams. This is the only module that uses oxidd.

The variables describe a connection as its client opens it, and are never rewritten. So any two sets of a space can be
combined, whichever table or database they come from.
"""

import threading
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from enum import IntEnum, auto
from itertools import groupby
from operator import or_

from msgspec import Struct
from oxidd.bcdd import BCDDFunction, BCDDManager
from oxidd.util import BooleanOperator, DDMemoryError

from ko_tui.errors import KoError
from ko_tui.texts.i18n import N_, tr

MAX_NODES = 1 << 25  # of 16 bytes each; only those in use take memory
_GARBAGE = 500_000  # nodes
_CACHE_ENTRIES = 1 << 18


class Variable(IntEnum):
    """What distinguishes connections, from the root of a diagram to its leaves."""

    DESTINATION = auto()  # the position in a list of addresses, whose bits would scatter every group
    OUTSIDE = auto()  # the address of the end that is in no list
    PROTOCOL = auto()
    PORT = auto()
    SOURCE_PORT = auto()
    BACKEND = auto()  # the choice of a load balancer
    NEXT_HOP = auto()  # the choice of an ECMP route
    LABEL = auto()  # see labels.py
    SENDER = auto()


class TooManyRulesError(KoError):
    """The node table is full."""

    title = N_("Too many rules")


class PacketSet(Struct, frozen=True, gc=False):
    """A set with the operators of ``frozenset``. In oxidd itself, the empty set is true, and ``<=`` is not "subset"."""

    node: BCDDFunction

    def __bool__(self) -> bool:
        return self.node.satisfiable()

    def __and__(self, other: PacketSet) -> PacketSet:
        return PacketSet(self.node & other.node)

    def __or__(self, other: PacketSet) -> PacketSet:
        return PacketSet(self.node | other.node)

    def __xor__(self, other: PacketSet) -> PacketSet:
        return PacketSet(self.node ^ other.node)

    def __sub__(self, other: PacketSet) -> PacketSet:
        return PacketSet(other.node.imp_strict(self.node))

    def __invert__(self) -> PacketSet:
        return PacketSet(~self.node)

    def __le__(self, other: PacketSet) -> bool:
        return not self - other


class Space:
    """The variables for one IP family, and for so many senders and destinations."""

    def __init__(self, family: int, senders: int, destinations: int, max_nodes: int = MAX_NODES) -> None:
        self.widths = {
            Variable.DESTINATION: destinations.bit_length(),
            Variable.OUTSIDE: 32 if family == 4 else 128,
            Variable.PROTOCOL: 2,
            Variable.PORT: 16,
            Variable.SOURCE_PORT: 16,
            Variable.BACKEND: 12,
            Variable.NEXT_HOP: 6,
            Variable.LABEL: 20,
            Variable.SENDER: senders.bit_length(),
        }
        self._manager = BCDDManager(max_nodes, _CACHE_ENTRIES, 1)
        self._lock = threading.RLock()
        self._max_nodes = max_nodes
        self._levels = {variable: self._manager.add_vars(width) for variable, width in self.widths.items()}
        self._collect_at = _GARBAGE
        self._cubes: dict[tuple[Variable, int, int], PacketSet] = {}
        self._quantified: dict[tuple[Variable, ...], BCDDFunction] = {}
        self._masks: dict[tuple[BCDDFunction, int], int] = {}
        self.all = PacketSet(self._manager.true())
        self.none = PacketSet(self._manager.false())

    @contextmanager
    def bounded(self) -> Iterator[None]:
        """Let other threads wait, and raise TooManyRulesError if the sets of the block fill the node table."""
        try:
            with self._lock:
                yield
        except DDMemoryError:
            raise TooManyRulesError(
                tr("The connections do not fit into {count:,} diagram nodes.", count=self._max_nodes),
                tr("Trace single connections instead: ko-tui trace"),
            ) from None

    def collect_garbage(self) -> None:
        """Free unused nodes if there are many. The library waits until its table is nearly full."""
        if self._manager.approx_num_inner_nodes() > self._collect_at:
            self._manager.gc()
            self._collect_at = 3 * self._manager.num_inner_nodes() // 2 + _GARBAGE

    def equal(self, variable: Variable, value: int, mask: int = -1) -> PacketSet:
        """Return the set in which the bits ``mask`` of a variable are those of ``value``."""
        mask &= (1 << self.widths[variable]) - 1
        if not mask:
            return self.all
        key = variable, value & mask, mask
        cube = self._cubes.get(key)
        if cube is None:
            top = mask.bit_length() - 1
            literal = self._manager.var if value >> top & 1 else self._manager.not_var
            lower = self.equal(variable, value, mask ^ 1 << top)
            cube = self._cubes[key] = PacketSet(literal(self._levels[variable][~top]) & lower.node)
        return cube

    def between(self, variable: Variable, low: int, high: int) -> PacketSet:
        """Return the set in which a variable is within an inclusive range."""
        return self.union(self.equal(variable, *prefix) for prefix in prefixes(low, high))

    def among(self, variable: Variable, values: Iterable[int]) -> PacketSet:
        """Return the set in which a variable has one of these values."""
        runs = groupby(enumerate(sorted(set(values))), lambda pair: pair[1] - pair[0])
        members = ([value for _, value in run] for _, run in runs)
        return self.union(self.between(variable, run[0], run[-1]) for run in members)

    def point(self, values: Mapping[Variable, int]) -> PacketSet:
        """Return the set in which some variables have these values."""
        node = self.all.node
        for variable in sorted(values, reverse=True):
            node &= self.equal(variable, values[variable]).node
        return PacketSet(node)

    def union(self, sets: Iterable[PacketSet]) -> PacketSet:
        """Join sets in pairs, which keeps the operands small."""
        nodes = [packets.node for packets in sets]
        while len(nodes) > 1:
            unpaired = nodes[-1:] if len(nodes) % 2 else []
            nodes = [*map(or_, nodes[::2], nodes[1::2], strict=False), *unpaired]
        return PacketSet(nodes[0]) if nodes else self.none

    def without(self, packets: PacketSet, *variables: Variable) -> PacketSet:
        """Return the connections that are in a set for some value of these variables."""
        return PacketSet(packets.node.exists(self._bits_of(variables)))

    def project(self, packets: PacketSet, *variables: Variable) -> PacketSet:
        """Return the values of these variables that occur in a set."""
        return self.without(packets, *(other for other in Variable if other not in variables))

    def given(self, packets: PacketSet, values: Mapping[Variable, int]) -> PacketSet:
        """Return what a set requires of the other variables if some have these values."""
        point = self.point(values).node
        return PacketSet(packets.node.apply_exists(BooleanOperator.AND, point, self._bits_of(tuple(values))))

    def _bits_of(self, variables: tuple[Variable, ...]) -> BCDDFunction:
        if variables not in self._quantified:
            self._quantified[variables] = self.point(dict.fromkeys(variables, -1)).node
        return self._quantified[variables]

    def count(self, packets: PacketSet, *variables: Variable) -> int:
        """Return how many combinations of these variables occur in a set."""
        total = sum(self.widths.values())
        free = total - sum(self.widths[variable] for variable in variables)
        return self.project(packets, *variables).node.sat_count(total) >> free

    def branches(self, packets: PacketSet, variable: Variable) -> Iterator[tuple[range, PacketSet]]:
        """Yield aligned ranges of a variable in order, each with the rest of a set that has no earlier variable."""
        levels = self._levels[variable]
        pending = [(packets.node, levels.start, 0)] if packets else []
        while pending:
            node, level, low = pending.pop()
            size = 1 << levels.stop - level
            top = node.node_var()
            if top is None or top >= levels.stop:
                yield range(low, low + size), PacketSet(node)
                continue
            one, zero = _children(node, level)
            if one.satisfiable():
                pending.append((one, level + 1, low + size // 2))
            if zero.satisfiable():
                pending.append((zero, level + 1, low))

    def ranges(self, packets: PacketSet, variable: Variable) -> list[range]:
        """Return the values of a variable that occur in a set, as the fewest ranges."""
        merged: list[range] = []
        for values, _ in self.branches(self.project(packets, variable), variable):
            start = merged.pop().start if merged and merged[-1].stop == values.start else values.start
            merged.append(range(start, values.stop))
        return merged

    def mask(self, packets: PacketSet, variable: Variable = Variable.SENDER) -> int:
        """Return the values in a set of only this variable, as the bits of a number."""
        levels = self._levels[variable]
        return self._mask(packets.node, levels.start, levels.stop)

    def _mask(self, node: BCDDFunction, level: int, stop: int) -> int:
        if level == stop:
            return int(node.satisfiable())
        mask = self._masks.get((node, level))
        if mask is None:
            one, zero = _children(node, level)
            half = 1 << stop - level - 1
            mask = self._mask(one, level + 1, stop) << half | self._mask(zero, level + 1, stop)
            self._masks[node, level] = mask
        return mask

    def member(self, packets: PacketSet, near: Mapping[Variable, int]) -> dict[Variable, int]:
        """Return a member of a set that is not empty, with the bits of ``near`` where that is possible."""
        node = packets.node
        values = dict.fromkeys(Variable, 0)
        for variable, levels in self._levels.items():
            for level in levels:
                children = _children(node, level)[::-1]
                bit = near.get(variable, 0) >> levels.stop - level - 1 & 1
                bit ^= not children[bit].satisfiable()
                values[variable] = values[variable] << 1 | bit
                node = children[bit]
        return values


def _children(node: BCDDFunction, level: int) -> tuple[BCDDFunction, BCDDFunction]:
    """Return a diagram for the bit at a level being 1, and 0."""
    children = node.cofactors() if node.node_var() == level else None
    return children or (node, node)


def prefixes(low: int, high: int) -> Iterator[tuple[int, int]]:
    """Yield the values and masks that cover an inclusive range."""
    while low <= high:
        size = 1 << (high - low + 1).bit_length() - 1
        size = min(size, low & -low or size)
        yield low, -size
        low += size
