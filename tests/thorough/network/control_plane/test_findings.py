"""What is wrong with a control plane: recorded raft clusters in trouble, and one case for each other rule."""

from collections.abc import Callable
from typing import Any

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.trends import Trends
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.objects import KubeObject, Metadata
from ko_tui.backend.access.replicas.databases import DatabaseName
from ko_tui.backend.commands.status.model import Health
from ko_tui.backend.commands.status.rules import evaluate_health
from ko_tui.backend.model.checks import CheckResult
from ko_tui.backend.model.facts.members import RaftMember
from ko_tui.backend.model.finding import Finding, is_consequence
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.control_plane.central import NorthdHealth
from ko_tui.backend.network.control_plane.controller import LeaseHealth, WaitingPod
from ko_tui.backend.network.control_plane.leaders import LeaderEndpoint
from ko_tui.backend.network.control_plane.raft_state import DISCONNECTED, are_unknown
from ko_tui.backend.network.control_plane.restore import RestoreHealth
from ko_tui.backend.network.control_plane.summary import ControlPlane
from ko_tui.backend.network.control_plane.workloads import ComponentHealth
from ko_tui.backend.network.nodes.conditions import NoJoinPort, NotReady
from ko_tui.backend.network.nodes.daemons import (
    Behind,
    ControllerStopped,
    Disconnected,
    NoFlows,
    OvsPodNotReady,
    Silent,
)
from ko_tui.backend.network.nodes.subject import NodeSubject
from ko_tui.ovn.output.cluster_status import RaftStatus, parse_status
from ko_tui.ovn.output.daemon_errors import silence_kind, why_silent
from ko_tui.ovn.output.northd_status import parse_northd
from ko_tui.util.clock import now
from tests.support.raft_states import recorded, recorded_members
from tests.unit.network.control_plane.given import Given, findings_for

RELEASES = (0, 1)  # the fixture holds each situation of 22.03 first, then of 25.03


def cluster(release: int, situation: str, database: DatabaseName = "nb") -> Given:
    return Given({database: recorded_members(release, situation, database)})


def keys(given: Given) -> list[str]:
    return [f.key for f in findings_for(given)]


@pytest.mark.parametrize("release", RELEASES)
@pytest.mark.parametrize("database", ["nb", "sb"])
def test_recorded_raft_clusters(release: int, database: DatabaseName) -> None:
    assert keys(cluster(release, "-healthy", database)) == []
    assert keys(cluster(release, "-follower-stopped", database)) == ["raft.stale_member"]
    assert keys(cluster(release, "-follower-resumed", database)) == []
    assert keys(cluster(release, "-leader-killed-1s", database)) == ["raft.no_leader"]
    assert keys(cluster(release, "-leader-killed-9s", database)) == ["raft.stale_member"]
    lost = findings_for(cluster(release, "-no-quorum-25s", database))
    assert [f.key for f in lost] == ["raft.no_quorum"]
    assert (
        lost[0].severity is Severity.CRITICAL and "1 of 3 members respond, 2 are needed" in lost[0].evidence
    )


def alone(name: str, *more: RaftMember) -> Given:
    given = Given()
    given.members["nb"] = [recorded(1)[name], *more]
    return given


def test_recorded_members_in_trouble() -> None:
    full = findings_for(alone("raftedge-cluster-status-storage-full"))
    assert [(f.key, f.severity) for f in full] == [
        ("raft.no_leader", Severity.CRITICAL),
        ("raft.status", Severity.CRITICAL),
    ]
    kicked = recorded(1)["raftedge-cluster-status-kicked-member-restarted"]
    found = findings_for(alone("raftedge-cluster-status-member-kicked", kicked))
    stranger = next(f for f in found if f.key == "raft.not_a_member")
    assert kicked.pod in stranger.evidence and "database file" in stranger.next_step
    dead = next(f for f in findings_for(alone("raftedge-cluster-status-member-dead")) if "cc35" in f.title)
    assert "ko-tui --allow-write nb kick cc35" in dead.next_step and "last heard 4 s ago" in dead.evidence
    joining = findings_for(
        alone(
            "raftedge-cluster-status-member-kicked",
            recorded(1)["raftedge-cluster-status-joining-unreachable"],
        )
    )
    assert "raft.joining" in [f.key for f in joining] and "raft.not_a_member" not in [f.key for f in joining]
    assert keys(alone("raftedge-cluster-status-standalone")) == []


