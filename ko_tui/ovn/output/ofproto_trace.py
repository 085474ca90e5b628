"""Parse the output of ``ofproto/trace`` (ovs-vswitchd(8)) into passes through the switch, and decide its verdict.

Only the datapath actions decide. A "drop" in a nested lookup, or after an output to a tunnel, does not drop the packet.
"""

import re
from enum import StrEnum
from itertools import chain, pairwise

from msgspec import Struct, field

from ko_tui.ovn.output.datapath_flows import carried_out, output_ports
from ko_tui.ovn.output.mirror_copies import own_actions, without_openflow_copies
from ko_tui.ovn.reason import SwitchReason
from ko_tui.util.regex import any_of, regex

_RULE = regex(
    r"^(?P<indent> *)(?P<table>\d+)\. (?P<match>.*?),? ?priority (?P<priority>\d+)"
    r"(?:, cookie (?P<cookie>0x[0-9a-f]+))?$"
)
_NO_MATCH = regex(r"^(?P<indent> *)(?P<table>\d+)\. No match\.$")
_BRIDGE = regex(r'^bridge\("(?P<name>.*)"\)$')
_RECIRC = regex(r"^recirc\((?P<id>0x[0-9a-f]+)\)(?: - (?P<why>.*))?$")
_PART = regex(r"^(?P<name>Flow|Final flow|Megaflow|Datapath actions): ?(?P<value>.*)$")
_FAILED = regex(r"^Translation failed \(.*\), packet is dropped\.$", re.MULTILINE)
# A userspace datapath (netdev, DPDK) prints this while it lacks the MAC of a next hop (ofproto-dpif-xlate.c).
_NO_NEIGHBOUR = regex(
    r"^ *-> neighbor cache miss for (?P<hop>\S+) on bridge (?P<bridge>[^,\s]+)", re.MULTILINE
)
# Why the switch drops a packet, the most specific message first (ofproto-dpif-xlate.c).
_DROP_MESSAGES = {
    # After a tunnel port, a trace without OVN's Geneve option has no output port.
    SwitchReason.NO_OPTION: any_of(r"TUN_METADATA0\[0\.\.15\]->NXM_NX_REG15\[0\.\.15\]\n.* is now 0$"),
    "no_route": any_of(r"native tunnel routing failed"),
    "no_neighbour": any_of(r"neighbor cache miss for"),
    SwitchReason.UNKNOWN_PORT: any_of(r"[Nn]onexistent output port"),
    "resubmits": any_of(
        r"[Tt]oo many resubmits",
        r"over max translation depth",
        r"over \d+ resubmit",
        r"Recursion too deep",
    ),
    "too_long": any_of(
        r"resubmits yielded over",
        r"Stack too deep",
    ),
    "input_port": any_of(
        r"received packet on unknown port",
        r"no OpenFlow tunnel port for this packet",
    ),
    "same_port": any_of(r"skipping output to input port"),
}
_DROP_REASONS = {key: regex(pattern, re.MULTILINE) for key, pattern in _DROP_MESSAGES.items()}
_COMPLAINT = regex(r"^ *>> *(\S.*)$", re.MULTILINE)
_DESTINATION = regex(r"\b(?:nw|ipv6)_dst=")
_NO_CT_PROTOCOL = regex(r"move:NXM_NX_CT_NW_PROTO.*\n.* is now 0$", re.MULTILINE)
_TUNNEL_TO = regex(r"set_field:([0-9a-fA-F.:]+)->tun_(?:ipv6_)?dst")


class OfVerdict(StrEnum):
    OUTPUT = "output"  # to local ports
    TUNNEL = "tunnel"  # to another node
    CONTROLLER = "controller"
    DROPPED = "dropped"
    UNFINISHED = "unfinished"  # it continues in a recirculation that was not traced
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
    lines: list[str] = field(default_factory=list)  # below it: actions, and notes about them (``-> ...``)
    own_lines: list[str] = field(
        default_factory=list
    )  # those of its own flow, before and after nested lookups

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
    own_actions: str = ""  # the datapath actions without the copies for mirrors


