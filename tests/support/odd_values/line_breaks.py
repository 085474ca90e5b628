"""Edits that add a line break to the texts of the demo, field by field."""

import json
import re
from collections.abc import Iterator
from functools import cache
from random import Random
from typing import Any

from ko_tui.ovn.ovsdb.database import Database
from tests.support.odd_values.demo import MAX_ROWS, EditableDemo
from tests.support.odd_values.edits import Edit, FieldPath

MARK = "FORGED"
GROUPS = 40  # with more fields at a time, a broken name would hide the other fields of its object
_TIME = re.compile(r"[\d-]+T[\d:.]+Z")  # the API server validates these
_SUFFIX = f"\n{MARK}"


def forged_lines(text: str) -> list[str]:
    """Return each line that starts with the mark, perhaps after a border or an indent, with the line before it."""
    return re.findall(rf"(?m)^.*\n[ │]*{MARK}.*", text)


def with_line_breaks(demo: EditableDemo, group: int) -> list[Edit]:
    """Return the edits of one group of fields. Each text field of a kind, and each column of a table, is in one."""
    return [edit for edits in _edits_by_field(demo)[group::GROUPS] for edit in edits]


@cache
def _edits_by_field(demo: EditableDemo) -> list[list[Edit]]:
    fields: dict[FieldPath, list[Edit]] = {}
    for plural, items in demo.objects.items():
        for edit in _object_edits((plural,), items):
            fields.setdefault(tuple(key for key in edit.path if isinstance(key, str)), []).append(edit)
    for name, database in demo.databases.items():
        for edit in _row_edits(name, database):
            fields.setdefault((*edit.path[:2], edit.path[3]), []).append(edit)
    groups = list(fields.values())
    Random(0).shuffle(groups)
    return groups


def _object_edits(path: FieldPath, value: object) -> Iterator[Edit]:
    if isinstance(value, str) and not _TIME.fullmatch(value):
        yield Edit(path, value + _SUFFIX)
    elif isinstance(value, list | dict):
        for key, item in value.items() if isinstance(value, dict) else enumerate(value):
            yield from _object_edits((*path, key), item)


def _row_edits(name: str, database: Database) -> Iterator[Edit]:
    for table in database.tables.values():
        for uuid in list(table)[:: len(table) // MAX_ROWS + 1]:
            for column, value in json.loads(bytes(table.raw(uuid))).items():
                if column in table.columns and (edited := _with_suffix(value)) != value:
                    yield Edit((name, table.name, uuid, column), edited)


def _with_suffix(value: Any) -> Any:
    """Return a value in OVSDB's notation with the suffix after each string, except the keys of a map."""
    match value:
        case str():
            return value + _SUFFIX
        case ["set", members]:
            return ["set", list(map(_with_suffix, members))]
        case ["map", pairs]:
            return ["map", [[key, _with_suffix(item)] for key, item in pairs]]
    return value
