"""Mark the findings that are new, by the times in their own evidence."""

from collections.abc import Sequence

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.commands.status.row_evidence import LastWrite
from ko_tui.backend.model.ages import last_edit
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.dependencies import object_of
from ko_tui.backend.model.facts.clock import cluster_now, unix_time
from ko_tui.backend.model.finding import Finding, as_new, causes_first, is_consequence
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.severity import NOTES
from ko_tui.backend.network.control_plane.startup import PodFails
from ko_tui.backend.network.nodes.conditions import NotReady
from ko_tui.backend.network.objects.readiness import Unready


def with_onsets(cluster: Cluster, findings: Sequence[Finding]) -> list[Finding]:
    """Return findings in order, as new if what they were read from has just changed."""
    model = current_model(cluster)
    now = cluster_now(cluster)
    return causes_first([as_new(finding, _changed_at(model, finding), now) for finding in findings])


def _changed_at(model: Model, finding: Finding) -> float:
    """Return the Unix time of the write by hand, the condition or the edit of a spec behind a finding; 0 if none."""
    if finding.cause is None or finding.severity in NOTES or is_consequence(finding):
        return 0.0
    if (write := finding.detail(LastWrite)) and write.command and write.since:
        return unix_time(write.since)
    item = object_of(model, finding.cause.key)
    if item is None:
        return 0.0
    is_of_condition = isinstance(finding.fault, NotReady | Unready | PodFails)
    conditions = filter(None, map(item.condition, ("Ready", "Validated") if is_of_condition else ()))
    is_configured = item.kind not in ("Node", "Pod")
    edited_at = (
        last_edit(item, of_spec=True)[0] if is_configured else unix_time(item.metadata.creation_timestamp)
    )
    return max([edited_at, *(unix_time(each.since) for each in conditions if not each.is_true)])
