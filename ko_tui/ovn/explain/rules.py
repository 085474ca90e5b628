"""Logical flows as rules: their verdicts, which flows are twins, and which rules are similar.

ovn-northd writes two flows for each ACL, one for new and one for established connections. Kube-OVN writes most rules
once for IPv4 and once for IPv6.
"""

import re
from collections.abc import Iterable, Sequence
from functools import cache, lru_cache
from typing import Literal

from ko_tui.ovn.explain.actions import parsed_actions
from ko_tui.ovn.explain.objects import ObjectNames, describe_object
from ko_tui.ovn.explain.priorities import ACL_OFFSET, NORTHD_PRIORITY
from ko_tui.ovn.explain.rule_groups import RuleShape
from ko_tui.ovn.language.actions import (
    Action,
    ActionCall,
    Assign,
    Next,
    ResultCall,
    UnknownAction,
)
from ko_tui.ovn.language.match import StringConstant
from ko_tui.ovn.layout.register_layout import register_layout
from ko_tui.ovn.output.lflow_list import Flow, parse_flow
from ko_tui.ovn.output.trace_model import Stage
from ko_tui.ovn.versions import OvnVersion
from ko_tui.util.regex import regex

FlowVerdict = Literal["allow", "drop", "reject"]
Twins = tuple[bytes, ...]
"""The lines of lflow-list that make one rule."""

MAX_MERGED = 2000  # flows of a table; in a larger one each flow is a rule
MAX_MERGED_ACLS = 20_000  # the same for a table of ACLs, where every flow has a twin
_WRAPPED_ACL = regex(r"(?:reg\d\[[\d.]+\] == \d+ && )+\((.*)\)")
_ADDRESS = regex(r"\b\d+(?:\.\d+){3}\b(?!/)|\[?\b([\da-f]{1,4}(?::[\da-f]{0,4}){2,7})(?![\w:/])\]?")
_FAMILY = regex(r"(?:(?<=\bip)|(?<=_ip)|(?<=\.IPv)|(?<=\.v))[46]\b|\bxx(?=reg)")
_ACL_STAGE = regex(r"ls_(?:in|out)_acl(?:_after_lb)?(_eval|_action)?")
_VALUE = r"""[=(]\ ?(
    "[^"]*" | [$@][\w.]+ | \{[^}]*[.:"][^}]*\}  # a port, a named set, or a set of addresses or ports
    | (?<=backends=)[^;)]+
    | (?:\d+\.|[\da-f]*:)[\da-f.:/]+  # an address
    | (?:(?<=p\.dst\ ==\ )|(?<=VIP_PORT\ =\ )|(?<=_port\ =\ ))\d+  # a port number
)"""
_SIDE_EFFECTS = frozenset({"ct_commit", "log", "sample"})  # after these alone the packet goes nowhere


@lru_cache(4096)
def verdict_of(stage: str, text: str, version: OvnVersion) -> FlowVerdict | None:
    """Return the verdict of a flow with these actions; None if it has none."""
    actions = parsed_actions(text, version)
    if any(isinstance(action, UnknownAction) for action in actions):
        return None
    calls = {action.name for action in actions if isinstance(action, ActionCall)}
    if calls & {"reject", "tcp_reset", "sctp_abort"}:
        return "reject"
    continues = any(isinstance(action, Next) for action in actions)
    if "drop" in calls or not (continues or calls - _SIDE_EFFECTS):
        return "drop"
    acl = _ACL_STAGE.fullmatch(stage)
    if acl is None:
        return None
    # Since 24.03 an ACL sets a bit, and a later table acts on it.
    return _verdict_bit(actions, version) if acl[1] else "allow"


def _verdict_bit(actions: Sequence[Action], version: OvnVersion) -> FlowVerdict | None:
    layout = register_layout(version)
    verdicts: dict[str, FlowVerdict] = {
        layout.acl_allow: "allow",
        layout.acl_drop: "drop",
        layout.acl_reject: "reject",
    }
    bits = (field for field, value in assignments(actions).items() if value == "1")
    return next((verdicts[bit] for bit in bits if bit in verdicts), None)


