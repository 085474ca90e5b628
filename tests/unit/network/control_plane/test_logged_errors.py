"""Log lines count only in their context, and a claim about a certificate is checked."""

from contextlib import closing

import pytest

from ko_tui.backend.commands.explain.text import explain_text
from ko_tui.backend.model.checks import check_all, check_subjects
from ko_tui.backend.model.facts.clock import cluster_now
from ko_tui.backend.model.facts.logged_errors import failed_syncs, queue_name
from ko_tui.backend.model.findings import finding_of
from ko_tui.backend.model.model import Model
from ko_tui.backend.network.control_plane.controller import controller_leases
from ko_tui.backend.network.control_plane.failed_pods import all_failed_pods
from ko_tui.backend.network.control_plane.leaders import leader_labels
from ko_tui.backend.network.control_plane.subject import Central, Components
from ko_tui.backend.network.nodes.daemons import Disconnected, check_controller
from ko_tui.backend.network.nodes.logs import NodeLogs, check_logs
from ko_tui.backend.network.nodes.subject import NodeSubject
from ko_tui.backend.network.objects.subject import ObjectStatus
from ko_tui.backend.network.subnets.refusals.plugin import SetupFailed
from ko_tui.backend.network.subnets.refusals.subject import PendingPod
from ko_tui.ovn.explain.logs.ending import daemon_error, log_ending
from ko_tui.util.escaping import utc_time
from tests.support.changed_rows import ChangedCluster
from tests.support.examples.control_plane import expire_certificates
from tests.support.examples.nodes import NODE, deny_request, repeat_error
from tests.unit.network.control_plane.broken import CNI, Broken
from tests.unit.network.control_plane.given import findings_with
from tests.unit.network.questions import make

REJECTED = "stream_ssl|WARN|SSL_connect: error:0A000086:SSL routines::certificate verify failed"
REFUSED = "reconnect|INFO|ssl:10.0.0.1:6642: connection attempt failed (Connection refused)"
KLOG = "0112 07:00:30.000000 7 a.go:1]"


@pytest.mark.parametrize(
    ("texts", "is_recent", "key"),
    [
        ([REJECTED, REFUSED], True, "certificate"),
        ([REJECTED, REFUSED, "reconnect|INFO|ssl:10.0.0.2:6642: connected"], True, None),
        ([REJECTED, "reconnect|INFO|unix:/run/db.sock: connected"], True, "certificate"),
        ([REJECTED, "vlog|INFO|opened log file a.log"], True, None),
        (
            [
                "ovsdb_cs|INFO|tcp:a:6642: trying another server",
                "reconnect|INFO|tcp:a:6642: connection attempt timed out",
            ],
            True,
            None,
        ),
        ([REJECTED], False, None),
        ([REFUSED], False, "refused"),
        (["patch|WARN|Bridge 'br-a' not found for network 'a'"], True, None),
        (["main|ERR|something new", "main|INFO|a step"], True, ""),
    ],
)
def test_why_a_daemon_is_not_connected(texts: list[str], is_recent: bool, key: str | None) -> None:
    lines = [f"2026-01-12T07:00:30.000Z|00001|{text}" for text in texts]
    error = daemon_error(lines, len(lines) * is_recent, ["connection"])
    assert (error and (error.message.key if error.message else "")) == key


@pytest.mark.parametrize(
    ("log", "line", "context"),
    [
        (f"E{KLOG} failed to dial apiserver\nI{KLOG} succeeded to dial host", "succeeded", ()),
        (f"E{KLOG} the reason\nE{KLOG} exit status 1\nF{KLOG} giving up", "the reason", ("giving up",)),
        (f"F{KLOG} failed to mv cni config file: structure needs cleaning", "cleaning", ()),
        (f"F{KLOG} failed to dial apiserver: too many open files", "open files", ()),
        (f"E{KLOG} the reason\nF{KLOG} a step: the reason", "a step", ()),
        (
            "+ tool -a\nstart.sh: line 9: tool: command not found\n+ quit",
            "not found",
            ("+ tool -a", "+ quit"),
        ),
    ],
)
def test_an_unknown_error_is_quoted(log: str, line: str, context: tuple[str, ...]) -> None:
    ending = log_ending(log)
    assert ending and line in ending.line and (ending.message, ending.context) == (None, context)


def test_a_panic_has_its_place() -> None:
    stack = "github.com/kubeovn/kube-ovn/pkg/example.run(0x0)\n\t/src/example.go:12 +0x1"
    ending = log_ending(f"panic: example\n\ngoroutine 1 [running]:\n{stack}")
    assert ending and "example.run example.go:12" in ending.crash


@pytest.mark.parametrize("days", [-1, 400])
def test_a_rejected_certificate_is_expired_only_by_its_date(cluster: ChangedCluster, days: int) -> None:
    make(cluster, Disconnected)
    expire_certificates(cluster, days)
    session = cluster.session
    cluster.set_log(session.ovs(NODE).name, f"{utc_time(cluster_now(session))}|00029|{REJECTED}")
    (problem,) = check_controller(Model(session), NodeSubject.named(NODE))
    finding = finding_of(problem, "kube-system")
    assert (finding.facts["message"], "expired on" in finding.evidence) == ("certificate", days < 0)


@pytest.mark.sample(cases=2)
@pytest.mark.parametrize(
    ("days", "lifetime", "cas", "files"),
    [(31, 3650, 1, []), (29, 3650, 1, [2]), (29, 90, 1, []), (9, 9, 1, [2]), (3, 5, 1, []), (-1, 90, 2, [1])],
)
def test_when_certificates_are_due(
    cluster: ChangedCluster, days: int, lifetime: int, cas: int, files: list[int]
) -> None:
    expire_certificates(cluster, days, lifetime, cas)
    assert [len(problem.files) for problem in check_all(Model(cluster.session), Central).problems] == files


