"""Explain a Service that was in no load balancer after it was created, as while kube-ovn-controller is down."""

from __future__ import annotations

from datetime import datetime

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.source import SERVICES
from ko_tui.backend.network.services.rows import ServiceRows
from ko_tui.backend.paths.connection.tracing import trace_whole_path
from ko_tui.backend.paths.trace.model import TracePlan
from ko_tui.ovn.explain.changes.northbound import ObjectChange
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.texts.i18n import join, tr


def service_creation(cluster: Cluster, service: Endpoint) -> ObjectChange | None:
    """Return the creation of a Service as a change; None if its time is unknown. Raises KoError."""
    created = cluster.source.get(SERVICES, service.namespace, service.name).metadata.creation_timestamp
    if not created:
        return None
    time = datetime.fromisoformat(created).timestamp()
    reference = ObjectRef("Service", service.name, namespace=service.namespace)
    return ObjectChange(0, 0, time, reference, [], parts=[tr("created")], started=time, existence=1)


def describe_unwritten(cluster: Cluster, plan: TracePlan) -> str:
    """Return which rows of the Service are missing now, and what to check; "" if none is. Raises ClusterError."""
    difference = trace_whole_path(cluster, plan).diagnosis.find({ServiceRows.key})
    if difference is None:
        return ""
    return join(" ", (difference.title, tr("Check that kube-ovn-controller is running.")))
