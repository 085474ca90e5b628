"""The values that a flow puts into a packet, such as the MAC address of an ARP reply."""

from collections.abc import Mapping, Sequence
from ipaddress import IPv4Address

from ko_tui.ovn.explain.rules import assignments
from ko_tui.ovn.explain.values import describe_value
from ko_tui.ovn.language.actions import Action, ActionCall, Assign, walk
from ko_tui.ovn.language.match import FieldRef
from ko_tui.ovn.layout.register_layout import RegisterLayout
from ko_tui.texts.i18n import N_, join, tr
from ko_tui.util.regex import regex

_REPLY = N_("replies with MAC {value}")
_OFFER = N_("offers {value}")
# By the name of a field or an argument. These replace the effect of a flow; all that it has are listed.
_OWN_PHRASES = {
    "arp.sha": _REPLY,
    "nd.tll": _REPLY,
    "offerip": _OFFER,
    "ia_addr": _OFFER,
    "prefix": N_("advertises {value}"),
    "icmp4.type": N_("sends ICMP {value}"),
    "icmp6.type": N_("sends ICMPv6 {value}"),
    "backend": N_("stores the backend {value}"),
    "router": N_("gateway {value}"),
    "dns_server": N_("DNS {value}"),
    "mtu": N_("MTU {value}"),
    "icmp4.frag_mtu": N_("MTU {value}"),
    "icmp6.frag_mtu": N_("MTU {value}"),
}
# By the key of an effect that lacks its value. The first of these that the flow has is appended.
_APPENDED = {
    "mac_of": ("eth.dst",),
    "stays_on_node": ("eth.src",),
    "backends": ("backends",),
    "reply": ("ip4.src", "ip6.src"),
    "action": ("nd.target", "arp.tpa"),
}
_JOINTS = {
    "reply": N_("{name} from {text}"),
    "admitted": N_("{name}, {text}"),
    "stays_on_node": N_("{name}, with MAC {text}"),
}
# The encodings are those of OVN's lib/actions.c: opcode 2 is put_dhcp_opts, and 80004206 the header of nd_tll.
_ENCODED_OFFER = regex(r"userdata=00\.00\.00\.02(?:\.\w\w){12}\.(\w\w(?:\.\w\w){3})")
_ENCODED_ND_MAC = regex(
    r"userdata=00\.00\.00\.0[3c]\.[\w.]*?00\.19\.00\.10\.80\.00\.42\.06\.(\w\w(?:\.\w\w){5})"
)
_ARP_MAC = regex(r"load:(0x[\da-f]+)->NXM_NX_ARP_SHA\[\]")


def with_values(key: str, text: str, actions: Sequence[Action], layout: RegisterLayout) -> str:
    """Return the ``text`` of a logical flow's effect with the constants that its actions set."""
    values = _constants(actions)
    if phrases := [tr(phrase, value=values[name]) for name, phrase in _OWN_PHRASES.items() if name in values]:
        return join(", ", phrases)
    appended = (layout.inport_mac,) if key == "admitted" else _APPENDED.get(key, ())
    value = next((values[name] for name in appended if name in values), "")
    if not value and key in ("action", "lookup"):
        value = ", ".join(item for item in _arguments(actions).values() if item.isdecimal())
    if not value or value in text:
        return text
    return tr(_JOINTS.get(key, "{name}: {text}"), name=text, text=value)


def openflow_value(actions: str) -> str:
    """Return the address with which an OpenFlow flow answers ARP, ND or DHCP, in words; "" for other flows."""
    if offer := _ENCODED_OFFER.search(actions):
        return tr(_OFFER, value=str(IPv4Address(int(offer[1].replace(".", ""), 16))))
    if mac := _ENCODED_ND_MAC.search(actions):
        return tr(_REPLY, value=mac[1].replace(".", ":"))
    if "load:0x2->NXM_OF_ARP_OP" in actions and (mac := _ARP_MAC.search(actions)):
        return tr(_REPLY, value=describe_value("mac", mac[1]))
    return ""


def _constants(actions: Sequence[Action]) -> Mapping[str, str]:
    loads = (
        item for item in walk(actions) if isinstance(item, Assign) and not isinstance(item.value, FieldRef)
    )
    values = assignments(loads) | _arguments(actions)
    for name in values.keys() & {"icmp4.type", "icmp6.type"}:
        values[name] = describe_value(name.replace(".", "_"), values[name])
    if values.get("arp.op") != "2":
        values.pop("arp.sha", None)
    return values


def _arguments(actions: Sequence[Action]) -> dict[str, str]:
    return {
        name: ", ".join(map(str, value)) if isinstance(value, tuple | list) else str(value).strip('"')
        for action in walk(actions)
        if isinstance(action, ActionCall)
        for name, value in action.arguments.items()
    }
