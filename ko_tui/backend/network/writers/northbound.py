"""Build transactions for the northbound database, with rows as kube-ovn-controller writes them."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from typing import Any

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.network.policies.acls import FIRST_TIERED_RELEASE, AclSpec
from ko_tui.ovn.addresses import parse_network
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.rows import Row

RowReference = tuple[str, str]  # ("uuid", UUID), or ("named-uuid", NAME) within a transaction

VENDOR_IDS = {"vendor": "kube-ovn"}
_FIRST_RELEASE_MARKING_ALL_ROWS = (1, 15)  # before it, ACLs, port groups and address sets have no vendor
_MAX_ACL_NAME_LENGTH = 63


class NorthboundTransaction:
    """Operations on a northbound database that are committed together (RFC 7047, section 5.2).

    ``release`` is that of Kube-OVN, such as (1, 15). Writers add to ``notes`` which pods an object selects and which
    of its parts have no effect, and to ``findings`` what they could not read.
    """

    def __init__(self, database: Database, release: tuple[int, int]) -> None:
        self.database = database
        self.release = release
        self.operations: list[dict[str, Any]] = []
        self.notes: list[str] = []
        self.findings: list[Finding] = []
        self._vendor_ids = VENDOR_IDS if release >= _FIRST_RELEASE_MARKING_ALL_ROWS else {}
        self._has_tiers = release >= FIRST_TIERED_RELEASE and "tier" in database.table("ACL").columns

    def rows(self, table: str) -> Iterator[Row]:
        """Yield the rows that a table has before the transaction."""
        return self.database.table(table).rows()

    def insert(self, table: str, row: Mapping[str, Any]) -> RowReference:
        """Insert a row, and return the reference to it for later operations."""
        name = f"row{len(self.operations)}"
        self.operations.append(
            {"op": "insert", "table": table, "uuid-name": name, "row": self._encode(table, row)}
        )
        return "named-uuid", name

    def change(self, table: str, where: Mapping[str, str], row: Mapping[str, Any]) -> None:
        """Set columns in the rows that have the values ``where``."""
        self.operations.append(
            {"op": "update", "table": table, "where": _conditions(where), "row": self._encode(table, row)}
        )

    def delete(self, table: str, where: Mapping[str, str]) -> None:
        """Delete the rows that have the values ``where``."""
        self.operations.append({"op": "delete", "table": table, "where": _conditions(where)})

    def add_references(self, table: str, name: str, column: str, rows: Sequence[RowReference]) -> None:
        """Add rows to a column of the row with this name."""
        self._mutate(table, name, column, "insert", rows)

    def remove_references(self, table: str, name: str, column: str, rows: Sequence[RowReference]) -> None:
        """Remove rows from a column of the row with this name."""
        self._mutate(table, name, column, "delete", rows)

    def _mutate(self, table: str, name: str, column: str, mutator: str, rows: Sequence[RowReference]) -> None:
        mutations = [[column, mutator, _encode_value("set", rows)]]
        where = _conditions({"name": name})
        self.operations.append({"op": "mutate", "table": table, "where": where, "mutations": mutations})

    def put_port_group(
        self, name: str, ports: Iterable[str], acls: Iterable[AclSpec], external_ids: Mapping[str, str]
    ) -> None:
        """Create or replace a port group. Ports that do not exist are skipped."""
        self.delete("Port_Group", {"name": name})
        row = {
            "name": name,
            "ports": self.port_references(ports),
            "acls": self.insert_acls(name, acls),
            "external_ids": {**self._vendor_ids, **external_ids},
        }
        self.insert("Port_Group", row)

    def port_references(self, ports: Iterable[str]) -> list[RowReference]:
        """Return the references to the logical switch ports with these names, as far as they exist."""
        return [("uuid", self._port_uuids[port]) for port in dict.fromkeys(ports) if port in self._port_uuids]

    def insert_acls(
        self, parent: str, acls: Iterable[AclSpec], external_ids: Mapping[str, str] | None = None
    ) -> list[RowReference]:
        """Insert ACLs for the port group or switch ``parent``. The caller must attach them to it."""
        all_ids = {**self._vendor_ids, "parent": parent, **(external_ids or {})}
        return [self.insert("ACL", self._acl_row(acl, all_ids)) for acl in acls]

    def _acl_row(self, acl: AclSpec, external_ids: Mapping[str, str]) -> dict[str, Any]:
        row: dict[str, Any] = {
            "direction": acl.direction,
            "priority": acl.priority,
            "match": acl.match,
            "action": acl.action,
            "external_ids": external_ids,
        }
        if len(acl.name) > _MAX_ACL_NAME_LENGTH:
            row["name"] = f"{acl.name[: _MAX_ACL_NAME_LENGTH - 3]}..."
        elif acl.name:
            row["name"] = acl.name
        if acl.after_lb:
            row["options"] = {"apply-after-lb": "true"}
        if acl.logs:
            row |= {"log": True, "severity": "warning"} if acl.action == "drop" else {"log": True}
        if acl.meter:
            row["meter"] = acl.meter
        if self._has_tiers:
            row["tier"] = acl.tier
        return row

    def put_address_set(self, name: str, addresses: Iterable[str], external_ids: Mapping[str, str]) -> None:
        """Create or replace an address set."""
        self.delete("Address_Set", {"name": name})
        row = {
            "name": name,
            "addresses": list(dict.fromkeys(map(without_host_bits, addresses))),
            "external_ids": {**self._vendor_ids, **external_ids},
        }
        self.insert("Address_Set", row)

    def address_sets(self, external_ids: Mapping[str, str]) -> list[str]:
        """Return the names of the address sets that have these external IDs before the transaction."""
        rows = self.database.table("Address_Set").rows(("name", "external_ids"))
        return [row["name"] for row in rows if external_ids.items() <= row["external_ids"].items()]

    def restore(self, old: Database) -> None:
        """Give every row the content that it has in an older copy of the database."""
        for table in old.tables:
            if table != "NB_Global":  # its counters must not go back: ovn-nbctl --wait uses them
                self._restore_table(table, old)

    def _restore_table(self, name: str, old: Database) -> None:
        old_table = old.table(name)
        new_table = self.database.table(name)
        old_rows = dict(old_table.without(new_table).structs(dict))
        new_rows = dict(new_table.without(old_table).structs(dict))
        for uuid in old_rows.keys() | new_rows.keys():
            if uuid not in old_rows:
                self.delete(name, {"_uuid": uuid})
            elif uuid not in new_rows:
                self.operations.append({"op": "insert", "table": name, "uuid": uuid, "row": old_rows[uuid]})
            elif old_rows[uuid] != new_rows[uuid]:
                added_columns = new_rows[uuid].keys() - old_rows[uuid].keys()
                defaults = {column: old_table.columns[column].default() for column in added_columns}
                row = {**old_rows[uuid], **self._encode(name, defaults)}
                where = _conditions({"_uuid": uuid})
                self.operations.append({"op": "update", "table": name, "where": where, "row": row})

    def group_members(self, group: str, endpoints: Iterable[Endpoint]) -> list[Endpoint]:
        """Return those of the endpoints whose ports are in a port group."""
        ports = {uuid for row in self.rows("Port_Group") if row["name"] == group for uuid in row["ports"]}
        return [endpoint for endpoint in endpoints if self._port_uuids.get(endpoint.lsp) in ports]

    @cached_property
    def _port_uuids(self) -> dict[str, str]:
        rows = self.database.table("Logical_Switch_Port").rows(("name",))
        return {row["name"]: row["_uuid"] for row in rows}

    def _encode(self, table: str, row: Mapping[str, Any]) -> dict[str, Any]:
        """Return a row in the JSON notation of OVSDB (RFC 7047, section 5.1)."""
        columns = self.database.table(table).columns
        return {name: _encode_value(columns[name].shape, value) for name, value in row.items()}


def without_host_bits(address: str) -> str:
    """Return an address or CIDR as an address set has it."""
    return str(parse_network(address) or address) if "/" in address else address


def _encode_value(shape: str, value: Any) -> Any:
    if shape == "map":
        return ["map", [[key, item] for key, item in value.items()]]
    if shape == "set":
        return ["set", [_encode_atom(item) for item in value]]
    return _encode_atom(value)


def _encode_atom(value: Any) -> Any:
    return list(value) if isinstance(value, tuple) else value


def _conditions(values: Mapping[str, str]) -> list[list[Any]]:
    return [
        [column, "==", ["uuid", value] if column == "_uuid" else value] for column, value in values.items()
    ]
