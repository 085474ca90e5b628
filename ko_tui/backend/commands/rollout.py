"""The rollout state of a workload, and how to wait for it."""

import time
from collections.abc import Callable
from functools import partial

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.question import fresh_facts
from ko_tui.backend.access.kinds.workloads import Workload
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import (
    DAEMONSETS,
    DEPLOYMENTS,
    PODS,
    STATEFULSETS,
    Cancel,
    ExecCancelledError,
    NotFoundError,
    Resource,
)
from ko_tui.backend.model.facts.rollout_state import Rollout, rollout_of
from ko_tui.backend.model.finding import OnText, quiet
from ko_tui.errors import ClusterError, KoError
from ko_tui.texts.i18n import N_, tr

POLL_SECONDS = 1.0
RESTARTED_AT = "kubectl.kubernetes.io/restartedAt"
"""An annotation of a pod template. A new value replaces the pods, as in kubectl rollout restart."""


class RolloutStuckError(ClusterError):
    """A workload or pod did not become ready in time."""

    title = N_("Pods did not become ready")


class Waiter(Struct, frozen=True):
    """Waits for changes in a cluster, at most ``seconds`` for each. ``on_text`` receives the progress.

    If it is ``patient``, it also waits through errors, such as an outage of the API server.
    """

    cluster: Cluster
    seconds: float
    cancel: Cancel
    on_text: OnText = quiet
    patient: bool = False

    def silent(self) -> Waiter:
        """Return the same waiter without progress messages."""
        return replace(self, on_text=quiet)

    def until(self, pending: Callable[[], str], advice: str = "", *, poll: float = POLL_SECONDS) -> None:
        """Call ``pending`` every ``poll`` seconds until it returns "". Until then it describes what is missing.

        Raises RolloutStuckError with the last description and ``advice``, and ExecCancelledError.
        """
        began = time.monotonic()
        previous = ""
        while text := self._poll(pending):
            if text != previous:
                previous = text
                self.on_text(text)
            if time.monotonic() - began >= self.seconds:
                raise RolloutStuckError(
                    tr("After {seconds:.0f} s: {text}.", seconds=self.seconds, text=text), advice
                )
            if self.cancel.wait(poll):
                raise ExecCancelledError(tr("Stopped waiting. The change continues in the cluster."))

    def _poll(self, pending: Callable[[], str]) -> str:
        try:
            with fresh_facts():
                return pending()
        except ExecCancelledError:
            raise
        except KoError as error:
            if not self.patient:
                raise
            return error.what.rstrip(".")

    def rollout(
        self, resource: Resource, name: str, replicas: int | None = None, *, down: int = 0
    ) -> Rollout:
        """Wait until a workload is rolled out, and return its state.

        ``replicas`` is the exact number of available pods to wait for. ``down`` pods may stay unavailable.
        """
        state = Rollout(name, 0, 0, 0, False)

        def pending() -> str:
            nonlocal state
            state = self._read(resource, name)
            return "" if state.is_done(down) and replicas in (None, state.available) else str(state)

        advice = tr(
            "See kubectl describe and the events of {name} in {namespace}.",
            name=name,
            namespace=self.cluster.namespace_of(name),
        )
        self.until(pending, advice)
        return state

    def restart(self, resource: Resource, name: str, stamp: str, *, down: int = 0) -> Rollout:
        """Replace the pods of a workload, and return its state. A second call with the same ``stamp`` only waits."""
        namespace = self.cluster.namespace_of(name)
        patch = {"spec": {"template": {"metadata": {"annotations": {RESTARTED_AT: stamp}}}}}
        self._check_cancelled()
        self.cluster.patch(resource, namespace, name, patch)
        workload = self.cluster.source.get(resource, namespace, name)
        if Workload(workload).spec.update_strategy.type == "OnDelete":
            self._delete_one_by_one(resource, workload, stamp, down)
        return self.rollout(resource, name, down=down)

    def _delete_one_by_one(self, resource: Resource, workload: KubeObject, stamp: str, down: int) -> None:
        """Delete each pod that lacks the ``stamp``, and wait for its replacement before deleting the next."""
        source = self.cluster.source
        namespace = workload.namespace

        def old_pods() -> list[str]:
            pods = source.list(PODS, namespace=namespace, label_selector=selector_of(workload)).items
            return [pod.name for pod in pods if pod.annotations.get(RESTARTED_AT, "") != stamp]

        def pending(pod: str) -> str:
            state = self._read(resource, workload.name)
            return str(state) if pod in old_pods() or state.available < state.desired - down else ""

        for pod in old_pods():
            self.delete_pod(namespace, pod)
            self.until(partial(pending, pod))

    def delete_pod(self, namespace: str, name: str) -> None:
        """Delete a pod. Raises ExecCancelledError instead if the user has stopped the command."""
        self._check_cancelled()
        self.cluster.delete(PODS, namespace, name)

    def _check_cancelled(self) -> None:
        if self.cancel.cancelled:
            raise ExecCancelledError(tr("Stopped. Restarts that have begun continue in the cluster."))

    def _read(self, resource: Resource, name: str) -> Rollout:
        return rollout_of(self.cluster.source.get(resource, self.cluster.namespace_of(name), name), resource)


def selector_of(workload: KubeObject) -> str:
    """Return the label selector of a workload's pods."""
    labels = Workload(workload).spec.selector.match_labels or {"app": workload.name}
    return ",".join(f"{name}={value}" for name, value in labels.items())


def find_workload(cluster: Cluster, name: str) -> tuple[Resource, KubeObject] | None:
    """Return the kind and the object of Kube-OVN's Deployment, DaemonSet or StatefulSet of this name, or None."""
    for resource in (DEPLOYMENTS, DAEMONSETS, STATEFULSETS):
        try:
            return resource, cluster.source.get(resource, cluster.namespace_of(name), name)
        except NotFoundError:
            continue
    return None
