"""Actions in words, with their arguments filled in.

``ct_lb_mark(backends=10.16.0.4:53,10.16.0.5:53);`` becomes *Pick one of 2 endpoints (10.16.0.4:53, 10.16.0.5:53)
and rewrite the destination*. An action that is not known stays as it is written and is marked so.
"""

from __future__ import annotations

import re
from functools import lru_cache

from ko_tui.catalog import find_text, text_for
from ko_tui.i18n import tr
from ko_tui.ovn.explain.catalogue import meaning_of, register_family
from ko_tui.ovn.explain.match import MatchContext, capital, owner_words, port_words, value_words
from ko_tui.ovn.explain.model import Sentence
from ko_tui.ovn.explain.releases import pipeline_of, stage_at
from ko_tui.ovn.language.actions import LATEST, Action, Assign, Call, Endpoint, Exchange, Next, Result, parse
from ko_tui.ovn.language.match import Constant, FieldRef, StringConstant, Value
from ko_tui.ovn.versions import OvnVersion
from ko_tui.util.regex import regex

SHOWN_BACKENDS = 6
"""Endpoints that are named; of more the first few and the number."""

_LOOKED_UP = frozenset(("ct_nw_dst", "ct_ip6_dst", "ct_tp_dst", "ct_proto", "ct_state_save"))
"""Look-ups whose title names what they give; the others' asks a question."""
_UNITS = {"rate": " kbps", "burst": " kbit"}
_NOTHING = ("0", "0.0.0.0", "::")
_HASHED = regex(r"(ip|ipv6|eth|tcp|udp|sctp)_(src|dst)")


def _field_name(hashed: re.Match[str]) -> str:
    """Return the field that hash_fields calls ``ip_src``: ``ip4.src``."""
    family = {"ip": "ip4", "ipv6": "ip6"}.get(hashed[1], hashed[1])
    return f"{family}.{hashed[2]}"


@lru_cache(maxsize=8192)
def parsed_actions(text: str, version: OvnVersion) -> tuple[Action, ...]:
    """Return the actions of a text, parsed leniently."""
    return tuple(parse(text, version=version, strict=False))


def action_sentences(actions: str | list[Action], context: MatchContext) -> list[Sentence]:
    """Explain the actions of a flow, one sentence each in order. Text is parsed leniently; never raises."""
    parsed = parsed_actions(actions, context.version) if isinstance(actions, str) else actions
    return [action_sentence(action, context) for action in parsed]


def action_sentence(action: Action, context: MatchContext) -> Sentence:
    """Explain one action; those within braces become children."""
    children: list[Sentence] = []
    if isinstance(action, Call) and action.name == "ct_commit":
        children = [Sentence(capital(_mark(inner, context)), str(inner)) for inner in action.actions]
    elif isinstance(action, Call):
        children = [action_sentence(inner, context) for inner in action.actions]
    text = _text(action, context)
    if text is None:
        return Sentence(tr("{text} (not recognised)", text=str(action)), str(action), children)
    return Sentence(capital(text), str(action), children)


def _text(action: Action, context: MatchContext) -> str | None:
    match action:
        case Next():
            return _next(action, context)
        case Assign(field, value):
            return _assign(field, value, context)
        case Exchange(left, right):
            first = context.title(str(left))
            second = context.title(str(right))
            return text_for("do.swap", first=first, second=second)
        case Call():
            return _call(action, context)
    return None


def _next(action: Next, context: MatchContext) -> str:
    if action.table is None and action.pipeline is None:
        return text_for("do.next")
    pipeline = pipeline_of(context.stage)
    if action.pipeline and pipeline:
        pipeline = f"{pipeline.partition('_')[0]}_{action.pipeline}"
    table = "" if action.table is None else str(action.table)
    name = stage_at(context.version, pipeline, action.table) if action.table is not None else ""
    table = text_for("field.register", title=table, name=name) if name else table
    if action.pipeline:
        return tr(
            "continue in the {pipeline} pipeline, at table {table}", pipeline=action.pipeline, table=table
        )
    return tr("continue to table {table}", table=table)


def _assign(field: FieldRef, value: Value | FieldRef, context: MatchContext) -> str:
    name = str(field)
    if isinstance(value, FieldRef):
        if name == "outport" and str(value) == "inport":
            return tr("choose the input port as output port: the packet goes back")
        if context.kind(name) == "bool":
            source = context.plain(str(value))
            into = context.plain(name)
            return tr(
                "copy {from_name} ({source}) to {name} ({field})",
                source=source,
                from_name=value,
                field=into,
                name=name,
            )
        return text_for("do.copy", source=context.title(str(value)), field=context.title(name))
    if name == "outport" and isinstance(value, StringConstant):
        return outport_words(value.value, context)
    if isinstance(value, Constant) and value.value in (0, 1) and context.kind(name) == "bool":
        fact = context.fact(name, bool(value.value))
        if context.register(name) is not None:
            return text_for("do.note" if value.value else "do.no_note", fact=fact, name=name)
        return text_for("do.flag", text=fact)
    shown = value_words(value, name, context)
    if shown in _NOTHING and register_family(name):
        return text_for("do.clear", name=name)
    return text_for("do.set", field=context.title(name), value=shown)


def outport_words(port: str, context: MatchContext) -> str:
    """Return the sentence for ``outport = port``; a multicast group is described by what it reaches."""
    if not port:
        return tr("clear the output port")
    if port.startswith("_MC_"):
        meaning = find_text(f"group.{port}") or tr("a multicast group")
        return tr("choose the group {group} as output: {meaning}", group=port, meaning=meaning)
    return text_for("do.outport", port=port_words(port, context))


