"""Choose the verdict on a pod that has been set up."""

from collections.abc import Sequence

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.commands.pod_states.pod_network import failure_headline, headline
from ko_tui.backend.commands.pod_states.port_states import is_policy_note
from ko_tui.backend.commands.status.connections import STEP_NAMES, TARGET_PHRASES
from ko_tui.backend.commands.status.unreached import lost_target
from ko_tui.backend.commands.why.connection_faults import FailingDestination, PathNotChecked
from ko_tui.backend.commands.why.destinations import Unaccepted
from ko_tui.backend.commands.why.doubts import is_only_allowed
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import is_up_to_guest
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.model.severity import Severity
from ko_tui.texts.i18n import join, tr


def pod_title(nic: Endpoint, checks: Sequence[Finding]) -> str:
    """Return the verdict on a pod that has been set up; "" if it has no problem."""
    problems = [check for check in checks if check.severity in (Severity.CRITICAL, Severity.WARNING)]
    if problems:
        return _problem_title(nic, min(problems, key=is_up_to_guest))
    if unknown := next((check for check in checks if check.severity is Severity.UNKNOWN), None):
        return (
            _unverified_title(nic, checks)
            if isinstance(unknown.fault, PathNotChecked)
            else failure_headline(nic, unknown)
        )
    policy = next(filter(is_policy_note, checks), None)
    return tr("{pod}: {cause}", pod=nic.key, cause=policy.title) if policy else _unverified_title(nic, checks)


def _unverified_title(nic: Endpoint, checks: Sequence[Finding]) -> str:
    """Return the verdict on a pod without a problem; "" if all of its paths were verified."""
    names = [tr(STEP_NAMES[each.fault.target]) for each in checks if isinstance(each.fault, PathNotChecked)]
    if not names:
        allowed = tr("{pod} is set up, and no fault was found on its paths.", pod=nic.key)
        return Outcome.ALLOWED.headline(allowed) if is_only_allowed(checks) else ""
    return tr(
        "{pod} is set up. Paths not checked: {names}.", pod=nic.key, names=join(", ", dict.fromkeys(names))
    )


def _problem_title(nic: Endpoint, cause: Finding) -> str:
    if isinstance(cause.fault, FailingDestination | Unaccepted):
        return cause.title
    if target := lost_target(cause):
        name = tr(TARGET_PHRASES[target])
        return headline(nic, tr("{pod} has a problem reaching {name}", pod=nic.key, name=name), cause)
    return headline(nic, tr("{pod} has a network problem", pod=nic.key), cause)