def healthy() -> Given:
    """A well cluster, for one thing to be broken in it."""
    given = cluster(1, "-healthy")
    given.members["sb"] = cluster(1, "-healthy", "sb").members["sb"]
    leader = next(m.pod for m in given.members["nb"] if m.status.is_leader)
    given.leader_labels = {"ovn-nb-leader": [(leader, True)]}
    given.northd_states = [NorthdHealth("a", "n1", "active"), NorthdHealth("b", "n2", "standby")]
    given.all_components = [
        ComponentHealth("ovs-ovn", "DaemonSet", 2, 2, 2, 0, ("kubeovn/kube-ovn:v1.14.0",))
    ]
    given.controller_leases = [LeaseHealth("kube-ovn-controller", "c", 3.0)]
    given.leader_endpoints = [LeaderEndpoint("ovn-nb", ("172.18.0.2",))]
    given.mac_binding_count, given.logical_flow_count = 12, 1500
    return given


def changed_member(given: Given, **changed: object) -> None:
    members = given.members["nb"]
    index = next(i for i, m in enumerate(members) if not m.status.is_leader)
    members[index] = replace(members[index], status=replace(members[index].status, **changed))  # type: ignore[arg-type]


N2 = NodeSubject.named("n2")
CASES: list[tuple[str, Severity, Callable[[Given], object]]] = [
    ("component.unavailable", Severity.CRITICAL, lambda h: set_ready(h, 0)),
    ("component.unavailable", Severity.WARNING, lambda h: set_ready(h, 1)),
    ("component.unavailable", Severity.CRITICAL, lambda h: scale_to_0(h, "kube-ovn-controller")),
    ("component.unavailable", Severity.CRITICAL, lambda h: scale_to_0(h, "kube-ovn-cni")),
    ("restore.stopped", Severity.CRITICAL, lambda h: restoring(h, "stopped", central_stopped=True)),
    ("restore.stopped", Severity.WARNING, lambda h: restoring(h, "stopped")),
    ("restore.under_way", Severity.INFO, lambda h: restoring(h, "here")),
    (
        "endpoint.count",
        Severity.WARNING,
        lambda h: h.leader_endpoints.append(LeaderEndpoint("ovn-sb", ("a", "b"))),
    ),
]


def set_northd(given: Given, *states: str) -> None:
    given.northd_states = [NorthdHealth(f"p{i}", "n", state) for i, state in enumerate(states)]


def set_ready(given: Given, available: int) -> None:
    given.all_components = [replace(given.all_components[0], available=available)]


def scale_to_0(given: Given, name: str) -> None:
    given.all_components.append(ComponentHealth(name, "Deployment", 0, 0, 0, 0))


def restoring(given: Given, state: Any, *, central_stopped: bool = False) -> None:
    given.unfinished_restore = RestoreHealth(
        state, "the way on", "start", "at noon", "done: keep", central_stopped, ("ko-tui-restore-1",)
    )


def test_what_stopped_ovn_central_is_said_first_and_alone() -> None:
    given = healthy()
    restoring(given, "stopped", central_stopped=True)
    scale_to_0(given, "ovn-central")
    given.members, given.leader_labels, given.northd_states = {}, {}, []
    given.leader_endpoints = [LeaderEndpoint("ovn-nb", ())]
    assert [f.key for f in findings_for(given)] == ["restore.stopped", "central.stopped"]
    assert findings_for(given)[0].next_step == "the way on"


def test_a_service_without_anybody_to_lead_it_is_no_finding_of_its_own() -> None:
    given = cluster(1, "-no-quorum-25s")
    given.leader_endpoints = [LeaderEndpoint("ovn-nb", ()), LeaderEndpoint("ovn-northd", ())]
    set_northd(given, "paused", "paused")
    assert [f.key for f in findings_for(given)] == ["raft.no_quorum", "northd.paused"]


def test_many_nodes_with_one_trouble_are_one_finding() -> None:
    given = healthy()
    for number in range(12):
        node = f"n{number:02}"
        given.others += [
            NoFlows(NodeSubject.named(f"f{node}")),
            Silent(NodeSubject.named(f"s{node}"), "timed out" if number else "no ovs pod"),
            Disconnected(NodeSubject.named(node), "not connected", "ovs-ovn-x"),
            Behind(NodeSubject.named(f"f{node}"), 3 + number),
        ]
    found = {f.key: f for f in evaluate_health(Health(0.0, checked=CheckResult(given.others)))}
    assert list(found) == ["chassis.no_flows", "chassis.silent", "chassis.disconnected", "chassis.lag"]
    titles = [f.title for f in found.values()]
    assert titles == [
        "br-int on 12 nodes has no flows",
        "12 nodes do not respond",
        "ovn-controller on 12 nodes is not connected",
        "12 nodes are several configurations behind",
    ]
    assert (
        found["chassis.disconnected"].evidence
        == f"not connected: {', '.join(f'n{n:02}' for n in range(10))} ..."
    )
    assert found["chassis.silent"].evidence.startswith("sn00: no ovs pod; sn01: timed out; ")


