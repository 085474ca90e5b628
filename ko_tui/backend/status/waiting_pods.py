"""Find the pods that are waiting for an address from kube-ovn-controller."""

from __future__ import annotations

from msgspec.structs import replace

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.source import EVENTS, PODS
from ko_tui.backend.status.clock import STARTUP_SECONDS, scheduled_seconds
from ko_tui.backend.status.model import WaitingPod
from ko_tui.backend.views import Pod
from ko_tui.errors import KoError
from ko_tui.util.regex import regex

_NETWORK_REASON = regex("Address|PodNetwork|OVNPort|Vlan")  # in the events of kube-ovn-controller


def pending_pods(cluster: Cluster) -> list[Pod]:
    """Return the pods of all namespaces whose phase is Pending."""
    return [Pod(item) for item in cluster.source.list(PODS, field_selector="status.phase=Pending").items]


def read_waiting_pods(cluster: Cluster) -> list[WaitingPod]:
    """Return the scheduled pods without an address, the longest wait first. Only the first gets a ``cause``."""
    waiting = [
        WaitingPod(pod.key, pod.node, scheduled_seconds(cluster, pod))
        for pod in pending_pods(cluster)
        if _needs_address(pod)
    ]
    waiting.sort(key=lambda pod: -pod.seconds)
    if waiting and waiting[0].seconds > STARTUP_SECONDS:
        waiting[0] = replace(waiting[0], cause=last_network_event(cluster, waiting[0].pod))
    return waiting


def _needs_address(pod: Pod) -> bool:
    if not pod.node or pod.host_network or pod.is_terminating:
        return False
    return not any(key.endswith(".kubernetes.io/allocated") for key in pod.annotations)


def last_network_event(cluster: Cluster, pod_key: str, *, since: str = "") -> str:
    """Return the last warning of kube-ovn-controller about the network of ``NAMESPACE/POD``, or "".

    ``since`` is the pod's creation time: earlier events are about an earlier pod with that name.
    """
    namespace, _, name = pod_key.partition("/")
    selector = f"involvedObject.name={name},type=Warning"
    try:
        events = cluster.source.list(EVENTS, namespace=namespace, field_selector=selector).items
    except KoError:
        return ""  # the event only adds a detail to a finding
    warnings = [
        event
        for event in events
        if _NETWORK_REASON.search(event.reason) and event.metadata.creation_timestamp >= since
    ]
    if not warnings:
        return ""
    return max(warnings, key=lambda event: event.metadata.creation_timestamp).message
