"""The trace of a packet through the OpenFlow tables of the nodes."""

from collections.abc import Sequence
from typing import Literal

from msgspec import Struct, field

from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.paths.faults import Composed
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.versions import OvnVersion
lazy from ko_tui.backend.model.facts.switch_ports import SwitchPort
lazy from ko_tui.ovn.output.ofproto_trace import OfRule
lazy from ko_tui.ovn.output.sent_packets import SentPacket

Fit = Literal["same", "quiet", "other-flow", "follows", "parts", ""]
"""How a lookup compares with the logical trace.

The values are part of the JSON output.

- ``same``: the same flow matches.
- ``quiet``: the flow only continues to the next table. ovn-trace does not print such stages.
- ``other-flow``: a different flow of the same stage matches.
- ``follows``: the lookup differs, but only because of an earlier, harmless difference.
- ``parts``: the two paths diverge here.
- "": the lookup was not compared.
"""

PassEnd = Literal["delivered", "tunnel", "controller", "dropped", "chosen", "unfinished", "unknown"]
"""How a pass ends. The values are part of the JSON output.

- ``delivered``, ``tunnel``, ``controller``: the packet is sent to a local port, another node, or ovn-controller.
- ``dropped``: the packet is not sent anywhere.
- ``chosen``: a hash selects the bucket of a group, which ofproto/trace cannot predict.
- ``unfinished``: the packet continues in a recirculation that was not traced.
- ``unknown``: the output has no recognizable end.
"""


class OpenFlowFault(Fault, frozen=True):
    """``stage`` is an index into the logical trace."""

    severity = Severity.CRITICAL
    not_in_facts = ("node",)
    node: str
    stage: int

    @property
    def about(self) -> str:
        return self.node


class NodeVerdict(Composed, frozen=True):
    """The OpenFlow of a node does not follow the logical flows."""

    node: str
    packet_effect: Effect
    title: str
    advice: str = ""


class NodeDiffers(NodeVerdict, frozen=True):
    """No problem of the node explains why its OpenFlow differs."""

    key = "node_differs"


class TableLookup(Struct, frozen=True):
    """The lookup of a packet in one OpenFlow table."""

    not_in_json = ("rule", "title", "tracking", "release")
    also_in_json = {
        "rule.depth": "depth",
        "rule.table": "table",
        "rule.priority": "priority",
        "rule.match": "match",
        "rule.no_match": "no_match",
        "rule.actions": "actions",
        "uuid": "cookie",
    }

    rule: "OfRule"
    bridge: str
    block_index: int = field(name="pass")  # into OfTrace.blocks; each recirculation starts a new block
    stage: str = ""  # the logical stage, or the table's own purpose, such as phy_to_log
    title: str = ""
    match: str = field(default="", name="logical_match")  # of the logical flow
    logical: bool = False  # the flow was made from a Logical_Flow
    stage_index: int = field(default=-1, name="trace_stage")  # in the logical trace; -1 for none
    fit: Fit = ""
    fit_reason: str = field(default="", name="why")
    tracking: frozenset[str] = frozenset()  # the conntrack state at the lookup; empty if it is not tracked
    release: OvnVersion | None = None  # None on a bridge that OVN does not program

    @property
    def uuid(self) -> str:
        """The first digits of the southbound row's UUID; "" if the flow has no row."""
        return self.rule.cookie if self.rule.cookie.strip("0") else ""

    @property
    def uses_group(self) -> bool:
        """Whether the flow sends the packet to a group, which chooses one of its buckets."""
        return any("group:" in action for action in self.rule.actions)


class NodePass(Struct, frozen=True):
    """One run of ofproto/trace on one node."""

    not_in_json = ("text", "no_neighbour", "assumed", "outputs", "sent")

    node: str
    in_port: int
    port: str  # the name of ``in_port``
    flow: str  # the packet, as it was given to ofproto/trace
    text: str  # the output
    continuation: str = field(default="", name="why")  # a sentence on how it continues the previous pass
    lookups: Sequence[TableLookup] = ()
    actions: Sequence[str] = ()  # descriptions of the datapath actions
    end: PassEnd = "unknown"
    end_text: str = field(default="", name="ends")
    slow_path: Sequence[str] = ()
    no_neighbour: str = ""  # the tunnel's next hop, if it did not reply to ARP
    assumed: bool = False  # it continues with the logical trace's choice of a bucket, not with the switch's
    outputs: "Sequence[SwitchPort]" = ()  # of br-int
    sent: "SentPacket | None" = None  # the last copy that leaves; the one in a tunnel, if there is one


class DatapathTrace(Struct, frozen=True):
    """All passes of a packet in order, compared with its logical trace."""

    not_in_json = ("ended_at",)

    passes: Sequence[NodePass]
    summary: str = ""  # one sentence
    agrees: bool | None = None  # None if nothing could be compared
    compared: int = field(default=0, name="stages_met")  # the logical stages that were reached
    stages: int = 0  # all stages of the logical trace
    findings: Sequence[Finding] = ()  # the differences, each of an OpenFlowFault
    notes: Sequence[str] = ()
    commands: Sequence[CommandRun] = ()
    ended_at: float = 0.0  # by ``clock.now``

    @property
    def nodes(self) -> tuple[str, ...]:
        """The nodes of the passes, each once."""
        return tuple(dict.fromkeys(node_pass.node for node_pass in self.passes))

    @property
    def differing_stage(self) -> int | None:
        """The logical stage of the first difference."""
        return next(
            (each.fault.stage for each in self.findings if isinstance(each.fault, OpenFlowFault)), None
        )

    @property
    def text(self) -> str:
        """The output of all passes."""
        return "\n".join(node_pass.text.rstrip("\n") for node_pass in self.passes) + "\n"