class OfTrace(Struct):
    blocks: list[OfBlock] = field(default_factory=list)
    verdict: OfVerdict = OfVerdict.UNKNOWN
    outputs: list[str] = field(default_factory=list)
    problem: str = ""
    slow_path: list[str] = field(default_factory=list)  # why the packet is handled in userspace
    # "172.18.0.4 on br-phys": a tunnel's next hop whose MAC address is not known yet.
    no_neighbour: str = ""
    drop_reason: str = ""  # a key of _DROP_REASONS, "complaint", "no_match" or "drop"; set only for a drop
    last: OfRule | None = None  # the look-up that dropped it
    tunnel_to: str = ""  # the tunnel's remote address, where one was set


def parse(text: str) -> OfTrace:
    """Return the passes and the verdict of an ofproto/trace. Never raises."""
    trace = OfTrace()
    builder = _Builder(trace)
    text = without_openflow_copies(text)
    for line in text.removesuffix("\n").split("\n"):
        builder.take(line)
    is_ovn = "reg14" in text  # the logical input port
    passes = [
        ("\n".join(line for rule in block.rules for line in rule.lines), block.datapath_actions)
        for block in trace.blocks
    ]
    for block, actions in zip(trace.blocks, own_actions(passes), strict=True):
        block.own_actions = actions if is_ovn else block.datapath_actions
    _judge(trace, text)
    return trace


def misses_load_balancer(trace: OfTrace) -> bool:
    """Return whether a packet to a VIP came to its load balancer without the protocol and port of its connection.

    Since OVN 26.03 these come from conntrack, where ofproto/trace leaves them 0.
    """
    for before, after in pairwise(trace.blocks):
        is_for_vip = any(
            _DESTINATION.search(rule.match) and any(action.startswith("ct(") for action in rule.actions)
            for rule in before.rules
        )
        if is_for_vip and any(_NO_CT_PROTOCOL.search("\n".join(rule.lines)) for rule in after.rules):
            return True
    return False


class _Builder:
    def __init__(self, trace: OfTrace) -> None:
        self._trace = trace
        self._rule: OfRule | None = None
        self._open_rules: list[OfRule] = []  # the last lookup, and those that it is nested in
        self._block: OfBlock | None = None
        self._slow = False
        self._bridge = ""

    def take(self, line: str) -> None:
        if (part := _PART.match(line)) is not None:
            self._part(part["name"], part["value"])
            return
        rule = _RULE.match(line) or _NO_MATCH.match(line)
        if rule is not None:
            self._add_rule(rule, line)
            return
        stripped = line.strip()
        self._take_note(stripped)
        if stripped and not line.startswith(" "):
            self._rule = None
        if self._rule is not None:
            self._rule.lines.append(stripped)
            self._add_own_line(line)

    def _add_own_line(self, line: str) -> None:
        """Add a line to the innermost lookup that it is indented below."""
        depth = (len(line) - len(line.lstrip())) // 4
        while len(self._open_rules) > 1 and line.strip() and self._open_rules[-1].depth >= depth:
            self._open_rules.pop()
        if line.strip():
            self._open_rules[-1].own_lines.append(line.strip())

    def _take_note(self, text: str) -> None:
        """Take a line that names a bridge, a recirculation, or a reason for the slow path."""
        if (bridge := _BRIDGE.match(text)) is not None:
            if self._block is not None and self._block.datapath_actions:
                self._empty_block()
            self._current_block().bridge = self._current_block().bridge or bridge["name"]
            self._bridge = bridge["name"]
        elif (recirculation := _RECIRC.match(text)) is not None:
            self._resume(recirculation["id"], recirculation["why"] or "")
        elif text.startswith("This flow is handled by the userspace slow path"):
            self._slow = True
        elif self._slow and text.startswith("- "):
            self._trace.slow_path.append(text[2:])

    def _resume(self, recirculation: str, reason: str) -> None:
        block = self._empty_block()
        block.recirculation = recirculation
        block.resumed_because = reason

    def _current_block(self) -> OfBlock:
        if self._block is None:
            self._block = OfBlock()
            self._trace.blocks.append(self._block)
        return self._block

    def _empty_block(self) -> OfBlock:
        """Return a block that has no flow yet. If the current one has one, start a new block."""
        if self._block is None or self._block.flow or self._block.datapath_actions:
            self._block = OfBlock()
            self._trace.blocks.append(self._block)
            self._rule = None
        return self._block

    def _part(self, name: str, value: str) -> None:
        if name == "Flow":
            self._empty_block().flow = value
        elif name == "Datapath actions":
            self._current_block().datapath_actions = value
        self._rule = None

    def _add_rule(self, match: re.Match[str], line: str) -> None:
        groups = match.groupdict()
        indent = len(groups["indent"])
        # The table number is two characters wide, and each nested lookup adds four.
        depth = (indent + len(groups["table"]) + 1) // 4
        rule = OfRule(int(groups["table"]), groups.get("match") or "", line, depth=depth, bridge=self._bridge)
        if groups.get("priority") is None:
            rule.no_match = True
        else:
            rule.priority = int(groups["priority"])
            rule.cookie = (groups.get("cookie") or "0x0")[2:].zfill(8)
        self._rule = rule
        while self._open_rules and self._open_rules[-1].depth >= depth:
            self._open_rules.pop()
        self._open_rules.append(rule)
        self._current_block().rules.append(rule)


