"""The rollout state of Kube-OVN's workloads, waiting for it, and restarting them (``kubectl ko reload``)."""

from __future__ import annotations

import time
from collections.abc import Callable

from msgspec import Struct

from ko_tui.backend.cluster.connection import Connection
from ko_tui.backend.finding import OnText, quiet
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import (
    DAEMONSETS,
    DEPLOYMENTS,
    PODS,
    STATEFULSETS,
    Cancel,
    ExecCancelled,
    NotFound,
    Resource,
)
from ko_tui.errors import ClusterError, KoError
from ko_tui.i18n import N_, tr

POLL_SECONDS = 1.0
MARK = "kubectl.kubernetes.io/restartedAt"  # a template's annotation: another value makes new pods


class RolloutStuckError(ClusterError):
    """A workload or pod did not come up in time."""

    title = N_("Pods did not become ready")


class Rollout(Struct, frozen=True):
    """How far a workload is: pods of its newest form that are available, of those desired."""

    name: str
    desired: int
    updated: int
    available: int
    observed: bool

    def is_done(self, down: int = 0) -> bool:
        """Return whether all pods are new and available, but for ``down`` of them."""
        return self.observed and self.updated >= self.desired and self.available >= self.desired - down

    def __str__(self) -> str:
        return tr(
            "{name}: {available} of {desired} available, {updated} updated",
            name=self.name,
            available=self.available,
            desired=self.desired,
            updated=self.updated,
        )


def rollout_of(workload: KubeObject, resource: Resource) -> Rollout:
    """Return the state from DeploymentStatus or DaemonSetStatus (Kubernetes API reference)."""
    status = workload.status
    observed = int(status.get("observedGeneration") or 0) >= workload.metadata.generation
    if resource == DAEMONSETS:
        return Rollout(
            workload.name,
            int(status.get("desiredNumberScheduled") or 0),
            int(status.get("updatedNumberScheduled") or 0),
            int(status.get("numberAvailable") or 0),
            observed,
        )
    replicas = workload.spec.get("replicas")
    return Rollout(
        workload.name,
        1 if replicas is None else int(replicas),
        int(status.get("updatedReplicas") or 0),
        int(status.get("availableReplicas") or 0),
        observed,
    )


class Waiter(Struct, frozen=True):
    """How changes in a cluster are waited for: each at most so many ``seconds``; ``on_text`` gets the progress.

    With ``patient``, errors count as something that is not there yet: the API server may be away for a while.
    """

    cluster: Connection
    seconds: float
    cancel: Cancel
    on_text: OnText = quiet
    patient: bool = False

    def until(self, missing: Callable[[], str], advice: str = "", *, poll: float = POLL_SECONDS) -> None:
        """Wait until ``missing``, which names what is not there yet, returns ""; ``on_text`` gets each new text.

        Raises RolloutStuck with the last text and ``advice``, and ExecCancelled.
        """
        began = time.monotonic()
        last = ""
        while text := self._missing(missing):
            if text != last:
                last = text
                self.on_text(text)
            if time.monotonic() - began >= self.seconds:
                raise RolloutStuckError(
                    tr("After {seconds:.0f} s: {text}.", seconds=self.seconds, text=text), advice
                )
            if self.cancel.wait(poll):
                raise ExecCancelled(tr("Stopped waiting. The change continues in the cluster."))

    def _missing(self, missing: Callable[[], str]) -> str:
        try:
            return missing()
        except ExecCancelled:
            raise
        except KoError as error:
            if not self.patient:
                raise
            return error.what.rstrip(".")

    def rollout(
        self, resource: Resource, name: str, replicas: int | None = None, *, down: int = 0
    ) -> Rollout:
        """Wait until a workload is rolled out, with so many pods if given, but for ``down``; return its state."""
        state = Rollout(name, 0, 0, 0, False)

        def missing() -> str:
            nonlocal state
            state = rollout_of(self.cluster.source.get(resource, self.cluster.namespace, name), resource)
            return "" if state.is_done(down) and replicas in (None, state.available) else str(state)

        self.until(
            missing,
            tr(
                "See kubectl describe and the events of {name} in {namespace}.",
                name=name,
                namespace=self.cluster.namespace,
            ),
        )
        return state

    def restart(self, resource: Resource, name: str, mark: str, *, down: int = 0) -> Rollout:
        """Replace the pods of a workload, once for this ``mark``: asked again with the same one, it only waits.

        Old pods are deleted one after the other where the DaemonSet only replaces deleted ones (OnDelete).
        """
        source = self.cluster.source
        namespace = self.cluster.namespace
        source.patch(
            resource, namespace, name, {"spec": {"template": {"metadata": {"annotations": {MARK: mark}}}}}
        )
        workload = source.get(resource, namespace, name)

        def old_pods() -> list[str]:
            pods = source.list(PODS, namespace=namespace, label_selector=selector_of(workload)).items
            return [p.name for p in pods if p.metadata.annotations.get(MARK, "") != mark]

        if (workload.spec.get("updateStrategy") or {}).get("type") == "OnDelete":
            for pod in old_pods():

                def missing(pod: str = pod) -> str:
                    state = rollout_of(source.get(resource, namespace, name), resource)
                    return str(state) if pod in old_pods() or state.available < state.desired - down else ""

                source.delete(PODS, namespace, pod)
                self.until(missing)
        return self.rollout(resource, name, down=down)


def selector_of(workload: KubeObject) -> str:
    """Return the label selector of a workload's pods."""
    labels: dict[str, str] = (workload.spec.get("selector") or {}).get("matchLabels") or {
        "app": workload.name
    }
    return ",".join(f"{name}={value}" for name, value in labels.items())


def find_workload(cluster: Connection, name: str) -> tuple[Resource, KubeObject] | None:
    """Return the Deployment, DaemonSet or StatefulSet of that name and its kind; None for none."""
    for resource in (DEPLOYMENTS, DAEMONSETS, STATEFULSETS):
        try:
            return resource, cluster.source.get(resource, cluster.namespace, name)
        except NotFound:
            continue
    return None
