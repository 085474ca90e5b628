"""Begin the reads for the states of a few pods, so that they do not wait for each other."""

from __future__ import annotations

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.model.facts.controller import controller_flags
from ko_tui.backend.model.slow_reads import list_in_parallel
from ko_tui.backend.network.objects.subject import CHECKED_KINDS
from ko_tui.ovn.row_names import POLICY_ID_KEYS


def prefetch_for_pods(cluster: Cluster, cancel: Cancel | None) -> None:
    """Start the reads and return. The question keeps their results; errors are left to the code that needs them."""
    cluster.prefetch_database("nb", cancel=cancel)
    cluster.prefetch_database("sb", cancel=cancel)
    cluster.pool.submit(controller_flags, cluster)
    cluster.pool.submit(list_in_parallel, cluster, ("Namespace", *CHECKED_KINDS, *POLICY_ID_KEYS))
