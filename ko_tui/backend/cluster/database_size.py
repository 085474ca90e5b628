"""The size of the southbound database, from counters of its server: reading them costs it nothing."""

from __future__ import annotations

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.tool_errors import require_success
from ko_tui.errors import KoError
from ko_tui.util.regex import regex

SIZE_AGE = 60.0  # seconds for which a size is used again
LARGE_FLOWS = (
    50_000  # about 7,000 pods, or a file of 20 MB; reading all of them takes the server over a second
)
CELLS_OF_A_ROW = 12  # columns of Logical_Flow with _uuid and _version (ovn-sb(5))
_MEMORY = ("ovn-appctl", "-T", "5", "-t", "/var/run/ovn/ovnsb_db.ctl", "memory/show")
_CELLS = regex(r"\bcells:(\d+)")


def max_flows(cluster: Cluster) -> int | None:
    """Return an upper bound for the rows of Logical_Flow of a live cluster; None when the server prints no size.

    Raises ClusterError kinds.
    """

    def ask() -> int | None:
        run = require_success(cluster.run(cluster.leader("sb").pod, _MEMORY, timeout=8))
        cells = _CELLS.search(run.stdout)
        return int(cells[1]) // CELLS_OF_A_ROW if cells is not None else None

    return cluster.cache.get("southbound-size", ask, max_age=SIZE_AGE).value


def is_large(cluster: Cluster) -> bool:
    """Return whether reading all logical flows would burden the cluster; True when its server does not respond."""
    try:
        return cluster.live and (max_flows(cluster) or 0) > LARGE_FLOWS
    except KoError:
        return True
