"""The trace of a packet through logical pipelines: what ``ovn-trace`` prints, as a tree.

Both the parser of ovn-trace's output and the simulator make this model.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property, lru_cache
from typing import Literal

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.ovn.verdict import Verdict as Verdict
from ko_tui.util.regex import regex

_REDIRECT = regex(r'/\* Replacing type "chassisredirect" outport "([^"]+)"')


class Output(Struct):
    """``/* output to "port", type "patch" */``: where a branch left a datapath."""

    port: str
    type: str = ""  # Port_Binding.type: "", patch, localnet, l3gateway, chassisredirect, vtep, ...


class Line(Struct):
    """A line that is not a stage or a header: an action, a comment, an error or OpenFlow.

    ``text`` is stripped. Kinds: ``action`` ends with ``;``; ``comment`` is ``/* ... */``;
    ``error`` starts with ``***``; ``log`` is ovn-trace's ``LOG:`` line; ``openflow`` is printed by --ovs;
    ``flow`` is the ``# ...`` first line; ``other`` is not understood and is shown raw with a mark.
    """

    kind: Literal["action", "comment", "error", "log", "openflow", "flow", "other"]
    text: str
    output: Output | None = None  # for a comment or action that says where the packet went


class Stage(Struct, dict=True):
    """One table the packet visited: ``NN. stage (source): match, priority P, uuid U`` and what follows it.

    ``no_match`` is the table without a matching flow, an implicit drop; then match, source and uuid are empty.
    ``lines`` are the actions and comments in printed order. ``table`` is the logical table number.
    """

    table: int
    name: str
    source: str = ""
    match: str = ""
    priority: int | None = None
    uuid: str = ""  # first 8 hexadecimal digits of the Logical_Flow row
    no_match: bool = False
    lines: list[Line] = field(default_factory=list)

    @cached_property
    def actions(self) -> list[str]:
        """The action statements in order, as text (``reg0[0] = 1;``), once all are read."""
        return [line.text for line in self.lines if line.kind == "action"]


# Each use of conntrack whose result OVN needs; and a choice, for which a packet is hashed once (OVN, lib/actions.c).
_RECIRCULATES = regex(r"\bct_(?:next|lb\w*|[sd]nat(?:_in_czone)?|commit_nat|commit_to_zone)\b")
_CHOOSES = regex(r"\bselect\(|\bct_lb\w*\(backends=(?!.*hash_fields)")


def recirculations(stages: Iterable[Stage]) -> int:
    """Return how often Open vSwitch recirculates a packet that passes these stages on one node."""
    actions = [text for stage in stages for text in stage.actions if "ct_" in text or "select(" in text]
    hashed = any(map(_CHOOSES.search, actions))
    return sum(bool(_RECIRCULATES.search(action)) for action in actions) + hashed


class Block(Struct):
    """A header with its dashes and what it holds: a pipeline, or a transformation of the packet.

    ``kind`` is ``ingress``, ``egress``, ``multicast``, or the first word of any other header (``ct_next``,
    ``ct_lb_mark``, ``ct_snat``, ``clone``, ``arp``, ``icmp4``, ``tcp_reset``, ...). ``arguments`` is the text
    within its parentheses. ``datapath`` is inherited where the header names none.
    """

    kind: str
    header: str
    datapath: str = ""
    pipeline: Literal["ingress", "egress", ""] = ""
    inport: str = ""
    outport: str = ""
    arguments: str = ""
    indent: int = 0
    children: list[Node] = field(default_factory=list)


Node = Stage | Block | Line


def walk(nodes: list[Node], parent: Block | None = None) -> Iterator[tuple[Block | None, Node]]:
    """Every node, depth first in printed order, with the block that holds it."""
    for node in nodes:
        yield parent, node
        if isinstance(node, Block):
            yield from walk(node.children, node)


class Outcome(Struct):
    """How one branch ended. ``stage`` is the last stage of the branch, when there is one; ``decided`` the one that
    decided: for a verdict that is carried out later, the flow that set it."""

    verdict: Verdict
    datapath: str = ""
    pipeline: str = ""
    port: str = ""
    port_type: str = ""
    stage: Stage | None = None
    reason: str = ""  # a key: of a drop one of reason_of(), else "output", "arp", "unfinished", ...
    decided: Stage | None = None


class Trace(Struct, dict=True):
    """A whole trace. ``children`` in printed order, complete when they are read; ``text`` is the exact input."""

    text: str
    children: list[Node] = field(default_factory=list)
    flow: str = ""  # OpenFlow spelling of the packet, without "# "
    outcomes: list[Outcome] = field(default_factory=list)
    verdict: Verdict = Verdict.UNKNOWN
    errors: list[str] = field(default_factory=list)  # messages of ovn-trace (unknown datapath, ***)
    assumptions: list[str] = field(default_factory=list)  # keys of what was assumed or guessed
    # Flows that ovn-trace could not read, and why.
    skipped: list[tuple[str, str]] = field(default_factory=list)

    @cached_property
    def nodes(self) -> Sequence[tuple[Block | None, Node]]:
        """All nodes, depth first, in printed order, with the block that holds each."""
        return tuple(walk(self.children))

    def walk(self) -> Iterator[Node]:
        """All nodes, depth first, in printed order."""
        return (node for _, node in self.nodes)

    def stages(self) -> Iterator[tuple[Block | None, Stage]]:
        """Every stage in printed order with the block that holds it."""
        return ((block, node) for block, node in self.nodes if isinstance(node, Stage))

    @cached_property
    def actions(self) -> Sequence[str]:
        """The action statements of all stages, in order."""
        return [action for _, stage in self.stages() for action in stage.actions]

    @cached_property
    def passed(self) -> Sequence[tuple[Stage | None, str, bool]]:
        """Each port to which the packet is sent, with the stage, and whether it replaced a gateway port."""
        found: list[tuple[Stage | None, str, bool]] = []
        last: Stage | None = None
        for node in self.walk():
            last = node if isinstance(node, Stage) else last
            for line in node.lines if isinstance(node, Stage) else [node] if isinstance(node, Line) else []:
                if line.output:
                    found.append((last, line.output.port, False))
                elif line.kind == "comment" and (redirect := _REDIRECT.match(line.text)):
                    found.append((last, redirect[1], True))
        return found

    @property
    def outputs(self) -> list[str]:
        """Names of the final ports the packet was output to (patch ports, which lead on, left out)."""
        return [o.port for o in self.outcomes if o.verdict is Verdict.DELIVERED]


# -- Replies of a router that is pinged --


ANSWERS = frozenset({"icmp4.type = 0;", "icmp6.type = 129;"})  # echo reply (RFC 792, RFC 4443)
REQUEST_STATE = "est"
ANSWER_STATE = "est,rpl"
PASSES = 4  # through the tracker on the answer's way


def states_for_answer(trace: Trace) -> tuple[str, ...]:
    """The states that tell whether OVN's own answer arrives; empty unless rules dropped it, which they do to none
    of a known connection.

    They are those of a later request of the same ping: a router keeps the state of a packet that it answers, so a new
    one's answer stays new.
    """
    if trace.verdict is not Verdict.DROPPED:
        return ()
    passes = 0
    answered = -1
    tracked = False
    for node in trace.walk():
        if isinstance(node, Block) and node.kind.startswith("ct_"):
            # NAT of a packet that was tracked before takes no state of its own.
            passes += not tracked or node.kind.startswith(("ct_next", "ct_lb"))
            tracked = True
        elif isinstance(node, Stage):
            tracked = tracked and "ct_clear;" not in node.actions
            if answered < 0 and not ANSWERS.isdisjoint(node.actions):
                answered = passes
    refused = any(end.stage is not None and "_acl" in end.stage.name for end in trace.outcomes)
    if not refused or not 0 <= answered < passes:
        return ()
    return (REQUEST_STATE,) * answered + (ANSWER_STATE,) * PASSES


# -- Outcome of each branch and of the trace --


LEADS_ON = frozenset({"patch", "l3gateway"})  # ports with a peer: the trace goes on behind them
NEIGHBOUR_ADVERTISEMENTS = frozenset({"nd_na", "nd_na_router"})
# Blocks in which OVN makes another packet because this one cannot go on.
REFUSALS = frozenset({"tcp_reset", "sctp_abort", "reject", "icmp4", "icmp6", "icmp4_error", "icmp6_error"})
RESOLVERS = frozenset({"arp", "nd_ns"})  # the packet waits in ovn-controller until its next hop is known
_REPLY_STAGES = {"ls_in_dhcp_response": "dhcp", "ls_in_dns_response": "dns", "lr_in_nd_ra_response": "nd_ra"}
_REPLY_ACTIONS = {"arp.op = 2;": "arp", "icmp4.type = 0;": "icmp", "icmp6.type = 129;": "icmp"}
_SUMMARY_REPLIES = {  # where no table tells it
    **_REPLY_ACTIONS,
    "udp.src = 67;": "dhcp",
    "udp.src = 547;": "dhcp",
    "udp.src = 53;": "dns",
}
_REFUSED = frozenset({"reject", "ttl", "too_big", "only_ping", "no_backend"})  # the sender gets an error
_VERDICTS = ("reg8[17]", "reg8[18]", "reg0[15]")  # what a flow sets for a later one to drop or reject
_TO_CONTROLLER = regex(
    r"^(?:trigger_event|dhcp6_reply|handle_dhcpv6_reply|igmp|handle_svc_check|handle_bfd_msg|bfd)\b"
)
# After these a packet goes on in a block of its own; a text that ends with one was cut off there. What a group of
# ports does with a packet ovn-trace does not follow.
_GOES_ON = regex(r"^(?:next|ct_next|ct_lb|ct_[ds]nat|ct_commit_nat|select\(|fwd_group\()")
# What a packet ends with though no ``drop;`` is printed. A text that ends behind anything else was cut off there.
# ``sample`` ends the drops of a cluster that debugs them (NB_Global options:debug_drop_domain_id); OVN up to 20.x
# blocked a connection by ``ct_label=1/1``.
_SILENT_END = regex(
    r"^(?:commit_lb_aff\(|reject\b|log\(|sample\(|ct_commit\b.*blocked = 1|ct_commit\(.*ct_label=(?:0x)?0*1[/)])"
)
UNFINISHED = "unfinished"  # the reason of a branch that has no end in the text
UNBOUND = (
    "unbound"  # the reason of a branch that ends at a port which no node hosts; the text does not tell it
)
UNCONNECTED = "unconnected"
"""The reason of a branch that ends between a gateway router and a distributed one; the text does not tell it either."""
MISROUTED = "misrouted"
"""The reason of a branch that a route takes to a node, past the receiver's subnet; the text does not tell it either."""
NOT_IN_TEXT = (UNBOUND, UNCONNECTED, MISROUTED)
NO_PORT = "no_port"
"""The reason of a trace that began on a datapath without the packet's port, such as a router of its switch's name."""
GATEWAY_SNAT = "gateway_snat"
"""The reason of a branch behind ``ct_snat;`` alone: ovn-trace follows it no further on a gateway router."""
REMOTE = "remote"  # the reason of a branch that leaves for another zone or cluster (OVN interconnection)
NO_TABLE = "no_table"  # the reason of a drop in a summary, which has no tables
IMPOSSIBLE_STATE = "impossible_state"
"""The reason of a branch that access rules dropped while its connection was new and established at once.

``ovn-trace`` adds its default, established, to the ``ct.new`` of a packet that ``kubectl ko trace`` 1.10 to 1.13.2 asks
for. No allow rule matches such a packet, so the drop tells nothing.
"""
_MIRROR_LOST = "/* omitting output because no ta"  # 25.09 and later; the word after it is misspelt there