def assignments(actions: Iterable[Action]) -> dict[str, str]:
    """Return the last value of each assigned field: a string without its quotes, and a lookup as ``NAME()``."""
    values = {}
    for action in actions:
        if isinstance(action, Assign):
            value = action.value
            values[str(action.field)] = value.value if isinstance(value, StringConstant) else str(value)
        elif isinstance(action, ResultCall):
            values[str(action.field)] = f"{action.name}()"
    return values


@cache
def _values(version: OvnVersion) -> re.Pattern[str]:
    return re.compile(_VALUE.replace("VIP_PORT", re.escape(register_layout(version).vip_port)), re.VERBOSE)


def rule_shape(twins: Twins, version: OvnVersion) -> RuleShape:
    """Return a rule split at its ports and addresses."""
    line = twins[0].decode(errors="replace")
    parts = _values(version).split(line[max(0, line.find("priority=")) :])
    values = parts[1::2]
    sorts = [value[0] in "$@" or "/" in value for value in values]  # single addresses stay among themselves
    return RuleShape(tuple(parts[::2]), values, (len(twins), *sorts))


def holds_acls(stage: str) -> bool:
    """Return whether the flows of ACLs are in this table."""
    acl = _ACL_STAGE.fullmatch(stage)
    return acl is not None and acl[1] != "_action"


def blocks_by_policy(stage: str) -> bool:
    """Return whether a packet that this table stops is blocked by an ACL or a router policy."""
    return stage == "lr_in_policy" or _ACL_STAGE.fullmatch(stage) is not None


def is_own_acl(twins: Twins) -> bool:
    """Return whether a rule in a table of ACLs comes from a northbound ACL, and is not built in."""
    return ACL_OFFSET <= parse_flow(twins[0].decode(errors="replace")).priority < NORTHD_PRIORITY


def without_hint(flow: Flow, version: OvnVersion) -> str:
    """Return the match of a flow without the ACL hint in which it differs from its twin."""
    return (
        register_layout(version).tests_hint.sub(r"\g<tier>", flow.match)
        if holds_acls(flow.stage)
        else flow.match
    )


def rule_match(stage: str, match: str) -> str:
    """Return the match of a flow without the tier and the hint that ovn-northd adds to that of an ACL."""
    acl = _WRAPPED_ACL.fullmatch(match) if holds_acls(stage) else None
    return acl[1] if acl else match


def hint_of(flow: Flow, version: OvnVersion) -> str:
    """Return the ACL hint bit that a flow tests; "" for none."""
    hint = register_layout(version).tests_hint.match(flow.match) if holds_acls(flow.stage) else None
    return hint["hint"] if hint else ""


def merge_twins(stage: str, lines: Sequence[bytes], version: OvnVersion, names: ObjectNames) -> list[Twins]:
    """Return the flows of one table as rules, each at the place of its first flow.

    Flows that name addresses are twins only if ``names`` gives these the same owner.
    """
    if len(lines) > (MAX_MERGED_ACLS if holds_acls(stage) else MAX_MERGED):
        return [(line,) for line in lines]
    rules: dict[object, list[bytes]] = {}
    for line in lines:
        flow = parse_flow(line.decode(errors="replace"))
        rules.setdefault(_rule_key(flow, version, names) if flow.known else line, []).append(line)
    return [tuple(twins) for twins in rules.values()]


def _rule_key(flow: Flow, version: OvnVersion, names: ObjectNames) -> object:
    match = without_hint(flow, version)
    if match != flow.match:
        return (
            flow.priority,
            _any_family(match, version, names),
            verdict_of(flow.stage, flow.actions, version),
        )
    return flow.priority, _any_family(match, version, names), _any_family(flow.actions, version, names)


def _any_family(text: str, version: OvnVersion, names: ObjectNames) -> str:
    """Return a match or actions in a form that is the same for IPv4 and IPv6."""

    def owner(address: re.Match[str]) -> str:
        reference = names.addresses.get(address[1] or address[0])
        return describe_object(reference) if reference else address[0]

    layout = register_layout(version)
    return _FAMILY.sub("", _ADDRESS.sub(owner, text.replace(layout.next_hop6, layout.next_hop4)))


def is_from_acl(flow: Stage) -> bool:
    """Return whether a northbound ACL gives a flow. A stateless one also has a flow before conntrack."""
    is_acl_table = holds_acls(flow.name) or flow.name.endswith("_pre_acl")
    return is_acl_table and ACL_OFFSET <= (flow.priority or 0) < NORTHD_PRIORITY
