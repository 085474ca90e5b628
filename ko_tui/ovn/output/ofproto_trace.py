"""``ofproto/trace`` output (ovs-vswitchd(8)) as passes through the switch with their lookups, and a verdict.

The verdict comes from datapath actions only, a drop from those of the last block: "drop" under a sub-lookup, or in a
table behind a tunnel output, is no drop of the packet.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from enum import StrEnum

from msgspec import Struct, field

from ko_tui.ovn.output.datapath_flows import DEEPEST, NO_PORT, carried_out, output_ports
from ko_tui.ovn.output.forms import forms
from ko_tui.ovn.packet import read_flow, split_actions
from ko_tui.util.regex import regex

_RULE = regex(
    r"^(?P<indent> *)(?P<table>\d+)\. (?P<match>.*?),? ?priority (?P<priority>\d+)"
    r"(?:, cookie (?P<cookie>0x[0-9a-f]+))?$"
)
_NO_MATCH = regex(r"^(?P<indent> *)(?P<table>\d+)\. No match\.$")
_BRIDGE = regex(r'^bridge\("(?P<name>.*)"\)$')
_RECIRC = regex(r"^recirc\((?P<id>0x[0-9a-f]+)\)(?: - (?P<why>.*))?$")
_PART = regex(r"^(?P<name>Flow|Final flow|Megaflow|Datapath actions): ?(?P<value>.*)$")
_FAILED = regex(r"^Translation failed \(.*\), packet is dropped\.$", re.MULTILINE)
# What a switch that makes its tunnels itself (netdev, DPDK) says when it cannot yet (ofproto-dpif-xlate.c).
_NO_NEIGHBOUR = regex(
    r"^ *-> neighbor cache miss for (?P<hop>\S+) on bridge (?P<bridge>[^,\s]+)", re.MULTILINE
)
_DROP_REASONS = {key: regex(sign, re.MULTILINE) for key, sign in forms("drops").items()}
_COMPLAINT = regex(r"^ *>> *(\S.*)$", re.MULTILINE)
_TUNNEL_TO = regex(r"set_field:([0-9a-fA-F.:]+)->tun_(?:ipv6_)?dst")


class OfVerdict(StrEnum):
    OUTPUT = "output"  # to local ports
    TUNNEL = "tunnel"  # to another node
    CONTROLLER = "controller"
    DROPPED = "dropped"
    UNFINISHED = "unfinished"  # it goes on in a recirculation that was not traced
    UNKNOWN = "unknown"


class OfRule(Struct):
    """A table lookup. ``depth`` counts nested lookups: 0 for the pipeline itself; ``cookie`` has eight digits."""

    table: int
    match: str
    raw: str
    priority: int | None = None
    cookie: str = ""
    depth: int = 0
    no_match: bool = False
    bridge: str = ""
    lines: list[str] = field(default_factory=list)  # actions, and notes about them (``-> ...``)

    @property
    def actions(self) -> list[str]:
        return [line for line in self.lines if line and not line.startswith("->")]


class OfBlock(Struct):
    """One pass through the switch: from ``Flow:`` to ``Datapath actions:``. A recirculation begins another."""

    flow: str = ""
    bridge: str = ""
    recirculation: str = ""  # its id, when this block resumes one
    resumed_because: str = ""
    datapath_actions: str = ""
    rules: list[OfRule] = field(default_factory=list)


class OfTrace(Struct):
    blocks: list[OfBlock] = field(default_factory=list)
    verdict: OfVerdict = OfVerdict.UNKNOWN
    outputs: list[str] = field(default_factory=list)
    problem: str = ""
    slow_path: list[str] = field(default_factory=list)  # why the packet is handled in userspace
    # "172.18.0.4 on br-phys": a tunnel's next hop whose MAC address the switch has to ask for.
    no_neighbour: str = ""
    drop_reason: str = ""  # a key of _DROP_REASONS, "complaint", "no_match" or "drop"; of a drop alone
    last: OfRule | None = None  # the look-up that dropped it
    tunnel_to: str = ""  # the tunnel's remote address, where one was set


def parse(text: str) -> OfTrace:
    """The passes of an ofproto/trace; never raises."""
    trace = OfTrace()
    builder = _Builder(trace)
    for line in text.removesuffix("\n").split("\n"):
        builder.take(line)
    _judge(trace, text)
    return trace


class _Builder:
    def __init__(self, trace: OfTrace) -> None:
        self._trace = trace
        self._rule: OfRule | None = None
        self._block: OfBlock | None = None
        self._slow = False
        self._bridge = ""

    def take(self, line: str) -> None:
        if (part := _PART.match(line)) is not None:
            self._part(part["name"], part["value"])
            return
        rule = _RULE.match(line) or _NO_MATCH.match(line)
        if rule is not None:
            self._place(rule, line)
            return
        stripped = line.strip()
        if (bridge := _BRIDGE.match(stripped)) is not None:
            if self._block is not None and self._block.datapath_actions:
                self._fresh()
            self._now().bridge = self._now().bridge or bridge["name"]
            self._bridge = bridge["name"]
        elif (recirc := _RECIRC.match(stripped)) is not None:
            block = self._fresh()
            block.recirculation = recirc["id"]
            block.resumed_because = recirc["why"] or ""
        elif stripped.startswith("This flow is handled by the userspace slow path"):
            self._slow = True
        elif self._slow and stripped.startswith("- "):
            self._trace.slow_path.append(stripped[2:])
        if stripped and not line.startswith(" "):
            self._rule = None
        if self._rule is not None:
            self._rule.lines.append(stripped)

    def _now(self) -> OfBlock:
        if self._block is None:
            self._block = OfBlock()
            self._trace.blocks.append(self._block)
        return self._block

    def _fresh(self) -> OfBlock:
        """A block that has no flow of its own yet; a finished one is followed by a new one."""
        if self._block is None or self._block.flow or self._block.datapath_actions:
            self._block = OfBlock()
            self._trace.blocks.append(self._block)
            self._rule = None
        return self._block

    def _part(self, name: str, value: str) -> None:
        if name == "Flow":
            block = self._now()
            if block.flow or block.datapath_actions:
                block = self._fresh()
            block.flow = value
        elif name == "Datapath actions":
            self._now().datapath_actions = value
        self._rule = None

    def _place(self, found: re.Match[str], line: str) -> None:
        groups = found.groupdict()
        indent = len(groups["indent"])
        wide = indent + len(groups["table"])
        depth = max(0, (wide - 2 + 3) // 4) if wide > 2 else 0
        rule = OfRule(int(groups["table"]), groups.get("match") or "", line, depth=depth, bridge=self._bridge)
        if groups.get("priority") is None:
            rule.no_match = True
        else:
            rule.priority = int(groups["priority"])
            rule.cookie = (groups.get("cookie") or "0x0")[2:].zfill(8)
        self._rule = rule
        self._now().rules.append(rule)


def _judge(trace: OfTrace, text: str) -> None:
    blocks = [b for b in trace.blocks if b.datapath_actions]
    if not blocks:
        trace.problem = text.strip().splitlines()[0] if text.strip() else "it printed nothing"
        return
    if (failed := _FAILED.search(text)) is not None:
        trace.problem = failed[0]
        trace.verdict = OfVerdict.DROPPED
        _give_reason(trace, text)
        return
    words = [word for block in blocks for word in carried_out(block.datapath_actions)]
    trace.outputs = output_ports(",".join(words))
    last = list(carried_out(blocks[-1].datapath_actions))
    if "Trace reached the recirculation limit" in text:
        trace.verdict = OfVerdict.UNFINISHED
    elif any(word.startswith(("tnl_push(", "set(tunnel(")) for word in words):
        trace.verdict = OfVerdict.TUNNEL
    elif trace.outputs:
        trace.verdict = OfVerdict.OUTPUT
    elif any(word.startswith("userspace(") and "controller(" in word for word in last):
        trace.verdict = OfVerdict.CONTROLLER
    elif any(word.startswith("recirc(") for word in last):
        trace.verdict = OfVerdict.UNFINISHED
    elif any(word.startswith("userspace(") for word in last):
        trace.verdict = OfVerdict.CONTROLLER
    else:
        trace.verdict = OfVerdict.DROPPED
        if (found := _NO_NEIGHBOUR.search(text)) is not None:
            trace.no_neighbour = f"{found['hop']} on {found['bridge']}"
        _give_reason(trace, text)


def _give_reason(trace: OfTrace, text: str) -> None:
    """Fill in why a packet was dropped: the switch's own message, else the last look-up."""
    rules = [rule for block in trace.blocks for rule in block.rules]
    own = [rule for rule in rules if rule.depth == 0] or rules
    ending = [rule for rule in own[-1:] + rules[-1:] if rule.no_match or "drop" in rule.actions]
    trace.last = next(iter(ending or own[-1:]), None)
    if found := _TUNNEL_TO.findall(text):
        trace.tunnel_to = found[-1]
    trace.drop_reason = next((key for key, sign in _DROP_REASONS.items() if sign.search(text)), "")
    if not trace.drop_reason and (complaints := _COMPLAINT.findall(text)):
        trace.drop_reason = "complaint"
        trace.problem = complaints[-1].strip(" *")
    if not trace.drop_reason and trace.last is not None:
        trace.drop_reason = "no_match" if trace.last.no_match else "drop"


