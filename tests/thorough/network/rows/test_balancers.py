"""A load balancer for each Service. The rows have invented names, since the comparison must not depend on those."""

from collections.abc import Iterator

import pytest

from ko_tui.backend.commands.pod_states.pod_checks import FewEndpoints
from ko_tui.backend.commands.why.query import Why
from ko_tui.backend.model import model
from ko_tui.ovn.packet import split_port
from tests.support.changed_rows import ChangedCluster
from tests.support.differences import check_all_rows, row_differences
from tests.support.read_failures import hiding_reads
from tests.support.row_changes import VENDOR, Change, altered, detached, with_vip, without

PARTS = 6
BALANCER = "Load_Balancer"
SWITCH = "Logical_Switch"
WEB = "10.103.213.232:80"
OWN = "tcp-10.103.213.232"


def split(cluster: ChangedCluster) -> None:
    """Replace the load balancers of the default VPC by one for each address, also on its router."""
    for row in list(cluster.database.table(BALANCER).containing('"cluster-')):
        switches = [switch["name"] for switch in cluster.database.table(SWITCH).containing(row["_uuid"])]
        for address in sorted({split_port(vip)[0] for vip in row["vips"]}):
            columns = {
                "name": f"{row['protocol']}-{address}",
                "protocol": row["protocol"],
                "vips": [
                    "map",
                    [list(item) for item in row["vips"].items() if split_port(item[0])[0] == address],
                ],
                "options": ["map", list(map(list, row["options"].items()))],
                "external_ids": VENDOR,
            }
            uuid = cluster.insert(BALANCER, columns, ("Logical_Router", "ovn-cluster", "load_balancer"))
            for switch in switches:
                cluster.add(SWITCH, switch, "load_balancer", ["uuid", uuid])
        cluster.delete(BALANCER, row["name"])


@pytest.fixture(scope="module", params=["v1.17.0", "v1.99.0"])
def shared(request: pytest.FixtureRequest) -> Iterator[ChangedCluster]:
    cluster = ChangedCluster()
    cluster.patches.setattr(model, "controller_image", lambda _: f"kube-ovn:{request.param}")
    split(cluster)
    yield cluster
    cluster.undo()


@pytest.fixture
def cluster(shared: ChangedCluster) -> Iterator[ChangedCluster]:
    database = shared.database
    yield shared
    shared.restore(database)


def leave_unbalanced(cluster: ChangedCluster) -> None:
    """Take a load balancer from a switch, and from the router that would balance its packets instead."""
    detached(SWITCH, "ovn-default", OWN)(cluster)
    detached("Logical_Router", "ovn-cluster", OWN)(cluster)
    cluster.run_northd()


def differences(cluster: ChangedCluster) -> set[tuple[str, str, str]]:
    items = row_differences(cluster.session)
    return {(item.key, item.case, item.label) for item in items if item.table in (BALANCER, SWITCH)}


def test_working_services_and_an_unused_empty_balancer_are_not_reported(cluster: ChangedCluster) -> None:
    assert not differences(cluster)
    cluster.insert(BALANCER, {"name": "cluster-tcp-loadbalancer", "protocol": "tcp"})
    assert not differences(cluster)


@pytest.mark.parametrize(
    ("case", "change"),
    [
        ("vip", with_vip(OWN, WEB, lambda _: None)),
        ("vip", without(BALANCER, OWN)),
        ("none", with_vip(OWN, WEB, lambda _: ["10.16.0.99:80"])),
        ("some", with_vip(OWN, WEB, lambda backends: backends[1:])),
        ("affinity", altered(BALANCER, OWN, options=["map", [["affinity_timeout", "9"]]])),
        ("switch", detached(SWITCH, "priv-net", OWN)),
    ],
)
def test_fault_names_the_service(cluster: ChangedCluster, case: str, change: Change) -> None:
    change(cluster)
    assert differences(cluster) == {("drift.service", case, "shop/web")}


@pytest.mark.flows
def test_pod_depends_on_a_service_that_its_switch_lacks(cluster: ChangedCluster) -> None:
    leave_unbalanced(cluster)
    nics = [nic for nic in cluster.session.inventory().endpoints if nic.key == "default/client"]
    findings = FewEndpoints(cluster.session, nics, cluster.session.inventory()).check().findings(nics[0])
    assert "drift.service" in {finding.key for finding in findings}


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("part", range(PARTS))
def test_failed_read_does_not_hide_a_detached_balancer(cluster: ChangedCluster, part: int) -> None:
    leave_unbalanced(cluster)
    assert not hiding_reads(cluster.session, Why("default/client"), slice(part, None, PARTS))


def test_old_port_is_noted(cluster: ChangedCluster) -> None:
    with_vip(OWN, f"{WEB}1", lambda _: ["10.16.0.99:80"])(cluster)
    assert differences(cluster) == {("drift.old_vip", "", "shop/web")}


def test_group_attaches_a_balancer(cluster: ChangedCluster) -> None:
    detached(SWITCH, "priv-net", OWN)(cluster)
    group = {"name": "all", "load_balancer": ["uuid", cluster.row(BALANCER, OWN)["_uuid"]]}
    cluster.insert("Load_Balancer_Group", group, (SWITCH, "priv-net", "load_balancer_group"))
    assert not differences(cluster)


def test_template_is_not_checked(cluster: ChangedCluster) -> None:
    cluster.insert("Chassis_Template_Var", {"variables": ["map", [["vip", split_port(WEB)[0]]]]})
    with_vip(OWN, WEB, lambda _: None)(cluster)
    with_vip(OWN, "^vip:80", lambda _: ["^backends"])(cluster)
    assert not differences(cluster)
    assert "shop/web" in {subject.name for subject in check_all_rows(cluster.session).unread}
