"""References, deletions, addresses and events, on the states that the real controller left."""

from collections.abc import Iterable
from copy import deepcopy
from datetime import datetime
from itertools import filterfalse
from typing import Any

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.kinds.registry import KINDS, KUBE_OVN_KINDS
from ko_tui.backend.access.source import Cancel, ForbiddenError, Listing, Resource
from ko_tui.backend.model.budget import Budget
from ko_tui.backend.model.finding import is_consequence
from ko_tui.backend.model.model import Model
from ko_tui.backend.network.objects.events import WebhookDenial, WebhookDown
from ko_tui.backend.network.subnets.claims import SHARDS, odd_addresses
from ko_tui.backend.network.subnets.ip_objects import _unmatched
from tests.support.recorded_objects import (
    LATER,
    ObjectSource,
    check_objects,
    cluster_of,
    object_findings,
    stuck_objects,
)
from tests.support.recordings import RELEASES, Object, load_crds

JUST_BEFORE = "2098-12-31T23:59:30Z"
LONG_BEFORE = "2098-12-31T23:00:00Z"
PINNED_POD = "pod-fixed-in-excluded"  # shop/p1 has 10.70.0.200 in new-net


def summary(objects: Iterable[Object]) -> list[tuple[str, str]]:
    return [(finding.key, finding.facts["name"]) for finding in object_findings(objects)]


def edited(case: str, changes: dict[str, dict[str, Any] | None], *more: Object) -> list[Object]:
    """Return the objects after a case, with ``{"Kind/namespace/name": {"spec|field": value}}`` set, or deleted."""
    objects = dict(stuck_objects()[case].after.objects)
    for key, fields in changes.items():
        item = deepcopy(objects.pop(key))
        for path, value in (fields or {}).items():
            *parents, name = path.split("|")
            place = objects[key] = item
            for parent in parents:
                place = place.setdefault(parent, {})
            place[name] = value
    return [*objects.values(), *more]


@pytest.mark.parametrize(
    ("case", "key", "name", "facts"),
    [
        ("attachment-deleted", "object.reference", "shop/multi", {"refers_to": "shop/net1"}),
        ("vlan-without-provider", "object.reference", "vlan7", {"target": "ProviderNetwork"}),
        ("gateway-without-vpc", "object.reference", "gw1", {"target": "Vpc"}),
        ("peer-missing", "object.reference", "ten-c", {"field": "spec.vpcPeerings.remoteVpc"}),
        ("eip-without-gateway", "nat.not_ready", "e1", {"target": "VpcNatGateway"}),
        ("rule-without-eip", "nat.not_ready", "s1", {"target": "OvnEip", "refers_to": "gone"}),
        ("egress-gateway-without-subnet", "object.not_ready", "tenant-a/eg1", {"field": "externalSubnet"}),
        ("pool-without-subnet", "object.not_ready", "pool1", {"refers_to": "gone"}),
        ("vip-without-subnet", "object.not_ready", "v1", {"refers_to": "gone"}),
        ("vip-outside", "object.not_ready", "v1", {"kind": "Vip"}),
        ("excluded-later", "address.excluded", None, {"count": 2}),
        ("pod-has-gateway-address", "address.gateway", "p1.shop", {"owner": "shop/p1"}),
        ("subnet-narrowed", "address.outside", "p1.shop", {"address": "10.70.0.200"}),
        ("ip-deleted", "ip.unrecorded", "shop/p1", {"subnet": "new-net"}),
        ("subnet-held-by-vip", "object.deleting", "new-net", {"case": "used", "kind": "Subnet"}),
        ("subnet-held-by-finalizer", "object.deleting", "new-net", {"case": "foreign"}),
    ],
)
def test_a_broken_state_is_one_finding(case: str, key: str, name: str | None, facts: Object) -> None:
    (finding,) = filterfalse(is_consequence, object_findings(stuck_objects()[case].after.objects.values()))
    assert finding.key == key and name in (None, finding.facts["name"])
    assert {fact: finding.facts[fact] for fact in facts} == facts


@pytest.mark.parametrize("case", ["pod-takes-vip", PINNED_POD, "ip-reserved"])
def test_an_intended_state_is_no_finding(case: str) -> None:
    assert not object_findings(stuck_objects()[case].after.objects.values())


def test_every_field_of_a_reference_is_in_the_crds() -> None:
    schemas = {
        crd["spec"]["names"]["kind"]: crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]
        for crd in load_crds(RELEASES[-1])
    }
    for kind in KUBE_OVN_KINDS:
        references = KINDS[kind].references
        for reference in (reference for reference in references if not reference.is_annotation):
            schema = schemas[kind]
            for name in ("spec", *reference.field.split(".")):
                schema = schema.get("items", schema)["properties"][name]
            assert schema.get("items", schema)["type"] == "string"


