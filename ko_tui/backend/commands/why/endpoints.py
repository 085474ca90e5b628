"""Sum up the endpoints of a Service: how many are ready, and which of them a client does not reach."""

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.commands.why.sources import SourcesResult
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.outcome import Outcome, WithOutcome
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.services.backends import backends_in
from ko_tui.backend.network.services.endpoints import service_slices
from ko_tui.backend.network.settings.fields import MAX_LISTED
from ko_tui.backend.paths.connection.summary import ConnectionSummary
from ko_tui.texts.i18n import N_, abbreviate, join, tr


class ServiceEndpoints(WithOutcome, frozen=True):
    """How many endpoints of a Service are ready and reached.

    ``best`` is the connection of the client with the best result, if it shows which endpoints respond.
    """

    key = "service.endpoints"
    name: str
    count: int
    unready: list[str]
    best: ConnectionSummary | None

    @property
    def ready(self) -> int:
        return self.count - len(self.unready)

    @property
    def reached(self) -> int:
        return _reached(self.best) if self.best else 0

    @property
    def outcome(self) -> Outcome:
        return self.best.outcome if self.best else Outcome.NOT_CHECKED

    @property
    def severity(self) -> Severity:
        if self.best and not self.best.works:
            return self.best.severity
        return Severity.OK if self.best and self.reached >= self.count else Severity.INFO

    @property
    def title(self) -> str:
        title = self.fill(N_("Service {name} has {ready} of {count} endpoints ready."))
        if self.best is None:
            return title
        if self.outcome is Outcome.DELIVERED:
            text = N_("{pod} reaches {count} of them.")
        elif self.best.works:
            text = N_("OVN allows {pod} to connect to {count} of them.")
        else:
            text = (
                N_("{pod} reaches only {count} of them.")
                if self.reached
                else N_("{pod} reaches none of them.")
            )
        return join(" ", (title, tr(text, pod=self.best.request.source, count=self.reached)))

    @property
    def evidence(self) -> str:
        text = tr("Not ready: {names}.", names=abbreviate(self.unready, MAX_LISTED)) if self.unready else ""
        return join(" ", filter(None, (self.best.why, text))) if self.best else text

    @property
    def advice(self) -> str:
        return self.best.fix if self.best and not self.best.works else ""

    def facts(self) -> dict[str, object]:
        tried = (
            {"reached": self.reached, "missed": self.best.missed, "outcome": self.outcome}
            if self.best
            else {}
        )
        return {"name": self.name, "count": self.count, "ready": self.ready, **tried}


def endpoints_finding(cluster: Cluster, service: Endpoint, result: SourcesResult) -> Finding:
    """Return the state of the endpoints, as the client with the best result finds them. Raises ClusterError."""
    backends = list(backends_in(service_slices(cluster, service.namespace, service.name)))
    names = {backend.pod or backend.address: backend.ready for backend in backends}
    unready = sorted(name for name, is_ready in names.items() if not is_ready)
    best = (result.sample or _best_source(result)) if any(names.values()) else None
    is_known = best and (best.works or (best.outcome is Outcome.FAILS and _reached(best) < best.tried))
    return Finding.of(ServiceEndpoints(service.title, len(names), unready, best if is_known else None))


def _reached(summary: ConnectionSummary) -> int:
    return summary.tried - len(summary.missed) if summary.works or summary.is_partial else 0


def _best_source(result: SourcesResult) -> ConnectionSummary | None:
    """Return the connection that misses the fewest endpoints. One that works with a doubt has passed no balancer."""
    rows = (
        row for row in result.sources if not row.is_exempt and not (row.summary.works and row.summary.fault)
    )
    best = max(rows, key=lambda row: (row.summary.outcome.rank, -len(row.summary.missed)), default=None)
    if best is None:
        return None
    return replace(best.summary, request=replace(best.summary.request, source=best.source.display_key))
