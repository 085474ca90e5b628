"""Explain the actions of a logical flow.

``ct_lb_mark(backends=10.16.0.4:53,10.16.0.5:53);`` becomes *Pick one of 2 endpoints (10.16.0.4:53, 10.16.0.5:53)
and rewrite the destination*. An unknown action is shown as it is, and marked as not recognized.
"""

import re
from functools import lru_cache

from ko_tui.ovn.explain.catalogue import meaning_of, register_family
from ko_tui.ovn.explain.match import MatchContext, describe_operand, describe_port, owner_suffix
from ko_tui.ovn.explain.model import Sentence
from ko_tui.ovn.explain.values import describe_value
from ko_tui.ovn.explain.wording import capitalize, join_list
from ko_tui.ovn.language.action_forms import ALL_FORMS
from ko_tui.ovn.language.action_parser import parse
from ko_tui.ovn.language.actions import Action, ActionCall, Assign, Exchange, Next, ResultCall
from ko_tui.ovn.language.arguments import LbBackend
from ko_tui.ovn.language.match import Constant, FieldRef, StringConstant, Value
from ko_tui.ovn.layout.releases import pipeline_of, stage_at
from ko_tui.ovn.versions import OvnVersion
from ko_tui.texts.catalog import find_text, has_text, text_for
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex

MAX_NAMED_BACKENDS = 6  # the others are counted

# The titles of these lookups name their result. The titles of the others are questions.
_VALUE_LOOKUPS = frozenset(("ct_nw_dst", "ct_ip6_dst", "ct_tp_dst", "ct_proto", "ct_state_save"))
_UNITS = {"rate": " kbps", "burst": " kbit"}
_ZERO_VALUES = ("0", "0.0.0.0", "::")
_HASH_FIELD = regex(r"(ip|ipv6|eth|tcp|udp|sctp)_(src|dst)")


@lru_cache(maxsize=8192)
def parsed_actions(text: str, version: OvnVersion) -> tuple[Action, ...]:
    """Return the actions of a text. What cannot be parsed becomes an ``UnknownAction``."""
    return tuple(parse(text, version=version, strict=False))


def action_sentences(actions: str | list[Action], context: MatchContext) -> list[Sentence]:
    """Return one sentence for each action, in order. Invalid text does not raise an error."""
    parsed = parsed_actions(actions, context.version) if isinstance(actions, str) else actions
    return [action_sentence(action, context) for action in parsed]


def action_sentence(action: Action, context: MatchContext) -> Sentence:
    """Explain one action. The actions within its braces become the children of the sentence."""
    if isinstance(action, ActionCall) and action.name == "ct_commit":
        return _commit_sentence(action, context)
    children = (
        [action_sentence(inner, context) for inner in action.actions]
        if isinstance(action, ActionCall)
        else []
    )
    text = _describe(action, context)
    if text is None:
        return Sentence(
            tr("{text} (not recognised)", text=str(action)), str(action), children, is_recognized=False
        )
    return Sentence(capitalize(text), str(action), children)


def _describe(action: Action, context: MatchContext) -> str | None:
    match action:
        case Next():
            return _describe_next(action, context)
        case Assign(field, value):
            return describe_assignment(str(field), value, context)
        case Exchange(left, right):
            return tr(
                "swap the {first} and the {second}",
                first=context.title(str(left)),
                second=context.title(str(right)),
            )
        case ActionCall():
            return _describe_call(action, context)
    return None


def _describe_next(action: Next, context: MatchContext) -> str:
    if action.table is None and action.pipeline is None:
        return tr("continue to the next table")
    table = _describe_target_table(action, context)
    if action.pipeline:
        return tr(
            "continue in the {pipeline} pipeline, at table {table}", pipeline=action.pipeline, table=table
        )
    return tr("continue to table {table}", table=table)


def _describe_target_table(action: Next, context: MatchContext) -> str:
    if action.table is None:
        return ""
    datapath_kind, _, pipeline = pipeline_of(context.stage).partition("_")
    stage = stage_at(context.version, f"{datapath_kind}_{action.pipeline or pipeline}", action.table)
    return tr("{title} ({name})", title=action.table, name=stage) if stage else str(action.table)


