"""Describe the match and the actions of an OpenFlow flow (ovs-fields(7), ovs-actions(7)).

An unknown field or action is shown as it is.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from ko_tui.catalog import text_for
from ko_tui.i18n import N_, tr
from ko_tui.ovn.explain.values import describe_ct_state, parse_ct_state
from ko_tui.ovn.explain.wording import join_list
from ko_tui.ovn.output.datapath_flows import DEEPEST
from ko_tui.ovn.packet import split_actions
from ko_tui.util.regex import regex

_PROTOCOLS = {
    "ip": N_(K("of.protocol.ip")),
    "ipv6": N_(K("of.protocol.ipv6")),
    "tcp": N_(K("of.protocol.tcp")),
    "tcp6": N_(K("of.protocol.tcp6")),
    "udp": N_(K("of.protocol.udp")),
    "udp6": N_(K("of.protocol.udp6")),
    "sctp": N_(K("of.protocol.sctp")),
    "sctp6": N_(K("of.protocol.sctp6")),
    "icmp": N_(K("of.protocol.icmp")),
    "icmp6": N_(K("of.protocol.icmp6")),
    "arp": N_(K("of.protocol.arp")),
    "rarp": N_(K("of.protocol.rarp")),
}
_MATCH_PHRASES = {  # in the order of the sentence
    "metadata": N_(K("of.datapath")),
    "in_port": N_(K("of.in_port")),
    "reg14": N_(K("of.inport")),
    "reg15": N_(K("of.outport")),
    "dl_vlan": N_(K("of.vlan")),
    "dl_src": N_(K("of.from_mac")),
    **dict.fromkeys(("nw_src", "ipv6_src", "arp_spa"), N_(K("of.from"))),
    **dict.fromkeys(("tp_src", "tcp_src", "udp_src", "sctp_src"), N_(K("of.from_port"))),
    "dl_dst": N_(K("of.to_mac")),
    **dict.fromkeys(("nw_dst", "ipv6_dst", "arp_tpa"), N_(K("of.to"))),
    **dict.fromkeys(("tp_dst", "tcp_dst", "udp_dst", "sctp_dst"), N_(K("of.to_port"))),
    "ct_state": N_(K("of.ct_state")),
    "tun_id": N_(K("of.tunnel")),
}
_SET_PHRASES = {
    "metadata": N_(K("of.set_datapath")),
    "reg14": N_(K("of.set_inport")),
    "reg15": N_(K("of.set_outport")),
    "dl_src": N_(K("of.set_from_mac")),
    "dl_dst": N_(K("of.set_to_mac")),
    "dl_vlan": N_(K("of.set_vlan")),
    **dict.fromkeys(("nw_src", "ipv6_src"), N_(K("of.set_from"))),
    **dict.fromkeys(("nw_dst", "ipv6_dst"), N_(K("of.set_to"))),
}
_LOGICAL_FIELDS = frozenset({"metadata", "reg14", "reg15"})  # they have OVN's meaning only on br-int
_KEY_FIELDS = _LOGICAL_FIELDS | {"tun_id"}
_FIELD_ALIASES = {  # from the name in load (nicira-ext.h) or mod_... to the name in a match
    "eth_src": "dl_src",
    "eth_dst": "dl_dst",
    "vlan_vid": "dl_vlan",
    "tunnel": "tun_id",
    "tunnel64": "tun_id",
    "ip_tos": "nw_tos",
    "ip_src": "nw_src",
    "ip_dst": "nw_dst",
}
_PLAIN_ACTIONS = {
    "drop": N_(K("of.drop")),
    "NORMAL": N_(K("of.normal")),
    **dict.fromkeys(("FLOOD", "ALL"), N_(K("of.flood"))),
    "IN_PORT": N_(K("of.in_port_out")),
    "LOCAL": N_(K("of.local")),
    **dict.fromkeys(("strip_vlan", "pop_vlan"), N_(K("of.strip_vlan"))),
    **dict.fromkeys(("dec_ttl", "dec_ttl()"), N_(K("of.dec_ttl"))),
    "exit": N_(K("of.exit")),
    "ct_clear": N_(K("of.ct_clear")),
}
# The groups of a pattern fill the placeholders of its phrase. The first pattern that matches decides.
_ACTION_PATTERNS = (
    (regex(r"resubmit\(\w*,(?P<value>\d+)(?:,ct)?\)$"), N_(K("of.table"))),
    (regex(r"goto_table:(?P<value>\d+)$"), N_(K("of.table"))),
    (regex(r'output(?::|\(port=)"?(?P<port>[\w.-]+)"?(?:,max_len=\d+)?\)?$'), N_("send it out of port {port}")),
    (regex(r"(?P<port>\d+)$"), N_("send it out of port {port}")),
    (regex(r"(?i)controller(?:[(:]|$)"), N_("hand it to ovn-controller")),
    (regex(r"conjunction\((?P<id>\d+),(?P<clause>\d+)/(?P<clauses>\d+)\)$"), N_(K("of.conjunction"))),
    (regex(r"group:(?P<value>\d+)$"), N_(K("of.group"))),
    (regex(r"meter[:=](?P<value>\d+)$"), N_(K("of.meter"))),
    (regex(r"push:(?P<field>.+)$"), N_(K("of.push"))),
    (regex(r"pop:(?P<field>.+)$"), N_(K("of.pop"))),
    (regex(r"move:(?P<field>.+)->(?P<to>.+)$"), N_(K("of.move"))),
    (regex(r"output:(?P<field>.+\[.*\])$"), N_(K("of.output_field"))),
    (regex(r"check_pkt_larger\((?P<size>\d+)\)->(?P<field>.+)$"), N_(K("of.larger"))),
    (regex(r"push_vlan(?:[(:]|$)"), N_(K("of.push_vlan"))),
    (regex(r"sample(?:[(:]|$)"), N_("send a sample to a collector")),
)
_NUMBER_PATTERN = r"0x[0-9a-f]+|[1-9]\d*|0(?!\d)"
_NUMBER = regex(_NUMBER_PATTERN)
_MASKED = regex(rf"(?P<value>{_NUMBER_PATTERN})/(?P<mask>{_NUMBER_PATTERN})$")
_LOAD = regex(r"(?:load|set_field):(?P<value>.+)->(?P<field>[\w.]+)(?:\[(?P<bits>[\d.]*)\])?$")
_MODIFY = regex(r"(?:mod|write|set)_(?P<field>\w+):(?P<value>.+)$")
_FIELD_PREFIX = regex(r"^[NO]XM_(?:OF|NX)_")


def describe_match(match: str, logical: bool = True) -> str:
    """Describe the packets that a match selects. ``logical`` gives metadata and registers OVN's meaning."""
    protocol = ""
    fields = {}
    for term in split_actions(match.replace(" ", "")):
        name, equals, value = term.partition("=")
        if equals:
            fields[name] = value
        elif name in _PROTOCOLS and not protocol:
            protocol = tr(_PROTOCOLS[name])
    if not protocol and not fields:
        return text_for("of.every")
    subject = text_for("of.packets", protocol=protocol) if protocol else tr("packets")
    return text_for("of.join").join([subject, *_describe_fields(fields, logical)])


