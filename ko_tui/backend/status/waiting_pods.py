"""Find the pods that are waiting for an address from kube-ovn-controller."""

from __future__ import annotations

from msgspec.structs import replace

from ko_tui.backend.cluster.clock import STARTUP_SECONDS, scheduled_seconds
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.pod_events import last_network_event, needs_address, pending_pods
from ko_tui.backend.status.model import WaitingPod


def read_waiting_pods(cluster: Cluster) -> list[WaitingPod]:
    """Return the scheduled pods without an address, the longest wait first. Only the first gets a ``cause``."""
    waiting = [
        WaitingPod(pod.key, pod.node, scheduled_seconds(cluster, pod))
        for pod in pending_pods(cluster)
        if needs_address(pod)
    ]
    waiting.sort(key=lambda pod: -pod.seconds)
    if waiting and waiting[0].seconds > STARTUP_SECONDS:
        waiting[0] = replace(waiting[0], cause=last_network_event(cluster, waiting[0].pod))
    return waiting
