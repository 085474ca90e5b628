"""Check a Service: its endpoints, and the sources that can connect to it."""

from collections.abc import Iterator

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.query import Frontend
from ko_tui.backend.commands.why.destinations import unaccepted_connections
from ko_tui.backend.commands.why.endpoints import ServiceEndpoints, endpoints_finding
from ko_tui.backend.commands.why.service_ports import with_other_ports
from ko_tui.backend.commands.why.sources import SourcesResult, check_sources
from ko_tui.backend.model.crashes import findings_of
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.dependencies import created_by
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.names.lookup import find_subject
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.paths.connection.host_reads import receivers_of
from ko_tui.backend.paths.connection.traffic import MAX_SERVERS


def explain_service(cluster: Cluster, service: Endpoint, cancel: Cancel, frontend: Frontend) -> SourcesResult:
    """Return the state of the endpoints of a Service, and which sources can connect to it."""
    result = check_sources(cluster, (service.key,), cancel, frontend, faults_only=True)
    result = result if cancel.cancelled else with_other_ports(cluster, service, result, cancel)
    model = current_model(cluster)
    servers = read_or((), receivers_of, model, service)
    if len(servers) <= MAX_SERVERS and not cancel.cancelled:
        blocked = [each for nic in servers for each in findings_of(unaccepted_connections, model, nic)]
        result = replace(result, findings=[*blocked, *result.findings], ok=False) if blocked else result
    return replace(result, endpoints=read_or(None, endpoints_finding, cluster, service, result))


def created_endpoints(cluster: Cluster, item: TypedObject, cancel: Cancel) -> Iterator[Finding]:
    """Yield the state of the endpoints of the Service that the controller has made of an object."""
    for service in created_by(current_model(cluster), item):
        if isinstance(service, Service):
            result = explain_service(
                cluster,
                find_subject(cluster, f"svc/{service.key}", cluster.default_namespace),
                cancel,
                Frontend(),
            )
            if (finding := result.endpoints) and isinstance(finding.fault, ServiceEndpoints):
                yield finding if finding.fault.ready else replace(finding, severity=Severity.WARNING)
