"""The CPU time of comparing all objects with the northbound database: the first time, and after one change.

The cluster is the saved one of the real controller, with the objects and rows of ``tests/support/lab/big`` added in
memory. ``PODS=20000`` sets its size. The times leave out listing the objects and copying the database.
"""

from __future__ import annotations

import gc
import os
import statistics
import time
from collections import Counter
from collections.abc import Callable, Iterator
from itertools import chain
from typing import Any

import msgspec

from bench._figures import at_most
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.kube.decoding import read_object
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.access.replicas.databases import DatabaseName
from ko_tui.backend.access.snapshot.source import open_snapshot
from ko_tui.backend.access.source import NODES, SUBNETS, Listing, Resource
from ko_tui.ovn.ovsdb.database import Database
from tests.support.changed_rows import REAL_FILE
from tests.support.differences import all_differences, check_all_rows
from tests.support.lab import topology
from tests.support.lab.big import objects
from tests.support.lab.big.rows import NorthboundRows
from tests.support.lab.big.shape import Shape
from tests.support.replay.transactions import commit

PODS = int(os.environ.get("PODS", "20000"))
REPEATS = 3


class BigSource:
    """The saved cluster and more objects. Like a watch, it returns the same objects as long as they do not change."""

    def __init__(self, shape: Shape) -> None:
        self._saved = open_snapshot(REAL_FILE)
        self._objects: dict[Resource, dict[str, KubeObject]] = {}
        self._listings: dict[Resource, Listing] = {}
        self.northbound = self._with_rows(shape)
        pattern = msgspec.to_builtins(self._saved.get(NODES, "", topology.WORKER))
        pattern["metadata"]["labels"]["kube-ovn/role"] = "master"
        for item in chain(
            objects.subnet_objects(shape),
            *map(objects.namespace_objects, shape.namespaces),
            *(
                objects.node_objects(node, pattern | {"apiVersion": "v1", "kind": "Node"}, ())
                for node in shape.nodes
            ),
        ):
            if item["kind"] in KINDS:
                decoded = read_object(msgspec.json.encode(item), "bench")
                self.of_kind(KINDS[item["kind"]].resource)[decoded.key] = decoded

    def __getattr__(self, name: str) -> Any:
        return getattr(self._saved, name)

    def database(self, name: DatabaseName) -> Database:
        return self.northbound if name == "nb" else self._saved.database(name)

    def of_kind(self, resource: Resource) -> dict[str, KubeObject]:
        if resource not in self._objects:
            self._objects[resource] = {item.key: item for item in self._saved.list(resource).items}
        return self._objects[resource]

    def list(self, resource: Resource, **options: Any) -> Listing:
        if options.get("label_selector") or options.get("field_selector"):
            return self._saved.list(resource, **options)
        if resource not in self._listings:
            self._listings[resource] = Listing([*self.of_kind(resource).values()])
        listing = self._listings[resource]
        if namespace := options.get("namespace"):
            return Listing([item for item in listing.items if item.metadata.namespace == namespace])
        return listing

    def put(self, kind: str, key: str, item: KubeObject | None) -> None:
        """Replace an object; None deletes it."""
        self._listings.pop(KINDS[kind].resource, None)
        if item is None:
            del self.of_kind(KINDS[kind].resource)[key]
        else:
            self.of_kind(KINDS[kind].resource)[key] = item

    def get(self, resource: Resource, namespace: str, name: str) -> KubeObject:
        item = self.of_kind(resource).get(f"{namespace}/{name}".lstrip("/"))
        return item or self._saved.get(resource, namespace, name)

    def _with_rows(self, shape: Shape) -> Database:
        database = self._saved.database("nb")
        (switch,) = database.find("Logical_Switch", ("load_balancer",), record="ovn-default")
        distributed = [
            topology.Subnet(subnet.name, tuple(subnet.cidrs), ())
            for subnet in map(Subnet, self._saved.list(SUBNETS).items)
            if (subnet.vpc, subnet.spec.gateway_type, subnet.spec.vlan) == ("ovn-cluster", "distributed", "")
            and subnet.name != "join"
        ]
        rows = NorthboundRows(has_tiers="tier" in database.table("ACL").columns)
        rows.add_cluster(shape, distributed, ["set", [["uuid", uuid] for uuid in switch["load_balancer"]]])
        inserts = [(op["table"], op["uuid"], op["row"]) for op in rows.operations() if op["op"] == "insert"]
        return commit(database.changed(inserts), [op for op in rows.operations() if op["op"] != "insert"])


