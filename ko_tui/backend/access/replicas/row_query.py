"""A query for rows of an OVN table, as ``select`` operations of ``ovsdb-client query`` (RFC 7047, section 5.2.2).

The server then sends only the matching rows. ovn-nbctl and ovn-sbctl would download whole tables to filter them.
"""

import json
from collections.abc import Sequence
from typing import Any

from msgspec import Struct

from ko_tui.backend.access.replicas.databases import SCHEMA, SOCKETS, DatabaseName
from ko_tui.errors import ClusterError, UsageError
from ko_tui.ovn.canonical_rows import canonical_row
from ko_tui.ovn.ovsdb.query import UUID
from ko_tui.ovn.ovsdb.rows import Row, value
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.decoders import json_decoder
from ko_tui.util.regex import regex
from ko_tui.util.sharing import interned

TOOL_SECONDS = 30  # the tool's own time limit; its exec gets a little more
_CONDITION = regex(r'(\w+)(?::([\w.-]+|"[^"\\]*"))?(=|!=|\{>=\})(.+)')
_FUNCTIONS = {"=": "==", "!=": "!=", "{>=}": "includes"}
_LITERALS = {"true": True, "false": False, "[]": ["set", []]}
_INTEGER = regex(r"-?[0-9]{1,19}")


class QueryFailedError(ClusterError):
    """A database has rejected a query, for example of a table that its release does not have."""

    title = N_("The database query failed")


class RowQuery(Struct, frozen=True):
    """The rows of a table that meet all conditions of ``where``, with ``columns`` only (all if empty).

    A condition is ``COLUMN=VALUE``, ``COLUMN!=VALUE``, ``COLUMN{>=}MEMBER`` or ``COLUMN:KEY=VALUE``, as in
    ovn-nbctl(8). A string needs quotes if it could be a number, a boolean or a UUID. ``record`` is a UUID or a name.
    """

    database: DatabaseName
    table: str
    columns: tuple[str, ...] = ()
    where: tuple[str, ...] = ()
    record: str = ""

    def operation(self) -> dict[str, Any]:
        """Return the ``select`` operation. Raises UsageError for an invalid condition."""
        where = [_clause(condition, self.table) for condition in self.where]
        if self.record:
            is_uuid = UUID.fullmatch(self.record)
            where.append(["_uuid", "==", ["uuid", self.record]] if is_uuid else ["name", "==", self.record])
        select = {"op": "select", "table": self.table, "where": where}
        # Without _uuid, the server would merge equal rows.
        return select | {"columns": list(dict.fromkeys(("_uuid", *self.columns)))} if self.columns else select


class _Result(Struct):
    rows: list[dict[str, Any]] = []
    error: str = ""
    details: str = ""


_RESULTS = json_decoder(list[_Result | None])


def query_argv(queries: Sequence[RowQuery]) -> tuple[str, ...]:
    """Return the command for queries of one database. They are one transaction, so they see the same state."""
    database = queries[0].database
    transaction = [SCHEMA[database], *(query.operation() for query in queries)]
    text = json.dumps(transaction, separators=(",", ":"))
    return ("ovsdb-client", f"--timeout={TOOL_SECONDS}", "query", SOCKETS[database], text)


def parse_results(queries: Sequence[RowQuery], output: str) -> list[list[Row]]:
    """Return the rows of each query from the output of :func:`query_argv`. Raises QueryFailedError."""
    try:
        results = _RESULTS.decode(output)
        for query, result in zip(queries, results, strict=True):
            if result is None or result.error:
                raise query_error(query, (result.details or result.error) if result else "")
        return [_rows(query, result) for query, result in zip(queries, results, strict=True) if result]
    except ValueError, LookupError, TypeError:
        raise QueryFailedError(
            tr("Unexpected output of ovsdb-client: {shown}", shown=output[:80]), tr("See ko-tui status.")
        ) from None


def query_error(query: RowQuery, reason: str) -> QueryFailedError:
    """Return the error for a query that a database has rejected."""
    return QueryFailedError(
        tr(
            "Table {table} of {schema} cannot be read: {reason}",
            table=query.table,
            schema=SCHEMA[query.database],
            reason=reason,
        )
    )


def _rows(query: RowQuery, result: _Result) -> list[Row]:
    rows = (
        {name: value(row[name]) for name in query.columns or sorted(row.keys() - {"_version"})}
        for row in result.rows
    )
    return [interned(canonical_row(query.table, row)) for row in rows]


def _clause(condition: str, table: str) -> list[Any]:
    parts = _CONDITION.fullmatch(condition)
    if parts is None or (parts[2] and parts[3] != "="):
        raise UsageError(tr("Invalid condition on table {table}: {text!r}.", table=table, text=condition))
    column, key, operator, operand = parts.groups()
    if key:
        return [column, "includes", ["map", [[_string(key), _string(operand)]]]]
    return [column, _FUNCTIONS[operator], _datum(operand)]


def _datum(word: str) -> Any:
    if word in _LITERALS:
        return _LITERALS[word]
    if _INTEGER.fullmatch(word):
        return int(word)
    return ["uuid", word] if UUID.fullmatch(word) else _string(word)


def _string(word: str) -> str:
    try:
        return str(json.loads(word)) if word.startswith('"') else word
    except ValueError:  # a name with a quote or a backslash that was not escaped
        return word[1:-1]
