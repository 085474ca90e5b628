"""Row query."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from msgspec import Struct

from ko_tui.backend.cluster.databases import SCHEMA, DatabaseName
from ko_tui.ovn.ovsdb.rows import Row

if TYPE_CHECKING:
    pass
TOOL_SECONDS = 30  # a tool's own time limit; the exec gets a little more


class RowQuery(Struct, frozen=True):
    """Which rows of an OVN table are read; see Connection.rows."""

    database: DatabaseName
    table: str
    columns: tuple[str, ...] = ()
    where: tuple[str, ...] = ()
    record: str = ""

    def argv(self, *, leader_only: bool = True) -> tuple[str, ...]:
        """Return the command of ovn-nbctl(8) or ovn-sbctl(8) that prints the rows as JSON."""
        words = [f"ovn-{self.database}ctl", f"--timeout={TOOL_SECONDS}"]
        words += [] if leader_only else ["--no-leader-only"]
        words.append("--format=json")
        words += [f"--columns={','.join(self.columns)}"] if self.columns else []
        if self.where:
            return (*words, "find", self.table, *self.where)
        if self.record:
            return (*words, "--if-exists", "list", self.table, self.record)
        return (*words, "list", self.table)

    def dump_argv(self) -> tuple[str, ...]:
        """Return the command of ovsdb-client(1) that prints the table, with all columns that :meth:`pick` needs."""
        columns = sorted(self._read_columns()) if self.columns and not self.record else []
        remote = f"unix:/var/run/ovn/ovn{self.database}_db.sock"
        words = ("ovsdb-client", f"--timeout={TOOL_SECONDS}", "--format=json", "dump", remote)
        return (*words, SCHEMA[self.database], self.table, *columns)

    def pick(self, rows: list[Row]) -> list[Row]:
        """Return the rows of a dumped table that the query asks for."""
        from ko_tui.ovn.ovsdb.query import find_rows, guess_types  # seldom needed, and slow to import

        known = set(rows[0]) if rows else {"_uuid", *self._read_columns()}
        return find_rows(rows, guess_types(rows, known), self.table, self.columns, self.where, self.record)

    def _read_columns(self) -> set[str]:
        return {*self.columns, *(re.split(r"\W", condition, maxsplit=1)[0] for condition in self.where)}
