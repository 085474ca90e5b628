"""A match in a few words, for a row of a list: ``TCP 80, from default/client``."""

from collections.abc import Sequence

from ko_tui.ovn.explain.catalogue import meaning_of
from ko_tui.ovn.explain.labels import address_label, port_label, short_label
from ko_tui.ovn.explain.match import MatchContext
from ko_tui.ovn.explain.objects import ObjectNames
from ko_tui.ovn.explain.rules import holds_acls
from ko_tui.ovn.explain.values import describe_value
from ko_tui.ovn.language.match import (
    AddressSet,
    And,
    Boolean,
    ChassisResident,
    Compare,
    Expression,
    FieldRef,
    Not,
    Or,
    PortGroup,
    Range,
    StringConstant,
    Value,
    comparisons,
    field_name_of,
    terms,
)
from ko_tui.ovn.layout.register_layout import register_layout
from ko_tui.ovn.packet import TRANSPORTS
from ko_tui.render.flows.rows import Condition
from ko_tui.texts.i18n import N_, tr, tr_in
from ko_tui.util.regex import regex

_DIRECTIONS = {
    **dict.fromkeys(("inport", "eth.src", "ip4.src", "ip6.src", "arp.spa"), N_("from {peer}")),
    **dict.fromkeys(("outport", "eth.dst", "ip4.dst", "ip6.dst"), N_("to {peer}")),
    **dict.fromkeys(("arp.tpa", "nd.target"), N_("for {peer}")),
}
_MACS = {"eth.src": N_("source MAC {mac}"), "eth.dst": N_("destination MAC {mac}")}
_PORT_DIRECTIONS = {"inport": N_("in via {port}"), "outport": N_("out via {port}")}  # of no pod or node
_WHOLE_TERMS = {
    'outport == "none"': N_("unknown destination"),
    "arp.op == 1": N_("ARP request"),
    "arp.op == 2": N_("ARP reply"),
    "eth.dst == ff:ff:ff:ff:ff:ff": N_("broadcast"),
    "eth.dst == 00:00:00:00:00:00": N_("MAC unknown"),
    "eth.dst == $svc_monitor_mac": N_("to the health checker"),
    "eth.src == $svc_monitor_mac": N_("from the health checker"),
    "eth.src[40]": N_("multicast source MAC"),
    "eth.dst == 01:00:00:00:00:00/01:00:00:00:00:00": N_("multicast"),
    "icmp4.type == 8": "ping",
    "icmp6.type == 128": "ping",
    "(ip4 && icmp4.type == 3 && icmp4.code == 4) || (ip6 && icmp6.type == 2 && icmp6.code == 0)": N_(
        'ICMP error "packet too big"'
    ),
    "ip.proto == 112": "VRRP",
}
_SHORT_NAMES = {
    "ip": "IP",
    "nd": "ND",
    "nd_ns": "NS",
    "nd_ns_mcast": N_("multicast NS"),
    "nd_na": "NA",
    "nd_rs": "RS",
    "nd_ra": "RA",
    "mldv1": "MLDv1",
    "mldv2": "MLDv2",
    "eth.mcast": N_("multicast"),
    "ip.later_frag": N_("a later fragment"),
    "flags.tunnel_rx": N_("received through a tunnel"),
    "ct.new": tr_in("conntrack", "new"),
    "ct.est": N_("established"),
    "ct.rel": N_("related"),
    "ct.trk": N_("tracked"),
    "ct.rpl": N_("reply"),
    "ct_mark.blocked": N_("blocked"),
    "ct_label.blocked": N_("blocked"),
}
_SET_BITS = {"ct.new": N_("new connection"), "ct.est": N_("established connection")}
_USUAL_TIER = 2  # of all ACLs that Kube-OVN writes, except those of admin policies
_IMPLIED_BY = {
    "ip": ("ip.", "ip4", "ip6", "tcp", "udp", "sctp", "icmp", "ct"),
    "ip4": ("ip4.", "icmp4"),
    "ip6": ("ip6.", "icmp6", "nd"),
    **{name: (f"{name}.",) for name in (*TRANSPORTS, "icmp4", "icmp6", "arp")},
    "icmp4.code == 0": ("icmp4.type",),
    "icmp6.code == 0": ("icmp6.type",),
    "ct.trk": ("ct.new", "ct.est"),
    "!ct.est": ("ct.new",),
    "!ct.new": ("ct.est",),
}
_POLICY_SET = regex(r".+\.(?:ingress|egress)\.(allow|except)\.IPv[46]\.(\d+)")


