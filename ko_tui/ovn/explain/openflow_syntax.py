"""Part of the explanation of flows."""

from __future__ import annotations

import re
from collections.abc import Iterator

from ko_tui.catalog import find_text, text_for
from ko_tui.i18n import tr
from ko_tui.ovn.explain.catalogue import read_data
from ko_tui.ovn.explain.values import describe_ct_state, parse_ct_state
from ko_tui.ovn.output.datapath_flows import DEEPEST
from ko_tui.ovn.packet import split_actions
from ko_tui.util.regex import regex

_NAMES = read_data("openflow")
_PHRASES = {name: phrase for phrase, names in _NAMES["phrases"].items() for name in names}
_LOGICAL = frozenset({"metadata", "reg14", "reg15"})
"""What these hold is ovn-controller's choice: so on br-int, and on no other bridge."""
_NUMBERS = _LOGICAL | {"tun_id"}
_NUMBER = regex(r"0x[0-9a-f]+|[1-9]\d*|0(?!\d)")
_MASKED = regex(rf"^(?P<value>{_NUMBER.pattern})/(?P<mask>{_NUMBER.pattern})$")
_SET = regex(r"^(?:load|set_field):(?P<value>.+)->(?P<field>[\w.]+)(?:\[(?P<bits>[\d.]*)\])?$")
_MOD = regex(r"^(?:mod|write|set)_(?P<field>\w+):(?P<value>.+)$")
_WITH_FIELD = regex(
    r"^(?P<name>push|pop):(?P<field>.+)$|^move:(?P<from>.+)->(?P<to>.+)$"
    r"|^output:(?P<port>.+\[.*\])$|^check_pkt_larger\((?P<size>\d+)\)->(?P<flag>.+)$"
)
_WITH_NUMBER = regex(r"^(?P<name>group|meter):(?P<value>\d+)$|^meter=(?P<meter>\d+)$")
_CONJUNCTION = regex(r"^conjunction\((?P<id>\d+),(?P<clause>\d+)/(?P<clauses>\d+)\)$")
_TO_TABLE = regex(r"^resubmit\((?P<port>\w*),(?P<table>\d+)(?:,ct)?\)$|^goto_table:(?P<goto>\d+)$")
_OUTPUT = regex(r'^output(?::|\(port=)(?P<port>"?[\w.-]+"?)(?:,max_len=\d+)?\)?$|^(?P<number>\d+)$')
_NAMESPACE = regex(r"^[NO]XM_(?:OF|NX)_")


def describe_match(match: str, logical: bool = True) -> str:
    """Return whom a flow is for; ``logical`` where registers and metadata have OVN's meaning."""
    parts = [part.partition("=") for part in split_actions(match.replace(" ", ""))]
    protocols = (find_text(f"of.protocol.{name}") for name, sign, _ in parts if not sign)
    protocol = next(filter(None, protocols), "")
    fields = {name: value for name, sign, value in parts if sign}
    known = [name for name in _PHRASES if name in fields and (logical or name not in _LOGICAL)]
    said = [text_for(f"of.{_PHRASES[name]}", value=_value(name, fields[name])) for name in known]
    rest = [f"{name}={value}" for name, value in fields.items() if name not in known]
    if rest:
        said.append(text_for("of.with", value=text_for("join.list").join(rest)))
    if not protocol and not said:
        return text_for("of.every")
    head = text_for("of.packets", protocol=protocol) if protocol else tr("packets")
    return text_for("of.join").join([head, *said])


def describe_actions(actions: str, logical: bool = True) -> list[str]:
    """Return what a flow does, one phrase for each action, in order."""
    return list(_actions(split_actions(actions.replace(" ", "")), logical))


def _field(text: str) -> str:
    """Return a field as ovs-fields(7) calls it: ``reg14[0..15]`` for ``NXM_NX_REG14[0..15]``."""
    return _NAMESPACE.sub("", text).lower().removesuffix("[]")


