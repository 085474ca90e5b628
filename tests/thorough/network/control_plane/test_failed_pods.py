"""Pods of Kube-OVN that do not start: the saved real cluster, with container states and recorded logs put in."""

from collections.abc import Iterator
from contextlib import nullcontext
from random import Random
from typing import Any

import pytest

from ko_tui.backend.access.cluster.pods import CENTRAL
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.objects import KubeObject, Metadata
from ko_tui.backend.access.source import (
    ApiUnavailableError,
)
from ko_tui.backend.commands.snapshot.redaction.text import TextRedactor
from ko_tui.backend.commands.status.model import ChassisHealth, Health
from ko_tui.backend.model.checks import CheckResult, check_all
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.session_state import session_state
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.control_plane.failed_pods import MAX_PODS, _KnownFailures, all_failed_pods
from ko_tui.backend.network.control_plane.leaders import LabelOnDeadPod
from ko_tui.backend.network.control_plane.placement import OmitsNode
from ko_tui.backend.network.control_plane.restore import CentralStopped
from ko_tui.backend.network.control_plane.subject import Central, Components
from ko_tui.backend.network.control_plane.workloads import component_pods
from ko_tui.backend.network.nodes.conditions import NoNetworkPlugin
from ko_tui.backend.network.nodes.daemons import check_release
from ko_tui.backend.network.nodes.registration import NoChassis
from ko_tui.backend.network.nodes.subject import NodeSubject
from ko_tui.ovn.explain.logs.ending import log_ending
from tests.support.saved import uncached
from tests.support.startup_records import RECORDS
from tests.unit.network.control_plane.broken import CNI, CONTROLLER, Broken

CAUSES = {
    "api-gives-up": "api_server",
    "api-unreachable-1.14": "api_server",
    "bad-certificate": "api_certificate",
    "bad-token": "unauthorized",
    "central-address": "central_address",
    "central-alone": "database_not_up",
    "central-disk-full": "no_space",
    "central-no-tls": "no_tls",
    "cidr-invalid": "invalid_options",
    "cidr-overlap": "networks_overlap",
    "cni-waits": "waits_for_ovs",
    "flag-value": "flag_value",
    "gateway-outside": "waits_for_subnets",
    "lease-lost": "lease_lost",
    "sb-refused": "database_down",
    "timeouts": "invalid_options",
    "gateway-unreachable": "gateway_hop",
    "nb-refused": "database_down",
    "nb-retries": "database_down",
    "no-anp-crd": "no_crd",
    "no-certificate": "no_tls",
    "no-crds": "no_crd",
    "no-northd": "no_nb_global",
    "no-permission": "forbidden",
    "old-schema": "schema_mismatch",
    "ovs-read-only": "file_access",
    "port-in-use": "port_in_use",
    "unknown-flag": "bad_flag",
    "vlan-no-nic": "no_vlan_interface",
}


@pytest.fixture
def broken() -> Iterator[Broken]:
    cluster = Broken()
    yield cluster
    cluster.session.close()


def cause_of(log: str) -> str:
    ending = log_ending(log)
    return ending.message.key if ending and ending.message else ""


@pytest.mark.parametrize(("name", "key"), CAUSES.items())
def test_the_cause_in_a_recorded_log_is_found_also_after_redaction(name: str, key: str) -> None:
    assert cause_of(RECORDS[name]) == key
    assert cause_of(TextRedactor(Random(1)).text(RECORDS[name])) == key


def test_an_error_long_before_the_end_is_no_cause() -> None:
    log = "E0112 07:00:30.000000 7 a.go:1] failed to dial apiserver\nI0112 07:{}:30.000000 7 a.go:1] synced\n"
    assert (cause_of(log.format("01")), cause_of(log.format("30"))) == ("api_server", "")


def test_a_stack_does_not_hide_the_panic() -> None:
    assert (
        cause_of("panic: assignment to entry in nil map\n\ngoroutine 1 [running]:\n" + "main.f()\n" * 90)
        == "panic"
    )


def test_a_healthy_cluster_costs_no_request(broken: Broken) -> None:
    assert (broken.findings(), broken.requests) == ([], [])


