"""Pass a packet through a base chain. Where a condition is random or unknown, both ways are followed."""

from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from ko_tui.ovn.linux.packet import KernelPacket
from ko_tui.ovn.linux.rules import MISS, UNKNOWN, BaseChain, Chains, Context, Rule
from ko_tui.ovn.work import limited_work, spend

MASQUERADE_MARK = 0x4000  # of kube-proxy and Kube-OVN
MAX_JUMPS = 20
MAX_CHAIN_STEPS = 2_000_000  # with all chains that it jumps to; each endpoint of a Service takes about 250
MAX_WAYS = 32  # in one chain: each unknown rule that sets a mark can double them


class Way(NamedTuple):
    """A packet, and the ``rule`` whose ``target`` has ended its way. Without a target, it continues.

    ``doubt`` is the text of a rule that was not evaluated, and without which the packet does not take this way.
    """

    packet: KernelPacket
    target: str = ""
    to: str = ""
    rule: Rule | None = None
    doubt: str = ""
    translation: Way | None = None  # the way as it left a chain for NAT
    masquerade: Rule | None = None  # the first rule that has asked for masquerading


def distinct(ways: Iterable[Way]) -> list[Way]:
    """Return each result once. A doubt is dropped if the packet has the same result without it."""
    results: dict[tuple[KernelPacket, str, str], Way] = {}
    for way in ways:
        spend(2)
        key = way.packet, way.target, way.to
        if results.setdefault(key, way).doubt and not way.doubt:
            results[key] = way
    return list(results.values())


class Traversal:
    """Follows packets. It collects the ``doubts`` of all ways that end, and the ``notrack_rules`` that match."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self.doubts: list[str] = []
        self.notrack_rules: list[Rule] = []

    def run(self, chain: BaseChain, ways: Iterable[Way]) -> list[Way]:
        """Return the distinct results of a base chain, in the order of their rules. Accepted ones have no target."""
        results = []
        with limited_work(chain.name, MAX_CHAIN_STEPS):
            for way in ways:
                results += [way] if way.target else self._pass_chain(chain.chains, way, chain.name, MAX_JUMPS)
        self.doubts += (way.doubt for way in results if way.doubt)
        return distinct(_leave(chain, way) for way in results)

    def _pass_chain(self, chains: Chains, start: Way, name: str, jumps: int) -> list[Way]:
        """Return the ways out of a chain. Those without a target return to its caller."""
        rules = chains(name, start.packet.destination) if jumps else None
        if rules is None:
            return [start._replace(target=UNKNOWN)]
        current = [start]
        ended: list[Way] = []
        for rule in rules:
            ways = distinct(self._apply(chains, rule, current, jumps))
            ended += (_returned(way) for way in ways if way.target)
            current = [way for way in ways if not way.target]
            if len(current) > MAX_WAYS:
                return [start._replace(target=UNKNOWN, rule=rule)]
        return ended + current

    def _apply(self, chains: Chains, rule: Rule, ways: Sequence[Way], jumps: int) -> Iterator[Way]:
        for before in ways:
            for packet, target, to, is_guess in rule.effects(before.packet, self._context):
                if packet.state != before.packet.state:
                    self.notrack_rules.append(rule)
                doubt = before.doubt or (rule.text if is_guess else "")
                is_marked = packet.mark & ~before.packet.mark & MASQUERADE_MARK
                masquerade = before.masquerade or (rule if is_marked or "masq" in to.lower() else None)
                way = Way(
                    packet, rule=rule, doubt=doubt, translation=before.translation, masquerade=masquerade
                )
                if target in ("JUMP", "GOTO"):
                    yield from self._jump(chains, way, target, to, jumps - 1)
                else:
                    yield way if target == MISS else way._replace(target=target, to=to)

    def _jump(self, chains: Chains, start: Way, how: str, name: str, jumps: int) -> Iterator[Way]:
        for way in self._pass_chain(chains, start, name, jumps):
            yield way._replace(target="RETURN") if how == "GOTO" and not way.target else way


def _returned(way: Way) -> Way:
    return way._replace(target="") if way.target == "RETURN" else way


def _leave(chain: BaseChain, way: Way) -> Way:
    if chain.policy and not way.target:
        return way._replace(target="DROP", rule=chain.policy)
    return way._replace(target="", rule=None) if way.target in ("", "ACCEPT") else way
