"""What the databases and the objects show about every node, without a command there."""

from __future__ import annotations

from collections.abc import Hashable, Iterable
from contextlib import suppress

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.pods import CNI, OVS_LABELS
from ko_tui.backend.kinds.pods import Pod
from ko_tui.backend.status.faults import affected_objects
from ko_tui.backend.status.model import Health
from ko_tui.backend.status.nodes import list_nodes, read_chassis
from ko_tui.backend.status.schedule import NodeChoice
from ko_tui.errors import KoError

_NODE_FAULTS = ("port.", "chassis.", "node.", "mtu.", "log.repeated")  # prefixes of their keys


def node_versions(cluster: Cluster) -> dict[str, Hashable]:
    """Return every node with a value that changes when its Open vSwitch pod restarts, or its readiness changes."""
    pods: dict[str, list[Pod]] = {}
    for pod in _node_pods(cluster, *OVS_LABELS):
        pods.setdefault(pod.node, []).append(pod)
    return {node.name: (node.is_ready, pod_versions(pods.get(node.name, ()))) for node in list_nodes(cluster)}


def pod_versions(pods: Iterable[Pod]) -> Hashable:
    """Return a value that changes when one of these pods is replaced or restarts, or its readiness or labels change."""
    return frozenset((pod.uid, pod.restarts, pod.is_ready, frozenset(pod.labels.items())) for pod in pods)


def suspect_nodes(cluster: Cluster, health: Health) -> list[str]:
    """Return the nodes that look wrong, ordered by how much a command there can show. Raises KoError.

    ``health`` has the faults of the ports and the conditions of the nodes. A lag is only one sign among others:
    nb_cfg rises when a client waits for the nodes (ovn-nb(5)), which kube-ovn-controller 1.16 does not do.
    """
    chassis = read_chassis(cluster, (), NodeChoice())
    served = {pod.node for pod in _node_pods(cluster, *OVS_LABELS) if pod.is_ready}
    suspects = [
        *(state.node for state in chassis if state.lag or not state.registered),
        *sorted(faulty_nodes(health)),
        *(state.node for state in chassis if state.node not in served),
        *sorted(pod.node for pod in _node_pods(cluster, CNI) if not pod.is_ready),
        *(pod.node for pod in health.waiting if pod.cause),
        *health.not_ready,
    ]
    return list(dict.fromkeys(suspects))


def faulty_nodes(health: Health) -> set[str]:
    """Return the names in the faults of nodes and of their ports. Some are not those of nodes."""
    faults = (fault for fault in health.faults if fault.key.startswith(_NODE_FAULTS))
    return {name for fault in faults for name in affected_objects(fault)}


def _node_pods(cluster: Cluster, *apps: str) -> list[Pod]:
    with suppress(KoError):  # the query of each node reports this
        return [Pod(pod) for pod in cluster.app_pods(*apps, max_age=2.0)]
    return []