def _actions(actions: list[str], logical: bool, depth: int = 0) -> Iterator[str]:
    for action in actions:
        name = action.partition("(")[0].partition(":")[0]
        if key := _NAMES["actions"].get(action):
            yield text_for(f"of.{key}")
        elif found := _TO_TABLE.match(action):
            yield text_for("of.table", value=found["table"] or found["goto"])
        elif found := _OUTPUT.match(action):
            yield tr("send it out of port {port}", port=(found["port"] or found["number"]).strip('"'))
        elif name.lower() == "controller":
            yield tr("hand it to ovn-controller")
        elif found := _SET.match(action) or _MOD.match(action):
            yield _change(
                found["field"], found["value"], "" if "->" not in action else found["bits"], logical
            )
        elif name == "ct":
            yield from _tracking(action)
        elif name == "clone" and depth < DEEPEST:
            inner = split_actions(action.partition("(")[2].removesuffix(")"))
            yield tr(
                "on a copy: {text}", text=text_for("join.list").join(_actions(inner, logical, depth + 1))
            )
        elif name == "learn" and (table := re.search(r"\btable=(\d+)", action)):
            age = re.search(r"\b(?:idle|hard)_timeout=(\d+)", action)
            yield text_for("of.learn_age" if age else "of.learn", table=table[1], age=age[1] if age else 0)
        elif found := _CONJUNCTION.match(action):
            yield text_for("of.conjunction", **found.groupdict())
        elif found := _WITH_NUMBER.match(action):
            yield text_for(f"of.{found['name'] or 'meter'}", value=found["value"] or found["meter"])
        elif found := _WITH_FIELD.match(action):
            key = found["name"] or ("move" if found["to"] else "output_field" if found["port"] else "larger")
            field = _field(found["field"] or found["from"] or found["port"] or found["flag"])
            yield text_for(f"of.{key}", field=field, to=_field(found["to"] or ""), size=found["size"])
        elif name == "bundle":
            members = action.partition("members:")[2].removesuffix(")").replace('"', "")
            yield text_for("of.bundle", value=members.replace(",", text_for("join.list")))
        elif name == "push_vlan":
            yield text_for("of.push_vlan")
        elif name == "sample":
            yield tr("send a sample to a collector")
        else:
            yield action


def _tracking(action: str) -> Iterator[str]:
    parts = split_actions(action.partition("(")[2].removesuffix(")"))
    yield text_for("of.commit" if "commit" in parts or "force_commit" in parts else "of.track")
    if nat := next((part for part in parts if part.startswith("nat")), ""):
        target = re.search(r"\((src|dst)=([^,)]*)", nat)
        if target is not None:
            yield text_for("of.set_from" if target[1] == "src" else "of.set_to", value=target[2])
        elif "commit" not in parts:
            yield text_for("of.nat")
    if table := next((part for part in parts if part.startswith("table=")), ""):
        yield text_for("of.table", value=table.removeprefix("table="))


def _change(field: str, value: str, bits: str | None, logical: bool) -> str:
    name = _NAMES["fields"].get(_field(field), _field(field))
    if (masked := _MASKED.match(value)) is not None and (mask := int(masked["mask"], 0)):
        first = (mask & -mask).bit_length() - 1
        last = mask.bit_length() - 1
        if mask == (1 << last + 1) - (1 << first):
            value = str(int(masked["value"], 0) >> first)
            bits = f"{first}..{last}" if first != last else str(first)
    if name in ("nw_tos", "ip_dscp") and (number := _NUMBER.match(value)):
        return text_for("of.dscp", value=int(number[0], 0) >> (2 if name == "nw_tos" else 0))
    if logical and name in _LOGICAL and not bits:
        return text_for(f"of.set_{_PHRASES[name]}", value=_value(name, value))
    if name in ("dl_src", "dl_dst", "nw_src", "nw_dst", "ipv6_src", "ipv6_dst", "dl_vlan") and not bits:
        return text_for(f"of.set_{_PHRASES[name]}", value=value)
    return text_for("of.set", field=f"{name}[{bits}]" if bits else name, value=value)


def _value(name: str, value: str) -> str:
    """Return numbers of ports and datapaths as people write them, ``4`` for ``0x4``, and a ct_state in words."""
    if name == "ct_state" and (flags := parse_ct_state(value)):
        return f"{value} ({describe_ct_state(flags)})"
    try:
        return str(int(value, 0)) if name in _NUMBERS else value
    except ValueError:  # with a mask
        return value
