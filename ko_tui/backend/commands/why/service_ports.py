"""Follow one connection to each further port and IP family of a Service."""

from collections.abc import Iterator

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.query import all_ok
from ko_tui.backend.commands.why.sources import PortRow, SourcesResult, Summarized, follow_briefly
from ko_tui.backend.model.budget import has_own_netns
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.names.lookup import service_ports
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.paths.connection.summary import ConnectionSummary
from ko_tui.backend.paths.connection.unsent import NotTraced
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.texts.i18n import join, tr

MAX_PORTS = 8  # each takes about as many execs as a trace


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


def with_other_ports(
    cluster: Cluster, service: Endpoint, result: SourcesResult, cancel: Cancel
) -> SourcesResult:
    """Return the result for the first port of a Service with a row for each other one. Raises only when cancelled."""
    pods = [row for row in result.sources if has_own_netns(row.source) and not row.is_exempt]
    client = max(pods, key=lambda row: (row.summary.outcome.rank, len(row.source.ips)), default=None)
    requests = dict(_requests(client.source, service)) if client else {}
    if len(requests) < 2:
        return result
    first, *others = requests
    summaries = follow_briefly(cluster, [requests[port] for port in others[:MAX_PORTS]], cancel)
    why = tr("Too many ports.")
    summaries += (
        ConnectionSummary(Outcome.NOT_CHECKED, NotTraced(why), why, request=requests[port])
        for port in others[MAX_PORTS:]
    )
    rows = list(map(PortRow, others, summaries, strict=True))
    faults = [row for row in rows if not (row.summary.works or row.summary.is_intended)]
    findings = (Finding.of(PortAffected(row.summary, row.summary.request.source, row.port)) for row in faults)
    return replace(
        result,
        port=first,
        other_ports=rows,
        ok=all_ok([result.ok, *(row.summary.works for row in faults)]),
        findings=[*result.findings, *findings],
    )


def _requests(client: Endpoint, service: Endpoint) -> Iterator[tuple[str, TraceRequest]]:
    """Yield the name and the request of each port in each common IP family, in the order that a trace prefers."""
    families = [family for family in (4, 6) if service.ip(family) and client.ip(family)]
    for family in families:
        for port in service_ports(service):
            name = f"{port.protocol.upper()} {port.number}" + (f" (IPv{family})" if families[1:] else "")
            yield name, TraceRequest(client.key, service.ip(family), port.protocol, dst_port=port.number)
