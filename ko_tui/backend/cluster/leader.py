"""Leader."""

from __future__ import annotations

import re
import time
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

from msgspec import Struct

from ko_tui.backend.cluster.databases import SCHEMA, DatabaseName
from ko_tui.backend.cluster.pods import ComponentNotFoundError, is_ready, tool_container, why_not_running
from ko_tui.backend.cluster.runner import CommandRun
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import (
    ForbiddenError,
    NotInSnapshotError,
    PodRef,
    PodUnreachableError,
    UnauthorizedError,
    is_inconclusive,
)
from ko_tui.errors import KoError, PolicyRefusal
from ko_tui.i18n import tr

if TYPE_CHECKING:
    from concurrent.futures import Executor
HEAD_START = 1.0  # seconds for which the labelled leader is asked alone
CUT_OFF_SECONDS = 1.0  # for which the other servers are waited for once one has lost its cluster
RunInPod = Callable[[PodRef, Sequence[str]], CommandRun]


class DatabaseLeader(Struct, frozen=True):
    """The pod to ask for a database.

    ``certain`` is False when no server reports itself as leader; then ``pod`` is a follower whose data may be stale
    and tools must be run with ``--no-leader-only``. ``cut_off``: that follower has lost its cluster, and then OVN's own
    tools take no answer from it at all (lib/ovsdb-cs.c); ovsdb-client still does. ``why`` is a sentence for the person.
    """

    pod: PodRef
    certain: bool
    why: str
    cut_off: bool = False


def role_command(database: DatabaseName) -> tuple[str, ...]:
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
        return tr("unknown")
    if "not a valid command" in run.stderr:
        return "standalone"
    return ""


def leads(status: CommandRun) -> bool:
    """Return whether a server leads its cluster, or has none."""
    return role_of(status) in ("leader", "standalone")


def is_cut_off(run: CommandRun) -> bool:
    """Return whether a server has lost its cluster (ovsdb(7), "Understanding Cluster Consistency")."""
    return re.search(r"^Status: disconnected", run.stdout, re.MULTILINE) is not None


def find_leader(
    database: DatabaseName, central: Sequence[KubeObject], run: RunInPod, pool: Executor
) -> DatabaseLeader:
    """Return the leader among the ovn-central pods: the labelled one if its server confirms it, else ask all at once.

    Kube-OVN calls a pod whose members are cut off, or whose northd has ended, not ready (ovn-healthcheck.sh). Such a
    pod may lead, or be all that is left, so these are asked too when the ready ones leave it open.
    Raises ComponentNotFoundError when no ovn-central pod runs or none of them responds.
    """
    ready = [p for p in central if is_ready(p)]
    unready = [p for p in central if not is_ready(p) and _runs(p)]
    if not ready and not unready:
        states = ", ".join(f"{p.name} {p.status.get('phase', '?')}" for p in central) or tr("none exists")
        raise ComponentNotFoundError(
            tr("No ovn-central pod is ready ({states})."),
            tr("The databases are unavailable without ovn-central. Check the events and logs of its pods.")
            if central
            else tr("If ovn-central runs in another cluster, name its context with --central-context."),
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
            tr("is the leader (label and Raft status agree)") if is_leader else tr("is a standalone database")
        )
        return DatabaseLeader(
            tool_container(labelled[0]), True, tr("{name} {how}.", name=labelled[0].name, how=how)
        )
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
            state = "" if is_ready(pod) else tr(", though its pod is not ready")
            reason = tr(
                "{name} reports itself as leader{state}; {note}.",
                name=pod.name,
                state=state,
                note=_label_note(label, central, labelled),
            )
            return DatabaseLeader(tool_container(pod), True, reason)
    running = len(ready) + len(unready)
    if followers := [(pod, status) for pod, status in statuses if role_of(status)]:
        pod, status = min(followers, key=lambda each: (role_of(each[1]) == "unknown", is_cut_off(each[1])))
        cut_off = is_cut_off(status)
        those = (
            tr("server of {schema}") if len(statuses) == running else tr("server of {schema} that responded")
        )
        reason = tr(
            "No {those} reports itself as leader. Data from {name} ({role}) may be stale.",
            those=tr(those, schema=SCHEMA[database]),
            name=pod.name,
            role=role_of(status) + (tr(", cut off from its cluster") if cut_off else ""),
        )
        return DatabaseLeader(tool_container(pod), False, reason, cut_off)
    refused = [
        error for error in failed if isinstance(error, (ForbiddenError, UnauthorizedError, PolicyRefusal))
    ]
    if refused:
        raise refused[0]
    if failed and all(
        is_inconclusive(error) and not isinstance(error, NotInSnapshotError) for error in failed
    ):
        raise PodUnreachableError(
            tr(
                "{schema} could not be queried in any of the {running} running ovn-central pods. {problem}",
                running=running,
                schema=SCHEMA[database],
                problem=failed[0].what,
            ),
            failed[0].next_step,
        )
    down = [(pod, why) for pod in (*ready, *unready) if (why := why_not_running(pod))]
    if len(down) == running:
        pod, why = down[0]
        raise ComponentNotFoundError(
            tr(
                "None of the {running} ovn-central pods runs: {name} is in {why}.",
                running=running,
                name=pod.name,
                why=why,
            ),
            tr(
                "kubectl logs -n {namespace} {name} --previous may show why.",
                namespace=pod.namespace,
                name=pod.name,
            ),
        )
    because = tr(" ({heading}: {problem})", heading=failed[0].title, problem=failed[0].what) if failed else ""
    raise ComponentNotFoundError(
        tr(
            "None of the {running} running ovn-central pods responded for {schema}{because}.",
            running=running,
            schema=SCHEMA[database],
            because=because,
        ),
        tr("See ko-tui status for all members, and the ovn-central logs."),
    )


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
    database: DatabaseName, pods: Sequence[KubeObject], run: RunInPod, failed: list[KoError], pool: Executor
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


def _status(
    database: DatabaseName, pod: KubeObject, run: RunInPod, failed: list[KoError]
) -> CommandRun | None:
    """Return what a member prints as its status; None, and the error in ``failed``, when it cannot be asked."""
    try:
        return run(tool_container(pod), role_command(database))
    except KoError as error:
        failed.append(error)
        return None


def _label_note(label: str, central: Sequence[KubeObject], labelled: Sequence[KubeObject]) -> str:
    marked = [p.name for p in central if p.labels.get(label) == "true"]
    if not marked:
        return tr("no pod carries the label {label}", label=label)
    if len(marked) > 1:
        return tr("the label {label} is on {count} pods", label=label, count=len(marked))
    if not labelled:
        return tr("the label {label} is on {marked}, which is not ready", label=label, marked=marked[0])
    return tr("the label {label} on {marked} is stale", label=label, marked=marked[0])
