"""Find the nodes that a DaemonSet of Kube-OVN leaves out. Kubernetes counts such a DaemonSet as complete."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ko_tui.backend.cluster.clock import STARTUP_SECONDS, seconds_since
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.daemon_placement import placement_obstacles
from ko_tui.backend.cluster.pods import CNI, OVS_LABELS
from ko_tui.backend.finding import Finding, make_finding
from ko_tui.backend.kinds.nodes import Node
from ko_tui.backend.kinds.pods import Pod
from ko_tui.backend.kinds.workloads import DaemonSet
from ko_tui.backend.model.findings import join_first, summarize
from ko_tui.backend.source import DAEMONSETS
from ko_tui.backend.status.components import component_pods
from ko_tui.backend.status.model import ComponentHealth, Health, OmittedNode
from ko_tui.backend.status.nodes import list_nodes
from ko_tui.i18n import join

OVS = "ovs-ovn"
_ON_EACH_NODE = {OVS: OVS_LABELS, CNI: (CNI,)}  # with the labels of the pods that do this work
_DPDK = "ovs-ovn-dpdk"


def read_omitted_nodes(cluster: Cluster, components: Sequence[ComponentHealth]) -> list[OmittedNode]:
    """Return the nodes that lack a pod because a DaemonSet does not select or tolerate them. Raises KoError.

    A DaemonSet that not every node needs counts only if it has no pod at all.
    """
    names = [component.name for component in components if component.kind == "DaemonSet"]
    omitted: list[OmittedNode] = []
    for name in names:
        if name != _DPDK and (nodes := _nodes_without_pod(cluster, name)):
            rivals = [_DPDK] if name == OVS and _DPDK in names else []
            omitted += _omitted(cluster, name, rivals, nodes)
    return omitted


def _nodes_without_pod(cluster: Cluster, name: str) -> list[Node]:
    pods = component_pods(cluster, name)
    if pods and name not in _ON_EACH_NODE:
        return []
    served = {pod.node for pod in pods}
    nodes = [node for node in list_nodes(cluster) if node.name not in served and _needs_pods(cluster, node)]
    if nodes and name in _ON_EACH_NODE:
        served = {Pod(item).node for item in cluster.app_pods(*_ON_EACH_NODE[name])}
    return [node for node in nodes if node.name not in served]


def _needs_pods(cluster: Cluster, node: Node) -> bool:
    """Return whether a node runs Linux, and has had the time to get its labels and lose its first taints."""
    created = node.metadata.creation_timestamp
    is_new = bool(created) and seconds_since(cluster, created) < STARTUP_SECONDS
    is_linux = node.labels.get("kubernetes.io/os", "linux") == "linux"
    return is_linux and not (is_new or node.is_terminating or _has_other_network(cluster, node))


def _has_other_network(cluster: Cluster, node: Node) -> bool:
    """Return whether a node is ready although Kube-OVN never ran there: it is virtual, or has another CNI plugin."""
    if node.labels.get("type") == "virtual-kubelet":
        return True
    has_plugin = any(pod.node == node.name for pod in component_pods(cluster, CNI))
    return node.is_ready and not has_plugin and not node.ovn_annotation("chassis")


def _omitted(
    cluster: Cluster, name: str, rivals: Sequence[str], nodes: Sequence[Node]
) -> Iterator[OmittedNode]:
    """Yield the nodes that neither a DaemonSet nor one of its ``rivals``, which do the same work, would run on."""
    daemon_sets = (cluster.source.get(DAEMONSETS, cluster.namespace, item) for item in (name, *rivals))
    specs = [DaemonSet(item).pod_spec for item in daemon_sets]
    for node in nodes:
        obstacles = [list(placement_obstacles(spec, node)) for spec in specs]
        if all(obstacles):
            yield OmittedNode(name, node.name, join(", ", obstacles[0]))


def check_omitted_nodes(health: Health) -> Iterator[Finding]:
    """Yield a finding for each DaemonSet that leaves out nodes."""
    for component in health.components:
        omitted = [item for item in health.omitted if item.component == component.name]
        if not omitted:
            continue
        nodes = [item.node for item in omitted]
        yield make_finding(
            "daemonset.omits",
            "" if component.wanted else "none",
            "" if component.name in _ON_EACH_NODE else "optional",
            about=component.name,
            name=component.name,
            where=join_first(nodes, ", "),
            node=nodes[0],
            objects=nodes,
            seen=summarize([(item.node, item.reason) for item in omitted]),
            namespace=health.namespace,
        )