class _Branch(Struct):
    """A packet on its way."""

    block: Block | None = None
    stage: Stage | None = None
    ended: bool = False
    replied: str = ""  # what OVN answers with: arp, nd, icmp, dhcp, dns, nd_ra
    refused: str = ""  # the reason why this is another packet than the one that was asked about
    resolving: bool = False
    reached_controller: bool = False
    began: bool = False
    is_new: bool = False  # the connection's state, as the packet was given with it
    impossible: bool = False  # new, and established by the trace's default
    action: str = ""  # the last one outside of a table
    judges: dict[str, Stage] = field(default_factory=dict)  # register of _VERDICTS -> the stage that set it


_CT_NEW = regex(r"ct_state=(?!\S*\best\b)[a-z|+-]*\bnew\b")


def judge(trace: Trace) -> None:
    """Fill ``outcomes`` and ``verdict`` of a parsed trace."""
    first = next((node for node in trace.children if isinstance(node, Block)), None)
    if first is not None and first.kind == "ingress" and first.inport == "(unnamed)":
        trace.outcomes = [
            Outcome(Verdict.UNKNOWN, datapath=first.datapath, pipeline="ingress", reason=NO_PORT)
        ]
        trace.verdict = Verdict.UNKNOWN
        return
    judge = _Judge(trace)
    judge.walk(trace.children, _Branch(is_new=_CT_NEW.match(trace.flow) is not None), fork=None)
    trace.outcomes = judge.outcomes
    trace.verdict = whole(trace)


