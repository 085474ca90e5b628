"""An explained trace, and the explained parts of flows.

Every text is plain, without markup, and may contain names from the cluster.
"""

from collections.abc import Iterable, Sequence
from enum import IntEnum, StrEnum, auto
from typing import ClassVar, Literal

from msgspec import Struct, field

from ko_tui.ovn.effects import ARRIVING, PASSING, STOPPING, Basis, Effect, Part
from ko_tui.ovn.explain.catalogue import section_text
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.output.trace_model import Block, Outcome, Stage, Trace
from ko_tui.ovn.reason import Reason
from ko_tui.ovn.verdict import Verdict


class RegisterValue(Struct):
    """A register, bit, flag or field that a stage set. ``shown`` is the value with its meaning: ``80 (HTTP)``."""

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


class EffectKey(StrEnum):
    """The keys of effects that are shown in their own way. Others only select a text, or are a ``Reason``."""

    ALLOWED = auto()
    DENIED = auto()
    REJECTED = auto()
    PASSED = auto()
    NO_RULE_IN_TIER = auto()
    NEXT_TIER = auto()
    CONNECTED = auto()
    REGISTERS = auto()
    UNCHANGED = auto()

    __repr__ = str.__repr__


class StageEffect(Struct, frozen=True):
    """What a stage did to the traced packet. ``key`` is stable; ``text`` has a few words."""

    key: str = ""
    text: str = ""
    weight: Weight = Weight.DETAIL
    kind: Literal["plain", "rewrite", "drop", "block", "doubt"] = "plain"  # a block is the drop of a policy

    @property
    def loses(self) -> bool:
        """Whether it drops or rejects the packet, itself or by its verdict."""
        return self.kind in ("drop", "block")

    @property
    def rejects(self) -> bool:
        """Whether the sender gets an error."""
        return self.key in (Reason.REJECT, EffectKey.REJECTED)


class Remark(str):
    """A note on a trace that casts no doubt on its verdict."""

    __slots__ = ()


class EndpointRemark(Remark):
    """A remark on which endpoints of a Service respond, or which of them the trace shows."""

    __slots__ = ()


class Sentence(Struct):
    """The explanation of a clause or action, with that of its parts."""

    text: str
    source: str = ""  # the OVN text that it explains
    children: list[Sentence] = field(default_factory=list, name="parts")
    is_recognized: bool = True
    includes_children: bool = False  # the text contains those of all its children

    not_in_json: ClassVar[tuple[str, ...]] = ("is_recognized", "includes_children")


class ExplainedStage(Struct):
    """An explained stage of a trace. ``packet`` has the values after it, and ``changed`` the names that it changed."""

    stage: Stage
    block: Block | None
    depth: int  # nesting of branches: 0 for the packet itself
    datapath: str
    pipeline: str
    title: str  # one line: what the table decides
    purpose: str  # a paragraph
    known: bool  # False if the catalogue lacks the stage
    match: Sentence | None = None
    actions: list[Sentence] = field(default_factory=list)
    registers: list[RegisterValue] = field(default_factory=list)
    packet: dict[str, str] = field(default_factory=dict)
    changed: list[str] = field(default_factory=list)
    assumption_keys: list[str] = field(default_factory=list)  # what ovn-trace assumed or guessed here
    objects: list[ObjectRef] = field(default_factory=list)
    quiet: bool = False  # it only continues to the next table, so it may be hidden
    use: str = ""  # what Kube-OVN uses the flow's priority for
    node: str = ""  # where the stage runs, if known
    packet_before: dict[str, str] = field(default_factory=dict)
    reads: list[RegisterValue] = field(default_factory=list)  # with their values before the stage
    effect: StageEffect = StageEffect()
    distance: int = 1  # how many stages back the previous stage of the same copy of the packet is
    assumed: bool = False  # it is passed only if the next hop replies to an ARP or ND request

    @property
    def assumptions(self) -> list[str]:
        """A sentence for each of the ``assumption_keys``."""
        return [section_text("assumptions", key) or key for key in self.assumption_keys]

    @property
    def is_idle_tier(self) -> bool:
        """Whether it belongs to a turn of the loop over ACL tiers in which no rule matches."""
        return self.effect.key in (EffectKey.NO_RULE_IN_TIER, EffectKey.NEXT_TIER)

    def assume(self, keys: Iterable[str]) -> None:
        """Add assumptions that the stage does not have yet."""
        self.assumption_keys = list(dict.fromkeys([*self.assumption_keys, *keys]))


def without_idle_tiers(stages: Iterable[ExplainedStage]) -> list[ExplainedStage]:
    """Return the stages that are listed and counted: a loop over the tiers of ACLs is its last turn."""
    return [stage for stage in stages if not stage.is_idle_tier]


