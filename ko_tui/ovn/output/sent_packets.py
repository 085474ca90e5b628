"""The packets that a pass through Open vSwitch sends, read from its datapath actions."""

import re
from collections.abc import Iterator

from msgspec import Struct, field

from ko_tui.ovn.output.datapath_flows import DEEPEST, NO_PORT
from ko_tui.ovn.output.ofproto_trace import OfBlock
from ko_tui.ovn.ovs_flow import read_flow, split_actions
from ko_tui.util.regex import regex

_SET = regex(r"^set\((eth|ipv4|ipv6|tcp|udp|sctp|arp|nd)\((.*)\)\)$")
# The name of a field in a flow, by its group and its name in set().
_NAMES = {
    "eth": {"src": "dl_src", "dst": "dl_dst"},
    "ipv4": {"src": "nw_src", "dst": "nw_dst", "ttl": "nw_ttl"},
    "ipv6": {"src": "ipv6_src", "dst": "ipv6_dst", "hlimit": "nw_ttl"},
    "arp": {"sip": "arp_spa", "tip": "arp_tpa", "op": "arp_op", "sha": "arp_sha", "tha": "arp_tha"},
    "nd": {"target": "nd_target", "sll": "nd_sll", "tll": "nd_tll"},
}
_OUTER = regex(r"ipv[46]\(src=([0-9a-fA-F.:]+),dst=([0-9a-fA-F.:]+)")
_OPTION = regex(r"\{class=0x102,type=0x80,len=4,(0x[0-9a-f]+)(?:/0x[0-9a-f]+)?\}")  # OVN's own
_KEY = regex(r"\b(?:tun_id|vni|key)=(0x[0-9a-f]+|\d+)")


class OuterHeader(Struct, frozen=True):
    """The outer header: addresses, ``key`` (for OVN: the datapath) and OVN's Geneve option (the two ports)."""

    src: str
    dst: str
    key: str
    option: str = ""
    mac: str = ""  # of the next hop; only the userspace datapath sets it


class SentPacket(Struct, frozen=True):
    """The packet as it leaves by a port of the datapath, in a tunnel or not."""

    port: str
    protocol: str
    fields: dict[str, str] = field(default_factory=dict)
    tunnel: OuterHeader | None = None

    def openflow(self, in_port: int, *more: str) -> str:
        """Return the flow for ``ofproto/trace`` of this packet as it arrives at ``in_port``, with ``more`` fields."""
        parts = [self.protocol, f"in_port={in_port}", *more]
        if self.tunnel is not None:
            prefix = "tun_ipv6" if ":" in self.tunnel.dst else "tun"
            parts += [f"tun_id={self.tunnel.key}"]
            if self.tunnel.src:
                parts += [f"{prefix}_src={self.tunnel.src}"]
            parts += [f"{prefix}_dst={self.tunnel.dst}"]
            if self.tunnel.option:
                parts += [f"tun_metadata0={self.tunnel.option}"]
        return ",".join([*filter(None, parts), *(f"{name}={value}" for name, value in self.fields.items())])


def sent_packets(block: OfBlock) -> Iterator[SentPacket]:
    """Yield every copy that one pass through the switch sends, with the changes made to it."""
    protocol, fields = read_flow(block.flow)
    yield from _walk(block.own_actions, protocol, fields, 0)


def _walk(actions: str, protocol: str, fields: dict[str, str], depth: int) -> Iterator[SentPacket]:
    current = dict(fields)
    tunnel = None
    for action in split_actions(actions):
        name, bracket, rest = action.partition("(")
        if bracket and name in ("clone", "check_pkt_len", "gt", "le") and depth < DEEPEST:
            yield from _walk(rest.removesuffix(")"), protocol, current, depth + 1)
        elif name == "tnl_push" or action.startswith("set(tunnel("):
            tunnel = read_tunnel(action)
        elif (change := _SET.match(action)) is not None:
            _change(current, change[1], change[2])
        elif not NO_PORT.match(action):
            yield SentPacket(action, protocol, dict(current), tunnel)


def read_tunnel(action: str) -> OuterHeader:
    """Parse ``set(tunnel(...))`` of the kernel datapath, or ``tnl_push(...)`` of the userspace one."""
    outer = _OUTER.search(action)
    key = _KEY.search(action)
    option = _OPTION.search(action)
    if outer is None:
        source = re.search(r"\b(?:ipv6_)?src=([0-9a-fA-F.:]+)", action)
        target = re.search(r"\b(?:ipv6_)?dst=([0-9a-fA-F.:]+)", action)
        addresses = (source[1] if source else "", target[1] if target else "")
    else:
        addresses = (outer[1], outer[2])
    mac = "".join(re.findall(r"\beth\(dst=([0-9a-f:]+)", action))
    return OuterHeader(*addresses, key[1] if key else "0", option[1] if option else "", mac)


def _change(fields: dict[str, str], group: str, text: str) -> None:
    names = _NAMES.get(group, {"src": f"{group}_src", "dst": f"{group}_dst"})
    for part in split_actions(text):
        name, _, value = part.partition("=")
        if name in names and "/" not in value:
            fields[names[name]] = value
