"""The advice of a status."""

from __future__ import annotations

from collections.abc import Iterable

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.model.advice import without_commands
from ko_tui.backend.model.finding import Finding


def with_own_advice(cluster: Cluster, findings: Iterable[Finding]) -> list[Finding]:
    """Return findings whose advice selects this cluster, and does not lead back to the status."""
    add_flags = cluster.options.add_cluster_flags_to_advice
    return [
        replace(each, next_step=add_flags(without_commands(each.next_step, ["status"]))) for each in findings
    ]
