"""Pods with the same symptom and different causes, on saved clusters of the real kube-ovn-controller."""

from base64 import b64encode
from collections.abc import Iterator
from contextlib import closing
from typing import Any

import pytest

from ko_tui.backend.access.cluster.question import question
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.commands.snapshot.save import without_secrets
from ko_tui.backend.commands.status.query import Status
from ko_tui.backend.commands.why.query import Why
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.network.subnets.counters import SubnetFull
from ko_tui.backend.network.subnets.refusals import pools
from ko_tui.backend.network.subnets.refusals.check import RefusedByIpam, find_refusal
from ko_tui.backend.network.subnets.refusals.plugin import SetupFailed
from ko_tui.backend.network.subnets.refusals.subject import NO_ADDRESS, PendingPod
from ko_tui.backend.paths.connection import round_trip
from ko_tui.errors import ClusterError
from tests.support.causes.pods import ovn
from tests.support.changed_rows import ChangedCluster
from tests.support.examples.refusals import add_event, fail_sandbox
from tests.support.folders import FIXTURES
from tests.support.problem_examples import ESTABLISHED, patched
from tests.support.saved import MODEL_FILE

STUCK = "shop/stuck-a"
NO_PING_REPLY = "configure nic failed no packets received from gateway {}"
NO_ARP_REPLY = "configure nic failed network 10.30.0.2/24 with gateway {} is not ready for interface net1"
UNBOUND = ("Namespace", "pooled", {"metadata": {"annotations": ovn(ip_pool="")}})
IN_BLUE = ("IPPool", "red-pool", {"spec": {"subnet": "blue"}})
FULL = ("Subnet", "blue", {"status": {"v4availableIPs": 0, "v4usingIPs": 1}})


def _opened(name: str) -> Iterator[ChangedCluster]:
    cluster = ChangedCluster(str(FIXTURES / "saved" / name))
    with closing(cluster.session):
        yield cluster


@pytest.fixture
def pooled() -> Iterator[ChangedCluster]:
    yield from _opened("peering-with-default-vpc.kosnap")


@pytest.fixture
def fenced() -> Iterator[ChangedCluster]:
    yield from _opened("subnet-name-with-digit.kosnap")


@pytest.fixture
def model() -> Iterator[ChangedCluster]:
    yield from _opened(MODEL_FILE)


def findings(cluster: ChangedCluster, pod: str) -> dict[str, Finding]:
    return {finding.key: finding for finding in reversed(Why(pod).run(cluster.session).findings)}


@pytest.mark.parametrize(
    ("changes", "cause"),
    [
        ([], pools.NoPoolInSubnet),
        (
            [("Pod", "pooled/app", {"metadata": {"annotations": ovn(ip_address="10.9.9.9")}})],
            pools.NoPoolInSubnet,
        ),
        (
            [IN_BLUE, ("IPPool", "red-pool", {"status": {"v4AvailableIPs": 0, "v4UsingIPs": 2}})],
            pools.FullPool,
        ),
        (
            [IN_BLUE, ("Subnet", "blue", {"spec": {"cidrBlock": "10.9.0.0/24,fd09::/64"}})],
            pools.PoolLacksFamily,
        ),
        ([UNBOUND, FULL], SubnetFull),
        ([UNBOUND], RefusedByIpam),
    ],
)
def test_no_available_address(pooled: ChangedCluster, changes: list[Any], cause: type) -> None:
    for kind, key, parts in changes:
        pooled.patch_object(kind, key, **parts)
    with question():
        state = Model(pooled.session)
        pod = state.object(Pod, "pooled/app")
        assert pod is not None
        assert type(find_refusal(state, PendingPod.of(pod), pod, NO_ADDRESS)) is cause


def test_a_full_subnet_shows_who_has_its_addresses(pooled: ChangedCluster) -> None:
    for kind, key, parts in (UNBOUND, FULL):
        pooled.patch_object(kind, key, **parts)
    spec = {"subnet": "blue", "namespace": "pooled", "podName": "gone", "ipAddress": "10.9.0.2"}
    pooled.add_object("IP", {"metadata": {"name": "gone.pooled"}, "spec": spec})
    assert findings(pooled, "pooled/app")["subnet.holders"].facts["counts"] == [
        ["IP objects without a pod", 1]
    ]


