"""Changes to northbound rows, each a function of the cluster. A ``text`` selects the one row that contains it."""

from collections.abc import Callable
from typing import Any

from tests.support.changed_rows import ChangedCluster

POLICY = "Logical_Router_Policy"
ROUTE = "Logical_Router_Static_Route"
ROUTER_PORT = "Logical_Router_Port"
SWITCH_PORT = "Logical_Switch_Port"
VENDOR = ["map", [["vendor", "kube-ovn"]]]
Change = Callable[[ChangedCluster], object]


def uuid_of(cluster: ChangedCluster, table: str, text: str) -> str:
    (row,) = cluster.database.table(table).containing(text)
    return str(row["_uuid"])


def without(table: str, text: str) -> Change:
    return lambda cluster: cluster.delete(table, uuid_of(cluster, table, text))


def altered(table: str, text: str, **columns: Any) -> Change:
    return lambda cluster: cluster.set(table, uuid_of(cluster, table, text), **columns)


def on_router(router: str, table: str, **row: Any) -> Change:
    column = {POLICY: "policies", ROUTE: "static_routes", "NAT": "nat"}[table]
    return lambda cluster: cluster.insert(table, row, ("Logical_Router", router, column))


def detached(table: str, name: str, balancer: str) -> Change:
    return lambda cluster: cluster.remove(
        table, name, "load_balancer", ["uuid", cluster.row("Load_Balancer", balancer)["_uuid"]]
    )


def with_vip(balancer: str, vip: str, edit: Callable[[list[str]], list[str] | None]) -> Change:
    def change(cluster: ChangedCluster) -> None:
        vips = dict(cluster.row("Load_Balancer", balancer)["vips"])
        if (backends := edit(sorted(vips.pop(vip, "").split(",")))) is not None:
            vips[vip] = ",".join(backends)
        cluster.set("Load_Balancer", balancer, vips=["map", [list(pair) for pair in vips.items()]])

    return change
