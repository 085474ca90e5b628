"""The time by the API server's clock."""

from __future__ import annotations

from datetime import datetime

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.util.clock import now


def cluster_now(cluster: Cluster) -> float:
    """Return the Unix time by the API server's clock; for a snapshot, the time at which it was saved."""
    if cluster.live or not cluster.info.taken_at:
        return now() + cluster.source.clock_ahead
    return datetime.fromisoformat(cluster.info.taken_at).timestamp()


def seconds_since(cluster: Cluster, timestamp: str) -> float:
    """Return the age of an RFC 3339 timestamp in seconds."""
    return max(0.0, cluster_now(cluster) - datetime.fromisoformat(timestamp).timestamp())
