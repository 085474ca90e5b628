"""Pass a packet through a table of iptables. Where a condition is random or unknown, both ways are followed."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import NamedTuple

from msgspec.structs import replace

from ko_tui.ovn.linux.matches import Lookups, condition_holds
from ko_tui.ovn.linux.packet import KernelPacket, split_mark
from ko_tui.ovn.output.nat_rules import MAX_JUMPS, NatRule, read_rules

DROPS = ("DROP", "REJECT")
TRANSLATIONS = ("DNAT", "SNAT", "MASQUERADE")
_RANDOM = {"--probability", "--every", "--rcheck"}  # the last is the session affinity of kube-proxy
_WITHOUT_EFFECT = {
    "",
    "LOG",
    "NFLOG",
    "TRACE",
    "AUDIT",
    "CHECKSUM",
    "CLASSIFY",
    "CONNMARK",
    "CT",
    "DSCP",
    "TOS",
    "TCPMSS",
    "SET",
    "TEE",
}
_UNREADABLE = "' is incompatible"  # iptables-nft-save, on a table with rules that nft(8) has added

Chains = Callable[[str], Sequence[NatRule] | None]
"""Returns the rules of a chain; None if there is no such chain."""


class Table:
    """A table as iptables-save(8) prints it. A chain is parsed when it is used: kube-proxy has many thousands."""

    def __init__(self, name: str, *, is_readable: bool = True) -> None:
        self.name = name
        self.is_readable = is_readable
        self.policies: dict[str, str] = {}
        self.lines: dict[str, list[str]] = {}

    def chain(self, name: str) -> Sequence[NatRule] | None:
        """Return the rules of a chain; None if the table does not have it."""
        return read_rules("\n".join(self.lines.get(name, ()))) if name in self.policies else None

    def unused_chains(self) -> set[str]:
        """Return the chains with rules that no rule jumps to. That includes the built-in ones."""
        return self.lines.keys() - {line.split()[-1] for lines in self.lines.values() for line in lines}


def parse_tables(text: str) -> list[Table]:
    """Return the tables in the output of iptables-save. With both variants of iptables, a name can occur twice."""
    tables: list[Table] = []
    for line in text.splitlines():
        if line.startswith("*"):
            tables.append(Table(line[1:]))
        elif line.startswith("# Table `") and (_UNREADABLE in line or "incompatible base-chains" in line):
            tables.append(Table(line.split()[2].strip("`'"), is_readable=False))
        elif tables and line.startswith(":"):
            chain, policy, *_ = line[1:].split()
            tables[-1].policies[chain] = policy
        elif tables and line.startswith(("-A ", "[")):
            tables[-1].lines.setdefault(line.partition("-A ")[2].partition(" ")[0], []).append(line)
    return tables


class Decision(NamedTuple):
    """A packet with its marks, and the rule that ends its way through a table. Without a rule, it is accepted."""

    packet: KernelPacket
    rule: NatRule | None = None

    @property
    def target(self) -> str:
        return self.rule.target if self.rule else "ACCEPT"


class Traversal:
    """The way of one packet through a table. ``undecided`` collects the rules with a condition that is not known."""

    def __init__(self, chains: Chains, lookups: Lookups | None = None) -> None:
        self._chains = chains
        self._lookups = lookups
        self._decisions: list[Decision] = []
        self.undecided: list[NatRule] = []
        self.notrack_rules: list[NatRule] = []

    def run(self, hook: str, packet: KernelPacket, policy: str = "ACCEPT") -> list[Decision]:
        """Return the distinct results of a built-in chain, in the order of their rules."""
        default = NatRule(hook, {}, policy, text=f"-P {hook} {policy}") if policy in DROPS else None
        for passed in self._pass_chain(self._chains(hook) or (), packet, MAX_JUMPS):
            self._decisions.append(Decision(passed, default))
        distinct = {
            (decision.target, decision.packet, decision.rule and decision.rule.to): decision
            for decision in self._decisions
        }
        return list(distinct.values())

    def _pass_chain(self, rules: Sequence[NatRule], packet: KernelPacket, jumps: int) -> list[KernelPacket]:
        """Return the forms in which a packet returns from a chain."""
        current = [packet]
        returned: list[KernelPacket] = []
        for rule in rules:
            following: list[KernelPacket] = []
            for candidate in current:
                matches = self._matches(rule, candidate)
                if not matches:
                    following.append(candidate)
                if matches is not False:
                    leaves_chain = rule.target == "RETURN" or rule.is_goto
                    (returned if leaves_chain else following).extend(self._apply(rule, candidate, jumps))
            current = list(dict.fromkeys(following))
        return [*returned, *current]

    def _matches(self, rule: NatRule, packet: KernelPacket) -> bool | None:
        if rule.target in _WITHOUT_EFFECT and "--notrack" not in rule.matches:
            return False
        unknown = set()
        for option, value in rule.conditions():
            holds = condition_holds(option, value, packet, self._lookups)
            if holds is False:
                return False
            if holds is None:
                unknown.add(option)
        if unknown - _RANDOM or ("--rcheck" in unknown and not rule.chain.startswith("KUBE-")):
            self.undecided.append(rule)
        return None if unknown else True

    def _apply(self, rule: NatRule, packet: KernelPacket, jumps: int) -> Iterator[KernelPacket]:
        """Yield the packet if it continues after a rule, and otherwise record the decision."""
        if rule.target == "RETURN":
            yield packet
        elif rule.target == "MARK":
            value, mask = split_mark(rule.matches.get("--set-xmark", "0/0"))
            yield replace(packet, mark=packet.mark & ~mask ^ value)
        elif rule.target in ("NOTRACK", "CT"):
            self.notrack_rules.append(rule)
            yield replace(packet, state="UNTRACKED")
        elif jumps and (rules := self._chains(rule.target)) is not None:
            yield from self._pass_chain(rules, packet, jumps - 1)
        else:
            self._decisions.append(Decision(packet, None if rule.target == "ACCEPT" else rule))


def translating_rule(rules: Sequence[NatRule], hook: str, packet: KernelPacket) -> NatRule | None:
    """Return the rule that translates a packet; None for none. A rule with an unknown condition does not match."""
    decision = Traversal(partial(_chain_in, rules)).run(hook, packet)[-1]
    return decision.rule if decision.target in TRANSLATIONS else None


def _chain_in(rules: Sequence[NatRule], name: str) -> Sequence[NatRule] | None:
    return None if name in (*TRANSLATIONS, "ACCEPT") else [rule for rule in rules if rule.chain == name]
