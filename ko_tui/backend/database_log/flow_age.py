"""Age."""

from __future__ import annotations

from contextlib import suppress

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.southbound import AHEAD_MB, AHEAD_SECONDS
from ko_tui.backend.database_log.files import ASK_MB, database_path
from ko_tui.backend.database_log.log import read_database_log
from ko_tui.errors import KoError
from ko_tui.ovn.explain.northbound import HINT_LENGTH
from ko_tui.util.regex import regex

_FOUND = regex(r'(\d+):"(?:_date":(\d+))?')


def flow_since(cluster: Cluster, uuid: str) -> tuple[float, bool]:
    """Return since when a logical flow exists, by the first digits of its UUID, and whether it is older than that.

    0.0 when that is not known. In a cluster the leader's file is searched, unless it is large.
    """
    with suppress(KoError):
        if not cluster.live:
            history = read_database_log(cluster, "sb", limit=AHEAD_MB).history
            row = f'"{uuid}'.encode()
            if any(each.startswith(uuid) for each in history.begin.table("Logical_Flow")):
                return history.since, True
            return next((each.time for each in history.transactions if row in bytes(each.data)), 0.0), False
        file = database_path("sb")
        wanted = f'"_date":[0-9]+|"{uuid[:HINT_LENGTH]}-'
        argv = ("find", file, "-size", f"-{ASK_MB}M", "-exec", "nice", "grep", "-anoE", wanted, file, ";")
        found = _FOUND.findall(cluster.run(cluster.leader("sb").pod, argv, timeout=AHEAD_SECONDS).stdout)
        dates = {line: int(date) / 1000 for line, date in found if date}
        if (first := next((line for line, date in found if not date), "")) in dates:
            return dates[first], first == next(iter(dates))
    return 0.0, False
