"""The rollout state of Kube-OVN's workloads, waiting for it, and restarting them (``kubectl ko reload``)."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import Literal

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.databases import SCHEMA, DatabaseName
from ko_tui.backend.cluster.pods import CENTRAL, ComponentNotFoundError
from ko_tui.backend.finding import OnText, quiet
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import (
    DAEMONSETS,
    DEPLOYMENTS,
    PODS,
    STATEFULSETS,
    Cancel,
    ExecCancelledError,
    NotFoundError,
    Resource,
)
from ko_tui.catalog import text_for
from ko_tui.errors import ClusterError, KoError
from ko_tui.i18n import N_, join, tr
from ko_tui.util.escaping import utc_time

POLL_SECONDS = 1.0
MARK = "kubectl.kubernetes.io/restartedAt"  # a template's annotation: another value makes new pods


class RolloutStuck(ClusterError):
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


class Waiting(Struct, frozen=True):
    """How changes in a cluster are waited for: each at most so many ``seconds``; ``on_text`` gets the progress.

    With ``patient``, errors count as something that is not there yet: the API server may be away for a while.
    """

    cluster: Cluster
    seconds: float
    cancel: Cancel
    on_text: OnText = quiet
    patient: bool = False

    def until(self, missing: Callable[[], str], advice: str = "", *, poll: float = POLL_SECONDS) -> None:
        """Wait until ``missing``, which names what is not there yet, returns ""; ``on_text`` gets each new text.

        Raises RolloutStuck with the last text and ``advice``, and ExecCancelledError.
        """
        began = time.monotonic()
        last = ""
        while text := self._missing(missing):
            if text != last:
                last = text
                self.on_text(text)
            if time.monotonic() - began >= self.seconds:
                raise RolloutStuck(
                    tr("After {seconds:.0f} s: {text}.", seconds=self.seconds, text=text), advice
                )
            if self.cancel.wait(poll):
                raise ExecCancelledError(tr("Stopped waiting. The change continues in the cluster."))

    def _missing(self, missing: Callable[[], str]) -> str:
        try:
            return missing()
        except ExecCancelledError:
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


def find_workload(cluster: Cluster, name: str) -> tuple[Resource, KubeObject] | None:
    """Return the Deployment, DaemonSet or StatefulSet of that name and its kind; None for none."""
    for resource in (DEPLOYMENTS, DAEMONSETS, STATEFULSETS):
        try:
            return resource, cluster.source.get(resource, cluster.namespace, name)
        except NotFoundError:
            continue
    return None


# -- Restarting Kube-OVN --


# In the order of kubectl-ko: databases first, then what reads them.
COMPONENTS: tuple[tuple[str, Literal["delete", "restart"]], ...] = (
    ("ovn-central", "delete"),
    ("ovs-ovn", "restart"),
    ("kube-ovn-controller", "delete"),
    ("kube-ovn-cni", "delete"),
    ("kube-ovn-pinger", "delete"),
    ("kube-ovn-monitor", "delete"),
)
SECONDS = 300.0
DATABASES: tuple[DatabaseName, ...] = ("nb", "sb")


class ReloadStep(Struct, frozen=True):
    """``state`` is done, absent (this cluster does not have it), failed or not reached."""

    component: str
    state: Literal["done", "absent", "failed", "not reached"]
    detail: str = ""


def plan_text() -> str:
    """Return what a reload does, for the confirmation."""
    keys = {"delete": "operations.delete_pods"}
    parts = (text_for(keys.get(how, "operations.restart"), name=name) for name, how in COMPONENTS)
    restart = tr("Restart Kube-OVN: {parts}", parts=join("; ", parts))
    return restart + tr(". Running connections survive; new ones may wait.")


def reload(
    cluster: Cluster, *, on_text: OnText, cancel: Cancel, seconds: float = SECONDS
) -> list[ReloadStep]:
    """Restart everything; the steps tell what was done. Needs --allow-write."""
    waiting = Waiting(cluster, seconds, cancel, on_text)
    steps: list[ReloadStep] = []
    for component, how in COMPONENTS:
        if steps and steps[-1].state in ("failed", "not reached"):
            steps.append(ReloadStep(component, "not reached"))
            continue
        try:
            steps.append(_one(waiting, component, how))
        except KoError as error:
            on_text(tr("{component}: {problem}", component=component, problem=error.what))
            steps.append(ReloadStep(component, "failed", f"{error.what} {error.next_step}".strip()))
    return steps


def _one(waiting: Waiting, component: str, how: str) -> ReloadStep:
    cluster = waiting.cluster
    existing = find_workload(cluster, component)
    if existing is None:
        return ReloadStep(component, "absent", tr("this cluster does not have it"))
    resource, workload = existing
    waiting.on_text(tr("{component}: {how}", component=component, how=how))
    before = rollout_of(workload, resource)
    # Such as the pod of a removed member of the databases, or one on a dead node.
    down = before.desired - before.available if before.available else 0
    if how == "delete":
        _delete_pods(waiting, selector_of(workload))
        state = waiting.rollout(resource, component, down=down)
    else:
        state = waiting.restart(resource, component, utc_time(time.time()), down=down)
    waiting.on_text(str(state))
    cluster.cache.forget()
    if component == CENTRAL:
        waiting.on_text(tr("ovn-central: waiting for a leader of both databases"))
        _wait_for_leaders(waiting)
    return ReloadStep(component, "done", str(state).removeprefix(f"{component}: "))


def _wait_for_leaders(waiting: Waiting) -> None:
    """Wait until both databases have a leader: restarted servers hold an election first."""
    cluster = waiting.cluster

    def missing() -> str:
        for database in DATABASES:
            cluster.cache.forget(("leader", database), ("pods", (CENTRAL,)))
            try:
                leader = cluster.leader(database)
                why = "" if leader.certain else leader.why
            except ComponentNotFoundError as error:
                why = error.what
            if why:
                return tr(
                    "no leader of {database}: {problem}", database=SCHEMA[database], problem=why.rstrip(".")
                )
        return ""

    replace(waiting, on_text=quiet).until(
        missing, tr("See ko-tui status for all members, and the ovn-central logs.")
    )


def _delete_pods(waiting: Waiting, selector: str) -> None:
    """Delete pods, and wait until they are gone: until then their workload still counts them as available."""
    source = waiting.cluster.source
    namespace = waiting.cluster.namespace
    old = source.list(PODS, namespace=namespace, label_selector=selector).items
    uids = {pod.metadata.uid for pod in old}
    for pod in old:
        source.delete(PODS, namespace, pod.name)

    def missing() -> str:
        pods = source.list(PODS, namespace=namespace, label_selector=selector).items
        ending = ", ".join(p.name for p in pods if p.metadata.uid in uids)
        return tr("{ending} did not end", ending=ending) if ending else ""

    replace(waiting, on_text=quiet).until(missing, tr("See kubectl describe pod."))
