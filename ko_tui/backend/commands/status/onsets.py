"""Mark the findings that are new, by the times in their objects."""

from __future__ import annotations

from collections.abc import Sequence

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.model.ages import last_edit
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.dependencies import object_of
from ko_tui.backend.model.facts.clock import cluster_now, unix_time
from ko_tui.backend.model.finding import NOTES, Finding, as_new, causes_first, is_consequence
from ko_tui.backend.model.model import Model


def with_onsets(cluster: Cluster, findings: Sequence[Finding]) -> list[Finding]:
    """Return findings in order, with the fact NEW_SINCE if their object has just been changed or become unready."""
    model = current_model(cluster)
    now = cluster_now(cluster)
    return causes_first([as_new(finding, _changed_at(model, finding), now) for finding in findings])


def _changed_at(model: Model, finding: Finding) -> float:
    is_dated = finding.cause and finding.severity not in NOTES and not is_consequence(finding)
    item = object_of(model, finding.cause.key) if finding.cause and is_dated else None
    if item is None:
        return 0.0
    conditions = filter(None, map(item.condition, ("Ready", "Validated")))
    return max([last_edit(item)[0], *(unix_time(each.since) for each in conditions if not each.is_true)])