def test_an_acl_that_drops_the_gateway_check_is_named_without_an_interface(fenced: ChangedCluster) -> None:
    fail_sandbox(fenced, STUCK, NO_PING_REPLY.format("10.30.0.1"))
    fenced.set_south("Port_Binding", "logical_port=stuck-a.shop.fenced.shop.ovn", chassis=["set", []])
    in_status = {finding.key: finding for finding in Status().run(fenced.session).findings}
    for found in (in_status, findings(fenced, STUCK)):
        cause = found[SetupFailed.key].cause
        assert cause and (cause.kind, cause.name) == ("Subnet", "fenced")
    assert in_status["port.unbound"].facts["caused_by"] == SetupFailed.key


@pytest.mark.parametrize(
    "error", [NO_ARP_REPLY.format("10.30.0.1"), NO_PING_REPLY.format("10.16.0.1"), "failed to open netns"]
)
def test_that_acl_is_not_blamed_for_another_error(fenced: ChangedCluster, error: str) -> None:
    fail_sandbox(fenced, STUCK, error)
    assert findings(fenced, STUCK)[SetupFailed.key].cause is None


def test_a_gateway_that_the_router_does_not_have(fenced: ChangedCluster) -> None:
    fail_sandbox(fenced, STUCK, NO_ARP_REPLY.format("10.16.0.254"))
    fenced.patch_object("Pod", STUCK, metadata={"annotations": ovn(gateway="10.16.0.254")})
    assert "ovn-cluster-ovn-default" in findings(fenced, STUCK)[SetupFailed.key].evidence


def test_a_physical_gateway_is_followed_to_its_vlan(model: ChangedCluster) -> None:
    fail_sandbox(model, "default/underlay", NO_ARP_REPLY.format("192.168.100.1"))
    assert "tag 100" in findings(model, "default/underlay")[SetupFailed.key].evidence


def test_an_error_is_over_once_images_are_pulled(fenced: ChangedCluster) -> None:
    add_event(fenced, STUCK, type="Normal", reason="Pulling")
    assert findings(fenced, STUCK).keys().isdisjoint((SetupFailed.key, "pod.started"))


def test_records_that_disagree_are_side_by_side(model: ChangedCluster) -> None:
    model.patch_object("IP", "server.default", spec={"ipAddress": "10.16.0.77,FD00:10:16:0::B"})
    facts = findings(model, "default/server")["pod.records"].facts
    assert facts["columns"] == ("IPv4",)
    assert dict(facts["records"]) == {
        **dict.fromkeys(("Pod status", "Annotations", "Port binding", "Interface"), "10.16.0.11"),
        "IP object": "10.16.0.77",
    }


@pytest.mark.parametrize(("provider", "is_reported"), [("net1.default", True), ("other.default.ovn", False)])
def test_a_nic_in_the_default_subnet(model: ChangedCluster, provider: str, is_reported: bool) -> None:
    model.patch_object("Subnet", "attach-net", spec={"provider": provider})
    annotations = {"net1.default.ovn.kubernetes.io/logical_switch": "ovn-default"}
    model.patch_object("Pod", "default/multi", metadata={"annotations": annotations})
    assert any(item.key == "pod.provider" for item in Status().run(model.session).findings) == is_reported


def test_a_pod_without_its_way_out_does_not_pass(fenced: ChangedCluster) -> None:
    assert findings(fenced, "shop/saver")["connection.outside"].severity == "warning"


def test_a_default_network_of_multus_is_the_way_to_dns(model: ChangedCluster) -> None:
    def replace_first_nic(pod: dict[str, Any]) -> None:
        kept = {
            key: value for key, value in pod["metadata"]["annotations"].items() if key.startswith("net1.")
        }
        pod["metadata"]["annotations"] = kept | {"v1.multus-cni.io/default-network": "default/net1"}
        pod["status"] |= {"podIP": "10.20.0.5", "podIPs": [{"ip": "10.20.0.5"}]}

    model.edit_object("Pod", "default/multi", replace_first_nic)
    model.patch_object("Pod", "default/multi", spec={"dnsPolicy": "ClusterFirst"})
    checks = Why("default/multi").run(model.session).checks
    assert "pod.outside" not in {check.key for check in checks}
    assert any(check.facts.get("target") == "dns" or check.key == "connection.dns" for check in checks)


def _request(cluster: ChangedCluster, error: str, *earlier: str, **annotations: str) -> Finding:
    """Return why pooled/app does not start, if it has other annotations and the controller logs other errors."""
    cluster.patch_object(*UNBOUND[:2], **UNBOUND[2])
    cluster.patch_object("Pod", "pooled/app", metadata={"annotations": ovn(**annotations)})
    messages = (*earlier, f"error syncing 'pooled/app': {error}, requeuing")
    log = "".join(f"2099-01-01T00:00:00Z E0101 00:00:00.0 7 pod.go:1] {text}\n" for text in messages)
    cluster.set_log(cluster.session.app_pods("kube-ovn-controller")[0].name, log)
    return Why("pooled/app").run(cluster.session).findings[0]


