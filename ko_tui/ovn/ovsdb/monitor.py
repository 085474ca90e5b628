"""Monitor."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import msgspec

from ko_tui.errors import ClusterError
from ko_tui.i18n import tr
from ko_tui.ovn.ovsdb.rows import TABLE_DECODER

Change = tuple[str, str, dict[str, Any] | None]
"""Table, UUID, and the row's columns as a database file spells them; None: the row is gone."""


class MonitorDecoder:
    """Feed bytes as they come, get changes in the order in which they were made."""

    def __init__(self) -> None:
        self._begun: list[bytes] = []  # of the line that has not ended yet

    def feed(self, part: bytes) -> list[Change]:
        """Return the changes of the lines that ``part`` completes. Raises ClusterError."""
        first, *others = part.split(b"\n")
        self._begun.append(first)
        if not others:
            return []
        lines = [b"".join(self._begun), *others[:-1]]
        self._begun = others[-1:]
        return [change for line in lines if line.strip() for change in _changes(line)]


def _changes(line: bytes) -> Iterator[Change]:
    try:
        table = TABLE_DECODER.decode(line)
        columns = table.headings[2:]
        if table.headings[:2] != ["row", "action"] or not table.caption:
            raise ValueError("no changes")
        uuid = ""
        for row in table.data:
            uuid = row[0] or uuid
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
