"""Find when a logical flow was created."""

from __future__ import annotations

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.southbound import AHEAD_MB, AHEAD_SECONDS
from ko_tui.backend.database_log.files import ASK_MB, database_path
from ko_tui.backend.database_log.log import read_database_log
from ko_tui.errors import KoError
from ko_tui.ovn.explain.northbound import HINT_LENGTH
from ko_tui.util.regex import regex

_UNKNOWN = (0.0, False)
_GREP_MATCH = regex(r'(\d+):"(?:_date":(\d+))?')  # the line number, and the date in ms if the match is a date


def flow_since(cluster: Cluster, uuid: str) -> tuple[float, bool]:
    """Return the Unix time since which a logical flow exists, and whether it is older than the log, which starts then.

    ``uuid`` is the first digits of the flow's UUID. The time is 0.0 if it is not known, as for a large log.
    """
    try:
        return _search_leader_file(cluster, uuid) if cluster.live else _search_saved_log(cluster, uuid)
    except KoError:
        return _UNKNOWN


def _search_saved_log(cluster: Cluster, uuid: str) -> tuple[float, bool]:
    history = read_database_log(cluster, "sb", limit=AHEAD_MB).history
    if any(row.startswith(uuid) for row in history.begin.table("Logical_Flow")):
        return history.since, True
    quoted = f'"{uuid}'.encode()
    times = (transaction.time for transaction in history.transactions if quoted in bytes(transaction.data))
    return next(times, 0.0), False


def _search_leader_file(cluster: Cluster, uuid: str) -> tuple[float, bool]:
    """Search the file in the leader's pod. Each of its lines is a transaction, and the first one the compaction."""
    path = database_path("sb")
    pattern = f'"_date":[0-9]+|"{uuid[:HINT_LENGTH]}-'
    argv = ("find", path, "-size", f"-{ASK_MB}M", "-exec", "nice", "grep", "-anoE", pattern, path, ";")
    matches = _GREP_MATCH.findall(cluster.run(cluster.leader("sb").pod, argv, timeout=AHEAD_SECONDS).stdout)
    time_by_line = {line: int(date) / 1000 for line, date in matches if date}
    flow_line = next((line for line, date in matches if not date), "")
    if flow_line not in time_by_line:
        return _UNKNOWN
    return time_by_line[flow_line], flow_line == next(iter(time_by_line))
