"""x"""

from __future__ import annotations

import time
from collections.abc import Callable
from contextlib import suppress
from typing import Literal

from ko_tui.backend.cluster.all_nodes import ask_all
from ko_tui.backend.cluster.connection import Connection
from ko_tui.backend.cluster.pods import CENTRAL, Database, is_ready, ref
from ko_tui.backend.finding import OnText
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.operations.members import probe_members
from ko_tui.backend.operations.perf.model import (
    Recovery,
)
from ko_tui.backend.operations.rollout import RolloutStuckError, Waiter, find_workload, rollout_of
from ko_tui.backend.source import PODS, Cancel
from ko_tui.errors import ClusterError, KoError
from ko_tui.i18n import N_, tr
from ko_tui.ovn.output.cluster_status import parse_northd

Role = Literal["nb", "sb", "northd"]
ROLES: dict[Role, str] = {
    "nb": tr("leads the northbound database"),
    "sb": tr("leads the southbound database"),
    "northd": tr("has the active ovn-northd"),
}
RECOVERY_SECONDS = 180.0
SETTLE_SECONDS = 30.0
POLL_SECONDS = 0.2
NORTHD = ("ovn-appctl", "-T", "5", "-t", "ovn-northd", "status")


class UnsafeFailoverError(ClusterError):
    """Killing a leader now could do harm that does not pass by itself."""

    title = N_("No leader is killed")

    exit_code = 2


def check_members_healthy(cluster: Connection) -> None:
    """Raises LeadersStay unless every member of ovn-central is well."""
    pods = cluster.app_pods(CENTRAL, max_age=0.0)
    if not pods:
        raise UnsafeFailoverError(tr("No ovn-central pod found in this cluster."))
    ill: list[str] = [tr("{name} is not ready", name=p.name) for p in pods if not is_ready(p)]
    databases: tuple[Database, ...] = ("nb", "sb")
    for database in databases:
        for member in probe_members(cluster, database):
            status = member.status
            if member.problem:
                ill.append(f"{member.pod}: {member.problem}")
            elif status.kind == "clustered" and status.status != "cluster member":
                ill.append(
                    tr(
                        "{pod}: {database} is {status}",
                        pod=member.pod,
                        database=database,
                        status=status.status,
                    )
                )
            elif status.kind == "clustered" and len(status.servers) != len(pods):
                ill.append(
                    tr(
                        "{pod}: {database} has {count} servers instead of {expected}",
                        pod=member.pod,
                        database=database,
                        count=len(status.servers),
                        expected=len(pods),
                    )
                )
    if ill:
        raise UnsafeFailoverError(
            tr("Unhealthy ovn-central members: {ill}.", ill="; ".join(sorted(set(ill))[:4])),
            tr("With a member down, killing a leader may cost the quorum; see ko-tui status."),
        )


def measure_recovery(
    cluster: Connection, role: Role, *, on_text: OnText, cancel: Cancel, seconds: float = RECOVERY_SECONDS
) -> Recovery:
    """Kill the leader and time what follows. Raises LeadersStay before, ExecCancelled while waiting."""
    check_members_healthy(cluster)
    found: list[KubeObject] = []
    uid = ""

    def led() -> str:
        leader = leading_pod(cluster, role)
        found[:] = [leader] if leader is not None and leader.metadata.uid != uid else []
        return "" if found else tr("no leader")

    # ovn-northd becomes active some time after the database.
    if _seconds_until(led, Waiter(cluster, SETTLE_SECONDS, cancel, patient=True)) is None:
        raise UnsafeFailoverError(tr("No pod {roles}.", roles=ROLES[role]), tr("See ko-tui status."))
    old = found[0]
    uid = old.metadata.uid
    on_text(tr("deleting {name}, which {roles}", name=old.name, roles=ROLES[role]))
    began = time.monotonic()
    cluster.source.delete(PODS, cluster.namespace, old.name)
    cluster.answers.forget()

    def complete() -> str:
        pods = cluster.app_pods(CENTRAL, max_age=0.0)
        workload = find_workload(cluster, CENTRAL)
        if workload is None or any(p.metadata.uid == uid for p in pods):
            return tr("not replaced")
        state = rollout_of(workload[1], workload[0])
        if not state.is_done() or sum(is_ready(p) for p in pods) < state.desired:
            return str(state)
        check_members_healthy(cluster)
        return ""

    waiting = Waiter(cluster, seconds, cancel, patient=True)
    serving = _seconds_until(led, waiting, began)
    if serving is None:
        return Recovery(
            role, old.name, problem=tr("no other took its place within {seconds:.0f} s", seconds=seconds)
        )
    successor = found[0].name
    on_text(
        tr(
            "{successor} {roles} after {serving:.1f} s",
            successor=successor,
            roles=ROLES[role],
            serving=serving,
        )
    )
    whole = _seconds_until(complete, waiting, began)
    if whole is None:
        problem = tr("ovn-central did not recover within {seconds:.0f} s", seconds=seconds)
        return Recovery(role, old.name, successor, serving, None, problem)
    on_text(tr("ovn-central recovered after {whole:.1f} s", whole=whole))
    return Recovery(role, old.name, successor, serving, whole)


def _seconds_until(missing: Callable[[], str], waiting: Waiter, began: float = 0.0) -> float | None:
    """Return the seconds from ``began`` until nothing is missing; None when that takes too long."""
    with suppress(RolloutStuckError):
        waiting.until(missing, poll=POLL_SECONDS)
        return round(time.monotonic() - began, 2)
    return None


def leading_pod(cluster: Connection, role: Role) -> KubeObject | None:
    """Return the pod that leads; None when none reports it."""
    pods = [p for p in cluster.app_pods(CENTRAL, max_age=0.0) if is_ready(p)]
    if role == "northd":
        for pod, run in ask_all(pods, lambda p: cluster.run(ref(p), NORTHD, timeout=8)):
            if not isinstance(run, KoError) and parse_northd(run.stdout, run.stderr).state == "active":
                return pod
        return None
    cluster.answers.forget(("leader", role))
    leader = cluster.leader(role)
    return next((p for p in pods if leader.certain and p.name == leader.pod.name), None)