def without_row(database: Database, table: str, uuid: str) -> Database:
    """Return a database without a row, and without the references to it in sets."""
    changes: list[tuple[str, str, Any]] = [(table, uuid, None)]
    for name in ("Logical_Switch", "Port_Group"):
        for row in database.table(name).containing(uuid):
            stored = msgspec.json.decode(database.table(name).raw(row["_uuid"]))
            stored["ports"] = ["set", [["uuid", port] for port in row["ports"] if port != uuid]]
            changes.append((name, row["_uuid"], stored))
    return database.changed(changes)


def changes(source: BigSource, shape: Shape, number: int) -> Iterator[str]:
    """Make one change after the other, and yield its name."""

    def edit(kind: str, key: str, change: Callable[[dict[str, Any]], object]) -> None:
        fields = msgspec.json.decode(msgspec.json.encode(source.of_kind(KINDS[kind].resource)[key]))
        change(fields)
        source.put(kind, key, msgspec.convert(fields, KubeObject))

    pod = shape.namespaces[number].pods[0]
    yield "none"
    edit("Pod", pod.key, lambda item: item["metadata"]["labels"].update(changed="yes"))
    yield "pod_label"
    edit(
        "Node",
        pod.node.name,
        lambda item: item["status"]["conditions"][0].update(lastHeartbeatTime=str(number)),
    )
    yield "node_status"
    edit("Subnet", pod.subnet.name, lambda item: item["status"].update(v4usingIPs=number))
    yield "subnet_status"
    (port,) = source.northbound.find("Logical_Switch_Port", ("_uuid",), (f'name="{pod.lsp}"',))
    source.northbound = without_row(source.northbound, "Logical_Switch_Port", port["_uuid"])
    source.put("Pod", pod.key, None)
    yield "pod_deleted"
    (balancer,) = source.northbound.find(
        "Load_Balancer", ("_uuid", "vips"), record="cluster-tcp-loadbalancer"
    )
    stored = msgspec.json.decode(source.northbound.table("Load_Balancer").raw(balancer["_uuid"]))
    for pair in stored["vips"][1]:
        pair[1] = ",".join(backend for backend in pair[1].split(",") if not backend.startswith(f"{pod.ip}:"))
    source.northbound = source.northbound.changed([("Load_Balancer", balancer["_uuid"], stored)])
    yield "backend_removed"


def main() -> None:
    shape = Shape(PODS)
    source = BigSource(shape)
    cluster = Cluster(source)  # type: ignore[arg-type]

    def compare() -> tuple[float, Counter[str]]:
        began = time.process_time()
        cluster.cache.forget(("replica", "nb"))
        result = check_all_rows(cluster)
        keys = Counter(
            [*(item.key for item in all_differences(result)), *(error.reason for error in result.errors)]
        )
        return time.process_time() - began, keys

    gc.collect()
    gc.set_threshold(50_000)  # as cli/entry.py does
    seconds, keys = compare()
    at_most(f"drift.first_seconds.{PODS}", seconds, 5)
    print(f"# differences: {dict(keys)}")
    times: dict[str, list[float]] = {}
    for number in range(REPEATS):
        for name in changes(source, shape, number):
            times.setdefault(name, []).append(compare()[0])
    for name, values in times.items():
        at_most(f"drift.change_ms.{name}.{PODS}", 1000 * statistics.median(values), 50)


if __name__ == "__main__":
    main()