def test_the_previous_log_is_explained_and_read_once_for_each_restart(broken: Broken) -> None:
    pod = broken.fail(CONTROLLER, RECORDS["cidr-overlap"])
    broken.set_available(CONTROLLER, 0)
    (finding,) = broken.findings()
    assert (finding.facts["name"], finding.severity, finding.object) == (
        CONTROLLER,
        Severity.CRITICAL,
        pod,
    )
    assert finding.facts["message"] == "networks_overlap" and "10.16.0.0/24" in finding.evidence
    assert broken.findings() == [finding] and len(broken.requests) == 1
    kept = session_state(broken.session, _KnownFailures).details
    assert kept
    broken.fail(CONTROLLER, RECORDS["bad-token"], restartCount=8)
    session_state(broken.session, _KnownFailures).details = kept
    assert broken.findings()[0].facts["message"] == "unauthorized" and len(broken.requests) == 2


def test_an_unknown_last_line_is_shown_as_it_is_with_the_failed_probe(broken: Broken) -> None:
    pod = broken.fail("ovs-ovn", "one\nsomething new went wrong\nExiting ovs-vswitchd (12).\n")
    broken.warn("Unhealthy", "Liveness probe failed: ovs-vswitchd is not running", ago=30)
    broken.warn("Unhealthy", "Readiness probe failed: later")
    (finding,) = broken.findings()
    assert (finding.facts["message"], finding.facts["line"]) == ("", "something new went wrong")
    assert "Liveness probe failed" in finding.evidence and "Readiness" not in finding.evidence
    assert f"{pod} -c openvswitch --previous" in finding.next_step


def test_a_container_that_is_not_ready_has_its_cause_in_the_previous_run(broken: Broken) -> None:
    running = {"running": {"startedAt": broken.ago(90)}}
    pod = broken.fail(CONTROLLER, RECORDS["bad-token"], state=running, restartCount=1)
    broken.logs[pod, CONTROLLER, False] = "starting\n"
    assert broken.findings()[0].facts["message"] == "unauthorized"


def test_the_termination_message_replaces_the_log(broken: Broken) -> None:
    ended = broken.ended()
    ended["terminated"]["message"] = "unknown flag: --new"
    broken.fail(CONTROLLER, None, lastState=ended)
    assert broken.findings()[0].facts["message"] == "bad_flag"


def test_the_log_file_of_a_stopped_container_is_read_in_another_pod(broken: Broken) -> None:
    broken.fail(CENTRAL, RECORDS["central-alone"])
    node = min(pod.node for pod in component_pods(broken.session, CENTRAL))
    line = f"{broken.ago(30)}|00002|raft|WARN|tcp:10.0.0.1:6643: listen failed (Address already in use)"
    broken.changed.edit_output(node, "ovsdb-server-nb.log", lambda _: line)
    assert broken.findings()[0].facts["message"] == "cannot_listen"


@pytest.mark.parametrize("name", ["kube-ovn-webhook", "ovn-ic-server", "vpc-dns", "gateway"])
def test_an_optional_component_is_read(broken: Broken, name: str) -> None:
    labels = {"ovn.kubernetes.io/vpc-nat-gw": "true"} if name == "gateway" else {}
    metadata = {"namespace": "kube-system", "name": f"{name}-0", "labels": labels}
    status = {"phase": "Running", "containerStatuses": [{"name": "main", "state": broken.ended()}]}
    broken.changed.add_object("Pod", {"metadata": metadata, "status": status})
    broken.logs[f"{name}-0", "main", False] = "[FATAL] something new\nbye\n"
    (finding,) = broken.findings()
    assert (finding.facts["name"], finding.facts["line"]) == (name, "[FATAL] something new")


@pytest.mark.parametrize(("peer", "key"), [("tcp:10.0.0.1:6642", "refused"), ("unix:/run/db.sock", "")])
def test_a_switch_pod_without_its_database(broken: Broken, peer: str, key: str) -> None:
    broken.fail(
        "ovs-ovn",
        f"{broken.ago(30)}|00007|reconnect|INFO|{peer}: connection attempt failed (Connection refused)",
    )
    assert broken.findings()[0].facts["message"] == key


