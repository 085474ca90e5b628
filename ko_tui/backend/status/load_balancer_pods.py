"""Find the LoadBalancer Services that Kube-OVN serves by a pod (``--enable-lb-svc``), and that have no address.

The controller sets up the pod, requests the MAC address of the attachment's gateway with arping, adds the DNAT rules,
and only then writes the address to the Service (Kube-OVN 1.14 to 1.16, service_lb.go and lb-svc.sh).
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from ko_tui.backend.cluster.clock import STARTUP_SECONDS, seconds_since
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.controller import controller_flags
from ko_tui.backend.finding import Finding
from ko_tui.backend.kinds.pods import Pod
from ko_tui.backend.kinds.services import Service
from ko_tui.backend.source import PODS, SERVICES
from ko_tui.backend.status.faults import make_object_fault
from ko_tui.backend.status.pod_messages import controller_errors
from ko_tui.i18n import join, tr

_PROVIDER = "ovn.kubernetes.io/attachmentprovider"


def pending_load_balancers(cluster: Cluster) -> Iterator[Finding]:
    """Yield a fault for each such Service that is older than a minute. Raises KoError."""
    if not controller_flags(cluster).enable_lb_svc:
        return
    for service in map(Service, cluster.source.list(SERVICES).items):
        metadata = service.metadata
        is_served = service.type == "LoadBalancer" and _PROVIDER in service.annotations
        if not is_served or service.load_balancer_ips or metadata.deletion_timestamp:
            continue
        pod = _pod_of(cluster, service)
        created = max(metadata.creation_timestamp, pod.metadata.creation_timestamp if pod else "")
        if seconds_since(cluster, created) >= STARTUP_SECONDS:
            yield _fault(cluster, service, pod)


def _pod_of(cluster: Cluster, service: Service) -> Pod | None:
    selector = f"namespace={service.namespace},service={service.name}"
    pods = cluster.source.list(PODS, namespace=service.namespace, label_selector=selector).items
    return max(map(Pod, pods), key=lambda pod: pod.is_running, default=None)


def _fault(cluster: Cluster, service: Service, pod: Pod | None) -> Finding:
    provider = service.annotations[_PROVIDER]
    annotations = pod.annotations if pod else {}
    address = annotations.get(f"{provider}.kubernetes.io/ip_address", "")
    gateway = annotations.get(f"{provider}.kubernetes.io/gateway", "")
    errors = {line: set(re.split(r'[\s":]+', line)) - {""} for line in controller_errors(cluster)}
    if pod and any({"arping", address, gateway} <= words for words in errors.values()):
        case = "gateway"
        seen = tr(
            "gateway {gateway} of the attachment network does not reply to ARP requests from {address} in pod {pod}",
            gateway=gateway,
            address=address,
            pod=pod.key,
        )
    else:
        case = ""
        quotes = [
            tr("Log of kube-ovn-controller: {line}", line=line)
            for line, words in errors.items()
            if service.key in words
        ]
        seen = join(". ", [_describe_pod(pod), *quotes[-1:]])
    facts = {"provider": provider, "gateway": gateway, "namespace": cluster.namespace}
    return make_object_fault("service.no_address", "Service", service.raw, seen, case=case, **facts)


def _describe_pod(pod: Pod | None) -> str:
    if pod is None:
        return tr("it has no lb-svc pod")
    if pod.is_running:
        return tr("pod {pod} is running, but is not set up", pod=pod.key)
    return tr("pod {pod} is not running", pod=pod.key)
