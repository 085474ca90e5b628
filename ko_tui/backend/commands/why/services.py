"""Check a Service: its endpoints, the sources that can connect to it, and each further port and IP family."""

from collections.abc import Iterator, Sequence

from msgspec.structs import asdict, replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.query import Frontend, all_ok
from ko_tui.backend.commands.report_result import findings_ok
from ko_tui.backend.commands.why.answer import ServiceReport, view_findings
from ko_tui.backend.commands.why.dependencies import additions, as_own_error, problems_of_object
from ko_tui.backend.commands.why.destinations import unaccepted_connections
from ko_tui.backend.commands.why.endpoints import ServiceEndpoints, endpoints_finding
from ko_tui.backend.commands.why.sources import (
    PortRow,
    SourceRow,
    SourcesResult,
    Summarized,
    check_sources,
    follow_briefly,
)
from ko_tui.backend.model.budget import has_own_netns
from ko_tui.backend.model.crashes import findings_of
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.dependencies import created_by
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import add_unread, cluster_findings, finding_of, noting_unread
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.names.lookup import find_subject, service_ports
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.model.severity import RANK, Severity
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.dependency_checks import RelatedProblems
from ko_tui.backend.network.object_view import read_view
from ko_tui.backend.network.services.endpoints import NoEndpoints
from ko_tui.backend.network.services.selected_pods import why_empty
from ko_tui.backend.paths.connection.host_reads import receivers_of
from ko_tui.backend.paths.connection.summary import ConnectionSummary
from ko_tui.backend.paths.connection.traffic import MAX_SERVERS
from ko_tui.backend.paths.connection.unsent import NotTraced
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.texts.i18n import join, tr

MAX_PORTS = 8  # each takes about as many execs as a trace
_Ports = tuple[str, Sequence[PortRow]]  # the name of the first port if there are others, and the others


class PortAffected(Summarized, frozen=True):
    port: str

    @property
    def title(self) -> str:
        return join(": ", (self.port, self.summary.why))

    @property
    def advice(self) -> str:
        return self.summary.advice

    @property
    def severity(self) -> Severity:
        return Severity.WARNING if self.summary.is_lost else Severity.UNKNOWN

    def facts(self) -> dict[str, object]:
        return self.summary.packet


def explain_service(cluster: Cluster, service: Endpoint, cancel: Cancel, frontend: Frontend) -> SourcesResult:
    """Return the state of the endpoints of a Service, which sources can connect to it, and its problems."""
    traced, (port, rows), blocked, endpoints = _trace_service(cluster, service, cancel, frontend)
    failed = [row for row in rows if not (row.summary.works or row.summary.is_intended)]
    reached = all_ok([traced.ok, *(row.summary.works for row in failed), not blocked])
    losses = [*blocked, *traced.findings]
    losses += (Finding.of(PortAffected(row.summary, row.summary.request.source, row.port)) for row in failed)
    model = current_model(cluster)
    view, problems = None, []
    if item := read_or(None, model.object, Service, service.title):
        related = problems_of_object(model, item)
        own = _own_findings(model, item, related, traced.sources)
        added = additions(model, item, related, [*own, *losses], reached and findings_ok(own))
        view = read_view(model, item, related, added.others)
        problems = [*added.causes, *added.own, *own]
        problems = [*view_findings(view, [*problems, *losses]), *problems]
    ok = all_ok([reached, findings_ok(problems)])
    result = SourcesResult(traced.sources, port, rows, endpoints, ok=ok, findings=[*problems, *losses])
    return ServiceReport(**asdict(result), view=view) if view else result


def _trace_service(
    cluster: Cluster, service: Endpoint, cancel: Cancel, frontend: Frontend
) -> tuple[SourcesResult, _Ports, list[Finding], Finding | None]:
    """Return the first port, the other ports, the servers that do not accept connections, and the endpoints."""
    traced = check_sources(cluster, (service.key,), cancel, frontend, faults_only=True)
    ports = _other_ports(cluster, service, traced.sources, cancel)
    model = current_model(cluster)
    servers = read_or((), receivers_of, model, service)
    servers = servers if len(servers) <= MAX_SERVERS and not cancel.cancelled else ()
    blocked = [each for nic in servers for each in findings_of(unaccepted_connections, model, nic)]
    return traced, ports, blocked, read_or(None, endpoints_finding, cluster, service, traced)


def _own_findings(
    model: Model, service: Service, related: RelatedProblems, sources: Sequence[SourceRow]
) -> list[Finding]:
    """Return the problems of a Service itself, after why it is empty if a source has found that."""
    key = service.kind, service.key
    own = (each for each in related.problems if key in each.objects(model) and type(each) is not NoEndpoints)
    findings = [as_own_error(service, each) for each in cluster_findings(own, {}, model.namespace)]
    for error in related.own_errors:
        if error.withholds_verdict:
            add_unread(findings, error)
    with noting_unread(findings):
        if any(isinstance(row.summary.fault, NoEndpoints) for row in sources):
            empty = finding_of(why_empty(model, service), model.namespace)
            severity = min(empty.severity, Severity.WARNING, key=RANK.__getitem__)
            findings.insert(0, replace(empty, severity=severity))
    return findings


def created_endpoints(cluster: Cluster, item: TypedObject, cancel: Cancel) -> Iterator[Finding]:
    """Yield the state of the endpoints of the Service that the controller has made of an object."""
    for service in created_by(current_model(cluster), item):
        if isinstance(service, Service):
            end = find_subject(cluster, f"svc/{service.key}", cluster.default_namespace)
            *_, finding = _trace_service(cluster, end, cancel, Frontend())
            if finding and isinstance(finding.fault, ServiceEndpoints):
                yield finding if finding.fault.ready else replace(finding, severity=Severity.WARNING)


def _other_ports(cluster: Cluster, service: Endpoint, sources: Sequence[SourceRow], cancel: Cancel) -> _Ports:
    """Follow the connections of the pod with the best result. Raises only when cancelled."""
    pods = [row for row in sources if has_own_netns(row.source) and not row.is_exempt]
    client = max(pods, key=lambda row: (row.summary.outcome.rank, len(row.source.ips)), default=None)
    requests = dict(_requests(client.source, service)) if client else {}
    if len(requests) < 2 or cancel.cancelled:
        return "", ()
    first, *others = requests
    summaries = follow_briefly(cluster, [requests[port] for port in others[:MAX_PORTS]], cancel)
    why = tr("Too many ports.")
    summaries += (
        ConnectionSummary(Outcome.NOT_CHECKED, NotTraced(why), why, request=requests[port])
        for port in others[MAX_PORTS:]
    )
    return first, list(map(PortRow, others, summaries, strict=True))


def _requests(client: Endpoint, service: Endpoint) -> Iterator[tuple[str, TraceRequest]]:
    """Yield the name and the request of each port in each common IP family, in the order that a trace prefers."""
    families = [family for family in (4, 6) if service.ip(family) and client.ip(family)]
    for family in families:
        for port in service_ports(service):
            name = f"{port.protocol.upper()} {port.number}" + (f" (IPv{family})" if families[1:] else "")
            yield name, TraceRequest(client.key, service.ip(family), port.protocol, dst_port=port.number)
