"""Summarize a policy of any kind, or a security group: what it selects, and each rule in a few words."""

from ko_tui.backend.network.policies.explanations import describe_group_rule
from ko_tui.backend.network.policies.peers import (
    GroupMembers,
    describe_peer,
    describe_pods,
)
from ko_tui.backend.network.policies.policy import SIDES, Action, Policy, Rule
from ko_tui.texts.i18n import N_, tr

_RULES = {"ingress": N_("{ports} from {peers}"), "egress": N_("{ports} to {peers}")}
_BLOCKED = {"ingress": N_("no ingress"), "egress": N_("no egress")}


def describe_subject(policy: Policy) -> str:
    """Return which pods a policy selects; "" for a SecurityGroup, which its pods name in an annotation."""
    if isinstance(policy.subject, GroupMembers):
        return ""
    if policy.kind == "NetworkPolicy":
        return describe_pods(policy.subject.selector, tr(" in its namespace"))
    return describe_peer(policy.subject)


def summarize_rules(policy: Policy) -> list[str]:
    """Return the priority of a policy, and what each of its rules allows or denies."""
    phrases = [] if policy.priority is None else [tr("priority {priority}", priority=policy.priority)]
    for direction in SIDES:
        rules = policy.rules(direction)
        for rule in rules:
            traffic = describe_traffic(policy, rule)
            phrases.append(traffic if rule.action is Action.ALLOW else f"{rule.action} {traffic}")
        if not rules and policy.isolates(direction):
            phrases.append(tr(_BLOCKED[direction]))
    if policy.allows_same_group:
        phrases.append(tr("members can connect to each other"))
    return phrases


def describe_traffic(policy: Policy, rule: Rule) -> str:
    """Return the traffic that a rule applies to, such as ``TCP 80 from 10.0.0.0/8``."""
    return (
        describe_group_rule(rule) if policy.kind == "SecurityGroup" else rule.describe(_RULES[rule.direction])
    )
