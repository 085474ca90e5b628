"""The pods that have not started, and what their events show."""

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import nics_of_pod
from ko_tui.backend.access.cluster.missed_reads import note_missed
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.source import EVENTS, PODS, ForbiddenError, NotInSnapshotError
from ko_tui.util.regex import regex

_NETWORK_REASON = regex("Address|PodNetwork|OVNPort|Vlan")  # in the events of kube-ovn-controller
# The steps that fail before the kubelet calls the CNI (Kubernetes 1.33, pkg/kubelet/events and SyncPod).
_BEFORE_NETWORK = frozenset(
    {
        "FailedMount",
        "FailedAttachVolume",
        "FailedMapVolume",
        "FailedCreatePodContainer",
        "FailedPrepareDynamicResources",
    }
)
PULLING = "Pulling"  # the kubelet reports the address only after it has pulled the images
_KUBELET_REASONS = _BEFORE_NETWORK | {"FailedCreatePodSandBox", "NetworkNotReady", PULLING}


def pending_pods(cluster: Cluster) -> list[Pod]:
    """Return the pods of all namespaces whose phase is Pending."""
    return [Pod(item) for item in cluster.source.list(PODS, field_selector="status.phase=Pending").items]


def needs_address(pod: Pod) -> bool:
    """Return whether a pod is on a node, and kube-ovn-controller has not given it an address."""
    if not pod.node or pod.host_network or pod.is_terminating:
        return False
    return not any(key.endswith(".kubernetes.io/allocated") for key in pod.annotations)


def awaits_controller(pod: Pod) -> bool:
    """Return whether a pod cannot start because kube-ovn-controller has not finished one of its NICs."""
    if pod.phase != "Pending" or pod.ip or not pod.node or pod.host_network or pod.is_terminating:
        return False
    providers = (nic.provider for nic in nics_of_pod(pod) if nic.lsp)
    return needs_address(pod) or not all(pod.ovn_annotation("routed", name) for name in providers)


def awaits_plugin(pod: Pod) -> bool:
    """Return whether kube-ovn-controller has finished a pod, and the kubelet reports no sandbox for it."""
    if pod.phase != "Pending" or pod.ip or not pod.node or pod.host_network or pod.is_terminating:
        return False
    sandbox = pod.condition("PodReadyToStartContainers")
    return not (awaits_controller(pod) or (sandbox and sandbox.is_true))


def last_network_event(cluster: Cluster, pod_key: str, *, since: str = "") -> str:
    """Return the last warning of kube-ovn-controller about the network of ``NAMESPACE/POD``, or "".

    ``since`` is the pod's creation time: earlier events are about an earlier pod with that name.
    """
    events = _events(cluster, pod_key, since)
    warnings = [event for event in events if event.type == "Warning" and _NETWORK_REASON.search(event.reason)]
    return warnings[-1].message if warnings else ""


def last_kubelet_event(cluster: Cluster, pod: Pod) -> KubeObject | None:
    """Return the last event with which the kubelet failed to prepare a pod's sandbox, or went past it; or None."""
    events = _events(cluster, pod.key, pod.metadata.creation_timestamp)
    return next((event for event in reversed(events) if event.reason in _KUBELET_REASONS), None)


def waits_for_kubelet(cluster: Cluster, pod: Pod) -> KubeObject | None:
    """Return the event that shows that the kubelet has not requested a network for a pod yet, or None."""
    event = None if pod.ip else last_kubelet_event(cluster, pod)
    return event if event is not None and event.reason in _BEFORE_NETWORK else None


def _events(cluster: Cluster, pod_key: str, since: str) -> list[KubeObject]:
    """Return the events about a pod, the latest last. Raises ClusterError."""
    namespace, _, name = pod_key.partition("/")
    selector = f"involvedObject.name={name}"
    try:
        events = cluster.source.list(EVENTS, namespace=namespace, field_selector=selector).items
    except (ForbiddenError, NotInSnapshotError) as error:
        note_missed(error)
        return []  # reading events is optional
    own = (event for event in events if event.metadata.creation_timestamp >= since)
    return sorted(own, key=lambda event: event.last_timestamp or event.metadata.creation_timestamp)
