"""Restart the components of Kube-OVN, one at a time (``kubectl ko reload``)."""

from typing import Literal

from msgspec import Struct

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.pods import CENTRAL, ComponentNotFoundError
from ko_tui.backend.access.replicas.databases import SCHEMA, DatabaseName
from ko_tui.backend.access.source import (
    PODS,
    Cancel,
)
from ko_tui.backend.commands.rollout import Waiter, find_workload, selector_of
from ko_tui.backend.model.facts.rollout_state import rollout_of
from ko_tui.backend.model.finding import OnText
from ko_tui.errors import KoError
from ko_tui.texts.i18n import join, tr
from ko_tui.util.clock import system_time
from ko_tui.util.escaping import utc_time

RestartMethod = Literal["delete", "restart"]
COMPONENTS: tuple[tuple[str, RestartMethod], ...] = (
    ("ovn-central", "delete"),
    ("ovs-ovn", "restart"),
    ("kube-ovn-controller", "delete"),
    ("kube-ovn-cni", "delete"),
    ("kube-ovn-pinger", "delete"),
    ("kube-ovn-monitor", "delete"),
)
"""The order of kubectl-ko: the databases first, then their clients."""
SECONDS = 300.0
DATABASES: tuple[DatabaseName, ...] = ("nb", "sb")


class ReloadStep(Struct, frozen=True):
    """The outcome for one component. It is ``absent`` if the cluster does not have it."""

    component: str
    state: Literal["done", "absent", "failed", "not reached"]
    detail: str = ""


def describe_reload() -> str:
    """Return what a reload does, for the confirmation."""
    steps = (
        tr("delete the pods of {name}", name=name) if method == "delete" else tr("restart {name}", name=name)
        for name, method in COMPONENTS
    )
    plan = tr("Restart Kube-OVN: {parts}", parts=join("; ", steps))
    return plan + tr(". Running connections survive; new ones may wait.")


def reload(
    cluster: Cluster, *, on_text: OnText, cancel: Cancel, seconds: float = SECONDS
) -> list[ReloadStep]:
    """Restart each component, and return a step for each. Stops at the first failure. Needs --allow-write.

    ``seconds`` is the time limit for one component.
    """
    waiter = Waiter(cluster, seconds, cancel, on_text)
    steps: list[ReloadStep] = []
    for component, method in COMPONENTS:
        if any(step.state == "failed" for step in steps):
            steps.append(ReloadStep(component, "not reached"))
            continue
        try:
            steps.append(_restart_component(waiter, component, method))
        except KoError as error:
            on_text(tr("{component}: {problem}", component=component, problem=error.what))
            steps.append(ReloadStep(component, "failed", f"{error.what} {error.next_step}".strip()))
    return steps


def _restart_component(waiter: Waiter, component: str, method: RestartMethod) -> ReloadStep:
    existing = find_workload(waiter.cluster, component)
    if existing is None:
        return ReloadStep(component, "absent", tr("not installed in this cluster"))
    resource, workload = existing
    waiter.on_text(tr("{component}: {method}", component=component, method=method))
    before = rollout_of(workload, resource)
    # Do not wait for pods that were down before, such as one on a dead node.
    down = before.desired - before.available if before.available else 0
    if method == "delete":
        _delete_pods(waiter, workload.namespace, selector_of(workload))
        state = waiter.rollout(resource, component, down=down)
    else:
        state = waiter.restart(resource, component, utc_time(system_time()), down=down)
    waiter.on_text(str(state))
    waiter.cluster.forget()
    if component == CENTRAL:
        waiter.on_text(tr("ovn-central: waiting for a leader of both databases"))
        advice = tr("See ko-tui status for all members, and the ovn-central logs.")
        waiter.silent().until(lambda: _missing_leader(waiter.cluster), advice)
    return ReloadStep(component, "done", state.counts)


def _missing_leader(cluster: Cluster) -> str:
    """Return which database has no leader and why, or "" if both have one."""
    for database in DATABASES:
        cluster.forget_leader(database)
        try:
            leader = cluster.leader(database)
            problem = "" if leader.certain else leader.why
        except ComponentNotFoundError as error:
            problem = error.what
        if problem:
            return tr(
                "no leader of {database}: {problem}", database=SCHEMA[database], problem=problem.rstrip(".")
            )
    return ""


def _delete_pods(waiter: Waiter, namespace: str, selector: str) -> None:
    """Delete pods and wait until they are gone: until then, their workload still counts them as available."""
    source = waiter.cluster.source
    old_pods = source.list(PODS, namespace=namespace, label_selector=selector).items
    old_uids = {pod.metadata.uid for pod in old_pods}
    for pod in old_pods:
        waiter.delete_pod(namespace, pod.name)

    def pending() -> str:
        pods = source.list(PODS, namespace=namespace, label_selector=selector).items
        names = ", ".join(pod.name for pod in pods if pod.metadata.uid in old_uids)
        return tr("{ending} did not terminate", ending=names) if names else ""

    waiter.silent().until(pending, tr("See kubectl describe pod."))
