"""Follow the branches of a parsed trace, and decide how each one ends."""

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.ovn.layout.register_layout import register_layout
from ko_tui.ovn.output.drop_reasons import reason_of
from ko_tui.ovn.output.trace_model import (
    NO_LOCAL_BACKEND,
    Block,
    Outcome,
    Stage,
    Trace,
    TraceLine,
    TraceNode,
    lines_of,
)
from ko_tui.ovn.reason import Reason
from ko_tui.ovn.verdict import Verdict
from ko_tui.util.regex import regex

PEERED_PORT_TYPES = frozenset({"patch", "l3gateway"})  # ports with a peer: the trace continues at the peer
NEIGHBOUR_ADVERTISEMENTS = frozenset({"nd_na", "nd_na_router"})
# Blocks in which OVN makes another packet because this one cannot be forwarded.
REFUSALS = frozenset({"tcp_reset", "sctp_abort", "reject", "icmp4", "icmp6", "icmp4_error", "icmp6_error"})
RESOLVERS = frozenset({"arp", "nd_ns"})  # the packet waits in ovn-controller until its next hop is known
_REPLY_STAGES = {
    "ls_in_dhcp_response": Reason.DHCP,
    "ls_in_dns_response": Reason.DNS,
    "lr_in_nd_ra_response": Reason.ND_RA,
}
_REPLY_ACTIONS = {"arp.op = 2;": Reason.ARP, "icmp4.type = 0;": Reason.ICMP, "icmp6.type = 129;": Reason.ICMP}
_SUMMARY_REPLIES = {  # for a summary, which has no table names
    **_REPLY_ACTIONS,
    "udp.src = 67;": Reason.DHCP,
    "udp.src = 547;": Reason.DHCP,
    "udp.src = 53;": Reason.DNS,
}
# The sender gets an error.
_ERROR_REPLIES = frozenset({Reason.REJECT, Reason.TTL, Reason.TOO_BIG, Reason.ONLY_PING, Reason.NO_BACKEND})
_TO_CONTROLLER = regex(
    r"^(?:trigger_event|dhcp6_reply|handle_dhcpv6_reply|igmp|handle_svc_check|handle_bfd_msg|bfd)\b"
)
# After these actions a packet continues in another block, so a text that ends with one was cut off.
# ovn-trace does not follow a packet into a forwarding group.
_CONTINUES = regex(r"^(?:next|ct_next|ct_lb|ct_[ds]nat|ct_commit_nat|select\(|fwd_group\()")
# Actions that end a packet without a ``drop;``. A text that ends after any other action was cut off.
# ``sample`` ends the drops of a cluster that debugs them (NB_Global options:debug_drop_domain_id); OVN up to 20.x
# blocked a connection by ``ct_label=1/1``.
_SILENT_END = regex(
    r"^(?:commit_lb_aff\(|reject\b|log\(|sample\(|ct_commit\b.*blocked = 1|ct_commit\(.*ct_label=(?:0x)?0*1[/)])"
)
_MIRROR_OMITTED = "/* omitting output because no ta"  # 25.09 and later; the word after it is misspelt there


class _Branch(Struct):
    """The state of one copy of the packet, while its part of the trace is read."""

    block: Block | None = None
    stage: Stage | None = None
    ended: bool = False
    replied: Reason = Reason.NONE  # the kind of reply that OVN made
    refused: Reason = Reason.NONE  # why OVN replaced the traced packet with an error
    resolving: bool = False
    reached_controller: bool = False
    began: bool = False
    is_new: bool = False  # the connection's state, as the packet was given with it
    impossible: bool = False  # new, and established by the trace's default
    action: str = ""  # the last one outside of a table
    verdict_setters: dict[str, Stage] = field(
        default_factory=dict
    )  # bit of RegisterLayout.drop_bits -> the stage that set it


_CT_NEW = regex(r"ct_state=(?!\S*\best\b)[a-z|+-]*\bnew\b")