@pytest.mark.parametrize(
    ("key", "severity", "break_it"), CASES, ids=lambda v: v if isinstance(v, str) else None
)
def test_each_rule(key: str, severity: Severity, break_it: Callable[[Given], object]) -> None:
    given = healthy()
    break_it(given)
    found = findings_for(given)
    finding = next((f for f in found if f.key == key), None)
    assert finding is not None, [f.key for f in found]
    assert finding.severity is severity
    assert finding.title and finding.evidence and finding.effect and finding.next_step
    assert [f.severity for f in found] == sorted((f.severity for f in found), key=list(Severity).index)
    assert (
        Health(0.0, findings=found).exit_code
        == {Severity.CRITICAL: 2, Severity.WARNING: 1, Severity.INFO: 0}[found[0].severity]
    )


def test_a_blind_controller_is_told_from_a_dead_database() -> None:
    given = healthy()
    given.waiting_pods = [WaitingPod("prod/x", "n1", 3240.0), WaitingPod("prod/new", "n1", 5.0)]
    finding = findings_for(given)[0]
    assert (finding.key, finding.title) == (
        "controller.pods_wait",
        "1 pod has had no address for 54 min",
    )
    assert "renews its lease, the databases are healthy" in finding.evidence
    given.members["nb"] = cluster(1, "-no-quorum-25s").members["nb"]
    waiting = next(f for f in findings_for(given) if f.key == "controller.pods_wait")
    assert "renews" not in waiting.evidence


def looks(*states: tuple[float, int, int, int]) -> tuple[list[Finding], Trends]:
    """Return the findings of the last of several states: (time, MAC bindings, logical flows, Raft term)."""
    given = healthy()
    given.trends = Trends(5)
    last, given.mac_binding_count, given.logical_flow_count, last_term = states[-1]
    for at, bindings, flows, term in states[:-1]:
        given.trends.add(
            {"mac_bindings": bindings, "logical_flows": flows, "sb_term": term}, now() - last + at
        )
    given.members["sb"] = [replace(m, status=replace(m.status, term=last_term)) for m in given.members["sb"]]
    return findings_for(given), given.trends


def test_what_grows_and_what_does_not() -> None:
    steady, _ = looks((0, 9_000, 50_000, 3), (60, 9_900, 52_000, 3))
    assert steady == []
    grown, _ = looks((0, 2_000, 50_000, 3), (600, 9_000, 90_000, 3))
    assert [f.key for f in grown] == ["growth.logical_flows_fast", "growth.mac_bindings_fast"]
    assert grown[1].title == "7000 more learned MAC bindings within 10 min"
    flapping, _ = looks((0, 1, 1, 3), (30, 1, 1, 4), (60, 1, 1, 6), (90, 1, 1, 7))
    assert [(f.facts["rises"], f.facts["database"]) for f in flapping] == [(3, "SB")]
    assert looks((0, 1, 1, 3))[0] == []


def test_terms_in_which_nobody_was_elected_are_no_elections() -> None:
    """A member that is cut off raises its term with each attempt, and the cluster takes that over when it is back."""
    assert looks((0, 1, 1, 3), (90, 1, 1, 19))[0] == []
    history = Trends()
    for at, term in enumerate((3, 5, 8, 12)):
        given = healthy()
        changed_member(given, role="candidate", leader="unknown", term=term, status=DISCONNECTED)
        given.trends = history
        history.add(ControlPlane(members=given.members).counts(), float(at))
        found = findings_for(given)
        assert [f.key for f in found] == ["raft.cut_off"]


def test_a_pod_that_is_cut_off_from_both_clusters_is_one_finding() -> None:
    given = healthy()
    for database in ("nb", "sb"):
        members = given.members[database]
        index = next(i for i, m in enumerate(members) if not m.status.is_leader)
        status = replace(members[index].status, role="candidate", leader="unknown", status=DISCONNECTED)
        members[index] = replace(members[index], pod="ovn-central-x", status=status)
    finding, *others = findings_for(given)
    assert not others and finding.title.startswith("ovn-central-x is cut off")
    assert "OVN_Northbound and OVN_Southbound" in finding.evidence and "6643 and 6644" in finding.next_step


