"""The control plane's health on a real cluster, well and with real faults."""

import copy
import datetime
import json
import re
import shlex
import subprocess
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.kube import api_client
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.snapshot.source import open_snapshot
from ko_tui.backend.access.source import LEASES, PodRef
from ko_tui.backend.commands.ko.diagnose.checks import diagnose
from ko_tui.backend.commands.snapshot.query import SnapshotQuery
from ko_tui.backend.commands.snapshot.save import save_snapshot
from ko_tui.backend.commands.status.collect import collect_health
from ko_tui.backend.commands.status.model import Health
from ko_tui.backend.commands.status.overview import table_commands
from ko_tui.backend.model.checks import check_all
from ko_tui.backend.model.facts import clock as cluster_clock
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.control_plane import translation
from ko_tui.backend.network.control_plane.controller import CONTROLLER, controller_leases
from ko_tui.backend.network.control_plane.failed_pods import all_failed_pods
from ko_tui.backend.network.control_plane.subject import NorthboundRows
from ko_tui.backend.network.control_plane.translation import translation_state
from ko_tui.cli.entry import main
from ko_tui.util.clock import now
from tests.lab.sessions import opened_session
from tests.support.faults.making import at
from tests.support.lab.api import controllers
from tests.support.lab.handle import ApiOnlyLab
from tests.support.lab.places import until
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import CONTROL, NODES, WORKER, WORKER2
from tests.support.moved_clock import MovedClock
from tests.support.prerequisites import needs_kubectl
from tests.support.startup_records import RECORDS

pytestmark = pytest.mark.early


def health_of(lab: RunningLab, **options: Any) -> Health:
    with opened_session(lab, **options) as session:
        return collect_health(session)


def health_when(lab: RunningLab, condition: Callable[[Health], bool]) -> Health:
    """Return the first health for which ``condition`` holds."""
    found: list[Health] = []
    until(lambda: found.append(health_of(lab)) or condition(found[-1]), "the health to show it", step=0.1)
    return found[-1]


def keys(health: Health) -> set[str]:
    return {finding.key for finding in health.findings}


@pytest.mark.taped
def test_a_healthy_cluster(running_lab: RunningLab) -> None:
    assert health_of(running_lab, mode="strict").severity is None
    health = health_of(running_lab)
    assert health.severity is None, health.findings
    assert not health.partial and health.exit_code == 0
    for database in ("nb", "sb"):
        members = health.plane.members[database]  # type: ignore[index]
        assert sorted(m.status.role for m in members) == ["follower", "follower", "leader"]
        assert all(m.storage == "ok" for m in members)
    assert sorted(n.state for n in health.plane.northd) == ["active", "standby", "standby"]
    assert all(c.registered and c.controller == "connected" and c.flows for c in health.chassis)
    assert health.plane.logical_flows and health.plane.mac_bindings is not None
    assert {c.name for c in health.plane.components} >= {
        "ovn-central",
        "ovs-ovn",
        "kube-ovn-cni",
        "kube-ovn-controller",
    }


@needs_kubectl
def test_the_commands_that_were_run_can_be_run_by_hand(running_lab: RunningLab) -> None:
    """One of a kind is: they differ by pod and database alone."""
    listed = table_commands(health_of(running_lab))
    assert len([c for c in listed if "cluster/status" in c]) == 6
    assert len([c for c in listed if "dump-aggregate br-int" in c]) == 3
    kinds = {re.sub(r"(ovn-central|ovs-ovn)-\S+", "POD", c).replace("ovnnb", "ovnsb"): c for c in listed}
    assert len(kinds) >= 8
    for line in kinds.values():
        done = subprocess.run(
            shlex.split(line), env=running_lab.environment(), capture_output=True, text=True
        )
        assert done.returncode == 0 and done.stdout, f"{line}\n{done.stderr}"