def test_an_init_container_is_read(broken: Broken) -> None:
    broken.fail(
        "ovs-ovn", "modprobe: FATAL: Module openvswitch not found in directory /lib/modules\n", init="init"
    )
    (finding,) = broken.findings()
    assert (finding.facts["container"], finding.facts["message"]) == ("init", "module_not_loaded")


def test_a_log_is_not_blamed_for_a_lack_of_memory(broken: Broken) -> None:
    broken.fail(CONTROLLER, RECORDS["nb-retries"], lastState=broken.ended("OOMKilled"))
    (finding,) = broken.findings()
    assert not finding.facts["message"] and "memory limit" in finding.next_step


@pytest.mark.parametrize("log", [None, "unable to retrieve container logs for containerd://0f3a"])
def test_a_log_that_cannot_be_read_is_reported(broken: Broken, log: str | None) -> None:
    broken.fail(CNI, log)
    (finding,) = broken.findings()
    assert not finding.facts["line"] and "could not be read" in finding.evidence


def test_a_pod_without_its_image_needs_no_request(broken: Broken) -> None:
    waiting = {"reason": "ImagePullBackOff", "message": 'Back-off pulling image "kube-ovn:v9"'}
    broken.fail(CNI, state={"waiting": waiting}, lastState={}, restartCount=0)
    (finding,) = broken.findings()
    assert finding.facts["failure"] == "image" and "kube-ovn:v9" in finding.evidence and not broken.requests


@pytest.mark.parametrize(
    ("restarts", "ago", "ran", "failures"),
    [(7, 20, 30, ["restarted"]), (7, 200, 30, []), (7, 20, 90_000, []), (1, 20, 30, [])],
)
def test_a_ready_container_is_reported_until_it_outlives_its_last_run(
    broken: Broken, restarts: int, ago: int, ran: int, failures: list[str]
) -> None:
    last = broken.ended(ago=ago, ran=ran)
    broken.fail(CNI, ready=True, restartCount=restarts, state={"running": {}}, lastState=last)
    assert [finding.facts["failure"] for finding in broken.findings()] == failures


def test_the_component_that_failed_first_is_the_cause_of_the_others(broken: Broken) -> None:
    broken.fail(
        CNI, "W0112 07:00:30.000000 7 init.go:64] no ovn0 address for node a, please check the logs\n"
    )
    broken.fail(CONTROLLER, RECORDS["nb-refused"])
    central = broken.fail("ovn-central", RECORDS["central-address"])
    for name in (CONTROLLER, "ovn-central"):
        broken.set_available(name, 0)
    root, *others = broken.findings()
    assert (root.object, root.facts["message"]) == (central, "central_address")
    assert [(finding.facts["name"], finding.facts["caused_by_object"]) for finding in others] == [
        (CONTROLLER, central),
        (CNI, central),
    ]


@pytest.mark.parametrize(("ovs_number", "is_consequence"), [(0, True), (1, False)])
def test_only_the_switch_of_its_own_node_stops_the_cni(
    broken: Broken, ovs_number: int, is_consequence: bool
) -> None:
    broken.fail(CNI, RECORDS["cni-waits"], state={"running": {}}, lastState={})
    broken.fail("ovs-ovn", RECORDS["ovs-read-only"], ovs_number)
    (cni,) = (finding for finding in broken.findings() if finding.facts["name"] == CNI)
    assert ("caused_by" in cni.facts) is is_consequence


def test_a_node_without_its_plugin_follows_from_the_cni(broken: Broken) -> None:
    broken.fail(CNI, "Failed to install cni config\n", init="install-cni")
    (node,) = {pod.node for pod in all_failed_pods(Model(broken.session))}
    root, effect = broken.findings(NoNetworkPlugin(NodeSubject.named(node), "network not ready"))
    assert (root.facts["message"], effect.facts["caused_by"]) == ("cni_install", root.key)


