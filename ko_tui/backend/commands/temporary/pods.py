"""Explain why a temporary pod does not start."""

from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.objects import KubeObject
from ko_tui.texts.i18n import tr

POLL_SECONDS = 0.2


def start_problem(item: KubeObject) -> str:
    """Return why a pod does not run, such as ``ImagePullBackOff: Back-off pulling ...``; otherwise its phase."""
    reason, message = _start_state(Pod(item))
    if message:
        return f"{reason}: {message}"
    return reason or tr("state unknown")


def _start_state(pod: Pod) -> tuple[str, str]:
    """Return the reason and message of a waiting container, else of a false condition, else the phase and ""."""
    for container in pod.container_statuses:
        if container.state == "waiting" and container.reason:
            return container.reason, container.message
    for condition in pod.conditions:
        if not condition.is_true and condition.message:
            return condition.reason, condition.message
    return pod.phase, ""
