"""Find which pods, VMs and nodes can connect to a Service, or to a port of any destination."""

from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import starmap

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.opening import FOR_PODS, start_opening
from ko_tui.backend.access.progress import step
from ko_tui.backend.access.source import Cancel, ExecCancelledError, RequestCancelledError
from ko_tui.backend.commands.ping_note import note_ping
from ko_tui.backend.commands.query import Frontend, Result, all_ok
from ko_tui.backend.commands.workloads import with_chosen_pods
from ko_tui.backend.model.budget import has_own_netns
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import inventory_findings
from ko_tui.backend.model.names.lookup import find_destination
from ko_tui.backend.model.node_limit import NodeLimit
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.services.endpoints import backend_nodes
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.connection.round_trip import follow_connections
from ko_tui.backend.paths.connection.summary import ConnectionSummary, like_sample, summarize_connection
from ko_tui.backend.paths.reach.later_packets import rules_for_later_packets, unread_meters
from ko_tui.backend.paths.reach.policy_rows import failed_comparison
from ko_tui.backend.paths.reach.reachability import reach
from ko_tui.backend.paths.trace.default_port import with_default_port
from ko_tui.backend.paths.trace.recorded import has_stacks, recorded_connections
from ko_tui.backend.paths.trace.request import EVERY_SOURCE, TraceRequest, check_request, parse_words
from ko_tui.errors import KoError
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.packet import with_port
from ko_tui.texts.i18n import N_, tr

_MAX_SAMPLES = 2


class Summarized(Fault, frozen=True):
    """It has the key of the fault that decides the ``summary`` of a connection from the source ``about``."""

    summary: ConnectionSummary
    about: str

    @property
    def key(self) -> str:
        return self.summary.key  # type: ignore[for-output]

    @property
    def owner(self) -> ObjectRef | None:
        return self.summary.cause


class SourcesAffected(Summarized, frozen=True):
    not_in_facts = ("summary",)
    sources: int

    @property
    def title(self) -> str:
        return self.summary.why

    @property
    def advice(self) -> str:
        return self.summary.fix

    @property
    def severity(self) -> Severity:
        if self.summary.is_lost or self.summary.is_separate:
            return self.summary.severity
        return Severity.WARNING if self.summary.works else Severity.UNKNOWN


class SourceRow(Struct, frozen=True):
    """The connection from one source."""

    source: Endpoint
    summary: ConnectionSummary
    is_followed: bool = False  # through the kernels

    not_in_json = ("source", "summary", "is_followed")
    also_in_json = {
        "source.key": "source",
        "source.node": "node",
        "summary.outcome": "outcome",
        "summary.key": "reason",
        "summary.why": "why",
        "summary.works": "reached",
        "summary.missed": "missed",
        "summary.tried": "tried",
    }

    @property
    def is_exempt(self) -> bool:
        """Whether it is in a separate network, or depends on an underlay's physical network, which is never read."""
        is_physical = self.summary.works is None and bool(self.source.vlan) and not self.summary.is_unread
        return is_physical or self.summary.is_separate


class PortRow(Struct, frozen=True):
    """The connection from one pod to a further ``port`` of a Service, such as ``TCP 53 (IPv6)``."""

    port: str
    summary: ConnectionSummary

    not_in_json = ("summary",)
    also_in_json = {"summary.outcome": "outcome", "summary.key": "reason", "summary.why": "why"}


class SourcesResult(Result, frozen=True):
    """``ok`` is whether all ``sources`` can connect. There is a finding for each reason why some cannot."""

    sources: Sequence[SourceRow] = ()
    port: str = ""  # that the sources were traced to, if it is one of several
    other_ports: Sequence[PortRow] = ()
    endpoints: Finding | None = None  # of a Service

    @property
    def sample(self) -> ConnectionSummary | None:
        """The best of the connections that were followed to the sockets."""
        samples = (row.summary for row in self.sources if row.is_followed)
        return max(samples, key=lambda summary: summary.outcome.rank, default=None)


def check_sources(
    cluster: Cluster, words: Sequence[str], cancel: Cancel, frontend: Frontend, *, faults_only: bool = False
) -> SourcesResult:
    """Trace the same packet from every source. ``words`` are ``DESTINATION [PROTOCOL [PORT]]``. Raises KoError.

    With ``faults_only``, sources that a policy blocks decide the answer only if there are no others.
    """
    request = check_request(parse_words([EVERY_SOURCE, *words]))
    request = replace(request, namespace=cluster.default_namespace)
    nodes = NodeLimit(cluster)
    with frontend.interruptible(tr("stopping; results so far:")):
        sources, is_complete = _trace_all(cluster, request, nodes, cancel, frontend)
    model = current_model(cluster)
    protocol = None if request.any_protocol else request.protocol
    notes = [] if cancel.cancelled else [*failed_comparison(cluster), *unread_meters(model)]
    unlisted = inventory_findings(cluster.inventory()) if cluster.live else []
    unchecked = [*unlisted, *([] if cancel.cancelled else rules_for_later_packets(model, protocol))]
    for note in (*nodes.notes, *(finding.title for finding in (*notes, *unchecked))):
        frontend.note(note)
    answers = _answers(sources, faults_only=faults_only)
    if unchecked or not (sources and is_complete):
        answers.append(None)
    findings = [*_findings(sources), *nodes.findings, *notes, *unchecked]
    return SourcesResult(sources=sources, ok=all_ok(answers), findings=findings)


