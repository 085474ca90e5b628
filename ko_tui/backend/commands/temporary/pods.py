"""Wait for temporary pods, and explain why one does not start."""

from __future__ import annotations

from collections.abc import Sequence

from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import (
    PODS,
)
from ko_tui.backend.commands.rollout import RolloutStuckError, Waiter
from ko_tui.texts.i18n import tr

POLL_SECONDS = 0.2
# A container that waits for one of these reasons does not start without a change.
_FATAL_REASONS = (
    "ErrImagePull",
    "ImagePullBackOff",
    "InvalidImageName",
    "CreateContainerConfigError",
    "Failed",
)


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


def wait_for_pods(waiter: Waiter, names: Sequence[str]) -> dict[str, str]:
    """Wait until temporary pods are ready, and return their addresses by name.

    Raises RolloutStuckError when the time is over, and at once if a pod cannot start.
    """
    cluster = waiter.cluster
    advice = tr("Check that the image exists and that these nodes can run the pod.")
    addresses: dict[str, str] = {}

    def pending() -> str:
        pods = [Pod(cluster.source.get(PODS, cluster.namespace, name)) for name in names]
        for pod in pods:
            if pod.is_ready and pod.name not in addresses:
                addresses[pod.name] = pod.ip
                waiter.on_text(tr("{name} is ready at {ready}", name=pod.name, ready=pod.ip))
        unready = [pod for pod in pods if pod.name not in addresses]
        problems = "; ".join(f"{pod.name}: {start_problem(pod.raw)}" for pod in unready)
        if any(_start_state(pod)[0].startswith(_FATAL_REASONS) for pod in unready):
            raise RolloutStuckError(tr("{text}.", text=problems), advice)
        return problems

    waiter.silent().until(pending, advice, poll=POLL_SECONDS)
    return addresses