@pytest.mark.taped
def test_who_may_not_exec_learns_nothing_bad(
    running_lab: RunningLab, capsys: pytest.CaptureFixture[str]
) -> None:
    """A monitor without the right to ask is no outage: unknown, and why."""
    base = ["--kubeconfig", str(running_lab.kubeconfig), "--context", "noexec", "status"]
    assert main(base) == 3
    said = " ".join(capsys.readouterr().out.split())  # lines are wrapped
    assert "noexec: unknown: " in said and 'User "noexec" cannot get resource "pods/exec"' in said
    assert "critical" not in said and "components 6/6" in said
    assert main([*base, "--json"]) == 3
    assert json.loads(capsys.readouterr().out)["severity"] == "unknown"


DIALS = "error dialing backend: dial tcp 172.18.0.2:10250: connect: connection refused"


@pytest.mark.taped
@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("asked", "status"),
    [("8hq4z", 1), ("2kx7p", 1), ("nobody", 3)],
    ids=["follower", "leader or not", "none"],
)
def test_pods_that_cannot_be_asked_are_not_called_dead(
    running_lab: RunningLab, asked: str, status: int
) -> None:
    """The API server does not get through to the kubelets; the databases are well, by the word of who is asked."""
    path = f"/ovn-central-(?!.*{asked}).*/exec"
    with running_lab.faults.active("http_status", path=path, code=500, message=DIALS):
        health = health_of(running_lab)
    finding, *others = health.findings
    assert {other.key for other in others} <= {"database.stale"}  # unless the leader is the one that responds
    severity = Severity.UNKNOWN if status == 3 else Severity.WARNING
    assert finding.key == "node.unreached" and finding.severity is severity
    assert "connection refused" in finding.evidence and "kubectl" in finding.next_step
    assert "restore" not in finding.next_step and health.exit_code == status


@pytest.mark.taped
def test_a_proxy_that_cuts_every_stream_is_no_dead_database(running_lab: RunningLab) -> None:
    with running_lab.faults.active("cut_stream"):
        health = health_of(running_lab)
    assert keys(health) == {"node.unreached"} and health.exit_code == 3
    assert "proxy" in health.findings[0].next_step


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("daemon", "key"),
    [("follower", "raft.stale_member"), ("ovn-northd", "northd.none"), ("ovsdb-server", "chassis.silent")],
)
def test_a_daemon_that_hangs(changed_lab: RunningLab, daemon: str, key: str) -> None:
    """Its node responds. An active ovn-northd holds the lock, so no other takes over."""
    cluster = changed_lab.cluster
    pid = {
        "follower": cluster.member_pid((cluster.leader("nb") + 1) % 3, "nb"),
        "ovn-northd": cluster.northd_pid([cluster.northd(index) for index in range(3)].index("active")),
        "ovsdb-server": cluster.node_place(WORKER).daemon("ovsdb-server"),
    }[daemon]
    cluster.freeze(pid)
    try:
        health = health_when(changed_lab, lambda h: key in keys(h))
    finally:
        cluster.thaw(pid)
    assert health.findings[0].key == key and "node.unreached" not in keys(health)
    stuck = ["stuck" in member.problem for member in health.plane.members["nb"] if member.problem]
    assert stuck == [True] * (daemon == "follower")
    if daemon == "ovsdb-server":
        assert keys(health) == {key} and daemon in health.findings[0].evidence
    health_when(changed_lab, lambda h: not keys(h))


