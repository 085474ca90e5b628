"""Logical flows as rules: what each does to a packet, and which flows are twins.

ovn-northd writes two flows for each ACL, one for new and one for established connections. Kube-OVN writes most rules
once for IPv4 and once for IPv6.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from functools import lru_cache
from typing import Literal

from msgspec import Struct

from ko_tui.ovn.explain.actions import parsed_actions
from ko_tui.ovn.explain.catalogue import register_family
from ko_tui.ovn.explain.objects import ObjectNames, describe_object
from ko_tui.ovn.explain.registers import find_register
from ko_tui.ovn.language.actions import (
    Action,
    ActionCall,
    Assign,
    Exchange,
    Next,
    ResultCall,
    UnknownAction,
    walk,
)
from ko_tui.ovn.language.match import FieldRef, StringConstant
from ko_tui.ovn.output.lflow_list import Flow, parse_flow
from ko_tui.ovn.versions import OvnVersion
from ko_tui.util.regex import regex

EffectKind = Literal[
    "drop",
    "reject",
    "allow",
    "balance",
    "dnat",
    "snat",
    "track",
    "commit",
    "reply",
    "route",
    "output",
    "rewrite",
    "check",
    "set",
    "next",
    "call",
    "unknown",
]
Twins = tuple[bytes, ...]
"""The lines of lflow-list that make one rule."""

MAX_MERGED = 2000  # flows of a table; in a larger one each flow is a rule
MAX_MERGED_ACLS = 20_000  # the same for a table of ACLs, where every flow has a twin
# The same bits in every release; since 24.03 the tier comes first.
_HINT = regex(r"^(reg8\[30\.\.31\] == \d+ && )?reg0\[(?P<bit>7|8|9|10)\] == 1 && ")
_ADDRESS = regex(r"\b\d+(?:\.\d+){3}\b(?!/)|\[?\b([\da-f]{1,4}(?::[\da-f]{0,4}){2,7})(?![\w:/])\]?")
_FAMILY = regex(r"(?:(?<=\bip)|(?<=_ip)|(?<=\.IPv)|(?<=\.v))[46]\b|\bxx(?=reg)")
_ACL_STAGE = regex(r"ls_(?:in|out)_acl(?:_after_lb)?(_eval|_action)?")
_VERDICTS: dict[str, EffectKind] = {
    "REGBIT_ACL_VERDICT_ALLOW": "allow",
    "REGBIT_ACL_VERDICT_DROP": "drop",
    "REGBIT_ACL_VERDICT_REJECT": "reject",
}
_NAT: dict[str, EffectKind] = {
    "ct_dnat": "dnat",
    "ct_dnat_in_czone": "dnat",
    "ct_snat": "snat",
    "ct_snat_in_czone": "snat",
    "ct_snat_to_vip": "snat",
}
_TRACKING = frozenset({"ct_next", "ct_lb", "ct_lb_mark", "ct_lb_mark_local"})
_SIDE_EFFECTS = frozenset({"ct_commit", "log", "sample"})  # after these alone the packet goes nowhere


class FlowEffect(Struct, frozen=True):
    """The main thing that a flow does. ``targets`` are its ports, addresses or fields, as OVN spells them."""

    kind: EffectKind
    targets: tuple[str, ...] = ()


@lru_cache(4096)
def effect_of(stage: str, actions: str, version: OvnVersion) -> FlowEffect:
    """Return the main effect of a flow's actions."""
    parsed = parsed_actions(actions, version)
    if any(isinstance(action, UnknownAction) for action in parsed):
        return FlowEffect("unknown")
    return (
        _verdict(stage, parsed, version)
        or _translation(parsed)
        or _forwarding(stage, parsed)
        or _other_effect(parsed)
    )


def _verdict(stage: str, actions: Sequence[Action], version: OvnVersion) -> FlowEffect | None:
    calls = {action.name for action in actions if isinstance(action, ActionCall)}
    if calls & {"reject", "tcp_reset", "sctp_abort"}:
        return FlowEffect("reject")
    continues = any(isinstance(action, Next) for action in actions)
    if "drop" in calls or not (continues or calls - _SIDE_EFFECTS):
        return FlowEffect("drop")
    acl = _ACL_STAGE.fullmatch(stage)
    if acl is None:
        return None
    # Since 24.03 an ACL sets a bit, and a later table acts on it.
    return _verdict_bit(stage, actions, version) if acl[1] else FlowEffect("allow")


