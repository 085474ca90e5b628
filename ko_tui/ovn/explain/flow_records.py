"""Part of the explanation of flows."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from typing import Any

from ko_tui.errors import reason_of
from ko_tui.ovn.output.lflow_list import Flow, parse_flows
from ko_tui.ovn.ovsdb.rows import many, value
from ko_tui.util.regex import regex

_RECORD = regex(r"^(?P<column>[a-z_]+) *:(?: (?P<value>.*))?$")
_TABLE = regex(r'\s*\{\s*"data":\s*\[\s*\[')
_MATCH = regex(r"^match +: ", re.MULTILINE)
_ACTIONS = regex(r"^actions +: ", re.MULTILINE)
_STAGE = regex(r'(?<![\w-])stage-name=(?P<name>"(?:[^"\\]|\\.)*"|[^\s,}]+)')
_NOTHING = ("", "[]")
_ORDER = {"ingress": 0, "egress": 1}


class TruncatedJsonError(ValueError):
    """JSON that breaks off, or holds no table."""


def holds_records(text: str) -> bool:
    """Return whether ``text`` is a list of logical flows in one of the two forms."""
    if text.lstrip()[:1] == "{":
        if '"headings"' not in text:  # it comes last: a table that breaks off has none
            return _TABLE.match(text) is not None
        return '"match"' in text and '"actions"' in text
    return _MATCH.search(text) is not None and _ACTIONS.search(text) is not None


def parse_flow_records(text: str) -> list[Flow]:
    """Return every flow of such text, in lflow-list's order. Raises NotWhole for JSON that cannot be parsed."""
    rows = _json_rows(text) if text.lstrip()[:1] == "{" else list(parse_records(text))
    groups = {row["_uuid"]: many(row["datapaths"]) for row in rows if "datapaths" in row and "_uuid" in row}
    names = {
        row["_uuid"]: _map(row).get("name", "") for row in rows if "tunnel_key" in row and "_uuid" in row
    }
    flows = [_record(row, groups, names) for row in rows if "match" in row and "actions" in row]
    return sorted(flows, key=lambda f: (f.datapath, _ORDER.get(f.pipeline, 2), f.table, -f.priority))


def _record(row: dict[str, Any], groups: dict[Any, tuple[Any, ...]], names: dict[Any, str]) -> Flow:
    owners = many(row.get("logical_datapath")) or tuple(
        member for group in many(row.get("logical_dp_group")) for member in groups.get(group, (group,))
    )
    datapaths = ", ".join(sorted(names.get(owner) or str(owner) for owner in owners))
    place = (
        datapaths,
        str(row.get("pipeline", "")),
        _number(row.get("table_id")),
        str(_map(row).get("stage-name", "")),
    )
    uuid = str(row.get("_uuid", ""))[:8]
    return Flow(*place, _number(row.get("priority")), str(row["match"]), str(row["actions"]), uuid)


def _map(row: dict[str, Any]) -> dict[str, str]:
    ids = row.get("external_ids")
    return ids if isinstance(ids, dict) else {}


def _number(cell: Any) -> int:
    try:
        return int(cell)
    except (TypeError, ValueError):
        return 0


def _json_rows(text: str) -> list[dict[str, Any]]:
    rows: list[dict[str, Any]] = []
    read = json.JSONDecoder().raw_decode
    at = 0
    text = text.strip()
    while at < len(text):
        try:
            table, at = read(text, at)
            headings = table["headings"]
            rows += [dict(zip(headings, map(value, cells), strict=True)) for cells in table["data"]]
        except (KeyError, TypeError, ValueError, RecursionError) as error:
            raise TruncatedJsonError(f"the table in JSON cannot be read: {reason_of(error)}") from error
        at += len(text[at:]) - len(text[at:].lstrip())
    return rows


def parse_records(text: str, *, whole: bool = False) -> Iterator[dict[str, Any]]:
    """Yield records; a blank line or a repeated column begins the next. Without ``whole`` as flows need them."""
    row: dict[str, Any] = {}
    for line in text.splitlines():
        field = _RECORD.match(line)
        if (not line.strip() or (field and field["column"] in row)) and row:
            yield row
            row = {}
        if field:
            row[field["column"]] = _cell("" if whole else field["column"], (field["value"] or "").strip())
    if row:
        yield row


def _cell(column: str, text: str) -> Any:
    if column == "external_ids":
        stage = _STAGE.search(text)
        return {"stage-name": _plain(stage["name"])} if stage else {}
    if column.startswith("logical_d") and text in _NOTHING:
        return None
    return _plain(text)


def _plain(text: str) -> str:
    """Return a value without its quotes: strings are quoted as in JSON, unless ``--data=bare`` left that out."""
    if text[:1] == '"':
        try:
            read = json.loads(text)
        except ValueError:
            return text
        return str(read)
    return text


def read_flows(text: str) -> Iterator[Flow]:
    """Yield the flows among the lines of ``text``, or the rows of a list; skip other lines. Raises NotWhole."""
    yield from parse_flow_records(text) if holds_records(text) else parse_flows(text)
