"""Faults of a real cluster for which ``why`` or ``status`` once stated a false cause."""

import pytest

from ko_tui.backend.access.cluster.pods import CENTRAL, PINGER
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.commands.status.query import Status
from ko_tui.backend.commands.why.query import Why
from ko_tui.backend.model.facts.clock import cluster_now
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.nodes.logs import NodeLogs, check_logs
from ko_tui.backend.network.subnets.refusals.check import find_refusal
from ko_tui.backend.network.subnets.refusals.subject import OUT_OF_RANGE, PendingPod
from ko_tui.ovn.explain.logs.messages import parse_line
from ko_tui.util.escaping import utc_time
from tests.support.causes.pods import ovn
from tests.support.changed_rows import ChangedCluster
from tests.support.examples.control_plane import empty_northbound
from tests.support.examples.nodes import NODE, log_errors
from tests.support.examples.refusals import add_event
from tests.support.problem_examples import patched

POD = "default/server"
PENDING = {"phase": "Pending", "podIP": "", "podIPs": [], "conditions": []}


def why(cluster: ChangedCluster, name: str = POD) -> dict[str, Finding]:
    return {finding.key: finding for finding in Why(name).run(cluster.session).findings}


def status(cluster: ChangedCluster) -> dict[str, Finding]:
    return {finding.key: finding for finding in Status().run(cluster.session).findings}


def ago(cluster: ChangedCluster, seconds: float) -> str:
    return utc_time(cluster_now(cluster.session) - seconds)


def unplug(cluster: ChangedCluster) -> str:
    """Remove the interface of the pod, and return its node."""
    node = Model(cluster.session).object(Pod, POD).node
    cluster.set_south("Port_Binding", "logical_port=server.default", chassis=["set", []])
    cluster.edit_interfaces(node, "server.default", external_ids=["map", []])
    return node


def test_an_empty_database_is_the_cause_and_its_old_file_is_named(cluster: ChangedCluster) -> None:
    empty_northbound(cluster)
    backup = "/etc/ovn/ovnnb_db.db.backup-1798787015-2bbc9d"
    cluster.set_log(cluster.session.app_pods(CENTRAL)[0].name, f"backup /etc/ovn/ovnnb_db.db to {backup}")
    assert next(iter(status(cluster))) == "northbound.empty"
    assert backup in why(cluster)["northbound.empty"].evidence


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("event", ["FailedMount", "NetworkNotReady"])
def test_a_pod_waits_for_a_missing_network_plugin(cluster: ChangedCluster, event: str) -> None:
    ready = {"type": "Ready", "status": "False", "message": "container runtime network not ready"}
    cluster.patch_object("Node", unplug(cluster), status={"conditions": [ready]})
    patched("Pod", POD, status=PENDING)(cluster)
    add_event(cluster, POD, type="Warning", reason=event, message="not registered")
    finding = status(cluster)["pod.not_started"]
    assert finding.facts["caused_by"] == "node.not_ready"
    assert "not a network fault" not in str(finding)
    assert "/etc/cni/net.d" in why(cluster)["node.not_ready"].next_step


@pytest.mark.parametrize(("age", "is_critical"), [(2, False), (100, True)])
def test_a_new_pod_may_lack_its_address(cluster: ChangedCluster, age: int, is_critical: bool) -> None:
    cluster.patch_object("Pod", POD, metadata={"creationTimestamp": ago(cluster, age)}, status=PENDING)
    assert any(step.severity is Severity.CRITICAL for step in why(cluster).values()) is is_critical


def test_a_pod_without_its_image_is_connected(cluster: ChangedCluster) -> None:
    container = {"name": "c", "state": {"waiting": {"reason": "ErrImageNeverPull"}}}
    patched("Pod", POD, status={"phase": "Pending", "containerStatuses": [container]})(cluster)
    findings = why(cluster)
    assert findings["network.containers"].evidence == "ErrImageNeverPull"
    assert "network.starting" not in findings


