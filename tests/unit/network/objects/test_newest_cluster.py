"""A healthy cluster of the real controller 1.17.6, with NodePorts, a LoadBalancer, security groups and named ports."""

import json
from collections.abc import Iterator
from typing import Any

import pytest

from ko_tui.backend.network.policies.expected_acls import PortFilter
from ko_tui.backend.paths.trace.plan import make_plan
from ko_tui.backend.paths.trace.request import check_request, parse_words
from ko_tui.cli.entry import main
from tests.support.changed_rows import ChangedCluster
from tests.support.differences import row_differences
from tests.support.recordings import FOLDER
from tests.support.row_changes import detached

NODE_PORT = "service:shop/web-np:tcp:nodeport"
SNAPSHOT = str(FOLDER / "real-v1.17.6.kosnap")


@pytest.fixture
def cluster() -> Iterator[ChangedCluster]:
    cluster = ChangedCluster(SNAPSHOT)
    yield cluster
    cluster.undo()


def answer(line: str, capsys: pytest.CaptureFixture[str]) -> tuple[int, Any]:
    status = main([f"--snapshot={SNAPSHOT}", *line.split(), "--json"])
    return status, json.loads(capsys.readouterr().out)


def test_no_row_differs(cluster: ChangedCluster) -> None:
    assert not row_differences(cluster.session)


def test_ovn_balances_a_node_port_for_a_pod(capsys: pytest.CaptureFixture[str]) -> None:
    status, trace = answer("trace default/client 172.18.0.3 tcp 30080", capsys)
    assert status == 0
    assert "service_proxy" not in [finding["key"] for finding in trace["findings"]]
    assert "svc/shop/web-np" in str(trace)


@pytest.mark.parametrize(
    ("client", "switch", "receiver"),
    [
        ("default/client", "ovn-default", "svc/shop/web-np"),
        ("under/edge", "under-net", "172.18.0.3"),
    ],
)
def test_a_node_port_on_the_router_is_for_the_clients_that_it_routes(
    cluster: ChangedCluster, client: str, switch: str, receiver: str
) -> None:
    """That is where the controller puts it for a subnet with logicalGateway or u2oInterconnection."""
    detached("Logical_Switch", switch, NODE_PORT)(cluster)
    cluster.add(
        "Logical_Router",
        "ovn-cluster",
        "load_balancer",
        ["uuid", cluster.row("Load_Balancer", NODE_PORT)["_uuid"]],
    )
    request = check_request(parse_words([client, "172.18.0.3", "tcp", "30080", "dst-mac=02:00:00:00:00:01"]))
    assert make_plan(cluster.session, request).destination.key == receiver


@pytest.mark.parametrize(("port", "status"), [(9090, 0), (9091, 1)])
def test_a_named_port_has_the_number_of_its_pod(
    port: int, status: int, capsys: pytest.CaptureFixture[str]
) -> None:
    result, trace = answer(f"trace pay-ments/api shop/canary tcp {port}", capsys)
    assert result == status
    assert not [finding for finding in trace["findings"] if finding["key"].startswith("drift.")]


def test_a_pod_that_the_group_of_a_named_port_lacks_is_noticed(cluster: ChangedCluster) -> None:
    name = next(
        row["name"] for row in cluster.database.table("Port_Group").rows() if ".named." in row["name"]
    )
    cluster.set("Port_Group", name, ports=["set", []])
    found = {(item.key, item.label, item.row) for item in row_differences(cluster.session)}
    assert found == {("drift.policy_too_closed", "shop/front-in", name)}


def test_the_rules_of_a_named_port_are_among_those_that_are_tried(cluster: ChangedCluster) -> None:
    nic = next(end for end in cluster.session.inventory().endpoints if end.key == "shop/canary")
    assert any("tcp.dst == 9090" in match for match in PortFilter(cluster.session, nic).matches())


def test_an_altered_guard_of_a_node_port_is_noticed(cluster: ChangedCluster) -> None:
    guard = next(row for row in cluster.database.table("ACL").rows() if "localnet.priv-net" in row["match"])
    cluster.set("ACL", guard["_uuid"], match="ip")
    assert {(item.label, item.uuid) for item in row_differences(cluster.session)} == {
        ("priv-net", guard["_uuid"])
    }


@pytest.mark.parametrize("option", ["", "--all"])
def test_the_load_balancer_of_a_service_is_a_change_of_that_service(
    option: str, capsys: pytest.CaptureFixture[str]
) -> None:
    main([f"--snapshot={SNAPSHOT}", "changes", *option.split()])
    lines = capsys.readouterr().out.splitlines()
    assert any("shop/web-np" in line and "172.18.0.3:30080" in line for line in lines)
    assert not [line for line in lines if "Subnet" in line and "service:shop/web-np" in line]
    assert not [line for line in lines if "Subnet" in line and "removed: service:" in line]
