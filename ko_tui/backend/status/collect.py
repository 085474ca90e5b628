"""Collect the state of the control plane and the nodes. All parts are read in parallel, each with a time limit."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Collection, Sequence
from functools import partial
from typing import NamedTuple, cast

from msgspec.structs import replace

from ko_tui.backend.cluster.all_nodes import map_parallel
from ko_tui.backend.cluster.background import background_work
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.pods import CENTRAL
from ko_tui.backend.cluster.question import question
from ko_tui.backend.crashes import (
    Crash,
    run_check,
)
from ko_tui.backend.kinds.pods import Pod
from ko_tui.backend.model.budget import MAX_GATEWAYS, Budget, choose_pods
from ko_tui.backend.model.model import Model
from ko_tui.backend.network.control_plane.raft_state import are_unknown
from ko_tui.backend.network.control_plane.subject import RaftProblem
from ko_tui.backend.network.control_plane.summary import ControlPlane, summarize_plane
from ko_tui.backend.source import Cancel
from ko_tui.backend.status.command_recorder import CommandRecorder
from ko_tui.backend.status.database_updates import raft_version, update_databases
from ko_tui.backend.status.health_check_sources import health_check_faults
from ko_tui.backend.status.load_balancer_pods import pending_load_balancers
from ko_tui.backend.status.lost_endpoints import add_lost_endpoints
from ko_tui.backend.status.model import (
    CHASSIS,
    LOAD_BALANCERS,
    PORTS,
    Health,
)
from ko_tui.backend.status.nodes import list_nodes
from ko_tui.backend.status.row_evidence import with_evidence
from ko_tui.backend.status.rules import evaluate_health
from ko_tui.backend.status.schedule import CENTRAL_COMMANDS, MAX_NODES, NodeChoice, Schedule, session_schedule
from ko_tui.backend.status.services import add_empty_services
from ko_tui.backend.status.subjects import (
    add_checked,
    add_entered_pods,
    check_scope,
    endpoints_in_scope,
    status_model,
)
from ko_tui.backend.status.suspects import faulty_nodes, node_versions, pod_versions, suspect_nodes
from ko_tui.backend.status.timeline import record_timeline
from ko_tui.errors import KoError


class _Part(NamedTuple):
    """A part of the state: its name in ``Health.unread``, and the function that adds it."""

    name: str
    read: Callable[[], None]


@background_work()
@question()
def collect_health(
    cluster: Cluster,
    *,
    deep: bool = True,
    all_nodes: bool = False,
    repeated: bool = False,
    nodes: Collection[str] = (),
    subnet: str = "",
    packets: bool = False,
    inside_pods: Callable[[Endpoint], bool] | None = None,
    cancel: Cancel | None = None,
) -> Health:
    """Return the current state with its findings. Parts that could not be read are in ``Health.unread``.

    ``deep`` also runs commands on ``all_nodes``, or on those that ``schedule.py`` chooses.
    ``nodes`` limits the state to these nodes, however many, and the control plane; ``subnet`` then also leaves out
    other subnets. ``packets`` reads only what packets pass through. A status
    that is ``repeated``, as each of an open screen is, follows the databases and keeps earlier results.
    ``inside_pods`` selects the pods to look into, if they are few. Raises KoError if the cluster is unreachable.
    """
    health = Health(time.time(), cluster.namespace)
    is_scheduled = deep and cluster.live and not (nodes or all_nodes)
    is_repeated = cluster.live and not nodes and (repeated or cluster.options.is_long_lived)
    schedule = session_schedule(cluster) if is_repeated and is_scheduled else Schedule()
    if is_repeated:
        health.doubt = update_databases(cluster)
    elif cluster.live and not packets:  # the comparison needs the copy, so rows need no queries
        cluster.prefetch_database("nb", cancel=cancel)
    recorder = CommandRecorder(cluster, schedule.commands)
    cluster = cast("Cluster", recorder)
    budget = _central_budget(cluster, schedule, packets=packets)
    if deep and not nodes:
        budget = replace(budget, gateways=MAX_GATEWAYS if is_scheduled else None)
    parts = [
        *_logical_network_parts(cluster, health, cancel),
        *(() if packets else _control_plane_parts(cluster, health, cancel)),
    ]
    others_read = threading.Event()

    def choose(model: Model) -> NodeChoice:
        if not deep:
            return NodeChoice()
        names = list(nodes) or [node.name for node in list_nodes(cluster)]
        # The other parts show which nodes look wrong, and must not queue behind the commands of many nodes.
        must_choose = len(names) > MAX_NODES or schedule.node_count > 0
        if must_choose:
            others_read.wait()
        if not is_scheduled:
            return NodeChoice(names)
        suspects = suspect_nodes(cluster, check_scope(model, nodes, subnet).problems) if must_choose else ()
        return schedule.choose_nodes(node_versions(cluster), suspects)

    def read_others() -> None:
        try:
            _read_parts(parts, health, cancel)
        finally:
            others_read.set()

    def read_nodes() -> None:
        with status_model(cluster, is_repeated=is_repeated) as model:
            try:
                choice = choose(model)
            except KoError as error:  # the ports can still be checked
                health.unread[CHASSIS] = error.what
                choice = NodeChoice()
            subjects = _Part(
                PORTS,
                partial(
                    _add_subjects,
                    model,
                    health,
                    nodes,
                    subnet,
                    replace(budget, nodes=frozenset(choice.due), kept=frozenset(choice.kept)),
                    inside_pods,
                    packets=packets,
                ),
            )
            _read_parts([subjects], health, None)

    _read_parts([_Part("", read_others), _Part(CHASSIS, read_nodes)], health, None)
    if not packets:  # last, since they depend on the faults of pods and on the comparison
        last = [
            _Part("EndpointSlices", partial(add_lost_endpoints, cluster, health, cancel)),
        ]
        _read_parts(last, health, cancel)
    health.databases_unknown = CHASSIS in health.unread or are_unknown(health.plane.members)
    health.not_queried = sum(not chassis.was_queried for chassis in health.chassis) if deep else 0
    health.oldest_seconds = schedule.oldest_seconds
    health.commands = recorder.commands()
    health.sort()
    schedule.record_trouble(_troubled_nodes(health), central=_central_is_troubled(health))
    _add_findings(cluster, health, nodes)
    return health


def _read_parts(parts: Sequence[_Part], health: Health, cancel: Cancel | None) -> None:
    for part, outcome in map_parallel(
        parts, lambda part: run_check(part.read), parallel=len(parts), cancel=cancel
    ):
        if isinstance(outcome, KoError):
            health.unread[part.name] = outcome.what
        elif isinstance(outcome, Crash):
            health.unread[part.name] = outcome.title
            health.crashes.append(outcome)


def _add_subjects(
    model: Model,
    health: Health,
    nodes: Collection[str],
    subnet: str,
    budget: Budget,
    inside_pods: Callable[[Endpoint], bool] | None,
    *,
    packets: bool,
) -> None:
    """Check the ports and nodes, with what commands show on the chosen nodes."""
    pods: list[Endpoint] = []
    if inside_pods:
        pods = list(filter(inside_pods, endpoints_in_scope(model.cluster, nodes)))
    model.set_budget(replace(budget, pods=choose_pods(pods)))
    add_checked(model, health, check_scope(model, nodes, subnet, packets=packets), nodes)
    health.plane = ControlPlane() if packets else summarize_plane(model)
    if inside_pods:
        add_entered_pods(model, health, pods)


def _central_budget(cluster: Cluster, schedule: Schedule, *, packets: bool) -> Budget:
    """Return the reads in ovn-central whose turn has come. Raises KoError."""
    pods = cluster.app_pods(CENTRAL, max_age=2.0)
    if packets:
        return Budget(daemons=("northd",))
    version = (pod_versions(map(Pod, pods)), raft_version(cluster, "nb"), raft_version(cluster, "sb"))
    return Budget(due=schedule.central_parts({"daemons": CENTRAL_COMMANDS * len(pods), "size": 1}, version))


def _logical_network_parts(cluster: Cluster, health: Health, cancel: Cancel | None) -> list[_Part]:
    return [
        _Part(LOAD_BALANCERS, lambda: health.faults.extend(health_check_faults(cluster))),
    ]


def _control_plane_parts(cluster: Cluster, health: Health, cancel: Cancel | None) -> list[_Part]:

    return [
        _Part(LOAD_BALANCERS, partial(add_empty_services, cluster, health)),
        _Part(LOAD_BALANCERS, lambda: health.faults.extend(pending_load_balancers(cluster))),
    ]


def _troubled_nodes(health: Health) -> set[str]:
    faulty = faulty_nodes(health)
    return {
        chassis.node
        for chassis in health.chassis
        if chassis.was_queried and (not chassis.is_healthy or chassis.flows == 0 or chassis.node in faulty)
    }


def _central_is_troubled(health: Health) -> bool:
    """Return whether a database or ovn-northd has a problem, or could not be read."""
    return (
        health.databases_unknown
        or any(isinstance(problem, RaftProblem) for problem in health.checked.problems)
        or any(northd.state not in ("active", "standby") for northd in health.plane.northd)
        or sum(northd.state == "active" for northd in health.plane.northd) != 1
    )


def _add_findings(cluster: Cluster, health: Health, nodes: Collection[str]) -> None:
    """Apply the rules. Only a state of the whole cluster is added to its trends and its timeline."""
    if nodes:
        health.keep_nodes(nodes)
    else:
        health.timeline = record_timeline(cluster, health) if cluster.live else None
    health.findings = [
        replace(finding, next_step=cluster.options.add_cluster_flags_to_advice(finding.next_step))
        for finding in with_evidence(cluster, evaluate_health(health), health.differences)
    ]
    health.crashes = [finding for finding in health.findings if isinstance(finding, Crash)]
    if not nodes:
        flows = {f"openflow/{chassis.node}": chassis.flows for chassis in health.chassis}
        cluster.trends.add({**health.plane.counts(), **flows, "findings": len(health.findings)})
        health.series = cluster.trends.all_series()