def _judge(trace: OfTrace, text: str) -> None:
    """Set the verdict of a trace, with its outputs or the reason for its drop."""
    passes = [list(carried_out(block.own_actions)) for block in trace.blocks if block.datapath_actions]
    if not passes:
        trace.problem = text.strip().splitlines()[0] if text.strip() else "it printed nothing"
        return
    if (failure := _FAILED.search(text)) is not None:
        trace.problem = failure[0]
        trace.verdict = OfVerdict.DROPPED
    else:
        actions = list(chain.from_iterable(passes))
        trace.outputs = output_ports(",".join(actions))
        trace.verdict = _verdict(text, actions, passes[-1], trace.outputs)
        if trace.verdict is OfVerdict.DROPPED and _is_paused(trace):
            trace.verdict = OfVerdict.CONTROLLER
        if trace.verdict is OfVerdict.DROPPED and (miss := _NO_NEIGHBOUR.search(text)):
            trace.no_neighbour = f"{miss['hop']} on {miss['bridge']}"
    if trace.verdict is OfVerdict.DROPPED:
        _set_drop_reason(trace, text)


def _is_paused(trace: OfTrace) -> bool:
    """Return whether the last flow hands the packet to the controller with ``pause``, which has no datapath action."""
    actions = (action for rule in trace.blocks[-1].rules[-1:] for action in rule.actions)
    return any(action.startswith("controller(") and "pause" in action for action in actions)


def _verdict(text: str, actions: list[str], last_pass: list[str], outputs: list[str]) -> OfVerdict:
    if "Trace reached the recirculation limit" in text:
        return OfVerdict.UNFINISHED
    if any(action.startswith(("tnl_push(", "set(tunnel(")) for action in actions):
        return OfVerdict.TUNNEL
    if outputs:
        return OfVerdict.OUTPUT
    return _verdict_without_output(last_pass)


def _verdict_without_output(actions: list[str]) -> OfVerdict:
    upcalls = [action for action in actions if action.startswith("userspace(")]
    if any("controller(" in action for action in upcalls):
        return OfVerdict.CONTROLLER
    if any(action.startswith("recirc(") for action in actions):
        return OfVerdict.UNFINISHED
    return OfVerdict.CONTROLLER if upcalls else OfVerdict.DROPPED


def _set_drop_reason(trace: OfTrace, text: str) -> None:
    """Set why a packet was dropped, from a message of the switch or else from the last lookup."""
    trace.last = _dropping_rule(trace)
    if tunnels := _TUNNEL_TO.findall(text):
        trace.tunnel_to = tunnels[-1]
    if reason := next((key for key, message in _DROP_REASONS.items() if message.search(text)), ""):
        trace.drop_reason = reason
    elif complaints := _COMPLAINT.findall(text):
        trace.drop_reason = "complaint"
        trace.problem = complaints[-1].strip(" *")
    elif trace.last is not None:
        trace.drop_reason = "no_match" if trace.last.no_match else "drop"


def _dropping_rule(trace: OfTrace) -> OfRule | None:
    """Return the last lookup of the pipeline itself, unless only the last nested one drops."""
    rules = [rule for block in trace.blocks for rule in block.rules]
    if not rules:
        return None
    last_outer = next((rule for rule in reversed(rules) if rule.depth == 0), rules[-1])
    return next(
        (rule for rule in (last_outer, rules[-1]) if rule.no_match or "drop" in rule.actions), last_outer
    )