def _verdict_bit(stage: str, actions: Sequence[Action], version: OvnVersion) -> FlowEffect | None:
    for field, value in _assignments(actions).items():
        register = find_register(field, version=version, stage=stage)
        if value == "1" and register is not None and register.key in _VERDICTS:
            return FlowEffect(_VERDICTS[register.key])
    return None


def _translation(actions: Sequence[Action]) -> FlowEffect | None:
    for call in (action for action in actions if isinstance(action, ActionCall)):
        if backends := call.arguments.get("backends"):
            return FlowEffect("balance", tuple(map(str, backends)))
        if call.name in _NAT and (call.arguments or call.name == "ct_snat_to_vip"):
            return FlowEffect(_NAT[call.name], tuple(map(str, call.arguments.values())))
        if call.name in _TRACKING or call.name in _NAT:
            return FlowEffect("track")
    return None


def _forwarding(stage: str, actions: Sequence[Action]) -> FlowEffect | None:
    swaps = any(isinstance(action, Exchange) for action in actions)
    if swaps or _assignments(walk(actions)).get("outport") == "inport":
        return FlowEffect("reply")
    outport = _assignments(actions).get("outport")
    if outport is None:
        return None
    return FlowEffect("route" if stage.startswith("lr_") else "output", (outport,))


def _other_effect(actions: Sequence[Action]) -> FlowEffect:
    if results := [str(action.field) for action in actions if isinstance(action, ResultCall)]:
        return FlowEffect("check", tuple(results))
    call = next((action.name for action in actions if isinstance(action, ActionCall)), "")
    if call:
        kinds: dict[str, EffectKind] = {"ct_commit": "commit", "output": "output"}
        return FlowEffect(kinds[call]) if call in kinds else FlowEffect("call", (call,))
    return _changes(actions)


def _changes(actions: Sequence[Action]) -> FlowEffect:
    assignments = [action for action in actions if isinstance(action, Assign)]
    if headers := [action for action in assignments if _is_header(action.field)]:
        return FlowEffect("rewrite", tuple(f"{action.field}={action.value}" for action in headers))
    fields = tuple(str(action.field) for action in assignments)
    return FlowEffect("set", fields) if fields else FlowEffect("next")


def _is_header(field: FieldRef) -> bool:
    return not register_family(field.name) and not field.name.startswith("flags")


def _assignments(actions: Iterable[Action]) -> dict[str, str]:
    """Return the last value of each assigned field; strings without their quotes."""
    values = {}
    for action in actions:
        if isinstance(action, Assign):
            value = action.value
            values[str(action.field)] = value.value if isinstance(value, StringConstant) else str(value)
    return values


def holds_acls(stage: str) -> bool:
    """Return whether the flows of ACLs are in this table."""
    acl = _ACL_STAGE.fullmatch(stage)
    return acl is not None and acl[1] != "_action"


def without_hint(flow: Flow) -> str:
    """Return the match of a flow without the ACL hint in which it differs from its twin."""
    return _HINT.sub(r"\1", flow.match) if holds_acls(flow.stage) else flow.match


def hint_of(flow: Flow) -> str:
    """Return the number of the ACL hint bit that a flow tests; "" for none."""
    hint = _HINT.match(flow.match) if holds_acls(flow.stage) else None
    return hint["bit"] if hint else ""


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
    match = without_hint(flow)
    if match != flow.match:
        return flow.priority, _any_family(match, names), effect_of(flow.stage, flow.actions, version)
    return flow.priority, _any_family(match, names), _any_family(flow.actions, names)


def _any_family(text: str, names: ObjectNames) -> str:
    """Return a match or actions in a form that is the same for IPv4 and IPv6."""

    def owner(address: re.Match[str]) -> str:
        reference = names.addresses.get(address[1] or address[0])
        return describe_object(reference) if reference else address[0]

    return _FAMILY.sub("", _ADDRESS.sub(owner, text))
