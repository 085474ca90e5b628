"""Cases, and what the real kube-ovn-controller did with them. ``make record-release`` writes the recordings.

``cases/NAME.yaml`` is a list of cases. Each starts from the cluster in ``base.yaml``, which lies beside ``cases/``.
``recordings/VERSION/NAME.jsonl.xz`` has the base in its first line, then one line for each case, as differences.
Reading needs neither OVN nor a child process.
"""

import json
import lzma
import os
import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from functools import cache, cached_property
from pathlib import Path
from typing import Any, Literal

import msgspec
import yaml

from ko_tui.backend.model.releases import RECORDED_VERSIONS
from tests.support.folders import FIXTURES

FOLDER = FIXTURES / "real"
_REGISTRY_HOST = re.compile(r"(?<=Image:)[\w-]+(?:\.[\w-]+)+/")  # in the settings that the controller logs
RELEASES = tuple(".".join(map(str, version)) for version in reversed(RECORDED_VERSIONS))
"""The folders in ``recordings/``, oldest first."""
SUFFIX = ".jsonl.xz"
CRDS = "crds.json.xz"

Object = dict[str, Any]
Tables = dict[str, dict[str, Any]]
"""Rows by table and UUID in the JSON of RFC 7047, without empty columns. In a difference, None is a deleted row."""
FlatRow = list[Any]
"""``[table, name, "", columns]`` for a named row, and ``[table, name, column, member]`` for each row that it refers
to and each VIP. A member is a name, or the columns of a row that belongs to its parent, such as an ACL."""

_NAMED_TABLES = frozenset(
    [
        "Address_Set",
        "Load_Balancer",
        "Load_Balancer_Group",
        "Logical_Router",
        "Logical_Router_Port",
        "Logical_Switch",
        "Logical_Switch_Port",
        "Port_Group",
        "Meter",
        "HA_Chassis_Group",
        "NB_Global",
        "DHCP_Options",
        "BFD",
    ]
)
_VOLATILE_COLUMNS = frozenset({"_uuid", "_version", "up", "nb_cfg", "sb_cfg", "hv_cfg"})


