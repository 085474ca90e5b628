"""Describe the match and the actions of an OpenFlow flow (ovs-fields(7), ovs-actions(7)).

Tests and assignments have the words of logical flows. An unknown action is shown as it is.
"""

from collections.abc import Iterable, Iterator

from ko_tui.ovn.explain.actions import describe_assignment
from ko_tui.ovn.explain.match import explain_clauses
from ko_tui.ovn.explain.openflow.fields import (
    FieldValues,
    OpenFlowContext,
    assigned_values,
    logical_field,
    logical_terms,
    whole_actions,
)
from ko_tui.ovn.explain.wording import join_list
from ko_tui.ovn.language.match import And
from ko_tui.ovn.output.datapath_flows import DEEPEST
from ko_tui.ovn.ovs_flow import split_actions
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.regex import regex

_PLAIN_ACTIONS = {
    "drop": N_("drop"),
    "NORMAL": N_("forward by MAC address, as an ordinary switch does (NORMAL)"),
    **dict.fromkeys(("FLOOD", "ALL"), N_("send out of all ports")),
    "IN_PORT": N_("send back out of the input port"),
    "LOCAL": N_("send to the bridge's own interface"),
    **dict.fromkeys(("strip_vlan", "pop_vlan"), N_("remove the VLAN tag")),
    **dict.fromkeys(("dec_ttl", "dec_ttl()"), N_("decrement the TTL")),
    "exit": N_("stop here"),
    "ct_clear": N_("clear the conntrack state"),
}
# The groups of a pattern fill the placeholders of its phrase. The first pattern that matches decides.
_ACTION_PATTERNS = (
    (regex(r"resubmit\(\w*,(?P<value>\d+)(?:,ct)?\)$"), N_("continue in table {value}")),
    (regex(r"goto_table:(?P<value>\d+)$"), N_("continue in table {value}")),
    (
        regex(r'output(?::|\(port=)"?(?P<port>[\w.-]+)"?(?:,max_len=\d+)?\)?$'),
        N_("send it out of port {port}"),
    ),
    (regex(r"(?P<port>\d+)$"), N_("send it out of port {port}")),
    (regex(r"(?i)controller(?:[(:]|$)"), N_("hand it to ovn-controller")),
    (
        regex(r"conjunction\((?P<id>\d+),(?P<clause>\d+)/(?P<clauses>\d+)\)$"),
        N_("condition {clause} of {clauses} of conjunction {id}, whose flow applies when all are met"),
    ),
    (regex(r"group:(?P<value>\d+)$"), N_("choose one bucket of group {value}")),
    (regex(r"meter[:=](?P<value>\d+)$"), N_("limit the rate with meter {value}")),
    (regex(r"push:(?P<field>.+)$"), N_("save {field}")),
    (regex(r"pop:(?P<field>.+)$"), N_("restore {field}")),
    (regex(r"output:(?P<field>.+\[.*\])$"), N_("send out of the port in {field}")),
    (
        regex(r"check_pkt_larger\((?P<size>\d+)\)->(?P<field>.+)$"),
        N_("set {field} if the packet has more than {size} bytes"),
    ),
    (
        regex(r"learn\(table=(?P<table>\d+).*?\b(?:idle|hard)_timeout=(?P<age>\d+)"),
        N_("add a flow for such packets to table {table}, for {age} s"),
    ),
    (regex(r"learn\(table=(?P<table>\d+)"), N_("add a flow for such packets to table {table}")),
    (
        regex(r"bundle\(.*members:(?P<value>.*)\)$"),
        N_("send to the first of these ports that is up: {value}"),
    ),
    (regex(r"push_vlan(?:[(:]|$)"), N_("add a VLAN tag")),
    (regex(r"sample(?:[(:]|$)"), N_("send a sample to a collector")),
)
_MOVE = regex(r"move:(.+)->(.+)")
_NEW_VALUE = regex(r"-> (\S+) is now (\S+)")
_NAT = regex(r"nat\((src|dst)=([^,)]*)")
_REWRITES = {"src": N_("rewrite the source to {address}"), "dst": N_("rewrite the destination to {address}")}


def describe_match(match: str, context: OpenFlowContext) -> list[str]:
    """Return a phrase for each condition of a match."""
    context = context.for_reads()
    terms = tuple(term for _, term in logical_terms(match, context))
    return [clause.text for clause in explain_clauses(And(terms), context)] or [tr("any packet")]


def describe_actions(actions: str, context: OpenFlowContext, depth: int = 0) -> Iterator[str]:
    """Yield phrases for the actions of a flow, in order. ``depth`` counts the actions that they are within."""
    for action in whole_actions(actions.replace(" ", "")):
        name, _, rest = action.partition("(")
        arguments = rest.removesuffix(")")
        if name == "ct" and depth < DEEPEST:
            yield from _describe_conntrack(split_actions(arguments), context, depth)
        elif name == "clone" and depth < DEEPEST:
            yield tr("on a copy: {text}", text=join_list(describe_actions(arguments, context, depth + 1)))
        elif values := assigned_values(action, context):
            yield from (describe_assignment(str(field), value, context) for field, value in values.items())
        else:
            yield _describe_simple_action(action, context)


def describe_traced(lines: Iterable[str], context: OpenFlowContext) -> Iterator[str]:
    """Yield phrases for the lines below a lookup of ofproto/trace. Its remarks keep their leading ``->``."""
    for line in lines:
        if result := _NEW_VALUE.fullmatch(line):
            values = assigned_values(f"load:{result[2]}->{result[1]}", context)
            yield from (f"-> {field} = {value}" for field, value in values.items())
        else:
            yield from [line] if " " in line else describe_actions(line, context)


def traced_values(lines: Iterable[str], context: OpenFlowContext) -> FieldValues:
    """Return the last value that the lines below a lookup give to each field, also by a copy whose result they show."""
    values: FieldValues = {}
    for line in lines:
        result = _NEW_VALUE.fullmatch(line)
        values |= assigned_values(f"load:{result[2]}->{result[1]}" if result else line, context)
    return values


def _describe_simple_action(action: str, context: OpenFlowContext) -> str:
    if move := _MOVE.fullmatch(action):
        source, target = (logical_field(name, context) for name in move.groups())
        return describe_assignment(str(target), source, context)
    for pattern, phrase in _ACTION_PATTERNS:
        if match := pattern.match(action):
            values = match.groupdict()
            if "field" in values:
                values["field"] = str(logical_field(values["field"], context))
            return tr(phrase, **values)
    return tr(_PLAIN_ACTIONS[action]) if action in _PLAIN_ACTIONS else action


def _describe_conntrack(options: list[str], context: OpenFlowContext, depth: int) -> Iterator[str]:
    commits = "commit" in options or "force_commit" in options
    yield tr("commit the connection to conntrack") if commits else tr("look up the connection in conntrack")
    for option in sorted(options, key=lambda option: option.startswith("table=")):
        if rewrite := _NAT.match(option):
            yield tr(_REWRITES[rewrite[1]], address=rewrite[2])
        elif option.startswith("nat") and not commits:
            yield tr("apply the connection's NAT")
        elif option.startswith("exec("):
            yield from describe_actions(option.removeprefix("exec(").removesuffix(")"), context, depth + 1)
        elif option.startswith("table="):
            yield tr("continue in table {value}", value=option.removeprefix("table="))
