"""Collect the state of the control plane and the nodes. All parts are read in parallel, each with a time limit."""

from __future__ import annotations

import math
import time
from collections.abc import Callable, Collection
from functools import partial
from typing import NamedTuple, cast

from msgspec.structs import replace

from ko_tui.backend.cluster.all_nodes import map_parallel
from ko_tui.backend.cluster.background import background_work
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.pods import CENTRAL
from ko_tui.backend.source import Cancel
from ko_tui.backend.status import central
from ko_tui.backend.status.command_recorder import CommandRecorder
from ko_tui.backend.status.components import read_components, read_leases
from ko_tui.backend.status.custom_resources import add_objects
from ko_tui.backend.status.interfaces import add_interface_faults
from ko_tui.backend.status.missing_rows import missing_rows
from ko_tui.backend.status.model import CHASSIS, LOAD_BALANCERS, NODE_CONDITIONS, PORTS, Health
from ko_tui.backend.status.node_logs import repeated_messages
from ko_tui.backend.status.nodes import (
    MAX_NODES,
    add_node_conditions,
    read_chassis,
    stray_chassis,
    with_error,
)
from ko_tui.backend.status.ports import add_port_faults, bfd_faults, disabled_ports
from ko_tui.backend.status.raft_state import is_unknown
from ko_tui.backend.status.rules import evaluate_health
from ko_tui.backend.status.services import service_faults
from ko_tui.backend.status.timeline import record_timeline
from ko_tui.backend.status.trends import HealthTrends
from ko_tui.backend.status.waiting_pods import read_waiting_pods
from ko_tui.errors import KoError
from ko_tui.i18n import N_, tr


class _Part(NamedTuple):
    """A part of the state: its name in ``Health.unread``, and the function that adds it."""

    name: str
    read: Callable[[], None]


@background_work()
def collect_health(
    cluster: Cluster,
    *,
    deep: bool = True,
    nodes: Collection[str] = (),
    subnet: str = "",
    packets: bool = False,
    logs: bool = True,
    cancel: Cancel | None = None,
) -> Health:
    """Return the current state with its findings. Parts that could not be read are in ``Health.unread``.

    ``deep`` also runs commands on each node, unless there are more than MAX_NODES. ``nodes`` limits the state to these
    nodes, however many, and the control plane; ``subnet`` then also leaves out other subnets. ``packets`` reads only
    what packets pass through. ``logs`` reads the logs of the nodes. Raises KoError if the cluster is unreachable.
    """
    health = Health(time.time(), cluster.namespace, central_namespace=cluster.central_namespace)
    recorder = CommandRecorder(cluster)
    cluster = cast("Cluster", recorder)
    central_pods = cluster.app_pods(CENTRAL, max_age=2.0)
    central.add_pod_states(health, central_pods)

    node_errors: dict[str, KoError] = {}

    def add_interfaces() -> None:
        if deep:
            node_errors.update(add_interface_faults(cluster, health, nodes, cancel))

    parts = [
        _Part(CHASSIS, lambda: health.chassis.extend(read_chassis(cluster, nodes, deep=deep, cancel=cancel))),
        _Part("tunnels", add_interfaces),
        *_logical_network_parts(cluster, health, subnet, cancel),
        _Part("northd", lambda: health.northd.extend(central.read_northd(cluster, central_pods))),
    ]
    if not packets:
        parts += _control_plane_parts(cluster, health, cancel)
        if deep and logs:
            parts.append(
                _Part("logs", lambda: health.faults.extend(repeated_messages(cluster, nodes, cancel)))
            )
    for part, outcome in map_parallel(parts, lambda part: part.read(), cancel=cancel):
        if isinstance(outcome, KoError):
            health.unread[part.name] = outcome.what

    _mark_unknown(health, node_errors)
    if deep and not nodes:
        health.skipped = _skipped_nodes(cluster, health)
    health.commands = recorder.commands()
    health.sort()
    _add_findings(cluster, health, nodes, subnet)
    return health


def _logical_network_parts(
    cluster: Cluster, health: Health, subnet: str, cancel: Cancel | None
) -> list[_Part]:
    return [
        _Part(PORTS, lambda: health.faults.extend(disabled_ports(cluster))),
        _Part(PORTS, partial(add_port_faults, cluster, health, subnet, cancel)),
        _Part(N_("Kube-OVN objects"), partial(add_objects, cluster, health, cancel)),
        _Part(N_("Kube-OVN objects"), lambda: health.faults.extend(missing_rows(cluster, cancel))),
        _Part(N_("BFD sessions"), lambda: health.faults.extend(bfd_faults(cluster))),
    ]


def _control_plane_parts(cluster: Cluster, health: Health, cancel: Cancel | None) -> list[_Part]:
    return [
        _Part(N_("northbound members"), partial(central.add_members, cluster, health, "nb")),
        _Part(N_("southbound members"), partial(central.add_members, cluster, health, "sb")),
        _Part("components", lambda: health.components.extend(read_components(cluster))),
        _Part("leases", lambda: health.leases.extend(read_leases(cluster, cancel))),
        _Part(N_("leader endpoints"), partial(central.add_leader_endpoints, cluster, health)),
        _Part(N_("stray chassis"), lambda: health.faults.extend(stray_chassis(cluster))),
        _Part(NODE_CONDITIONS, partial(add_node_conditions, cluster, health)),
        _Part("restore", partial(central.add_restore, cluster, health)),
        _Part(N_("waiting pods"), lambda: health.waiting.extend(read_waiting_pods(cluster))),
        _Part(LOAD_BALANCERS, lambda: health.faults.extend(service_faults(cluster, cancel))),
        _Part(N_("MAC bindings"), partial(central.add_mac_binding_count, cluster, health)),
        _Part(N_("logical flows"), partial(central.add_flow_count, cluster, health)),
    ]


def _mark_unknown(health: Health, node_errors: dict[str, KoError]) -> None:
    """Mark the nodes whose interfaces could not be read, and the databases if their state is unknown."""
    for index, chassis in enumerate(health.chassis):
        if chassis.node in node_errors and not chassis.problem:
            health.chassis[index] = with_error(chassis, node_errors[chassis.node])
    databases = (health.members.get("nb"), health.members.get("sb"))
    health.databases_unknown = CHASSIS in health.unread or any(
        not members or is_unknown(members) for members in databases
    )


def _skipped_nodes(cluster: Cluster, health: Health) -> str:
    """Return a note if there are too many nodes to run commands on; otherwise ""."""
    if not cluster.live or len(health.chassis) <= MAX_NODES:
        return ""
    return tr(
        "the {count:,} nodes themselves (limit: {nodes_asked}); ko-tui env-check reads each",
        count=len(health.chassis),
        nodes_asked=MAX_NODES,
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
    trends.add(health)
    health.findings = [
        replace(finding, next_step=cluster.options.add_cluster_flags_to_advice(finding.next_step))
        for finding in evaluate_health(health, trends)
    ]
    trends.add_finding_count(len(health.findings))
    health.series = trends.all_series()
