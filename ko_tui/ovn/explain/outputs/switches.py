"""Explain the rules of a logical switch or port group: ``acl-list`` and ``qos-list``."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from ko_tui.ovn.explain.outputs.conflicts import covers, hidden_rules
from ko_tui.ovn.explain.outputs.model import ExplainedState, ToolOutput
from ko_tui.ovn.explain.priorities import acl_purpose, describe_purpose, group_rule_priority
from ko_tui.ovn.explain.wording import in_parentheses
from ko_tui.ovn.output.listings import Acl, Qos, parse_acls, parse_qos
from ko_tui.texts.i18n import N_, tr

_DIRECTIONS = {"from-lport": N_("from the port"), "to-lport": N_("to the port")}
_ALLOWED_ONLY = {
    "from-lport": N_(
        "Refused at the receiver by ACL {priority}: {match}. ACL {other} allows it at the sender only."
    ),
    "to-lport": N_(
        "Refused at the sender by ACL {priority}: {match}. ACL {other} allows it at the receiver only."
    ),
}
_QOS_SETTINGS = {
    "dscp": N_("set DSCP {value}"),
    "mark": N_("set packet mark {value}"),
    "rate": N_("limit to {value} kbit/s"),
    "burst": N_("allow bursts of {value} kbit"),
}
_QOS_LIMITS = frozenset(("rate", "burst"))


def explain_acls(output: ToolOutput) -> ExplainedState | None:
    """Explain ``acl-list``. Return None if it has no rows."""
    acls = parse_acls(output.text)
    if not acls:
        return None
    allowing = [acl for acl in acls if _effect(acl) == "allow"]
    refusing = [acl for acl in acls if _effect(acl) == "refuse"]
    rows = [_acl_row(acl) for acl in acls]
    if allowing:
        rows.append(tr("ACLs apply in both directions: one can deny what the other allows."))
    summary = tr(
        "ACLs: {count}; {allow} allow, {refuse} refuse.",
        count=len(acls),
        allow=len(allowing),
        refuse=len(refusing),
    )
    if passing := len(acls) - len(allowing) - len(refusing):
        summary += tr(" Left to the next tier: {count}.", count=passing)
    return ExplainedState(
        summary, [*_hidden_acls(acls), *_allowed_in_one_direction(acls, allowing, refusing)], rows
    )


def _effect(acl: Acl) -> str:
    """Return allow, refuse or pass."""
    return "refuse" if acl.action in ("drop", "reject") else acl.action.partition("-")[0]


def _rank(acl: Acl) -> tuple[int, int]:
    """Return a key that is lowest for the ACL that applies first."""
    return acl.tier, -acl.priority


def _acl_table(acl: Acl) -> tuple[str, str, int]:
    return acl.direction, acl.after_lb, acl.tier


def _hidden_acls(acls: Sequence[Acl]) -> Iterator[str]:
    ordered = sorted(acls, key=lambda acl: (_acl_table(acl), -acl.priority))
    for acl, earlier in hidden_rules(ordered, table=_acl_table, effect=_effect):
        if earlier.priority == acl.priority:
            yield tr(
                "Two ACLs of priority {priority} match the same packets with different actions: "
                '"{match}". Which one applies is undefined.',
                priority=acl.priority,
                match=acl.match,
            )
        else:
            yield tr(
                'ACL {priority} "{match}" never applies: an ACL of priority {above} matches first.',
                priority=acl.priority,
                match=acl.match,
                above=earlier.priority,
            )


def _allowed_in_one_direction(
    acls: Sequence[Acl], allowing: Sequence[Acl], refusing: Sequence[Acl]
) -> Iterator[str]:
    """Yield each ACL that refuses, without exception, packets that an ACL of the other direction allows."""
    exceptions = [acl for acl in acls if _effect(acl) != "refuse"]
    for acl in refusing:
        if any(other.direction == acl.direction and _rank(other) <= _rank(acl) for other in exceptions):
            continue
        for other in allowing:
            if other.direction != acl.direction and covers(other.match, acl.match):
                yield tr(
                    _ALLOWED_ONLY[other.direction],
                    priority=acl.priority,
                    match=acl.match,
                    other=other.priority,
                )
                break


def _acl_row(acl: Acl) -> str:
    direction = tr(_DIRECTIONS[acl.direction])
    row = tr(
        "{direction}, {priority}: {action} if {match}",
        direction=direction,
        priority=acl.priority,
        action=acl.action,
        match=acl.match,
    )
    if acl.after_lb:
        row += tr(", after load balancing")
    if acl.tier:
        row += tr(", tier {tier}", tier=acl.tier)
    if acl.logged:
        row += tr(", logged as {name}", name=acl.log_name) if acl.log_name else tr(", logged")
    if "@ovn.sg." in acl.match:
        row += in_parentheses(_security_group_purpose(acl.priority))
    return row


def _security_group_purpose(priority: int) -> str:
    rule_priority = group_rule_priority(priority)
    if rule_priority is None:
        return describe_purpose(acl_purpose(priority))
    return tr("security group rule with priority {number}", number=rule_priority)


def explain_qos(output: ToolOutput) -> ExplainedState | None:
    """Explain ``qos-list``. Return None if it has no rows."""
    rules = sorted(parse_qos(output.text), key=lambda rule: (rule.direction, -rule.priority))
    if not rules:
        return None
    # OVN sets marks and limits in separate tables, so they do not hide each other.
    marks = [_with_settings(rule, limits=False) for rule in rules]
    limits = [_with_settings(rule, limits=True) for rule in rules]
    problems = [*_hidden_qos_rules(marks), *_hidden_qos_rules(limits)]
    return ExplainedState(
        tr("QoS rules: {count}.", count=len(rules)), problems, [_qos_row(rule) for rule in rules]
    )


def _with_settings(rule: Qos, *, limits: bool) -> Qos:
    """Return a rule with only its limits, or only its marks."""
    return replace(
        rule, sets={name: value for name, value in rule.sets.items() if (name in _QOS_LIMITS) == limits}
    )


def _hidden_qos_rules(rules: Sequence[Qos]) -> Iterator[str]:
    active = [rule for rule in rules if rule.sets]
    for rule, earlier in hidden_rules(
        active, table=lambda rule: rule.direction, effect=lambda rule: rule.sets
    ):
        if earlier.priority == rule.priority:
            yield tr(
                'Two QoS rules of priority {priority} match the same packets: "{match}". Which one '
                "applies is undefined.",
                priority=rule.priority,
                match=rule.match,
            )
        else:
            yield tr(
                'QoS rule {priority} "{match}" never applies: a rule of priority {above} matches first.',
                priority=rule.priority,
                match=rule.match,
                above=earlier.priority,
            )


def _qos_row(rule: Qos) -> str:
    settings = [tr(_QOS_SETTINGS[name], value=value) for name, value in rule.sets.items()]
    direction = tr(_DIRECTIONS[rule.direction])
    return tr(
        "{direction}, {priority}: if {match}, {does}",
        direction=direction,
        priority=rule.priority,
        match=rule.match,
        does=settings,
    )
