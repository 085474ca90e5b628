"""The rows that the real kube-ovn-controller wrote, and the flows that Kube-OVN's patched ovn-northd made of them."""

import io
import lzma
from collections import defaultdict
from collections.abc import Iterable, Mapping
from functools import cache
from typing import Any

from ko_tui.ovn.ovsdb.file import read
from ko_tui.ovn.ovsdb.rows import Row
from tests.support.recordings import FOLDER, Object, Recording, load_recordings, read_records

RELEASE = "1.16.2"


@cache
def recorded(case: str) -> Recording:
    """Return the recording of a case."""
    return {recording.case: recording for recording in load_recordings(RELEASE)}[case]


def added(case: str, table: str, column: str = "") -> list[Any]:
    """Return the columns of the rows that a case added or changed; with ``column``, the members that it added."""
    return [flat[3] for flat in recorded(case).nb_added if (flat[0], flat[2]) == (table, column)]


def rows_after(case: str, table: str) -> list[Object]:
    """Return the rows of a table at the end of a case."""
    return [_decoded(row) for row in recorded(case).after.rows.get(table, {}).values()]


@cache
def all_rows(table: str) -> list[Object]:
    """Return each version of each recorded row of a table, including those of an egress gateway."""
    recordings = load_recordings(RELEASE)
    bases = {recording.file: recording.base.state.rows for recording in recordings}
    changes = [recording.record[step]["rows"] for recording in recordings for step in ("before", "after")]
    rows = [row for tables in (*bases.values(), *changes) for row in tables.get(table, {}).values() if row]
    (gateway,) = read_records(FOLDER / "egress-gateway.json.xz")
    return [_decoded(row) for row in (*rows, *gateway["rows"].get(table, ()))]


def members(row: Object, column: str) -> list[Any]:
    """Return a set column as a list."""
    value = row.get(column, [])
    return value if isinstance(value, list) else [value]


def option_names(rows: Iterable[Object]) -> set[str]:
    """Return the keys of the options that any of the rows has."""
    return {name for row in rows for column in ("options", "other_config") for name in row.get(column, {})}


def flows(stage: str, text: str = "") -> list[Row]:
    """Return the flows of a stage that have a text in their match or actions, without its default flows."""
    found = _flows_by_stage()[stage]
    return [flow for flow in found if flow["priority"] and text in f"{flow['match']} {flow['actions']}"]


@cache
def _flows_by_stage() -> Mapping[str, list[Row]]:
    content = lzma.decompress((FOLDER / "real-v1.16.2-patched-sb.db.xz").read_bytes())
    stages = defaultdict(list)
    for flow in read(io.BufferedReader(io.BytesIO(content)), "sb.db").table("Logical_Flow").rows():
        stages[flow["external_ids"]["stage-name"]].append(flow)
    return dict(stages)


def _decoded(row: Object) -> Object:
    return {"external_ids": {}, "options": {}} | {column: _value(value) for column, value in row.items()}


def _value(value: Any) -> Any:
    if not isinstance(value, list):
        return value
    tag, content = value
    return dict(content) if tag == "map" else content
