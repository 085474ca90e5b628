"""Sum up the endpoints of a Service: how many are ready, and which of them a client does not reach."""

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.commands.why.sources import SourcesResult
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.untyped import untyped_finding, untyped_replace
from ko_tui.backend.network.services.backends import backends_in
from ko_tui.backend.network.services.endpoints import service_slices
from ko_tui.backend.network.settings.fields import MAX_LISTED
from ko_tui.backend.paths.connection.summary import ConnectionSummary
from ko_tui.texts.i18n import N_, abbreviate, join, tr

ENDPOINTS = "service.endpoints"


def endpoints_finding(cluster: Cluster, service: Endpoint, result: SourcesResult) -> Finding:
    """Return the state of the endpoints, as the client with the best result finds them. Raises ClusterError."""
    backends = list(backends_in(service_slices(cluster, service.namespace, service.name)))
    names = {backend.pod or backend.address: backend.ready for backend in backends}
    unready = sorted(name for name, is_ready in names.items() if not is_ready)
    facts = {"name": service.title, "count": len(names), "ready": len(names) - len(unready)}
    title = tr("Service {name} has {ready} of {count} endpoints ready.", **facts)
    evidence = tr("Not ready: {names}.", names=abbreviate(unready, MAX_LISTED)) if unready else ""
    finding = untyped_finding(Severity.INFO, ENDPOINTS, title, evidence, facts=facts)
    best = result.sample or _best_source(result)
    return _with_connection(finding, best) if best and facts["ready"] else finding


def _with_connection(finding: Finding, best: ConnectionSummary) -> Finding:
    """Return the finding with the endpoints that a connection reaches, if that is known."""
    reached = best.tried - len(best.missed) if best.works or best.is_partial else 0
    if best.works:
        severity = Severity.OK if reached >= finding.facts["count"] else Severity.INFO
        is_seen = best.outcome is Outcome.DELIVERED
        text = (
            N_("{pod} reaches {count} of them.")
            if is_seen
            else N_("OVN allows {pod} to connect to {count} of them.")
        )
    elif best.outcome is Outcome.FAILS and reached < best.tried:
        severity = best.severity
        text = N_("{pod} reaches only {count} of them.") if reached else N_("{pod} reaches none of them.")
    else:
        return finding
    return untyped_replace(
        finding,
        severity=severity,
        title=join(" ", (finding.title, tr(text, pod=best.request.source, count=reached))),
        evidence=join(" ", filter(None, (best.why, finding.evidence))),
        next_step="" if best.works else best.fix,
        facts={**finding.facts, "reached": reached, "missed": best.missed, "outcome": best.outcome.value},
    )


def _best_source(result: SourcesResult) -> ConnectionSummary | None:
    """Return the connection that misses the fewest endpoints. One that works with a doubt has passed no balancer."""
    rows = (
        row for row in result.sources if not row.is_exempt and not (row.summary.works and row.summary.fault)
    )
    best = max(rows, key=lambda row: (row.summary.outcome.rank, -len(row.summary.missed)), default=None)
    if best is None:
        return None
    return replace(best.summary, request=replace(best.summary.request, source=best.source.display_key))
