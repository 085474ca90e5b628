"""Mark a result as unknown if it rests on a copy of a database that may be stale."""

from __future__ import annotations

from typing import TypeVar

from msgspec.structs import replace

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.databases import SCHEMA
from ko_tui.backend.finding import Finding, Severity
from ko_tui.backend.query import Frontend, Result

R = TypeVar("R", bound=Result)


def stale_findings(cluster: Cluster) -> list[Finding]:
    """Return a finding for each reason why the copies that were read, or saved, may be stale. No command runs."""
    replicas = (cluster.cache.peek(("replica", name)) for name in SCHEMA)
    doubts = [replica.value.doubt for replica in replicas if replica is not None]
    doubts += getattr(cluster.source, "saved_doubts", ())
    return [Finding(Severity.UNKNOWN, "database.stale", doubt) for doubt in dict.fromkeys(doubts) if doubt]


def with_stale_findings(cluster: Cluster, result: R, frontend: Frontend) -> R:
    """Return a result with the :func:`stale_findings`, and show them as notes. They turn a yes into unknown."""
    findings = stale_findings(cluster)
    if not findings:
        return result
    for finding in findings:
        frontend.note(finding.title)
    return replace(result, ok=None if result.ok else result.ok, findings=[*result.findings, *findings])
