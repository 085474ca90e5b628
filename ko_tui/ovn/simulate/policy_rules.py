"""Describe the rule of a NetworkPolicy or security group from the match of its ACL."""

from __future__ import annotations

from ko_tui.i18n import tr
from ko_tui.util.regex import regex

_ALLOW_SET = regex(r"\$[\w.]+\.(ingress|egress)\.allow\.(?:[\w]+\.)?(\d+)\b")
_PORT_LIST = regex(r"\b(tcp|udp|sctp)\.dst == (\d+|\{[^{}]*\})")
_PORT_RANGE = regex(r"\b(\d+) <= (tcp|udp|sctp)\.dst <= (\d+)")
_PROTOCOL = regex(r"(?<![\w.])(tcp|udp|sctp)(?![\w.])")


def describe_policy_rule(match: str) -> str:
    """Return ``ingress rule 2, which allows TCP 80``; "" when the match is not a rule of a NetworkPolicy."""
    rule = _ALLOW_SET.search(match)
    if rule is None:
        return ""
    number = int(rule[2]) + 1
    ports = describe_ports(match)
    if rule[1] == "ingress":
        return tr("ingress rule {number}, which allows {ports}", number=number, ports=ports)
    return tr("egress rule {number}, which allows {ports}", number=number, ports=ports)


def describe_ports(match: str) -> str:
    """Return the protocols and destination ports that a match allows: ``TCP 80 and UDP 53``."""
    ports = [f"{protocol.upper()} {_format_list(numbers)}" for protocol, numbers in _PORT_LIST.findall(match)]
    ports += [
        tr("{protocol} {low} to {high}", protocol=protocol.upper(), low=low, high=high)
        if low != high
        else f"{protocol.upper()} {low}"
        for low, protocol, high in _PORT_RANGE.findall(match)
    ]
    ports = ports or [protocol.upper() for protocol in dict.fromkeys(_PROTOCOL.findall(match))]
    return tr(" and ").join(dict.fromkeys(ports)) or tr("every port")


def _format_list(numbers: str) -> str:
    return ", ".join(n.strip() for n in numbers.strip("{}").split(","))