def test_an_ovn_central_that_is_down_as_a_whole_is_one_finding() -> None:
    given = healthy()
    for database in ("nb", "sb"):
        why = f'not running: cannot connect to "/var/run/ovn/ovn{database}_db.ctl" (Connection refused)'
        given.members[database] = [
            replace(m, pod=f"p{i}", status=RaftStatus("silent"), problem=why)
            for i, m in enumerate(given.members[database])
        ]
    given.leader_labels, given.leader_endpoints = {}, []
    set_northd(given, "", "", "")
    finding, *others = findings_for(given)
    assert not others and finding.title == "No server of OVN_Northbound or OVN_Southbound responds"
    assert finding.evidence == "p0, p1, p2: not running (Connection refused)"
    stopped = ControllerStopped(NodeSubject.named("n3"), "not running: no pid", "ovs-ovn-y")
    given.others = [Disconnected(N2, "not connected", "ovs-ovn-x"), stopped]
    assert [f.facts.get("caused_by") for f in findings_for(given)] == [None, "database.silent", None]


def test_a_restore_is_only_advised_when_the_members_are_proven_down() -> None:
    given = healthy()
    stuck: dict[str, Any] = {"status": RaftStatus("silent"), "problem": "no response in time"}
    for database in ("nb", "sb"):
        given.members[database] = [replace(m, **stuck) for m in given.members[database]]
    assert "nb restore" not in findings_for(given)[0].next_step, "they run, and their files may be intact"
    for database in ("nb", "sb"):
        given.members[database] = [replace(m, ended=True) for m in given.members[database]]
    assert "nb restore" in findings_for(given)[0].next_step
    for members in given.members.values():
        members[0] = replace(members[0], unreached="Check the proxy.", ended=False)
    finding = findings_for(given)[0]
    assert finding.key == "database.silent" and "nb restore" not in finding.next_step
    for members in given.members.values():
        members[1] = replace(members[1], unreached="Check the proxy.")
    assert all(f.severity is not Severity.CRITICAL for f in findings_for(given)), (
        "two that were not asked may be well"
    )


def test_one_member_that_is_cut_off_does_not_speak_for_two_that_are_silent() -> None:
    """They may be the majority that it has lost."""
    given = healthy()
    for database in ("nb", "sb"):
        first, *others = given.members[database]
        lost = replace(first.status, role="candidate", leader="unknown", status=DISCONNECTED)
        silent: dict[str, Any] = {"status": RaftStatus("silent"), "unreached": "Check the proxy."}
        given.members[database] = [replace(first, status=lost), *(replace(m, **silent) for m in others)]
    status = Health(
        0.0,
        plane=ControlPlane(members=given.members),
        databases_unknown=are_unknown(given.members),
        findings=findings_for(given),
    )
    assert [finding.key for finding in status.findings] == ["node.unreached"]
    assert status.headline == "unknown: 2 of 3 members did not respond" and status.exit_code == 3


def test_a_dead_pod_with_the_leader_labels_is_one_finding() -> None:
    """The Services that have no endpoints for it are told with it; with a new leader marked they lead somewhere."""
    given = healthy()
    names = ("ovn-nb-leader", "ovn-sb-leader", "ovn-northd-leader")
    given.leader_labels = {name: [("dead", False)] for name in names}
    given.leader_endpoints = [LeaderEndpoint(name.removesuffix("-leader"), ()) for name in names]
    finding, *others = findings_for(given)
    assert not others and finding.severity is Severity.CRITICAL
    assert "Services ovn-nb, ovn-sb, ovn-northd have no endpoints" in finding.effect
    assert finding.next_step.endswith("dead ovn-nb-leader- ovn-sb-leader- ovn-northd-leader-")
    leader = next(m.pod for m in given.members["nb"] if m.status.is_leader)
    given.leader_labels = {"ovn-nb-leader": [("dead", False), (leader, True)]}
    given.leader_endpoints = [LeaderEndpoint("ovn-nb", ("172.18.0.2",))]
    assert [(f.key, f.severity) for f in findings_for(given)] == [("label.dead_pod", Severity.WARNING)]


def test_history_forgets_the_oldest() -> None:
    _, history = looks(*((float(at), at, at, 1) for at in range(10)))
    assert history.trend("logical_flows", 9).first == 4
    assert history.trend("nothing", 1) is None


