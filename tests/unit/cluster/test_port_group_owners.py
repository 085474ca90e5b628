"""Policies are found by the names of their rows, on a cluster of the real controller."""

from collections.abc import Iterator
from contextlib import closing
from typing import Any

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.inventory import Inventory
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.source import ForbiddenError
from ko_tui.backend.model.flows.owners import NorthboundRows
from ko_tui.backend.model.names.lookup import owner_of_port
from ko_tui.backend.model.names.port_group_owners import port_group_owner
from ko_tui.backend.model.names.trace_names import trace_names, with_lookups
from ko_tui.ovn.explain.objects import acl_name_object
from ko_tui.ovn.explain.row_owners import describe_row
from ko_tui.ovn.object_ref import ObjectRef
from tests.support.recordings import FOLDER
from tests.support.sources import reach_from

DIGIT_POLICY = ObjectRef("NetworkPolicy", "1-only.dns", namespace="9lives")
CLUSTER_POLICY = ObjectRef("ClusterNetworkPolicy", "canary-guard")
OWNERS = {
    "np1.only.dns.9lives": DIGIT_POLICY,
    "web.from.pay.shop": ObjectRef("NetworkPolicy", "web-from-pay", namespace="shop"),
    "canary.guard": CLUSTER_POLICY,
    "no.batch": ObjectRef("AdminNetworkPolicy", "no-batch"),
    "ovn.sg.sg.db": ObjectRef("SecurityGroup", "sg-db"),
}


@pytest.fixture
def cluster() -> Iterator[Cluster]:
    with closing(open_session(SessionOptions(snapshot=str(FOLDER / "real-v1.16.2.kosnap")))) as session:
        yield session


def test_names_in_flows_lead_to_the_objects(cluster: Cluster) -> None:
    names = with_lookups(cluster, trace_names(cluster.inventory().endpoints))
    assert {group: names.port_group(group) for group in OWNERS} == OWNERS
    owner = names.address_set("canary.guard.ingress.0.no.default.IPv4")
    assert owner == ObjectRef("ClusterNetworkPolicy", "canary-guard", detail="ingress")


def test_rows_lead_to_the_objects(cluster: Cluster) -> None:
    rows = NorthboundRows(cluster)
    groups = {group: rows.by_text("Port_Group", "name", group)[0] for group in OWNERS}
    assert {group: describe_row(row, rows).owner for group, row in groups.items()} == OWNERS


def test_the_rows_decide_if_policies_cannot_be_listed(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    def forbidden(*_: Any, **__: Any) -> None:
        raise ForbiddenError("forbidden")

    monkeypatch.setattr(cluster.source, "list", forbidden)
    assert {group: port_group_owner(cluster, ["9lives", "shop"], group) for group in OWNERS} == OWNERS
    assert port_group_owner(cluster, ["shop"], "gone.long.ago.shop") is None


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("source", "destination", "culprit"),
    [
        ("9lives/cat", "pay-ments/api", DIGIT_POLICY),
        ("default/client", "shop/canary", CLUSTER_POLICY),
    ],
)
def test_a_trace_blames_the_object(
    cluster: Cluster, source: str, destination: str, culprit: ObjectRef
) -> None:
    result = reach_from(cluster, source, destination, "tcp", "9000")
    assert (result.works, result.cause) == (False, culprit)


def test_a_logged_policy_can_have_dots() -> None:
    policy = acl_name_object("np/allow.v1.shop/ingress/IPv4/0")
    assert policy == ObjectRef("NetworkPolicy", "allow.v1", namespace="shop", detail="ingress")


def test_a_pod_can_be_named_like_the_port_of_a_node(cluster: Cluster) -> None:
    pod = Endpoint("pod", "node-exporter-x", "monitoring", lsp="node-exporter-x.monitoring")
    cluster.cache.put("inventory", Inventory((pod,), 0.0))
    assert owner_of_port(cluster, pod.lsp) == ObjectRef("Pod", pod.name, namespace="monitoring")
