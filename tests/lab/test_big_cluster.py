"""The large cluster of ``make bench``: its rows against the real controller's, and what ko-tui finds in it."""

from __future__ import annotations

import json
import re
import subprocess
import sys
from collections import Counter
from collections.abc import Iterator

import pytest

from tests.support.lab.api.store import Object, at
from tests.support.lab.big import objects
from tests.support.lab.big.lab import BigLab
from tests.support.lab.big.many_rules import ManyRules
from tests.support.lab.big.rows import NorthboundRows
from tests.support.lab.big.shape import REPLICAS, Shape
from tests.support.lab.kube_ovn.lab import QUIET_AFTER_RETRY, ControllerLab
from tests.support.lab.kube_ovn.ovn import DatabasesOnly, EmptyOvn
from tests.support.lab.kube_ovn.programs import has_controller
from tests.support.lab.topology import subnet
from tests.support.recordings import FlatRow, Tables, flat_rows, object_key, rows_only_in

pytestmark = pytest.mark.lab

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
    if not has_controller():
        pytest.skip("KUBE_OVN_CONTROLLER is not set")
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


def test_cluster_is_healthy_and_its_policies_apply() -> None:
    with BigLab(100) as lab:

        def ko_tui(*words: str) -> subprocess.CompletedProcess[str]:
            command = [sys.executable, "-m", "ko_tui", *words]
            return subprocess.run(command, env=lab.environment(), capture_output=True, text=True)

        policy = lab.shape.late_policy
        assert policy.peer is not None
        destination = (policy.app.pods[0].key, "tcp", "8080")
        findings = json.loads(ko_tui("status", "--json").stdout)["findings"]
        # A source route of the lab misroutes this pod.
        assert [(f["key"], f["object"]) for f in findings] == [("unreachable.dns", "default/web-0")]
        for words, exit_code in (
            (("why", "default/client"), 3),  # no pinger shows its name server
            (("trace", policy.peer.pods[0].key, *destination, "--ovn-only"), 0),
            (("trace", "default/client", *destination), 1),
        ):
            done = ko_tui(*words)
            assert done.returncode == exit_code, done.stdout + done.stderr
        # An added pod has no network namespace to look into.
        steps = json.loads(ko_tui("why", policy.peer.pods[0].key, "--json").stdout)["checks"]
        assert [step["severity"] for step in steps if step["key"] == "pod.inside"] == ["unknown"]

        # A load balancer that lacks an endpoint, and a route that discards the replies to one pod.
        app = policy.namespace.apps[5]
        backends = ",".join(f"{pod.ip}:8080" for pod in app.pods[1:])
        lab.cluster.nbctl(
            "--may-exist", "lb-add", "cluster-tcp-loadbalancer", f"{app.cluster_ip}:80", backends
        )
        lab.cluster.nbctl("--wait=sb", "lr-route-add", "ovn-cluster", "10.16.0.11/32", "discard")
        service = (f"svc/{policy.namespace.name}/{app.name}", "tcp", "80")
        assert f"lacks {app.pods[0].ip}:8080" in " ".join(
            ko_tui("trace", "default/client", *service).stdout.split()
        )
        lost = ko_tui("trace", "default/server", *service, "--json").stdout
        assert json.loads(lost)["verdict"] == "stops" and "10.16.0.11/32 on ovn-cluster" in lost


def test_many_rules_has_its_proportions_and_splits_workloads() -> None:
    shape = ManyRules(5000)
    policies = [policy.spec for namespace in shape.namespaces for policy in namespace.policies]
    policies += shape.extra_policies
    selected = {(policy.direction, policy.namespace, policy.subject.pod_labels["app"]) for policy in policies}
    assert Counter(direction for direction, _, _ in selected) == {"ingress": 500, "egress": 250}
    assert len({pod.subnet for pod in shape.pods}) == len(shape.subnet_acls) == 100
    assert len({ip for pod in shape.pods for ip in pod.ips}) == 10_000
    for policy in shape.admin_policies:
        replicas = Counter((pod.namespace, pod.name.partition("-")[0]) for pod in policy.subject.pods)
        assert len({namespace for namespace, _ in replicas}) > 1 and min(replicas.values()) < REPLICAS


@pytest.mark.long
def test_many_rules_is_healthy() -> None:
    with BigLab(200, many_rules=True) as lab:
        command = [sys.executable, "-m", "ko_tui", "status", "--json"]
        status = json.loads(subprocess.run(command, env=lab.environment(), capture_output=True).stdout)
    assert [(f["key"], f["object"]) for f in status["findings"]] == [("unreachable.dns", "default/web-0")]
