"""Find which pods, VMs and nodes can connect to a Service, or to a port of any destination."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.progress import step
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.ping_note import note_ping
from ko_tui.backend.commands.query import Frontend, Result, all_ok
from ko_tui.backend.commands.workloads import with_chosen_pods
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import inventory_findings
from ko_tui.backend.model.names.lookup import find_destination
from ko_tui.backend.model.node_limit import NodeLimit
from ko_tui.backend.paths.reach.later_packets import rules_for_later_packets, unread_meters
from ko_tui.backend.paths.reach.policy_rows import failed_comparison
from ko_tui.backend.paths.reach.reachability import reach
from ko_tui.backend.paths.reach.result import Reach, ReachState
from ko_tui.backend.paths.trace.request import EVERY_SOURCE, TraceRequest, check_request, parse_words
from ko_tui.texts.i18n import N_, tr


class SourcesResult(Result, frozen=True):
    """``ok`` is whether all ``sources`` can connect. There is a finding for each reason why some cannot."""

    sources: Sequence[Reach] = ()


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
) -> tuple[list[Reach], bool]:
    """Return the result of each source, and whether all sources were traced."""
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
    return sources, len(sources) >= counter.count


def _answers(sources: Sequence[Reach], *, faults_only: bool) -> list[bool | None]:
    """Return whether each source connects. Sources that do not apply decide only if there are no others."""
    judged = [
        source.reached
        for source in sources
        if source.state is not ReachState.NOT_APPLICABLE and not (faults_only and source.is_by_design)
    ]
    return judged or [source.reached for source in sources]


def _findings(results: Sequence[Reach]) -> Iterator[Finding]:
    """Yield each distinct finding once, with its first source as the object, and the number of its sources."""
    counts = Counter((result.key, result.why) for result in results)
    for result in results:
        if result.finding is not None and (count := counts.pop((result.key, result.why), 0)):
            yield replace(result.finding, object=result.source.key, facts={"sources": count})
