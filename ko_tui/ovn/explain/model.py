"""A trace with its meaning, as screens and the command line show it, and as JSON.

Every text is plain (no markup) and may hold names from the cluster.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from enum import IntEnum
from typing import Any, ClassVar, Literal

from msgspec import Struct, field

from ko_tui.i18n import current_language
from ko_tui.ovn.object_ref import ObjectRef as ObjectRef
from ko_tui.ovn.output.trace_model import Block, Outcome, Stage, Trace, Verdict


class RegisterValue(Struct):
    """A register, bit, flag or field that a stage set. ``shown`` is the value as a person would say it."""

    name: str  # reg0[7], reg9[16..31], flags.loopback, ct_mark.blocked, ip4.dst
    title: str  # short name, e.g. "ACL hint: allow new"
    meaning: str
    value: str  # as OVN spells it
    shown: str
    fact: str = ""  # what the value of a single bit means: "the ACL has no label"


class Weight(IntEnum):
    """How much a stage matters to someone who follows the packet."""

    IDLE = 0  # bookkeeping that leaves no value in a register
    DETAIL = 1  # OVN's bookkeeping
    MINOR = 2  # a usual step of forwarding
    MAJOR = 3  # a decision or a rewrite
    CRUCIAL = 4  # one that not every packet meets


class StageEffect(Struct, frozen=True):
    """What a stage did to the traced packet. ``key`` is stable; ``text`` has a few words."""

    key: str = ""
    text: str = ""
    weight: Weight = Weight.DETAIL
    kind: Literal["plain", "rewrite", "drop", "doubt"] = "plain"


class Remark(str):
    """A note on a trace that casts no doubt on its verdict."""

    __slots__ = ()


class EndpointRemark(Remark):
    """A remark on which endpoints of a Service respond, or which of them the trace shows."""

    __slots__ = ()


class Sentence(Struct):
    """One clause or action in words, with what it is made of below it."""

    text: str
    source: str = ""  # the OVN text that it explains
    children: list[Sentence] = field(default_factory=list, name="parts")
    is_recognized: bool = True
    includes_children: bool = False  # the text contains those of all its children

    not_in_json: ClassVar[tuple[str, ...]] = ("is_recognized", "includes_children")


class ExplainedStage(Struct):
    """A stage of a trace, explained. ``packet`` is name -> value *after* the stage, ``changed`` its changed names."""

    stage: Stage
    block: Block | None
    depth: int  # nesting of branches: 0 for the main way
    datapath: str
    pipeline: str
    title: str  # one line: what the table decides
    purpose: str  # a paragraph
    known: bool  # False: a stage that this ko-tui does not know; shown as itself
    match: Sentence | None = None
    actions: list[Sentence] = field(default_factory=list)
    registers: list[RegisterValue] = field(default_factory=list)
    packet: dict[str, str] = field(default_factory=dict)
    changed: list[str] = field(default_factory=list)
    assumptions: list[str] = field(default_factory=list)  # sentences: what ovn-trace assumed or guessed here
    objects: list[ObjectRef] = field(default_factory=list)
    quiet: bool = False  # nothing happens here but "next": may be folded
    use: str = ""  # what Kube-OVN uses the flow's priority for
    cluster: str = ""  # where the trace went on, of stages in another cluster
    node: str = ""  # where the stage runs, if known
    packet_before: dict[str, str] = field(default_factory=dict)
    reads: list[RegisterValue] = field(
        default_factory=list
    )  # registers, with the values that the stage found
    effect: StageEffect = StageEffect()
    distance: int = 1  # how many stages back the previous stage of the same copy of the packet is
    assumed: bool = False  # it is passed only if the next hop replies to an ARP or ND request


class Hop(Struct):
    """One step of the picture: a port, switch or router, and how the packet left it."""

    kind: str  # port, switch, router, drop, reply, controller
    name: str  # of a drop the table's
    note: str = ""  # "dst 10.96.0.10:53 -> 10.16.0.5:53"
    label: str = ""  # the Kubernetes name of a port


class ExplainedTrace(Struct):
    """A trace as it is shown.

    ``explain_trace`` gives the verdict and the texts of the flows alone, and no cause or next steps. For a trace in a
    cluster, ``TraceResult.explained`` has those of its diagnosis instead.
    """

    trace: Trace
    verdict: Verdict
    headline: str  # one sentence: what happens to the packet, and why
    rule_verdict: Verdict | None = None  # on this one packet, if something other than its flows decides
    reason: str = ""  # the same without the place: "blocked by NetworkPolicy prod/np1"
    why: str = ""  # the flows that came closest to passing a dropped packet, once they have been compared
    cause: str = ""  # the policy rule or route that decided, in Kubernetes terms
    cause_object: ObjectRef | None = None  # the object that has this rule or route
    decided: str = ""  # the flow that dropped the packet, and what Kube-OVN uses its priority for
    decided_since: float = 0.0  # when that flow was created, in time.time() seconds; 0 if unknown
    decided_earlier: bool = False  # the flow is older: that time is the start of the database's log
    stages: list[ExplainedStage] = field(default_factory=list)
    hops: list[Hop] = field(default_factory=list)
    outcomes: list[Outcome] = field(default_factory=list)
    endpoints: dict[str, str] = field(default_factory=dict)  # of a Service -> why it does not respond, or ""
    notes: list[str] = field(default_factory=list)  # warnings: random choice, other backend, partial, ...
    nodes: tuple[str, ...] = ()  # that the packet passes
    next_steps: list[str] = field(default_factory=list)  # where to look now, by the packet's request
    version: str = ""  # the OVN release whose meanings were used
    target: str = ""  # the Kubernetes name or the address that the packet was bound for where it ended
    resumed: ExplainedTrace | None = None  # the same packet once its next hop has replied to ARP or ND

    @property
    def last_packet(self) -> dict[str, str]:
        """Return the packet's fields at the last stage, as far as they are known."""
        return {n: v for n, v in self.stages[-1].packet.items() if v != "?"} if self.stages else {}

    @property
    def arrives(self) -> bool:
        """Return whether OVN delivers the packet to a port, also to one of a node or a physical network."""
        return self.verdict in (Verdict.DELIVERED, Verdict.LEFT, Verdict.PARTLY)