def describe_assignment(name: str, value: Value | FieldRef, context: MatchContext) -> str:
    """Describe that the field ``name`` is set to a constant, or to another field."""
    if isinstance(value, FieldRef):
        return _describe_copy(name, str(value), context)
    if name == "outport" and isinstance(value, StringConstant):
        return _describe_outport(value.value, context)
    if isinstance(value, Constant) and value.value in (0, 1) and context.kind(name) == "bool":
        return _describe_flag(name, bool(value.value), context)
    if register_family(name) and describe_value(context.kind(name), str(value)) in _ZERO_VALUES:
        return tr("clear {name}", name=name)
    return tr(
        "set the {field} to {value}", field=context.title(name), value=describe_operand(value, name, context)
    )


def _describe_copy(target: str, source: str, context: MatchContext) -> str:
    if target == "outport" and source == "inport":
        return tr("choose the input port as output port: the packet goes back")
    if context.kind(target) == "bool":
        return tr(
            "copy {from_name} ({source}) to {name} ({field})",
            from_name=source,
            source=context.short_title(source),
            name=target,
            field=context.short_title(target),
        )
    return tr("copy the {source} into the {field}", source=context.title(source), field=context.title(target))


def _describe_flag(name: str, is_set: bool, context: MatchContext) -> str:
    fact = context.fact(name, is_set)
    if context.register(name) is None:
        return tr("note: {text}", text=fact)
    if is_set:
        return tr("set {name}: {fact}", name=name, fact=fact)
    return tr("clear {name}: {fact}", name=name, fact=fact)


def _describe_outport(port: str, context: MatchContext) -> str:
    if not port:
        return tr("clear the output port")
    if port.startswith("_MC_"):
        members = find_text(f"group.{port}") or tr("a multicast group")
        return tr("choose the group {group} as output: {meaning}", group=port, meaning=members)
    return tr("choose {port} as the output port", port=describe_port(port, context))


def _describe_call(action: ActionCall, context: MatchContext) -> str | None:
    if has_text(f"act.{action.name}"):  # a text whose placeholders are the arguments
        values = {name: _argument_value(value, context) for name, value in action.arguments.items()}
        return text_for(f"act.{action.name}", **({"name": "-"} | values))
    return (
        _describe_conntrack(action, context)
        or _describe_arp_request(action, context)
        or _describe_by_title(action, context)
    )


def _describe_conntrack(action: ActionCall, context: MatchContext) -> str | None:
    match action.name:
        case "ct_next" if action.arguments:
            return tr(
                "look up the connection in conntrack ({zone} zone)", zone=action.arguments["zone"].upper()
            )
        case "ct_next":
            return tr("look up the connection in conntrack")
        case "ct_commit_to_zone":
            return tr("commit the connection to the {zone} zone", zone=action.arguments["zone"].upper())
        case "ct_dnat" | "ct_snat" | "ct_dnat_in_czone" | "ct_snat_in_czone":
            return _describe_nat(action)
        case "ct_lb" | "ct_lb_mark" | "ct_lb_mark_local":
            return _describe_load_balancing(action, context)
    return None


def _describe_arp_request(action: ActionCall, context: MatchContext) -> str | None:
    if action.name != "arp":
        return None
    assigned = {str(inner.field): inner.value for inner in action.actions if isinstance(inner, Assign)}
    target = assigned.get("arp.tpa")
    return (
        tr("send an ARP request for the {target}", target=context.title(str(target)))
        if isinstance(target, FieldRef)
        else None
    )


def _describe_by_title(action: ActionCall, context: MatchContext) -> str | None:
    """Describe an action by its title in the catalogue and its arguments; None if it has no title."""
    meaning = meaning_of("actions", action.name)
    if meaning is None:
        return None
    if action.actions:
        return tr("{title}, with:", title=meaning.title)
    arguments = [_describe_argument(action, name, context) for name in action.arguments]
    if isinstance(action, ResultCall):
        return _describe_lookup(action, meaning.title, arguments, context)
    return (
        tr("{title}: {arguments}", title=meaning.title, arguments=join_list(arguments))
        if arguments
        else meaning.title
    )


def _argument_value(value: object, context: MatchContext) -> str:
    if isinstance(value, FieldRef):
        return context.title(str(value))
    return value.value if isinstance(value, StringConstant) else str(value)


def _describe_argument(action: ActionCall, name: str, context: MatchContext) -> str:
    value = action.arguments[name]
    if isinstance(value, FieldRef):
        return context.title(str(value))
    if name == "childports":
        return join_list(port.value for port in value)
    if name == "event":
        return str(value.value)
    return f"{name} {value}" if ALL_FORMS[action.name].equals else f"{value}{_UNITS.get(name, '')}"


