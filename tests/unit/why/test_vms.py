"""What the guest of a VM is offered, and which NIC the commands use."""

from collections.abc import Iterable, Iterator
from typing import Any

import pytest

from ko_tui.backend.access.snapshot.source import demo_path
from ko_tui.backend.commands.pods.query import Pods
from ko_tui.backend.commands.status.query import Status
from ko_tui.backend.commands.whois.query import Whois
from ko_tui.backend.commands.why.connection_faults import NoWayOut
from ko_tui.backend.commands.why.query import Why
from ko_tui.backend.commands.why.vm import vm_steps
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.names.lookup import find_source, find_subject
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.model.severity import PASSED, Severity
from ko_tui.backend.network.ports import guest_problems as problems
from ko_tui.backend.paths.connection.summary import ConnectionSummary
from tests.support.changed_rows import ChangedCluster
from tests.support.examples.objects import set_flag
from tests.support.examples.ports import NODE, OTHER
from tests.support.examples.vms import (
    AGENT,
    ATTACHED,
    BRIDGE,
    OTHER_MAC,
    PLAIN,
    SECOND_NIC,
    TAP,
    WITH_DHCP,
    add_target,
    make_vm,
    netplan,
    offer,
    stop,
)
from tests.unit.network.questions import checked, nic_of, problem_types, traced

MASQUERADE: dict[str, Any] = {"masquerade": {}}
TWO_ADDRESSES = AGENT | {"ipAddresses": ["10.16.0.13", "10.16.0.99"]}
STATIC = netplan("addresses: [10.16.0.13/16], gateway4: 10.16.0.1")
VERSION_1 = (
    "{version: 1, config: [{type: physical, name: eth0, subnets: [{type: static, address: 10.16.0.99/16}]}]}"
)


@pytest.fixture(scope="module")
def demo() -> ChangedCluster:
    return ChangedCluster(str(demo_path()))


@pytest.fixture
def cluster(demo: ChangedCluster) -> Iterator[ChangedCluster]:
    yield demo
    demo.undo()


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("interface", "fields", "expected"),
    [
        (BRIDGE, {}, []),
        (BRIDGE, {"status": TWO_ADDRESSES}, []),
        (BRIDGE, {"status": TWO_ADDRESSES, "networkDataSecretRef": {}}, [problems.ExtraAddress]),
        (MASQUERADE, {"status": {"mac": OTHER_MAC}}, []),
        (MASQUERADE, {"networkData": STATIC}, [problems.UntranslatedAddress]),
        ({"binding": {"name": "passt"}}, {}, []),
        (TAP, {"networkData": STATIC}, []),
        (TAP, {"networkData": STATIC.replace("0.1}", "9.9}")}, [problems.WrongRouter]),
        (TAP, {"networkData": VERSION_1}, [problems.OtherAddress]),
        (TAP, {"networkData": netplan("dhcp4: true")}, [problems.NoAddress]),
        (TAP, {"status": AGENT | {"ipAddress": "10.16.0.13"}}, []),
        (TAP, {"status": AGENT | {"ipAddress": "10.16.0.99"}}, [problems.OtherAddress]),
        (TAP, {"status": AGENT | {"ipAddress": "169.254.3.4"}}, [problems.NoAddress]),
    ],
)
def test_problems(
    cluster: ChangedCluster, interface: dict[str, Any], fields: dict[str, Any], expected: list[type]
) -> None:
    make_vm(cluster, PLAIN, interface, **fields)
    assert problem_types(cluster) == expected


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    "data", [{"networkDataSecretRef": {}}, {"networkData": "?"}, {"networkDataBase64": "?"}]
)
def test_unread_network_data_raises_no_alarm(cluster: ChangedCluster, data: dict[str, Any]) -> None:
    make_vm(cluster, PLAIN, TAP, **data)
    assert [problem.severity for problem in checked(cluster).problems] == ["info"]


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("fields", "key"),
    [
        ({"interface": {"binding": {"name": "own"}}}, "vm.binding"),
        ({"network": "net1"}, "vm.not_plugged"),
        ({"network": "vlan7"}, "vm.other_network"),
        ({}, "vm.not_confirmed"),
        ({"status": {"ipAddress": "10.16.0.13"}}, "vm.not_confirmed"),
        ({"status": AGENT}, "vm.no_lease"),
        ({"interface": {"state": "absent"}}, "vm.unread"),
    ],
)
def test_guest_does_not_pass(cluster: ChangedCluster, fields: dict[str, Any], key: str) -> None:
    make_vm(cluster, **fields)
    report = vm_steps(cluster.session, nic_of(cluster).endpoint, [])
    assert [check.key for check in report.checks if check.severity in ("warning", "unknown")] == [key]