def _describe_fields(fields: dict[str, str], logical: bool) -> Iterator[str]:
    known = [name for name in _MATCH_PHRASES if name in fields and (logical or name not in _LOGICAL_FIELDS)]
    for name in known:
        yield tr(_MATCH_PHRASES[name], value=_describe_value(name, fields[name]))
    if others := [f"{name}={value}" for name, value in fields.items() if name not in known]:
        yield text_for("of.with", value=join_list(others))


def describe_actions(actions: str, logical: bool = True) -> list[str]:
    """Return phrases for the actions of a flow, in order. ``logical`` gives metadata and registers OVN's meaning."""
    return list(_describe_all(actions.replace(" ", ""), logical, depth=0))


def _describe_all(actions: str, logical: bool, depth: int) -> Iterator[str]:
    for action in split_actions(actions):
        name, _, rest = action.partition("(")
        arguments = rest.removesuffix(")")
        if name == "ct":
            yield from _describe_conntrack(split_actions(arguments))
        elif name == "clone" and depth < DEEPEST:
            yield tr("on a copy: {text}", text=join_list(_describe_all(arguments, logical, depth + 1)))
        elif name == "learn":
            yield _describe_learn(action)
        elif name == "bundle":
            members = arguments.partition("members:")[2].replace('"', "")
            yield text_for("of.bundle", value=join_list(members.split(",")))
        else:
            yield _describe_simple_action(action, logical)


