"""``why POD`` reaches each object that the pod names."""

from collections.abc import Iterator

import pytest

from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.snapshot.source import demo_path
from ko_tui.backend.commands.why.query import Why
from ko_tui.backend.model.links import links_of
from ko_tui.backend.model.model import Model
from tests.support.changed_rows import ChangedCluster

POD = "default/server"
OLD = {"creationTimestamp": "2026-01-01T00:00:00Z"}
PREFIX = "ovn.kubernetes.io/"


@pytest.fixture(scope="module")
def demo() -> ChangedCluster:
    return ChangedCluster(str(demo_path()))


@pytest.fixture
def cluster(demo: ChangedCluster) -> Iterator[ChangedCluster]:
    yield demo
    demo.undo()


def why(cluster: ChangedCluster) -> str:
    result = Why(POD).run(cluster.session)
    return "\n".join(
        f"{each.title} {each.evidence}" for each in (*result.findings, *result.view.other_problems)
    )


@pytest.mark.parametrize(
    ("kind", "annotations", "labels"),
    [
        ("IPPool", {f"{PREFIX}ip_pool": "named"}, {}),
        ("IPPool", {f"attach-net.default.{PREFIX}ip_pool": "named"}, {}),
        ("Vip", {f"{PREFIX}aaps": "other,named"}, {}),
        ("Vip", {f"{PREFIX}vip": "named"}, {}),
        ("VpcNatGateway", {f"{PREFIX}vpc_nat_gw": "named"}, {f"{PREFIX}vpc-nat-gw": "true"}),
        ("VpcEgressGateway", {}, {f"{PREFIX}vpc-egress-gateway": "named"}),
    ],
)
def test_a_problem_of_the_object_shows(
    cluster: ChangedCluster, kind: str, annotations: dict[str, str], labels: dict[str, str]
) -> None:
    is_egress = kind == "VpcEgressGateway"
    metadata = OLD | {"name": "named", "namespace": "default" if is_egress else ""}
    cluster.add_object(
        kind, {"metadata": metadata, "spec": {"internalSubnet" if is_egress else "subnet": "gone"}}
    )
    assert "named" not in why(cluster)
    cluster.patch_object("Pod", POD, metadata={"annotations": annotations, "labels": labels})
    assert any(kind in line and "named" in line and "gone" in line for line in why(cluster).splitlines())


def test_a_missing_pool_shows(cluster: ChangedCluster) -> None:
    cluster.add_object("IPPool", {"metadata": OLD | {"name": "other"}, "spec": {"subnet": "ovn-default"}})
    cluster.patch_object("Pod", POD, metadata={"annotations": {f"{PREFIX}ip_pool": "gone"}})
    assert f"Pod {POD} refers to IPPool gone, which does not exist" in why(cluster)


@pytest.mark.parametrize("value", ["", "10.16.0.9", " fd00::9 ", "10.16.0.9,fd00::9", "10.16.0.9;10.16.0.8"])
def test_addresses_name_no_pool(cluster: ChangedCluster, value: str) -> None:
    cluster.patch_object("Pod", POD, metadata={"annotations": {f"{PREFIX}ip_pool": value}})
    assert "IPPool" not in {link.kind for link in links_of(Model(cluster.session).object(Pod, POD))}