def test_guest_uses_its_only_nic(cluster: ChangedCluster) -> None:
    make_vm(cluster, ATTACHED, network="net1")
    route = {"net1.default.ovn.kubernetes.io/default_route": "true"}
    cluster.patch_object("Pod", ATTACHED, metadata={"annotations": route})
    nic = find_source(cluster.session, f"vm/{ATTACHED}", "default")
    launcher = find_source(cluster.session, f"{ATTACHED}@ovn", "default")
    assert (nic.key, nic.attached, launcher.key) == (SECOND_NIC, (), ATTACHED)
    assert not checked(cluster, nic_of(cluster, SECOND_NIC)).problems
    assert traced(cluster, f"default/server {launcher.ips[0]} icmp")[1] == "launcher_only"
    assert traced(cluster, f"default/server {nic.ips[0]} icmp")[0] == "passes"


def test_guest_uses_the_offered_resolver(cluster: ChangedCluster) -> None:
    offer(cluster, dns_server="{192.0.2.53,192.0.2.54}")
    assert find_subject(cluster.session, f"vm/{WITH_DHCP}", "default").resolver == "192.0.2.53"


def test_stopped_vm_keeps_its_address_and_port(cluster: ChangedCluster) -> None:
    stop(cluster)
    why = Why(f"vm/{PLAIN}").run(cluster.session)
    assert [check.key for check in why.checks] == ["vm.kept_address", "vm.kept_port", "vm.stopped"]
    for text in ("10.16.0.13", f"vm/{PLAIN}"):
        owners = Whois(text).run(cluster.session).owners
        assert [(owner.role, owner.name) for owner in owners] == [("kept", PLAIN)]


def test_multus_default_network_has_the_default_route(cluster: ChangedCluster) -> None:
    def replace_pod_network(pod: dict[str, Any]) -> None:
        own = {key: value for key, value in pod["metadata"]["annotations"].items() if key.startswith("net1.")}
        pod["metadata"]["annotations"] = own | {"v1.multus-cni.io/default-network": "default/net1"}

    make_vm(cluster, ATTACHED, network="net1")
    cluster.edit_object("Pod", ATTACHED, replace_pod_network)
    cluster.edit_object(
        "VirtualMachine", ATTACHED, lambda vm: vm["spec"]["networks"][0]["multus"].update(default=True)
    )
    why = Why(f"vm/{ATTACHED}").run(cluster.session)
    assert [bool(check.facts["router"]) for check in why.checks if check.key == "vm.settings"] == [True]
    assert doubts_and_faults(why.checks) == ["vm.not_confirmed"]


def findings(cluster: ChangedCluster, pod: str = PLAIN) -> dict[str, Finding]:
    report = vm_steps(cluster.session, nic_of(cluster, pod).endpoint, [])
    return {check.key: check for check in report.checks if check.severity not in PASSED}


@pytest.mark.parametrize(("hosts", "key"), [(NODE, "port.target_not_requested"), ("", "vm.unpinned")])
def test_stuck_migration(cluster: ChangedCluster, hosts: str, key: str) -> None:
    add_target(cluster, hosts)
    assert {key, "vm.other_pod"} <= findings(cluster).keys()


def test_pending_target_counts_as_a_migration(cluster: ChangedCluster) -> None:
    add_target(cluster, f"{NODE},{OTHER}")
    assert [problem.severity for problem in checked(cluster).problems] == ["info"]


def test_definition_differs(cluster: ChangedCluster) -> None:
    make_vm(cluster, status=AGENT)
    template = {"metadata": {"annotations": {"ovn.kubernetes.io/security_groups": "web"}}}
    metadata = {"namespace": "default", "name": "web-1"}
    cluster.add_object("VmDefinition", {"metadata": metadata, "spec": {"template": template}})
    found = findings(cluster)
    assert "vm.no_lease" in found
    assert "vm.not_applied" in found


def test_missing_options_are_named(cluster: ChangedCluster) -> None:
    offer(cluster, server_id="", lease_time="")
    (problem,) = checked(cluster, nic_of(cluster, WITH_DHCP)).problems
    assert problem.facts()["actual"] == "lease_time, server_id"


def test_connections_use_only_the_offered_family(cluster: ChangedCluster) -> None:
    make_vm(cluster)
    why = Why(f"vm/{PLAIN}").run(cluster.session)
    assert doubts_and_faults(why.checks) == ["vm.not_confirmed"]
    assert not any("::" in check.evidence for check in why.checks if check.key == "pod.traced")