@pytest.mark.parametrize(("address", "is_foreign"), [("10.88.0.2", True), ("10.16.0.99", False)])
def test_an_address_from_another_plugin(cluster: ChangedCluster, address: str, is_foreign: bool) -> None:
    unplug(cluster)
    patched("Pod", POD, status={"podIP": address, "podIPs": [{"ip": address}]})(cluster)
    assert ("foreign_address" in why(cluster)["port.unbound"].facts) is is_foreign


def test_a_skipped_subnet(cluster: ChangedCluster) -> None:
    cluster.patch_object("Subnet", "ovn-default", status={"v4availableIPs": 0})
    metadata = {"namespace": "default", "name": "fixed", "annotations": ovn(ip_address="10.16.9.9")}
    cluster.add_object("Pod", {"metadata": metadata, "status": PENDING})
    model = Model(cluster.session)
    pod = model.object(Pod, "default/fixed")
    line = f"failed to get static ip 10.16.9.9, mac <nil>, subnet other, err {OUT_OF_RANGE}"
    refusal = find_refusal(model, PendingPod.of(pod), pod, OUT_OF_RANGE, line)
    assert line in refusal.facts()["seen"]


@pytest.mark.parametrize(("last", "count"), [("default/gone", 0), (POD, 1)])
def test_errors_about_deleted_pods_are_over(cluster: ChangedCluster, last: str, count: int) -> None:
    log_errors(cluster, (40,))
    daemon = cluster.session.cni(NODE)
    cluster.patch_object("Pod", f"{daemon.namespace}/{daemon.name}", status={"conditions": []})
    cluster.patch_object("Pod", POD, status={"podIP": "", "phase": "Pending", "conditions": []})
    line = "{} E0101 06:51:27.000000 1 handler.go:9] no address allocated to pod {} provider ovn"
    events = ((70, "default/gone"), (50, "default/gone"), (30, "default/gone"), (10, last))
    cluster.set_log(daemon.name, "\n".join(line.format(ago(cluster, age), pod) for age, pod in events))
    assert len(check_logs(Model(cluster.session), NodeLogs(NODE, NODE))) == count


def test_a_crashing_dns_server_is_quoted(cluster: ChangedCluster) -> None:
    error = "/etc/coredns/Corefile:13 - Error during parsing: Unknown directive 'forwrd'"
    container = {"name": "coredns", "state": {"terminated": {"reason": "Error", "exitCode": 1}}}
    pod = next(pod for pod in Model(cluster.session).objects(Pod) if pod.name.startswith("coredns"))
    cluster.patch_object("Pod", pod.key, status={"containerStatuses": [container]})
    cluster.set_log(pod.name, error)
    assert error in status(cluster)["component.failed"].evidence
    (problem,) = Why("svc/kube-system/kube-dns").run(cluster.session).view.other_problems
    assert error in problem.evidence


def test_a_recovered_pinger_and_its_permanent_error(cluster: ChangedCluster) -> None:
    pod = cluster.session.app_pods(PINGER)[0]
    ending = {"exitCode": 1, "startedAt": ago(cluster, 40), "finishedAt": ago(cluster, 30)}
    container = {"name": "pinger", "ready": True, "restartCount": 3, "lastState": {"terminated": ending}}
    container["state"] = {"running": {"startedAt": ago(cluster, 20)}}
    cluster.patch_object("Pod", pod.key, status={"containerStatuses": [container]})
    cluster.set_log(pod.name, 'E0101 07:04:04.963772 1 ovn.go:46] failed to run command "ovn-appctl version"')
    finding = status(cluster)["component.failed"]
    assert "restarted recently" in finding.title
    assert "appctl" not in finding.evidence


@pytest.mark.parametrize(("name", "key"), [("", "no_system_id"), ("b", "address_taken")])
def test_a_chassis_without_a_name(name: str, key: str) -> None:
    text = f"'a' already has encap ip '172.19.0.12' and type 'geneve', cannot duplicate on '{name}'"
    assert parse_line(f"2027-01-01T07:09:12.299Z|00040|chassis|WARN|{text}").key == key
