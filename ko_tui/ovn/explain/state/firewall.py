"""Explain the firewall of a node or NAT gateway, as iptables-save(8), ``iptables -L`` and nft(8) print it."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from ko_tui.catalog import text_for
from ko_tui.i18n import N_, tr
from ko_tui.ovn.explain.state.model import ExplainedState, ToolOutput
from ko_tui.ovn.explain.wording import in_parentheses
from ko_tui.ovn.output.nat_rules import MAX_JUMPS, NatRule, read_listed_rules, read_rules
from ko_tui.util.regex import regex

NAT_GATEWAY_CHAIN = "SHARED_SNAT"  # only a VpcNatGateway has this chain
_CHAIN_THAT_DROPS = regex(r"(?m)(?:^:|^-P |^Chain |hook )(\w+) (?:\(policy |.*policy )?(?:DROP|drop)\b")
_RULE_ROWS = {
    "SNAT": N_("{what} from {source} to {destination}: the source becomes {to}"),
    "MASQUERADE": N_(
        "{what} from {source} to {destination}: the source becomes the address of the outgoing interface"
    ),
    "DNAT": N_("{what} from {source} to {destination}: the destination becomes {to}"),
    "DROP": N_("{what} from {source} to {destination}: dropped"),
    "REJECT": N_("{what} from {source} to {destination}: rejected"),
}


def parse_firewall(text: str) -> Sequence[NatRule]:
    """Return the rules of any of the supported formats."""
    return read_rules(text) or list(read_listed_rules(text))


def explain_firewall(output: ToolOutput) -> ExplainedState:
    """Explain the rules that translate addresses or refuse packets. A rule that has refused a packet is a problem."""
    rules = parse_firewall(output.text)
    jumps = {rule.target: rule for rule in reversed(rules)}
    translating = _with_target(rules, "SNAT", "DNAT", "MASQUERADE")
    refusing = _with_target(rules, "DROP", "REJECT")
    has_snat = bool(_with_target(rules, "SNAT", "MASQUERADE"))
    problems = list(_missing_rules(output, has_snat=has_snat))
    rows = [_describe_rule(rule, jumps) for rule in translating]
    for rule in refusing:
        if rule.packets:
            problems.append(_describe_rule(rule, jumps))
        else:
            rows.append(_describe_rule(rule, jumps))
    for chain in _CHAIN_THAT_DROPS.findall(output.text):
        rows.append(tr("chain {chain}: packets that no rule accepts are dropped", chain=chain))
    if has_snat and NAT_GATEWAY_CHAIN in output.text:
        rows.append(tr("Other sources are not translated: they get no replies from outside."))
    summary = tr(
        "Firewall rules: {translating} translate addresses, {refusing} refuse packets.",
        translating=len(translating),
        refusing=len(refusing),
    )
    return ExplainedState(summary, problems, list(dict.fromkeys(rows)))


def _with_target(rules: Sequence[NatRule], *targets: str) -> list[NatRule]:
    return [rule for rule in rules if rule.target in targets]


def _missing_rules(output: ToolOutput, *, has_snat: bool) -> Iterator[str]:
    text = output.text
    if "-legacy tables present" in text:
        yield tr(
            "iptables-legacy has rules too, which this output does not show. List them: iptables-legacy-save"
        )
    shows_nat_table = "POSTROUTING" in text and ("*nat" in text or "*mangle" not in text)
    if shows_nat_table and not has_snat and not output.is_partial:
        yield tr(
            "No SNAT rule: packets keep their inner source address, so replies do not come back. A "
            "VPC NAT gateway needs an IptablesEIP and an IptablesSnatRule for each subnet."
        )


def _describe_rule(rule: NatRule, jumps: Mapping[str, NatRule]) -> str:
    """Describe a rule by its protocol, port and addresses. Other conditions follow as they are written."""
    conditions = _all_conditions(rule, jumps)
    protocol = conditions.pop("-p", "")
    port = conditions.pop("--dport", "")
    text = tr(
        _RULE_ROWS[rule.target],
        what=f"{protocol} port {port}" if port else protocol,
        source=_describe_address(conditions.pop("-s", "")),
        destination=_describe_address(conditions.pop("-d", "")),
        to=rule.to,
    ).strip()
    others = " ".join(f"{option} {value}" for option, value in conditions.items())
    text += in_parentheses(" ".join(others.split()))
    if rule.packets:
        text += tr("; packets: {packets}", packets=rule.packets)
    return text


def _all_conditions(rule: NatRule, jumps: Mapping[str, NatRule]) -> dict[str, str]:
    """Return the conditions of a rule and of the jumps to its chain. ``jumps`` has the first jump to each chain."""
    conditions = dict(rule.matches)
    chain = rule.chain
    for _ in range(MAX_JUMPS):
        if jump := jumps.get(chain):
            conditions = {**jump.matches, **conditions}
            chain = jump.chain
    return conditions


def _describe_address(address: str) -> str:
    return address.removesuffix("/32") or text_for("host.any")
