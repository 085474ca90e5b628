"""The trace of a packet through logical pipelines: what ``ovn-trace`` prints, as a tree.

Both the parser of ovn-trace's output and the simulator make this model. It does not have the path of a mirror's copy.
"""

from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property
from typing import Literal

from msgspec import Struct, field

from ko_tui.ovn.layout.register_layout import RegisterLayout, register_layout
from ko_tui.ovn.reason import Reason
from ko_tui.ovn.verdict import Verdict
from ko_tui.ovn.versions import DEFAULT, OvnVersion
from ko_tui.util.regex import regex

UNNUMBERED = -1  # the table of a pasted stage without its number
_REDIRECT = regex(r'/\* Replacing type "chassisredirect" outport "([^"]+)"')


class Output(Struct):
    """``/* output to "port", type "patch" */``: where a branch left a datapath."""

    port: str
    type: str = ""  # Port_Binding.type: "", patch, localnet, l3gateway, chassisredirect, vtep, ...


class TraceLine(Struct):
    """A line that is not a stage or a header: an action, a comment, an error or OpenFlow.

    ``text`` is stripped. Kinds: ``action`` ends with ``;``; ``comment`` is ``/* ... */``;
    ``error`` starts with ``***``; ``log`` is ovn-trace's ``LOG:`` line; ``openflow`` is printed by --ovs;
    ``flow`` is the ``# ...`` first line; ``other`` is not understood and is shown raw with a mark.
    """

    kind: Literal["action", "comment", "error", "log", "openflow", "flow", "other"]
    text: str
    output: Output | None = None  # set if the line names the port that the packet went to


class Stage(Struct):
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
    lines: list[TraceLine] = field(default_factory=list)
    version: OvnVersion = DEFAULT

    @property
    def layout(self) -> RegisterLayout:
        """Where the release of this flow has its registers."""
        return register_layout(self.version)

    @property
    def number(self) -> str:
        """The table number for display; "-" if it is unknown."""
        return "-" if self.table == UNNUMBERED else str(self.table)

    @property
    def actions(self) -> list[str]:
        """The action statements in order, as text (``reg0[0] = 1;``)."""
        return [line.text for line in self.lines if line.kind == "action"]

    @property
    def mirror_port(self) -> str | None:
        """The port that gets a copy of the packet, if this stage has a mirror."""
        return next(
            (line.text[7:].strip('");') for line in self.lines if line.text.startswith("mirror(")), None
        )


# Each use of conntrack whose result OVN needs; and a choice, for which a packet is hashed once (OVN, lib/actions.c).
_RECIRCULATES = regex(r"\bct_(?:next|lb\w*|[sd]nat(?:_in_czone)?|commit_nat|commit_to_zone)\b")
_CHOOSES = regex(r"\bselect\(|\bct_lb\w*\(backends=(?!.*hash_fields)")


def recirculations(stages: Iterable[Stage]) -> int:
    """Return how often Open vSwitch recirculates a packet that passes these stages on one node."""
    texts = (line.text for stage in stages for line in stage.lines if line.kind == "action")
    actions = [text for text in texts if "ct_" in text or "select(" in text]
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
    children: list[TraceNode] = field(default_factory=list)


TraceNode = Stage | Block | TraceLine


def lines_of(node: TraceNode) -> Sequence[TraceLine]:
    """Return the lines of a stage, a line by itself, or none for a block."""
    if isinstance(node, Stage):
        return node.lines
    return [node] if isinstance(node, TraceLine) else []


def walk(nodes: list[TraceNode], parent: Block | None = None) -> Iterator[tuple[Block | None, TraceNode]]:
    """Yield every node, depth first in printed order, with the block that holds it."""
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
    reason: Reason = Reason.NONE
    decided: Stage | None = None


