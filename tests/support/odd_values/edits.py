"""Hypothesis strategies for values that a schema allows and that Kube-OVN does not normally write.

Rows follow the OVSDB schemas of the demo, and custom objects the CRDs. The API server validates built-in kinds further,
so their fields are only removed or get the value of another object. Annotations get any text.
"""

import re
from collections.abc import Iterator
from typing import Any, NamedTuple

from hypothesis import strategies as st

from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.schema import ColumnType
from tests.support.recordings import load_crds

FieldPath = tuple[str | int, ...]

TEXTS = (
    *("", " ", ",", "x", "None", "true", "0", "-1", "1.5", "²", "9" * 30, "网络", '"', "{", "[]", "[1]", "{}", "null"),
    *("a/b/c", "a.b.c.d", "a:b", "a=b", "(", "$x", "@x", "dynamic", "unknown", "router", "discard"),
    *("10.16.0.9", "10.16.0.9,10.16.0.10", "10.16.0.9/16", "10.16.0.0/33", "10.16.0.0/255.255.0.0", "0.0.0.0/0"),
    *("010.16.0.9", "10.16.0.256", "10.16.0.9..10.16.0.1", "10.16.0.1..fd00::1", "10.16.0.9:x", "10.16.0.9:99999"),
    *("fd00::9", "FD00:0::9/64", "[fd00::9]:80", "fe80::1%eth0", "::ffff:10.16.0.9", "fd00::9,10.16.0.9"),
    *("0:0:0:0:0:1", "00:00:00:00:00:01 x", "00:00:00:00:00:01 10.16.0.9/99", "2026-01-01T00:00:00"),
)  # fmt: skip
VARIATIONS = ("{0},{0}", "{0} {0}", "{0}/24", "{0}/", "{0},", ",{0}", " {0}", "{0}x", "{0}:", "{0},fd00::9")
ADDRESS = re.compile(r"\d+\.\d+\.\d+\.\d+|\w\w:\w\w:\w\w:")
INTEGERS = (0, 1, -1, 4096, 65536, 2**31 - 1)
REQUIRED = frozenset({"name", "type", "port", "containerPort", "key", "operator", "cidr", "ip", "address"})
"""Fields of built-in kinds that the API server requires."""


class Edit(NamedTuple):
    """A new value; None removes it.

    The path is a database, table, UUID and column, with a value in file notation; or a plural, an index and fields.
    """

    path: FieldPath
    value: Any
    every: int = 0  # if set, every nth row of the table or object of the kind gets the value


