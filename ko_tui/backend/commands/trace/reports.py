"""The results of the command ``trace``. Their fields are the keys of its JSON; see docs/json_fields.toml."""

from collections.abc import Mapping, Sequence
from typing import Any, ClassVar

from msgspec import UNSET, Struct, UnsetType

from ko_tui.backend.commands.query import Result
from ko_tui.ovn.effects import Part
lazy from ko_tui.backend.access.cluster.runner import CommandRun
lazy from ko_tui.backend.access.recorded import PointCounts
lazy from ko_tui.backend.commands.trace.why_not import WhyNot
lazy from ko_tui.backend.model.outcome import Outcome
lazy from ko_tui.backend.paths.connection.data import Attempt, ServiceEndpoint
lazy from ko_tui.backend.paths.connection.model import Connection
lazy from ko_tui.backend.paths.trace.model import TracePlan
lazy from ko_tui.backend.paths.trace.ofproto_model import DatapathTrace
lazy from ko_tui.ovn.effects import Basis, Effect
lazy from ko_tui.ovn.explain.model import ExplainedTrace
lazy from ko_tui.ovn.explain.trace.comparison import StageDifference, TraceComparison
lazy from ko_tui.ovn.object_ref import ObjectRef

Record = Mapping[str, Any]


class TraceOrigin(Struct, frozen=True):
    """What was traced, where, when (``at``, in UTC) and by which engine. ``saved_at`` is the time of a snapshot.

    ``recorded_at`` is set if that has the whole path of this connection.
    """

    line: str
    cluster: str
    saved_at: str
    at: str
    engine: str
    duration_ms: float
    datapath: str
    microflow: str
    recorded_at: str | UnsetType = UNSET


class HopRecord(Struct, frozen=True):
    """One decision about a packet. For a logical table, ``flow`` has the first digits of the flow's UUID."""

    part: Part
    place: str
    effect: "Effect"
    basis: "Basis"
    text: str
    reason: str | UnsetType = UNSET
    flow: str | UnsetType = UNSET


class PathReport(Struct, frozen=True):
    """The way to one endpoint and back. Only the ``shown`` one lists the logical tables that pass the packet."""

    endpoint: "ServiceEndpoint | None"
    outcome: "Outcome"
    why: str | None
    shown: bool
    request: Sequence[HopRecord]
    reply: Sequence[HopRecord]


class StagesReport(Result, frozen=True, kw_only=True):
    """A packet's path through the logical flows."""

    ovn_version: str
    language: str
    headline: str
    cause: str
    decided: str
    outputs: Sequence[str]
    branches: Sequence[Record]
    hops: Sequence[Record]
    nodes: Sequence[str]
    notes: Sequence[str]
    next_steps: Sequence[str]
    errors: Sequence[str]
    flow: str
    stages: Sequence[Record]
    commands: "Sequence[CommandRun]"
    why_not: "WhyNot | UnsetType" = UNSET
    explained: "ExplainedTrace"

    not_in_json: ClassVar[tuple[str, ...]] = ("explained",)


class FlowsReport(StagesReport, frozen=True, kw_only=True):
    """The result of ``--microflow``. It has the ``verdict`` of the flows in place of an outcome."""

    verdict: str


class TraceReport(StagesReport, frozen=True, kw_only=True):
    """A packet between two endpoints. ``reason`` is the stable key of why it is lost, and "" if it is not.

    ``object`` has the rule or the fault that decides.
    """

    outcome: "Outcome"
    reason: str
    object: "ObjectRef | None"
    attempt: "Attempt | UnsetType" = UNSET
    counts: "Sequence[PointCounts] | UnsetType" = UNSET
    paths: Sequence[PathReport]
    shared: Sequence[HopRecord]
    traced: TraceOrigin
    openflow: "DatapathTrace | UnsetType" = UNSET
    trace: "Connection"

    not_in_json: ClassVar[tuple[str, ...]] = ("explained", "trace")
    also_in_json: ClassVar[tuple[str, ...]] = ("outcome", "reason", "object", "headline", "cause")  # first


class UnsentReport(Result, frozen=True):
    """A packet that its sender does not send, because it has no port or finds no MAC address."""

    outcome: "Outcome"
    reason: str
    headline: str


class PlanReport(Result, frozen=True):
    """The result of ``--plan``. ``command`` is the line that would run ovn-trace."""

    line: str
    command: str
    plan: "TracePlan"

    not_in_json: ClassVar[tuple[str, ...]] = ("plan",)


class ComparisonReport(Result, frozen=True):
    """The result of ``--compare``. ``a`` and ``b`` are the two packets, each as a line."""

    a: str
    b: str
    same: bool
    outcomes: "Sequence[Outcome]"
    stages: int
    differences: "Sequence[StageDifference]"
    comparison: "TraceComparison"

    traces: "tuple[Connection, Connection]"
    not_in_json: ClassVar[tuple[str, ...]] = ("comparison", "traces")


class SimulatorOutput(Result, frozen=True):
    """What ovn-trace would print for a microflow. With ``is_invalid``, that is its error message."""

    text: str = ""
    is_invalid: bool = False

    @property
    def exit_status(self) -> int:
        return 2 if self.is_invalid else super().exit_status


AnyTraceReport = TraceReport | FlowsReport | UnsentReport | PlanReport | ComparisonReport | SimulatorOutput
