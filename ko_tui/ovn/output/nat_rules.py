"""NAT and firewall rules, as iptables-save(8) and nft(8) print them."""

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from msgspec import Struct

from ko_tui.util.regex import regex

_RULE = regex(r"^ *(?:\[(?P<packets>\d+):\d+\] )?-A (?P<chain>\S+)(?P<words> .*)$")
_OPTION = regex(r' (! )?(--?[\w-]+)((?: (?:"(?:[^"\\]|\\.)*"|[^\s!-]\S*))*)')
_IGNORED = {"-m", "--comment", "--random-fully", "--random", "--persistent"}  # These are not conditions.


class NatRule(Struct, frozen=True):
    """A rule: ``matches`` is option -> value, ``packets`` its counter.

    ``to`` has the new address, with a port if that changes too. Of several, each connection gets one.
    """

    chain: str
    matches: Mapping[str, str]
    target: str
    to: tuple[str, ...] = ()
    packets: int = 0
    text: str = ""


def read_rules(text: str) -> list[NatRule]:
    """Return the rules that iptables-save(8) or ``iptables -S`` prints."""
    return [_saved_rule(line) for line in map(_RULE.match, text.splitlines()) if line]


def _saved_rule(line: re.Match[str]) -> NatRule:
    matches: dict[str, str] = {}
    for negated, option, value in _OPTION.findall(line["words"].replace("  ", " ")):
        if option not in _IGNORED:
            before = f"{matches[option]}, " if option in matches else ""
            matches[option] = before + negated + value.strip()
    target = matches.pop("-j", "") or matches.pop("-g", "")
    to = matches.pop("--to-source", "") or matches.pop("--to-destination", "")
    return NatRule(
        line["chain"],
        matches,
        target,
        (to,) if to else (),
        int(line["packets"] or 0),
        text=f"-A {line['chain']}{line['words']}",
    )


def read_shared_rules(text: str) -> list[NatRule]:
    """Return the DNAT rules with several backends, from the JSON of ``nft list table ip kube-ovn``.

    A map leads from address, protocol and port to a chain, whose rule chooses a backend (add_nft_dnat_map in kube-ovn
    dist/images/vpcnatgateway/nat-gateway.sh). nftables does not count them.
    """
    items = json.loads(text)["nftables"]
    backends = {
        item["rule"]["chain"]: tuple(f"{address}:{port}" for address, port in _concatenated(item["rule"]))
        for item in items
        if "rule" in item
    }
    return [
        NatRule("PREROUTING", {"-d": key[0], "-p": key[1], "--dport": str(key[2])}, "DNAT", backends[chain])
        for item in items
        for element, verdict in item.get("map", {}).get("elem", ())
        if (chain := (verdict.get("goto") or {}).get("target")) in backends
        for key in _concatenated(element)
    ]


def _concatenated(node: Any) -> Iterator[list[Any]]:
    """Yield each concatenation of plain values below a node of libnftables-json(5)."""
    if isinstance(node, list):
        for part in node:
            yield from _concatenated(part)
    elif isinstance(node, dict):
        for key, value in node.items():
            if key == "concat" and all(isinstance(part, str | int) for part in value):
                yield value
            else:
                yield from _concatenated(value)


def has_rule(rules: Sequence[NatRule], wanted: NatRule) -> bool:
    """Return whether the chain of ``wanted`` leads to a rule with its translation and at least its conditions."""
    chains = {wanted.chain}
    while jumps := {rule.target for rule in rules if rule.chain in chains} - chains:
        chains |= jumps
    return any(
        rule.chain in chains
        and rule.target == wanted.target
        and set(wanted.to).issubset(rule.to)
        and all(
            rule.matches.get(option, "0.0.0.0/0").removesuffix("/32") == value.removesuffix("/32")
            for option, value in wanted.matches.items()
        )
        for rule in rules
    )
