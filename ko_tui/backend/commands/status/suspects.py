"""What the databases and the objects show about every node, without a command there."""

from collections import defaultdict
from collections.abc import Hashable, Iterable, Sequence

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.pods import CNI, OVS_LABELS
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.source import NODES
from ko_tui.backend.commands.status.model import Health
from ko_tui.backend.model.facts.chassis import ChassisTable
from ko_tui.backend.model.facts.events import node_warnings
from ko_tui.backend.model.facts.nodes import current_chassis
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.control_plane.controller import PodWaits
from ko_tui.backend.network.control_plane.subject import PlaneSubject
from ko_tui.backend.network.nodes.conditions import ConditionProblem
from ko_tui.backend.network.nodes.foreign_flows import NodeDrops
from ko_tui.backend.network.nodes.kernel import NodeKernel
from ko_tui.backend.network.nodes.logs import NodeLogs


def node_versions(cluster: Cluster) -> dict[str, object]:
    """Return every node with a value that changes with its conditions, daemons, chassis and warnings."""
    pods = defaultdict(list)
    for pod in (*_node_pods(cluster, *OVS_LABELS), *_node_pods(cluster, CNI)):
        pods[pod.node].append(pod)
    warnings = defaultdict(set)
    for event in read_or((), node_warnings, cluster):
        warnings[event.object_key].add(event.metadata.name)
    chassis = read_or(ChassisTable((), 0.0), current_chassis, cluster).by_node
    return {
        node.name: (
            {condition.type for condition in node.conditions if condition.is_true},
            pod_versions(pods[node.name]),
            chassis.get(node.name),
            warnings[node.name],
        )
        for node in map(Node, cluster.objects(NODES))
    }


def pod_versions(pods: Iterable[Pod]) -> Hashable:
    """Return a value that changes when one of these pods is replaced or restarts, or its readiness or labels change."""
    return frozenset((pod.uid, pod.restarts, pod.is_ready, frozenset(pod.labels.items())) for pod in pods)


def suspect_nodes(cluster: Cluster, problems: Sequence[Problem]) -> list[str]:
    """Return the nodes that look wrong, ordered by how much a command there can show. Raises KoError.

    ``problems`` are those that the databases and the objects show. A lag is only one sign among others:
    nb_cfg rises when a client waits for the nodes (ovn-nb(5)), which kube-ovn-controller 1.16 does not do.
    """
    served = {pod.node for pod in _node_pods(cluster, *OVS_LABELS) if pod.is_ready}
    suspects = [
        *(name for chassis in current_chassis(cluster).local if chassis.lag for name in chassis.node_names),
        *(
            node
            for problem in sorted(problems, key=lambda problem: isinstance(problem, ConditionProblem))
            if not isinstance(problem.subject, PlaneSubject | NodeLogs | NodeKernel | NodeDrops)
            for node in problem.nodes
        ),
        *(node.name for node in map(Node, cluster.objects(NODES)) if node.name not in served),
        *sorted(pod.node for pod in _node_pods(cluster, CNI) if not pod.is_ready),
        *(problem.node for problem in problems if isinstance(problem, PodWaits) and problem.cause),
    ]
    return list(dict.fromkeys(suspects))


def failed_nodes(cluster: Cluster, since: float) -> set[str]:
    """Return the nodes whose daemons have failed to respond since a time of ``clock.now``."""
    pods = {
        read.pod.name for read in cluster.runner.responsiveness.failed_since(since) if read.daemon == "node"
    }
    return {pod.node for pod in (_node_pods(cluster, *OVS_LABELS) if pods else ()) if pod.name in pods}


def faulty_nodes(health: Health) -> set[str]:
    """Return the nodes that a problem of a node or a port concerns, or that keep logging an error."""
    return {
        node
        for problem in health.checked.without_explained_losses
        if problem.severity is not Severity.INFO and not isinstance(problem.subject, PlaneSubject)
        for node in problem.nodes
    }


def _node_pods(cluster: Cluster, *apps: str) -> list[Pod]:
    # The query of each node reports a failure.
    return [Pod(pod) for pod in read_or((), cluster.current_pods, *apps)]