def test_a_subnet_whose_vpc_is_missing() -> None:
    (finding,) = object_findings(edited(PINNED_POD, {"Subnet//new-net": {"spec|vpc": "gone"}}))
    assert (finding.key, finding.object, finding.facts["target"]) == ("object.reference", "new-net", "Vpc")


def test_a_namespace_with_one_missing_subnet_of_two() -> None:
    names = {"metadata|annotations|ovn.kubernetes.io/logical_switch": "gone-net,ovn-default"}
    (finding,) = object_findings(edited(PINNED_POD, {"Namespace//shop": names}))
    assert (finding.key, finding.object, finding.facts["refers_to"]) == (
        "object.reference",
        "shop",
        "gone-net",
    )


@pytest.mark.parametrize(("since", "cases"), [(LONG_BEFORE, ["counter"]), (JUST_BEFORE, [])])
def test_a_subnet_that_only_its_counter_holds(since: str, cases: list[str]) -> None:
    changes = {"Vip//v1": None, "Subnet//new-net": {"metadata|deletionTimestamp": since}}
    assert [
        finding.facts["case"] for finding in object_findings(edited("subnet-held-by-vip", changes))
    ] == cases


@pytest.mark.parametrize(
    ("fields", "is_orphan"),
    [
        ({"spec|podType": ""}, True),
        ({"spec|podType": "StatefulSet", "spec|podName": "p1"}, True),
        ({"spec|podType": "StatefulSet", "spec|podName": "{set}-7", "metadata|name": "{set}-7.{ns}"}, False),
        ({"spec|podType": "VirtualMachine"}, True),
        ({"metadata|creationTimestamp": JUST_BEFORE}, False),
        ({"metadata|name": "u2o-interconnection.ovn-cluster.new-net"}, False),
    ],
)
def test_an_ip_object_without_its_pod(fields: dict[str, str], is_orphan: bool) -> None:
    (owner,) = (item["metadata"] for item in stuck_objects()[PINNED_POD].after.of_kind("StatefulSet"))
    values = {path: text.format(set=owner["name"], ns=owner["namespace"]) for path, text in fields.items()}
    if "{set}-7" in fields.values():
        values["spec|namespace"] = owner["namespace"]
    objects = edited(PINNED_POD, {"Pod/shop/p1": None, "IP//p1.shop": values})
    assert summary(objects) == [("ip.orphan", "p1.shop")] * is_orphan


def test_an_address_that_a_pod_has_is_never_offered_for_release() -> None:
    objects = edited(PINNED_POD, {"Pod/shop/p1": {"metadata|name": "launcher"}})
    assert summary(objects) == [("ip.unrecorded", "shop/launcher")]


@pytest.mark.parametrize(
    ("used", "free", "keys"),
    [(1, 9, []), (2, 9, ["subnet.counter"]), (1, 0, ["subnet.counter", "subnet.full"])],
)
def test_a_counter_that_is_too_high(used: int, free: int, keys: list[str]) -> None:
    """The only address of the subnet is an excluded one, which does not count."""
    counters = {"status|v4usingIPs": used, "status|v4availableIPs": free}
    assert [key for key, _ in summary(edited(PINNED_POD, {"Subnet//new-net": counters}))] == keys


def test_a_counter_that_was_just_written() -> None:
    writers = [{"manager": "kube-ovn-controller", "time": JUST_BEFORE, "subresource": "status"}]
    changes = {"status|v4usingIPs": 9, "metadata|managedFields": writers}
    assert not object_findings(edited(PINNED_POD, {"Subnet//new-net": changes}))


def test_a_condition_counts_for_every_kind() -> None:
    failed = [{"type": "Ready", "status": "False", "reason": "Failed", "lastTransitionTime": LONG_BEFORE}]
    assert summary(edited("pod-takes-vip", {"Vip//v1": {"status|conditions": failed}})) == [
        ("object.not_ready", "v1")
    ]


def warning(kind: str, name: str, uid: str = "", **fields: Any) -> Object:
    version = "v1" if kind == "Node" else "kubeovn.io/v1"
    return {
        "kind": "Event",
        "metadata": {"name": f"{name}.1", "namespace": "default"},
        "involvedObject": {"apiVersion": version, "kind": kind, "name": name, "uid": uid},
        "source": {"component": "kube-ovn-controller"},
        "type": "Warning",
        "reason": "Failed",
        "count": 9,
        "lastTimestamp": JUST_BEFORE,
        **fields,
    }


