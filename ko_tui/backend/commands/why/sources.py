"""Find which pods, VMs and nodes can connect to a Service, or to a port of any destination."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import starmap

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.progress import step
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.ping_note import note_ping
from ko_tui.backend.commands.query import Frontend, Result, all_ok
from ko_tui.backend.commands.workloads import with_chosen_pods
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.finding import Finding, Severity
from ko_tui.backend.model.findings import inventory_findings
from ko_tui.backend.model.names.lookup import find_destination
from ko_tui.backend.model.node_limit import NodeLimit
from ko_tui.backend.network.services.endpoints import backend_nodes
from ko_tui.backend.paths.connection.summary import ConnectionSummary
from ko_tui.backend.paths.reach.later_packets import rules_for_later_packets, unread_meters
from ko_tui.backend.paths.reach.policy_rows import failed_comparison
from ko_tui.backend.paths.reach.reachability import reach
from ko_tui.backend.paths.trace.request import EVERY_SOURCE, TraceRequest, check_request, parse_words
from ko_tui.texts.i18n import N_, tr


class SourceRow(Struct, frozen=True):
    """The connection from one source."""

    source: Endpoint
    summary: ConnectionSummary

    not_in_json = ("source", "summary")
    also_in_json = {
        "source.key": "source",
        "source.node": "node",
        "summary.outcome": "outcome",
        "summary.reason": "reason",
        "summary.why": "why",
        "summary.works": "reached",
        "summary.missed": "missed",
        "summary.tried": "tried",
    }

    @property
    def is_by_design(self) -> bool:
        """Whether it is configured on purpose, or depends on an underlay's physical network, which is never read."""
        is_physical = self.summary.works is None and bool(self.source.vlan) and not self.summary.is_unread
        return is_physical or self.summary.is_intended


class SourcesResult(Result, frozen=True):
    """``ok`` is whether all ``sources`` can connect. There is a finding for each reason why some cannot."""

    sources: Sequence[SourceRow] = ()


def check_sources(
    cluster: Cluster, words: Sequence[str], cancel: Cancel, frontend: Frontend, *, faults_only: bool = False
) -> SourcesResult:
    """Trace the same packet from every source. ``words`` are ``DESTINATION [PROTOCOL [PORT]]``. Raises KoError.

    With ``faults_only``, results that are by design decide the answer only if there are no others.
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
    request = with_chosen_pods(cluster, request, frontend)
    destination = find_destination(cluster, request.destination, request.namespace)
    if cluster.live:  # the note then reads the copies, and needs no queries of its own
        cluster.prefetch_database("sb", cancel=cancel)
        cluster.prefetch_database("nb", cancel=cancel)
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
    return list(starmap(SourceRow, sources)), len(sources) >= counter.count and has_all_receivers


def _answers(sources: Sequence[SourceRow], *, faults_only: bool) -> list[bool | None]:
    """Return whether each source connects. Sources that do not apply decide only if there are no others."""
    judged = [
        source.summary.works
        for source in sources
        if not source.summary.is_separate and not (faults_only and source.is_by_design)
    ]
    return judged or [source.summary.works for source in sources]


def _findings(rows: Sequence[SourceRow]) -> Iterator[Finding]:
    """Yield each distinct reason once, with its first source as the object, and the number of its sources."""
    counts = Counter((row.summary.reason, row.summary.why) for row in rows)
    for row in rows:
        summary = row.summary
        if (summary.problem or not summary.works) and (count := counts.pop((summary.reason, summary.why), 0)):
            yield Finding(
                {False: Severity.CRITICAL, None: Severity.UNKNOWN, True: Severity.WARNING}[summary.works],
                summary.reason,
                summary.why,
                next_step=summary.fix,
                object=row.source.key,
                facts={"sources": count},
                cause=summary.cause,
            )