@pytest.mark.parametrize(("logged", "is_quoted"), [("10.16.0.101", True), ("10.16.0.10", False)])
def test_the_error_about_its_own_address_names_the_holder(
    pooled: ChangedCluster, logged: str, is_quoted: bool
) -> None:
    line = f"ip {logged} has been allocated to [shop/old-0]"
    cause = _request(pooled, "AddressConflict", line, logical_switch="ovn-default", ip_address="10.16.0.101")
    assert (line in cause.evidence) is is_quoted


def test_a_subnet_without_a_status_is_the_cause(pooled: ChangedCluster) -> None:
    pooled.add_object("Subnet", {"metadata": {"name": "new"}, "spec": {"cidrBlock": "10.9.0.0/24"}})
    cause = _request(pooled, "AddressOutOfRange", logical_switch="new", ip_address="10.9.0.5")
    assert (cause.key, cause.facts["subnet"]) == ("pod.parent", "new")


def test_a_leftover_in_a_list_of_addresses_is_the_cause(pooled: ChangedCluster) -> None:
    spec = {"subnet": "ovn-default", "namespace": "pooled", "podName": "gone", "ipAddress": "10.16.0.101"}
    pooled.add_object("IP", {"metadata": {"name": "gone.pooled"}, "spec": spec})
    cause = _request(pooled, NO_ADDRESS, logical_switch="ovn-default", ip_pool="10.99.0.1,10.16.0.101")
    assert cause.facts["ip"] == "gone.pooled"


def test_the_port_of_a_deleted_pod_has_the_same_address(model: ChangedCluster) -> None:
    model.set("Logical_Switch_Port", "client.default", addresses="02:00:00:00:00:01 10.16.0.11")
    model.set_south("Port_Binding", "logical_port=client.default", mac="02:00:00:00:00:01 10.16.0.11")
    model.delete_object("Pod", "default/client")
    fail_sandbox(model, "default/server", NO_ARP_REPLY.format("10.16.0.1"))
    found = findings(model, "default/server")
    assert found["port.shared_address"].facts["pod"] == "default/client"
    assert "default/client" in found[SetupFailed.key].evidence


def test_a_subnet_that_only_counts_as_full(pooled: ChangedCluster) -> None:
    for kind, key, parts in (UNBOUND, FULL):
        patched(kind, key, **parts)(pooled)
    assert Why("pooled/app").run(pooled.session).findings[0].key == "subnet.counter"


def test_a_vip_has_the_address_of_a_running_pod(model: ChangedCluster) -> None:
    vip = {"spec": {"subnet": "ovn-default"}, "status": {"v4ip": "10.16.0.11"}}
    model.add_object("Vip", {"metadata": {"name": "twin", **ESTABLISHED}, **vip})
    patched("IP", "server.default")(model)
    assert "address.duplicate" in findings(model, "default/server")


def test_a_second_name_server_makes_the_loss_partial(model: ChangedCluster) -> None:
    without_endpoints = "10.96.0.102"
    spec = {"dnsPolicy": "None", "dnsConfig": {"nameservers": [without_endpoints, "10.96.0.10"]}}
    model.patch_object("Pod", "default/server", spec=spec)
    assert findings(model, "default/server")["connection.dns"].severity == "warning"


def test_a_snapshot_has_no_credentials_of_a_vm() -> None:
    data = "tunnels: {wg0: {key: hunter2}}"
    volumes = [
        {"networkData": data},
        {"networkDataBase64": b64encode(data.encode()).decode()},
        {"networkData": "version: 2"},
    ]
    spec = without_secrets(KubeObject(spec={"dataVolumeTemplates": ["hunter2"], "volumes": volumes})).spec
    assert spec == {"volumes": [{"networkData": "omitted"}, {"networkDataBase64": "omitted"}, volumes[2]]}


def test_a_way_out_that_cannot_be_read_does_not_pass(
    model: ChangedCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    plan_between = round_trip.plan_between

    def fail_outside(cluster: Any, request: Any, *ends: Any) -> Any:
        if request.dst_port == 443:
            raise ClusterError("HTTP 500")
        return plan_between(cluster, request, *ends)

    assert Why("default/server").run(model.session).ok
    monkeypatch.setattr(round_trip, "plan_between", fail_outside)
    assert Why("default/server").run(model.session).ok is None
