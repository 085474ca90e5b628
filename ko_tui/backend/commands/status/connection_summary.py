"""The result of a whole connection in one or two sentences, for ``status`` and ``why``."""

from __future__ import annotations

from msgspec import Struct

from ko_tui.backend.commands.status.connections import FailedPodConnection, Target
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.connection.round_trip import VERDICT_ERRORS
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.errors import KoError
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.output.trace_model import MISROUTED
from ko_tui.texts.i18n import N_, join, tr


class ConnectionSummary(Struct, frozen=True):
    """``reason`` is the key of the verdict, and ``place`` the pod or node whose kernel gave it, or ""."""

    request: TraceRequest
    outcome: Outcome
    reason: str
    why: str
    fix: str = ""
    cause: ObjectRef | None = None
    place: str = ""
    is_partial: bool = False

    @property
    def is_lost(self) -> bool:
        return self.outcome in (Outcome.BLOCKED, Outcome.FAILS)

    @property
    def advice(self) -> str:
        """The fix, or else the command that traces the connection."""
        request = self.request
        return self.fix or loss_advice(
            request.source, request.destination, str(request.protocol), request.dst_port
        )

    def as_failure(self, pod: str, target: Target) -> FailedPodConnection:
        """Return a lost connection as that of a NIC."""
        request = self.request
        return FailedPodConnection(
            pod,
            target,
            self.reason,
            self.why,
            self.cause,
            request.destination,
            str(request.protocol),
            request.dst_port,
            is_intended=self.outcome is Outcome.BLOCKED,
            is_partial=self.is_partial,
            advice=self.advice,
        )


def summarize_connection(request: TraceRequest, result: Connection | KoError) -> ConnectionSummary:
    """Return the summary of a trace, or of the error that prevented it."""
    if isinstance(result, KoError):
        is_loss = isinstance(result, VERDICT_ERRORS) and not result.may_arrive
        outcome = Outcome.FAILS if is_loss else Outcome.NOT_CHECKED
        return ConnectionSummary(request, outcome, result.reason, result.what)
    diagnosis = result.diagnosis
    verdict = diagnosis.of_packet
    return ConnectionSummary(
        request,
        result.outcome,
        verdict.key,
        _describe(result, verdict),
        next((step.text for step in diagnosis.next_steps), ""),
        diagnosis.cause_object or verdict.cause,
        verdict.facts.get("place", ""),
        is_partial=diagnosis.verdict is Effect.STOPS_SOME,
    )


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
        cause.title if title in cause.title or verdict.key == MISROUTED else join(" ", (title, cause.title))
    )


def loss_advice(pod: str, destination: str, protocol: str, port: int) -> str:
    """Return the advice to trace a connection that loses packets. Port 0 is a ping."""
    template = N_("See where the packets are lost: ko-tui trace {pod} {destination} {protocol} {port}")
    if not port:
        template = N_("See where the packets are lost: ko-tui trace {pod} {destination} icmp")
    return tr(template, pod=pod, destination=destination, protocol=protocol, port=port)
