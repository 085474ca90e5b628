"""Decode the row changes that ``ovsdb-client monitor --format=json`` prints."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import msgspec

from ko_tui.errors import ClusterError
from ko_tui.i18n import tr
from ko_tui.ovn.ovsdb.rows import TABLE_DECODER

Change = tuple[str, str, dict[str, Any] | None]
"""Table name, UUID, and the row in the notation of database files, or None if it was deleted."""


class MonitorDecoder:
    """An incremental decoder: takes chunks of output and returns changes in order."""

    def __init__(self) -> None:
        self._partial_line: list[bytes] = []

    def feed(self, chunk: bytes) -> list[Change]:
        """Return the changes of the lines that ``chunk`` completes. Raises ClusterError."""
        first, *rest = chunk.split(b"\n")
        self._partial_line.append(first)
        if not rest:
            return []
        lines = [b"".join(self._partial_line), *rest[:-1]]
        self._partial_line = rest[-1:]
        return [change for line in lines if line.strip() for change in _parse_line(line)]


def _parse_line(line: bytes) -> Iterator[Change]:
    try:
        table = TABLE_DECODER.decode(line)
        columns = table.headings[2:]
        if table.headings[:2] != ["row", "action"] or not table.caption:
            raise ValueError("no changes")
        uuid = ""
        for row in table.data:
            uuid = row[0] or uuid  # a "new" row has its UUID in the preceding "old" row
            action = row[1]
            if action == "delete":
                yield table.caption, uuid, None
            elif action in ("insert", "new", "initial"):
                yield table.caption, uuid, dict(zip(columns, row[2:], strict=True))
            elif action != "old":
                raise ValueError(f"action {action}")
    except (msgspec.MsgspecError, ValueError, IndexError, TypeError) as error:
        shown = line[:80].decode("utf-8", "replace")
        raise ClusterError(
            tr("Unexpected output of ovsdb-client: {shown}", shown=shown),
            tr("Check its log in that pod."),
            title=tr("The southbound database cannot be followed"),
        ) from error
