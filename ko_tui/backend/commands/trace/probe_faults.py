"""What real packets show: those of a probe, and those that captures have counted."""

from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.paths.faults import AtPlace, Composed, Delivered, Loss, PossibleLoss, TextOnly
from ko_tui.ovn.effects import Effect
from ko_tui.texts.i18n import N_


class ProbeWorked(Delivered, Composed, frozen=True):
    """All attempts have succeeded."""

    title: str


class PacketsArrive(Delivered, frozen=True):
    title = N_("Packets and replies arrive.")


class ProbeFailed(Composed, frozen=True):
    """Attempts have failed without a known cause."""

    key = "probe.failed"
    packet_effect: Effect
    title: str


class RecordedLoss(Loss, Composed, AtPlace, frozen=True):
    """The captures of a snapshot show a loss."""

    key = "recorded.loss"
    title: str


class ProbeInconclusive(PossibleLoss, frozen=True):
    """The probe may have taken another path than the application does."""

    key = "probe.inconclusive"
    advice = N_("Test it from inside the pod.")
    title: str


class ProbeOutdated(PossibleLoss, frozen=True):
    key = "probe.outdated"
    title = N_("The last probe failed, and was not repeated: {why}")
    why: str


class ProbeNotRun(Fault, frozen=True):
    """No attempt could be made."""

    key = "probe.not_run"
    title: str


class ProbeNotCounted(TextOnly, frozen=True):
    key = "probe.not_counted"
    title = N_("The packets could not be captured: {why}")
    why: str


class ProbeDiffers(Fault, frozen=True):
    """The trace alone has another result."""

    key = "probe.differs"
    severity: Severity
    title: str


class ProbeLimit(Fault, frozen=True):
    """What the probe has not tested."""

    key = "probe.limit"
    title: str


class CaptureNote(Fault, frozen=True):
    """What limits the result of the captures."""

    key = "follow"
    title: str