def _describe_lookup(action: ResultCall, title: str, arguments: list[str], context: MatchContext) -> str:
    """Describe an action whose result is stored in a field."""
    name = str(action.field)
    field = context.title(name)
    if action.name == "select":
        weights = [f"{member}={weight}" for member, weight in action.arguments["members"].weights]
        return tr(
            "choose the {field} among {count} by weight ({values})",
            field=field,
            count=len(weights),
            values=join_list(weights),
        )
    if action.name in _VALUE_LOOKUPS:
        return tr("set the {field} to the {value}", field=field, value=title)
    if action.name in ("get_fdb", "get_remote_fdb"):
        return tr("set the {field} to the port where the {mac} was learned", field=field, mac=arguments[0])
    question = (
        tr("{title} ({arguments})", title=title, arguments=join_list(arguments)) if arguments else title
    )
    if context.register(name) is not None:
        return tr("{name} = {question}", name=name, question=question)
    return tr("set the {title}: {question}", title=field, question=question)


def _commit_sentence(action: ActionCall, context: MatchContext) -> Sentence:
    """Explain ``ct_commit``. Each value that it stores with the connection is a child of the sentence."""
    stored = [(_describe_stored(inner, context), str(inner)) for inner in action.actions]
    stored += [
        (describe_assignment(name, value, context), f"{name}={value}")
        for name, value in action.arguments.items()
    ]
    text = tr("commit the connection to conntrack, with:" if stored else "commit the connection to conntrack")
    return Sentence(
        capitalize(text), str(action), [Sentence(capitalize(part), source) for part, source in stored]
    )


def _describe_stored(action: Action, context: MatchContext) -> str:
    """Describe an action within ``ct_commit``, which stores a value with the connection."""
    if isinstance(action, Assign) and isinstance(action.value, Constant):
        meaning = meaning_of("fields", str(action.field))
        if meaning and meaning.yes:
            return meaning.yes if action.value.value else meaning.no
    if isinstance(action, Assign) and isinstance(action.value, FieldRef):
        title = context.short_title(str(action.field))
        return tr("{title}: the value of {source}", title=title, source=str(action.value))
    return _describe(action, context) or str(action)


def _describe_nat(action: ActionCall) -> str:
    address = ":".join(map(str, action.arguments.values()))
    if action.name.startswith("ct_snat"):
        return (
            tr("rewrite the source to {address}", address=address)
            if address
            else tr("translate the source back if the connection is known")
        )
    return (
        tr("rewrite the destination to {address}", address=address)
        if address
        else tr("translate the destination if the connection is known")
    )


def _describe_load_balancing(action: ActionCall, context: MatchContext) -> str:
    backends = action.arguments.get("backends", ())
    if not backends:
        return tr("look up the connection in conntrack; a known Service connection is translated")
    text = _describe_backends(backends, context)
    if hash_fields := action.arguments.get("hash_fields"):
        names = (_HASH_FIELD.sub(_as_ovn_field, name) for name in hash_fields.value.split(","))
        fields = join_list(map(context.short_title, names))
        text = tr("{text}; packets with the same {fields} always get the same one", text=text, fields=fields)
    if "skip_snat" in action.arguments:
        text = tr("{text}; {flag}", text=text, flag=tr("the client's address is kept (skip SNAT)"))
    if "force_snat" in action.arguments:
        text = tr("{text}; {flag}", text=text, flag=tr("replies must come back through here (force SNAT)"))
    return text


def _describe_backends(backends: tuple[LbBackend, ...], context: MatchContext) -> str:
    owners = context.names.addresses
    named = [
        f"{backend}{owner_suffix(owners.get(str(backend.address)))}"
        for backend in backends[:MAX_NAMED_BACKENDS]
    ]
    if len(backends) == 1:
        return tr("rewrite the destination to the only endpoint {backends}", backends=named[0])
    if len(backends) > MAX_NAMED_BACKENDS:
        named.append(tr("and {count} more", count=len(backends) - MAX_NAMED_BACKENDS))
    return tr(
        "pick one of {count} endpoints ({backends}) and rewrite the destination",
        count=len(backends),
        backends=join_list(named),
    )


def _as_ovn_field(hash_field: re.Match[str]) -> str:
    """Return OVN's name of a field in ``hash_fields``: ``ip4.src`` for ``ip_src``."""
    header, side = hash_field.groups()
    header = {"ip": "ip4", "ipv6": "ip6"}.get(header, header)
    return f"{header}.{side}"
