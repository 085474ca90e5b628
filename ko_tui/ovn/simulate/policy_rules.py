"""Describe the rule of a NetworkPolicy or security group from the match of its ACL."""

from __future__ import annotations

from ko_tui.catalog import text_for
from ko_tui.i18n import tr
from ko_tui.util.regex import regex

_SET = regex(r"\$[\w.]+\.(ingress|egress)\.allow\.(?:[\w]+\.)?(\d+)\b")
_ONE = regex(r"\b(tcp|udp|sctp)\.dst == (\d+|\{[^{}]*\})")
_RANGE = regex(r"\b(\d+) <= (tcp|udp|sctp)\.dst <= (\d+)")
_WHOLE = regex(r"(?<![\w.])(tcp|udp|sctp)(?![\w.])")


def describe_policy_rule(match: str) -> str:
    """Return ``ingress rule 2, which allows TCP 80``; "" when the match is not a rule of a NetworkPolicy."""
    rule = _SET.search(match)
    if rule is None:
        return ""
    return text_for(f"rule.{rule[1]}", number=int(rule[2]) + 1, ports=_ports(match))


def _ports(match: str) -> str:
    ports = [f"{p.upper()} {_listed(n)}" for p, n in _ONE.findall(match)]
    ports += [
        text_for("rule.range", protocol=p.upper(), low=low, high=high)
        if low != high
        else f"{p.upper()} {low}"
        for low, p, high in _RANGE.findall(match)
    ]
    ports = ports or [p.upper() for p in dict.fromkeys(_WHOLE.findall(match))]
    return tr(" and ").join(dict.fromkeys(ports)) or tr("every port")


def _listed(numbers: str) -> str:
    return ", ".join(n.strip() for n in numbers.strip("{}").split(","))
