"""Status, pods and why give one verdict on the connections that every pod needs."""

from typing import Any

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.access.source import ENDPOINT_SLICES
from ko_tui.backend.commands.status import connection_cache as traced
from ko_tui.backend.commands.status.connections import PodConnections, TargetCheck
from ko_tui.backend.commands.status.consequences import connection_findings, with_problems
from ko_tui.backend.commands.status.model import Health
from ko_tui.backend.commands.status.query import Status
from ko_tui.backend.commands.why.query import Why
from ko_tui.backend.model.checks import CheckResult, check_subjects
from ko_tui.backend.model.facts.clock import cluster_now
from ko_tui.backend.model.facts.controller import controller_release
from ko_tui.backend.model.finding import Finding, caused_by, causes_first, is_consequence
from ko_tui.backend.model.findings import cluster_findings
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.model.row_subjects import row_subject
from ko_tui.backend.model.session_state import session_state
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.control_plane.summary import ControlPlane
from ko_tui.backend.network.difference import Difference
from ko_tui.backend.network.objects.subject import ObjectInCluster
from ko_tui.backend.network.services.lost_endpoints import LostEndpoints
from ko_tui.backend.paths.connection.summary import ConnectionSummary
from ko_tui.backend.paths.faults import FlowEnd
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.reason import Reason
from ko_tui.util.escaping import utc_time
from tests.support.changed_model import NO_NODE, changed_model
from tests.support.changed_rows import ChangedCluster
from tests.support.differences import row_differences
from tests.support.faults_for_tests import AnyFault
from tests.support.pod_states import read_states
from tests.support.recordings import FOLDER

DNS_PODS = ("coredns-7d9c4-abcde.kube-system", "coredns-7d9c4-fghij.kube-system")
DNS_POD = "kube-system/coredns-1"
POLICY = ObjectRef("NetworkPolicy", "np1", namespace="prod")


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("unbound", "severity", "state"), [(1, "warning", "warning"), (2, "critical", "critical")]
)
def test_dns_pods_without_a_node_are_the_root_cause(unbound: int, severity: str, state: str) -> None:
    session = changed_model(*(("sb", "Port_Binding", port, NO_NODE) for port in DNS_PODS[:unbound]))
    result = Status().run(session)
    root = next(finding for finding in result.findings if finding.key == "port.unbound")
    lost = [finding for finding in result.findings if "default/client" in finding.facts.get("objects", ())]
    assert [(finding.key, finding.facts["caused_by"]) for finding in lost] == [("unreachable.dns", root.key)]
    assert (result.findings[0], root.severity, lost[0].severity) == (root, "critical", severity)
    assert result.connections is not None
    assert bool(result.connections.check("dns").partly) == (unbound == 1)
    pod = read_states(session, only={"default/client"})["default/client"]
    assert (pod.key, pod.severity) == ("connection.dns", state)


@pytest.mark.parametrize("file", ["real-v1.16.2.kosnap", "installs/cilium.kosnap"])
def test_what_an_object_is_meant_to_block_is_no_problem(file: str) -> None:
    """A private Subnet, an egress policy, and an ACL of a Subnet that drops the replies."""
    connections = traced.current_traces(ChangedCluster(str(FOLDER / file)).session, None).connections
    assert connections.check("api").blocked_by_policy
    assert not connection_findings(connections)


def test_an_install_with_policies_is_healthy() -> None:
    result = Status().run(ChangedCluster(str(FOLDER / "installs/kube-proxy.kosnap")).session)
    assert (result.exit_status, result.findings) == (0, [])
    assert result.connections is not None and result.connections.check("dns").reached


def failure_of(name: str, reason: str, cause: ObjectRef | None = None) -> dict[str, ConnectionSummary]:
    pod = Endpoint("pod", name, namespace="a")
    return {
        pod.key: ConnectionSummary(
            Outcome.BLOCKED if cause else Outcome.FAILS,
            FlowEnd(Reason(reason), "", Effect.STOPS),
            cause=cause,
            suspects=(pod,),
        )
    }


