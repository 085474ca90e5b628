"""Kube-OVN's namespace and pods, by the labels of its charts (1.10 to 1.16), and which of them leads a database."""

from __future__ import annotations

import re
import time
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any, Literal

from msgspec import Struct

from ko_tui.backend.cluster.runner import CommandRun
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import (
    PODS,
    Forbidden,
    NotAuthorised,
    NotInSnapshot,
    PodRef,
    PodUnreached,
    Source,
    is_inconclusive,
)
from ko_tui.errors import ClusterError, KoError, PolicyRefusal
from ko_tui.texts import Phrase

if TYPE_CHECKING:
    from concurrent.futures import Executor

CENTRAL = "ovn-central"
OVS_LABELS = ("ovs", "ovs-dpdk")
CNI = "kube-ovn-cni"
CONTROLLER = "kube-ovn-controller"
CONTAINERS = {
    "ovn-central": "ovn-central",
    "ovs": "openvswitch",
    "ovs-dpdk": "openvswitch",
    "kube-ovn-cni": "cni-server",
    "kube-ovn-controller": "kube-ovn-controller",
    "kube-ovn-monitor": "kube-ovn-monitor",
    "kube-ovn-pinger": "pinger",
    "ovn-ic-controller": "ovn-ic-controller",
    "ovn-ic-server": "ovn-ic-server",
}
DEFAULT_NAMESPACE = "kube-system"
NO_OVS = Phrase.of("cluster.no_open_vswitch_pod_ready")
NAMED = 5  # nodes that an error names


class NoSuchPart(ClusterError):
    """A part of Kube-OVN that is needed is not running."""


class SwitchNotReady(NoSuchPart):
    """A node has a pod of Open vSwitch, and Kubernetes reports that it is not ready."""


def is_ready(pod: KubeObject) -> bool:
    """Return whether a pod runs, is not being deleted and has no Ready condition that is False."""
    if pod.metadata.deletion_timestamp or pod.status.get("phase") != "Running":
        return False
    for condition in pod.status.get("conditions") or []:
        if condition.get("type") == "Ready":
            return bool(condition.get("status") == "True")
    return True


def node_is_ready(node: KubeObject) -> bool:
    conditions = node.status.get("conditions") or []
    return any(c.get("type") == "Ready" and c.get("status") == "True" for c in conditions)


def node_of(pod: KubeObject) -> str:
    return str(pod.spec.get("nodeName") or "")


def restarts(pod: KubeObject) -> int:
    statuses: list[dict[str, Any]] = pod.status.get("containerStatuses") or []
    return sum(int(s.get("restartCount") or 0) for s in statuses)


def why_down(pod: KubeObject) -> str:
    """Return why a container of a pod does not run; "" when all run.

    ``CrashLoopBackOff after 37 restarts, the last ended with OOMKilled (137)``.
    """
    for status in pod.status.get("containerStatuses") or []:
        state, ended = status.get("state") or {}, (status.get("lastState") or {}).get("terminated") or {}
        if "running" in state:
            continue
        now = state.get("waiting") or state.get("terminated") or {}
        words = str(now.get("reason") or Phrase.of("cluster.not_running"))
        if count := int(status.get("restartCount") or 0):
            words += Phrase.of("cluster.restarts", count=count)
        if ended:
            words += Phrase.of(
                "cluster.last_ended_with",
                reason=ended.get("reason") or "status",
                status=ended.get("exitCode", "?"),
            )
        return words
    return ""


def ref(pod: KubeObject, app: str = "") -> PodRef:
    """Return the container of a Kube-OVN pod that has the OVN tools."""
    container = CONTAINERS.get(app or pod.labels.get("app", ""), "")
    names = [str(c.get("name")) for c in pod.spec.get("containers") or []]
    if container not in names and names:
        container = names[0]
    return PodRef(pod.namespace, pod.name, container)


