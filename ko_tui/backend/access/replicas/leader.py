"""Find the ovn-central pod that leads a database.

Kube-OVN's leader checker writes its labels every five seconds, so during a failure they can be stale, on two pods, or
on a dead pod. The ``cluster/status`` of each server (ovsdb-server(1)) decides instead.
"""

import re
from collections.abc import Sequence
from concurrent.futures import FIRST_COMPLETED, Executor, wait

from msgspec import Struct

from ko_tui.backend.access.cluster.pods import ComponentNotFoundError, tool_container, why_not_running
from ko_tui.backend.access.cluster.runner import CommandRun, RunInPod
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.replicas.databases import SCHEMA, DatabaseName
from ko_tui.backend.access.source import (
    ApiUnavailableError,
    ContainerNotFoundError,
    ExecInterruptedError,
    ForbiddenError,
    NotFoundError,
    NotInSnapshotError,
    PodRef,
    PodUnreachableError,
    UnauthorizedError,
    is_inconclusive,
)
from ko_tui.errors import KoError, PolicyRefusal
from ko_tui.ovn.output.cluster_status import RaftStatus, parse_status
from ko_tui.texts.i18n import tr
from ko_tui.util.clock import now, time_limit

LEADER_AGE = 10.0  # seconds for which the leader is cached
LEADER_ATTEMPTS = 3
POD_GONE = (ApiUnavailableError, ExecInterruptedError, ContainerNotFoundError, NotFoundError)
CUT_OFF_SECONDS = 1.0  # how long to wait for other servers once one is disconnected from its cluster


class DatabaseLeader(Struct, frozen=True):
    """The pod to read a database from.

    ``certain`` is False if no server leads most of the pods. ``pod`` is then one whose data may be stale, and
    tools need ``--no-leader-only``. ``cut_off`` means that this follower is disconnected from its cluster: OVN's own
    tools reject such a server (lib/ovsdb-cs.c), but ovsdb-client can read it. ``why`` explains the choice to the user.
    ``status`` is what a certain leader reported.
    """

    pod: PodRef
    certain: bool
    why: str
    cut_off: bool = False
    status: RaftStatus = RaftStatus("silent")


class _ServerStatus(Struct, frozen=True):
    """What the database server in a pod printed for :func:`role_command`."""

    pod: Pod
    run: CommandRun
    running_pods: int

    @property
    def role(self) -> str:
        """leader, follower, candidate, standalone (without Raft), unknown, or "" if the server did not respond.

        The role is unknown if the server runs Raft, but not for this database, as after the removal of a member.
        """
        if role := re.search(r"^Role: (\w+)", self.run.stdout, re.MULTILINE):
            return role[1]
        if "unknown cluster" in self.run.stderr:
            return "unknown"
        return "standalone" if "not a valid command" in self.run.stderr else ""

    @property
    def raft(self) -> RaftStatus:
        return parse_status(self.run.stdout, self.run.stderr)

    @property
    def leads(self) -> bool:
        """Whether it leads a cluster that has most of the running pods. After a split, the others have a leader too."""
        if self.role == "leader":
            return not 0 < 2 * len(self.raft.servers) <= self.running_pods
        return self.role == "standalone"

    @property
    def has_leader(self) -> bool:
        return re.search(r"^Leader: (?!unknown)", self.run.stdout, re.MULTILINE) is not None

    @property
    def is_cut_off(self) -> bool:
        """Whether the server is disconnected from its cluster (ovsdb(7), "Understanding Cluster Consistency")."""
        return re.search(r"^Status: disconnected", self.run.stdout, re.MULTILINE) is not None


def role_command(database: DatabaseName) -> tuple[str, ...]:
    """Return the command that prints the role of a member. It also works without quorum."""
    socket = f"/var/run/ovn/ovn{database}_db.ctl"
    return ("ovn-appctl", "-T", "5", "-t", socket, "cluster/status", SCHEMA[database])


def find_leader(
    database: DatabaseName, central: Sequence[KubeObject], run: RunInPod, pool: Executor, head_start: float
) -> DatabaseLeader:
    """Return the leader among the ovn-central pods, or else the best follower.

    For ``head_start`` seconds, only the labelled leader is queried. Raises ComponentNotFoundError if no pod runs or
    responds, or the error that prevented the queries.
    """
    return _LeaderSearch(database, [Pod(pod) for pod in central], run, pool).find(head_start)


