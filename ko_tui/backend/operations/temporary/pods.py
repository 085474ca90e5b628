"""x"""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import replace

from ko_tui.backend.cluster.pods import is_ready
from ko_tui.backend.finding import quiet
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.operations.rollout import RolloutStuckError, Waiter
from ko_tui.backend.source import (
    PODS,
)
from ko_tui.i18n import tr

POLL_SECONDS = 0.2
# How start_problem begins for a pod that will not start by itself.
STUCK = ("ErrImagePull", "ImagePullBackOff", "InvalidImageName", "CreateContainerConfigError", "Failed")


def start_problem(pod: KubeObject) -> str:
    """Return why a created pod does not run: ``ImagePullBackOff: Back-off pulling ...``, else its phase."""
    for status in pod.status.get("containerStatuses") or []:
        waiting = (status.get("state") or {}).get("waiting") or {}
        if waiting.get("reason"):
            return f"{waiting['reason']}: {waiting.get('message') or ''}".rstrip(": ")
    for condition in pod.status.get("conditions") or []:
        if condition.get("status") != "True" and condition.get("message"):
            return f"{condition.get('reason', '')}: {condition['message']}"
    return str(pod.status.get("phase") or tr("no state is known"))


def wait_for_pods(waiting: Waiter, names: Sequence[str]) -> dict[str, str]:
    """Return the addresses of created pods once all are ready. Raises RolloutStuck with the reason, at once when a pod
    cannot start."""
    cluster = waiting.cluster
    ready = dict[str, str]()

    def missing() -> str:
        pods = [cluster.source.get(PODS, cluster.namespace, name) for name in names]
        for pod in pods:
            if is_ready(pod) and pod.name not in ready:
                ready[pod.name] = str(pod.status.get("podIP") or "")
                waiting.on_text(tr("{name} is ready at {ready}", name=pod.name, ready=ready[pod.name]))
        waits = {pod.name: start_problem(pod) for pod in pods if pod.name not in ready}
        text = "; ".join(f"{name}: {reason}" for name, reason in waits.items())
        if any(reason.startswith(STUCK) for reason in waits.values()):
            raise RolloutStuckError(tr("{text}."), advice, text=text)
        return text

    advice = tr("Check that the image exists and that these nodes can run the pod.")
    replace(waiting, on_text=quiet).until(missing, advice, poll=POLL_SECONDS)
    return ready
