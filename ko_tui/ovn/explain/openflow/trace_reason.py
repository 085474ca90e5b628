"""Why an ``ofproto/trace`` ends in a drop or at ovn-controller, in the words of a logical trace."""

from collections.abc import Mapping, Sequence

from msgspec import Struct

from ko_tui.ovn.explain.catalogue import meaning_of, section_text
from ko_tui.ovn.explain.openflow.fields import OpenFlowContext, logical_terms
from ko_tui.ovn.explain.openflow.lookups import LookupRow
from ko_tui.ovn.explain.priorities import ACL_OFFSET, NORTHD_PRIORITY
from ko_tui.ovn.explain.rules import holds_acls
from ko_tui.ovn.layout.openflow_tables import openflow_data
from ko_tui.ovn.output.drop_reasons import reason_of
from ko_tui.ovn.ovs_flow import match_fields, matched_protocol
from ko_tui.ovn.reason import Reason, SwitchReason
from ko_tui.texts.catalog import text_for
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex

_CONTROLLER = regex(r"controller\(userdata=00\.00\.00\.([\da-f]{2})")
_EXPIRED_TTL = regex(r"ip\.ttl == [01]\b")
_MULTICAST_SOURCE = "dl_src=01:00:00:00:00:00/01:00:00:00:00:00"
_ERROR_REPLIES = ("icmp4", "icmp4_error", "icmp6_error", "tcp_reset", "sctp_abort", "reject")
_OWN_TABLES = {
    "phy_to_log": SwitchReason.UNKNOWN_PORT,
    "local_output": SwitchReason.NO_LOCAL_PORT,
    "check_loopback": Reason.LOOPBACK,
    "log_to_phy": SwitchReason.NO_INTERFACE,
}
# The fields of the packet that the text of a reason names, by OpenFlow's and by OVN's name.
_ADDRESSES = {
    "dl_src": "eth.src",
    "dl_dst": "eth.dst",
    "nw_src": "ip4.src",
    "nw_dst": "ip4.dst",
    "ipv6_src": "ip6.src",
    "ipv6_dst": "ip6.dst",
}


class TraceReason(Struct, frozen=True):
    """Why a trace ends in a lookup. ``key`` is that of an outcome, and ``text`` is part of a sentence."""

    key: str
    text: str
    lookup: LookupRow
    is_loss: bool = True


def drop_reason(lookups: Sequence[LookupRow], flow: str) -> TraceReason | None:
    """Return why the last of the lookups drops the packet ``flow``; None if its table does not show that."""
    last = lookups[-1]
    if last.key in _OWN_TABLES:
        return _reason(_OWN_TABLES[last.key], lookups, flow)
    if not last.stage:
        return None
    key = reason_of(last.stage, _logical_match(last))
    return None if key in (Reason.IMPLICIT, Reason.EXPLICIT) else _reason(key, lookups, flow)


def controller_reason(lookups: Sequence[LookupRow], flow: str) -> TraceReason | None:
    """Return what ovn-controller does with the packet; None if the trace does not show that."""
    names = openflow_data()["controller_actions"]
    for end in range(len(lookups), 0, -1):
        codes = (str(int(call[1], 16)) for call in map(_CONTROLLER.match, lookups[end - 1].actions) if call)
        if action := next((names[code] for code in codes if code in names), ""):
            return _action_reason(action, lookups[:end], flow)
    return None


def _action_reason(action: str, lookups: Sequence[LookupRow], flow: str) -> TraceReason | None:
    last = lookups[-1]
    if action in ("arp", "nd_ns"):
        return TraceReason(
            Reason.RESOLVE, section_text("outcomes", Reason.RESOLVE) or "", last, is_loss=False
        )
    match = _logical_match(last)
    if action == "icmp4" and "ip.ttl" in match:
        ttl = match_fields(last.match).get("nw_ttl", "0")
        return TraceReason(
            Reason.TTL, tr("the TTL is {ttl}, so the router replies with ICMP time exceeded", ttl=ttl), last
        )
    if action in _ERROR_REPLIES:
        key = reason_of(last.stage, match, f"{action} {{")
        return _reason(key, lookups, flow) if key not in (Reason.IMPLICIT, Reason.EXPLICIT) else None
    meaning = meaning_of("actions", action)
    return TraceReason(Reason.CONTROLLER, meaning.title, last, is_loss=False) if meaning else None


