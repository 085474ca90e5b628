"""Read why pods of Kube-OVN do not start or keep restarting: their states, logs and events.

A healthy pod costs no request. What was read about a container that has ended is kept until it starts again.
"""

import math
from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from msgspec import Struct

from ko_tui.backend.access.cluster.all_nodes import map_parallel
from ko_tui.backend.access.cluster.components import ADD_ONS
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.missed_reads import noting_missed
from ko_tui.backend.access.cluster.pods import SYSTEM_NAMESPACE
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.vpcs import VpcEgressGateway
from ko_tui.backend.access.progress import current_cancel
from ko_tui.backend.access.source import PODS, ForbiddenError
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.facts.nodes import unready_nodes
from ko_tui.backend.model.facts.pod_events import pending_pods
from ko_tui.backend.model.facts.pod_failures import FailedPod, failed_pod, with_details
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.session_state import session_state
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.control_plane.workloads import all_components, component_pods
from ko_tui.backend.network.gateways.pods import gateway_pods
from ko_tui.util.clock import now

GATEWAY = "gateway"
"""The component of the pods of VPC egress and NAT gateways."""
DNS = "kube-dns"
"""The component of the cluster's DNS servers, and their label k8s-app."""
MAX_PODS = 3  # of each component
RETRY_SECONDS = 60.0  # until the log of a running container, or one that could not be read, is read again


class _Details(NamedTuple):
    """A pod with its log and events, and the time of ``clock.now`` until which these are kept."""

    expires_at: float
    pod: FailedPod


class _KnownFailures(Struct):
    details: Mapping[FailedPod, _Details] = {}


@fact("components")
def all_failed_pods(model: Model) -> Sequence[FailedPod]:
    """Return up to MAX_PODS pods of each component that fail, those on the nodes of the budget first."""
    cluster = model.cluster
    pods = {
        component.name: component_pods(cluster, component.name)
        for component in all_components(model)
        if component.kind
    }
    own: list[Pod] = []
    with noting_missed(ForbiddenError):  # the part of the status that lists them reports this
        pending = pending_pods(cluster)
        own = [] if model.is_narrow else _own_pods(cluster)  # several for each node: too many for a preview
        candidates = {pod.key: pod for pod in (*pending, *own, *_egress_pods(model))}
        pods[GATEWAY] = list(filter(_is_gateway, candidates.values()))
        pods |= {name: [pod for pod in own if pod.name.startswith(f"{name}-")] for name in ADD_ONS}
    failed = [pod for name in pods for pod in _failed_of_component(model, name, pods[name])]
    failed += _crashed_dns_pods(model, own or read_or([], _dns_pods, cluster))
    known = session_state(cluster, _KnownFailures)

    def read(pod: FailedPod) -> _Details:
        details = known.details.get(pod)
        return details if details and now() < details.expires_at else _read_details(cluster, pod)

    outcomes = map_parallel(failed, read, cancel=current_cancel())
    details = {pod: outcome for pod, outcome in outcomes if isinstance(outcome, _Details)}
    known.details = details
    return [details[pod].pod if pod in details else pod for pod in failed]


def _dns_pods(cluster: Cluster) -> list[Pod]:
    return list(
        map(Pod, cluster.source.list(PODS, namespace=SYSTEM_NAMESPACE, label_selector=f"k8s-app={DNS}").items)
    )


def _crashed_dns_pods(model: Model, pods: Iterable[Pod]) -> list[FailedPod]:
    """Return the DNS servers that have exited with an error. Other failures usually follow from the network."""
    servers = [pod for pod in pods if pod.labels.get("k8s-app") == DNS and _has_error_exit(pod)]
    return [pod for pod in _failed_of_component(model, DNS, servers) if pod.failure == "ended"]


def _has_error_exit(pod: Pod) -> bool:
    exits = (container.exit or container.last_exit for container in pod.container_statuses)
    return any(ending and ending.exit_code for ending in exits)


def _own_pods(cluster: Cluster) -> list[Pod]:
    return list(map(Pod, cluster.source.list(PODS, namespace=cluster.namespace).items))


def _egress_pods(model: Model) -> list[Pod]:
    """Return the running pods of VPC egress gateways, which can be in any namespace."""
    has_gateways = read_or((), model.objects, VpcEgressGateway)
    return list(map(Pod, gateway_pods(model.cluster, VpcEgressGateway.kind))) if has_gateways else []


def _is_gateway(pod: Pod) -> bool:
    """Return whether kube-ovn-controller made a pod for a gateway (kube-ovn 1.16, pkg/util/const.go)."""
    return pod.labels.get("app") == "vpc-egress-gateway" or "ovn.kubernetes.io/vpc-nat-gw" in pod.labels


def _failed_of_component(model: Model, component: str, pods: Sequence[Pod]) -> list[FailedPod]:
    """Where the kubelet does not report, the states of pods are old, and their logs hang."""
    candidates = (failed_pod(model.cluster, component, pod) for pod in pods)
    failed = [pod for pod in candidates if pod and unready_nodes(model).get(pod.node) != "Unknown"]
    failed.sort(key=lambda pod: (not model.may_query(pod.node), not pod.is_down, pod.name))
    return failed[:MAX_PODS]


def _read_details(cluster: Cluster, pod: FailedPod) -> _Details:
    pod = with_details(cluster, pod)
    is_final = pod.failure not in ("not_ready", "not_created") and not pod.unread
    return _Details(math.inf if is_final else now() + RETRY_SECONDS, pod)