def _describe_simple_action(action: str, logical: bool) -> str:
    if action in _PLAIN_ACTIONS:
        return tr(_PLAIN_ACTIONS[action])
    if assignment := _LOAD.match(action) or _MODIFY.match(action):
        bits = assignment.groupdict().get("bits")
        return _describe_assignment(assignment["field"], assignment["value"], bits, logical)
    for pattern, phrase in _ACTION_PATTERNS:
        if match := pattern.match(action):
            values = match.groupdict()
            fields = {name: _field_name(values[name]) for name in ("field", "to") if name in values}
            return tr(phrase, **(values | fields))
    return action


def _describe_learn(action: str) -> str:
    table = re.search(r"\btable=(\d+)", action)
    if table is None:
        return action
    if timeout := re.search(r"\b(?:idle|hard)_timeout=(\d+)", action):
        return text_for("of.learn_age", table=table[1], age=timeout[1])
    return text_for("of.learn", table=table[1])


def _describe_conntrack(options: list[str]) -> Iterator[str]:
    commits = "commit" in options or "force_commit" in options
    yield text_for("of.commit") if commits else text_for("of.track")
    nat = _find_option(options, "nat")
    if rewrite := re.search(r"\((src|dst)=([^,)]*)", nat):
        yield tr(_SET_PHRASES[f"nw_{rewrite[1]}"], value=rewrite[2])
    elif nat and "commit" not in options:
        yield text_for("of.nat")
    if table := _find_option(options, "table="):
        yield text_for("of.table", value=table.removeprefix("table="))


def _find_option(options: list[str], prefix: str) -> str:
    return next((option for option in options if option.startswith(prefix)), "")


def _describe_assignment(field: str, value: str, bits: str | None, logical: bool) -> str:
    name = _field_name(field)
    name = _FIELD_ALIASES.get(name, name)
    if subfield := _as_subfield(value):
        value, bits = subfield
    if name in ("nw_tos", "ip_dscp") and (number := _NUMBER.match(value)):
        ecn_bits = 2 if name == "nw_tos" else 0
        return text_for("of.dscp", value=int(number[0], 0) >> ecn_bits)
    if bits:
        return text_for("of.set", field=f"{name}[{bits}]", value=value)
    if name in _SET_PHRASES and (logical or name not in _LOGICAL_FIELDS):
        return tr(_SET_PHRASES[name], value=_describe_value(name, value))
    return text_for("of.set", field=name, value=value)


def _as_subfield(value: str) -> tuple[str, str] | None:
    """Return the value and the bit range of ``VALUE/MASK``; None unless the bits of the mask are adjacent."""
    masked = _MASKED.match(value)
    if masked is None or not (mask := int(masked["mask"], 0)):
        return None
    low = (mask & -mask).bit_length() - 1
    high = mask.bit_length() - 1
    if mask != (1 << (high + 1)) - (1 << low):
        return None
    return str(int(masked["value"], 0) >> low), f"{low}..{high}" if low != high else str(low)


def _field_name(text: str) -> str:
    """Return the name of a field in ovs-fields(7): ``reg14[0..15]`` for ``NXM_NX_REG14[0..15]``."""
    return _FIELD_PREFIX.sub("", text).lower().removesuffix("[]")


def _describe_value(field: str, value: str) -> str:
    """Return the key of a port or datapath as a decimal number, and a ct_state with its meaning."""
    if field == "ct_state" and (flags := parse_ct_state(value)):
        return f"{value} ({describe_ct_state(flags)})"
    try:
        return str(int(value, 0)) if field in _KEY_FIELDS else value
    except ValueError:  # it has a mask
        return value
