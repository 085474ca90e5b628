"""Read the state of ovn-central: its pods, the members of both databases, ovn-northd and unfinished restores."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.database_size import max_flows
from ko_tui.backend.cluster.databases import DatabaseName
from ko_tui.backend.cluster.pods import why_not_running
from ko_tui.backend.cluster.runner import CommandRun
from ko_tui.backend.kinds.pods import Pod
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.operations.members import (
    PodRuns,
    leader_endpoints,
    member_commands,
    members_in,
    query_pods,
)
from ko_tui.backend.operations.restore.journal import HELPER_APP, PUT_BACK, is_busy, journal_path, load
from ko_tui.backend.source import (
    ContainerNotFoundError,
    ForbiddenError,
    advice_for_inconclusive,
    is_inconclusive,
)
from ko_tui.backend.status.model import Health, LeaderEndpoint, NorthdHealth, RestoreHealth
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.ovn.output.northd_status import parse_northd

_NORTHD_STATUS = ("ovn-appctl", "-T", "5", "-t", "ovn-northd", "status")
LEADER_LABELS = ("ovn-nb-leader", "ovn-sb-leader", "ovn-northd-leader")


def add_pod_states(health: Health, central_pods: Sequence[KubeObject]) -> None:
    """Add the namespace of the ovn-central pods, their leader labels, and those that crash."""
    pods = [Pod(item) for item in central_pods]
    if pods:
        health.central_namespace = pods[0].namespace
    for label in LEADER_LABELS:
        health.labels[label] = [(pod.name, pod.is_ready) for pod in pods if pod.labels.get(label) == "true"]
    health.crashing = [pod.name for pod in pods if pod.restarts and why_not_running(pod.raw)]


def query_daemons(
    cluster: Cluster, pods: Sequence[KubeObject], databases: Sequence[DatabaseName], max_age: float
) -> Sequence[PodRuns]:
    """Return what ovn-northd and the servers of ``databases`` report in each pod."""
    commands = [_NORTHD_STATUS, *(argv for database in databases for argv in member_commands(database))]
    query = partial(query_pods, cluster, pods, commands)
    return cluster.cache.get((query_daemons, *databases), query, max_age=max_age).value


def add_members(health: Health, pods: Sequence[PodRuns], database: DatabaseName) -> None:
    """Add the members of a database. Raises ForbiddenError if the user may query none of them."""
    members = members_in(pods, database)
    if members and all(member.forbidden for member in members):
        first, *others = members
        if not others:
            raise ForbiddenError(first.problem)
        raise ForbiddenError(tr("{problem} (and {count} more)", problem=first.problem, count=len(others)))
    health.members[database] = members


def add_leader_endpoints(cluster: Cluster, health: Health) -> None:
    """Add the addresses behind the Services that point to the leaders."""
    for service, addresses in leader_endpoints(cluster).items():
        health.endpoints.append(LeaderEndpoint(service, addresses))


def add_northd(health: Health, pods: Sequence[PodRuns]) -> None:
    """Add the state of ovn-northd in each pod. Raises ForbiddenError if the user may query none."""
    outcomes = [(Pod(queried.pod), queried.runs[_NORTHD_STATUS]) for queried in pods]
    refusals = [outcome for _, outcome in outcomes if isinstance(outcome, ForbiddenError)]
    if refusals and len(refusals) == len(outcomes):
        raise refusals[0]
    health.northd += sorted((_northd(pod, run) for pod, run in outcomes), key=lambda northd: northd.pod)


def _northd(pod: Pod, run: CommandRun | KoError) -> NorthdHealth:
    if isinstance(run, KoError):
        return _failed_northd(pod, run)
    status = parse_northd(run.stdout, run.stderr)
    return NorthdHealth(pod.name, pod.node, status.state, status.problem)


def _failed_northd(pod: Pod, error: KoError) -> NorthdHealth:
    """Return an ovn-northd that did not respond. Its problem is worded like a member's, so that it is shown once."""
    if isinstance(error, ContainerNotFoundError) and (why := why_not_running(pod.raw)):
        problem = why
    elif is_inconclusive(error):
        problem = f"{error.title}: {error.what}"
    else:
        problem = error.what
    return NorthdHealth(pod.name, pod.node, "", problem, advice_for_inconclusive(error), error.what)


def add_restore(cluster: Cluster, health: Health) -> None:
    """Add an unfinished restore, from the journal on this machine or else from its pods in the cluster."""
    health.restore = _local_restore(cluster) or _remote_restore(cluster)


def _local_restore(cluster: Cluster) -> RestoreHealth | None:
    path = journal_path(cluster.info)
    journal = load(path) if cluster.live else None
    if journal is None or journal.ended or not journal.events:
        return None
    # The restore is slow to import, and is rarely unfinished.
    from ko_tui.backend.operations.restore.plan import progress_text
    from ko_tui.backend.operations.restore.progress import next_steps

    is_undoing = journal.begun(PUT_BACK)
    step = PUT_BACK if is_undoing else journal.following
    began = journal.events[0].time
    if is_busy(path):
        advice = tr("Wait for it: ko-tui nb restore --status")
        return RestoreHealth("here", advice, step, began, progress_text(journal))
    central_stopped = journal.begun("stop") and ("start" not in journal.done or is_undoing)
    return RestoreHealth("stopped", next_steps(journal), step, began, progress_text(journal), central_stopped)


def _remote_restore(cluster: Cluster) -> RestoreHealth | None:
    pods = cluster.app_pods(HELPER_APP, max_age=2.0)
    if not pods:
        return None
    advice = tr("Find out who is running it, and run ko-tui nb restore --status on their machine.")
    return RestoreHealth("elsewhere", advice, pods=tuple(sorted(pod.name for pod in pods)))


def add_mac_binding_count(cluster: Cluster, health: Health) -> None:
    """Add the number of rows in MAC_Binding."""
    health.mac_bindings = len(cluster.rows("sb", "MAC_Binding", ("_uuid",), max_age=60.0).value)


def add_flow_count(cluster: Cluster, health: Health, max_age: float) -> None:
    """Add the number of logical flows. On a live cluster it is an estimate: counting can block the SB leader."""
    if cluster.live:
        health.logical_flows = max_flows(cluster, max_age)
        health.flows_estimated = True
        return
    from ko_tui.backend.flows.logical import flow_counts  # slow to import, and only needed for a snapshot

    health.logical_flows = sum(flow_counts(cluster).value.values())