ENCAP = f"{CONTROL}: ovs-vsctl set Open_vSwitch . external_ids:ovn-encap"
CLIENT_VETH = "$(ovs-vsctl --bare --columns=name find Interface external_ids:iface-id=client.default)"
FAULTS = [  # the key, the change, its undoing, and a value that the finding names
    *(
        ("chassis.address", f"{ENCAP}-ip={address}", f"{ENCAP}-ip={NODES[0].ip}", address)
        for address in ("172.18.0.99", NODES[2].ip, NODES[0].join4)
    ),
    ("chassis.tunnel_type", f"{ENCAP}-type=vxlan", f"{ENCAP}-type=geneve", CONTROL),
    # The pods have 1400, for which 1458 is just enough.
    ("mtu.ovn0", f"{WORKER}: ip link set eth0 mtu 1457", f"{WORKER}: ip link set eth0 mtu 1458", WORKER),
    (
        "node.ovn0_down",
        f"{WORKER}: ip link set ovn0 down",
        f"{WORKER}: ip link set ovn0 up; ip addr replace {NODES[1].join6}/112 dev ovn0 nodad",
        NODES[1].join6,
    ),
    (
        "drift.port_missing",  # it stays in its port groups
        "nb: set Logical_Switch_Port hostile.default name=renamed",
        "nb: set Logical_Switch_Port renamed name=hostile.default",
        "default/hostile",
    ),
    ("node.interface", f"{WORKER}: ip link set eth1 down", f"{WORKER}: ip link set eth1 up", "eth1"),
    (
        "port.down",
        *(f"{WORKER}: ip link set {CLIENT_VETH} {state}" for state in ("down", "up")),
        "default/client",
    ),
    (
        "port.misplaced",
        f"{WORKER2}: ovs-vsctl add-port br-int left -- set Interface left type=internal "
        "external_ids:iface-id=client.default",
        f"{WORKER2}: ovs-vsctl del-port left",
        WORKER2,
    ),
]


@pytest.mark.taped
@pytest.mark.sample(cases=2)
@pytest.mark.parametrize(("key", "change", "undo", "value"), FAULTS, ids=[row[0] for row in FAULTS])
def test_a_fault_is_reported_until_it_ends(
    changed_lab: RunningLab, key: str, change: str, undo: str, value: str
) -> None:
    at(changed_lab, change)
    try:
        finding = health_when(changed_lab, lambda h: key in keys(h)).findings[0]
    finally:
        at(changed_lab, undo)
    assert finding.key == key and value in f"{finding.title} {finding.evidence} {finding.next_step}"
    health_when(changed_lab, lambda h: not keys(h))


@pytest.mark.lab
def test_diagnose_and_a_snapshot_have_the_findings_of_status(tmp_path: Path) -> None:
    with RunningLab() as lab, opened_session(lab) as live:
        lab.cluster.sbctl("chassis-add", "11111111-2222-3333-4444-555555555555", "geneve", "172.18.0.99")
        at(lab, f"{WORKER}: ip link set eth1 down")
        for index in range(3):
            lab.cluster.pause_northd(index)
        expected = {"northd.paused", "chassis.stray", "node.interface", "northd.untranslated"}
        health = health_when(lab, lambda h: keys(h) == expected)
        report = diagnose(live, probes=False)
        save_snapshot(live, tmp_path / "broken.kosnap")
    assert health.exit_code == 2
    problems = [check for check in report.checks if check.severity in ("critical", "warning")]
    # Only diagnose traces the pods, and a source route of the lab misroutes one.
    assert [check for check in problems if check.key != "unreachable.dns"] == health.findings
    with closing(Cluster(open_snapshot(tmp_path / "broken.kosnap"))) as saved:
        again = collect_health(saved)
    assert [(f.severity, f.title, f.evidence) for f in again.findings] == [
        (f.severity, f.title, f.evidence) for f in health.findings
    ]
    assert not again.partial


