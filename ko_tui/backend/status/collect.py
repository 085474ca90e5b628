"""Collect the state of the control plane and the nodes. All parts are read in parallel, each with a time limit."""

from __future__ import annotations

import math
import threading
import time
from collections.abc import Callable, Collection, Iterator, Sequence
from functools import partial
from typing import NamedTuple, cast

from msgspec.structs import replace

from ko_tui.backend.cluster.all_nodes import map_parallel
from ko_tui.backend.cluster.background import background_work
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.database_size import SIZE_AGE
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.pods import CENTRAL
from ko_tui.backend.cluster.question import THIS_QUESTION, question
from ko_tui.backend.crashes import (
    Crash,
    run_check,
)
from ko_tui.backend.finding import RANK, Severity
from ko_tui.backend.kinds.pods import Pod
from ko_tui.backend.model.budget import Budget, choose_pods
from ko_tui.backend.model.model import Model
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import Cancel
from ko_tui.backend.status import central
from ko_tui.backend.status.bfd import bfd_faults, stale_sessions
from ko_tui.backend.status.bgp_speakers import add_speaker_faults
from ko_tui.backend.status.command_recorder import CommandRecorder
from ko_tui.backend.status.components import read_components, read_leases
from ko_tui.backend.status.custom_resources import add_objects
from ko_tui.backend.status.database_updates import raft_version, update_databases
from ko_tui.backend.status.failed_pods import read_failed_pods
from ko_tui.backend.status.health_check_sources import health_check_faults
from ko_tui.backend.status.held_back import read_held_back
from ko_tui.backend.status.invalid_rows import invalid_row_faults
from ko_tui.backend.status.load_balancer_pods import pending_load_balancers
from ko_tui.backend.status.lost_endpoints import add_lost_endpoints
from ko_tui.backend.status.model import (
    CHASSIS,
    DRIFT,
    LOAD_BALANCERS,
    PORTS,
    Health,
)
from ko_tui.backend.status.nat_gateways import GATEWAYS, add_gateway_faults
from ko_tui.backend.status.node_logs import repeated_messages
from ko_tui.backend.status.nodes import list_nodes
from ko_tui.backend.status.object_states.collect import add_object_states
from ko_tui.backend.status.placement import read_omitted_nodes
from ko_tui.backend.status.raft_rules import check_raft
from ko_tui.backend.status.raft_state import is_unknown
from ko_tui.backend.status.routing import routing_faults
from ko_tui.backend.status.row_evidence import with_evidence
from ko_tui.backend.status.rules import evaluate_health
from ko_tui.backend.status.schedule import CENTRAL_COMMANDS, MAX_NODES, NodeChoice, Schedule, session_schedule
from ko_tui.backend.status.services import add_empty_services
from ko_tui.backend.status.southbound import add_untranslated_rows
from ko_tui.backend.status.subjects import (
    add_checked,
    add_entered_pods,
    check_scope,
    endpoints_in_scope,
    status_model,
)
from ko_tui.backend.status.suspects import faulty_nodes, node_versions, pod_versions, suspect_nodes
from ko_tui.backend.status.timeline import record_timeline
from ko_tui.backend.status.trends import HealthTrends
from ko_tui.backend.status.waiting_pods import read_waiting_pods
from ko_tui.errors import KoError
from ko_tui.i18n import N_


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
    logs: bool = True,
    inside_pods: Callable[[Endpoint], bool] | None = None,
    cancel: Cancel | None = None,
) -> Health:
    """Return the current state with its findings. Parts that could not be read are in ``Health.unread``.

    ``deep`` also runs commands on ``all_nodes``, or on those that ``schedule.py`` chooses.
    ``nodes`` limits the state to these nodes, however many, and the control plane; ``subnet`` then also leaves out
    other subnets. ``packets`` reads only what packets pass through. ``logs`` reads the logs of the nodes. A status
    that is ``repeated``, as each of an open screen is, follows the databases and keeps earlier results.
    ``inside_pods`` selects the pods to look into, if they are few. Raises KoError if the cluster is unreachable.
    """
    health = Health(time.time(), cluster.namespace, central_namespace=cluster.central_namespace)
    is_scheduled = deep and cluster.live and not (nodes or all_nodes)
    is_repeated = cluster.live and not nodes and (repeated or cluster.options.is_long_lived)
    schedule = session_schedule(cluster) if is_repeated and is_scheduled else Schedule()
    if is_repeated:
        health.doubt = update_databases(cluster)
    elif cluster.live and not packets:  # the comparison needs the copy, so rows need no queries
        cluster.prefetch_database("nb", cancel=cancel)
    recorder = CommandRecorder(cluster, schedule.commands)
    cluster = cast("Cluster", recorder)
    central_pods = cluster.app_pods(CENTRAL, max_age=2.0)
    central.add_pod_states(health, central_pods)
    parts = [
        *_central_parts(cluster, health, central_pods, schedule, packets=packets),
        *_logical_network_parts(cluster, health, cancel),
        *(() if packets else _control_plane_parts(cluster, health, nodes, cancel)),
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
        suspects = (
            suspect_nodes(cluster, health, check_scope(model, nodes, subnet).problems) if must_choose else ()
        )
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
                PORTS, partial(_add_subjects, model, health, nodes, subnet, choice, inside_pods, packets)
            )
            _read_parts(
                [subjects, *_node_parts(cluster, health, choice, cancel, logs=logs, packets=packets)],
                health,
                None,
            )

    _read_parts([_Part("", read_others), _Part(CHASSIS, read_nodes)], health, None)
    if not packets:  # last, since they depend on the faults of pods and on the comparison
        last = [
            _Part("EndpointSlices", partial(add_lost_endpoints, cluster, health, cancel)),
            _Part("OVN_Northbound", partial(_add_invalid_rows, cluster, health)),
        ]
        if deep and not nodes:
            gateways = partial(
                add_gateway_faults, cluster, health, cancel, every=all_nodes, repeated=is_repeated
            )
            last.append(_Part(GATEWAYS, gateways))
        _read_parts(last, health, cancel)
    _mark_unknown(health)
    health.not_queried = sum(not chassis.was_queried for chassis in health.chassis) if deep else 0
    health.oldest_seconds = schedule.oldest_seconds
    health.commands = recorder.commands()
    health.sort()
    schedule.record_trouble(_troubled_nodes(health), central=_central_is_troubled(health))
    _add_findings(cluster, health, nodes, subnet)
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