def test_only_some_pods_of_a_component_are_read(broken: Broken, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("ko_tui.backend.network.control_plane.failed_pods.MAX_PODS", MAX_PODS - 1)
    for number in range(MAX_PODS):
        broken.fail(CNI, RECORDS["bad-token"], number)
    (finding,) = broken.findings()
    assert len(broken.requests) == len(finding.facts["objects"]) == MAX_PODS - 1


def test_the_init_container_of_an_egress_gateway_is_read(
    broken: Broken, monkeypatch: pytest.MonkeyPatch
) -> None:
    metadata = Metadata("way-out-0", "shop", labels={"app": "vpc-egress-gateway"})
    status = {"phase": "Pending", "initContainerStatuses": [{"name": "init", "state": broken.ended()}]}
    pod = Pod(KubeObject(metadata, status=status))
    monkeypatch.setattr("ko_tui.backend.network.control_plane.failed_pods.pending_pods", lambda _: [pod])
    broken.logs["way-out-0", "init", False] = RECORDS["gateway-unreachable"]
    (finding,) = broken.findings()
    assert (finding.facts["name"], finding.facts["message"]) == ("gateway", "gateway_hop")
    assert "10.60.0.1" in finding.evidence


def test_a_probe_shows_that_the_database_is_standalone(broken: Broken) -> None:
    running = {"running": {"startedAt": broken.ago(900)}}
    pod = broken.fail("ovn-central", "a line\n", state=running, lastState={}, ready=False)
    broken.warn(
        "Unhealthy", 'Readiness probe failed: "cluster/status" is not a valid command\novn-appctl: error'
    )
    root, label = broken.findings(
        LabelOnDeadPod(Central(CENTRAL, ""), "kube-system", pod, "ovn-northd", has_successor=False)
    )
    assert (root.facts["message"], label.facts["caused_by"]) == ("standalone", root.key)


def omit(broken: Broken, name: str, count: int = 1, **spec: Any) -> list[str]:
    """Change the template of a DaemonSet, delete its first pods, and return their nodes."""
    pods = sorted(component_pods(broken.session, name), key=lambda pod: pod.node)[:count]
    broken.changed.edit_object(
        "DaemonSet", f"kube-system/{name}", lambda item: item["spec"]["template"]["spec"].update(spec)
    )
    for pod in pods:
        broken.changed.delete_object("Pod", pod.key)
        broken.changed.edit_object(
            "Node", pod.node, lambda item: item["metadata"].update(creationTimestamp=broken.ago(900))
        )
    return [pod.node for pod in pods]


def omitted(broken: Broken) -> list[tuple[str, str]]:
    problems = check_all(Model(broken.session), Components).problems
    return [(problem.name, problem.node) for problem in problems if isinstance(problem, OmitsNode)]


def test_a_ready_node_on_which_kube_ovn_never_ran_has_another_network(broken: Broken) -> None:
    (node,) = omit(broken, CNI, nodeSelector={"cni": "kube-ovn"})
    assert omitted(broken) == [(CNI, node)]
    broken.changed.edit_object("Node", node, lambda item: item["metadata"].update(annotations={}))
    assert not omitted(broken)


def test_a_selector_that_omits_a_node_is_the_cause(broken: Broken) -> None:
    assert not omitted(broken)
    (node,) = omit(broken, "ovs-ovn", nodeSelector={"datapath": "kernel"})
    broken.fail(CNI, "waiting for ovs ready\n")
    subject = NodeSubject.named(node)
    root, *effects = broken.findings(
        NoChassis(subject),
        NoNetworkPlugin(subject, "network not ready"),
    )
    assert (root.key, root.facts["objects"]) == ("daemonset.omits", [node, "ovs-ovn"])
    assert "datapath=kernel" in root.evidence
    assert [effect.facts.get("caused_by") for effect in effects] == [root.key] * 3


@pytest.mark.parametrize(
    ("operator", "is_omitted"), [("Exists", True), ("DoesNotExist", False), ("Gt", False)]
)
def test_an_affinity_that_omits_a_node(broken: Broken, operator: str, is_omitted: bool) -> None:
    terms = {"nodeSelectorTerms": [{"matchExpressions": [{"key": "rack", "operator": operator}]}]}
    affinity = {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}}
    (node,) = omit(broken, CNI, affinity=affinity)
    assert omitted(broken) == [(CNI, node)] * is_omitted


def test_a_windows_node_needs_no_pod(broken: Broken) -> None:
    (node,) = omit(broken, CNI)
    broken.changed.edit_object(
        "Node", node, lambda item: item["metadata"]["labels"].update({"kubernetes.io/os": "windows"})
    )
    assert not omitted(broken)


