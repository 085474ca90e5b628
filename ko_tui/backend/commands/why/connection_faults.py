"""What ``why`` finds about the connections of a pod."""

from collections.abc import Iterable

from ko_tui.backend.commands.status.connections import STEP_NAMES, TARGET_PHRASES, Target
from ko_tui.backend.commands.status.unreached import PodLoss
from ko_tui.backend.commands.why.needs import Purpose
from ko_tui.backend.model.facts.traffic import State
from ko_tui.backend.model.fault import Fault, Passed
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.outcome import Outcome, WithOutcome
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.paths.connection.summary import ConnectionSummary
from ko_tui.backend.paths.connection.traffic_faults import FailingTraffic
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.texts.i18n import N_, english, join, tr


class TargetTraced(Passed, WithOutcome, frozen=True):
    """The connections of pods to their gateway, DNS, the API server or outside were traced."""

    key = "pod.traced"
    target: Target | Purpose
    outcome: Outcome
    evidence: str

    @property
    def title(self) -> str:
        return tr(STEP_NAMES[self.target])

    def facts(self) -> dict[str, object]:
        return {"outcome": self.outcome}


class Reached(TargetTraced, frozen=True):
    """It is about one pod, and not about all pods of an object."""

    def facts(self) -> dict[str, object]:
        return {"target": self.target, "outcome": self.outcome}


class PathNotChecked(Fault, frozen=True):
    key = "pod.unverified"
    target: Target | Purpose
    evidence: str
    severity: Severity

    @property
    def title(self) -> str:
        name = tr("external addresses") if self.target == "outside" else tr(TARGET_PHRASES[self.target])
        return tr("The path to {name} was not checked", name=name)


class PingBlocked(PodLoss, frozen=True):
    advice = ""

    @property
    def title(self) -> str:
        return tr("a policy blocks pings to its gateway {address}", address=self.loss.request.destination)

    def facts(self) -> dict[str, object]:
        return self.loss.packet


class TargetLost(PodLoss, frozen=True):
    key_titles = ()

    @property
    def advice(self) -> str:
        return _advice_with_trace(self.loss)

    @property
    def owner(self) -> ObjectRef | None:
        return self.loss.cause

    def facts(self) -> dict[str, object]:
        return super().facts() | _cause_facts(self.loss)


class _OtherLoss(Fault, frozen=True):
    loss: ConnectionSummary

    @property
    def evidence(self) -> str:
        return self.loss.why

    @property
    def owner(self) -> ObjectRef | None:
        return self.loss.cause


class NoWayOut(_OtherLoss, frozen=True):
    key = "connection.outside"
    title = N_("cannot reach external addresses such as {address}")
    address: str
    severity: Severity

    @property
    def advice(self) -> str:
        return self.loss.advice

    def facts(self) -> dict[str, object]:
        return {"pod": self.loss.request.source, "destination": self.address, **_cause_facts(self.loss)}


class FailingDestination(_OtherLoss, frozen=True):
    """Recent connections of a pod to a destination fail.

    ``working`` is the same destination in the other IP family, if that works, as with Happy Eyeballs (RFC 8305).
    """

    key = "connection.destination"
    name: str
    seen: str
    has_cause: bool = True
    working: str = ""

    @property
    def title(self) -> str:
        pod = self.loss.request.source
        return tr("{pod} is failing to reach {name}: {text}", pod=pod, name=self.name, text=self.seen)

    @property
    def severity(self) -> Severity:
        if self.working:
            return Severity.INFO
        is_certain = self.loss.outcome is not Outcome.BLOCKED and not self.loss.is_partial
        return Severity.CRITICAL if is_certain else Severity.WARNING

    @property
    def evidence(self) -> str:
        if self.working:
            return join(" ", (tr("Its connections to {target} work.", target=self.working), self.loss.why))
        return self.loss.why

    @property
    def advice(self) -> str:
        fault = self.loss.fault
        is_unaccepted = isinstance(fault, FailingTraffic) and fault.state is State.UNACCEPTED
        return self.loss.fix if is_unaccepted else _advice_with_trace(self.loss)

    def facts(self) -> dict[str, object]:
        return {**self.loss.packet, **_cause_facts(self.loss), "has_cause": self.has_cause}


LostConnection = TargetLost | NoWayOut | FailingDestination


def losses_in(steps: Iterable[Finding]) -> list[LostConnection]:
    """Return the faults of the steps that state a lost connection."""
    return [step.fault for step in steps if isinstance(step.fault, LostConnection)]


def _cause_facts(loss: ConnectionSummary) -> dict[str, object]:
    return {"reason": loss.key, "why": english(loss.why)}  # type: ignore[for-output]


def _advice_with_trace(failure: ConnectionSummary) -> str:
    """Return how to fix a loss, and a command that Enter can open: the fix's own, or the trace."""
    fix = failure.fix
    if not failure.request.destination or "ko-tui " in english(fix):
        return fix
    if fix and not english(fix).endswith("."):
        fix = tr("{text}.", text=fix)
    return join(" ", filter(None, (fix, failure.trace_advice)))