def _trace_all(
    cluster: Cluster, request: TraceRequest, nodes: NodeLimit, cancel: Cancel, frontend: Frontend
) -> tuple[list[SourceRow], bool]:
    """Return the result of each source, and whether all were traced, and the nodes of all receivers queried."""
    start_opening(cluster, FOR_PODS, cancel)
    request = with_chosen_pods(cluster, request, frontend)
    destination = find_destination(cluster, request.destination, request.namespace)
    note_ping(cluster, request, destination, frontend)
    if cluster.options.namespace not in ("", destination.namespace):
        frontend.note(tr("-n does not limit the sources."))
    with step(N_("{done:,} of {count:,} traced")) as counter:
        sources = reach(cluster, request, cancel=cancel, on_progress=counter.update, nodes=nodes)
    if len(sources) < counter.count:
        frontend.note(
            tr("stopped after {count:,} of {total:,} sources.", count=len(sources), total=counter.count)
        )
    has_all_receivers = all(map(nodes.allows, backend_nodes(cluster, destination)))
    rows = list(starmap(SourceRow, sources))
    if not cancel.cancelled:
        with suppress(RequestCancelledError, ExecCancelledError):
            rows = _with_samples(cluster, with_default_port(request, destination), destination, rows, cancel)
    return rows, len(sources) >= counter.count and has_all_receivers


def _with_samples(
    cluster: Cluster, request: TraceRequest, destination: Endpoint, rows: Sequence[SourceRow], cancel: Cancel
) -> list[SourceRow]:
    """Return the rows, with one connection that OVN allows followed to its socket.

    If that does not work, a pod on another node is tried. If neither works, the other allowed sources are in doubt.
    In a snapshot, a recorded connection is preferred.
    """
    recorded = _recorded_clients(cluster, request, destination)
    allowed = [row for row in rows if row.summary.works and not row.summary.fault]
    pods = [row.source for row in reversed(allowed) if has_own_netns(row.source) and has_stacks(cluster)]
    by_node = {pod.node: pod for pod in [pod for pod in pods if pod.key in recorded] or pods}
    followed: dict[str, ConnectionSummary] = {}
    for node in sorted(by_node)[:_MAX_SAMPLES]:
        own = replace(request, source=by_node[node].key)
        followed[own.source] = follow_briefly(cluster, [own], cancel)[0]
        if not followed[own.source].is_bad:
            break
    samples = set(followed)
    if followed and all(sample.is_bad for sample in followed.values()):
        doubt = like_sample(request, next(iter(followed.values())))
        followed = dict.fromkeys((row.source.key for row in allowed), doubt) | followed
    updated = (
        SourceRow(row.source, followed.get(row.source.key, row.summary), row.source.key in samples)
        for row in rows
    )
    return sorted(updated, key=lambda row: row.summary.outcome.rank)


def _recorded_clients(cluster: Cluster, request: TraceRequest, destination: Endpoint) -> set[str]:
    targets = {with_port(address, request.dst_port or None) for address in destination.ips}
    keys = (each.key for each in recorded_connections(cluster))
    return {key.client for key in keys if key.target in targets and key.protocol == request.protocol}


def follow_briefly(
    cluster: Cluster, requests: Sequence[TraceRequest], cancel: Cancel
) -> list[ConnectionSummary]:
    """Return the summary of each whole connection, without a text if it works. Raises only when cancelled."""
    return list(map(_briefly, requests, follow_connections(cluster, requests, cancel), strict=True))


def _briefly(request: TraceRequest, result: Connection | KoError) -> ConnectionSummary:
    summary = summarize_connection(request, result)
    paths = result.endpoints if isinstance(result, Connection) else {}
    missed = tuple(sorted(address for address, path in paths.items() if path.responds is False))
    return replace(summary, why="" if summary.works else summary.why, tried=len(paths) or 1, missed=missed)


def _answers(sources: Sequence[SourceRow], *, faults_only: bool) -> list[bool | None]:
    """Return whether each source connects. Sources that do not apply decide only if there are no others."""
    judged = [
        source.summary.works
        for source in sources
        if not source.is_exempt and not (faults_only and source.summary.is_intended)
    ]
    return judged or [source.summary.works for source in sources]


def _findings(rows: Sequence[SourceRow]) -> Iterator[Finding]:
    """Yield each distinct reason once, with its first source as the object, and the number of its sources."""
    counts = Counter((row.summary.category, row.summary.why) for row in rows)
    for row in rows:
        summary = row.summary
        if (summary.problem or not summary.works) and (
            count := counts.pop((summary.category, summary.why), 0)
        ):
            yield Finding.of(SourcesAffected(summary, row.source.key, count))
