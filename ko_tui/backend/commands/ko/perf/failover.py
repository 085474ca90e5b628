"""Delete a leader of ovn-central and measure how long the recovery takes."""

from __future__ import annotations

import time
from typing import Literal

from ko_tui.backend.access.cluster.all_nodes import map_parallel
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.pods import CENTRAL, tool_container
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.replicas.databases import DatabaseName
from ko_tui.backend.access.source import PODS, Cancel
from ko_tui.backend.commands.ko.perf.model import (
    Recovery,
)
from ko_tui.backend.commands.rollout import RolloutStuckError, Waiter, find_workload
from ko_tui.backend.model.facts.members import RaftMember, probe_members
from ko_tui.backend.model.facts.northd import NORTHD_STATUS
from ko_tui.backend.model.facts.rollout_state import rollout_of
from ko_tui.backend.model.finding import OnText
from ko_tui.errors import ClusterError, KoError
from ko_tui.ovn.output.northd_status import parse_northd
from ko_tui.texts.i18n import N_, english, tr

LeaderRole = Literal["nb", "sb", "northd"]
ROLES: dict[LeaderRole, str] = {
    "nb": N_("leads the northbound database"),
    "sb": N_("leads the southbound database"),
    "northd": N_("has the active ovn-northd"),
}
RECOVERY_SECONDS = 180.0
SETTLE_SECONDS = 30.0  # ovn-northd becomes active some time after the databases have a leader.
POLL_SECONDS = 0.2


class UnsafeFailoverError(ClusterError):
    """Deleting a leader now could cause an outage that does not end by itself."""

    title = N_("No leader was killed")
    exit_code = 2


def check_members_healthy(cluster: Cluster) -> None:
    """Raise UnsafeFailoverError unless every member of ovn-central is healthy."""
    pods = [Pod(item) for item in cluster.fresh_pods(CENTRAL)]
    if not pods:
        raise UnsafeFailoverError(tr("No ovn-central pod found in this cluster."))
    problems = {tr("{name} is not ready", name=pod.name) for pod in pods if not pod.is_ready}
    databases: tuple[DatabaseName, ...] = ("nb", "sb")
    for database in databases:
        problems |= {
            _member_problem(member, database, len(pods)) for member in probe_members(cluster, database)
        }
    if problems := problems - {""}:
        raise UnsafeFailoverError(
            tr(
                "Unhealthy ovn-central members: {problems}.",
                problems="; ".join(sorted(problems, key=english)[:4]),
            ),
            tr("With a member down, killing a leader may break quorum; see ko-tui status."),
        )


def _member_problem(member: RaftMember, database: DatabaseName, pod_count: int) -> str:
    status = member.status
    if member.problem:
        return f"{member.pod}: {member.problem}"
    if status.kind != "clustered":
        return ""
    if status.status != "cluster member":
        return tr("{pod}: {database} is {status}", pod=member.pod, database=database, status=status.status)
    if len(status.servers) != pod_count:
        return tr(
            "{pod}: {database} has {count} servers instead of {expected}",
            pod=member.pod,
            database=database,
            count=len(status.servers),
            expected=pod_count,
        )
    return ""


def measure_recovery(
    cluster: Cluster,
    role: LeaderRole,
    *,
    on_text: OnText,
    cancel: Cancel,
    seconds: float = RECOVERY_SECONDS,
) -> Recovery:
    """Delete the pod that has a role, and time the recovery. Each phase may take ``seconds``.

    Raises UnsafeFailoverError before anything is deleted, and ExecCancelledError while waiting.
    """
    check_members_healthy(cluster)
    duty = tr(ROLES[role])
    old = _wait_for_leader(Waiter(cluster, SETTLE_SECONDS, cancel, patient=True), role)
    if old is None:
        raise UnsafeFailoverError(tr("No pod {roles}.", roles=duty), tr("See ko-tui status."))
    on_text(tr("deleting {name}, which {roles}", name=old.name, roles=duty))
    began = time.monotonic()
    cluster.source.delete(PODS, old.namespace, old.name)
    cluster.forget()

    waiter = Waiter(cluster, seconds, cancel, patient=True)
    successor = _wait_for_leader(waiter, role, other_than=old.uid)
    if successor is None:
        return Recovery(
            role, old.name, problem=tr("no other pod took over within {seconds:.0f} s", seconds=seconds)
        )
    serving = round(time.monotonic() - began, 2)
    on_text(
        tr("{successor} {roles} after {serving:.1f} s", successor=successor.name, roles=duty, serving=serving)
    )

    try:
        waiter.until(lambda: _pending_recovery(cluster, old.uid), poll=POLL_SECONDS)
    except RolloutStuckError:
        problem = tr("ovn-central did not recover within {seconds:.0f} s", seconds=seconds)
        return Recovery(role, old.name, successor.name, serving, problem=problem)
    whole = round(time.monotonic() - began, 2)
    on_text(tr("ovn-central recovered after {whole:.1f} s", whole=whole))
    return Recovery(role, old.name, successor.name, serving, whole)


def _wait_for_leader(waiter: Waiter, role: LeaderRole, *, other_than: str = "") -> Pod | None:
    """Return the pod that has a role, unless its UID is ``other_than``; None if there is none in time."""
    leader: Pod | None = None

    def pending() -> str:
        nonlocal leader
        leader = _leading_pod(waiter.cluster, role)
        return "" if leader is not None and leader.uid != other_than else tr("no leader")

    try:
        waiter.until(pending, poll=POLL_SECONDS)
    except RolloutStuckError:
        return None
    return leader


def _leading_pod(cluster: Cluster, role: LeaderRole) -> Pod | None:
    pods = [pod for pod in map(Pod, cluster.fresh_pods(CENTRAL)) if pod.is_ready]
    if role == "northd":
        for pod, run in map_parallel(
            pods, lambda pod: cluster.run(tool_container(pod.raw), NORTHD_STATUS, timeout=8)
        ):
            if not isinstance(run, KoError) and parse_northd(run.stdout, run.stderr).state == "active":
                return pod
        return None
    cluster.forget_leader(role)
    leader = cluster.leader(role)
    return next((pod for pod in pods if leader.certain and pod.name == leader.pod.name), None)


def _pending_recovery(cluster: Cluster, deleted_uid: str) -> str:
    """Return what ovn-central still lacks, or "". Raises UnsafeFailoverError while a member is unhealthy."""
    pods = [Pod(item) for item in cluster.fresh_pods(CENTRAL)]
    existing = find_workload(cluster, CENTRAL)
    if existing is None or any(pod.uid == deleted_uid for pod in pods):
        return tr("not replaced")
    resource, workload = existing
    state = rollout_of(workload, resource)
    if not state.is_done() or sum(pod.is_ready for pod in pods) < state.desired:
        return str(state)
    check_members_healthy(cluster)
    return ""
