"""Add the comparison of the objects with the northbound database to a status."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from functools import partial

from msgspec.structs import replace

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.drift.compare import cluster_drift
from ko_tui.backend.drift.difference import USUAL_DELAY, Difference, Drift
from ko_tui.backend.drift.findings import difference_findings, group_differences, is_fault
from ko_tui.backend.finding import Finding, make_finding
from ko_tui.backend.model.findings import join_first
from ko_tui.backend.source import Cancel
from ko_tui.backend.status.drift_evidence import RecentWrites, add_evidence, forget_ended
from ko_tui.backend.status.model import DRIFT, Health

MAX_EXPLAINED = 5  # findings for which the logs and events are searched


def add_drift(
    cluster: Cluster,
    health: Health,
    nodes: Collection[str] = (),
    repeated: bool = False,
    cancel: Cancel | None = None,
    *,
    subnet: str = "",
) -> None:
    """Add the differences and their findings, without those of other ``nodes`` or another ``subnet``.

    Raises ClusterError.
    """
    drift = _hold_recent_writes(cluster, cluster_drift(cluster, repeated=repeated, cancel=cancel), repeated)
    forget_ended(cluster, drift.differences)
    if nodes or subnet:
        in_scope = partial(_is_in_scope, frozenset(nodes), subnet)
        drift = replace(drift, differences=list(filter(in_scope, drift.differences)))
    health.drift = drift
    health.unread |= {item.kind: item.reason for item in drift.unchecked if item.is_error}
    explained = 0
    for group in group_differences(drift.differences):
        (finding,) = difference_findings(group, health.namespace)
        if is_fault(group[0]) and explained < MAX_EXPLAINED:
            explained += 1
            finding = add_evidence(cluster, finding, group[0])
        health.drift_findings.append(finding)


def with_pod_drift(cluster: Cluster, health: Health, drift: Drift) -> Health:
    """Return a status with the differences that ``pod_drift`` has found. Raises ClusterError."""
    drift = _hold_recent_writes(cluster, drift, False)
    unread = {item.kind: item.reason for item in drift.unchecked if item.is_error}
    findings = [*difference_findings(drift.differences, health.namespace), *health.findings]
    return replace(health, drift=drift, unread=health.unread | unread, findings=findings)


def _is_in_scope(nodes: Collection[str], subnet: str, difference: Difference) -> bool:
    """Return whether a difference can concern the nodes and the subnet. If either is empty, it stands for all."""
    node = difference.facts.get("node")
    owner = difference.owner
    own_subnet = owner.name if owner.kind == "Subnet" else difference.facts.get("subnet")
    is_on_other_node = bool(nodes and node) and node not in nodes
    is_in_other_subnet = bool(subnet and own_subnet) and own_subnet != subnet
    return not (is_on_other_node or is_in_other_subnet)


def _hold_recent_writes(cluster: Cluster, drift: Drift, repeated: bool) -> Drift:
    """Leave in progress what the controller was just writing, if the comparison could not outlast its delay."""
    writes = RecentWrites(cluster)
    lasting = []
    held = []
    for difference in drift.differences:
        was_watched = cluster.live and (repeated or difference.delay <= USUAL_DELAY)
        if is_fault(difference) and not was_watched and writes.may_explain(difference):
            held.append(difference)
        else:
            lasting.append(difference)
    return replace(drift, differences=lasting, in_progress=[*drift.in_progress, *held])


def check_drift(health: Health) -> Iterator[Finding]:
    """Yield the findings of the differences."""
    yield from health.drift_findings


def drift_notes(health: Health) -> Iterator[Finding]:
    """Yield what was not compared, and what is in progress. Neither changes the verdict."""
    for kinds, reason in health.not_checked:
        yield make_finding("comparison.unchecked", kinds=kinds, reason=reason)
    if objects := health.in_progress:
        yield make_finding(
            "comparison.in_progress", count=len(objects), objects=objects, seen=join_first(objects, ", ")
        )


def drift_checks(health: Health) -> Iterator[Finding]:
    """Yield the notes, and a passed check if everything was compared and matches."""
    yield from drift_notes(health)
    drift = health.drift
    if not (
        DRIFT in health.unread
        or drift.unchecked
        or drift.in_progress
        or any(map(is_fault, drift.differences))
    ):
        yield make_finding("comparison.equal")
