"""NAT rules, as iptables-save(8) and nft(8) print them, and which of them translates a packet."""

from __future__ import annotations

import ipaddress
import json
from collections.abc import Iterator, Mapping, Sequence
from functools import cache, lru_cache
from typing import Any

from msgspec import Struct

from ko_tui.ovn.output.forms import form
from ko_tui.util.regex import regex

MAX_JUMPS = 20
_RULE = regex(r"^ *(?:\[(?P<packets>\d+):\d+\] )?-A (?P<chain>\S+)(?P<words> .*)$")
_OPTION = regex(r' (! )?(--?[\w-]+)((?: (?:"[^"]*"|[^\s!-]\S*))*)')
_IGNORED = {"-m", "--comment", "--random-fully", "--random", "--persistent"}  # they select nothing
_LISTED = regex(f"{form('listed_rule')}$")
_WORDS = regex(form("rule_words"))
_PROTOCOLS = {"1": "icmp", "6": "tcp", "17": "udp", "58": "icmp6", "132": "sctp"}
_ANY = ("", "*", "0", "all", "any", "anywhere", "0.0.0.0/0", "::/0")


class NatRule(Struct, frozen=True):
    """A rule of the table ``nat``: ``matches`` is option -> value, ``packets`` its counter.

    ``to`` has the new address, with a port where that changes too; each connection gets one of several.
    """

    chain: str
    matches: Mapping[str, str]
    target: str
    to: tuple[str, ...] = ()
    packets: int = 0


class Flow(Struct, frozen=True):
    """What the rules look at; ``interface`` is the one by which the packet leaves, "" while it comes in.

    ``asked`` is the destination before a DNAT rule changed it, "" where none did.
    """

    source: str
    destination: str
    protocol: str
    port: int
    interface: str = ""
    asked: str = ""
    mark: int = 0


def read_rules(text: str) -> list[NatRule]:
    """Return the rules that iptables-save(8) or ``iptables -S`` prints."""
    rules = []
    for line in text.splitlines():
        found = _RULE.match(line)
        if found is None:
            continue
        matches: dict[str, str] = {}
        for negated, option, value in _OPTION.findall(found["words"]):
            if option not in _IGNORED:
                before = f"{matches[option]}, " if option in matches else ""
                matches[option] = before + negated + value.strip()
        target = matches.pop("-j", "") or matches.pop("-g", "")
        to = matches.pop("--to-source", "") or matches.pop("--to-destination", "")
        rules.append(
            NatRule(found["chain"], matches, target, (to,) if to else (), int(found["packets"] or 0))
        )
    return rules


def read_listed_rules(text: str) -> Iterator[NatRule]:
    """Yield the rules that ``iptables -L`` or ``nft list`` prints. Conditions without an option have the key ""."""
    chain = ""
    for line in map(str.strip, text.splitlines()):
        chain = line.split()[1] if line.lower().startswith("chain ") else chain
        row = _LISTED.match(line)
        facts = row.groupdict("") if row else {"rest": "" if line.startswith(("-", "[", "type ")) else line}
        for word in _WORDS.finditer(rest := facts.pop("rest")):
            facts |= {name: value for name, value in word.groupdict().items() if value}
        if target := facts.pop("j", "").upper():
            to = facts.pop("to", "")
            count = facts.pop("count", "") or "0"
            facts["p"] = _PROTOCOLS.get(facts.get("p", ""), facts.get("p", ""))
            matches = {"-" * len(name[:2]) + name: text for name, text in facts.items() if text not in _ANY}
            packets = int(count.rstrip("KMG")) * 1000 ** ("KMG".find(count[-1]) + 1)
            yield NatRule(chain, matches | {"": _WORDS.sub("", rest).strip()}, target, (to,), packets)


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


def translating_rule(rules: Sequence[NatRule], chain: str, flow: Flow) -> NatRule | None:
    """Return the rule that translates a packet; None for none. A rule with an unknown condition does not match."""
    return next(_deciding(rules, chain, flow, MAX_JUMPS), None)


def _deciding(rules: Sequence[NatRule], chain: str, flow: Flow, jumps: int) -> Iterator[NatRule | None]:
    """Yield what decides: a rule that translates the packet, or None where the table is left without one."""
    for rule in rules:
        if rule.chain != chain or not all(_matches(flow, *match) for match in rule.matches.items()):
            continue
        if rule.target in ("SNAT", "DNAT", "MASQUERADE"):
            yield rule
        elif rule.target == "ACCEPT" or (rule.target == "RETURN" and chain in ("PREROUTING", "POSTROUTING")):
            yield None
        elif rule.target == "RETURN":
            return
        elif jumps:
            yield from _deciding(rules, rule.target, flow, jumps - 1)


@cache
def _network(text: str) -> ipaddress.IPv4Network | ipaddress.IPv6Network:
    return ipaddress.ip_network(text, strict=False)


_address = lru_cache(ipaddress.ip_address)


def _matches(flow: Flow, option: str, value: str) -> bool:
    negated = value.startswith("! ")
    value = value.removeprefix("! ")
    if option in ("-s", "-d"):
        holds = _address(flow.source if option == "-s" else flow.destination) in _network(value)
    elif option == "-p":
        holds = value.removeprefix("ipv6-") in (flow.protocol, "all")
    elif option == "--dport":
        low, _, high = value.partition(":")
        holds = int(low) <= flow.port <= int(high or low)
    elif option == "-o":
        holds = flow.interface == value
    elif option == "--mark":
        wanted, _, mask = value.partition("/")
        holds = flow.mark & int(mask or "0xffffffff", 0) == int(wanted, 0)
    elif option == "--ctstate":
        holds = bool(flow.asked) and "DNAT" in value.split(",")
    elif option == "--ctorigdst":
        holds = flow.asked == value.removesuffix("/32")
    else:
        return option == "--set-xmark"  # of the target MARK
    return holds is not negated