def find_namespace(source: Source, *apps: str, given: str = "") -> tuple[str, Sequence[KubeObject]]:
    """Return Kube-OVN's namespace, by the labels of its pods, and its pods with the label of ovn-central or ``apps``.

    With ``given`` only that namespace is searched. Raises NoSuchPart when no pod of Kube-OVN is found. A user who may
    not list the pods gets ``given``, else ``kube-system``, which is where Kube-OVN is installed by default.
    """
    for labels in (dict.fromkeys((CENTRAL, *apps)), OVS_LABELS):
        try:
            pods = list_app(source, given or None, *labels)
        except Forbidden:
            return given or DEFAULT_NAMESPACE, ()
        if pods:
            namespace = max(pods, key=lambda pod: pod.labels["app"] == CENTRAL).namespace
            return namespace, [pod for pod in pods if pod.namespace == namespace]
    if given:
        raise NoSuchPart.of("not_kube_ovn_namespace", namespace=given)
    raise NoSuchPart.of("pods_labelled_app")


def list_app(source: Source, namespace: str | None, *apps: str) -> Sequence[KubeObject]:
    """Return every pod with one of these ``app`` labels, ready or not."""
    selector = f"app={apps[0]}" if len(apps) == 1 else f"app in ({','.join(apps)})"
    return source.list(PODS, namespace=namespace, label_selector=selector).items


def ovs_pod(pods: Sequence[KubeObject], node: str) -> KubeObject:
    """Return the ready pod on ``node``, the newest when an update has started a second. Raises NoSuchPart."""
    here = [p for p in pods if node_of(p) == node]
    ready = sorted((p for p in here if is_ready(p)), key=lambda p: p.metadata.creation_timestamp)
    if ready:
        return ready[-1]
    if here:
        phases = ((p.name, p.status.get("phase", "unknown")) for p in here)
        states = ", ".join(
            Phrase.of("cluster.is", name=name, note="not ready" if now == "Running" else now)
            for name, now in phases
        )
        raise SwitchNotReady.of(
            "pods_ovs_pod",
            no_ovs=NO_OVS,
            node=node,
            states=states,
            namespace=here[0].namespace,
            name=here[0].name,
        )
    others = _similar_first(node, sorted({node_of(p) for p in pods} - {""}))
    raise NoSuchPart(
        Phrase.of("cluster.no_open_vswitch_pod", node=node),
        (
            Phrase.of("cluster.nodes_one", others=", ".join(others[:NAMED]))
            if len(others) > NAMED
            else Phrase.of("cluster.nodes_one_others", others=", ".join(others[:NAMED]))
        )
        if others
        else Phrase.of("cluster.see_daemonsets_ovs_ovn"),
    )


def _similar_first(name: str, known: Sequence[str]) -> list[str]:
    """Return ``known``, first those that contain ``name`` or are similar to it."""
    import difflib  # seldom needed

    alike = difflib.get_close_matches(name, known, NAMED, 0.6)
    return sorted(known, key=lambda other: (name not in other, other not in alike))


# -- Which ovn-central pod leads a database --
# Kube-OVN's leader checker writes the labels every five seconds, so they may be stale, doubled or left on a dead
# pod just when it matters. The server's own ``cluster/status`` (ovsdb-server(1)) decides.


Database = Literal["nb", "sb"]
SCHEMA = {"nb": "OVN_Northbound", "sb": "OVN_Southbound"}
HEAD_START = 1.0  # seconds for which the labelled leader is asked alone
CUT_OFF_SECONDS = 1.0  # for which the other servers are waited for once one has lost its cluster
Run = Callable[[PodRef, Sequence[str]], CommandRun]


class Leader(Struct, frozen=True):
    """The pod to ask for a database.

    ``certain`` is False when no server reports itself as leader; then ``pod`` is a follower whose data may be stale
    and tools must be run with ``--no-leader-only``. ``cut_off``: that follower has lost its cluster, and then OVN's own
    tools take no answer from it at all (lib/ovsdb-cs.c); ovsdb-client still does. ``why`` is a sentence for the person.
    """

    pod: PodRef
    certain: bool
    why: str
    cut_off: bool = False


def role_command(database: Database) -> tuple[str, ...]:
    """Return the command that prints a member's role; works on a member without quorum too."""
    socket = f"/var/run/ovn/ovn{database}_db.ctl"
    return ("ovn-appctl", "-T", "5", "-t", socket, "cluster/status", SCHEMA[database])


