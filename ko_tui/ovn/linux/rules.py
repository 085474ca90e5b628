"""The one form of the rules of iptables and nftables."""

from collections.abc import Callable, Mapping, Sequence
from typing import NamedTuple, Protocol

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.ovn.linux.ipsets import IpSet
from ko_tui.ovn.linux.packet import KernelPacket
from ko_tui.ovn.linux.routing import Route
from ko_tui.ovn.work import spend

DROPS = ("DROP", "REJECT")
MISS = "MISS"  # as a target: the rule does not match
UNKNOWN = "UNKNOWN"  # as a target: one that is not evaluated


class Lookups(Protocol):
    """What rules look up outside of the packet."""

    def ipsets(self) -> Mapping[str, IpSet]: ...

    def address_type(self, address: str) -> str: ...

    def has_ports(self, device: str) -> bool: ...

    def route(self, packet: KernelPacket) -> Route: ...


class Context(Struct, frozen=True):
    """The kernel around a connection. Rules have added members to the ``grown_sets`` since they were read."""

    lookups: Lookups | None = None
    grown_sets: set[str] = field(default_factory=set)

    @property
    def kernel(self) -> Lookups:
        """Raises LookupError if only the rules were read."""
        if self.lookups is None:
            raise LookupError
        return self.lookups

    def is_member(self, name: str, was_member: bool | None) -> bool | None:
        """Return whether a set has a member now; None if that is unknown."""
        return None if name in self.grown_sets and not was_member else was_member

    def reverse_devices(self, packet: KernelPacket, *, uses_mark: bool) -> Sequence[str]:
        """Return the devices of the route to the source of a received packet. Raises LookupError."""
        if packet.in_interface == "lo":
            return ("lo",)
        back = KernelPacket(packet.destination, packet.source, packet.protocol, 0)
        route = self.kernel.route(replace(back, mark=packet.mark if uses_mark else 0))
        if route.type in ("unknown", "local"):
            raise LookupError
        return route.devices if route.is_usable else ()


class Effect(NamedTuple):
    """A result of a statement. Without a ``target``, the next one follows. ``to`` is a chain or a new address."""

    packet: KernelPacket
    target: str = ""  # as in iptables, or JUMP, GOTO, MISS or UNKNOWN
    to: str = ""
    is_guess: bool = False  # it occurs only if an unknown condition holds


Statement = Callable[[KernelPacket, Context], Sequence[Effect]]
"""Returns all possible effects. Of several that are no guesses, one occurs at random."""
Test = Callable[[KernelPacket, Context], bool | None]
"""Returns whether a packet matches. If that is unknown, it returns None or raises one of NOT_UNDERSTOOD."""
NOT_UNDERSTOOD = (LookupError, ValueError, TypeError, AttributeError, RecursionError)


class Rule(NamedTuple):
    """A rule with its counter ``packets``. The ``table`` of nftables includes its family: ``inet firewalld``."""

    table: str
    chain: str
    text: str
    statements: Sequence[Statement] = ()
    packets: int = 0

    @property
    def is_native(self) -> bool:
        """Whether it was listed by nft."""
        return " " in self.table

    def effects(self, packet: KernelPacket, context: Context) -> list[Effect]:
        """Return what the rule may do with a packet."""
        ended: list[Effect] = []
        running = [Effect(packet)]
        for statement in self.statements:
            spend(len(running) * (8 + len(self.text) // 64))
            results = [
                effect._replace(is_guess=True) if before.is_guess else effect
                for before in running
                for effect in _run(statement, before.packet, context)
            ]
            ended += (effect for effect in results if effect.target)
            running = [effect for effect in results if not effect.target]
        return ended + running


def _run(statement: Statement, packet: KernelPacket, context: Context) -> Sequence[Effect]:
    try:
        return statement(packet, context)
    except NOT_UNDERSTOOD:
        return [Effect(packet, UNKNOWN)]


Chains = Callable[[str, str], Sequence[Rule] | None]
"""Returns the rules of a chain that may apply to a destination address; None if there is no such chain."""


class BaseChain(NamedTuple):
    """A chain on a ``hook``, which is in upper case. ``policy`` stands for a policy that drops."""

    name: str
    chains: Chains
    hook: str = ""
    priority: int = 0
    type: str = "filter"  # as in nft(8)
    policy: Rule | None = None
    devices: Sequence[str] = ()  # of the hooks INGRESS and EGRESS, if nft prints them


def condition(test: Test) -> Statement:
    """Return the statement that ends a rule unless a test holds."""

    def check(packet: KernelPacket, context: Context) -> Sequence[Effect]:
        try:
            holds = test(packet, context)
        except NOT_UNDERSTOOD:
            holds = None
        if holds is None:
            return [Effect(packet, MISS), Effect(packet, is_guess=True)]
        return [Effect(packet, "" if holds else MISS)]

    return check


def action(target: str = "", to: str = "") -> Statement:
    """Return a statement that has the same effect on all packets."""
    return lambda packet, _context: [Effect(packet, target, to)]


def grow_set(name: str) -> Statement:
    """Return a statement that adds a member to a set."""

    def add(packet: KernelPacket, context: Context) -> Sequence[Effect]:
        context.grown_sets.add(name)
        return [Effect(packet)]

    return add


def notrack(packet: KernelPacket, _context: Context) -> Sequence[Effect]:
    """Return the packet without conntrack, unless it has passed that already."""
    return [Effect(replace(packet, state="UNTRACKED") if packet.is_raw else packet)]


UNKNOWN_CONDITION = condition(lambda _packet, _context: None)