def _add_invalid_rows(cluster: Cluster, health: Health) -> None:
    if DRIFT not in health.unread or health.crashes:  # a download that has failed is not repeated
        health.faults.extend(invalid_row_faults(cluster))


def _add_subjects(
    model: Model,
    health: Health,
    nodes: Collection[str],
    subnet: str,
    choice: NodeChoice,
    inside_pods: Callable[[Endpoint], bool] | None,
    packets: bool,
) -> None:
    """Check the ports and nodes, with what commands show on the chosen nodes."""
    pods: list[Endpoint] = []
    if inside_pods:
        pods = list(filter(inside_pods, endpoints_in_scope(model.cluster, nodes)))
    model.set_budget(Budget(frozenset(choice.due), frozenset(choice.kept), choose_pods(pods)))
    add_checked(model, health, check_scope(model, nodes, subnet, packets=packets), nodes)
    if inside_pods:
        add_entered_pods(model, health, pods)


def _node_parts(
    cluster: Cluster, health: Health, choice: NodeChoice, cancel: Cancel | None, *, logs: bool, packets: bool
) -> Iterator[_Part]:
    if not choice.nodes:
        return
    yield _Part(N_("BFD sessions"), lambda: health.faults.extend(stale_sessions(cluster, choice, cancel)))
    if packets:
        return
    yield _Part(N_("BGP speakers"), partial(add_speaker_faults, cluster, health, choice, cancel))
    if logs:
        yield _Part("logs", lambda: health.faults.extend(repeated_messages(cluster, choice, cancel)))


