"""x"""

from __future__ import annotations

import time
from typing import Literal

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.cluster.connection import Connection
from ko_tui.backend.cluster.pods import CENTRAL, SCHEMA, Database, NoSuchPart
from ko_tui.backend.finding import OnText, quiet
from ko_tui.backend.operations.rollout import Waiter, find_workload, rollout_of, selector_of
from ko_tui.backend.source import (
    PODS,
    Cancel,
)
from ko_tui.catalog import text_for
from ko_tui.errors import KoError
from ko_tui.i18n import join, tr
from ko_tui.util.escaping import utc_time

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
DATABASES: tuple[Database, ...] = ("nb", "sb")


class ReloadStep(Struct, frozen=True):
    """``state`` is done, absent (this cluster does not have it), failed or not reached."""

    component: str
    state: Literal["done", "absent", "failed", "not reached"]
    detail: str = ""


def describe_reload() -> str:
    """Return what a reload does, for the confirmation."""
    keys = {"delete": "operations.delete_pods"}
    parts = (text_for(keys.get(how, "operations.restart"), name=name) for name, how in COMPONENTS)
    restart = tr("Restart Kube-OVN: {parts}", parts=join("; ", parts))
    return restart + tr(". Running connections survive; new ones may wait.")


def reload(
    cluster: Connection, *, on_text: OnText, cancel: Cancel, seconds: float = SECONDS
) -> list[ReloadStep]:
    """Restart everything; the steps tell what was done. Needs --allow-write."""
    waiting = Waiter(cluster, seconds, cancel, on_text)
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


def _one(waiting: Waiter, component: str, how: str) -> ReloadStep:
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
    cluster.answers.forget()
    if component == CENTRAL:
        waiting.on_text(tr("ovn-central: waiting for a leader of both databases"))
        _wait_for_leaders(waiting)
    return ReloadStep(component, "done", str(state).removeprefix(f"{component}: "))


def _wait_for_leaders(waiting: Waiter) -> None:
    """Wait until both databases have a leader: restarted servers hold an election first."""
    cluster = waiting.cluster

    def missing() -> str:
        for database in DATABASES:
            cluster.answers.forget(("leader", database), ("pods", (CENTRAL,)))
            try:
                leader = cluster.leader(database)
                why = "" if leader.certain else leader.why
            except NoSuchPart as error:
                why = error.what
            if why:
                return tr(
                    "no leader of {database}: {problem}", database=SCHEMA[database], problem=why.rstrip(".")
                )
        return ""

    replace(waiting, on_text=quiet).until(
        missing, tr("See ko-tui status for all members, and the ovn-central logs.")
    )


def _delete_pods(waiting: Waiter, selector: str) -> None:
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
