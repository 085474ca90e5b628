"""A table of nftables, as ``nft -j list table`` prints it. Source: libnftables-json(5)."""

from collections.abc import Iterator, Sequence
from functools import partial
from typing import Any

from msgspec import DecodeError, Raw, Struct, json

from ko_tui.ovn.linux.nft_expressions import Elements
from ko_tui.ovn.linux.nft_statements import run_statement
from ko_tui.ovn.linux.nft_text import describe
from ko_tui.ovn.linux.rules import (
    NOT_UNDERSTOOD,
    UNKNOWN,
    UNKNOWN_CONDITION,
    BaseChain,
    Rule,
    Statement,
    action,
)
from ko_tui.ovn.work import spend
from ko_tui.util.decoders import json_decoder
from ko_tui.util.regex import regex

_OF_BRIDGE_PORT = regex(r"\b(meta [io]if|ct )")  # not those of the IP stack


class _Named(Struct, gc=False):
    family: str
    name: str


class _Chain(Struct, gc=False):
    name: str
    hook: str = ""
    prio: int = 0
    type: str = ""
    policy: str = ""
    dev: str | list[str] = []


class _Rule(Struct, gc=False):
    chain: str
    expr: Raw = Raw(b"[]")
    comment: str = ""


class _Set(Struct, gc=False):
    name: str
    map: Any = None
    elem: Raw = Raw(b"[]")


class _Item(Struct, gc=False):
    table: _Named | None = None
    chain: _Chain | None = None
    rule: _Rule | None = None
    set: _Set | None = None
    map: _Set | None = None


class _Listing(Struct):
    nftables: list[_Item]


class NftTable:
    """One table. A rule or a set is decoded when it is used: kube-proxy has many thousands. Raises ValueError."""

    def __init__(self, text: str) -> None:
        try:
            items = json_decoder(_Listing).decode(text).nftables
        except DecodeError as error:
            raise ValueError(error) from None
        [self.name] = (f"{item.table.family} {item.table.name}" for item in items if item.table)
        self._hooked: list[_Chain] = []
        self._chains: dict[str, list[_Rule]] = {}
        self._sets: dict[str, _Set] = {}
        self._elements: dict[str, Elements] = {}
        for item in items:
            self._add(item)

    def base_chains(self) -> Iterator[BaseChain]:
        """Yield the chains that have a hook."""
        for chain in self._hooked:
            drop = Rule(self.name, chain.name, f"{self.name} {chain.name}: policy drop")
            policy = drop if chain.policy == "drop" else None
            devices = [chain.dev] if isinstance(chain.dev, str) else chain.dev
            yield BaseChain(
                chain.name, self.rules, chain.hook.upper(), chain.prio, chain.type, policy, devices
            )

    def rules(self, chain: str, _destination: str = "") -> Sequence[Rule] | None:
        """Return the rules of a chain; None if there is no such chain."""
        return list(map(self._rule, self._chains[chain])) if chain in self._chains else None

    def counted_drops(self) -> Iterator[Rule]:
        """Yield the rules that drop or reject all packets that their counter has counted."""
        for rules in self._chains.values():
            for rule in rules:
                match [node for node in json.decode(rule.expr) if "log" not in node]:
                    case [*_, {"counter": {"packets": _}}, {"drop": _} | {"reject": _}]:
                        yield self._rule(rule)

    def _add(self, item: _Item) -> None:
        if item.rule:
            self._chains.setdefault(item.rule.chain, []).append(item.rule)
        elif item.chain:
            self._chains.setdefault(item.chain.name, [])
            if item.chain.hook:
                self._hooked.append(item.chain)
        elif named := item.set or item.map:
            self._sets[named.name] = named

    def _rule(self, rule: _Rule) -> Rule:
        spend(8 + len(rule.expr) // 8 + len(rule.comment) // 64)
        comment = f' comment "{rule.comment}"' if rule.comment else ""
        try:
            nodes = json_decoder(list[Any]).decode(rule.expr)
            text = f"{self.name} {rule.chain}: {describe(nodes, ' ')}{comment}"
        except NOT_UNDERSTOOD:
            return Rule(self.name, rule.chain, f"{self.name} {rule.chain}: ?{comment}", [action(UNKNOWN)])
        return Rule(self.name, rule.chain, text, list(map(self._statement, nodes)), _count_packets(nodes))

    def _statement(self, node: Any) -> Statement:
        if self.name.startswith("bridge ") and _OF_BRIDGE_PORT.search(describe(node)):
            return UNKNOWN_CONDITION if "match" in node else action(UNKNOWN)
        return partial(run_statement, self._set, node)

    def _set(self, name: str) -> Elements:
        if name not in self._elements:
            named = self._sets[name]
            self._elements[name] = Elements(json.decode(named.elem), is_map=named.map is not None)
        return self._elements[name]


def _count_packets(nodes: Sequence[Any]) -> int:
    for node in reversed(nodes):
        match node:
            case {"counter": {"packets": int(packets)}}:
                return packets
    return 0
