"""Northbound rows, with the indexes that explanations need."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import cached_property
from typing import NamedTuple

from ko_tui.ovn.explain.catalogue import read_data
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.ovsdb.rows import Row, many

HINT_LENGTH = 8
"""The hexadecimal digits of a flow's ``stage-hint``, which is the start of the UUID of its northbound row."""
HINT_TABLES: Sequence[str] = read_data("purposes")["hints"]
"""The tables whose rows a ``stage-hint`` can name, in the order in which they are searched."""


class NbRow(NamedTuple):
    """A row of the northbound database, with its columns as :mod:`ko_tui.ovn.ovsdb` reads them."""

    table: str
    columns: Row

    @property
    def uuid(self) -> str:
        return str(self.columns["_uuid"])

    def text(self, column: str) -> str:
        """Return a column as text; "" if it is absent or an empty set."""
        value = self.columns.get(column)
        return "" if value in ((), None) else str(value)

    def mapping(self, column: str) -> Mapping[str, str]:
        """Return a map column; empty if it is absent."""
        return self.columns.get(column) or {}

    def references(self, column: str) -> Sequence[str]:
        """Return the UUIDs or other values of a set column."""
        return [str(uuid) for uuid in many(self.columns.get(column)) if uuid]


class NbRows:
    """Northbound rows, indexed on first use. ``fetch`` returns the rows of a table, and is called once for each."""

    def __init__(self, fetch: Callable[[str], Iterable[Row]]) -> None:
        self._fetch = fetch
        self._tables: dict[str, list[NbRow]] = {}
        self._indexes: dict[tuple[str, str], dict[str, list[NbRow]]] = {}

    def by_prefix(self, table: str, prefix: str) -> Sequence[NbRow]:
        """Return the rows of ``table`` whose UUID starts with ``prefix``."""
        if len(prefix) < HINT_LENGTH:
            candidates = self.of_table(table)
        else:
            by_hint = self._index(table, "_uuid", lambda row: [row.uuid[:HINT_LENGTH]])
            candidates = by_hint.get(prefix[:HINT_LENGTH], [])
        return [row for row in candidates if row.uuid.startswith(prefix)]

    def by_text(self, table: str, column: str, text: str) -> Sequence[NbRow]:
        """Return the rows of ``table`` whose ``column`` is ``text``."""
        return self._index(table, column, lambda row: [row.text(column)]).get(text, [])

    def referring(self, table: str, column: str, uuid: str) -> Sequence[NbRow]:
        """Return the rows of ``table`` whose reference ``column`` contains ``uuid``."""
        return self._index(table, f">{column}", lambda row: row.references(column)).get(uuid, [])

    def policy_of(self, kind: str, namespace: str, port_group: str) -> ObjectRef | None:
        """Return the existing policy of a kind with this port group. Without a cluster, it is None."""
        return None

    def nat_rule_of(self, nat: NbRow) -> ObjectRef | None:
        """Return the OvnFip or OvnSnatRule with the addresses of a NAT row. Without those objects, it is None."""
        return None

    def is_of_vip(self, port: NbRow) -> bool:
        """Return whether a switch port that is named like that of a pod belongs to a Vip."""
        return port.mapping("options").get("arp_proxy") == "true"  # the type switch_lb_vip

    def vip_owner(self, vip: str, balancer_owner: ObjectRef | None) -> ObjectRef | None:
        """Return the Service or rule with ``ADDRESS:PORT``; without those objects, the owner of its load balancer."""
        return balancer_owner

    def switch_of(self, router_port: NbRow) -> str:
        """Return the name of the switch that a router port connects to; "" if there is none."""
        return self._switches_by_router_port.get(router_port.text("name"), "")

    @cached_property
    def _switches_by_router_port(self) -> dict[str, str]:
        return {
            peer: port.mapping("external_ids").get("ls", "")
            for port in self.by_text("Logical_Switch_Port", "type", "router")
            if (peer := port.mapping("options").get("router-port"))
        }

    def of_table(self, table: str) -> list[NbRow]:
        """Return all rows of ``table``."""
        if table not in self._tables:
            self._tables[table] = [NbRow(table, row) for row in self._fetch(table)]
        return self._tables[table]

    def _index(self, table: str, name: str, keys: Callable[[NbRow], Iterable[str]]) -> dict[str, list[NbRow]]:
        if (table, name) not in self._indexes:
            index = defaultdict(list)
            for row in self.of_table(table):
                for key in keys(row):
                    index[key].append(row)
            self._indexes[table, name] = dict(index)
        return self._indexes[table, name]


def policy_next_hops(policy: NbRow) -> str:
    """Return the next hops of a ``Logical_Router_Policy``, separated by commas."""
    return ", ".join(policy.references("nexthops")) or policy.text("nexthop")
