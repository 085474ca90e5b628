"""Find the nodes that a DaemonSet of Kube-OVN leaves out. Kubernetes counts such a DaemonSet as complete."""

from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from typing import Self

from ko_tui.backend.access.cluster.components import OVS, OVS_DPDK
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.pods import CNI, OVS_LABELS
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.workloads import DaemonSet
from ko_tui.backend.access.source import DAEMONSETS, NODES
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.facts.clock import STARTUP_SECONDS, seconds_since
from ko_tui.backend.model.facts.daemon_placement import placement_obstacles
from ko_tui.backend.model.findings import join_first, summarize
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Capability, Layer, ObjectKey, Problem
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.control_plane.outage import CAPABILITIES
from ko_tui.backend.network.control_plane.subject import Components
from ko_tui.backend.network.control_plane.workloads import all_components, component_pods
from ko_tui.texts.i18n import N_, join

_ON_EACH_NODE = {OVS: OVS_LABELS, CNI: (CNI,)}  # with the labels of the pods that do this work


class OmitsNode(Problem, frozen=True):
    """The DaemonSet ``name`` runs no pod on a ``node``, for a ``reason`` in its template."""

    key = "daemonset.omits"
    layer = Layer.PLACEMENT
    requires = Capability.KUBELET
    title = N_("DaemonSet {name} runs no pod on {where}")
    evidence = "{seen}"
    impact = N_("New pods there get no network.")
    advice = N_(
        "Change the labels or taints of node {node}, or the DaemonSet: kubectl edit -n {namespace} daemonset {name}"
    )
    name: str
    node: str
    reason: str

    @property
    def about(self) -> str:
        return self.name

    @property
    def group(self) -> Hashable:
        return type(self), self.name

    @property
    def nodes(self) -> Sequence[str]:
        return [self.node]

    def merged_facts(self, group: Sequence[Self]) -> dict[str, object]:
        reasons = {problem.node: problem.reason for problem in group}
        return {"where": join_first(list(reasons), ", "), "seen": summarize(list(reasons.items()))}

    def objects(self, model: Model) -> Iterable[ObjectKey]:
        return [("Node", self.node)]

    @property
    def stops(self) -> Capability:
        return CAPABILITIES.get(self.name, Capability.NONE)


class OmitsAll(OmitsNode, frozen=True):
    severity = Severity.CRITICAL
    title = N_("DaemonSet {name} runs no pod on any node")


class OptionalOmitsAll(OmitsAll, frozen=True):
    severity = Severity.INFO
    impact = N_("Its features are unavailable.")


@Components.check
def check_placement(model: Model, subject: Components) -> Iterator[Problem]:
    """Check that the DaemonSets select and tolerate the nodes. One that not every node needs must have some pod."""
    for component in all_components(model):
        variant = OmitsNode if component.wanted else OmitsAll
        if component.name not in _ON_EACH_NODE:
            variant = OptionalOmitsAll
        for node, reason in omitted_nodes(model, component.name).items():
            yield variant(subject, component.name, node, reason)


@fact("components")
def omitted_nodes(model: Model, name: str) -> Mapping[str, str]:
    """Return the reason for each node on which neither a DaemonSet nor another that does its work would run."""
    cluster = model.cluster
    existing = [component.name for component in all_components(model) if component.kind == "DaemonSet"]
    if name == OVS_DPDK or name not in existing or not (nodes := _nodes_without_pod(cluster, name)):
        return {}
    names = [name, OVS_DPDK] if name == OVS and OVS_DPDK in existing else [name]
    specs = [DaemonSet(cluster.source.get(DAEMONSETS, cluster.namespace, item)).pod_spec for item in names]
    reasons = {}
    for node in nodes:
        obstacles = [list(placement_obstacles(spec, node)) for spec in specs]
        if all(obstacles):
            reasons[node.name] = join(", ", obstacles[0])
    return reasons


def _nodes_without_pod(cluster: Cluster, name: str) -> list[Node]:
    pods = component_pods(cluster, name)
    if pods and name not in _ON_EACH_NODE:
        return []
    served = {pod.node for pod in pods}
    nodes = [
        node
        for node in map(Node, cluster.objects(NODES))
        if node.name not in served and needs_pods(cluster, node)
    ]
    if nodes and name in _ON_EACH_NODE:
        served = {Pod(item).node for item in cluster.app_pods(*_ON_EACH_NODE[name])}
    return [node for node in nodes if node.name not in served]


def needs_pods(cluster: Cluster, node: Node) -> bool:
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