@pytest.mark.taped
@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("mode", ["read-only", "strict"])
def test_a_change_that_a_paused_northd_leaves(
    changed_lab: RunningLab, mode: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Strict mode cannot read the log, so only a session that stays open can tell that it lasts."""
    changed_lab.labels.freeze("northd")  # else the VIP of Service ovn-northd is a second change
    for index in range(3):
        changed_lab.cluster.pause_northd(index)
    health_when(changed_lab, lambda h: "northd.paused" in keys(h))
    changed_lab.cluster.nbctl("create", "Address_Set", "name=late")
    session = open_session(SessionOptions(kubeconfig=str(changed_lab.kubeconfig), context="admin", mode=mode))
    try:
        first = translation_state(Model(session))
        problems: list[Problem] = []
        monkeypatch.setattr(translation, "NORTHD_DELAY", 1.0)

        def has_fault() -> bool:
            session.refresh()
            problems.extend(check_all(Model(session), NorthboundRows).problems)
            return bool(problems)

        until(has_fault, "the mismatch to last", step=0.1)
    finally:
        session.close()
        changed_lab.cluster.nbctl("destroy", "Address_Set", "late")
        for index in range(3):
            changed_lab.cluster.pause_northd(index, resume=True)
        changed_lab.labels.follow()
    assert not first.overdue and (first.differing == {"Address_Set late"} or first.unchecked)
    assert [(fault.key, fault.label) for fault in problems] == [("northd.untranslated", "Address_Set late")]
    health_when(changed_lab, lambda h: not keys(h))


@pytest.mark.taped
def test_a_stuck_node_without_a_tunnel(changed_lab: RunningLab, monkeypatch: pytest.MonkeyPatch) -> None:
    """Its ovn-controller answers and does nothing, so it does not restore the tunnel either."""
    cluster = changed_lab.cluster
    node, other = NODES[1], NODES[2]

    def on_node(*argv: str) -> str:
        return cluster.node_place(node.name).run(*argv).stdout

    on_node("ovn-appctl", "-t", "ovn-controller", "debug/pause")
    try:
        names = on_node(
            "ovs-vsctl", "--bare", "--columns=name", "find", "Interface", f"options:remote_ip={other.ip}"
        )
        on_node("ovs-vsctl", "del-port", names.strip())
        health = health_when(changed_lab, lambda h: "chassis.tunnel" in keys(h))
        finding = next(f for f in health.findings if f.key == "chassis.tunnel")
        assert (
            finding.title == f"Node {node.name} has no tunnel to {other.name}"
            and finding.facts["address"] == other.ip
        )
        monkeypatch.setattr("ko_tui.backend.network.nodes.daemons.STUCK_SECONDS", 0.0)
        cluster.nbctl("--wait=sb", "sync")
        health = health_when(changed_lab, lambda h: "chassis.stuck" in keys(h))
        paused, *consequences = health.findings
        assert "debug/resume" in paused.next_step
        assert [finding.facts["caused_by"] for finding in consequences] == ["chassis.paused"] * 2
    finally:
        on_node("ovn-appctl", "-t", "ovn-controller", "debug/resume")
    health_when(changed_lab, lambda h: not keys(h))


@pytest.mark.taped
def test_a_label_on_a_dead_pod(changed_lab: RunningLab) -> None:
    changed_lab.labels.on_dead_pod("nb")
    health_when(changed_lab, lambda h: "label.dead_pod" in keys(h))
    changed_lab.labels.follow()


def test_clocks_that_differ(running_lab: RunningLab, monkeypatch: pytest.MonkeyPatch) -> None:
    """Ours is ahead: nothing is wrong with the cluster. A node's is behind: its lease is renewed all the same."""
    for module in (cluster_clock, api_client):  # the lab lives in this process, with the clock as it is
        monkeypatch.setattr(module, "now", lambda: now() + 3600)
    assert not keys(health_when(running_lab, lambda h: bool(h.plane.leases)))
    monkeypatch.undo()
    running_lab.labels.controller_clock = datetime.timedelta(minutes=-20)
    try:
        health = health_when(running_lab, lambda h: bool(keys(h)))
        (finding,) = health.findings
        assert finding.key == "clock.skew" and "20 min behind" in finding.title
    finally:
        running_lab.labels.controller_clock = datetime.timedelta()
    health_when(running_lab, lambda h: not keys(h))


def test_a_lease_from_the_start_of_a_slow_question_is_read_again(own_api: ApiOnlyLab) -> None:
    def renew(seconds_ago: int) -> None:
        time = datetime.datetime.fromtimestamp(now() - seconds_ago, datetime.UTC).isoformat()
        own_api.patch("Lease", CONTROLLER, "kube-system", lambda lease: lease["spec"].update(renewTime=time))

    with opened_session(own_api) as cluster, cluster.question():
        renew(600)
        cluster.source.get(LEASES, "kube-system", CONTROLLER)
        renew(0)
        assert not controller_leases(Model(cluster))[0].behind


@pytest.mark.taped
def test_a_blind_controller(changed_lab: RunningLab, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(
        "ko_tui.backend.network.control_plane.controller.RENEWAL_SECONDS", 1.0
    )  # for which a renewal is waited for
    changed_lab.labels.controller_is_blind = True

    def stale(lease: dict[str, dict[str, str]]) -> None:
        lease["spec"]["renewTime"] = "2026-01-01T00:00:00.000000Z"

    changed_lab.patch("Lease", "kube-ovn-controller", "kube-system", stale)
    health = health_when(changed_lab, lambda h: "controller.blind" in keys(h))
    assert (
        "the databases are healthy"
        in next(f for f in health.findings if f.key == "controller.blind").evidence
    )
    changed_lab.labels.follow()


@pytest.mark.taped
def test_a_controller_that_renews_its_lease_and_serves_nobody(
    changed_lab: RunningLab, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The pod gets a node, and no address, so that the kubelet cannot start it: raft is well all the while."""
    monkeypatch.setattr(controllers, "START_DELAY", 3600.0)

    def placed(pod: dict[str, dict[str, object]]) -> None:
        pod["spec"]["nodeName"] = "kube-ovn-worker"
        since = "2026-01-01T00:00:00Z"
        pod["status"]["conditions"] = [
            {"type": "PodScheduled", "status": "True", "lastTransitionTime": since}
        ]

    def back(pod: dict[str, dict[str, object]]) -> None:
        del pod["spec"]["nodeName"]

    changed_lab.patch("Pod", "pending", "default", placed)
    health = health_when(changed_lab, lambda h: "controller.pods_wait" in keys(h))
    finding = next(f for f in health.findings if f.key == "controller.pods_wait")
    assert "default/pending" in finding.evidence and "renews its lease" in finding.evidence
    event: dict[str, object] = {
        "metadata": {"name": "pending.1", "namespace": "default"},
        "involvedObject": {"kind": "Pod", "name": "pending", "namespace": "default"},
        "type": "Warning",
        "reason": "AcquireAddressFailed",
        "message": "error=NoAvailableAddress",
    }
    changed_lab.server.store.create(changed_lab.server.catalogue.of("Event"), event)
    health = health_when(changed_lab, lambda h: bool(h.plane.waiting) and bool(h.plane.waiting[0].cause))
    finding = next(f for f in health.findings if f.key == "controller.pods_wait")
    assert finding.evidence == "default/pending: error=NoAvailableAddress"
    changed_lab.patch("Pod", "pending", "default", back)
    health_when(changed_lab, lambda h: not keys(h))


def test_an_ovn_central_that_crashes_over_and_over(
    running_lab: RunningLab, capsys: pytest.CaptureFixture[str]
) -> None:
    """One cause, with the kubelet's word for it and the log to read; a trace says the same."""
    pods = [
        p for p in running_lab.server.store.all(running_lab.server.controllers.pods)[0] if "app" in p.labels
    ]
    central = {p.name: p.object["status"] for p in pods if p.labels["app"] == "ovn-central"}
    ended = {"terminated": {"reason": "OOMKilled", "exitCode": 137}}

    def crashing(pod: dict[str, Any]) -> None:
        status = pod["status"] = copy.deepcopy(pod["status"])
        for condition in status["conditions"]:
            condition["status"] = str(condition["type"] not in ("Ready", "ContainersReady"))
        (container,) = status["containerStatuses"]
        waiting = {"waiting": {"reason": "CrashLoopBackOff"}}
        container |= {"ready": False, "restartCount": 7, "state": waiting, "lastState": ended}

    said = 'unable to upgrade connection: container not found ("ovn-central")'
    fault = running_lab.faults.add("http_status", path="/ovn-central-.*/exec", code=500, message=said)
    for name in central:
        running_lab.patch("Pod", name, "kube-system", crashing)
    try:
        health = health_when(
            running_lab, lambda h: all(c.available == 0 for c in h.plane.components if "central" in c.name)
        )
        cause, finding = health.findings
        assert cause.severity is Severity.CRITICAL and "memory limit" in cause.next_step
        assert finding.facts["caused_by"] == cause.key and not finding.next_step
        why = "CrashLoopBackOff after 7 restarts, last terminated with OOMKilled (137)"
        assert finding.evidence.endswith(why)
        base = ["--kubeconfig", str(running_lab.kubeconfig), "--context", "admin"]
        assert main([*base, "trace", "default/client", "default/server", "icmp"]) == 3
        assert why in capsys.readouterr().err
    finally:
        running_lab.faults.remove(fault)
        for name, status in central.items():
            running_lab.patch(
                "Pod", name, "kube-system", lambda pod, status=status: pod.update(status=status)
            )
    health_when(running_lab, lambda h: not keys(h))


def test_the_previous_log_is_read_once_and_saved(changed_lab: RunningLab, tmp_path: Path) -> None:
    controllers = changed_lab.server.controllers
    pods = changed_lab.server.store.all(controllers.pods)[0]
    pod = next(pod for pod in pods if pod.labels.get("app") == "kube-ovn-controller")
    status = pod.object["status"]
    log = controllers.previous_logs[pod.name] = tmp_path / "previous.log"
    log.write_text("I1226 23:00:54.000000 7 pod.go:1] deleted payroll/ledger-0\n" + RECORDS["cidr-overlap"])
    container = status["containerStatuses"][0] | {
        "ready": False,
        "restartCount": 7,
        "state": {"waiting": {"reason": "CrashLoopBackOff"}},
        "lastState": {"terminated": {"reason": "Error", "exitCode": 1}},
    }
    crashing = status | {"containerStatuses": [container]}
    changed_lab.patch("Pod", pod.name, "kube-system", lambda item: item.update(status=crashing))
    session = open_session(SessionOptions(kubeconfig=str(changed_lab.kubeconfig), context="admin"))
    try:
        assert [pod.message_key for pod in all_failed_pods(Model(session))] == ["networks_overlap"]
        for redact in (False, True):
            file = tmp_path / f"{redact}.kosnap"
            SnapshotQuery("save", str(file), redact=redact).run(session)
            saved = Cluster(open_snapshot(file))
            health = collect_health(saved)
            (failed,) = all_failed_pods(Model(saved))
            text = saved.source.logs(PodRef(failed.namespace, failed.name, failed.container), previous=True)
            saved.close()
            assert failed.message_key == "networks_overlap"
            own = [
                finding.key for finding in health.findings if finding.key.startswith(("component.", "raft."))
            ]
            assert own == ["component.failed"]
            assert (b"payroll" in text, b"10.16.0.0/24" in text) == (not redact, not redact)
        del controllers.previous_logs[pod.name]
        assert [pod.message_key for pod in all_failed_pods(Model(session))] == ["networks_overlap"]
    finally:
        session.close()
        changed_lab.patch("Pod", pod.name, "kube-system", lambda item: item.update(status=status))


def test_a_repeated_status_sees_a_write_at_its_next_refresh(
    changed_lab: RunningLab, monkeypatch: pytest.MonkeyPatch
) -> None:
    clock = MovedClock(monkeypatch)
    session = open_session(
        SessionOptions(kubeconfig=str(changed_lab.kubeconfig), context="admin", is_long_lived=True)
    )
    writes = session.writes["nb"]

    def refresh() -> Health:
        clock.advance(10)
        return collect_health(session)

    try:
        assert "port.disabled" not in keys(refresh())
        until(lambda: writes.state is not None, "the watch of the northbound file")
        before = writes.state
        changed_lab.cluster.nbctl("--wait=sb", "lsp-set-enabled", "client.default", "disabled")
        until(lambda: writes.state != before, "the write to be noticed")
        health = refresh()
        assert "port.disabled" in keys(health)
        assert all(chassis.was_queried for chassis in health.chassis)
    finally:
        changed_lab.cluster.nbctl("--wait=sb", "clear", "Logical_Switch_Port", "client.default", "enabled")
        session.close()