def test_a_refused_flow_is_explained_as_an_error() -> None:
    (section,) = explain_text(
        "Error OFPMMFC_INVALID_METER for: OFPT_FLOW_MOD (OF1.4) (xid=0x110): ADD table:19 priority=200 "
        "cookie:0x9e945b1c actions=meter:1,resubmit(,20)"
    ).sections
    assert section.kind == "state" and "meter 1 does not exist" in str(section)


@pytest.mark.parametrize(
    ("log", "key"),
    [
        ("ovsdb-server: I/O error: a.db: write failed (No space left on device)", "no_space"),
        (f"E{KLOG} failed to dial apiserver\nF{KLOG} giving up", "api_server"),
    ],
)
def test_a_known_cause(log: str, key: str) -> None:
    ending = log_ending(log)
    assert ending and ending.message and ending.message.key == key


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(("text", "hangs"), [("a step", True), ("Started workers", False)])
def test_a_plugin_that_its_probe_kills(text: str, hangs: bool) -> None:
    broken = Broken()
    with closing(broken.session):
        killed = {"terminated": broken.ended()["terminated"] | {"exitCode": 137}}
        broken.fail(CNI, f"I{KLOG} {text}", lastState=killed)
        broken.warn("Unhealthy", "Liveness probe failed: connection refused")
        (pod,) = all_failed_pods(Model(broken.session))
        assert pod.hangs == hangs
        no_socket = "dial unix kube-ovn-daemon.sock: connect: connection refused"
        stuck = [
            ("a/own", pod.node, no_socket),
            ("a/far", "other", no_socket),
            ("a/odd", pod.node, "no netns"),
        ]
        findings = broken.findings(
            *(SetupFailed(PendingPod(name, node, "Pod"), error, (), ()) for name, node, error in stuck)
        )
    assert [(each.object, each.next_step) for each in findings if "caused_by" in each.facts] == [
        ("a/own", "")
    ]


@pytest.mark.parametrize(
    ("minutes", "keys"), [((3, 2, 0), ["log.object"]), ((0, 0, 0), []), ((40, 30, 20), [])]
)
def test_an_error_of_a_ready_controller(
    cluster: ChangedCluster, minutes: tuple[int, ...], keys: list[str]
) -> None:
    (lease,) = controller_leases(Model(cluster.session))
    repeat_error(
        cluster, lease.holder, r'err="error syncing add iptables fip \"a\": odd, requeuing"', minutes
    )
    model = Model(cluster.session)
    assert [problem.key for problem in check_all(model, Components).problems] == keys
    assert failed_syncs(model) == {(queue_name("IptablesFIPRule"), "a"): "odd"}


def test_an_unready_object_has_the_error_of_the_controller(cluster: ChangedCluster) -> None:
    metadata = {"name": "a", "creationTimestamp": "2020-01-01T00:00:00Z"}
    cluster.add_object("OvnEip", {"metadata": metadata, "spec": {"type": "nat"}, "status": {"ready": False}})
    (lease,) = controller_leases(Model(cluster.session))
    repeat_error(cluster, lease.holder, 'error syncing add ovn eip "a": odd, requeuing')
    (problem,) = check_subjects(Model(cluster.session), [ObjectStatus("a", "", "OvnEip")]).problems
    assert problem.reason.endswith(": odd") and "grep" not in problem.fix


@pytest.mark.parametrize(
    ("error", "follows"), [("ovs interface a is not ready after 30s", True), ("no netns", False)]
)
def test_a_pod_on_a_disconnected_node(cluster: ChangedCluster, error: str, follows: bool) -> None:
    cause = Disconnected(NodeSubject.named(NODE), "not connected", "ovs")
    stuck = SetupFailed(PendingPod("a/b", NODE, "Pod"), error, (), ())
    findings = findings_with(Model(cluster.session), [cause, stuck])
    assert any("caused_by" in finding.facts for finding in findings) == follows


@pytest.mark.parametrize(
    ("minutes", "daemons"),
    [((3, 2, 0), ["kube-ovn-controller", "ovn-central"]), ((3, 3, 0), []), ((40, 30, 20), [])],
)
def test_a_denied_request_of_a_ready_leader(
    cluster: ChangedCluster, minutes: tuple[int, ...], daemons: list[str]
) -> None:
    (lease,) = controller_leases(Model(cluster.session))
    ((central, _),) = leader_labels(Model(cluster.session))["ovn-sb-leader"]
    for pod in (lease.holder, central):
        deny_request(cluster, pod, minutes)
    found = [problem.facts() for problem in check_all(Model(cluster.session), Components).problems]
    assert [facts["daemon"] for facts in found] == daemons
    assert all((facts["verb"], facts["resource"]) == ("list", "endpointslices") for facts in found)


@pytest.mark.parametrize("has_tunnel", [True, False])
def test_a_logged_lack_of_a_tunnel_is_checked(cluster: ChangedCluster, has_tunnel: bool) -> None:
    session = cluster.session
    chassis = cluster.south_row("Chassis", "hostname=kube-ovn-worker2")["name"] if has_tunnel else "gone"
    text = (
        f"physical|WARN|Failed to locate tunnel to reach main chassis {chassis} for port a. Cloning packets"
    )
    times = (utc_time(cluster_now(session) - age) for age in (30, 20, 10))
    log = "".join(f"{time} {time[:-1]}.000Z|00001|{text}\n" for time in times)
    cluster.set_log(session.ovs("kube-ovn-worker").name, log)
    problems = check_logs(Model(session), NodeLogs("kube-ovn-worker", "kube-ovn-worker"))
    assert [problem.key for problem in problems] == ([] if has_tunnel else ["log.known"])