@pytest.mark.parametrize(
    ("event", "is_fault"),
    [
        (warning("Subnet", "new-net"), True),
        (warning("Subnet", "new-net", count=2), False),
        (warning("Subnet", "new-net", lastTimestamp=LONG_BEFORE), False),
        (warning("Subnet", "new-net", uid="of an earlier one"), False),
        (warning("Subnet", "gone"), False),
        (warning("Subnet", "join"), False),  # it has become ready since
        (warning("Vlan", "vlan100"), False),  # it was edited since
        (warning("Node", "kube-ovn-worker", uid="kube-ovn-worker"), True),
        (warning("Node", "kube-ovn-worker", source={"component": "kubelet"}), False),
        (warning("Node", "kube-ovn-worker", source={"component": "monitor"}, reason="ConntrackFull"), True),
    ],
)
def test_only_an_unresolved_warning_is_a_fault(event: Object, is_fault: bool) -> None:
    ready = {"type": "Ready", "status": "True", "lastTransitionTime": LATER}
    changes: dict[str, Any] = {
        "Subnet//join": {"status|conditions": [ready]},
        "Vlan//vlan100": {"metadata|managedFields": [{"manager": "kubectl", "time": LATER}]},
    }
    expected = [("object.event", event["involvedObject"]["name"])]
    assert summary(edited(PINNED_POD, changes, event)) == expected * is_fault


@pytest.mark.parametrize("is_refused", [True, False])
def test_nothing_is_missing_from_a_list_that_was_not_read(is_refused: bool) -> None:
    class Restricted(ObjectSource):
        def list(self, resource: Resource, **options: Any) -> Listing:
            if resource.plural not in ("pods", "vpcs"):
                return super().list(resource, **options)
            if is_refused:
                raise ForbiddenError("forbidden")
            return Listing([], complete=False, reason="page 1 failed")

    result = check_objects(Model(cluster_of(Restricted(edited("vlan-without-provider", {})))))
    assert [problem.subject.name for problem in result.problems] == ["vlan7"]
    assert {error.source for error in result.errors} >= {"Pod", "Vpc"}