def judge(trace: Trace) -> None:
    """Set ``outcomes`` and ``verdict`` of a parsed trace."""
    first = next((node for node in trace.children if isinstance(node, Block)), None)
    if first is not None and first.kind == "ingress" and first.inport == "(unnamed)":
        trace.outcomes = [
            Outcome(Verdict.UNKNOWN, datapath=first.datapath, pipeline="ingress", reason=Reason.NO_PORT)
        ]
        trace.verdict = Verdict.UNKNOWN
        return
    judge = _Judge(trace)
    judge.walk(trace.children, _Branch(is_new=_CT_NEW.match(trace.flow) is not None), fork=None)
    trace.outcomes = judge.outcomes
    trace.verdict = overall_verdict(trace)


def overall_verdict(trace: Trace) -> Verdict:
    """Return one verdict for a trace from those of its branches."""
    verdicts = {outcome.verdict for outcome in trace.outcomes}
    if Verdict.UNKNOWN in verdicts:
        verdicts.discard(Verdict.DROPPED)  # A copy whose end is not in the text may have been delivered.
    return next((verdict for verdict in _precedence(trace) if verdict in verdicts), Verdict.UNKNOWN)


def _precedence(trace: Trace) -> tuple[Verdict, ...]:
    """Return the verdicts that can stand for the whole trace, the strongest first."""
    reasons = {outcome.reason for outcome in trace.outcomes}
    if Reason.IMPOSSIBLE_STATE in reasons:
        return (Verdict.DELIVERED,)
    replies = {outcome.reason for outcome in trace.outcomes if outcome.verdict is Verdict.REPLIED}
    if replies and trace.flow.startswith(("arp", "icmp6")) and reasons.isdisjoint(_ERROR_REPLIES):
        return (Verdict.REPLIED,)
    if replies - _ERROR_REPLIES:
        return (Verdict.DELIVERED, Verdict.REPLIED, Verdict.CONTROLLER, Verdict.DROPPED)
    return (Verdict.DELIVERED, Verdict.CONTROLLER, Verdict.DROPPED, Verdict.REPLIED)


