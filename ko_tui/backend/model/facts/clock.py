"""The time by the API server's clock."""

from datetime import datetime
from math import inf

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.util.clock import now

STARTUP_SECONDS = 60.0  # the time that a new pod or object may take to become ready


def cluster_now(cluster: Cluster) -> float:
    """Return the Unix time by the API server's clock; for a snapshot, the time at which it was saved."""
    if cluster.live or not cluster.info.taken_at:
        return now() + cluster.source.clock_ahead
    return datetime.fromisoformat(cluster.info.taken_at).timestamp()


def seconds_since(cluster: Cluster, timestamp: str) -> float:
    """Return the age of an RFC 3339 timestamp in seconds."""
    return max(0.0, cluster_now(cluster) - datetime.fromisoformat(timestamp).timestamp())


def scheduled_seconds(cluster: Cluster, pod: Pod) -> float:
    """Return for how many seconds a pod has been on its node; 0 if that is unknown."""
    scheduled = pod.condition("PodScheduled")
    since = (scheduled.since if scheduled else "") or pod.metadata.creation_timestamp
    return seconds_since(cluster, since) if since else 0.0


def unix_time(timestamp: str) -> float:
    """Return an RFC 3339 timestamp in seconds; -inf for none, or for an annotation that is not a time."""
    try:
        return datetime.fromisoformat(timestamp).timestamp()
    except ValueError:
        return -inf
