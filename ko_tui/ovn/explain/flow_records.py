"""Read logical flows from ``ovn-sbctl lflow-list``, or from ``ovn-sbctl list Logical_Flow`` as text or JSON."""

import json
from collections.abc import Iterator, Mapping
from typing import Any

from ko_tui.errors import reason_of
from ko_tui.ovn.output.lflow_list import Flow, parse_flows
from ko_tui.ovn.ovsdb.rows import many, value
from ko_tui.util.regex import regex

_Row = dict[str, Any]
_CELL = regex(r"^(?P<column>[a-z_]+) *:(?: (?P<value>.*))?$")
_JSON_TABLE_START = regex(r'\s*\{\s*"data":\s*\[\s*\[')
_MATCH_CELL = regex(r"(?m)^match +: ")
_ACTIONS_CELL = regex(r"(?m)^actions +: ")
_STAGE_NAME = regex(r'(?<![\w-])stage-name=(?P<name>"(?:[^"\\]|\\.)*"|[^\s,}]+)')
_PIPELINE_ORDER = {"ingress": 0, "egress": 1}


class TruncatedJsonError(ValueError):
    """The JSON is incomplete, or is not a table of ``--format=json``."""


def read_flows(text: str) -> Iterator[Flow]:
    """Yield the flows of ``lflow-list`` or ``list``, and skip other lines. Raises TruncatedJsonError."""
    yield from parse_flow_records(text) if holds_records(text) else parse_flows(text)


def holds_records(text: str) -> bool:
    """Return whether a text has records of logical flows, as text or as JSON."""
    if not _is_json(text):
        return bool(_MATCH_CELL.search(text) and _ACTIONS_CELL.search(text))
    if '"headings"' not in text:  # the headings come last, so a truncated table has none
        return _JSON_TABLE_START.match(text) is not None
    return '"match"' in text and '"actions"' in text


def parse_flow_records(text: str) -> list[Flow]:
    """Return the flows among records, in the order of ``lflow-list``. Raises TruncatedJsonError.

    Records of ``Datapath_Binding`` and ``Logical_DP_Group`` in the same text give the datapaths their names.
    """
    rows = _json_rows(text) if _is_json(text) else list(map(_as_row, parse_records(text)))
    groups = {row["_uuid"]: many(row["datapaths"]) for row in _having(rows, "_uuid", "datapaths")}
    names = {row["_uuid"]: _external_id(row, "name") for row in _having(rows, "_uuid", "tunnel_key")}
    flows = [_as_flow(row, _datapath_names(row, groups, names)) for row in _having(rows, "match", "actions")]
    return sorted(
        flows,
        key=lambda flow: (flow.datapath, _PIPELINE_ORDER.get(flow.pipeline, 2), flow.table, -flow.priority),
    )


def parse_records(text: str) -> Iterator[dict[str, str]]:
    """Yield the records that ``list`` or ``find`` printed. A blank line or a repeated column starts the next one."""
    record: dict[str, str] = {}
    for line in text.splitlines():
        cell = _CELL.match(line)
        is_repeated = cell is not None and cell["column"] in record
        if record and (is_repeated or not line.strip()):
            yield record
            record = {}
        if cell:
            record[cell["column"]] = _unquote((cell["value"] or "").strip())
    if record:
        yield record


def _is_json(text: str) -> bool:
    return text.lstrip().startswith("{")


def _having(rows: list[_Row], *columns: str) -> list[_Row]:
    return [row for row in rows if all(column in row for column in columns)]


def _datapath_names(row: _Row, groups: Mapping[Any, tuple[Any, ...]], names: Mapping[Any, str]) -> str:
    datapaths = many(row.get("logical_datapath")) or tuple(
        member for group in many(row.get("logical_dp_group")) for member in groups.get(group, (group,))
    )
    return ", ".join(sorted(names.get(datapath) or str(datapath) for datapath in datapaths))


def _as_flow(row: _Row, datapath: str) -> Flow:
    return Flow(
        datapath=datapath,
        pipeline=str(row.get("pipeline", "")),
        table=_integer(row.get("table_id")),
        stage=_external_id(row, "stage-name"),
        priority=_integer(row.get("priority")),
        match=str(row["match"]),
        actions=str(row["actions"]),
        uuid=str(row.get("_uuid", ""))[:8],
    )


def _external_id(row: _Row, key: str) -> str:
    external_ids = row.get("external_ids")
    return str(external_ids.get(key, "")) if isinstance(external_ids, dict) else ""


def _integer(cell: Any) -> int:
    try:
        return int(cell)
    except TypeError, ValueError:
        return 0


def _json_rows(text: str) -> list[_Row]:
    """Return the rows of one or more tables in JSON."""
    rows: list[_Row] = []
    decoder = json.JSONDecoder()
    rest = text.strip()
    while rest:
        try:
            table, end = decoder.raw_decode(rest)
            headings = table["headings"]
            rows += [dict(zip(headings, map(value, cells), strict=True)) for cells in table["data"]]
        except (KeyError, TypeError, ValueError, RecursionError) as error:
            raise TruncatedJsonError(f"the table in JSON cannot be read: {reason_of(error)}") from error
        rest = rest[end:].lstrip()
    return rows


def _as_row(record: Mapping[str, str]) -> _Row:
    """Return a printed record with the cells that a flow needs in the form that they have in JSON."""
    row: _Row = dict(record)
    stage = _STAGE_NAME.search(record.get("external_ids", ""))
    row["external_ids"] = {"stage-name": _unquote(stage["name"])} if stage else {}
    for column in ("logical_datapath", "logical_dp_group"):
        if record.get(column) in ("", "[]"):
            row[column] = None
    return row


def _unquote(text: str) -> str:
    """Return a value without its quotes. Strings are quoted as in JSON, except with ``--data=bare``."""
    if not text.startswith('"'):
        return text
    try:
        return str(json.loads(text))
    except ValueError:
        return text