def _logical_match(lookup: LookupRow) -> str:
    """Return a match as its logical flow starts, as far as :func:`reason_of` needs it."""
    if _MULTICAST_SOURCE in lookup.match:
        return "eth.src[40]"
    context = OpenFlowContext(stages=tuple(lookup.stages), protocol=matched_protocol(lookup.match))
    terms = [str(term) for name, term in logical_terms(lookup.match, context) if name != "metadata"]
    text = " && ".join([term for term in terms if term not in ("ip4", "ip6")] or terms)
    text = text.replace("eth.dst == ff:ff:ff:ff:ff:ff", "eth.bcast").replace(
        "arp", "arp || nd", text == "arp"
    )
    if lookup.stage == "lr_in_ip_input" and text.startswith(("ip4.dst", "ip6.dst")) and "/" not in text:
        return text.replace("== ", "== {", 1)
    return _EXPIRED_TTL.sub("ip.ttl == {0, 1}", text)


def _reason(key: str, lookups: Sequence[LookupRow], flow: str) -> TraceReason:
    text = _with_values(key, lookups, _packet(lookups, flow)) or section_text("outcomes", key) or key
    return TraceReason(key, text, lookups[-1])


def _packet(lookups: Sequence[LookupRow], flow: str) -> dict[str, str]:
    """Return the addresses of the packet after the lookups, by OVN's names."""
    packet = {_ADDRESSES[name]: value for name, value in match_fields(flow).items() if name in _ADDRESSES}
    return packet | {
        each.name: each.value for lookup in lookups for each in lookup.registers if each.name in packet
    }


def _with_values(key: str, lookups: Sequence[LookupRow], packet: Mapping[str, str]) -> str:
    """Return a reason with the addresses or the ACL that it is about; "" if it has none, or they are unknown."""
    if key in (Reason.ACL, Reason.REJECT):
        return _describe_acl(key, lookups)
    if key == SwitchReason.UNKNOWN_PORT:
        return tr("no logical port is bound to the input interface or its VLAN")
    side = "src" if key == Reason.PORT_SECURITY and "_in_" in lookups[-1].stage else "dst"
    mac = packet.get(f"eth.{side}")
    ip = packet.get(f"ip4.{side}") or packet.get(f"ip6.{side}")
    if key == Reason.UNKNOWN_MAC and mac:
        return tr("no port has the destination MAC {mac}", mac=mac)
    if key == Reason.NO_ROUTE and ip:
        return tr("the router has no route to {ip}", ip=ip)
    if key == Reason.PORT_SECURITY and mac and ip:
        return text_for(
            "reason.port_security_in" if side == "src" else "reason.port_security_out", ip=ip, mac=mac
        )
    return ""


def _describe_acl(key: str, lookups: Sequence[LookupRow]) -> str:
    """Return the ACL that decided. Since OVN 23.06 its flow is in an earlier table than the drop."""
    acl = next((lookup for lookup in reversed(lookups) if holds_acls(lookup.stage)), None)
    if acl is None or acl.priority is None or acl.priority < ACL_OFFSET:
        return ""
    if acl.priority >= NORTHD_PRIORITY:
        return tr("the connection is invalid, or was blocked earlier")
    return tr(
        "an ACL of priority {priority} in table {table} rejects it"
        if key == Reason.REJECT
        else "an ACL of priority {priority} in table {table} blocks it",
        priority=acl.priority - ACL_OFFSET,
        table=acl.table,
    )