@pytest.mark.parametrize(
    ("stdout", "stderr", "state", "problem"),
    [
        ("Status: active\n", "", "active", ""),
        ("Status: paused\n", "2026|WARN|noise\n", "paused", ""),
        (
            "",
            'ovn-appctl: cannot read pidfile "/var/run/ovn/ovn-northd.pid" (No such process)\n',
            "",
            'not running: cannot read pidfile "/var/run/ovn/ovn-northd.pid" (No such process)',
        ),
        ("Status: napping\n", "", "", "Status: napping"),
        ("", "", "", "no response"),
    ],
)
def test_northd(stdout: str, stderr: str, state: str, problem: str) -> None:
    status = parse_northd(stdout, stderr)
    assert (status.state, status.problem) == (state, problem)


@pytest.mark.parametrize(
    ("stderr", "words"),
    [
        (
            "2026-11-22T21:34:26Z|00001|fatal_signal|WARN|terminating with signal 14 (Alarm clock)\n",
            "no response in time: it is running, but stuck or very busy",
        ),
        (
            'ovn-appctl: cannot connect to "/var/run/ovn/ovnsb_db.ctl" (Connection refused)\n',
            'not running: cannot connect to "/var/run/ovn/ovnsb_db.ctl" (Connection refused)',
        ),
        (
            "ovs-ofctl: /var/run/openvswitch/br-int.mgmt: failed to open socket (Connection refused)\n",
            "not running: /var/run/openvswitch/br-int.mgmt: failed to open socket (Connection refused)",
        ),
        *(
            (f"{start} (Protocol error)\n", "too many waiting clients: it is running, but stuck or very busy")
            for start in (
                'ovn-appctl: cannot connect to "/var/run/ovn/ovnsb_db.ctl"',
                "ovs-vsctl: unix:/var/run/openvswitch/db.sock: database connection failed",
                "ovs-ofctl: /var/run/openvswitch/br-int.mgmt: failed to open socket",
            )
        ),
        ('2026-11-22T21:34:26Z|00001|daemon_unix|WARN|odd\novn-appctl: "x" is odd\n', '"x" is odd'),
        ("\n", "no response"),
    ],
)
def test_why_a_daemon_is_silent(stderr: str, words: str) -> None:
    assert why_silent("", stderr) == words
    assert parse_status("", stderr).problem == words


@pytest.mark.parametrize(
    ("stderr", "kind"),
    [
        ("fatal_signal|WARN|terminating with signal 14 (Alarm clock)\n", "stuck"),
        ('ovn-appctl: cannot connect to "/var/run/ovn/ovnsb_db.ctl" (Connection refused)\n', "not_running"),
        ("", ""),
    ],
)
def test_the_kind_of_a_silence(stderr: str, kind: str) -> None:
    assert silence_kind("", stderr) == kind


def test_the_previous_log_is_advised_for_a_crashing_pod() -> None:
    given = healthy()
    for database, members in given.members.items():
        given.members[database] = [replace(member, status=RaftStatus("silent")) for member in members]
    assert "--previous" not in findings_for(given)[0].next_step
    status = {
        "containerStatuses": [{"restartCount": 1, "state": {"waiting": {"reason": "CrashLoopBackOff"}}}]
    }
    given.central_pods = [
        Pod(KubeObject(Metadata(member.pod), status=status)) for member in given.members["nb"]
    ]
    assert "--previous" in findings_for(given)[0].next_step


def test_the_next_step_can_be_pasted() -> None:
    given = healthy()
    given.central_pods = [Pod(KubeObject(Metadata("p0", "ovn")))]
    set_northd(given, "active", "paused", "")
    members = given.members["nb"]
    last = next(m for m in members if not m.status.is_leader)
    given.members["nb"] = [
        *(m for m in members if m is not last),
        replace(last, status=RaftStatus("silent"), problem="not running"),
    ]
    found = {finding.key: finding for finding in findings_for(given)}
    assert found["northd.paused"].next_step == "kubectl exec -n ovn p1 -- ovn-appctl -t ovn-northd resume"
    assert found["northd.silent"].next_step == "kubectl logs -n ovn p2"
    stale = found["raft.stale_member"]
    assert f"kubectl logs -n ovn {last.pod} " in stale.next_step
    assert f"not responding: {last.pod} on {last.node}" in stale.evidence