def match_conditions(
    match: Expression, context: MatchContext, *, both_families: bool = False
) -> list[Condition]:
    """Return the conditions of a match: protocol and ports first, the port group that it applies to last.

    With ``both_families`` the match stands for its twin of the other IP version too.
    """
    all_terms = [_any_family(term) if both_families else term for term in terms(match)]
    if holds_acls(context.stage):
        usual = f"{register_layout(context.version).acl_tier} == {_USUAL_TIER}"
        all_terms = [term for term in all_terms if str(term) != usual]
    kept = sorted((term for term in all_terms if not _is_implied(term, all_terms)), key=_rank)
    return [
        Condition(_summarize_term(term, context, alone=len(kept) == 1), *_counted(term, context))
        for term in kept
    ]


def _counted(term: Expression, context: MatchContext) -> tuple[str, str]:
    """Return the field of a test for equality, and the words for several of its values: ``to {count} networks``."""
    if not isinstance(term, Compare) or term.op != "==":
        return "", ""
    name = str(term.field)
    if name.startswith(TRANSPORTS):
        return name, tr("{protocol} to {{count:,}} ports", protocol=name.partition(".")[0].upper())
    if isinstance(term.value, PortGroup | AddressSet):
        values = N_("{count:,} port groups") if _is_of_pods(term.value) else N_("{count:,} address sets")
    elif len(term.values) > 1:
        values = N_("{count:,} lists of addresses")
    elif name in _PORT_DIRECTIONS or context.kind(name) == "port":
        values = N_("{count:,} ports")
    elif name.startswith("eth."):
        values = N_("{count:,} MACs")
    else:
        values = N_("{count:,} networks") if "/" in str(term.value) else N_("{count:,} addresses")
    if name in _DIRECTIONS:
        return name, tr(_DIRECTIONS[name], peer=str(tr(values)))
    return name, f"{context.short_title(name)}: {tr(values)}"


def _is_of_pods(value: PortGroup | AddressSet) -> bool:
    return isinstance(value, PortGroup) or value.port_group is not None


def _any_family(term: Expression) -> Expression:
    return FieldRef("ip") if term in (FieldRef("ip4"), FieldRef("ip6")) else term


def _is_implied(term: Expression, others: Sequence[Expression]) -> bool:
    """Return whether a term adds nothing to the others in a summary."""
    if isinstance(term, Compare) and term.op == "!=" and isinstance(term.value, AddressSet):
        # The exceptions of a policy rule count as a part of its peers.
        policy_set = _POLICY_SET.fullmatch(term.value.name)
        return policy_set is not None and policy_set[1] == "except"
    if field_name_of(term) == "ip6.dst" and "nd.target" in map(field_name_of, others):
        return True  # the solicited-node address of the target
    prefixes = _IMPLIED_BY.get(str(term), ())
    return any(field_name_of(other).startswith(prefixes) for other in others if other != term)


def _rank(term: Expression) -> int:
    """Sort protocols first, then addresses and ports, other terms, and port groups."""
    name = field_name_of(term)
    if any(isinstance(value, PortGroup) for compare in comparisons(term) for value in compare.values):
        return 3
    if name in _DIRECTIONS:
        return 1
    is_protocol = name.startswith(("ip", "icmp", "arp", "nd", *TRANSPORTS))
    return 0 if is_protocol else 2


def _summarize_term(term: Expression, context: MatchContext, *, alone: bool = False) -> str:
    if str(term) in _WHOLE_TERMS:
        return tr(_WHOLE_TERMS[str(term)])
    if str(term) in _SET_BITS:
        return tr(_SET_BITS[str(term)])
    match term:
        case Boolean(value):
            return tr("any packet") if value else tr("no packet")
        case FieldRef():
            return _summarize_bit(str(term), True, context)
        case Not(FieldRef() as bit):
            return _summarize_bit(str(bit), False, context)
        case Not(ChassisResident(port)):
            return _summarize_node(port, context.names, is_resident=False)
        case Not(inner):
            return tr("not {condition}", condition=_summarize_term(inner, context))
        case Compare():
            return _summarize_comparison(term, context)
        case Range():
            return _summarize_range(term, context)
        case ChassisResident(port):
            return _summarize_node(port, context.names, is_resident=True)
    summary = _summarize_group(term, context)
    return summary if alone else f"({summary})"


