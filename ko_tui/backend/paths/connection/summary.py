"""The result of a connection in one or two sentences, for the commands that list many."""

from collections.abc import Mapping
from typing import Any

from msgspec import Struct
from msgspec.structs import astuple, replace

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.model.fault import Category, Fault
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import is_of_problem, is_up_to_guest
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.paths.connection.data import Path
from ko_tui.backend.paths.connection.judge import path_outcome, unsent_outcome
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.connection.record import PartUnread
from ko_tui.backend.paths.connection.reply import ReplyNotTraced
from ko_tui.backend.paths.connection.unsent import NotTraced, unsent_fault
from ko_tui.backend.paths.diagnosis.doubts import UnconfirmedDrop, UndefinedPath
from ko_tui.backend.paths.diagnosis.exit_rules import LeavesOvn
from ko_tui.backend.paths.diagnosis.model import Diagnosis
from ko_tui.backend.paths.diagnosis.route_rules import UnownedNextHop
from ko_tui.backend.paths.faults import FlowEnd, PathUnread, PhysicalRoute, flow_reason, place_of
from ko_tui.backend.paths.hops import Hop
from ko_tui.backend.paths.trace.request import EVERY_SOURCE, TraceRequest
from ko_tui.errors import KoError
from ko_tui.ovn.effects import Effect, Part
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.reason import Reason
from ko_tui.texts.i18n import N_, join, tr

NO_REQUEST = TraceRequest(EVERY_SOURCE, "")


class LikeSample(Fault, frozen=True):
    """Only similar connections were followed, and none of them works."""

    key = "like_sample"
    title: str


class ConnectionSummary(Struct, frozen=True):
    """The ``outcome`` that the judge has given a connection, without its hops. Sources that are alike share one."""

    outcome: Outcome
    fault: Fault | None = None  # that decides; its fields may name the ends of a similar connection
    why: str = ""
    fix: str = ""
    cause: ObjectRef | None = None
    request: TraceRequest = NO_REQUEST
    is_partial: bool = False  # some connections may work
    is_unread: bool = False  # it is not checked because of a fault or a failed read inside the cluster
    is_whole: bool = False  # it was read from socket to socket, and passes
    is_separate: bool = False  # its ends are in networks that are meant to be separate
    place: str = ""  # the pod or node whose kernel decides
    tried: int = 1  # endpoints of a Service
    missed: tuple[str, ...] = ()  # those of them that do not respond
    suspects: tuple[Endpoint, ...] = ()  # the ends that may be at fault, the most likely first
    problem: Problem | None = None  # what the checks have found as the cause

    def __eq__(self, other: object) -> bool:
        """Compare the faults only by their category."""
        if not isinstance(other, ConnectionSummary) or self.category != other.category:
            return False
        return astuple(replace(self, fault=other.fault)) == astuple(other)

    def __ne__(self, other: object) -> bool:
        return not self == other

    def __hash__(self) -> int:
        return hash((self.outcome, self.why, self.request))

    @property
    def key(self) -> str:
        """The key of its fault, for output; "" without one."""
        return self.fault.key if self.fault else ""  # type: ignore[for-output]

    @property
    def category(self) -> Category | None:
        """A value by which summaries with the same kind of fault are grouped."""
        return self.fault.category if self.fault else None

    @property
    def flow_reason(self) -> Reason:
        """Why the logical flows end it, if they decide."""
        return self.fault.reason if isinstance(self.fault, FlowEnd) else Reason.NONE

    def is_like(self, *kinds: type[Fault]) -> bool:
        """See :meth:`Fault.is_like`."""
        return self.fault is not None and self.fault.is_like(*kinds)

    @property
    def works(self) -> bool | None:
        return self.outcome.works

    @property
    def is_lost(self) -> bool:
        return self.outcome.works is False

    @property
    def is_intended(self) -> bool:
        """Whether the configuration is meant to stop it. A policy with wrong rows is not."""
        return (self.outcome is Outcome.BLOCKED or self.is_separate) and self.problem is None

    @property
    def severity(self) -> Severity:
        """That of its loss: the same in every command, however many pods have it."""
        if self.is_intended:
            return Severity.INFO
        return Severity.WARNING if self.is_partial else Severity.CRITICAL

    @property
    def is_bad(self) -> bool:
        """Whether it fails, or could not be read. An unknown route outside the cluster is neither."""
        return self.outcome is Outcome.FAILS or self.is_unread

    @property
    def packet(self) -> dict[str, Any]:
        """The facts that repeat its trace."""
        request = self.request
        return {
            "pod": request.source,
            "destination": request.destination,
            "protocol": str(request.protocol),
            "port": request.dst_port,
        }

    @property
    def advice(self) -> str:
        """The fix, or else the command that traces the connection."""
        return self.fix or self.trace_advice

    @property
    def trace_advice(self) -> str:
        if not self.request.dst_port:
            return tr("See where the packets are lost: ko-tui trace {pod} {destination} icmp", **self.packet)
        return tr(
            "See where the packets are lost: ko-tui trace {pod} {destination} {protocol} {port}",
            **self.packet,
        )