class _LeaderSearch:
    """Queries the labelled pod first, then all ready pods, and then those that run but are not ready.

    A pod is not ready if its servers are cut off or its northd has ended (kube-ovn ovn-healthcheck.sh). It can still
    be the leader, or the only pod left.
    """

    def __init__(self, database: DatabaseName, pods: Sequence[Pod], run: RunInPod, pool: Executor) -> None:
        self._database = database
        self._run = run
        self._pool = pool
        self._pods = pods
        self._ready = [pod for pod in pods if pod.is_ready]
        self._unready = [pod for pod in pods if pod.is_running and not pod.is_ready]
        self._running = [*self._ready, *self._unready]
        self._label = f"ovn-{database}-leader"
        self._labelled = [pod for pod in pods if pod.labels.get(self._label) == "true"]
        self._errors: list[KoError] = []

    def find(self, head_start: float) -> DatabaseLeader:
        if not self._running:
            raise self._no_running_pod()
        labelled = [pod for pod in self._labelled if pod.is_ready]
        if len(labelled) != 1:
            return self._choose(self._query_all(self._ready))
        others = [pod for pod in self._ready if pod is not labelled[0]]
        first = self._pool.submit(self._query, labelled[0])
        if not wait([first], time_limit(head_start)).done:
            statuses = self._query_all(others)
            if not _any_leader(statuses) and wait([first], _seconds_for_slow_leader(statuses)).done:
                statuses += filter(None, [first.result()])
            return self._choose(statuses)
        status = first.result()
        if status is None:
            return self._choose(self._query_all(self._ready))
        if status.leads:
            return _labelled_leader(status)
        return self._choose([*self._query_all(others), status])

    def _query(self, pod: Pod) -> _ServerStatus | None:
        """Return the status of a pod's server; None, and record the error, if the command cannot run."""
        try:
            return _ServerStatus(
                pod, self._run(tool_container(pod.raw), role_command(self._database)), len(self._running)
            )
        except KoError as error:
            self._errors.append(error)
            return None

    def _query_all(self, pods: Sequence[Pod]) -> list[_ServerStatus]:
        """Query pods in parallel, until one leads.

        Once a server is cut off, the nodes of the others are probably down, so they get only CUT_OFF_SECONDS.
        """
        pending = {self._pool.submit(self._query, pod) for pod in pods}
        statuses: list[_ServerStatus] = []
        deadline: float | None = None
        while pending and not _any_leader(statuses):
            timeout = None if deadline is None else time_limit(deadline - now())
            done, pending = wait(pending, timeout, FIRST_COMPLETED)
            if not done:
                break
            statuses += filter(None, (future.result() for future in done))
            if deadline is None and any(status.is_cut_off for status in statuses):
                deadline = now() + CUT_OFF_SECONDS
        return statuses

    def _choose(self, statuses: list[_ServerStatus]) -> DatabaseLeader:
        """Return the pod to use, given the statuses of the ready pods."""
        if self._unready and _leader_may_be_elsewhere(statuses):
            statuses = statuses + self._query_all(self._unready)
        for status in statuses:
            if status.leads:
                return self._reported_leader(status)
        for status in statuses:
            if status.role == "leader":
                return self._minority_leader(status, statuses)
        if not any(status.role for status in statuses):
            raise self._no_response()
        return self._best_follower(statuses)

    def _reported_leader(self, status: _ServerStatus) -> DatabaseLeader:
        pod = status.pod
        state = "" if pod.is_ready else tr(", though its pod is not ready")
        why = tr(
            "{name} reports itself as leader{state}; {note}.",
            name=pod.name,
            state=state,
            note=self._label_note(),
        )
        return DatabaseLeader(tool_container(pod.raw), True, why, status=status.raft)

    def _minority_leader(self, status: _ServerStatus, statuses: Sequence[_ServerStatus]) -> DatabaseLeader:
        """Return the leader of a small cluster. It is certain if no other server is in a cluster of its own."""
        clusters = {other.raft.cluster_id for other in statuses} - {""}
        if len(statuses) == len(self._running) and len(clusters) == 1:
            return self._reported_leader(status)
        why = tr(
            "{name} leads only {count} of {total} servers of {schema}. The others may have different data.",
            name=status.pod.name,
            count=len(status.raft.servers),
            total=len(self._running),
            schema=SCHEMA[self._database],
        )
        return DatabaseLeader(tool_container(status.pod.raw), False, why)

    def _label_note(self) -> str:
        """Return why the label did not identify the leader."""
        if not self._labelled:
            return tr("no pod carries the label {label}", label=self._label)
        if len(self._labelled) > 1:
            return tr("the label {label} is on {count} pods", label=self._label, count=len(self._labelled))
        (pod,) = self._labelled
        if not pod.is_ready:
            return tr("the label {label} is on {pod}, which is not ready", label=self._label, pod=pod.name)
        return tr("the label {label} on {pod} is stale", label=self._label, pod=pod.name)

    def _best_follower(self, statuses: Sequence[_ServerStatus]) -> DatabaseLeader:
        followers = [status for status in statuses if status.role]
        best = min(followers, key=lambda status: (status.role == "unknown", status.is_cut_off))
        schema = SCHEMA[self._database]
        if len(statuses) == len(self._running):
            servers = tr("server of {schema}", schema=schema)
        else:
            servers = tr("server of {schema} that responded", schema=schema)
        role = tr("unknown") if best.role == "unknown" else best.role
        if best.is_cut_off:
            role += tr(", cut off from its cluster")
        why = tr(
            "No {servers} reports itself as leader. Data from {name} ({role}) may be stale.",
            servers=servers,
            name=best.pod.name,
            role=role,
        )
        return DatabaseLeader(tool_container(best.pod.raw), False, why, best.is_cut_off)

    def _no_running_pod(self) -> ComponentNotFoundError:
        if self._pods:
            states = ", ".join(f"{pod.name} {pod.phase or '?'}" for pod in self._pods)
            next_step = tr(
                "The databases are unavailable without ovn-central. Check the events and logs of its pods."
            )
        else:
            states = tr("none exists")
            next_step = tr("If ovn-central runs in another cluster, name its context with --central-context.")
        return ComponentNotFoundError(tr("No ovn-central pod is ready ({states}).", states=states), next_step)

    def _no_response(self) -> KoError:
        """Return the most specific error for running pods of which none responded."""
        errors = self._errors
        for error in errors:
            if isinstance(error, (ForbiddenError, UnauthorizedError, PolicyRefusal)):
                return error
        count = len(self._running)
        schema = SCHEMA[self._database]
        if errors and all(map(_is_transport_error, errors)):
            return PodUnreachableError(
                tr(
                    "{schema} could not be queried in any of the {count} running ovn-central pods. {problem}",
                    count=count,
                    schema=schema,
                    problem=errors[0].what,
                ),
                errors[0].next_step,
            )
        if all(why_not_running(pod.raw) for pod in self._running):
            return _containers_stopped(self._running)
        cause = tr(" ({title}: {problem})", title=errors[0].title, problem=errors[0].what) if errors else ""
        return ComponentNotFoundError(
            tr(
                "None of the {count} running ovn-central pods responded for {schema}{cause}.",
                count=count,
                schema=schema,
                cause=cause,
            ),
            tr("See ko-tui status for all members, and the ovn-central logs."),
        )