def _summarize_node(port: str, names: ObjectNames, *, is_resident: bool) -> str:
    """Return on which nodes a flow applies."""
    owner = names.port(port)
    label = port_label(port, names)
    if owner is not None and owner.kind == "Node":
        return tr("only on {node}" if is_resident else "on all nodes except {node}", node=label)
    return tr(
        "only on the node of {port}" if is_resident else "on all nodes except that of {port}", port=label
    )


def _summarize_group(group: And | Or, context: MatchContext) -> str:
    if isinstance(group, And):
        return ", ".join(condition.text for condition in match_conditions(group, context))
    return f" {tr('or')} ".join(_summarize_term(term, context) for term in group.terms)


def _summarize_bit(name: str, is_set: bool, context: MatchContext) -> str:
    title = tr(_SHORT_NAMES[name]) if name in _SHORT_NAMES else context.short_title(name)
    register = context.register(name)
    meaning = meaning_of("registers", register.key) if register else None
    if meaning is not None and meaning.yes:
        return meaning.yes if is_set else meaning.no
    if is_set:
        return title
    return tr("not {condition}", condition=title) if name in _SHORT_NAMES else tr("{text}: no", text=title)


def _summarize_range(term: Range, context: MatchContext) -> str:
    if (term.low_op, term.high_op) != ("<=", "<="):
        return str(term)
    values = str(term.low) if term.low == term.high else f"{term.low}-{term.high}"
    return _summarize_field(str(term.field), values, context)


def _summarize_comparison(term: Compare, context: MatchContext) -> str:
    name = str(term.field)
    if term.op not in ("==", "!="):
        return f"{context.short_title(name)} {term.op} {term.value}"
    if context.kind(name) == "bool" and str(term.value) in ("0", "1"):
        return _summarize_bit(name, (str(term.value) == "1") is (term.op == "=="), context)
    summary = _summarize_equality(term, context)
    return summary if term.op == "==" else tr("not {condition}", condition=summary)


def _summarize_equality(term: Compare, context: MatchContext) -> str:
    name = str(term.field)
    values = dict.fromkeys(_summarize_value(value, name, context) for value in term.values)
    listed = ("/" if all(map(str.isdecimal, values)) else f" {tr('or')} ").join(values)
    is_raw_port = name in _PORT_DIRECTIONS and term.value == StringConstant(listed)
    return tr(_PORT_DIRECTIONS[name], port=listed) if is_raw_port else _summarize_field(name, listed, context)


def _summarize_field(name: str, values: str, context: MatchContext) -> str:
    protocol, _, side = name.partition(".")
    if protocol in TRANSPORTS and side == "dst":
        return f"{protocol.upper()} {values}"
    if name in _MACS:
        return tr(_MACS[name], mac=values)
    if name in _DIRECTIONS:
        return tr(_DIRECTIONS[name], peer=values)
    return f"{context.short_title(name)} {values}"


def _summarize_value(value: Value, field: str, context: MatchContext) -> str:
    match value:
        case StringConstant(port):
            return port_label(port, context.names)
        case PortGroup(group):
            return _group_members(group, context.names) or str(value)
        case AddressSet():
            return _set_members(value, context.names) or str(value)
    if field.startswith("eth.") and str(value) in context.names.addresses:
        return tr("of {owner}", owner=address_label(str(value), context.names))
    kind = context.kind(field)
    return (
        describe_value(kind, str(value)) if kind == "protocol" else address_label(str(value), context.names)
    )


def _group_members(group: str, names: ObjectNames) -> str:
    owner = names.port_group(group)
    return tr("the pods of {owner}", owner=short_label(owner)) if owner else ""


def _set_members(addresses: AddressSet, names: ObjectNames) -> str:
    if addresses.port_group is not None:
        return _group_members(addresses.port_group[0], names)
    if ".associated." in addresses.name:
        return _group_members(addresses.name.partition(".associated.")[0], names)
    policy_set = _POLICY_SET.fullmatch(addresses.name)
    if policy_set is None or policy_set[1] != "allow":
        return ""
    return tr("peers of rule {number}", number=int(policy_set[2]) + 1)
