"""Choose the server for a read: a follower that has everything the leader has committed, else the leader.

The leader's ``cluster/status`` decides (ovsdb-server(1)), since a follower cannot detect that it lags. The follower's
own status gives its server ID, and shows that it responds.
"""

from collections.abc import Callable, Sequence
from concurrent.futures import wait
from contextlib import AbstractContextManager, nullcontext
from functools import partial
from random import Random
from typing import Unpack

from ko_tui.backend.access.cluster.context_pool import ContextPool
from ko_tui.backend.access.cluster.pods import CENTRAL, tool_container
from ko_tui.backend.access.cluster.runner import CommandRun, RunOptions
from ko_tui.backend.access.cluster.tool_errors import lost_server
from ko_tui.backend.access.extended_wait import waiting_longer
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.replicas.cluster_access import ClusterAccess
from ko_tui.backend.access.replicas.databases import DatabaseName
from ko_tui.backend.access.replicas.heavy_reads import run_read, timed_out
from ko_tui.backend.access.replicas.leader import LEADER_AGE, LEADER_ATTEMPTS, POD_GONE, role_command
from ko_tui.backend.access.source import ExecTimeoutError, PodRef
from ko_tui.errors import KoError
from ko_tui.ovn.output.cluster_status import RaftServer, RaftStatus, parse_status
from ko_tui.util.clock import time_limit

PROBE_AGE = 300.0  # seconds for which a follower's own status is cached
_AVOID_SECONDS = 60.0
_DATABASES: tuple[DatabaseName, ...] = ("nb", "sb")


def find_reader(cluster: ClusterAccess, database: DatabaseName, max_age: float = LEADER_AGE) -> PodRef:
    """Return the pod to read a database in. ``max_age`` is for the leader's status. Raises as ``Cluster.leader``."""
    candidates = _candidates(cluster, database)
    pool = ContextPool(4, thread_name_prefix="ko-follower")
    try:
        # The first candidate is queried at the same time as the leader.
        probes = {pod: pool.submit(_own_status, cluster, database, pod) for pod in list(candidates)[:1]}
        leader = cluster.leader(database, max_age=max_age)
        for pod, address in candidates.items():
            if pod == leader.pod or not _may_be_current(address, leader.status):
                continue
            probe = probes.get(pod) or pool.submit(_own_status, cluster, database, pod)
            if not wait([probe], time_limit(cluster.options.timing.probe)).done:
                avoid(cluster, database, pod)
            elif _is_current(probe.result(), leader.status):
                return pod
        return leader.pod
    finally:
        pool.shutdown(wait=False)


def run_on_follower(
    cluster: ClusterAccess,
    database: DatabaseName,
    argv: tuple[str, ...],
    *,
    max_age: float = LEADER_AGE,
    begin: Callable[[], None] = lambda: None,
    **options: Unpack[RunOptions],
) -> CommandRun:
    """Run a read in the pod of :func:`find_reader`, and in the next one if that pod or its server is gone.

    ``begin`` is called before each run, to discard what ``on_stdout`` got from the previous one. A read that timed out
    is not repeated (see ``heavy_reads.py``). Raises the errors of the last run.
    """
    attempts = 0
    while True:
        attempts += 1
        pod = find_reader(cluster, database, max_age)
        begin()
        try:
            with _usual_limits_on_follower(cluster, database, pod):
                run = run_read(cluster, pod, argv, **options)
        except (*POD_GONE, ExecTimeoutError) as error:
            is_new = avoid(cluster, database, pod)
            is_final = isinstance(error, ExecTimeoutError) and (error.begun or not is_new)
            if is_final or attempts == LEADER_ATTEMPTS or timed_out(cluster, argv):
                raise
            continue
        if run.exit_code == 0 or not (lost_server(run) or timed_out(cluster, argv)):
            return run
        avoid(cluster, database, pod)
        if attempts == LEADER_ATTEMPTS or timed_out(cluster, argv):
            return run