def test_paused_after_a_failed_migration(cluster: ChangedCluster) -> None:
    make_vm(cluster)
    status = {"conditions": [{"type": "Paused", "status": "True"}], "migrationState": {"failed": True}}
    cluster.patch_object("VirtualMachine", PLAIN, status=status)
    assert {"vm.not_running", "vm.migration_failed"} <= findings(cluster).keys()


def test_several_default_routes(cluster: ChangedCluster) -> None:
    def add_nic(vm: dict[str, Any]) -> None:
        vm["spec"]["domain"]["devices"]["interfaces"].append({"name": "nic2", **MASQUERADE})
        vm["spec"]["networks"].append({"name": "nic2", "pod": {}})

    make_vm(cluster, ATTACHED, network="net1")
    cluster.edit_object("VirtualMachine", ATTACHED, add_nic)
    route = {"net1.default.ovn.kubernetes.io/default_route": "true"}
    cluster.patch_object("Pod", ATTACHED, metadata={"annotations": route})
    assert "vm.default_routes" in findings(cluster, ATTACHED)


def test_leftovers_of_a_removed_nic(cluster: ChangedCluster) -> None:
    make_vm(cluster)
    port = "web-1.default.old.default.ovn"
    cluster.insert_south("Port_Binding", logical_port=port)
    cluster.insert_south("Port_Binding", logical_port="shared", type="virtual")
    cluster.patch_object("Pod", PLAIN, metadata={"annotations": {"ovn.kubernetes.io/aaps": "shared"}})
    owner = {"namespace": "default", "podName": "web-1", "podType": "VirtualMachine"}
    cluster.add_object("IP", {"metadata": {"name": port}, "spec": owner})
    rule = {"metadata": {"name": "old"}, "spec": {"ipName": port}, "status": {"v4Ip": "10.9.0.2"}}
    cluster.add_object("OvnFip", rule)
    assert {"vm.unused_port", "vm.stale_nat", "vm.vip"} <= findings(cluster).keys()


def test_possible_vip_of_a_guest_raises_no_alarm(cluster: ChangedCluster) -> None:
    make_vm(cluster, PLAIN, BRIDGE, status=TWO_ADDRESSES, networkDataSecretRef={})
    assert [problem.severity for problem in checked(cluster).problems] == ["info"]


@pytest.mark.parametrize("value", ["true", "false"])
def test_migration_flag_is_advised_only_if_off(cluster: ChangedCluster, value: str) -> None:
    add_target(cluster, NODE)
    set_flag(cluster, f"--enable-live-migration-optimize={value}")
    advice = findings(cluster)["port.target_not_requested"].next_step
    assert ("--enable-live-migration-optimize" in advice) == (value == "false")


def test_ipv6_fault_of_a_dual_stack_guest_is_a_problem(cluster: ChangedCluster) -> None:
    make_vm(cluster, networkData=netplan("dhcp4: true, addresses: ['fd00:10:16::99/112']"))
    assert problem_types(cluster) == [problems.OtherAddress]


def test_stopped_vm_is_not_reported(cluster: ChangedCluster) -> None:
    stop(cluster)
    assert not any(each.key.startswith(("vm.", "ip.")) for each in Status().run(cluster.session).findings)


def test_row_shows_that_the_guest_is_not_read(cluster: ChangedCluster) -> None:
    make_vm(cluster)
    (row,) = Pods(f"~^{PLAIN}$").run(cluster.session).pods
    assert row.check == "network.guest_skipped"


@pytest.mark.parametrize("source", [{}, AGENT])
def test_only_the_agent_confirms_an_offer(cluster: ChangedCluster, source: dict[str, Any]) -> None:
    make_vm(cluster, status=source | {"ipAddress": "10.16.0.13"})
    title = vm_steps(cluster.session, nic_of(cluster).endpoint, []).title
    assert title.endswith("is set up for IPv4." if source else "The guest was not read.")


def test_certain_loss_decides_the_headline(cluster: ChangedCluster) -> None:
    make_vm(cluster, PLAIN, TAP)
    loss = Finding.of(NoWayOut(ConnectionSummary(Outcome.FAILS), "203.0.113.1", Severity.WARNING))
    assert vm_steps(cluster.session, nic_of(cluster).endpoint, [loss]).title == ""  # that of the pod stands


def doubts_and_faults(checks: Iterable[Finding]) -> list[str]:
    return [check.key for check in checks if check.severity not in (*PASSED, Severity.INFO)]
