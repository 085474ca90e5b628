"""Why a Service has no ready endpoint."""

from __future__ import annotations

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.label_selectors import format_selector
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.access.source import PODS, SERVICES
from ko_tui.backend.model.finding import Finding, make_finding, unread
from ko_tui.errors import ClusterError

SELECTED_PODS = "service.selected_pods"


def explain_empty_service(cluster: Cluster, service: Endpoint) -> Finding:
    """Return what the selector of a Service without a ready endpoint matches."""
    namespace = service.namespace
    try:
        labels = Service(cluster.source.get(SERVICES, namespace, service.name)).selector
        selector = format_selector({"matchLabels": labels})
        pods = cluster.source.list(PODS, namespace=namespace, label_selector=selector).items if labels else ()
    except ClusterError as error:
        return unread(service.key, error.what)
    ready = sum(Pod(pod).is_ready for pod in pods)
    return make_finding(
        "service.selected_pods",
        "" if pods else "none",
        "" if labels else "no_selector",
        about=service.key,
        name=service.key,
        namespace=namespace,
        selector=selector,
        pods=len(pods),
        ready=ready,
    )
