"""The failure that a snapshot has recorded for a connection, for commands that otherwise read only OVN."""

from __future__ import annotations

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.paths.trace.model import TraceResult
from ko_tui.backend.paths.trace.plan import make_plan
from ko_tui.backend.paths.trace.recorded import checked_replay, recorded_connection
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.backend.paths.trace.whole import trace_whole_path


def recorded_failure(cluster: Cluster, request: TraceRequest) -> TraceResult | None:
    """Return the replay of a connection whose path or packets failed when it was saved; None for any other."""
    plan = None if cluster.live else read_or(None, make_plan, cluster, request)
    recording = recorded_connection(cluster, plan) if plan else None
    if not (plan and recording and recording.has_failed):
        return None
    from ko_tui.backend.paths.connection.verdict import with_reply_and_kernels  # loads many parsers

    traced = trace_whole_path(cluster, plan)
    return checked_replay(with_reply_and_kernels(cluster, traced, None), recording)
