"""Write flat rows, as ``tests/support/recordings.py`` defines them, into a lab's northbound database."""

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from typing import Any
from uuid import uuid4

from tests.support.lab import central
from tests.support.lab.recorded import for_schema, topology_rows
from tests.support.recordings import FlatRow, Object
from tests.support.tapes.handles import on_tape
lazy from tests.support.lab.cluster import Lab

_PARENTS = ("Logical_Router", "Logical_Switch", "Logical_Switch_Port", "Port_Group")


@on_tape
def load_rows(lab: Lab, rows: Iterable[FlatRow]) -> None:
    """Add rows in one transaction. A member whose parent does not exist is left out. Raises LabFailed."""
    leader = lab.leader("nb")
    schema = central.call(lab, leader, "nb", "get_schema", central.NAME["nb"])
    transaction = _Transaction(schema, _existing_uuids(lab, leader))
    for table, name, column, member in sorted(for_schema(rows, schema), key=lambda row: bool(row[2])):
        if column:
            transaction.add_member(table, name, column, member)
        else:
            transaction.add_row(table, name, member)
    central.transact(lab, leader, "nb", transaction.operations)


@contextmanager
def without_fallback_route(lab: Lab) -> Iterator[None]:
    """Remove the source route of vpc2 while the block runs. Only Kube-OVN's patched OVN prefers a default route."""
    (route,) = (row for row in topology_rows() if row[1:3] == ["vpc2", "static_routes"])
    lab.nbctl("--wait=hv", "--policy=src-ip", "lr-route-del", "vpc2", route[3]["ip_prefix"])
    try:
        yield
    finally:
        load_rows(lab, [route])
        lab.sync()


def _existing_uuids(lab: Lab, leader: int) -> dict[tuple[str, str], list[str]]:
    selects = [
        {"op": "select", "table": table, "where": [], "columns": ["_uuid", "name"]} for table in _PARENTS
    ]
    results = zip(_PARENTS, central.transact(lab, leader, "nb", selects), strict=True)
    return {(table, row["name"]): row["_uuid"] for table, result in results for row in result["rows"]}


class _Transaction:
    """Collects operations. ``uuids`` has the reference to each row by its table and name."""

    def __init__(self, schema: Object, uuids: dict[tuple[str, str], list[str]]) -> None:
        self.operations: list[Object] = []
        self._tables, self._uuids = schema["tables"], uuids

    def add_row(self, table: str, name: str, columns: Object) -> None:
        if table == "NB_Global":  # it exists, and ovn-northd has options in it
            for column in ("external_ids", "options"):
                self._extend(table, [], column, _datum(columns[column]))
            return
        named = {"name": name} if "name" in self._tables[table]["columns"] else {}
        self._uuids[table, name] = self._insert(table, columns | named)

    def add_member(self, table: str, name: str, column: str, member: Any) -> None:
        if parent := self._uuids.get((table, name)):
            self._extend(table, [["_uuid", "==", parent]], column, self._member(table, column, member))

    def _member(self, table: str, column: str, member: Any) -> Any:
        if column == "vips":
            return _datum({vip: ",".join(backends) for vip, backends in member.items()})
        target = self._tables[table]["columns"][column]["type"]["key"]["refTable"]
        return self._uuids[target, member] if isinstance(member, str) else self._insert(target, member)

    def _insert(self, table: str, columns: Object) -> list[str]:
        uuid, row = str(uuid4()), {column: _datum(value) for column, value in columns.items()}
        self.operations.append({"op": "insert", "table": table, "uuid": uuid, "row": row})
        return ["uuid", uuid]

    def _extend(self, table: str, where: list[Any], column: str, value: Any) -> None:
        mutations = [[column, "insert", value]]
        self.operations.append({"op": "mutate", "table": table, "where": where, "mutations": mutations})


def _datum(value: Any) -> Any:
    """Return a value in the JSON of RFC 7047."""
    if isinstance(value, dict):
        return ["map", list(value.items())]
    return ["set", value] if isinstance(value, list) else value
