"""Find the nodes without kube-proxy, in a cluster that runs it as a DaemonSet."""

from collections.abc import Iterator, Mapping

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.missed_reads import noting_missed
from ko_tui.backend.access.cluster.pods import SYSTEM_NAMESPACE, why_not_running
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.workloads import DaemonSet
from ko_tui.backend.access.source import (
    DAEMONSETS,
    NODES,
    PODS,
    ForbiddenError,
    NotFoundError,
    NotInSnapshotError,
)
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.facts.clock import STARTUP_SECONDS, scheduled_seconds
from ko_tui.backend.model.facts.daemon_placement import placement_obstacles
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Layer, Problem
from ko_tui.backend.network.control_plane.placement import OmitsNode, needs_pods
from ko_tui.backend.network.control_plane.subject import Components
from ko_tui.backend.network.services.proxy import ServiceProxy, installed_proxy
from ko_tui.texts.i18n import N_, join, tr

KUBE_PROXY = ServiceProxy.KUBE_PROXY.value


class NoKubeProxy(OmitsNode, frozen=True):
    key = "node.no_proxy"
    layer = Layer.NETWORK
    title = N_("kube-proxy does not run on {where}")
    impact = N_("Changes to Services do not reach NodePorts and host-network pods there.")
    advice = N_("Check its DaemonSet: kubectl describe -n kube-system daemonset kube-proxy")


@Components.check
def check_kube_proxy(model: Model, subject: Components) -> Iterator[Problem]:
    """Check that each ready node has a ready kube-proxy, unless no node has one or Cilium may replace it."""
    for node, reason in _nodes_without_proxy(model).items():
        yield NoKubeProxy(subject, KUBE_PROXY, node, reason)


@fact("components")
def _nodes_without_proxy(model: Model) -> Mapping[str, str]:
    with noting_missed(ForbiddenError, NotFoundError, NotInSnapshotError):
        reasons = {node: reason for node, reason in _unserved_nodes(model.cluster) if reason}
        if reasons and installed_proxy(model.cluster) is not ServiceProxy.CILIUM:
            return reasons
    return {}


def _unserved_nodes(cluster: Cluster) -> Iterator[tuple[str, str]]:
    """Yield each ready node without a ready pod, with the reason; "" while its pod is being replaced."""
    listing = cluster.source.list(PODS, namespace=SYSTEM_NAMESPACE, label_selector=f"k8s-app={KUBE_PROXY}")
    pods = {pod.node: pod for pod in sorted(map(Pod, listing.items), key=lambda pod: pod.is_ready)}
    for node in map(Node, cluster.objects(NODES) if pods else ()):
        pod = pods.get(node.name)
        if (pod and pod.is_ready) or not node.is_ready or not needs_pods(cluster, node):
            continue
        if pod is None:
            spec = DaemonSet(cluster.source.get(DAEMONSETS, SYSTEM_NAMESPACE, KUBE_PROXY)).pod_spec
            yield node.name, join(", ", placement_obstacles(spec, node))
        elif not pod.is_terminating and scheduled_seconds(cluster, pod) > STARTUP_SECONDS:
            yield node.name, join(": ", (pod.name, why_not_running(pod.raw) or tr("not ready")))
