"""The size of the southbound database, from counters that cost its server nothing to read."""

from __future__ import annotations

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.util.regex import regex

SIZE_AGE = 60.0  # seconds
# About 7,000 pods, or a file of 20 MB. Reading that many flows takes the server more than a second.
LARGE_FLOWS = 50_000
SMALL_MB = 20  # a file that takes about a second to download
CELLS_PER_FLOW = 12  # the columns of Logical_Flow, with _uuid and _version (ovn-sb(5))
_SHOW_MEMORY = ("ovn-appctl", "-T", "5", "-t", "/var/run/ovn/ovnsb_db.ctl", "memory/show")
_CELLS = regex(r"\bcells:(\d+)")


def max_flows(cluster: Cluster, max_age: float = SIZE_AGE) -> int | None:
    """Return an upper bound for the logical flows of a live cluster; None if the server prints no size.

    Raises ClusterError.
    """

    def fetch() -> int | None:
        run = require_success(cluster.run(cluster.leader("sb").pod, _SHOW_MEMORY, timeout=8))
        cells = _CELLS.search(run.stdout)
        return int(cells[1]) // CELLS_PER_FLOW if cells else None

    return cluster.cache.get("southbound-size", fetch, max_age=max_age).value