def texts(old: object) -> st.SearchStrategy[str]:
    """Return odd texts, and variations of the present one."""
    if not isinstance(old, str) or not old:
        return st.sampled_from(TEXTS)
    variations = [old.upper(), old[:-1], old[: len(old) // 2], *(form.format(old) for form in VARIATIONS)]
    return st.sampled_from(TEXTS) | st.sampled_from(variations)


def row_edits(name: str, database: Database) -> st.SearchStrategy[Edit]:
    """Return edits of any column. Those with a value, and above all with an address, are chosen more often."""
    every = [(table, column) for table in database.tables.values() if table for column in table.columns]
    used = [(table, column) for table, column in every if any(row[column] for row in table.rows([column]))]

    addresses = [(table, column) for table, column in used if ADDRESS.search(str(list(table.rows([column]))))]

    @st.composite
    def edits(draw: st.DrawFn) -> Edit:
        table, column = draw(st.sampled_from(every + 2 * used + 6 * addresses))
        row = table.get(draw(st.sampled_from(list(table))), [column]) or {}
        value = _column_value(draw, database, table.columns[column], row[column])
        return Edit((name, table.name, row["_uuid"], column), value)

    return edits()


def _column_value(draw: st.DrawFn, database: Database, column: ColumnType, old: Any) -> Any:
    if column.shape == "map":
        return _map_value(draw, column, old)
    if column.key == "uuid" and not database.table(column.ref_table):
        return None
    if column.shape == "scalar":
        return draw(_atoms(database, column, old))
    is_set = column.shape == "set"
    atoms = _atoms(database, column, old[0] if is_set and old else old)
    members = draw(st.lists(atoms, min_size=column.min_size, max_size=2 if is_set else 1))
    if is_set and draw(st.booleans()):
        members += [("uuid", member) if column.key == "uuid" else member for member in old]
    members = sorted(set(members))
    return members[0] if len(members) == 1 else ["set", members]


def _map_value(draw: st.DrawFn, column: ColumnType, old: dict[str, str]) -> Any:
    if not old or (column.key, column.value) != ("string", "string"):
        return None
    key = draw(st.sampled_from(sorted(old)))
    others = {name: value for name, value in old.items() if name != key}
    text = draw(texts(old[key]))
    pair = draw(st.sampled_from([{key: text}, {key: text}, {draw(texts(key)): old[key]}, {}]))
    return ["map", sorted((others | pair).items())]


def _atoms(database: Database, column: ColumnType, old: object) -> st.SearchStrategy[Any]:
    if isinstance(column.choices, range):
        return st.sampled_from([column.choices[0], column.choices[-1]])
    if column.choices:
        return st.sampled_from(column.choices)
    if column.key == "uuid":
        return st.sampled_from([("uuid", uuid) for uuid in database.table(column.ref_table)])
    return _values({"type": column.key}, old)


def _values(schema: dict[str, Any], old: object = None) -> st.SearchStrategy[Any]:
    """Return values of an OpenAPI schema. Patterns and formats are ignored, since older CRDs have none."""
    if "enum" in schema:
        return st.sampled_from(schema["enum"])
    match schema.get("type"):
        case "boolean":
            return st.booleans()
        case "integer" | "number":
            return st.sampled_from(INTEGERS)
        case "array":
            return st.lists(_values(schema["items"]), max_size=2)
        case "object":
            optional = {name: _values(field) for name, field in schema.get("properties", {}).items()}
            required = {name: optional.pop(name) for name in schema.get("required", ())}
            return st.fixed_dictionaries(required, optional=optional)
    return texts(old)


def object_edits(objects: dict[str, list[Any]]) -> st.SearchStrategy[Edit]:
    """Return edits of objects, which are given as JSON by the plural of their kind."""
    definitions = load_crds("1.16.2")
    versions = {crd["spec"]["names"]["plural"]: crd["spec"]["versions"][0] for crd in definitions}
    annotations: dict[FieldPath, list[st.SearchStrategy[Edit]]] = {}
    custom: list[st.SearchStrategy[Edit]] = []
    built_in: dict[FieldPath, list[Edit]] = {}
    for plural, items in objects.items():
        for index, item in enumerate(items):
            for key, old in item["metadata"].get("annotations", {}).items():
                annotations.setdefault((plural, key), []).append(
                    _edits((plural, index, "metadata", "annotations", key), texts(old) | st.none())
                )
            if plural in versions:
                custom += _custom_edits((plural, index), item, versions[plural]["schema"]["openAPIV3Schema"])
                continue
            for field in _fields((plural, index), item):
                built_in.setdefault(tuple(key for key in field.path if isinstance(key, str)), []).append(
                    field
                )
    groups = (
        [*map(_any_of, annotations.values())],
        custom,
        [_exchanges(fields) for fields in built_in.values()],
    )
    return st.one_of([_any_of(group) for group in groups])


def _any_of(strategies: list[st.SearchStrategy[Edit]]) -> st.SearchStrategy[Edit]:
    """Return ``one_of``, but as a single choice of an enclosing ``one_of``."""
    return st.sampled_from(range(len(strategies))).flatmap(strategies.__getitem__)


def _edits(path: FieldPath, values: st.SearchStrategy[Any]) -> st.SearchStrategy[Edit]:
    return st.builds(Edit, st.just(path), values)


def _custom_edits(path: FieldPath, old: Any, schema: dict[str, Any]) -> Iterator[st.SearchStrategy[Edit]]:
    if isinstance(old, list):
        for index, item in enumerate(old):
            yield from _custom_edits((*path, index), item, schema["items"])
    elif isinstance(old, dict):
        for name, field in schema.get("properties", {}).items():
            if name not in ("apiVersion", "kind", "metadata"):
                values = _values(field, old.get(name))
                is_removable = name in old and name not in schema.get("required", ())
                weight = 6 if ADDRESS.search(str(old.get(name))) else 1
                yield from weight * [_edits((*path, name), values | st.none() if is_removable else values)]
                yield from _custom_edits((*path, name), old.get(name), field)


def _fields(path: FieldPath, value: Any) -> Iterator[Edit]:
    """Yield each field outside of the metadata, with its present value."""
    if isinstance(value, list):
        for index, item in enumerate(value):
            yield from _fields((*path, index), item)
    elif isinstance(value, dict):
        for name, item in value.items():
            if item and name not in ("apiVersion", "kind", "metadata"):
                yield Edit((*path, name), item)
                yield from _fields((*path, name), item)


def _exchanges(fields: list[Edit]) -> st.SearchStrategy[Edit]:
    paths, present, _ = zip(*fields, strict=True)
    values = st.sampled_from(present)
    return st.builds(Edit, st.sampled_from(paths), values if paths[0][-1] in REQUIRED else values | st.none())