def whole(trace: Trace) -> Verdict:
    """One verdict from those of the branches."""
    outcomes = trace.outcomes
    if not outcomes:
        return Verdict.UNKNOWN
    found = {o.verdict for o in outcomes}
    if Verdict.UNKNOWN in found:
        found.discard(Verdict.DROPPED)  # the copies whose end is not in the text may have fared better
    if any(o.reason == IMPOSSIBLE_STATE for o in outcomes):
        return Verdict.DELIVERED if Verdict.DELIVERED in found else Verdict.UNKNOWN
    asks = trace.flow.startswith(("arp", "icmp6")) and Verdict.REPLIED in found
    if asks and not any(o.reason in _REFUSED for o in outcomes):
        return Verdict.REPLIED
    order = (Verdict.DELIVERED, Verdict.CONTROLLER, Verdict.DROPPED, Verdict.REPLIED)
    if any(o.verdict is Verdict.REPLIED and o.reason not in _REFUSED for o in outcomes):
        order = (Verdict.DELIVERED, Verdict.REPLIED, Verdict.CONTROLLER, Verdict.DROPPED)
    return next((v for v in order if v in found), Verdict.UNKNOWN)


class _Judge:
    def __init__(self, trace: Trace) -> None:
        self.outcomes: list[Outcome] = []
        self._leads_on = _leading_outputs(trace)
        self._trace = trace
        self._last: Node | None = None  # where the text ends: a table, or a header without any
        for node in trace.walk():
            self._last = self._last if isinstance(node, Line) else node

    def walk(self, nodes: list[Node], branch: _Branch, fork: Block | None) -> None:
        """Follow ``nodes`` in order; ``fork`` is the block whose indented children they are, if any."""
        at_start = replace(branch)
        for node in nodes:
            if isinstance(node, Stage):
                branch.stage = node
                branch.began = True
                self._stage(node, branch)
            elif isinstance(node, Line):
                self._line(node, branch)
            else:
                if fork is not None and self._is_new_fork(branch, node, fork):
                    self._close(branch)
                    branch = replace(at_start, ended=False, began=False)
                self._block(node, branch)
        self._close(branch)

    def _is_new_fork(self, branch: _Branch, node: Block, fork: Block) -> bool:
        if not branch.began:
            return False
        if fork.kind == "multicast":
            previous = branch.block
            same = node.kind == "egress" and node.datapath == fork.datapath
            return same and (branch.ended or previous is None or previous.pipeline == "egress")
        # What was made instead of the packet (an ARP request, an ICMP error) goes on to its own end.
        return branch.ended and node.kind != "ingress" and not (branch.resolving or branch.refused)

    def _block(self, block: Block, branch: _Branch) -> None:
        if block.kind in NEIGHBOUR_ADVERTISEMENTS:
            branch.replied = "nd"
        elif block.kind in REFUSALS and not branch.refused:
            self._refuse(branch, block)
        elif block.kind in RESOLVERS and not branch.resolving:
            branch.resolving = True
            self._end(branch, Verdict.CONTROLLER, "resolve")
        if block.kind == "multicast":
            # Each child is a packet of its own; the group itself is no end.
            branch.ended = True
            copy = replace(branch, ended=False, began=False, block=block)
            self.walk(block.children, copy, fork=block)
            return
        if block.kind.startswith("ct_lb") and "default" in block.arguments:
            branch.impossible = branch.is_new
        elif block.kind == "ct_next":
            branch.is_new = branch.impossible = False
        branch.ended = False
        branch.began = True
        branch.block = block
        self._follow(block.children, branch)
        if block.kind == "clone" and any(isinstance(child, Block) for child in block.children):
            branch.ended = True  # the copy: it went on in those

    def _follow(self, nodes: list[Node], branch: _Branch) -> None:
        """The nodes within a block: stages go on with the branch, indented blocks are forks of it."""
        run: list[Block] = []
        for node in nodes:
            if isinstance(node, Stage):
                self._fork(run, branch)
                run = []
                branch.stage = node
                self._stage(node, branch)
            elif isinstance(node, Line):
                self._line(node, branch)
            else:
                run.append(node)
        self._fork(run, branch)

    def _fork(self, run: list[Block], branch: _Branch) -> None:
        if run:
            copy = replace(branch, ended=False, began=False)
            self.walk(list(run), copy, fork=branch.block)
            stage = branch.stage
            went_on = stage is not None and any(map(_GOES_ON.match, stage.actions[-1:]))
            branch.ended = branch.ended or went_on or run[-1].kind in REFUSALS
            # A packet whose next hop is not known is of no use to anybody, wherever else it goes.
            branch.resolving = branch.resolving or run[0].kind in RESOLVERS

    def _refuse(self, branch: _Branch, block: Block) -> None:
        """End the packet, for which OVN sends an error to its sender."""
        branch.refused = self._end(branch, Verdict.DROPPED, sent=f"{block.kind} {{")

    def _stage(self, stage: Stage, branch: _Branch) -> None:
        branch.ended = False
        if stage.no_match:
            self._end(branch, Verdict.DROPPED)
            return
        actions = stage.actions
        if stage.name in _REPLY_STAGES and "output;" in actions:
            branch.replied = _REPLY_STAGES[stage.name]
        for action in actions:
            branch.replied = _REPLY_ACTIONS.get(action, branch.replied)
            if action.startswith(_VERDICTS) and not action.endswith("= 0;"):
                branch.judges = {**branch.judges, action.partition(" ")[0]: stage}
        for line in stage.lines:
            self._line(line, branch)

    def _line(self, line: Line, branch: _Branch) -> None:
        if line.output is not None:
            if id(line) in self._leads_on:
                branch.ended = True  # here; the peer's ingress goes on with it
            elif line.output.type == "patch" and branch.stage is self._last:
                self._end(branch, Verdict.UNKNOWN, UNFINISHED)  # it has a peer, too
            else:
                self._output(line, branch)
        elif line.kind == "comment" and line.text.startswith(_MIRROR_LOST):
            branch.ended = True  # a mirror's copy, not the packet
        elif line.kind == "comment" and line.text.startswith("/* omitting output"):
            self._end(branch, Verdict.DROPPED, "loopback")
        elif line.kind == "action":
            branch.action = line.text
            if branch.stage is None:
                branch.replied = _SUMMARY_REPLIES.get(line.text, branch.replied)
            if line.text == "drop;":
                self._end(branch, Verdict.DROPPED)
            elif line.text == "ct_clear;":
                branch.is_new = branch.impossible = False
            elif _TO_CONTROLLER.match(line.text):
                branch.reached_controller = True

    def _output(self, line: Line, branch: _Branch) -> None:
        assert line.output is not None
        if branch.resolving:
            branch.ended = True
            return
        port = line.output.port
        kind = line.output.type
        if branch.refused:
            self._end(branch, Verdict.REPLIED, branch.refused, port, kind)
        elif branch.replied:
            self._end(branch, Verdict.REPLIED, branch.replied, port, kind)
        elif kind == "remote":
            self._end(branch, Verdict.UNKNOWN, REMOTE, port, kind)
        else:
            self._end(branch, Verdict.DELIVERED, "output", port, kind)

    def _close(self, branch: _Branch) -> None:
        """The branch's text is over: what does it mean when nothing was said?"""
        if branch.ended or not branch.began:
            return
        stage = branch.stage
        if (stage.actions[-1:] if stage is not None else [branch.action]) == ["ct_snat;"]:
            self._end(branch, Verdict.UNKNOWN, GATEWAY_SNAT)
            return
        if stage is None and branch.action and not _GOES_ON.match(branch.action):
            self._end(branch, Verdict.DROPPED, NO_TABLE)
        if not branch.ended and branch.block is self._last is not None:
            self._end(branch, Verdict.UNKNOWN, UNFINISHED)
        if stage is None or branch.ended or branch.resolving or branch.refused:
            return
        if branch.reached_controller:
            events = any('"empty_lb_backends"' in action for action in stage.actions)
            self._end(branch, Verdict.CONTROLLER, "no_backend" if events else "controller")
        elif is_acl_drop(stage, self._trace):
            self._end(branch, Verdict.DROPPED)
        elif stage is self._last and not any(_SILENT_END.match(action) for action in stage.actions[-1:]):
            self._end(branch, Verdict.UNKNOWN, UNFINISHED)
        elif stage.actions and stage.actions[-1] == "output;":
            self._end(branch, Verdict.DROPPED, "no_output")
        elif not stage.actions or not any(_GOES_ON.match(a) for a in stage.actions):
            self._end(branch, Verdict.DROPPED)
        else:
            self._end(branch, Verdict.UNKNOWN, UNFINISHED)

    def _end(
        self,
        branch: _Branch,
        verdict: Verdict,
        reason: str = "",
        port: str = "",
        kind: str = "",
        sent: str = "",
    ) -> str:
        """Add how the branch ended, and return its reason: of a drop that of the flow that decided."""
        branch.ended = True
        block = branch.block
        stage = branch.stage
        decided = stage
        if stage is not None and verdict is Verdict.DROPPED and not reason:
            judges = (judge for register, judge in branch.judges.items() if f"{register} == 1" in stage.match)
            decided = next(judges, stage)
            reason = reason_of(decided.name, decided.match, " ".join([*decided.actions, sent]))
        if verdict is Verdict.DROPPED and branch.impossible and stage is not None and "_acl" in stage.name:
            verdict = Verdict.UNKNOWN
            reason = IMPOSSIBLE_STATE
        elif verdict is Verdict.DROPPED and stage is None:
            reason = NO_TABLE
            port = block.outport if block else ""
        datapath, pipeline = (block.datapath, block.pipeline) if block else ("", "")
        self.outcomes.append(Outcome(verdict, datapath, pipeline, port, kind, stage, reason, decided))
        return reason