class Trace(Struct, dict=True):
    """A whole trace. ``children`` in printed order, complete when they are read; ``text`` is the exact input."""

    text: str
    children: list[TraceNode] = field(default_factory=list)
    flow: str = ""  # OpenFlow spelling of the packet, without "# "
    outcomes: list[Outcome] = field(default_factory=list)
    verdict: Verdict = Verdict.UNKNOWN
    errors: list[str] = field(default_factory=list)  # messages of ovn-trace (unknown datapath, ***)
    # Flows that ovn-trace could not read, and why.
    skipped: list[tuple[str, str]] = field(default_factory=list)
    uses_bindings: bool = False  # each stage was evaluated on its node, which ovn-trace does not do
    models_nodes: bool = (
        False  # unlike in ovn-trace, a patch port clears ct_state, and egress keeps the flags
    )

    @property
    def tool_is_too_old(self) -> bool:
        """Whether ovn-trace lacks tables or fields of the actions that ovn-northd wrote. Its path is then wrong."""
        errors = (error for text, error in self.skipped if text.endswith(";"))
        return any(
            "cannot advance beyond table" in error or "expecting field name" in error for error in errors
        )

    @cached_property
    def nodes(self) -> Sequence[tuple[Block | None, TraceNode]]:
        """All nodes, depth first, in printed order, with the block that holds each."""
        return tuple(walk(self.children))

    def walk(self) -> Iterator[TraceNode]:
        """Yield all nodes, depth first, in printed order."""
        return (node for _, node in self.nodes)

    def stages(self) -> Iterator[tuple[Block | None, Stage]]:
        """Yield every stage in printed order, with the block that holds it."""
        return ((block, node) for block, node in self.nodes if isinstance(node, Stage))

    @cached_property
    def actions(self) -> Sequence[str]:
        """The action statements of all stages, in order."""
        return [line.text for _, stage in self.stages() for line in stage.lines if line.kind == "action"]

    @cached_property
    def passed(self) -> Sequence[tuple[Stage | None, str, bool]]:
        """Each port to which the packet is sent, with the stage, and whether it replaced a gateway port."""
        ports: list[tuple[Stage | None, str, bool]] = []
        stage: Stage | None = None
        for node in self.walk():
            if isinstance(node, Stage):
                stage = node
            for line in lines_of(node):
                if line.output:
                    ports.append((stage, line.output.port, False))
                elif line.kind == "comment" and (redirect := _REDIRECT.match(line.text)):
                    ports.append((stage, redirect[1], True))
        return ports

    @property
    def outputs(self) -> list[str]:
        """Names of the final ports the packet was output to (without patch ports)."""
        return [outcome.port for outcome in self.outcomes if outcome.verdict is Verdict.DELIVERED]


ANSWERS = frozenset({"icmp4.type = 0;", "icmp6.type = 129;"})  # echo reply (RFC 792, RFC 4443)
REQUEST_STATE = "est"
ANSWER_STATE = "est,rpl"
PASSES = 4  # through conntrack on the return path


def states_for_answer(trace: Trace) -> tuple[str, ...]:
    """Return the conntrack states with which to trace a ping to a router again; () unless an ACL dropped the reply.

    A router keeps the state of a packet that it replies to, so its reply to a new connection looks new too, and ACLs
    drop it in the trace only. The states are those of a later request of the same ping.
    """
    dropped_by_acl = any(
        outcome.stage is not None and "_acl" in outcome.stage.name for outcome in trace.outcomes
    )
    if trace.verdict is not Verdict.DROPPED or not dropped_by_acl:
        return ()
    before_reply, total = _conntrack_passes(trace)
    if before_reply is None or before_reply >= total:
        return ()
    return (REQUEST_STATE,) * before_reply + (ANSWER_STATE,) * PASSES


def _conntrack_passes(trace: Trace) -> tuple[int | None, int]:
    """Return the number of passes through conntrack before OVN makes an echo reply (None: never), and in all."""
    passes = 0
    before_reply = None
    is_tracked = False
    for node in trace.walk():
        if isinstance(node, Block) and node.kind.startswith("ct_"):
            # NAT of a packet that is tracked already does not use another state.
            passes += not is_tracked or node.kind.startswith(("ct_next", "ct_lb"))
            is_tracked = True
        elif isinstance(node, Stage):
            is_tracked = is_tracked and "ct_clear;" not in node.actions
            if before_reply is None and not ANSWERS.isdisjoint(node.actions):
                before_reply = passes
    return before_reply, passes


NO_LOCAL_BACKEND = "/* No backend on this node. */"  # only the simulator prints it
