"""List the steps to a pod's network that are not done: the one that fails, and those that were not reached."""

from collections import Counter
from collections.abc import Iterator, Sequence

from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.model.severity import PASSED, Severity
from ko_tui.backend.model.untyped import untyped_finding
from ko_tui.backend.network.ports.binding import (
    Misplaced,
)
from ko_tui.backend.network.ports.interface import NotUp
from ko_tui.backend.network.ports.migration import TargetNotRequested
from ko_tui.backend.network.ports.rows import Disabled, Missing
from ko_tui.texts.i18n import N_, english, tr

_PORT = N_("Logical switch port")
_ADDRESS = N_("Address allocated")
_BINDING = N_("Port binding")
_STEPS = (
    N_("Scheduled"),
    N_("Subnet"),
    _PORT,
    N_("IP object"),
    _ADDRESS,
    N_("Routes added"),
    N_("OVS interface"),
    _BINDING,
    N_("Pod IP"),
)
_OF_POD = ("Scheduled", "Subnet", "Pod IP")  # the others are repeated for each NIC
_BY_CAUSE = {
    Missing.key: _PORT,
    Disabled.key: N_("Port enabled"),
    **dict.fromkeys((Misplaced.key, NotUp.key, TargetNotRequested.key), _BINDING),
}


def open_steps(steps: Sequence[Finding]) -> Iterator[Finding]:
    """Yield a row for each step after those that have passed. Their cause is the first other one of ``steps``."""
    cause = next(step for step in steps if step.severity not in PASSED)
    done = Counter(english(step.title) for step in steps if step.severity in PASSED)
    names = [
        name for name in _STEPS if not done[name] or (name not in _OF_POD and done[name] < max(done.values()))
    ]
    failed = _BY_CAUSE.get(cause.key, names[0])
    outcome = Outcome.NOT_CHECKED if cause.severity is Severity.UNKNOWN else Outcome.FAILS
    if failed == _PORT and _ADDRESS in names and outcome is Outcome.FAILS:
        failed = _ADDRESS  # the controller needs it for the port, but records it later
    text = tr("this step failed") if outcome is Outcome.FAILS else outcome.label
    yield untyped_finding(Severity.SKIPPED, "pod.step", tr(failed), text, facts={"outcome": outcome.value})
    for name in (name for name in names if name != failed):
        yield untyped_finding(
            Severity.SKIPPED, "pod.step", tr(name), tr("not reached"), facts={"outcome": None}
        )