def _leading_outputs(trace: Trace) -> set[int]:
    """``id`` of each output to a port with a peer, where the packet goes on: the next block is the peer's ingress."""
    found: set[int] = set()
    last: Line | None = None
    for node in trace.walk():
        lines = node.lines if isinstance(node, Stage) else [node] if isinstance(node, Line) else []
        for line in lines:
            if line.output is not None:
                last = line if line.output.type in LEADS_ON else None
        if isinstance(node, Block):
            if last is not None and node.kind == "ingress":
                found.add(id(last))
            last = None
    return found


def is_acl_drop(stage: Stage, trace: Trace) -> bool:
    """An ACL's drop without a ``drop;``: the verdict bit reg8[17] of 24.03 and later, or a logged drop before."""
    if "acl" not in stage.name:
        return False
    if stage.name.endswith("_action"):  # without a verdict, only the default drop ends there
        # The last that the stage clears is the tier, where ACLs have some.
        tier = any("reg8[30..31]" in text for _, one in trace.stages() for text in (one.match, *one.actions))
        ends = stage.actions[-1:] == ["reg8[30..31] = 0;" if tier else "reg8[18] = 0;"]
        return "reg8[17] == 1" in stage.match or (stage.match == "1" and ends)
    return any(a.startswith("log(") and "verdict=drop" in a for a in stage.actions)


