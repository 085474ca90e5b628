"""A query for rows of an OVN table, and the commands that run it."""

from __future__ import annotations

import re

from msgspec import Struct

from ko_tui.backend.cluster.databases import SCHEMA, DatabaseName
from ko_tui.ovn.ovsdb.query import find_rows, guess_types
from ko_tui.ovn.ovsdb.rows import Row

TOOL_SECONDS = 30  # the tool's own time limit; its exec gets a little more


class RowQuery(Struct, frozen=True):
    """The parameters of :meth:`Cluster.rows`."""

    database: DatabaseName
    table: str
    columns: tuple[str, ...] = ()
    where: tuple[str, ...] = ()
    record: str = ""

    def argv(self, *, leader_only: bool = True) -> tuple[str, ...]:
        """Return the command of ovn-nbctl(8) or ovn-sbctl(8) that prints the rows as JSON."""
        tool = [f"ovn-{self.database}ctl", f"--timeout={TOOL_SECONDS}"]
        if not leader_only:
            tool.append("--no-leader-only")
        tool.append("--format=json")
        if self.columns:
            tool.append(f"--columns={','.join(self.columns)}")
        if self.where:
            return (*tool, "find", self.table, *self.where)
        if self.record:
            return (*tool, "--if-exists", "list", self.table, self.record)
        return (*tool, "list", self.table)

    def dump_argv(self) -> tuple[str, ...]:
        """Return the command of ovsdb-client(1) that prints the table, with all columns that :meth:`pick` needs."""
        columns = sorted(self._needed_columns()) if self.columns and not self.record else []
        remote = f"unix:/var/run/ovn/ovn{self.database}_db.sock"
        dump = ("ovsdb-client", f"--timeout={TOOL_SECONDS}", "--format=json", "dump", remote)
        return (*dump, SCHEMA[self.database], self.table, *columns)

    def pick(self, rows: list[Row]) -> list[Row]:
        """Return the rows of a dumped table that match the query."""
        columns = set(rows[0]) if rows else {"_uuid", *self._needed_columns()}
        return find_rows(rows, guess_types(rows, columns), self.table, self.columns, self.where, self.record)

    def _needed_columns(self) -> set[str]:
        return {*self.columns, *(re.split(r"\W", condition, maxsplit=1)[0] for condition in self.where)}
