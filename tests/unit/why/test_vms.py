"""What the guest of a VM is offered, and which NIC the commands use."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import pytest

from ko_tui.backend.access.snapshot.source import demo_path
from ko_tui.backend.commands.whois.query import Whois
from ko_tui.backend.commands.why.query import Why
from ko_tui.backend.commands.why.vm import with_guest
from ko_tui.backend.model.finding import Report
from ko_tui.backend.model.names.lookup import find_source, find_subject
from ko_tui.backend.network.ports import guest_problems as problems
from tests.support.changed_rows import ChangedCluster
from tests.support.examples.vms import (
    ATTACHED,
    BRIDGE,
    OTHER_MAC,
    PLAIN,
    SECOND_NIC,
    TAP,
    WITH_DHCP,
    make_vm,
    netplan,
    offer,
)
from tests.unit.network.questions import checked, nic_of, problem_types, traced

MASQUERADE: dict[str, Any] = {"masquerade": {}}
AGENT = {"infoSource": "domain, guest-agent"}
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


@pytest.mark.parametrize(
    ("interface", "fields", "expected"),
    [
        (BRIDGE, {}, []),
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


@pytest.mark.parametrize(
    "data", [{"networkDataSecretRef": {}}, {"networkData": "?"}, {"networkDataBase64": "?"}]
)
def test_unread_network_data_raises_no_alarm(cluster: ChangedCluster, data: dict[str, Any]) -> None:
    make_vm(cluster, PLAIN, TAP, **data)
    assert [problem.severity for problem in checked(cluster).problems] == ["info"]


@pytest.mark.parametrize(
    ("fields", "key"),
    [
        ({"interface": {"binding": {"name": "own"}}}, "vm.binding"),
        ({"network": "net1"}, "vm.not_plugged"),
        ({"network": "vlan7"}, "vm.other_network"),
        ({"status": AGENT}, "vm.no_lease"),
        ({"interface": {"state": "absent"}}, "vm.unread"),
    ],
)
def test_guest_does_not_pass(cluster: ChangedCluster, fields: dict[str, Any], key: str) -> None:
    make_vm(cluster, **fields)
    report = with_guest(cluster.session, nic_of(cluster).endpoint, Report("", []))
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
    assert traced(cluster, f"default/server {nic.ips[0]} icmp")[0] == "delivered"


def test_guest_uses_the_offered_resolver(cluster: ChangedCluster) -> None:
    offer(cluster, dns_server="{192.0.2.53,192.0.2.54}")
    assert find_subject(cluster.session, f"vm/{WITH_DHCP}", "default").resolver == "192.0.2.53"


def test_stopped_vm_keeps_its_address_and_port(cluster: ChangedCluster) -> None:
    cluster.delete_object("Pod", PLAIN)
    cluster.patch_object("IP", "web-1.default", spec={"podType": "VirtualMachine"})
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
    assert why.ok
