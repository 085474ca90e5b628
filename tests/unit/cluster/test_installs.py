"""Installs other than the chart's default, as tests/support/lab/kube_ovn/installs.py recorded them from
Kube-OVN 1.16."""

from collections.abc import Iterator
from contextlib import closing

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.cluster.pods import CENTRAL, CNI
from ko_tui.backend.access.guard.rbac import rbac_objects
from ko_tui.backend.access.session import open_session
from ko_tui.backend.commands.status.collect import collect_health
from ko_tui.backend.commands.status.subjects import StatusScope
from ko_tui.backend.model.facts.controller import controller_flags, controller_release
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.connection.tracing import trace_whole_path
from ko_tui.backend.paths.diagnosis.install_rules import ProxyNote
from ko_tui.backend.paths.reach import reachability
from ko_tui.backend.paths.trace.plan import make_plan
from ko_tui.backend.paths.trace.request import parse_line
from tests.support.folders import FIXTURES
from tests.support.pod_states import read_states

FOLDER = FIXTURES / "real" / "installs"
Clusters = dict[str, Cluster]


@pytest.fixture(scope="module")
def clusters() -> Iterator[Clusters]:
    def saved(name: str) -> closing[Cluster]:
        return closing(open_session(SessionOptions(snapshot=str(FOLDER / f"{name}.kosnap"))))

    with saved("cilium") as cilium, saved("kube-proxy") as proxy, saved("second-cni") as second:
        yield {"cilium": cilium, "kube-proxy": proxy, "second-cni": second}


def traced(cluster: Cluster, line: str) -> Connection:
    return trace_whole_path(cluster, make_plan(cluster, parse_line(line, namespace="shop")))


def test_flags_and_release_are_saved(clusters: Clusters) -> None:
    flags = controller_flags(clusters["cilium"])
    assert (flags.enable_lb, flags.enable_np, flags.cluster_router) == (False, False, "main")
    assert controller_flags(clusters["second-cni"]).non_primary_cni_mode
    assert controller_release(clusters["cilium"]) == (1, 16)


@pytest.mark.sample(cases=3)
@pytest.mark.parametrize(
    ("install", "line", "works", "key"),
    [
        ("cilium", "client svc/web tcp 80", True, "endpoints"),
        ("cilium", "node//kube-ovn-worker svc/web tcp 80", True, "endpoints"),
        ("cilium", "client svc/mixed tcp 80", False, "endpoints"),
        ("cilium", "client svc/empty tcp 80", False, "service.empty"),
        ("cilium", "far svc/local tcp 80", False, "service.empty"),
        ("cilium", "client svc/local tcp 80", True, "output"),
        ("cilium", "client svc/web tcp 81", False, "not_served"),
        ("cilium", "client db tcp 8080", None, "policy_not_checked"),
        ("cilium", "client svc/db tcp 80", None, "policy_not_checked"),
        ("cilium", "db client tcp 8080", True, "output"),  # the policy is for ingress only
        ("kube-proxy", "client svc/web tcp 80", True, "endpoints"),
        ("kube-proxy", "client svc/mixed tcp 80", False, "endpoints"),
        ("kube-proxy", "web-1 db tcp 8080", True, "output"),
        ("kube-proxy", "web-1 svc/db tcp 80", False, "acl"),  # the policy gets the address of the node
        ("second-cni", "vm-1 vm-2 tcp 8080", True, "output"),
        ("second-cni", "vm-1 svc/vm tcp 80", None, "nic_sends"),
        ("second-cni", "vm-1 db tcp 8080", None, "nic_sends"),
    ],
)
def test_verdicts(clusters: Clusters, install: str, line: str, works: bool | None, key: str) -> None:
    result = traced(clusters[install], line)
    assert (result.works, result.diagnosis.deciding.key) == (works, key)


@pytest.mark.parametrize(("install", "sender"), [("cilium", "10.16.0.5"), ("kube-proxy", "100.64.0.3")])
def test_a_trace_names_the_proxy_and_the_failing_endpoint(
    clusters: Clusters, install: str, sender: str
) -> None:
    result = traced(clusters[install], "client svc/mixed tcp 80")
    note = result.diagnosis.find(ProxyNote)
    assert note is not None and note.facts["proxy"] == install
    assert {path.endpoint.pod: path.responds for path in result.paths} == {
        "shop/mixed-1": True,
        "shop/mixed-2": False,
    }
    assert (result.plan.packet.ip_src, result.plan.packet.dst_port) == (sender, 8080)


@pytest.mark.parametrize(
    ("install", "service", "reached"),
    [
        ("cilium", "db", {"shop/client": None, "shop/db": True}),
        ("cilium", "local", {"shop/client": True, "shop/far": False}),
        ("kube-proxy", "db", {"shop/client": False, "shop/web-2": False}),
    ],
)
def test_reach_is_the_same_with_grouped_sources(
    clusters: Clusters,
    monkeypatch: pytest.MonkeyPatch,
    install: str,
    service: str,
    reached: dict[str, bool | None],
) -> None:
    def results() -> dict[str, bool | None]:
        request = parse_line(f"all svc/shop/{service} tcp 80")
        return {source.key: result.works for source, result in reachability.reach(clusters[install], request)}

    singly = results()
    assert reached.items() <= singly.items()
    monkeypatch.setattr(reachability, "MIN_SOURCES_TO_GROUP", 0)
    assert results() == singly


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("install", "states"),
    [
        ("cilium", {"shop/db": "connection.unchecked", "shop/client": "network.well"}),
        ("second-cni", {"shop/client": "network.other_cni", "shop/vm-1@net1.shop.ovn": "network.well"}),
    ],
)
def test_pods(clusters: Clusters, install: str, states: dict[str, str]) -> None:
    found = read_states(clusters[install])
    assert {key: found[key].key for key in states} == states
    assert not [key for key, state in found.items() if state.severity == "critical"]


def test_images_with_digests_have_their_tags_as_versions(clusters: Clusters) -> None:
    components = collect_health(clusters["cilium"], StatusScope(queried="none")).plane.components
    assert {version for component in components for version in component.versions} == {"v1.16.2"}


def test_a_hosted_central_and_the_nodes_are_both_found(clusters: Clusters) -> None:
    cluster = clusters["kube-proxy"]
    assert {pod.namespace for pod in cluster.app_pods(CENTRAL, CNI)} == {"hcp", "kube-system"}
    health = collect_health(cluster, StatusScope(queried="none"))
    assert (health.namespace, health.plane.namespace, health.findings) == ("kube-system", "hcp", [])
    assert (
        health.plane.components[0].kind,
        len(health.plane.members["nb"]),
        len(health.plane.endpoints),
    ) == (
        "StatefulSet",
        3,
        3,
    )


def test_the_role_for_a_hosted_central_only_runs_commands_and_reads_logs() -> None:
    objects = rbac_objects("read-only", central_namespace="hcp")
    role, binding = (item for item in objects if item["metadata"].get("namespace") == "hcp")
    assert [rule["resources"] for rule in role["rules"]] == [["pods/exec"], ["pods/log"]]
    assert binding["roleRef"]["name"] == role["metadata"]["name"]
    assert [item for item in objects if item not in (role, binding)] == rbac_objects("read-only")
