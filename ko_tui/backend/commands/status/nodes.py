"""The nodes of a status."""

from __future__ import annotations

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.source import NODES

NODE_MAX_AGE = 60.0  # seconds for which the logs and sessions of a node are cached


def list_nodes(cluster: Cluster) -> list[Node]:
    """Return the Kubernetes nodes."""
    return [Node(item) for item in cluster.objects(NODES)]