def like_sample(request: TraceRequest, sample: ConnectionSummary) -> ConnectionSummary:
    """Return the summary of a connection that OVN allows, but that is in doubt because a similar one does not work."""
    text = (
        N_("A similar connection from {pod} fails: {why}")
        if sample.is_lost
        else N_("A similar connection from {pod} was not checked: {why}")
    )
    why = tr(text, why=sample.why, pod=sample.request.source)
    return ConnectionSummary(Outcome.NOT_CHECKED, LikeSample(why), why, request=request, is_unread=True)


def summarize_error(error: KoError) -> ConnectionSummary:
    """Return the summary of a connection that could not be planned or traced."""
    fault = unsent_fault(error)
    is_unread = isinstance(fault, NotTraced) or (isinstance(error, UnreadError) and error.withholds_verdict)
    return ConnectionSummary(unsent_outcome(error), fault, error.what, is_unread=is_unread)


def summarize_path(path: Path) -> ConnectionSummary:
    """Return the summary of the path to one endpoint. It has no texts if the path simply works."""
    if path.responds:
        return ConnectionSummary(path_outcome(path))
    diagnosis = Diagnosis(path.end)
    finding = diagnosis.deciding
    why = finding.title
    if isinstance(
        finding.fault, LeavesOvn
    ):  # the same words for all sources, so that they can be listed together
        why = tr("The path outside OVN to {address} was not checked.", address=finding.fault.address)
    return ConnectionSummary(
        path_outcome(path),
        finding.fault,
        why,
        cause=finding.cause if diagnosis.is_by_flows else None,
        is_partial=path.end.effect is Effect.STOPS_SOME,
        is_unread=_is_unread(path.end),
    )


def summarize_endpoints(by_endpoint: Mapping[str, ConnectionSummary], tried: int) -> ConnectionSummary:
    """Return the worst summary of the ``tried`` endpoints of a Service. Those that simply work can be left out."""
    ordered = sorted(by_endpoint.items())
    worst = min(
        (summary for _, summary in ordered),
        key=lambda summary: (
            summary.outcome.rank,
            summary.is_partial,
            not summary.is_unread,
            not summary.why,
        ),
        default=ConnectionSummary(Outcome.ALLOWED),
    )
    missed = tuple(address for address, summary in ordered if summary.is_lost and not summary.is_partial)
    return replace(worst, tried=tried, missed=missed, is_partial=worst.is_lost and len(missed) < tried)


def summarize_connection(request: TraceRequest, result: Connection | KoError) -> ConnectionSummary:
    """Return the summary of a trace, or of the error that prevented it."""
    if isinstance(result, KoError):
        return replace(summarize_error(result), request=request)
    diagnosis = result.diagnosis
    verdict = diagnosis.of_packet
    return ConnectionSummary(
        result.outcome,
        verdict.fault,
        _describe(result, verdict),
        next((step.text for step in diagnosis.next_steps), ""),
        diagnosis.cause_object or verdict.cause,
        request,
        is_partial=diagnosis.verdict is Effect.STOPS_SOME,
        is_unread=_is_unread(diagnosis.hop),
        is_whole=result.is_whole,
        place=diagnosis.hop.place if diagnosis.hop.part in (Part.PROBE, Part.CAPTURE) else place_of(verdict),
    )


def _is_unread(hop: Hop) -> bool:
    """Return whether a hop leaves the outcome open, although its part can be read in a healthy cluster."""
    finding = Diagnosis(hop).deciding
    is_not_saved = isinstance(finding.fault, PartUnread) and finding.fault.is_not_saved
    if hop.passes or hop.is_loss or is_not_saved or isinstance(finding.fault, PhysicalRoute):
        return False
    is_fault = is_of_problem(finding) and not is_up_to_guest(finding)
    unread = PathUnread, UnconfirmedDrop, ReplyNotTraced, UnownedNextHop, UndefinedPath
    return is_fault or bool(hop.text) or finding.fault.is_like(*unread)


def _describe(result: Connection, verdict: Finding) -> str:
    """Return the verdict and its cause. For a Service, these are about one endpoint that fails."""
    diagnosis = result.diagnosis
    title = (
        verdict.title if diagnosis.summary and verdict.verdict is not Effect.PASSES else diagnosis.headline
    )
    cause = diagnosis.causes[0] if diagnosis.causes else None
    if cause is None or (result.works is None and not diagnosis.summary):
        return title
    if result.outcome is Outcome.BLOCKED:
        return join(" ", (result.headline, cause.title))
    return (
        cause.title
        if title in cause.title or flow_reason(verdict) is Reason.MISROUTED
        else join(" ", (title, cause.title))
    )
