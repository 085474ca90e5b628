"""List the steps to a pod's network that are not done: the one that fails, and those that were not reached."""

from collections import Counter
from collections.abc import Iterator, Sequence

from ko_tui.backend.commands.pod_states.steps import (
    Allocated,
    Bound,
    InterfaceFound,
    IpWritten,
    PortFound,
    Routed,
    Scheduled,
    Started,
    SubnetFound,
)
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.outcome import Outcome, WithOutcome
from ko_tui.backend.model.severity import PASSED, Severity
from ko_tui.backend.network.ports.binding import Misplaced
from ko_tui.backend.network.ports.interface import NotUp
from ko_tui.backend.network.ports.migration import TargetNotRequested
from ko_tui.backend.network.ports.rows import Disabled, Missing
from ko_tui.texts.i18n import tr

_STEPS = (Scheduled, SubnetFound, PortFound, IpWritten, Allocated, Routed, InterfaceFound, Bound, Started)
_OF_POD = (Scheduled, SubnetFound, Started)  # the others are repeated for each NIC


class OpenStep(WithOutcome, frozen=True):
    """A step to the network of a pod is not done. Without an ``outcome``, it was not reached."""

    key = "pod.step"
    severity = Severity.SKIPPED
    not_in_facts = ("step",)
    step: type[Fault]
    outcome: Outcome | None = None

    @property
    def title(self) -> str:
        return tr("Port enabled") if self.step is Disabled else tr(str(self.step.title))

    @property
    def evidence(self) -> str:
        if self.outcome is None:
            return tr("not reached")
        return tr("this step failed") if self.outcome is Outcome.FAILS else self.outcome.label


def open_steps(steps: Sequence[Finding]) -> Iterator[Finding]:
    """Yield a row for each step after those that have passed. Their cause is the first other one of ``steps``."""
    cause = next(step for step in steps if step.severity not in PASSED)
    done = Counter(type(step.fault) for step in steps if step.severity in PASSED)
    left = [
        step for step in _STEPS if not done[step] or (step not in _OF_POD and done[step] < max(done.values()))
    ]
    failed = _step_of(cause.fault) or left[0]
    outcome = Outcome.NOT_CHECKED if cause.severity is Severity.UNKNOWN else Outcome.FAILS
    if failed is PortFound and Allocated in left and outcome is Outcome.FAILS:
        failed = Allocated  # the controller needs it for the port, but records it later
    yield Finding.of(OpenStep(failed, outcome))
    yield from (Finding.of(OpenStep(step)) for step in left if step is not failed)


def _step_of(cause: Fault) -> type[Fault] | None:
    if cause.is_like(Missing):
        return PortFound
    if cause.is_like(Misplaced, NotUp, TargetNotRequested):
        return Bound
    return Disabled if cause.is_like(Disabled) else None