def test_services_that_lead_nowhere_are_one_finding() -> None:
    given = healthy()
    given.leader_endpoints = [LeaderEndpoint(name, ()) for name in ("ovn-nb", "ovn-sb", "ovn-northd")]
    given.leader_labels = {}
    finding, *others = findings_for(given)
    assert not others and finding.title == "Services ovn-nb, ovn-sb, ovn-northd have no endpoints"
    assert "-L ovn-nb-leader -L ovn-sb-leader -L ovn-northd-leader" in finding.next_step


def test_a_node_that_is_lost_is_the_only_cause() -> None:
    """With what runs there: a server of both databases, Open vSwitch, a pod of each component."""
    given = healthy()
    for database in ("nb", "sb"):
        members = cluster(1, "-follower-stopped", database).members[database]
        lost = next(i for i, m in enumerate(members) if m.status.kind != "clustered")
        members[lost] = replace(members[lost], pod="central-2", node="n2", unreached="see the kubelet")
        given.members[database] = members
    given.all_components = [ComponentHealth("ovn-central", "Deployment", 3, 2, 3, 0)]
    given.others = [NotReady(N2, "Kubelet stopped posting node status")]
    given.unready_nodes = {"n2": "Unknown"}
    finding, member = findings_for(given)
    assert member.facts["caused_by"] == finding.key
    assert finding.title == "Node n2 is not ready"
    assert finding.evidence == "Kubelet stopped posting node status"
    assert "One more failure and OVN_Northbound and OVN_Southbound may lose quorum" in member.effect


def test_a_part_that_crashes_is_told_once_with_its_log() -> None:
    given = healthy()
    down = ("ovs-ovn-x", "CrashLoopBackOff after 7 restarts, on n2")
    given.all_components = [ComponentHealth("ovs-ovn", "DaemonSet", 2, 0, 2, 7, down=down)]
    given.others = [OvsPodNotReady(N2, "ovs-ovn-x is not ready.")]
    finding, *others = findings_for(given)
    assert (
        all(map(is_consequence, others))
        and "CrashLoopBackOff" in finding.evidence
        and "ovs-ovn-x --previous" in finding.next_step
    )
    given = healthy()
    given.all_components.append(ComponentHealth("kube-ovn-controller", "Deployment", 3, 0, 3, 9))
    given.controller_leases = [LeaseHealth("kube-ovn-controller", "c", 900.0)]
    assert [f.key for f in findings_for(given)] == ["component.unavailable"]


@pytest.mark.parametrize(("available", "cause"), [(0, "component.unavailable"), (1, None)])
def test_what_a_stopped_controller_leaves_undone_is_below_it(available: int, cause: str | None) -> None:
    controller = ComponentHealth("kube-ovn-controller", "Deployment", 3, available, 3, 0)
    findings = {
        finding.key: finding
        for finding in findings_for(Given(all_components=[controller], others=[NoJoinPort(N2), NoFlows(N2)]))
    }
    assert findings[NoJoinPort.key].facts.get("caused_by") == cause
    assert bool(findings[NoJoinPort.key].next_step) == bool(available)
    assert not is_consequence(findings[NoFlows.key])


@pytest.mark.parametrize(
    ("reasons", "seconds", "warns"),
    [
        pytest.param(["leadership_transfer"] * 6, 450, False, id="compactions"),
        pytest.param(["leadership_transfer", "timeout"] * 2, 450, False, id="two timeouts"),
        pytest.param(["timeout", "leadership_transfer"] * 3, 450, True, id="three timeouts"),
        pytest.param(["leadership_transfer"] * 6, 30, True, id="too often for compactions"),
    ],
)
def test_routine_transfers_of_leadership_are_no_problem(
    reasons: list[str], seconds: int, warns: bool
) -> None:
    given = healthy()
    given.trends = Trends()
    for age, reason in zip(range(len(reasons), 0, -1), reasons, strict=True):
        given.trends.add(ControlPlane(members=given.members).counts(), now() - age * seconds)
        given.members["nb"] = [
            replace(
                member, status=replace(member.status, term=member.status.term + 1, election_reason=reason)
            )
            for member in given.members["nb"]
        ]
    assert keys(given) == ["raft.elections"] * warns


@pytest.mark.parametrize("release", RELEASES)
def test_the_reason_of_a_recorded_election_is_read(release: int) -> None:
    statuses = {
        member.status.role: member.status for member in recorded_members(release, "-no-quorum-25s", "nb")
    }
    assert statuses["candidate"].election_reason == "timeout"
