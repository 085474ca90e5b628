"""Trace the connections of the pods in a Vpc or Subnet."""

from collections.abc import Sequence
from operator import attrgetter

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.status.connection_cache import current_traces
from ko_tui.backend.commands.status.connections import describe_counts
from ko_tui.backend.commands.status.consequences import (
    blocked_by,
    connection_findings,
    why_unfinished,
    with_problems,
)
from ko_tui.backend.commands.status.unreached import Unverified
from ko_tui.backend.commands.why.connection_faults import TargetTraced
from ko_tui.backend.model.checks import CheckResult
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.model.severity import Severity
from ko_tui.texts.i18n import tr

SOURCE_FIELDS = {"Vpc": attrgetter("vpc"), "Subnet": attrgetter("switch")}  # of an endpoint


def connection_checks(
    cluster: Cluster, item: TypedObject, result: CheckResult, causes: Sequence[Finding], cancel: Cancel
) -> list[Finding]:
    """Return whether the logical flows let the pods of a Vpc or Subnet reach their gateway, DNS and the API server."""
    field = SOURCE_FIELDS[item.kind]
    traced = current_traces(
        cluster, None, is_source=lambda nic: field(nic) == item.name, cancel=cancel
    ).connections
    findings = [*connection_findings(with_problems(traced, result), causes), *traced.crashes]
    findings += blocked_by(traced, item.kind, item.name)
    for check in (check for check in traced.checks if not check.failures):
        text = tr("{counts}; only the first IP family was traced", counts=describe_counts(check))
        outcome = Outcome.NOT_CHECKED if check.unchecked else Outcome.ALLOWED
        findings.append(Finding.of(TargetTraced(check.target, outcome, text)))
    if why := why_unfinished(traced):
        findings.append(
            Finding.of(Unverified(tr("Some connections of its pods were not checked"), Severity.UNKNOWN, why))
        )
    return findings