class Case(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A change to record: ``kubectl VERB`` of ``manifests``, after ``kubectl apply`` of ``setup``.

    An item of ``setup`` that is a list is applied as a step of its own, once the earlier ones have settled.
    ``wait`` is how many seconds the controller must be quiet, for work that it does on a timer.
    ``restart`` restarts the controller after the change, which also runs its periodic passes.
    """

    name: str
    manifests: list[Object]
    setup: list[Object | list[Object]] = []
    verb: Literal["apply", "delete"] = "apply"
    wait: float = 0
    restart: bool = False
    remark: str = ""


@dataclass(frozen=True)
class State:
    """The objects by ``object_key`` and the northbound rows at one moment. States share them: copy before a change."""

    objects: dict[str, Object]
    rows: Tables

    def of_kind(self, kind: str) -> list[Object]:
        """Return the objects of a kind."""
        return [item for item in self.objects.values() if item["kind"] == kind]

    def difference(self, earlier: State) -> Object:
        """Return what differs from an earlier state. None stands for a deleted object or row."""
        tables = sorted({*self.rows, *earlier.rows})
        rows = {name: _difference(earlier.rows.get(name, {}), self.rows.get(name, {})) for name in tables}
        return {
            "objects": _difference(earlier.objects, self.objects),
            "rows": {name: changed for name, changed in rows.items() if changed},
        }

    def changed(self, difference: Object) -> State:
        """Return the state after a difference."""
        rows = {name: _changed(self.rows.get(name, {}), rows) for name, rows in difference["rows"].items()}
        return State(_changed(self.objects, difference["objects"]), self.rows | rows)


@dataclass(frozen=True)
class Base:
    """The cluster that the cases of one file started from. ``controller`` is a version, such as v1.16.2."""

    release: str
    controller: str
    ovn: str
    flags: list[str]
    schema: Object
    state: State


@dataclass(frozen=True)
class Recording:
    """One case on one release.

    ``kubectl`` is its exit status and output; a status other than 0 means that the API server refused something.
    ``log`` has the controller's lines without time and process id, each once; ``log_errors`` those of level W, E or F.
    ``setup_log`` has those of the setup. An event has ``type``, ``reason``, ``object``, ``source`` and ``message``.
    """

    base: Base
    file: str
    record: Object

    def __getattr__(self, name: str) -> Any:
        """Return case, setup, verb, manifests, kubectl, nb_added, nb_removed, events, log, log_errors or setup_log."""
        if name == "record" or name not in self.record:
            raise AttributeError(name)
        return self.record[name]

    def __repr__(self) -> str:
        return f"{self.base.release}/{self.file}/{self.record['case']}"

    @cached_property
    def before(self) -> State:
        """The state after the setup."""
        return self.base.state.changed(self.record["before"])

    @cached_property
    def after(self) -> State:
        """The state after the change."""
        return self.before.changed(self.record["after"])


def load_cases(file: Path) -> list[Case]:
    """Return the cases of a file. Raises ValueError for an unknown key or a name that is used twice."""
    cases = msgspec.convert(yaml.load(file.read_text(), yaml.CSafeLoader) or [], list[Case])
    names = [case.name for case in cases]
    if repeated := sorted({name for name in names if names.count(name) > 1}):
        raise ValueError(f"{file.name} has more than one case named {', '.join(repeated)}")
    return cases


def load_recordings(release: str, files: str = "*", folder: Path = FOLDER) -> list[Recording]:
    """Return the recordings of a release, without skipped cases. ``files`` is a pattern for the case files' stems."""
    paths = sorted((folder / "recordings" / release).glob(files + SUFFIX))
    return [recording for path in paths for recording in _recordings_in(path)]


@cache
def load_crds(release: str, folder: Path = FOLDER) -> list[Object]:
    """Return the CustomResourceDefinitions that the API server had, without descriptions."""
    return read_records(folder / "recordings" / release / CRDS)


def read_records(path: Path) -> list[Object]:
    """Return the lines of a compressed file of JSON lines."""
    return [msgspec.json.decode(line) for line in lzma.decompress(path.read_bytes()).splitlines()]


def write_records(path: Path, records: Iterable[Object]) -> None:
    """Write a compressed file of JSON lines, with sorted keys."""
    text = "".join(json.dumps(record, sort_keys=True, separators=(",", ":")) + "\n" for record in records)
    path.parent.mkdir(parents=True, exist_ok=True)
    partial = path.with_suffix(f".{os.getpid()}.partial")
    partial.write_bytes(lzma.compress(_REGISTRY_HOST.sub("", text).encode()))
    partial.replace(path)


def object_key(item: Object) -> str:
    """Return ``Kind/namespace/name``. The namespace is empty for an object of the whole cluster."""
    return f"{item['kind']}/{item['metadata'].get('namespace', '')}/{item['metadata']['name']}"


def flat_rows(tables: Tables, schema: Object) -> list[FlatRow]:
    """Return the rows without UUIDs, sorted, so that those of two databases can be compared."""
    flattener = _Flattener(tables, schema)
    rows = [
        flat
        for table in _NAMED_TABLES & tables.keys()
        for row in tables[table].values()
        for flat in flattener.flatten(table, row)
    ]
    return sorted(rows, key=_text)


def rows_only_in(rows: Iterable[FlatRow], others: Iterable[FlatRow]) -> list[FlatRow]:
    """Return the flat rows that ``others`` lacks."""
    known = {_text(row) for row in others}
    return [row for row in rows if _text(row) not in known]


@cache
def _recordings_in(path: Path) -> list[Recording]:
    first, *records = read_records(path)
    state = State(first["objects"], first["rows"])
    base = Base(path.parent.name, first["controller"], first["ovn"], first["flags"], first["schema"], state)
    stem = path.name.removesuffix(SUFFIX)
    return [Recording(base, stem, record) for record in records if "skipped" not in record]


def _difference(old: Mapping[str, Any], new: Mapping[str, Any]) -> dict[str, Any]:
    return {key: new.get(key) for key in sorted({*old, *new}) if old.get(key) != new.get(key)}


def _changed(old: Mapping[str, Any], difference: Mapping[str, Any]) -> dict[str, Any]:
    return {key: value for key, value in {**old, **difference}.items() if value is not None}


def _text(value: Any) -> bytes:
    return msgspec.json.encode(value, order="sorted")


class _Flattener:
    """Resolves the references between the rows of one database."""

    def __init__(self, tables: Tables, schema: Object) -> None:
        self._rows = {uuid: (table, row) for table, rows in tables.items() for uuid, row in rows.items()}
        self._schema = schema["tables"]

    def flatten(self, table: str, row: Object) -> Iterator[FlatRow]:
        name, columns = _name(row), self._columns(table, row)
        columns.pop("name", None)
        for column in list(columns):
            if column == "vips":
                for vip, backends in columns.pop(column).items():
                    yield [table, name, column, {vip: sorted(filter(None, backends.split(",")))}]
            elif "refTable" in str(self._type(table, column)):
                members = columns.pop(column)
                for member in members if isinstance(members, list) else [members]:
                    yield [table, name, column, member]
        yield [table, name, "", columns]

    def _type(self, table: str, column: str) -> Any:
        return self._schema[table]["columns"][column]["type"]

    def _columns(self, table: str, row: Object) -> Object:
        values = {
            column: self._value(self._type(table, column), value)
            for column, value in row.items()
            if column not in _VOLATILE_COLUMNS
        }
        return {column: value for column, value in values.items() if value not in ("", [], {})}

    def _value(self, kind: Any, value: Any) -> Any:
        tag = value[0] if isinstance(value, list) else ""
        if tag == "map":
            return dict(value[1])
        atoms = [self._atom(atom) for atom in (value[1] if tag == "set" else [value])]
        is_set = isinstance(kind, dict) and kind.get("max", 1) != 1
        return sorted(atoms, key=_text) if is_set or not atoms else atoms[0]

    def _atom(self, atom: Any) -> Any:
        if not isinstance(atom, list):
            return atom
        if atom[1] not in self._rows:
            return ""
        table, row = self._rows[atom[1]]
        return _name(row) if table in _NAMED_TABLES else self._columns(table, row)


def _name(row: Object) -> str:
    """Return what identifies a row. DHCP options and BFD sessions have no name."""
    return str(row.get("name") or row.get("cidr") or row.get("dst_ip") or "")
