"""Find when a logical flow was created."""

from __future__ import annotations

import gzip
import io
from collections.abc import Iterator

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.replicas.database_size import SMALL_MB
from ko_tui.backend.model.database_log.log import read_database_log
from ko_tui.backend.model.unread import read_or
from ko_tui.ovn.explain.northbound import HINT_LENGTH
from ko_tui.util.regex import regex

_UNKNOWN = (0.0, False)
_DATE = regex(rb'"_date":(\d{1,15})')  # in ms
_PART_BYTES = 1 << 20
_OVERLAP_BYTES = 64


def flow_since(cluster: Cluster, uuid: str) -> tuple[float, bool]:
    """Return the Unix time since which a logical flow exists, and whether it is older than the log, which starts then.

    ``uuid`` is the first digits of the flow's UUID. The time is 0.0 if it is not known, as in strict mode.
    """
    return read_or(_UNKNOWN, _search_copied_file if cluster.live else _search_saved_log, cluster, uuid)


def _search_saved_log(cluster: Cluster, uuid: str) -> tuple[float, bool]:
    history = read_database_log(cluster, "sb", limit=SMALL_MB).history
    if any(row.startswith(uuid) for row in history.begin.table("Logical_Flow")):
        return history.since, True
    quoted = f'"{uuid}'.encode()
    times = (transaction.time for transaction in history.transactions if quoted in bytes(transaction.data))
    return next(times, 0.0), False


def _search_copied_file(cluster: Cluster, uuid: str) -> tuple[float, bool]:
    """Search the file of the copy. Each of its lines with a date is a transaction, and the first one the compaction."""
    file = cluster.replica("sb").value.file
    if file is None:
        return _UNKNOWN
    quoted = f'"{uuid[:HINT_LENGTH]}-'.encode()
    is_first = True
    for has_flow, date in _scan_lines(gzip.GzipFile(fileobj=io.BytesIO(file.packed)), quoted):
        if has_flow:
            return (date, is_first) if date else _UNKNOWN
        is_first = is_first and not date
    return _UNKNOWN


def _scan_lines(stream: io.BufferedIOBase, text: bytes) -> Iterator[tuple[bool, float]]:
    """Yield for each line whether it contains a text, and its date or 0.0. One line can be the whole database."""
    has_text = False
    date = 0.0
    overlap = b""
    while part := stream.readline(_PART_BYTES):
        window = overlap + part
        has_text = has_text or text in window
        if match := _DATE.match(window, window.rfind(b'"_date":')):
            date = int(match[1]) / 1000
        overlap = window[-_OVERLAP_BYTES:]
        if part.endswith(b"\n"):
            yield has_text, date
            has_text = False
            date = 0.0
            overlap = b""