def role_of(run: CommandRun) -> str:
    """Return leader, follower, candidate; standalone for a database without raft; "" when it did not answer.

    unknown: the server knows raft, but no cluster of this database. A member that was removed closes its database
    and says so; a standalone database beside a clustered one in the same server would say it too.
    """
    role = re.search(r"^Role: (\w+)", run.stdout, re.MULTILINE)
    if role:
        return role[1]
    if "unknown cluster" in run.stderr:
        return Phrase.of("cluster.unknown")
    if "not a valid command" in run.stderr:
        return "standalone"
    return ""


def leads(status: CommandRun) -> bool:
    """Return whether a server leads its cluster, or has none."""
    return role_of(status) in ("leader", "standalone")


def is_cut_off(run: CommandRun) -> bool:
    """Return whether a server has lost its cluster (ovsdb(7), "Understanding Cluster Consistency")."""
    return re.search(r"^Status: disconnected", run.stdout, re.MULTILINE) is not None


def find_leader(database: Database, central: Sequence[KubeObject], run: Run, pool: Executor) -> Leader:
    """Return the leader among the ovn-central pods: the labelled one if its server confirms it, else ask all at once.

    Kube-OVN calls a pod whose members are cut off, or whose northd has ended, not ready (ovn-healthcheck.sh). Such a
    pod may lead, or be all that is left, so these are asked too when the ready ones leave it open.
    Raises NoSuchPart when no ovn-central pod runs or none of them responds.
    """
    ready = [p for p in central if is_ready(p)]
    unready = [p for p in central if not is_ready(p) and _runs(p)]
    if not ready and not unready:
        states = ", ".join(f"{p.name} {p.status.get('phase', '?')}" for p in central) or Phrase.of(
            "cluster.none_exists"
        )
        raise NoSuchPart(
            Phrase.of("cluster.no_ovn_central_pod"),
            Phrase.of("cluster.databases_unavailable_without_ovn")
            if central
            else Phrase.of("cluster.if_ovn_central_runs"),
            states=states,
        )
    label = f"ovn-{database}-leader"
    labelled = [p for p in ready if p.labels.get(label) == "true"]
    failed: list[KoError] = []
    from concurrent.futures import wait

    first = pool.submit(_status, database, labelled[0], run, failed) if len(labelled) == 1 else None
    hung = first is not None and not wait([first], HEAD_START).done
    status = first.result() if first is not None and not hung else None
    if status and leads(status):
        is_leader = role_of(status) == "leader"
        how = (
            Phrase.of("cluster.leader_label_and_raft")
            if is_leader
            else Phrase.of("cluster.standalone_database")
        )
        return Leader(ref(labelled[0]), True, Phrase("{name} {how}.", name=labelled[0].name, how=how))
    others = [p for p in ready if not (status or hung) or p.name != labelled[0].name]
    statuses = _statuses(database, others, run, failed, pool)
    if (
        hung
        and first
        and not any(leads(each) for _, each in statuses)
        and wait([first], _time_left(statuses)).done
    ):
        status = first.result()  # slow, not hung
    if status:
        statuses.append((labelled[0], status))
    if unready and _left_open([each for _, each in statuses]):
        statuses += _statuses(database, unready, run, failed, pool)
    for pod, status in statuses:
        if leads(status):
            state = "" if is_ready(pod) else Phrase.of("cluster.though_pod_not_ready")
            reason = Phrase.of(
                "cluster.reports_itself_leader",
                name=pod.name,
                state=state,
                note=_label_note(label, central, labelled),
            )
            return Leader(ref(pod), True, reason)
    running = len(ready) + len(unready)
    if followers := [(pod, status) for pod, status in statuses if role_of(status)]:
        pod, status = min(followers, key=lambda each: (role_of(each[1]) == "unknown", is_cut_off(each[1])))
        cut_off = is_cut_off(status)
        those = (
            Phrase.of("cluster.server_of")
            if len(statuses) == running
            else Phrase.of("cluster.server_of_responded")
        )
        reason = Phrase.of(
            "cluster.no_reports_itself_leader",
            those=Phrase(those, schema=SCHEMA[database]),
            name=pod.name,
            role=role_of(status) + (Phrase.of("cluster.cut_off_from_cluster") if cut_off else ""),
        )
        return Leader(ref(pod), False, reason, cut_off)
    refused = [error for error in failed if isinstance(error, (Forbidden, NotAuthorised, PolicyRefusal))]
    if refused:
        raise refused[0]
    if failed and all(is_inconclusive(error) and not isinstance(error, NotInSnapshot) for error in failed):
        raise PodUnreached(
            Phrase.of(
                "cluster.could_not_queried_in_any",
                running=running,
                schema=SCHEMA[database],
                problem=failed[0].what,
            ),
            failed[0].next_step,
        )
    down = [(pod, why) for pod in (*ready, *unready) if (why := why_down(pod))]
    if len(down) == running:
        pod, why = down[0]
        raise NoSuchPart.of("pods_none_ovn", running=running, name=pod.name, why=why, namespace=pod.namespace)
    because = (
        Phrase(" ({heading}: {problem})", heading=failed[0].title, problem=failed[0].what) if failed else ""
    )
    raise NoSuchPart.of("pods_none_running", running=running, schema=SCHEMA[database], because=because)


