"""The generated rows of ``make bench``, against those of the real controller."""

import json
import re
from collections.abc import Iterator

import pytest

from tests.support.lab.api.store import Object, at
from tests.support.lab.big import objects
from tests.support.lab.big.many_rules import ManyRules
from tests.support.lab.big.rows import NorthboundRows
from tests.support.lab.big.shape import Shape
from tests.support.lab.kube_ovn.lab import QUIET_AFTER_RETRY, ControllerLab
from tests.support.lab.kube_ovn.ovn import DatabasesOnly, EmptyOvn
from tests.support.lab.topology import subnet
from tests.support.prerequisites import needs_controller
from tests.support.recordings import FlatRow, Tables, flat_rows, object_key, rows_only_in

pytestmark = [pytest.mark.lab, needs_controller]

Controller = tuple[ControllerLab, Shape, Tables]

# With any policy, the controller writes the ACLs of all nodes. This one makes those of the lab's own nodes.
UNUSED_POLICY = {
    "apiVersion": "networking.k8s.io/v1",
    "kind": "NetworkPolicy",
    "metadata": {"name": "unused", "namespace": "default"},
    "spec": {"podSelector": {}},
}
CHOSEN = ("ovn.kubernetes.io/ip_address", "ovn.kubernetes.io/mac_address")  # at random, unless they are set
ROUTER_MAC = re.compile(r'"mac": "[0-9a-f:]{17}"')


def as_manifest(item: Object) -> Object:
    """Return an object without what controllers write, except for its addresses."""
    metadata = {key: at(item, f"metadata.{key}") for key in ("name", "namespace", "labels")}
    metadata["annotations"] = {
        key: value for key, value in (at(item, "metadata.annotations") or {}).items() if key in CHOSEN
    }
    return {
        "apiVersion": item["apiVersion"],
        "kind": item["kind"],
        "metadata": metadata,
        "spec": item.get("spec"),
    }


def create_nodes(lab: ControllerLab, shape: Shape) -> None:
    for node in shape.nodes:
        chosen = {key: value for key, value in objects.node_annotations(node).items() if key in CHOSEN}
        chosen |= {"ovn.kubernetes.io/allocated": "true", "ovn.kubernetes.io/logical_switch": "join"}
        metadata = {"name": node.name, "annotations": chosen}
        status = {"addresses": [{"type": "InternalIP", "address": node.ip}]}
        lab.client.create({"apiVersion": "v1", "kind": "Node", "metadata": metadata, "status": status})


def create(lab: ControllerLab, shape: Shape, *kinds: str) -> None:
    """Create the generated objects of these kinds. These nodes have no kubelet to write the status of pods."""
    for item in objects.cluster_objects(shape):
        if item["kind"] in kinds:
            created = lab.client.create(as_manifest(item))
            if item["kind"] == "Pod":
                status = {key: item["status"][key] for key in ("phase", "podIP", "podIPs", "conditions")}
                lab.client.patch(created, {"status": status}, "status")
    lab.settle(QUIET_AFTER_RETRY)


def comparable_rows(ovn: EmptyOvn) -> list[FlatRow]:
    rows = flat_rows(ovn.northbound_rows(), ovn.northbound_schema())
    return json.loads(ROUTER_MAC.sub('"mac": ""', json.dumps(rows)))


def generated_rows(shape: Shape, initial: Tables) -> list[FlatRow]:
    """Return the rows of a database that had the initial rows, and got the generated ones."""
    default = next(row for row in initial["Logical_Switch"].values() if row["name"] == "ovn-default")
    rows = NorthboundRows()
    rows.add_cluster(shape, [subnet("ovn-default")], default["load_balancer"])
    rows.add_policy(shape.late_policy)
    inserts = [
        {"op": "insert", "table": table, "uuid": uuid, "row": row}
        for table, by_uuid in initial.items()
        for uuid, row in by_uuid.items()
    ]
    with DatabasesOnly() as ovn:
        ovn.transact([{"op": "delete", "table": "NB_Global", "where": []}, *inserts, *rows.operations()])
        return comparable_rows(ovn)


@pytest.fixture(scope="module", params=[Shape, ManyRules])
def controller(request: pytest.FixtureRequest) -> Iterator[Controller]:
    """Yield the real controller with the generated objects, and its rows from before it got them."""
    shape = request.param(100)
    with ControllerLab(base=None, datapath=False) as lab:
        lab.create([UNUSED_POLICY])
        lab.restart_controller()
        initial = lab.cluster.northbound_rows()
        create_nodes(lab, shape)
        create(lab, shape, "Namespace", "Subnet")
        create(lab, shape, "Pod", "Service", "NetworkPolicy", "AdminNetworkPolicy")
        lab.restart_controller()
        yield lab, shape, initial


def test_rows_are_those_of_the_real_controller(controller: Controller) -> None:
    lab, shape, initial = controller
    real, generated = comparable_rows(lab.cluster), generated_rows(shape, initial)
    differences = [f"missing {row}" for row in rows_only_in(real, generated)]
    differences += [f"extra {row}" for row in rows_only_in(generated, real)]
    assert not differences, "\n".join(differences)


def test_annotations_are_those_of_the_real_controller(controller: Controller) -> None:
    lab, shape, _ = controller
    for item in objects.cluster_objects(shape):
        if item["kind"] in ("Namespace", "Pod", "Service"):
            real = lab.objects.get(object_key(item))
            assert at(real, "metadata.annotations") == item["metadata"]["annotations"], object_key(item)