class AnyDifference(Difference, frozen=True):
    key = title = "drift.x"


def test_a_policy_with_missing_rows_intends_nothing_for_its_pods() -> None:
    problem = AnyDifference(
        subject=row_subject(POLICY.kind, POLICY.path), type="missing", table="ACL", affected=["a/1"]
    )
    check = TargetCheck("dns", failure_of("1", "acl", POLICY) | failure_of("2", "acl", POLICY))
    connections = with_problems(PodConnections([check]), CheckResult([problem]))
    (finding,) = connection_findings(connections, cluster_findings([problem], {}, ""))
    assert (finding.facts["objects"], finding.facts["caused_by"]) == (["a/1"], "drift.x")


@pytest.mark.parametrize("kind", ["ACL", "Subnet"])
def test_an_acl_does_not_explain_another_loss_of_its_pods(kind: str) -> None:
    problem = AnyDifference(subject=row_subject(kind, "1"), type="unowned", table="ACL", affected=["a/1"])
    check = TargetCheck("dns", failure_of("1", "no_route"))
    (failure,) = with_problems(PodConnections([check]), CheckResult([problem])).failures()
    assert (failure.summary.problem is None) == (kind == "ACL")


@pytest.mark.parametrize(("case", "is_blamed"), [("dhcp", False), ("router_port", True)])
def test_only_a_row_that_the_connection_uses_is_blamed(case: str, is_blamed: bool) -> None:
    problem = AnyDifference(
        subject=row_subject("Subnet", "1"), type="missing", table="", case=case, affected=["a/1"]
    )
    check = TargetCheck("dns", failure_of("1", "no_route"))
    (failure,) = with_problems(PodConnections([check]), CheckResult([problem])).failures()
    assert (failure.summary.problem is problem) is is_blamed


def test_a_root_is_as_serious_as_its_consequences_and_comes_before_them() -> None:
    other, root = Finding(AnyFault("a"), Severity.WARNING, ""), Finding(AnyFault("b"), Severity.INFO, "")
    effect = caused_by(Finding(AnyFault("c"), Severity.CRITICAL, ""), root)
    ordered = causes_first([effect, other, root])
    assert [(finding.key, finding.severity, is_consequence(finding)) for finding in ordered] == [
        ("b", "critical", False),
        ("c", "critical", True),
        ("a", "warning", False),
    ]


def test_the_release_is_known_without_a_pod_of_the_controller() -> None:
    cluster = ChangedCluster()
    for pod in cluster.session.app_pods("kube-ovn-controller"):
        cluster.delete_object("Pod", pod.key)
    assert not cluster.session.app_pods("kube-ovn-controller")
    assert controller_release(cluster.session) == (1, 16)


def test_a_service_with_none_of_its_endpoints_is_critical() -> None:
    cluster = ChangedCluster()
    vips = ["map", [["10.96.0.10:53", "10.16.0.99:53"]]]
    cluster.set("Load_Balancer", "cluster-udp-loadbalancer", vips=vips)

    of_dns = [item for item in row_differences(cluster.session) if item.owner.name == "kube-dns"]
    assert [finding.severity for finding in cluster_findings(of_dns, {}, "")] == [Severity.CRITICAL]


def test_a_path_through_a_physical_router_is_not_checked_and_raises_no_alarm() -> None:
    summary = (
        traced.current_traces(ChangedCluster().session, None).connections.check("dns").results["under/edge"]
    )
    assert (summary.outcome, summary.is_unread) == (Outcome.NOT_CHECKED, False)


def test_an_egress_policy_does_not_mark_the_destinations() -> None:
    """9lives/cat may send only DNS queries, and the subnet of priv/vault is private."""
    result = Why("default/client").run(ChangedCluster().session)
    assert "connection.blocked" not in [finding.key for finding in result.findings]


def test_an_unchanged_cluster_is_traced_once_whatever_its_size() -> None:
    session = changed_model()
    large = Health(0.0, plane=ControlPlane(logical_flows=10**6))
    first = traced.current_traces(session, large).connections
    assert first.check("dns").failed == 1
    traces = session_state(session, traced._Traces)
    traces.last = replace(traces.last, pause_until=0)
    assert traced.current_traces(session, large).connections is first


