"""Why a pod has no network, on the saved model; tests/lab/test_why.py has the steps."""

import json
from typing import Any

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.source import ApiUnavailableError, Cancel, Listing, Resource
from ko_tui.backend.commands.pod_states.pod_network import pod_network
from ko_tui.backend.commands.query import Frontend
from ko_tui.backend.commands.why.pod import pod_steps
from ko_tui.backend.commands.why.query import Why
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.names.lookup import find_endpoint
from ko_tui.backend.model.severity import PASSED
from ko_tui.backend.network.subnets.refusals.subject import subnet_names
from ko_tui.cli.entry import main
from ko_tui.ovn.explain.outputs.explain import explain_state
from tests.support.changed_model import NO_NODE, Change, changed_model
from tests.support.changed_rows import ChangedCluster
from tests.support.saved import MODEL_COMMAND, MODEL_FILE, ON_MODEL

SANDBOX = (
    "Failed to create pod sandbox: rpc error: code = Unknown desc = failed to setup network for sandbox "
    '"705b19": plugin type="kube-ovn" failed (add): RPC failed; request ip return 500 '
)


@pytest.mark.parametrize(
    ("row", "title"),
    [
        (
            ("sb", "Port_Binding", "client.default", NO_NODE),
            "The port of default/client is not bound to any node",
        ),
        (
            ("sb", "Port_Binding", "client.default", {"up": False}),
            "has not installed the flows of port client.default",
        ),
        (
            ("nb", "Logical_Switch_Port", "client.default", {"name": "other"}),
            "default/client has no logical port in OVN",
        ),
        (
            ("nb", "Logical_Switch_Port", "client.default", {"enabled": False}),
            "Port client.default of default/client is disabled",
        ),
    ],
)
def test_the_databases_tell_the_missing_step(row: Change, title: str) -> None:
    session = changed_model(row)
    report = pod_network(session, find_endpoint(session, "default/client", "default"))
    first = next(step for step in report.checks if step.severity not in PASSED)
    assert title in first.title and first.next_step
    assert report.title.startswith("default/client has no network: ")
    assert report.title.count("default/client") == report.title.count(":") == 1


def test_every_nic_of_a_pod_is_checked() -> None:
    session = changed_model(("sb", "Port_Binding", "multi.default.net1.default.ovn", NO_NODE))
    report = pod_steps(
        session, find_endpoint(session, "default/multi", "default"), Cancel(), Frontend(), probe=False
    )
    assert report.title.startswith("default/multi@net1.default.ovn has no network")


def test_a_pod_that_is_deleted_lacks_nothing() -> None:
    session = changed_model()
    ending = replace(find_endpoint(session, "default/client", "default"), phase="Terminating")
    (check,) = pod_network(session, ending).checks
    assert (check.severity, check.evidence) == ("info", "it is being deleted")


def test_a_nic_without_the_name_of_its_subnet_has_that_of_its_network() -> None:
    model = Model(changed_model())
    pod = model.object(Pod, "default/pending")
    assert pod is not None
    assert subnet_names(model, pod, "net1.default.ovn") == ["attach-net"]


def test_a_trace_from_a_pod_without_a_network_names_the_command(capsys: pytest.CaptureFixture[str]) -> None:
    assert main([ON_MODEL, "trace", "default/pending", "default/client", "icmp"]) != 0
    assert f"{MODEL_COMMAND} why default/pending" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("error", "text"),
    [
        (
            "no address allocated to pod prod/web-0 provider ovn, please see",
            "ko-tui why prod/web-0",
        ),
        (
            "route is not ready for pod ns1/sts-0 provider ovn, please see",
            "ko-tui why ns1/sts-0",
        ),
        (
            "configure nic eth0 for pod a/b failed: network not ready after 200 ping",
            "gateway of the subnet",
        ),
        ("resolve MAC address of 192.168.72.2 timeout", "Gateway 192.168.72.2"),
        ("something new", "something new"),
    ],
)
def test_the_kubelets_event_is_explained(error: str, text: str) -> None:
    state = explain_state(f"  Warning  FailedCreatePodSandBox  3m52s  kubelet  {SANDBOX}{error}\n" * 2)
    assert state is not None and state.kind == "events"
    (row,) = state.problems
    assert text in row