def _labelled_leader(status: _ServerStatus) -> DatabaseLeader:
    if status.role == "leader":
        role = tr("is the leader (label and Raft status agree)")
    else:
        role = tr("is a standalone database")
    why = tr("{name} {role}.", name=status.pod.name, role=role)
    return DatabaseLeader(tool_container(status.pod.raw), True, why, status=status.raft)


def _any_leader(statuses: Sequence[_ServerStatus]) -> bool:
    return any(status.leads for status in statuses)


def _seconds_for_slow_leader(followers: Sequence[_ServerStatus]) -> float | None:
    """Return how long to wait for a slow leader: None, which is its whole time limit, unless the others are cut off."""
    is_followed = any(status.role and not status.is_cut_off for status in followers)
    return time_limit(CUT_OFF_SECONDS) if followers and not is_followed else None


def _leader_may_be_elsewhere(statuses: Sequence[_ServerStatus]) -> bool:
    """Return whether no server responded, or only followers of a leader that is not among them."""
    if _any_leader(statuses):
        return False
    followers = [status for status in statuses if status.role]
    return not followers or any(status.has_leader for status in followers)


def _is_transport_error(error: KoError) -> bool:
    return is_inconclusive(error) and not isinstance(error, NotInSnapshotError)


def _containers_stopped(pods: Sequence[Pod]) -> ComponentNotFoundError:
    pod = pods[0]
    return ComponentNotFoundError(
        tr(
            "No ovn-central pod is running. {name}: {state}.",
            name=pod.name,
            state=why_not_running(pod.raw),
        ),
        tr(
            "kubectl logs -n {namespace} {name} --previous may show why.",
            namespace=pod.namespace,
            name=pod.name,
        ),
    )