@pytest.mark.parametrize(("count", "expected"), [(1, 0), (3, 3)])
def test_taints_count_for_the_pinger_only_if_it_has_no_pod(broken: Broken, count: int, expected: int) -> None:
    taints = [{"key": "dedicated", "effect": "NoSchedule"}]
    for node in omit(broken, "kube-ovn-pinger", count, tolerations=[]):
        broken.changed.edit_object("Node", node, lambda item: item["spec"].update(taints=taints))
    assert len(omitted(broken)) == expected


UNKNOWN_FIELD = 'match "flags.tunnel_rx == 1": Syntax error at `flags.tunnel_rx\' expecting field name.'


@pytest.mark.parametrize(
    ("is_older", "error", "is_fault"),
    [
        (True, UNKNOWN_FIELD, True),
        (True, 'actions "next;": "next" action cannot advance beyond table 28.', True),
        (True, 'match "ip4.src == $a": Syntax error at `$a\' expecting address set name.', False),
        (False, UNKNOWN_FIELD, False),
    ],
)
def test_flows_that_an_older_node_rejects(broken: Broken, is_older: bool, error: str, is_fault: bool) -> None:
    pod = component_pods(broken.session, "ovs-ovn")[0]
    if is_older:
        broken.changed.edit_object(
            "Pod", pod.key, lambda item: item["spec"]["containers"][0].update(image="kube-ovn:v1.15.1")
        )
    broken.logs[pod.name, "openvswitch", False] = (
        f"2026-01-12T08:20:00.786Z|00025|lflow|WARN|error parsing {error}\n"
    )
    problems = list(check_release(Model(broken.session), NodeSubject.named(pod.node)))
    assert [problem.facts()["own"] for problem in problems] == ["v1.15.1"] * is_fault
    health = Health(0.0, chassis=[ChassisHealth(pod.node, True)], checked=CheckResult(problems))
    assert bool(health.working_nodes()) is not is_fault
    assert len(broken.requests) == is_older


@pytest.mark.parametrize(("tag", "is_read"), [("v1.15.1", True), ("v1.16.2-dpdk", False)])
def test_the_log_of_an_older_node_is_needed(broken: Broken, tag: str, is_read: bool) -> None:
    def time_out(*_: Any, **__: Any) -> bytes:
        raise ApiUnavailableError("timed out")

    pod = component_pods(broken.session, "ovs-ovn")[0]
    broken.changed.edit_object(
        "Pod", pod.key, lambda item: item["spec"]["containers"][0].update(image=f"mirror/kube-ovn:{tag}")
    )
    uncached(broken.session).logs = time_out
    with pytest.raises(UnreadError, match="timed out") if is_read else nullcontext():
        assert not list(check_release(Model(broken.session), NodeSubject.named(pod.node)))


@pytest.mark.parametrize("is_scaled_down", [False, True])
@pytest.mark.parametrize(
    ("log", "follows"),
    [
        pytest.param("I0112 07:00:30.000000 7 a.go:1] attempting to acquire leader lease", True, id="quiet"),
        pytest.param(RECORDS["bad-token"], False, id="own cause"),
        pytest.param(
            "E0112 07:00:30.000000 7 a.go:1] failed to get chassis a: not connected", True, id="cut off"
        ),
        pytest.param("E0112 07:00:30.000000 7 a.go:1] something new", False, id="own error"),
        pytest.param(None, False, id="unread"),
    ],
)
def test_the_databases_precede_the_controller(
    broken: Broken, log: str | None, follows: bool, is_scaled_down: bool
) -> None:
    broken.fail(CONTROLLER, log, state={"running": {}}, lastState={})
    broken.set_available(CONTROLLER, 0)
    if is_scaled_down:
        _, second = broken.findings(
            CentralStopped(Central(CENTRAL, ""), "kube-system", "Deployment", "deployment")
        )
    else:
        broken.fail(CENTRAL, RECORDS["central-address"])
        broken.set_available(CENTRAL, 0)
        _, second = broken.findings()
    assert (second.facts["name"], "caused_by" in second.facts) == (CONTROLLER, follows)