def _central_parts(
    cluster: Cluster, health: Health, pods: Sequence[KubeObject], schedule: Schedule, *, packets: bool
) -> list[_Part]:
    """Return the parts that run commands in ovn-central. Those whose turn has not come keep their last results."""
    costs = {"daemons": CENTRAL_COMMANDS * len(pods), "size": 1}
    version = (pod_versions(map(Pod, pods)), raft_version(cluster, "nb"), raft_version(cluster, "sb"))
    due = schedule.central_parts(costs, version)
    ages = {name: THIS_QUESTION if name in due else math.inf for name in costs}
    daemons = partial(central.query_daemons, cluster, pods, () if packets else ("nb", "sb"), ages["daemons"])
    northd = _Part("northd", lambda: central.add_northd(health, daemons()))
    if packets:
        return [northd]
    return [
        northd,
        _Part(N_("northbound members"), lambda: central.add_members(health, daemons(), "nb")),
        _Part(N_("southbound members"), lambda: central.add_members(health, daemons(), "sb")),
        _Part(
            N_("logical flows"), partial(central.add_flow_count, cluster, health, max(ages["size"], SIZE_AGE))
        ),
    ]


def _logical_network_parts(cluster: Cluster, health: Health, cancel: Cancel | None) -> list[_Part]:
    return [
        _Part(N_("Kube-OVN objects"), partial(add_objects, cluster, health, cancel)),
        _Part(N_("Kube-OVN objects"), lambda: health.faults.extend(routing_faults(cluster, cancel))),
        _Part(N_("BFD sessions"), lambda: health.faults.extend(bfd_faults(cluster))),
        _Part(LOAD_BALANCERS, lambda: health.faults.extend(health_check_faults(cluster))),
    ]


def _control_plane_parts(
    cluster: Cluster, health: Health, nodes: Collection[str], cancel: Cancel | None
) -> list[_Part]:
    def add_components() -> None:
        health.components += read_components(cluster)
        health.failed_pods += read_failed_pods(cluster, health.components, nodes, cancel)
        health.omitted += read_omitted_nodes(cluster, health.components)

    return [
        _Part("components", add_components),
        _Part("leases", lambda: health.leases.extend(read_leases(cluster, cancel))),
        _Part(N_("leader endpoints"), partial(central.add_leader_endpoints, cluster, health)),
        _Part("restore", partial(central.add_restore, cluster, health)),
        _Part(N_("object states"), partial(add_object_states, cluster, health, cancel)),
        _Part(N_("waiting pods"), lambda: health.waiting.extend(read_waiting_pods(cluster))),
        _Part(N_("Kube-OVN objects"), lambda: health.held_back.update(read_held_back(cluster))),
        _Part(N_("southbound rows"), partial(add_untranslated_rows, cluster, health, cancel)),
        _Part(LOAD_BALANCERS, partial(add_empty_services, cluster, health)),
        _Part(LOAD_BALANCERS, lambda: health.faults.extend(pending_load_balancers(cluster))),
        _Part(N_("MAC bindings"), partial(central.add_mac_binding_count, cluster, health)),
    ]


def _mark_unknown(health: Health) -> None:
    """Mark the databases if their state is unknown."""
    databases = (health.members.get("nb"), health.members.get("sb"))
    health.databases_unknown = CHASSIS in health.unread or any(
        not members or is_unknown(members) for members in databases
    )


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
        or any(RANK[finding.severity] < RANK[Severity.INFO] for finding in check_raft(health))
        or any(northd.state not in ("active", "standby") for northd in health.northd)
        or sum(northd.state == "active" for northd in health.northd) != 1
    )


def _add_findings(cluster: Cluster, health: Health, nodes: Collection[str], subnet: str) -> None:
    """Apply the rules. Only a state of the whole cluster is added to its trends and its timeline."""
    if nodes:
        trends = HealthTrends()
        health.keep_nodes(nodes)
        if subnet:
            health.keep_subnet(subnet)
    else:
        trends = cluster.cache.get("health-history", HealthTrends, max_age=math.inf).value
        health.timeline = record_timeline(cluster, health) if cluster.live else None
    counts = trends.add(health)
    health.findings = [
        replace(finding, next_step=cluster.options.add_cluster_flags_to_advice(finding.next_step))
        for finding in with_evidence(cluster, evaluate_health(health, trends), health.differences)
    ]
    health.crashes = [finding for finding in health.findings if isinstance(finding, Crash)]
    counts["findings"] = len(health.findings)
    health.series = trends.all_series()