class Waypoint(Struct):
    """A port, switch or router on the path of a packet, or the end of that path."""

    kind: str  # port, switch, router, drop, reply, controller
    name: str  # for a drop, the name of the stage
    note: str = ""  # what happened there: "DNAT: 10.96.0.10:53 -> 10.16.0.5:53"
    label: str = ""  # the Kubernetes name of a port


class PathStep(Struct, frozen=True):
    """What a ``part`` of the path, such as ``firewall``, does at a ``place``: a pod, node, switch or router.

    ``text`` has a few words for its row. A step that a stage or the headline describes needs none.
    """

    part: Part
    place: str
    text: str = ""
    effect: Effect = Effect.PASSES
    basis: Basis = Basis.READ

    @property
    def passes(self) -> bool:
        """Whether every packet continues."""
        return self.effect in PASSING

    @property
    def stops(self) -> bool:
        """Whether no packet continues."""
        return self.effect in STOPPING

    @property
    def is_routine(self) -> bool:
        """Whether it is a check of a host that passes."""
        is_plain = (self.effect, self.basis) == (Effect.PASSES, Basis.READ)
        return is_plain and self.part is not Part.METER


class Symptom(PathStep, frozen=True):
    """Failed connections, whose cause is another step."""


class ExplainedTrace(Struct, frozen=True):
    """A trace as it is shown.

    ``explain_trace`` gives the effect and the texts of the flows alone, and no cause or next steps. For a trace in a
    cluster, ``Connection.explained`` has those of its diagnosis instead.
    """

    trace: Trace
    verdict: Verdict  # of the flows alone
    headline: str  # one sentence: what happens to the packet, and why
    diagnosed: Effect | None = None  # on the whole connection, for a trace in a cluster
    rule_effect: Effect | None = None  # on this one packet, if something other than its flows decides
    reason: str = ""  # the same without the place: "blocked by NetworkPolicy prod/np1"
    cause: str = ""  # the policy rule or route that decided, in Kubernetes terms
    cause_object: ObjectRef | None = None  # the object that has this rule or route
    skips_policy: bool = False  # it passes where OVN does not enforce a policy as specified
    decided: str = ""  # the flow that dropped the packet, and what Kube-OVN uses its priority for
    stages: list[ExplainedStage] = field(default_factory=list)
    hops: list[Waypoint] = field(default_factory=list)
    outcomes: list[Outcome] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)  # warnings: random choice, other backend, partial, ...
    nodes: tuple[str, ...] = ()  # that the packet passes
    is_underlay: bool = False  # a physical network connects these nodes, and not a tunnel
    next_steps: list[str] = field(default_factory=list)  # where to look now, by the packet's request
    version: str = ""  # the OVN release whose meanings were used
    target: str = ""  # the Kubernetes name or the address that the packet was bound for where it ended
    resumed: ExplainedTrace | None = None  # the same packet once its next hop has replied to ARP or ND
    steps_before: Sequence[PathStep] = ()  # the stages
    steps_after: Sequence[PathStep] = ()
    client: str = ""  # where the steps begin, if the stages begin elsewhere
    skips_stages: bool = False  # the packet does not enter OVN

    @property
    def steps(self) -> list[PathStep]:
        """The parts of the path outside of the logical flows."""
        return [*self.steps_before, *self.steps_after]

    @property
    def last_packet(self) -> dict[str, str]:
        """The packet's fields at the last stage, as far as they are known."""
        packet = self.stages[-1].packet if self.stages else {}
        return {name: value for name, value in packet.items() if value != "?"}

    @property
    def arrives(self) -> bool:
        """Whether OVN delivers the packet to a port, also to one of a node or a physical network."""
        return self.effect in ARRIVING and not self.is_answered

    @property
    def effect(self) -> Effect:
        """The effect that the headline states."""
        return self.diagnosed or self.verdict.effect

    @property
    def is_blocked(self) -> bool:
        """Whether the flow of a policy stops the packet."""
        stages = (self.resumed or self).stages
        return self.effect in STOPPING and any(stage.effect.kind == "block" for stage in stages)

    @property
    def is_answered(self) -> bool:
        """Whether OVN itself replies to the packet."""
        return self.verdict is Verdict.REPLIED and self.effect is Effect.PASSES

    @property
    def waits(self) -> bool:
        """Whether the path ends where the flows hand the packet to ovn-controller."""
        return self.verdict is Verdict.CONTROLLER and self.effect is Effect.MAY_STOP and not self.rule_effect


class ExplainedFlow(Struct):
    """An explained logical flow, without a packet. ``registers`` are those that it names."""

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