def test_why_traces_to_the_gateway() -> None:
    session = changed_model(("sb", "Port_Binding", "client.default", {"port_security": "02:00:00:00:00:01"}))
    result = Why("default/client").run(session)
    assert result.ok is False
    assert "connection.gateway" in [finding.key for finding in result.findings]


@pytest.mark.parametrize(
    ("conditions", "minutes", "is_lost"),
    [
        ({"ready": False}, 5, True),
        ({"ready": False}, 0, False),
        ({"ready": False}, 90, False),
        ({"ready": False, "terminating": True}, 5, False),
        ({"ready": True}, 5, False),
    ],
)
def test_a_service_has_lost_its_endpoints(conditions: dict[str, bool], minutes: int, is_lost: bool) -> None:
    cluster = ChangedCluster()
    (item,) = (item for item in cluster.session.objects(ENDPOINT_SLICES) if item.name.startswith("kube-dns"))
    changed_at = utc_time(cluster_now(cluster.session) - 60 * minutes)

    def edit(fields: dict[str, Any]) -> None:
        fields["metadata"]["annotations"] = {"endpoints.kubernetes.io/last-change-trigger-time": changed_at}
        for backend in fields["endpoints"]:
            backend["conditions"] = conditions

    cluster.edit_object("EndpointSlice", item.key, edit)
    assert ("kube-system/kube-dns" in _lost(cluster)) == is_lost


def _lost(cluster: ChangedCluster, *waiting: str) -> list[str]:
    for pod in waiting:
        port = ".".join(reversed(pod.split("/")))
        cluster.set_south("Port_Binding", f"logical_port={port}", chassis=["set", []])
    result = check_subjects(Model(cluster.session), [ObjectInCluster.named(Service, "kube-system/kube-dns")])
    return [problem.subject.name for problem in result.problems if isinstance(problem, LostEndpoints)]


def _edit_dns_slice(cluster: ChangedCluster, *endpoints: dict[str, Any]) -> None:
    def edit(fields: dict[str, Any]) -> None:
        fields["metadata"]["annotations"] = {}
        fields["endpoints"] = endpoints

    cluster.edit_object("EndpointSlice", "kube-system/kube-dns-67c7j", edit)


@pytest.mark.parametrize(
    ("started", "unready", "waiting", "is_lost"),
    [(5, 5, [], False), (20, 5, [], True), (20, 0, [], False), (200, 90, [], False), (5, 5, [DNS_POD], True)],
)
def test_a_service_that_ovn_never_had_needs_other_evidence(
    started: int, unready: int, waiting: list[str], is_lost: bool
) -> None:
    cluster = ChangedCluster()
    start, since = (utc_time(cluster_now(cluster.session) - 60 * minutes) for minutes in (started, unready))
    ready = {"type": "Ready", "status": "False", "lastTransitionTime": since}
    address = {"clusterIP": "10.96.9.9", "clusterIPs": ["10.96.9.9"]}
    cluster.edit_object("Pod", DNS_POD, lambda pod: pod["status"].update(startTime=start, conditions=[ready]))
    cluster.edit_object("Service", "kube-system/kube-dns", lambda service: service["spec"].update(address))
    target = {"kind": "Pod", "name": "coredns-1"}
    _edit_dns_slice(
        cluster, {"addresses": ["10.16.0.2"], "conditions": {"ready": False}, "targetRef": target}
    )
    assert bool(_lost(cluster, *waiting)) == is_lost


def test_a_selector_that_no_longer_matches_is_not_a_service_scaled_to_zero() -> None:
    cluster = ChangedCluster()
    _edit_dns_slice(cluster)
    cluster.edit_object(
        "Service", "kube-system/kube-dns", lambda item: item["spec"].update(selector={"a": "b"})
    )
    assert _lost(cluster) == ["kube-system/kube-dns"]
    cluster.delete_object("Pod", DNS_POD)
    assert not _lost(cluster)