def test_the_same_as_json(capsys: pytest.CaptureFixture[str]) -> None:
    assert main([ON_MODEL, "why", "default/pending", "--json"]) == 1
    report = json.loads(capsys.readouterr().out)
    assert [step["key"] for step in report["findings"]] == ["pod.node"]


def test_a_node_that_does_not_exist_is_the_cause() -> None:
    session = changed_model()
    nic = replace(find_endpoint(session, "default/client", "default"), node="gone")
    (step,) = pod_network(session, nic).checks
    assert (step.key, step.severity, step.title) == (
        "pod.missing_node",
        "critical",
        "Node gone does not exist",
    )


def test_an_assumed_path_is_only_allowed(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["--demo", "why", "default/client"]) == 0
    lines = capsys.readouterr().out.splitlines()
    assert lines[0].startswith("· Allowed: ")  # the demo lacks the conntrack tables
    assert max(map(len, lines[: lines.index("")])) < 78


@pytest.mark.parametrize("nat_outgoing", [True, False])
def test_the_way_out_has_a_remark_without_nat(nat_outgoing: bool) -> None:
    cluster = ChangedCluster()
    cluster.patch_object("Subnet", "ovn-default", spec={"natOutgoing": nat_outgoing})
    checks = Why("default/client").run(cluster.session).checks
    step = next(check for check in checks if check.facts.get("target") == "outside")
    assert (step.facts["outcome"], "physical network" in step.evidence) == ("allowed", not nat_outgoing)


def test_a_crashing_controller_is_named_beside_another_cause() -> None:
    cluster = ChangedCluster(MODEL_FILE)
    crashing = {
        "name": "kube-ovn-controller",
        "restartCount": 5,
        "state": {"waiting": {"reason": "CrashLoopBackOff"}},
    }
    for pod in Model(cluster.session).objects(Pod, "kube-system"):
        if pod.labels.get("app") == "kube-ovn-controller":
            cluster.patch_object("Pod", pod.key, status={"containerStatuses": [crashing], "conditions": []})
    cluster.patch_object(
        "Deployment", "kube-system/kube-ovn-controller", status={"availableReplicas": 0, "readyReplicas": 0}
    )
    cluster.patch_object("Pod", "default/pending", spec={"nodeName": "kube-ovn-worker"})
    cluster.patch_object(
        "Node", "kube-ovn-worker", status={"conditions": [{"type": "Ready", "status": "False"}]}
    )
    for name in ("default/pending", "vpc2/tenant-b"):
        result = Why(name).run(cluster.session)
        others = [*result.checks, *result.view.other_problems]
        assert [other.severity for other in others if other.key == "component.failed"] == ["critical"]


def test_a_drop_by_the_conntrack_state_at_a_router_port_is_not_checked() -> None:
    flows = changed_model().rows("sb", "Logical_Flow", ("_uuid", "external_ids", "priority")).value
    commits = (
        row for row in flows if row["external_ids"]["stage-name"] == "ls_out_stateful" and row["priority"]
    )
    session = changed_model(
        *(("sb", "Logical_Flow", str(row["_uuid"]), {"actions": "drop;"}) for row in commits)
    )
    assert Why("default/client", ("100.64.0.1", "icmp")).run(session).ok is None
    assert Why("default/client", ("default/server", "icmp")).run(session).ok is False


def test_a_failed_read_is_named_by_its_own_kind(monkeypatch: pytest.MonkeyPatch) -> None:
    session = ChangedCluster().session
    list_objects = session.source.list

    def fail_for_policies(resource: Resource, **options: Any) -> Listing:
        if resource.plural == "networkpolicies":
            raise ApiUnavailableError("It timed out.")
        return list_objects(resource, **options)

    monkeypatch.setattr(session.source, "list", fail_for_policies)
    result = Why("default/client").run(session)
    assert result.ok is None and "NetworkPolicy" in result.title