# -- The packet in the output of ofproto/trace --


_SET = regex(r"^set\((eth|ipv4|ipv6|tcp|udp|sctp|arp|nd)\((.*)\)\)$")
# What set() calls a field, by its group, and what a flow calls it.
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


class Tunnel(Struct, frozen=True):
    """The outer header: addresses, ``key`` (for OVN: the datapath) and OVN's Geneve option (the two ports)."""

    src: str
    dst: str
    key: str
    option: str = ""


class Sent(Struct, frozen=True):
    """The packet as it leaves by a port of the datapath, in a tunnel or not."""

    port: str
    protocol: str
    fields: dict[str, str] = field(default_factory=dict)
    tunnel: Tunnel | None = None

    def openflow(self, in_port: int, *more: str) -> str:
        """The flow of ``ofproto/trace`` for this packet where it arrives at ``in_port``; ``more`` is set beside."""
        parts = [self.protocol, f"in_port={in_port}", *more]
        if self.tunnel is not None:
            six = "tun_ipv6" if ":" in self.tunnel.dst else "tun"
            parts += [f"tun_id={self.tunnel.key}"]
            if self.tunnel.src:
                parts += [f"{six}_src={self.tunnel.src}"]
            parts += [f"{six}_dst={self.tunnel.dst}"]
            if self.tunnel.option:
                parts += [f"tun_metadata0={self.tunnel.option}"]
        return ",".join([*filter(None, parts), *(f"{name}={value}" for name, value in self.fields.items())])


