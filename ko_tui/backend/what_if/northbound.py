"""Rows of the northbound database as kube-ovn-controller writes them: ACLs, port groups and address sets."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, Literal

from msgspec import Struct

from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.i18n import tr
from ko_tui.ovn.language.match import ExpressionError, parse
from ko_tui.ovn.ovsdb.file import Database
from ko_tui.ovn.ovsdb.rows import Row

AclDirection = Literal["to-lport", "from-lport"]
Reference = tuple[str, str]  # ("uuid", U), or ("named-uuid", NAME) within a transaction
TIERED = (1, 13)  # the first release that puts ACLs into tiers
VENDOR = {"vendor": "kube-ovn"}
DENY_ALL = "ovn.sg.kubeovn_deny_all"  # the port group of all pods that have a security group
LONGEST_NAME = 63


class AclSpec(Struct, frozen=True):
    """An ACL as Kube-OVN describes it; ``tier`` counts from the release that has tiers on."""

    direction: AclDirection
    priority: int
    match: str
    action: str = "allow-related"
    name: str = ""
    tier: int = 2
    after_lb: bool = False


class NorthboundTransaction:
    """Operations on a northbound database (RFC 7047, section 5.2) that are carried out together.

    ``release`` is Kube-OVN's, as (1, 15).
    """

    def __init__(self, database: Database, release: tuple[int, int]) -> None:
        self.database = database
        self.release = release
        self.operations: list[dict[str, Any]] = []
        self.notes: list[str] = []  # whom the objects select, and what has no effect
        self._tiers = release >= TIERED and "tier" in database.table("ACL").columns
        self._ports: dict[str, str] | None = None

    def insert(self, table: str, row: Mapping[str, Any]) -> Reference:
        """Insert a row; returns what others refer to it by."""
        name = f"row{len(self.operations)}"
        encoded = {column: self._encoded(table, column, value) for column, value in row.items()}
        self.operations.append({"op": "insert", "table": table, "uuid-name": name, "row": encoded})
        return "named-uuid", name

    def check_match(self, path: str, match: str) -> None:
        """Note that OVN ignores a match which it cannot read."""
        try:
            parse(match)
        except ExpressionError as error:
            self.notes.append(
                tr(
                    "OVN ignores {path}, whose match it cannot read: {match}. {problem}",
                    path=path,
                    match=match,
                    problem=error,
                )
            )

    def change(self, table: str, where: Mapping[str, str], row: Mapping[str, Any]) -> None:
        """Set columns of the rows with these values."""
        encoded = {column: self._encoded(table, column, value) for column, value in row.items()}
        self.operations.append({"op": "update", "table": table, "where": _where(where), "row": encoded})

    def delete(self, table: str, where: Mapping[str, str]) -> None:
        """Delete the rows with these values."""
        self.operations.append({"op": "delete", "table": table, "where": _where(where)})

    def relate(self, router: str, column: str, add: Sequence[Reference], remove: Iterable[Row] = ()) -> None:
        """Add rows to a column of a router, and remove others."""
        gone = [["uuid", row["_uuid"]] for row in remove]
        steps = [[column, "delete", ["set", gone]], [column, "insert", ["set", [*map(list, add)]]]]
        where = _where({"name": router})
        self.operations.append(
            {"op": "mutate", "table": "Logical_Router", "where": where, "mutations": steps}
        )

    def put_port_group(
        self, name: str, ports: Iterable[str], acls: Iterable[AclSpec], ids: Mapping[str, str]
    ) -> None:
        """Make a port group, in place of one of that name. Ports that do not exist are left out."""
        self.delete("Port_Group", {"name": name})
        row = {
            "name": name,
            "ports": [("uuid", uuid) for port in dict.fromkeys(ports) if (uuid := self._port(port))],
            "acls": self.acls(name, acls),
            "external_ids": {**VENDOR, **ids},
        }
        self.insert("Port_Group", row)

    def acls(
        self, parent: str, acls: Iterable[AclSpec], ids: Mapping[str, str] | None = None
    ) -> list[Reference]:
        """Insert ACLs for a port group or switch."""
        made = []
        for acl in acls:
            row: dict[str, Any] = {
                "direction": acl.direction,
                "priority": acl.priority,
                "match": acl.match,
                "action": acl.action,
                "external_ids": {**VENDOR, "parent": parent, **(ids or {})},
            }
            if acl.name:
                long = len(acl.name) > LONGEST_NAME
                row["name"] = f"{acl.name[: LONGEST_NAME - 3]}..." if long else acl.name
            if acl.after_lb:
                row["options"] = {"apply-after-lb": "true"}
            if self._tiers:
                row["tier"] = acl.tier
            made.append(self.insert("ACL", row))
        return made

    def put_address_set(self, name: str, addresses: Iterable[str], ids: Mapping[str, str]) -> None:
        """Make an address set, in place of one of that name."""
        self.delete("Address_Set", {"name": name})
        row = {"name": name, "addresses": list(dict.fromkeys(addresses)), "external_ids": {**VENDOR, **ids}}
        self.insert("Address_Set", row)

    def delete_address_sets(self, key: str, value: str) -> None:
        """Delete the address sets with this external ID."""
        for row in self.database.table("Address_Set").rows():
            if row["external_ids"].get(key) == value:
                self.delete("Address_Set", {"name": row["name"]})

    def restore(self, old: Database) -> None:
        """Give every row the contents that it has in another copy of the database, except the counters of waits."""
        for name, table in old.tables.items():
            new = self.database.table(name)
            was = dict(table.without(new).structs(dict))
            now = dict(new.without(table).structs(dict))
            for uuid in was.keys() | now.keys() if name != "NB_Global" else ():
                row = was.get(uuid)
                current = now.get(uuid)
                where = {"table": name, "where": _where({"_uuid": uuid})}
                if row is None:
                    self.operations.append({"op": "delete", **where})
                elif current is None:
                    self.operations.append({"op": "insert", "table": name, "uuid": uuid, "row": row})
                elif row != current:
                    absent = {
                        column: self._encoded(name, column, table.columns[column].default())
                        for column in current.keys() - row.keys()
                    }
                    self.operations.append({"op": "update", **where, "row": {**row, **absent}})

    def members(self, group: str, ends: Iterable[Endpoint]) -> list[Endpoint]:
        """Return the endpoints whose ports are in a port group."""
        groups = (row for row in self.database.table("Port_Group").rows() if row["name"] == group)
        ports = {uuid for row in groups for uuid in row["ports"]}
        return [end for end in ends if self._port(end.lsp) in ports]

    def _port(self, name: str) -> str | None:
        if self._ports is None:
            rows = self.database.table("Logical_Switch_Port").rows(("name",))
            self._ports = {row["name"]: row["_uuid"] for row in rows}
        return self._ports.get(name)

    def _encoded(self, table: str, column: str, value: Any) -> Any:
        """Return a value in the JSON of OVSDB (RFC 7047, section 5.1)."""
        kind = self.database.table(table).columns[column]
        if kind.shape == "map":
            return ["map", [[key, item] for key, item in value.items()]]
        if kind.shape == "set":
            return ["set", [list(each) if isinstance(each, tuple) else each for each in value]]
        return list(value) if isinstance(value, tuple) else value


def dhcp_matches(direction: AclDirection) -> Iterator[str]:
    """Yield the matches of DHCP for IPv4 and IPv6: to a pod come the replies."""
    for ip, server, client in (("ip4", 67, 68), ("ip6", 547, 546)):
        source, target = (server, client) if direction == "to-lport" else (client, server)
        yield f"udp.src == {source} && udp.dst == {target} && {ip}"


def _where(values: Mapping[str, str]) -> list[list[Any]]:
    return [
        [column, "==", ["uuid", value] if column == "_uuid" else value] for column, value in values.items()
    ]
