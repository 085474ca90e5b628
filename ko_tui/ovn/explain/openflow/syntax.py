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
from ko_tui.ovn.ovs_flow import split_actions
from ko_tui.util.regex import regex

_PROTOCOLS = {
    "ip": N_("IPv4"),
    "ipv6": N_("IPv6"),
    "tcp": N_("TCP"),
    "tcp6": N_("TCP over IPv6"),
    "udp": N_("UDP"),
    "udp6": N_("UDP over IPv6"),
    "sctp": N_("SCTP"),
    "sctp6": N_("SCTP over IPv6"),
    "icmp": N_("ICMP"),
    "icmp6": N_("ICMPv6"),
    "arp": N_("ARP"),
    "rarp": N_("RARP"),
}
_MATCH_PHRASES = {  # in the order of the sentence
    "metadata": N_("of datapath {value}"),
    "in_port": N_("received on port {value}"),
    "reg14": N_("from logical port {value}"),
    "reg15": N_("to logical port {value}"),
    "dl_vlan": N_("in VLAN {value}"),
    "dl_src": N_("from MAC {value}"),
    **dict.fromkeys(("nw_src", "ipv6_src", "arp_spa"), N_("from {value}")),
    **dict.fromkeys(("tp_src", "tcp_src", "udp_src", "sctp_src"), N_("source port {value}")),
    "dl_dst": N_("to MAC {value}"),
    **dict.fromkeys(("nw_dst", "ipv6_dst", "arp_tpa"), N_("to {value}")),
    **dict.fromkeys(("tp_dst", "tcp_dst", "udp_dst", "sctp_dst"), N_("destination port {value}")),
    "ct_state": N_("in conntrack state {value}"),
    "tun_id": N_("with tunnel key {value}"),
}
_SET_PHRASES = {
    "metadata": N_("assign to datapath {value}"),
    "reg14": N_("set the logical input port to {value}"),
    "reg15": N_("set the logical output port to {value}"),
    "dl_src": N_("set the source MAC to {value}"),
    "dl_dst": N_("set the destination MAC to {value}"),
    "dl_vlan": N_("set the VLAN tag to {value}"),
    **dict.fromkeys(("nw_src", "ipv6_src"), N_("set the source address to {value}")),
    **dict.fromkeys(("nw_dst", "ipv6_dst"), N_("set the destination address to {value}")),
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
    (regex(r"move:(?P<field>.+)->(?P<to>.+)$"), N_("copy {field} to {to}")),
    (regex(r"output:(?P<field>.+\[.*\])$"), N_("send out of the port in {field}")),
    (
        regex(r"check_pkt_larger\((?P<size>\d+)\)->(?P<field>.+)$"),
        N_("set {field} if the packet has more than {size} bytes"),
    ),
    (regex(r"push_vlan(?:[(:]|$)"), N_("add a VLAN tag")),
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
        return tr("any packet")
    subject = tr("{protocol} packets", protocol=protocol) if protocol else tr("packets")
    return text_for("join.match").join([subject, *_describe_fields(fields, logical)])


def _describe_fields(fields: dict[str, str], logical: bool) -> Iterator[str]:
    known = [name for name in _MATCH_PHRASES if name in fields and (logical or name not in _LOGICAL_FIELDS)]
    for name in known:
        yield tr(_MATCH_PHRASES[name], value=_describe_value(name, fields[name]))
    if others := [f"{name}={value}" for name, value in fields.items() if name not in known]:
        yield tr("with {value}", value=join_list(others))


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
            yield tr(
                "send to the first of these ports that is up: {value}", value=join_list(members.split(","))
            )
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
        return tr("add a flow for such packets to table {table}, for {age} s", table=table[1], age=timeout[1])
    return tr("add a flow for such packets to table {table}", table=table[1])


def _describe_conntrack(options: list[str]) -> Iterator[str]:
    commits = "commit" in options or "force_commit" in options
    yield tr("commit the connection to conntrack") if commits else tr("look up the connection in conntrack")
    nat = _find_option(options, "nat")
    if rewrite := re.search(r"\((src|dst)=([^,)]*)", nat):
        yield tr(_SET_PHRASES[f"nw_{rewrite[1]}"], value=rewrite[2])
    elif nat and "commit" not in options:
        yield tr("apply the connection's NAT")
    if table := _find_option(options, "table="):
        yield tr("continue in table {value}", value=table.removeprefix("table="))


def _find_option(options: list[str], prefix: str) -> str:
    return next((option for option in options if option.startswith(prefix)), "")


def _describe_assignment(field: str, value: str, bits: str | None, logical: bool) -> str:
    name = _field_name(field)
    name = _FIELD_ALIASES.get(name, name)
    if subfield := _as_subfield(value):
        value, bits = subfield
    if name in ("nw_tos", "ip_dscp") and (number := _NUMBER.match(value)):
        ecn_bits = 2 if name == "nw_tos" else 0
        return tr("set DSCP {value}", value=int(number[0], 0) >> ecn_bits)
    if bits:
        return tr("set {field} to {value}", field=f"{name}[{bits}]", value=value)
    if name in _SET_PHRASES and (logical or name not in _LOGICAL_FIELDS):
        return tr(_SET_PHRASES[name], value=_describe_value(name, value))
    return tr("set {field} to {value}", field=name, value=value)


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