def _call(action: Call, context: MatchContext) -> str | None:
    name = action.name
    given = action.arguments
    if find_text(f"act.{name}"):  # with the arguments in its blanks
        return text_for(
            f"act.{name}", **{"name": "-"} | {key: _value(each, context) for key, each in given.items()}
        )
    match name:
        case "ct_next" if given:
            return tr("look up the connection in conntrack ({zone} zone)", zone=given["zone"].upper())
        case "ct_next":
            return text_for("do.ct_next")
        case "ct_commit_to_zone":
            return text_for("do.ct_zone", zone=given["zone"].upper())
        case "ct_commit":
            return _commit(action, context)
        case "ct_dnat" | "ct_snat" | "ct_dnat_in_czone" | "ct_snat_in_czone":
            return _nat(action)
        case "ct_lb" | "ct_lb_mark" | "ct_lb_mark_local":
            return _load_balance(action, context)
        case "arp":
            asked = {str(each.field): each.value for each in action.actions if isinstance(each, Assign)}
            if isinstance(target := asked.get("arp.tpa"), FieldRef):
                return text_for("do.arp", target=context.title(str(target)))
    known = meaning_of("actions", name)
    if known is None:
        return None
    if action.actions:
        return text_for("do.block", title=known.title)
    arguments = [_argument(action, key, context) for key in given]
    if isinstance(action, Result):
        return _result(action, arguments, context)
    return _titled(known.title, arguments)


def _value(value: object, context: MatchContext) -> str:
    if isinstance(value, FieldRef):
        return context.title(str(value))
    return value.value if isinstance(value, StringConstant) else str(value)


def _argument(action: Call, name: str, context: MatchContext) -> str:
    value = action.arguments[name]
    if isinstance(value, FieldRef):
        return context.title(str(value))
    if name == "childports":
        return text_for("join.list").join(port.value for port in value)
    if name == "event":
        return str(value.value)
    return f"{name} {value}" if LATEST[action.name].equals else f"{value}{_UNITS.get(name, '')}"


def _titled(title: str, arguments: list[str], phrase: str = "do.call_with") -> str:
    if not arguments:
        return text_for("do.call", title=title)
    return text_for(phrase, title=title, arguments=text_for("join.list").join(arguments))


def _result(action: Result, arguments: list[str], context: MatchContext) -> str:
    """Explain a look-up whose answer goes to a field."""
    field = str(action.field)
    known = meaning_of("actions", action.name)
    title = known.title if known else action.name
    if action.name == "select":
        members = action.arguments["members"].weights
        listed = text_for("join.list").join(f"{member}={weight}" for member, weight in members)
        return text_for("do.select", field=context.title(field), count=len(members), values=listed)
    if action.name in _LOOKED_UP:
        return tr("set the {field} to the {value}", field=context.title(field), value=title)
    if action.name in ("get_fdb", "get_remote_fdb"):
        return tr(
            "set the {field} to the port where the {mac} was learned",
            field=context.title(field),
            mac=arguments[0],
        )
    question = _titled(title, arguments, "do.ask_with")
    if context.register(field) is not None:
        return text_for("do.result", title=context.plain(field), name=field, question=question)
    return tr("set the {title}: {question}", title=context.title(field), question=question)


def _commit(action: Call, context: MatchContext) -> str:
    parts = [_mark(inner, context) for inner in action.actions]
    parts += [_assign(FieldRef(name), value, context) for name, value in action.arguments.items()]
    if not parts:
        return text_for("do.ct_commit")
    return tr("commit the connection to conntrack, with: {text}", text=text_for("join.list").join(parts))


def _mark(action: Action, context: MatchContext) -> str:
    """Explain an action within ``ct_commit``: what is stored with the connection."""
    if isinstance(action, Assign) and isinstance(action.value, Constant):
        known = meaning_of("fields", str(action.field))
        if known and known.yes:
            return known.yes if action.value.value else known.no
    return _text(action, context) or str(action)


def _nat(action: Call) -> str:
    given = action.arguments
    source = action.name.startswith("ct_snat")
    if not given:
        return tr(
            "translate the source back if the connection is known"
            if source
            else "translate the destination if the connection is known"
        )
    return text_for("do.snat" if source else "do.dnat", address=":".join(map(str, given.values())))


def _load_balance(action: Call, context: MatchContext) -> str:
    given = action.arguments
    backends: tuple[Endpoint, ...] = given.get("backends", ())
    if not backends:
        return text_for("do.ct_lb")
    owners = context.names.addresses
    named = [f"{each}{owner_words(owners.get(str(each.address)))}" for each in backends[:SHOWN_BACKENDS]]
    if len(backends) > SHOWN_BACKENDS:
        named.append(tr("and {count} more", count=len(backends) - SHOWN_BACKENDS))
    listed = text_for("join.list").join(named)
    if len(backends) == 1:
        text = tr("rewrite the destination to the only endpoint {backends}", backends=listed)
    else:
        text = tr(
            "pick one of {count} endpoints ({backends}) and rewrite the destination",
            count=len(backends),
            backends=listed,
        )
    if "hash_fields" in given:
        names = given["hash_fields"].value.split(",")
        fields = [context.plain(_HASHED.sub(_field_name, name)) for name in names]
        text = tr(
            "{text}; packets with the same {fields} always get the same one",
            text=text,
            fields=text_for("join.list").join(fields),
        )
    for flag in ("skip_snat", "force_snat"):
        if flag in given:
            text = tr("{text}; {flag}", text=text, flag=text_for(f"do.{flag}"))
    return text
