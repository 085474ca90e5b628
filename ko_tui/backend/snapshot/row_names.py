"""Find the names to redact in OVN's databases. The same rules apply to live rows and to old transactions."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

import msgspec
from msgspec import Struct, field

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.databases import DatabaseName
from ko_tui.errors import KoError
from ko_tui.ovn.ovsdb.rows import many, value
from ko_tui.util.decoders import json_decoder

_NAMED_TABLES = (
    "Logical_Switch",
    "Logical_Switch_Port",
    "Logical_Router",
    "Logical_Router_Port",
    "Load_Balancer",
    "Load_Balancer_Group",
    "Port_Group",
    "Address_Set",
    "ACL",
    "Meter",
    "Mirror",
    "Copp",
    "HA_Chassis_Group",
    "Forwarding_Group",
)
COLUMNS: tuple[tuple[DatabaseName, str, tuple[str, ...]], ...] = (
    *(("nb", table, ("name",)) for table in _NAMED_TABLES),
    ("nb", "DNS", ("records",)),
    ("nb", "DHCP_Options", ("options",)),
    ("sb", "Chassis", ("name", "hostname")),
)
"""The columns that are read from live databases (ovn-nb(5), ovn-sb(5))."""
_NAME_KEYS = ("name", "logical_port", "hostname")  # of columns, and in maps
_OBJECT_KEYS = (
    "pod",
    "vm",
    "node",
    "np",
    "anp",
    "banp",
    "sg",
    "security_groups",
    "subnet",
    "vpc",
    "ls",
    "lr",
    "vpc-egress-gateway",
)
"""The keys of ``external_ids`` under which Kube-OVN names Kubernetes objects, as NAME or NAMESPACE/NAME."""
_WITHOUT_NAMES = ("Logical_Flow", "Multicast_Group", "DHCPv6_Options", "RBAC_Role", "RBAC_Permission")
"""Tables that only repeat names of other tables, or contain only OVN's keywords."""
_tables = json_decoder(dict[str, msgspec.Raw] | None)
_rows = json_decoder(dict[str, dict[str, Any] | None])


class PrivateNames(Struct):
    """``objects`` are names and namespaces of Kubernetes objects. ``ovn`` are names in OVN, often composed of those."""

    objects: set[str] = field(default_factory=set)
    ovn: set[str] = field(default_factory=set)

    def add_row(self, table: str, row: Mapping[str, Any]) -> None:
        """Add the names of a row, or of some of its columns."""
        if table == "DHCP_Options":  # in the southbound database, its names are those of DHCP options
            self.ovn.update(_option_values(row.get("options") or {}))
        else:
            self.ovn.update(str(name) for key in _NAME_KEYS for name in many(row.get(key)))
        self.ovn.update(row.get("records") or ())
        self._add_map(row.get("external_ids") or {})
        self._add_map(row.get("options") or {})

    def _add_map(self, pairs: Mapping[str, str]) -> None:
        self.ovn.update(pairs[key] for key in _NAME_KEYS if key in pairs)
        self.objects.update(_object_names(pairs))

    def add_transaction(self, transaction: bytes | msgspec.Raw) -> None:
        """Add the names that a transaction of a database file writes."""
        for table, rows in (_tables.decode(transaction) or {}).items():
            if table.startswith("_") or table in _WITHOUT_NAMES:
                continue
            for row in filter(None, _rows.decode(rows).values()):
                self.add_row(table, {column: value(cell) for column, cell in row.items()})


def _option_values(options: Mapping[str, str]) -> Iterator[str]:
    return (text.strip("\"'{} ") for text in options.values())


def _object_names(pairs: Mapping[str, str]) -> Iterator[str]:
    for key in _OBJECT_KEYS:
        yield from pairs.get(key, "").replace(",", "/").split("/")


def live_names(cluster: Cluster) -> PrivateNames:
    """Return the names in OVN's databases. Tables that a release lacks are skipped. Raises ClusterError."""
    names = PrivateNames()
    for database, table, columns in COLUMNS:
        try:
            rows = cluster.rows(database, table, columns).value
        except KoError:
            if table in ("Logical_Switch", "Logical_Switch_Port"):
                raise  # every release has these tables, and redaction is incomplete without them
            continue
        for row in rows:
            names.add_row(table, row)
    return names