class LiveCluster:
    """A live cluster whose clock the test moves. It changes to ``settled`` while a status waits."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch, objects: list[Object]) -> None:
        self.source = ObjectSource(objects)
        self.source.info = replace(self.source.info, kind="live")
        self.source.clock_ahead = datetime.fromisoformat(LATER).timestamp()
        self.settled = objects
        self.seconds = 0.0
        for module in (
            "access.cluster.cache",
            "model.facts.clock",
            "access.cluster.question",
            "model.checks",
            "model.model",
        ):
            monkeypatch.setattr(f"ko_tui.backend.{module}.now", lambda: self.seconds, raising=False)
        monkeypatch.setattr(Cancel, "wait", lambda *_: self.source.replace(self.settled))
        self.model = Model(cluster_of(self.source), budget=Budget())

    def keys_at(self, seconds: float) -> list[str]:
        self.seconds = seconds
        self.model.update()
        return [problem.key for problem in check_objects(self.model).problems]


@pytest.mark.parametrize(
    ("gone", "keys"),
    [((), ["ip.orphan"] * 2), (("IP//p1.shop",), ["ip.orphan"]), (("IP//p1.shop", "IP//a1.tenant-a"), [])],
)
def test_a_command_reads_twice(
    monkeypatch: pytest.MonkeyPatch, gone: tuple[str, ...], keys: list[str]
) -> None:
    pods = ("Pod/shop/p1", "Pod/tenant-a/a1")
    live = LiveCluster(monkeypatch, edited(PINNED_POD, dict.fromkeys(pods)))
    live.settled = edited(PINNED_POD, dict.fromkeys((*pods, *gone)))
    assert live.keys_at(0) == keys


def test_a_new_object_is_checked_once_it_is_a_minute_old(monkeypatch: pytest.MonkeyPatch) -> None:
    changes = {"Pod/shop/p1": None, "IP//p1.shop": {"metadata|creationTimestamp": JUST_BEFORE}}
    live = LiveCluster(monkeypatch, edited(PINNED_POD, changes))
    assert [live.keys_at(seconds) for seconds in (0, 20, 40)] == [[], [], ["ip.orphan"]]


def test_an_open_screen_reads_events_only_after_a_change(monkeypatch: pytest.MonkeyPatch) -> None:
    live = LiveCluster(monkeypatch, edited(PINNED_POD, {}))

    def lists_until(*times: int) -> int:
        for seconds in times:
            live.keys_at(seconds)
        return live.source.requests.count("events")

    assert lists_until(0, 100, 200) == 1
    live.source.replace(
        edited(PINNED_POD, {"Vlan//vlan100": {"metadata|managedFields": [{"time": "2099-01-01T00:03:25Z"}]}})
    )
    assert lists_until(210, 220) == 2
    assert lists_until(280, 350, 900) == 3


@pytest.mark.parametrize(("network", "is_missing"), [("net1", False), ("shop/net1", True), ("net2", True)])
def test_a_default_network_may_be_in_the_namespace_of_multus(network: str, is_missing: bool) -> None:
    annotations = {
        "metadata|annotations|k8s.v1.cni.cncf.io/networks": "",
        "metadata|annotations|v1.multus-cni.io/default-network": network,
    }
    attachment = {
        "apiVersion": "k8s.cni.cncf.io/v1",
        "kind": "NetworkAttachmentDefinition",
        "metadata": {"name": "net1", "namespace": "kube-system"},
    }
    findings = summary(edited("attachment-deleted", {"Pod/shop/multi": annotations}, attachment))
    assert (("object.reference", "shop/multi") in findings) == is_missing


@pytest.mark.parametrize(
    ("used", "free", "expected"),
    [
        ("10.70.0.2-10.70.0.199,10.70.0.201-10.70.0.254", "", [("warning", 252)]),
        ("10.70.0.2-10.70.0.21", "10.70.0.22-10.70.0.199", [("info", 20)]),
        ("10.70.0.2-10.70.0.3", "10.70.0.4-10.70.0.199", []),
        ("garbage-10.70.0.3", "", []),
    ],
)
def test_used_addresses_without_an_owner(used: str, free: str, expected: list[tuple[str, int]]) -> None:
    ranges = {"status|v4usingIPrange": used, "status|v4availableIPrange": free}
    findings = object_findings(edited(PINNED_POD, {"Subnet//new-net": ranges}))
    assert [(finding.severity, finding.facts["leaked"]) for finding in findings] == expected


def test_a_duplicate_names_the_excluded_addresses_in_use() -> None:
    twin = deepcopy(stuck_objects()[PINNED_POD].after.objects["IP//p1.shop"])
    twin["metadata"]["name"] = "vm.shop"
    twin["spec"] |= {"podName": "vm", "podType": "VirtualMachine"}
    assert ("address.overlap", "new-net") in summary(edited(PINNED_POD, {}, twin))
    without = edited(PINNED_POD, {"Subnet//new-net": {"spec|excludeIps": []}}, twin)
    assert "address.overlap" not in dict(summary(without))


@pytest.mark.parametrize(
    ("error", "last_seen", "cases"),
    [
        (
            'admission webhook "pod-ip-validating.kube-ovn.io" denied the request',
            JUST_BEFORE,
            [WebhookDenial],
        ),
        ('failed calling webhook "pod-ip-validating.kube-ovn.io": timeout', JUST_BEFORE, [WebhookDown]),
        ('admission webhook "pod-ip-validating.kube-ovn.io" denied the request', LONG_BEFORE, []),
        ('admission webhook "policy.example.com" denied the request', JUST_BEFORE, []),
    ],
)
def test_a_pod_that_the_webhook_refuses(error: str, last_seen: str, cases: list[type]) -> None:
    event = {
        "kind": "Event",
        "metadata": {"name": "vm1.1", "namespace": "shop"},
        "involvedObject": {"kind": "VirtualMachineInstance", "namespace": "shop", "name": "vm1"},
        "type": "Warning",
        "reason": "FailedCreate",
        "message": f"Error creating pod: {error}",
        "count": 5,
        "lastTimestamp": last_seen,
    }
    webhook = {"Pod/shop/p1": {"metadata|labels|app": "kube-ovn-webhook"}}
    result = check_objects(Model(cluster_of(ObjectSource(edited(PINNED_POD, dict(webhook), event)))))
    assert [(problem.subject.name, type(problem)) for problem in result.problems] == [
        ("shop/vm1", case) for case in cases
    ]


@pytest.mark.parametrize(("pod", "count"), [({"status|podIP": ""}, 0), (None, 1)])
def test_a_changed_pod_repeats_at_most_its_shard(pod: dict[str, Any] | None, count: int) -> None:
    source = ObjectSource(edited(PINNED_POD, {}))
    model = Model(cluster_of(source))
    check_objects(model)
    before = [(odd_addresses(model, shard), _unmatched(model, shard)) for shard in SHARDS]
    source.replace(edited(PINNED_POD, {"Pod/shop/p1": pod, "Subnet//new-net": {"status|v4availableIPs": 7}}))
    model.update()
    assert all(odd_addresses(model, shard) is before[shard][0] for shard in SHARDS)
    assert sum(_unmatched(model, shard) is not before[shard][1] for shard in SHARDS) == count
