"""The ports of pods and nodes, in a cluster of the real controller with one change at a time."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import closing
from typing import Any

import pytest

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.ips import Vip
from ko_tui.backend.commands.whois.query import whois
from ko_tui.backend.model.checks import check_all, check_subjects
from ko_tui.backend.model.current import whole_model
from ko_tui.backend.model.flows.owners import NorthboundRows
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.row_subjects import RowBatch, row_subject
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.policies.workloads import pod_nics
from ko_tui.backend.network.ports.node_rows import JoinPort
from ko_tui.backend.network.ports.row_differences import NoPort, PortDifference, WrongAddresses
from ko_tui.backend.network.ports.rows import Missing, WrongMac
from ko_tui.backend.network.ports.unowned_rows import ManualPort, UnownedPort
from ko_tui.backend.network.row_checks import check_rows_of
from ko_tui.errors import ClusterError
from ko_tui.ovn.explain.row_owners import owner_of
from ko_tui.ovn.object_ref import ObjectRef
from tests.support.changed_rows import ChangedCluster
from tests.support.differences import all_differences, check_all_rows, row_differences, row_findings
from tests.support.saved import open_model, uncached
from tests.unit.network.questions import nic_of

PORTS, GROUPS = "Logical_Switch_Port", "Port_Group"
PORT, POD, NODE = "client.default", "default/client", "kube-ovn-worker"
GATEWAY, NODE_GROUP = "ovn.default.kube.ovn.worker", "node.kube.ovn.worker"
OTHER = "02:00:00:00:00:99 10.16.0.77"

Fault = Callable[[ChangedCluster], object]


@pytest.fixture(scope="module")
def shared() -> ChangedCluster:
    return ChangedCluster()


@pytest.fixture
def cluster(shared: ChangedCluster) -> Iterator[ChangedCluster]:
    """The cluster, compared once, so that each test also checks that its change is noticed."""
    assert problems(shared) == set()
    yield shared
    shared.undo()


def problems(cluster: ChangedCluster) -> set[tuple[str, str]]:
    differences = row_differences(cluster.session)
    of_ports = (item for item in differences if isinstance(item, (PortDifference, UnownedPort, ManualPort)))
    return {(item.key.removeprefix("drift."), item.label) for item in of_ports}


def member(cluster: ChangedCluster) -> list[str]:
    return ["uuid", cluster.row(PORTS, PORT)["_uuid"]]


def annotate(cluster: ChangedCluster, name: str, value: str) -> None:
    cluster.edit_object(
        "Pod", POD, lambda pod: pod["metadata"]["annotations"].update({f"ovn.kubernetes.io/{name}": value})
    )


def add_port(cluster: ChangedCluster, **ids: str) -> None:
    row = {"name": "gone.default", "addresses": OTHER, "external_ids": ["map", [*map(list, ids.items())]]}
    cluster.insert(PORTS, row, ("Logical_Switch", "ovn-default", "ports"))


def reserve(cluster: ChangedCluster, pod_type: str) -> None:
    def rename(item: dict[str, Any]) -> None:
        item["metadata"]["name"] = "gone.default"
        item["spec"]["podType"] = pod_type

    add_port(cluster, pod="default/gone")
    cluster.edit_object("IP", PORT, rename)


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("key", "owner", "fault"),
    [
        ("node_port", NODE, lambda c: c.set(PORTS, f"node-{NODE}", addresses=OTHER)),
        ("port_unowned", PORT, lambda c: c.delete_object("Pod", POD)),
        ("port_unowned", "gone.default", lambda c: reserve(c, "")),
    ],
)
def test_a_fault_is_one_finding_about_its_owner(
    cluster: ChangedCluster, key: str, owner: str, fault: Fault
) -> None:
    fault(cluster)
    assert problems(cluster) == {(key, owner)}


@pytest.mark.parametrize("pod_type", ["VirtualMachine", "StatefulSet"])
def test_a_stopped_vm_or_statefulset_keeps_its_port(cluster: ChangedCluster, pod_type: str) -> None:
    reserve(cluster, pod_type)
    assert problems(cluster) == set()


def test_a_pod_with_its_own_gateway_needs_no_gateway_group(cluster: ChangedCluster) -> None:
    cluster.remove(GROUPS, GATEWAY, "ports", member(cluster))
    annotate(cluster, "north_gateway", "100.64.0.9")
    assert problems(cluster) == set()


def test_a_change_repeats_only_the_pods_that_it_concerns(
    cluster: ChangedCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    checked = []

    def nics(model: Model, key: str) -> Sequence[Endpoint]:
        checked.append(key)
        return pod_nics(model, key)

    monkeypatch.setattr("ko_tui.backend.network.ports.pod_rows.pod_nics", nics)
    cluster.set(PORTS, PORT, addresses=OTHER)
    cluster.edit_object("Subnet", "ovn-default", lambda subnet: subnet["status"].update(v4usingIPs=99))
    check_all_rows(cluster.session)
    assert checked == [POD]


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("repeated", [False, True])
def test_only_a_repeated_comparison_stays_in_memory(repeated: bool) -> None:
    with closing(open_model()) as session:
        with whole_model(session, is_repeated=repeated) as model:
            check_all(model, RowBatch)
        assert bool(model.kinds) is repeated


def test_only_some_objects_are_compared(cluster: ChangedCluster) -> None:
    cluster.delete(GROUPS, GATEWAY)
    result = check_rows_of(Model(cluster.session), [ObjectRef("Pod", "client", namespace="default")], bool)
    (difference,) = all_differences(result)
    assert (difference.key, difference.affected) == ("drift.gateway_group", [POD])


def test_whois_names_the_port_of_a_deleted_pod(cluster: ChangedCluster) -> None:
    address = cluster.row(PORTS, PORT)["addresses"][0].split()[1]
    cluster.delete_object("Pod", POD)
    cluster.delete_object("IP", PORT)
    assert [(owner.role, owner.name) for owner in whois(cluster.session, address).owners] == [("port", PORT)]


def test_a_vip_without_a_namespace_owns_its_port(cluster: ChangedCluster) -> None:
    row = {"name": "spare.", "addresses": OTHER, "external_ids": ["map", [["vendor", "kube-ovn"]]]}
    cluster.insert(PORTS, row, ("Logical_Switch", "ovn-default", "ports"))
    assert problems(cluster) == {("port_unowned", "spare.")}
    template = cluster.session.source.list(Vip.resource).items[0].key
    cluster.edit_object("Vip", template, lambda vip: vip.update(metadata={"name": "spare"}, spec={}))
    assert problems(cluster) == set()


@pytest.mark.parametrize(
    ("column", "command"), [("addresses", "lsp-set-addresses"), ("port_security", "lsp-set-port-security")]
)
def test_the_port_of_a_node_is_corrected_in_place(cluster: ChangedCluster, column: str, command: str) -> None:
    cluster.set(PORTS, f"node-{NODE}", **{column: OTHER})
    (finding,) = (item for item in row_findings(cluster.session) if item.key == JoinPort.key)
    assert f"{command} node-{NODE}" in finding.next_step and "lsp-del" not in finding.next_step


@pytest.mark.flows
@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("fault", "cause", "effect"),
    [
        (lambda c: c.delete(PORTS, PORT), NoPort, Missing),
        (lambda c: c.set(PORTS, PORT, addresses=OTHER), WrongAddresses, WrongMac),
    ],
)
def test_a_difference_is_the_cause_of_what_northd_makes_of_it(
    cluster: ChangedCluster, fault: Fault, cause: type, effect: type
) -> None:
    fault(cluster)
    cluster.run_northd()
    result = check_subjects(
        Model(cluster.session), [nic_of(cluster, POD), row_subject("Pod", POD)], waits=False
    )
    assert [(type(first), type(second)) for second, first in result.causes.items()] == [(cause, effect)]


def test_an_unrelated_difference_hides_no_failed_read(cluster: ChangedCluster) -> None:
    source = uncached(cluster.session)

    def failing(read: Callable[..., object]) -> Callable[..., object]:
        def read_others(resource: Any, *args: Any, **options: Any) -> object:
            if resource.plural == "networkpolicies":
                raise ClusterError("timed out", "")
            return read(resource, *args, **options)

        return read_others

    for name in ("get", "list"):
        cluster.patches.setattr(source, name, failing(getattr(source, name)))
    cluster.delete(GROUPS, GATEWAY)
    objects = [
        ObjectRef("Pod", "client", namespace="default"),
        ObjectRef("NetworkPolicy", "np1", namespace="prod"),
    ]
    assert check_rows_of(Model(cluster.session), objects, bool).problems
    with pytest.raises(UnreadError):
        check_rows_of(Model(cluster.session), objects, lambda problem: False)


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("vip_type", "kind"), [("switch_lb_vip", "Vip"), ("kube_host_vm_vip", "Vip"), ("", "Pod")]
)
def test_the_owner_of_the_port_of_a_vip(cluster: ChangedCluster, vip_type: str, kind: str) -> None:
    cluster.insert(PORTS, {"name": "front.default", "external_ids": ["map", [["pod", "default/front"]]]})
    cluster.add_object(
        "Vip", {"metadata": {"name": "front"}, "spec": {"namespace": "default", "type": vip_type}}
    )
    rows = NorthboundRows(cluster.session)
    owner = owner_of(rows.by_text(PORTS, "name", "front.default")[0], rows)
    assert owner and (owner.kind, owner.name) == (kind, "front")