def _usual_limits_on_follower(
    cluster: ClusterAccess, database: DatabaseName, pod: PodRef
) -> AbstractContextManager[None]:
    """Return a block in which only the leader gets an extended wait: a follower can be replaced sooner."""
    leader = cluster.known_leader(database)
    return nullcontext() if leader and leader.pod == pod else waiting_longer(None)


def avoid(cluster: ClusterAccess, database: DatabaseName, pod: PodRef) -> bool:
    """Read from other members for a while, and query the leader again. Return False if that was so already."""
    was_avoided = is_avoided(cluster, database, pod)
    cluster.cache.put(("avoided", database, pod), True)
    cluster.cache.forget(("member", database, pod))
    cluster.forget_leader(database)
    return not was_avoided


def is_avoided(cluster: ClusterAccess, database: DatabaseName, pod: PodRef) -> bool:
    """Return whether a read in a pod has failed a moment ago."""
    return cluster.cache.recent(("avoided", database, pod), _AVOID_SECONDS) is not None


def _candidates(cluster: ClusterAccess, database: DatabaseName) -> dict[PodRef, str]:
    """Return the ready pods with their IP addresses; none if there is only one pod.

    A labelled leader is last. Each session has its own order of the others, so that several users share the followers.
    """
    pods = sorted(map(Pod, cluster.app_pods(CENTRAL)), key=lambda pod: pod.name)
    Random(cluster.seed).shuffle(pods)
    pods.sort(key=lambda pod: pod.labels.get(f"ovn-{database}-leader") == "true")
    ready = {tool_container(pod.raw): pod.ip for pod in pods if pod.is_ready and len(pods) > 1}
    return {pod: address for pod, address in ready.items() if not is_avoided(cluster, database, pod)}


@waiting_longer(None)
def _own_status(cluster: ClusterAccess, database: DatabaseName, pod: PodRef) -> RaftStatus | None:
    """Return what a member reports about itself; None if it is not a working member."""
    key = ("member", database, pod)
    if cached := cluster.cache.recent(key, PROBE_AGE):
        known: RaftStatus = cached.value
        return known
    databases = _DATABASES if cluster.runner.runs_batches else (database,)
    statuses = cluster.cache.share(("member", databases, pod), partial(_probe, cluster, databases, pod))
    if database not in statuses:
        cluster.cache.put(("avoided", database, pod), True)
    return statuses.get(database)


def _probe(
    cluster: ClusterAccess, databases: Sequence[DatabaseName], pod: PodRef
) -> dict[DatabaseName, RaftStatus]:
    """Return and cache the status of those servers in a pod that are working members. They share an exec."""
    runner = cluster.runner
    runs = runner.gather([partial(runner.run, pod, role_command(name), timeout=8) for name in databases])
    statuses = {}
    for name, run in zip(databases, runs, strict=True):
        if not isinstance(run, KoError) and (status := parse_status(run.stdout)).status == "cluster member":
            statuses[name] = status
            cluster.cache.put(("member", name, pod), status)
    return statuses


def _may_be_current(address: str, leader: RaftStatus) -> bool:
    """Return whether the leader has a current follower, and none that lags at this IP address."""
    current = _current_followers(leader)
    lagging = {
        server.address.partition(":")[2].rpartition(":")[0].strip("[]")
        for server in leader.peers
        if server not in current
    }
    return bool(current) and address not in lagging


def _is_current(member: RaftStatus | None, leader: RaftStatus) -> bool:
    if member is None or member.cluster_id != leader.cluster_id:
        return False
    return any(server.nick == member.nick for server in _current_followers(leader))


def _current_followers(leader: RaftStatus) -> list[RaftServer]:
    """Return the followers that have every committed entry, and have responded within the election timer."""
    return [
        server
        for server in leader.peers
        if leader.is_leader
        and (server.match_index or 0) >= leader.commit_index
        and (server.last_message_ms or 0) <= leader.election_timer_ms
    ]
