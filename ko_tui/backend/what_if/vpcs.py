"""Write the routes and peerings of a Vpc as northbound rows. Source: Kube-OVN 1.12 to 1.17, pkg/controller/vpc.go."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple
from zlib import crc32

from ko_tui.backend.cluster.addresses import in_networks
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.views import Vpc
from ko_tui.backend.what_if.manifests import ObjectManifest, cannot_apply
from ko_tui.backend.what_if.northbound import VENDOR_IDS, NorthboundTransaction
from ko_tui.backend.what_if.notes import invalid_match_notes, missing_object_notes
from ko_tui.i18n import tr
from ko_tui.ovn.ovsdb.rows import Row, many

_Columns = Mapping[str, Any]


class _RouterColumn(NamedTuple):
    """A column of Logical_Router that refers to rows of ``table``.

    ``rows_of`` returns the rows that a Vpc needs there. Rows with the same ``identity`` columns replace each other.
    """

    name: str
    table: str
    identity: Sequence[str]
    rows_of: Callable[[Vpc], list[_Columns]]


def put_vpc(cluster: Cluster, manifest: ObjectManifest, transaction: NorthboundTransaction) -> None:
    """Write the changes to the routes and peerings of a Vpc. Raises UnsupportedChangeError."""
    old = Vpc(manifest.old)
    new = Vpc(manifest.as_object())
    for index, route in enumerate(manifest.spec.get("policyRoutes") or []):
        transaction.notes += invalid_match_notes(f"spec.policyRoutes[{index}]", route["match"])
    remote_vpcs = [peering["remoteVpc"] for peering in manifest.spec.get("vpcPeerings") or []]
    transaction.notes += missing_object_notes(cluster, "Vpc", remote_vpcs, transaction.findings)
    transaction.notes += _unknown_next_hop_notes(cluster, old, new)
    (router,) = (row for row in transaction.rows("Logical_Router") if row["name"] == manifest.name)
    for column in _ROUTER_COLUMNS:
        _update_column(transaction, router, column, column.rows_of(old), column.rows_of(new))


def _unknown_next_hop_notes(cluster: Cluster, old: Vpc, new: Vpc) -> Iterator[str]:
    """Yield a note for each new static route whose next hop is neither a port nor behind a peering."""
    addresses = {
        ip for endpoint in cluster.inventory().endpoints if endpoint.vpc == new.name for ip in endpoint.ips
    }
    for route in new.static_routes:
        if route in old.static_routes or route.next_hop in addresses:
            continue
        if not any(in_networks(route.next_hop, peering.local_address) for peering in new.peerings):
            yield tr(
                "No port has the next hop {hop}. Its packets are lost unless a device replies to ARP or NDP for it.",
                hop=route.next_hop,
            )


def _update_column(
    transaction: NorthboundTransaction,
    router: Row,
    column: _RouterColumn,
    old: Sequence[_Columns],
    new: Sequence[_Columns],
) -> None:
    """Apply the difference between ``old`` and ``new``. Other rows of the router stay."""
    table = transaction.database.table(column.table)
    existing = list(filter(None, map(table.get, many(router[column.name]))))
    added = [
        transaction.insert(column.table, {**columns, "external_ids": VENDOR_IDS})
        for columns in new
        if columns not in old and not any(_has_columns(row, columns) for row in existing)
    ]
    identities = _changed_identities(column, old, new)
    removed = [row for row in existing if _matches_any(row, identities) and not _matches_any(row, new)]
    transaction.mutate_router(router["name"], column.name, added, removed)


def _changed_identities(
    column: _RouterColumn, old: Sequence[_Columns], new: Sequence[_Columns]
) -> list[_Columns]:
    changed = [columns for columns in (*old, *new) if (columns in old) != (columns in new)]
    return [{name: columns[name] for name in column.identity} for columns in changed]


def _matches_any(row: Row, candidates: Sequence[_Columns]) -> bool:
    return any(_has_columns(row, columns) for columns in candidates)


def _has_columns(row: Row, columns: _Columns) -> bool:
    """Return whether a row has these values. The MAC address is ignored, because Kube-OVN chooses it at random."""
    values = {**row, "policy": row.get("policy") or "dst-ip"}  # the default of a static route
    return all(
        sorted(many(values.get(name) or None)) == sorted(many(columns[name] or None))
        for name in columns.keys() - {"mac"}
    )


def _static_route_rows(vpc: Vpc) -> list[_Columns]:
    if any(route.get("bfdId") for route in vpc.raw.spec.get("staticRoutes") or []):
        raise cannot_apply("spec.staticRoutes.bfdId")
    return [
        {
            "policy": "src-ip" if route.policy == "policySrc" else "dst-ip",
            "ip_prefix": route.cidr,
            "nexthop": route.next_hop,
            "route_table": route.route_table,
        }
        for route in vpc.static_routes
    ]


def _policy_route_rows(vpc: Vpc) -> list[_Columns]:
    rows: list[_Columns] = []
    for route in vpc.policy_routes:
        hops = route.next_hop.split(",") if route.action == "reroute" else []
        next_hops = tuple(sorted(filter(None, map(str.strip, hops))))
        rows.append(
            {"priority": route.priority, "match": route.match, "action": route.action, "nexthops": next_hops}
        )
    return rows


def _peering_rows(vpc: Vpc) -> list[_Columns]:
    rows: list[_Columns] = []
    for peering in vpc.peerings:
        name = f"{vpc.name}-{peering.remote_vpc}"
        rows.append(
            {
                "name": name,
                "peer": f"{peering.remote_vpc}-{vpc.name}",
                "networks": tuple(peering.local_address.split(",")),
                "mac": f"02:00:{crc32(name.encode()).to_bytes(4).hex(':')}",
            }
        )
    return rows


_ROUTER_COLUMNS = (
    _RouterColumn(
        "static_routes",
        "Logical_Router_Static_Route",
        ("policy", "ip_prefix", "route_table"),
        _static_route_rows,
    ),
    _RouterColumn("policies", "Logical_Router_Policy", ("priority", "match"), _policy_route_rows),
    _RouterColumn("ports", "Logical_Router_Port", ("name",), _peering_rows),
)