def sent(block: OfBlock) -> Iterator[Sent]:
    """Every copy that one pass through the switch sends off, with what was changed before."""
    protocol, fields = read_flow(block.flow)
    yield from _walk(block.datapath_actions, protocol, fields, 0)


def _walk(actions: str, protocol: str, fields: dict[str, str], depth: int) -> Iterator[Sent]:
    now = dict(fields)
    tunnel = None
    for word in split_actions(actions):
        name, bracket, rest = word.partition("(")
        if bracket and name in ("clone", "check_pkt_len", "gt", "le") and depth < DEEPEST:
            yield from _walk(rest.removesuffix(")"), protocol, now, depth + 1)
        elif name == "tnl_push" or word.startswith("set(tunnel("):
            tunnel = read_tunnel(word)
        elif (change := _SET.match(word)) is not None:
            _change(now, change[1], change[2])
        elif not NO_PORT.match(word):
            yield Sent(word, protocol, dict(now), tunnel)


def read_tunnel(action: str) -> Tunnel:
    """``set(tunnel(...))`` of the kernel's datapath, or ``tnl_push(...)`` of the one in userspace."""
    outer = _OUTER.search(action)
    key = _KEY.search(action)
    option = _OPTION.search(action)
    if outer is None:
        source = re.search(r"\b(?:ipv6_)?src=([0-9a-fA-F.:]+)", action)
        target = re.search(r"\b(?:ipv6_)?dst=([0-9a-fA-F.:]+)", action)
        ends = (source[1] if source else "", target[1] if target else "")
    else:
        ends = (outer[1], outer[2])
    return Tunnel(*ends, key[1] if key else "0", option[1] if option else "")


def _change(fields: dict[str, str], group: str, text: str) -> None:
    names = _NAMES.get(group, {"src": f"{group}_src", "dst": f"{group}_dst"})
    for part in split_actions(text):
        name, _, value = part.partition("=")
        if name in names and "/" not in value:
            fields[names[name]] = value