class _Judge:
    def __init__(self, trace: Trace) -> None:
        self.outcomes: list[Outcome] = []
        self._continued_outputs = _find_continued_outputs(trace)
        self._trace = trace
        self._last: TraceNode | None = None  # where the text ends: a table, or a header without any
        for node in trace.walk():
            self._last = self._last if isinstance(node, TraceLine) else node

    def walk(self, nodes: list[TraceNode], branch: _Branch, fork: Block | None) -> None:
        """Follow ``nodes`` in order; ``fork`` is the block whose indented children they are, if any."""
        at_start = replace(branch)
        for node in nodes:
            if isinstance(node, Stage):
                branch.stage = node
                branch.began = True
                self._stage(node, branch)
            elif isinstance(node, TraceLine):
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
        # A generated packet, such as an ARP request or an ICMP error, continues to its own end.
        return branch.ended and node.kind != "ingress" and not (branch.resolving or branch.refused)

    def _block(self, block: Block, branch: _Branch) -> None:
        self._note_generated_packet(block, branch)
        if block.kind == "multicast":
            # Each child is a packet of its own; the group itself has no outcome.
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
            branch.ended = True  # The copy has continued in these blocks.

    def _note_generated_packet(self, block: Block, branch: _Branch) -> None:
        """Update a branch for a block in which OVN generates another packet."""
        if block.kind in NEIGHBOUR_ADVERTISEMENTS:
            branch.replied = Reason.ND
        elif block.kind in REFUSALS and not branch.refused:
            branch.refused = self._end(branch, Verdict.DROPPED, sent=f"{block.kind} {{")
        elif block.kind in RESOLVERS and not branch.resolving:
            branch.resolving = True
            self._end(branch, Verdict.CONTROLLER, Reason.RESOLVE)

    def _follow(self, nodes: list[TraceNode], branch: _Branch) -> None:
        """Follow the nodes within a block. Stages continue the branch, and indented blocks fork it."""
        run: list[Block] = []
        for node in nodes:
            if isinstance(node, Stage):
                self._fork(run, branch)
                run = []
                branch.stage = node
                self._stage(node, branch)
            elif isinstance(node, TraceLine):
                self._line(node, branch)
            else:
                run.append(node)
        self._fork(run, branch)

    def _fork(self, run: list[Block], branch: _Branch) -> None:
        if run:
            copy = replace(branch, ended=False, began=False)
            self.walk(list(run), copy, fork=branch.block)
            stage = branch.stage
            continued = stage is not None and any(map(_CONTINUES.match, stage.actions[-1:]))
            branch.ended = branch.ended or continued or run[-1].kind in REFUSALS
            # While its next hop is unresolved, no other output of the packet counts as a delivery.
            branch.resolving = branch.resolving or run[0].kind in RESOLVERS

    def _stage(self, stage: Stage, branch: _Branch) -> None:
        branch.ended = False
        if stage.no_match:
            self._end(branch, Verdict.DROPPED)
            return
        if stage.name in _REPLY_STAGES and "output;" in stage.actions:
            branch.replied = _REPLY_STAGES[stage.name]
        bits = register_layout(stage.version).drop_bits
        for line in stage.lines:  # most stages have only actions that cannot change how a branch ends
            text = line.text
            if line.kind != "action" or not text.startswith(("next;", "reg")) or _sets_verdict(text, bits):
                self._lines_of(stage, branch, bits)
                break

    def _lines_of(self, stage: Stage, branch: _Branch, bits: tuple[str, ...]) -> None:
        for action in stage.actions:
            branch.replied = _REPLY_ACTIONS.get(action, branch.replied)
            if _sets_verdict(action, bits):
                branch.verdict_setters = {**branch.verdict_setters, action.partition(" ")[0]: stage}
        for line in stage.lines:
            self._line(line, branch)

    def _line(self, line: TraceLine, branch: _Branch) -> None:
        if line.output is not None:
            if id(line) in self._continued_outputs or line.output.type == "mirror":
                branch.ended = (
                    True  # The ingress pipeline of the peer port continues it, or it is only a copy.
                )
            elif line.output.type == "patch" and branch.stage is self._last:
                # It has a peer, so the text was cut off.
                self._end(branch, Verdict.UNKNOWN, Reason.UNFINISHED)
            else:
                self._output(line, branch)
        elif line.kind == "action":
            self._action(line.text, branch)
        elif line.text == NO_LOCAL_BACKEND:
            self._end(branch, Verdict.DROPPED, Reason.NO_LOCAL_BACKEND)
        elif line.text.startswith(_MIRROR_OMITTED) and line.kind == "comment":
            branch.ended = True  # This is a mirror's copy, not the packet.
        elif line.text.startswith("/* omitting output") and line.kind == "comment":
            self._end(branch, Verdict.DROPPED, Reason.LOOPBACK)

    def _action(self, action: str, branch: _Branch) -> None:
        branch.action = action
        if branch.stage is None:
            branch.replied = _SUMMARY_REPLIES.get(action, branch.replied)
        if action == "drop;":
            self._end(branch, Verdict.DROPPED)
        elif action == "ct_clear;":
            branch.is_new = branch.impossible = False
        elif _TO_CONTROLLER.match(action):
            branch.reached_controller = True

    def _output(self, line: TraceLine, branch: _Branch) -> None:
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
            self._end(branch, Verdict.UNKNOWN, Reason.REMOTE, port, kind)
        else:
            self._end(branch, Verdict.DELIVERED, Reason.OUTPUT, port, kind)

    def _close(self, branch: _Branch) -> None:
        """End a branch whose text stops without an output or a drop."""
        if branch.began and not branch.ended and (ending := self._implicit_ending(branch)):
            self._end(branch, *ending)

    def _implicit_ending(self, branch: _Branch) -> tuple[Verdict, Reason] | None:
        stage = branch.stage
        last_actions = [branch.action] if stage is None else stage.actions[-1:]
        if last_actions == ["ct_snat;"]:
            return Verdict.UNKNOWN, Reason.GATEWAY_SNAT
        if stage is None and branch.action and not _CONTINUES.match(branch.action):
            return Verdict.DROPPED, Reason.NO_TABLE
        if branch.block is self._last is not None:
            return Verdict.UNKNOWN, Reason.UNFINISHED
        if stage is None or branch.resolving or branch.refused:
            return None
        return _controller_ending(stage) if branch.reached_controller else self._ending_in(stage)

    def _ending_in(self, stage: Stage) -> tuple[Verdict, Reason]:
        """Return how a branch ends in its last stage. A plain drop has no reason yet: the flow decides it."""
        last_action = stage.actions[-1] if stage.actions else ""
        if is_acl_drop(stage, self._trace):
            return Verdict.DROPPED, Reason.NONE
        if stage is self._last and not _SILENT_END.match(last_action):
            return Verdict.UNKNOWN, Reason.UNFINISHED
        if last_action == "output;":
            return Verdict.DROPPED, Reason.NO_OUTPUT
        if any(map(_CONTINUES.match, stage.actions)):
            return Verdict.UNKNOWN, Reason.UNFINISHED
        return Verdict.DROPPED, Reason.NONE

    def _end(
        self,
        branch: _Branch,
        verdict: Verdict,
        reason: Reason = Reason.NONE,
        port: str = "",
        port_type: str = "",
        sent: str = "",
    ) -> Reason:
        """Record how a branch ended, and return the reason. ``sent`` is the action that replaced the packet."""
        branch.ended = True
        outcome = Outcome(
            verdict, port=port, port_type=port_type, stage=branch.stage, reason=reason, decided=branch.stage
        )
        if branch.block is not None:
            outcome.datapath = branch.block.datapath
            outcome.pipeline = branch.block.pipeline
        if verdict is Verdict.DROPPED:
            _complete_drop(outcome, branch, sent)
        self.outcomes.append(outcome)
        return outcome.reason