# -- Why a logical flow loses a packet: one ordered table, for traces, counters and simulated packets alike --
# Facts: ovn-northd(8), which stages drop and for what; the matches are those of northd.c 22.03 to 26.09.

_ANSWERED = r"\b(icmp[46]|tcp_reset|sctp_abort) *\{"  # the sender gets another packet
# Key, stage, how the match begins, and what the actions have; the first row that fits decides.
_ROWS = (
    ("no_backend", "ls_in_lb|lr_in_dnat", "", ""),
    ("reject", ".*_acl.*", "", r"\breject\b|reg8\[18\] = 1"),
    # Before OVN 23.06 the default for a switch with stateful ACLs has a match.
    ("acl_default", ".*_acl.*", r"(1|ip && (!ct\.est|ct\.est && ct_(mark|label)\.blocked == 1))$", ""),
    ("acl", ".*_acl.*", "", ""),
    ("vlan_tag", ".*_port_sec.*", r"vlan\.present", ""),
    ("multicast_source", ".*_port_sec.*", r"eth\.src\[40\]", ""),
    ("port_disabled", ".*_port_sec.*", r'(in|out)port == "[^"]*"$', r"^drop;|reg0\[15\] = 1;"),
    ("port_security", ".*_port_sec.*", "", ""),
    ("invalid_frame", "lr_in_admission", r"vlan\.present", ""),
    ("other_mac", "lr_in_admission", "1?$", ""),
    ("next_hop", ".*", "", r"\b(arp|nd_ns) *\{"),
    ("too_big", ".*", "", r"\bicmp[46]_error *\{"),
    ("ttl", "lr_in_ip_input", r".*ip\.ttl == \{0, 1\}", _ANSWERED),
    ("only_ping", ".*", "", _ANSWERED),
    ("neighbour", "lr_in_ip_input", r"arp \|\| nd", ""),
    ("broadcast", "lr_in_ip_input", r"eth\.bcast", ""),
    ("multicast", "lr_in_ip_input", r"ip4\.mcast|ip6\.mcast_rsvd", ""),
    ("ttl_silent", "lr_in_ip_input", r"ip\.ttl == \{0, 1\}", ""),
    ("invalid_address", "lr_in_ip_input", r"ip4\.src_mcast", ""),
    ("router_itself", "lr_in_ip_input", r"ip[46]\.dst == \{", ""),
    ("own_source", "lr_in_ip_input", r"ip[46]\.src == ", ""),
    ("nd_rs", "lr_in_ip_routing", "nd_rs", ""),
    ("no_route", "lr_in_ip_routing.*", "1?$", ""),
    ("route", "lr_in_ip_routing.*", "", ""),
    ("policy", "lr_in_policy.*", "", ""),
    ("next_hop", "lr_in_arp_resolve", "1?$", ""),
    ("not_translated", "lr_in_arp_resolve", "", ""),
    ("affinity", ".*_lb_aff_learn", "", ""),
    ("no_member", "ls_in_l2_lkup", r"ip4\.mcast", ""),
    ("receiver_disabled", "ls_in_l2_lkup", r"eth\.dst == ", ""),
    ("unknown_mac", "ls_in_l2_(lkup|unknown)", "", ""),
    ("implicit", ".*", "1?$", ""),
    ("explicit", ".*", "", ""),
)


@lru_cache(maxsize=4096)
def reason_of(stage: str, match: str, actions: str = "") -> str:
    """Return the key of why a flow of ``stage`` loses a packet; an empty ``match`` stands for no flow at all.

    Of a flow that only carries out a verdict (``ls_in_acl_action``), ask for the flow that set the verdict.
    """
    text = match.lstrip("(")
    return next(
        key
        for key, stages, begins, does in _ROWS
        if re.fullmatch(stages, stage) and re.match(begins, text) and re.search(does, actions)
    )