def _time_left(statuses: Sequence[tuple[KubeObject, CommandRun]]) -> float | None:
    """Return the seconds to wait for a slow leader: None, its whole time limit, unless the others have lost it."""
    is_followed = any(not is_cut_off(status) for _, status in statuses if role_of(status))
    return CUT_OFF_SECONDS if statuses and not is_followed else None


def _runs(pod: KubeObject) -> bool:
    return not pod.metadata.deletion_timestamp and pod.status.get("phase") == "Running"


def _left_open(statuses: Sequence[CommandRun]) -> bool:
    """Return whether no pod responded, or only followers of a leader that is not among them."""
    if any(map(leads, statuses)):
        return False
    alive = [status for status in statuses if role_of(status)]
    return not alive or any(re.search(r"^Leader: (?!unknown)", s.stdout, re.MULTILINE) for s in alive)


def _statuses(
    database: Database, pods: Sequence[KubeObject], run: Run, failed: list[KoError], pool: Executor
) -> list[tuple[KubeObject, CommandRun]]:
    """Return the status of each pod that responds, asked at the same time.

    Once one leads, the others are not waited for. Once one is cut off, they are waited for CUT_OFF_SECONDS only:
    then their nodes may well be lost.
    """
    from concurrent.futures import FIRST_COMPLETED, wait

    flights = {pool.submit(_status, database, pod, run, failed): pod for pod in pods}
    waiting = set(flights)
    statuses: list[tuple[KubeObject, CommandRun]] = []
    deadline: float | None = None
    while waiting:
        timeout = None if deadline is None else max(0.0, deadline - time.monotonic())
        done, waiting = wait(waiting, timeout, FIRST_COMPLETED)
        if not done:
            break
        for flight in done:
            status = flight.result()
            if status is None:
                continue
            statuses.append((flights[flight], status))
            if leads(status):
                return statuses
            if is_cut_off(status) and deadline is None:
                deadline = time.monotonic() + CUT_OFF_SECONDS
    return statuses


def _status(database: Database, pod: KubeObject, run: Run, failed: list[KoError]) -> CommandRun | None:
    """Return what a member prints as its status; None, and the error in ``failed``, when it cannot be asked."""
    try:
        return run(ref(pod), role_command(database))
    except KoError as error:
        failed.append(error)
        return None


def _label_note(label: str, central: Sequence[KubeObject], labelled: Sequence[KubeObject]) -> str:
    marked = [p.name for p in central if p.labels.get(label) == "true"]
    if not marked:
        return Phrase.of("cluster.no_pod_carries_label", label=label)
    if len(marked) > 1:
        return Phrase.of("cluster.label_on_pods", label=label, count=len(marked))
    if not labelled:
        return Phrase.of("cluster.label_on_not_ready", label=label, marked=marked[0])
    return Phrase.of("cluster.label_on_stale", label=label, marked=marked[0])