class ExplainedFlow(Struct):
    """One logical flow in words, without a packet. ``registers`` are those that it names."""

    stage: str
    title: str
    purpose: str
    known: bool
    priority: int | None
    use: str  # what Kube-OVN uses the priority for, or ""
    match: Sentence
    actions: list[Sentence] = field(default_factory=list)
    registers: list[RegisterValue] = field(default_factory=list)
    objects: list[ObjectRef] = field(default_factory=list)
    datapath: str = ""
    pipeline: str = ""
    table: int | None = None
    uuid: str = ""


# -- The same as JSON: docs/trace-json.md has the schema --


SCHEMA = 2
"""Grows when a field changes its meaning or goes; new fields may come without."""


def fields_of(thing: object, names: str) -> dict[str, Any]:
    """Return the fields with these names, as they are."""
    return {name: getattr(thing, name) for name in names.split()}


def to_json(explained: ExplainedTrace, commands: Sequence[Mapping[str, Any]] = ()) -> dict[str, Any]:
    """Return the whole trace as plain values. ``commands`` are those that ran."""
    return {
        "schema": SCHEMA,
        "ovn_version": explained.version,
        "language": current_language(),
        "verdict": str(explained.verdict),
        **fields_of(explained, "headline cause decided"),
        "outputs": explained.trace.outputs,
        "outcomes": [_outcome(outcome) for outcome in explained.outcomes],
        "endpoints": dict(explained.endpoints),
        "hops": [fields_of(hop, "kind name note") for hop in explained.hops],
        "nodes": list(explained.nodes),
        "notes": list(explained.notes),
        "next_steps": list(explained.next_steps),
        "errors": list(explained.trace.errors),
        "flow": explained.trace.flow,
        "stages": [stage_json(stage) for stage in explained.stages],
        "commands": [dict(command) for command in commands],
    }


def stage_json(stage: ExplainedStage) -> dict[str, Any]:
    """Return one stage of a trace as plain values."""
    own = stage.stage
    return {
        **fields_of(stage, "cluster datapath pipeline depth"),
        "table": own.table,
        "stage": own.name,
        **fields_of(stage, "known quiet"),
        **fields_of(own, "source priority match no_match uuid actions"),
        "explanation": {
            **fields_of(stage, "title purpose use"),
            "effect": stage.effect.text,
            "match": sentence_json(stage.match) if stage.match else None,
            "actions": [sentence_json(sentence) for sentence in stage.actions],
            "assumptions": list(stage.assumptions),
        },
        "registers": [_register(value) for value in stage.registers],
        "reads": [_register(value) for value in stage.reads],
        "packet": dict(stage.packet),
        "changed": list(stage.changed),
        "objects": [_object(reference) for reference in stage.objects],
    }


def flow_json(flow: ExplainedFlow) -> dict[str, Any]:
    """Return one logical flow as plain values."""
    return {
        **fields_of(flow, "datapath pipeline table stage known priority uuid"),
        "explanation": {
            **fields_of(flow, "title purpose use"),
            "match": sentence_json(flow.match),
            "actions": [sentence_json(sentence) for sentence in flow.actions],
        },
        "registers": [_register(value) for value in flow.registers],
        "objects": [_object(reference) for reference in flow.objects],
    }


def sentence_json(sentence: Sentence) -> dict[str, Any]:
    """Return a sentence and its parts as plain values."""
    plain: dict[str, Any] = {"text": sentence.text, "source": sentence.source}
    if sentence.children:
        plain["parts"] = [sentence_json(child) for child in sentence.children]
    return plain


def _register(register: RegisterValue) -> dict[str, Any]:
    return fields_of(register, "name title meaning value shown")


def _object(reference: ObjectRef) -> dict[str, Any]:
    owner = _object(reference.owner) if reference.owner else None
    return {**fields_of(reference, "kind namespace name uuid detail"), "owner": owner}


def _outcome(outcome: Outcome) -> dict[str, Any]:
    return {
        "verdict": str(outcome.verdict),
        **fields_of(outcome, "reason datapath pipeline port port_type"),
        "stage": outcome.stage.name if outcome.stage else "",
        "uuid": outcome.stage.uuid if outcome.stage else "",
    }