def _sets_verdict(action: str, bits: tuple[str, ...]) -> bool:
    return action.startswith(bits) and not action.endswith("= 0;")


def _controller_ending(stage: Stage) -> tuple[Verdict, Reason]:
    has_no_backend = any('"empty_lb_backends"' in action for action in stage.actions)
    return Verdict.CONTROLLER, Reason.NO_BACKEND if has_no_backend else Reason.CONTROLLER


def _complete_drop(outcome: Outcome, branch: _Branch, sent: str) -> None:
    """Set the reason of a drop, and the stage that decided it."""
    stage = branch.stage
    if stage is None:
        outcome.reason = Reason.NO_TABLE
        outcome.port = branch.block.outport if branch.block else ""
        return
    if not outcome.reason:
        setters = (setter for bit, setter in branch.verdict_setters.items() if f"{bit} == 1" in stage.match)
        outcome.decided = decided = next(setters, stage)
        outcome.reason = reason_of(
            decided.name, decided.match, " ".join([*decided.actions, sent]), stage.version
        )
    if branch.impossible and "_acl" in stage.name:
        outcome.verdict = Verdict.UNKNOWN
        outcome.reason = Reason.IMPOSSIBLE_STATE


def _find_continued_outputs(trace: Trace) -> set[int]:
    """Return the ``id`` of each output line that is followed by the ingress pipeline of the port's peer."""
    outputs: set[int] = set()
    last: TraceLine | None = None
    for node in trace.walk():
        for line in lines_of(node):
            if line.output is not None:
                last = line if line.output.type in PEERED_PORT_TYPES else None
        if isinstance(node, Block):
            if last is not None and node.kind == "ingress":
                outputs.add(id(last))
            last = None
    return outputs


def is_acl_drop(stage: Stage, trace: Trace) -> bool:
    """Return whether an ACL drops without a ``drop;``: by a bit since OVN 24.03, or with a log before that."""
    if "acl" not in stage.name:
        return False
    if stage.name.endswith("_action"):  # without a verdict, only the default drop ends there
        layout = stage.layout
        # The stage clears the tier last, if the ACLs have tiers.
        texts = (text for _, other in trace.stages() for text in (other.match, *other.actions))
        last = layout.acl_tier if any(layout.acl_tier in text for text in texts) else layout.acl_reject
        ends = stage.actions[-1:] == [f"{last} = 0;"]
        return f"{layout.acl_drop} == 1" in stage.match or (stage.match == "1" and ends)
    return any(action.startswith("log(") and "verdict=drop" in action for action in stage.actions)
