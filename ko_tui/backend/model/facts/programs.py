"""Remember which containers lack a program. The spec of a pod does not show that, so the first run finds it out."""

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import PodRef

_IMAGE_AGE = 600.0  # seconds


def containers_without(cluster: Cluster, program: str) -> set[PodRef]:
    """Return the containers that are known to lack a program. The caller adds those that it finds."""
    return cluster.cache.get((containers_without, program), set[PodRef], max_age=_IMAGE_AGE).value
