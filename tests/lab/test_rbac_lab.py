"""Under the printed RBAC, as a member of its group: everything that reads works on the real cluster, and every
command that was run for it is one that the printed admission policy admits."""

import re
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import parse_qsl

import pytest
import yaml

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.guard.expressions import SEPARATOR, read_only_patterns
from ko_tui.backend.access.guard.rbac import rbac_objects
from ko_tui.backend.access.kube.client import open_live
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.source import PODS, Cancel, ForbiddenError, PodRef, program_name
from ko_tui.backend.commands.ko.diagnose.checks import diagnose
from ko_tui.backend.commands.ko.env_check import env_check
from ko_tui.backend.commands.ko.log.archive import collect_logs as collect_logs
from ko_tui.backend.commands.ko.tuning.query import tuning_check
from ko_tui.backend.commands.snapshot.save import save_snapshot
from ko_tui.backend.commands.status.collect import collect_health
from ko_tui.backend.model.enforcement import check_enforcement
from ko_tui.backend.model.names.lookup import find_endpoint
from ko_tui.backend.model.packets.capture import CaptureRequest, capture, script_argv
from ko_tui.backend.model.packets.errors import CaptureFailed
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.errors import PolicyRefusal
from tests.support.lab.api.identity import User
from tests.support.lab.places import until
from tests.support.lab.running import RunningLab
from tests.support.lab.upgrade import upgraded
from tests.support.rbac_resources import WITH_POLICIES

pytestmark = pytest.mark.lab


@pytest.fixture(scope="module")
def member(running_lab: RunningLab, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    admin = open_live(str(running_lab.kubeconfig), "admin")
    for item in rbac_objects("read-only"):
        admin.create(WITH_POLICIES[item["kind"]], item["metadata"].get("namespace", ""), item)
    admin.close()
    running_lab.server.authenticator.tokens["on-call"] = User("on-call", ("ko-tui:read-only",))
    content = yaml.safe_load(running_lab.kubeconfig.read_text())
    content["users"] = [{"name": "admin", "user": {"token": "on-call"}}]
    path = tmp_path_factory.mktemp("member") / "kubeconfig"
    path.write_text(yaml.safe_dump(content))
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("XDG_STATE_HOME", str(path.parent))
        session = open_session(SessionOptions(kubeconfig=str(path), context="admin"))
        until(lambda: check_enforcement(session, Cancel())[0].enforced, "the policy")
        yield session
        session.close()


@pytest.fixture
def agent(running_lab: RunningLab, member: Cluster) -> Iterator[PodRef]:
    """The privileged container of Kube-OVN 1.17, with the other pods of that release."""
    with upgraded(running_lab):
        member.forget()
        yield member.node_container("kube-ovn-worker")
    member.forget()


def test_the_node_agent_runs_our_reads_and_no_other_command(
    running_lab: RunningLab, member: Cluster, agent: PodRef, tmp_path: Path
) -> None:
    test_reading_works_and_stays_within_the_admission_policy(running_lab, member, tmp_path)
    assert agent.container == "agent"
    assert member.run(agent, ("ip", "xfrm", "policy")).exit_code == 0
    helper = "/kube-ovn/kubectl-ko-node-agent"
    refused = (
        (helper, "--stdio"),
        (helper, "environment"),
        ("cat", "/host/proc/uptime"),
        ("nsenter", "--net=/proc/1/ns/net", "ip", "addr", "show"),
        ("nft", "list", "ruleset"),
        ("python3", "-ISc", "pass"),
        ("sh", "-c", "true"),
        script_argv("lo", CaptureRequest((), count=1)),
    )
    for argv in refused:
        with pytest.raises(ForbiddenError, match="denied request: ko-tui"):
            member.source.exec(agent, argv, timeout=10)
    with pytest.raises(ForbiddenError, match="denied request: ko-tui"):
        member.source.exec(agent, ("ip", "xfrm", "policy"), stdin=b"x", timeout=10)


def test_reading_works_and_stays_within_the_admission_policy(
    running_lab: RunningLab, member: Cluster, tmp_path: Path
) -> None:
    earlier = len(running_lab.audit)
    assert member.namespace == "kube-system"
    assert collect_health(member)
    for line in ("default/client default/server icmp", "default/client svc/kube-system/kube-dns udp 53"):
        assert trace_request(member, parse_line(line)).explained
    assert env_check(member).checks and tuning_check(member).checks
    assert diagnose(member, "all").checks
    collected = collect_logs(member, "all", tmp_path / "logs.tar.gz")
    assert collected.files
    saved = save_snapshot(member, tmp_path / "saved.ko")
    assert not saved.failed, saved.failed
    own = (request for request in running_lab.audit[earlier:] if request.user == "on-call")
    # The test of the policy is meant to be refused.
    requests = [request for request in own if "command=preflight" not in request.query]
    ran = [
        [value for key, value in parse_qsl(request.query, keep_blank_values=True) if key == "command"]
        for request in requests
        if request.path.endswith("/exec")
    ]
    assert len(ran) > 30 and len({program_name(words) for words in ran}) > 8
    lines = [re.compile(line.expression) for line in read_only_patterns()]
    assert [w for w in ran if not any(e.search(SEPARATOR.join(w)) for e in lines)] == []
    assert [(r.verb, r.path) for r in requests if r.code == 403] == []


@pytest.mark.gate
def test_a_refused_capture_names_the_profile_that_allows_it(member: Cluster) -> None:
    request = CaptureRequest((find_endpoint(member, "client", "default"),), seconds=1)
    with pytest.raises(CaptureFailed, match="ko-tui rbac --capture"):
        capture(member, request, cancel=Cancel(), on_seen=lambda _packet: None)


def test_a_refused_connection_test_names_the_profile_that_allows_it(member: Cluster) -> None:
    checks = diagnose(member, "IPPorts", "tcp-10.16.0.13-8080").checks
    assert checks and all("ko-tui rbac --probe" in check.next_step for check in checks)


@pytest.mark.gate
def test_writing_is_refused_here_and_there(member: Cluster) -> None:
    leader = member.leader("nb")
    with pytest.raises(PolicyRefusal, match="read-only"):
        member.run(leader.pod, ("ovn-nbctl", "ls-add", "evil"))
    with pytest.raises(ForbiddenError):
        member.source.delete(PODS, "kube-system", leader.pod.name)
    with pytest.raises(ForbiddenError):
        member.source.exec(PodRef("default", "client"), ["true"])


@pytest.mark.gate
@pytest.mark.parametrize(
    "line",
    [
        "ovn-nbctl ls-add evil",
        "ovn-nbctl --no-leader-only lsp-del server.default",
        "ovn-nbctl show -- ls-add evil",
        "ovs-vsctl add-br evil",
        "ovs-ofctl del-flows br-int",
        "ovs-appctl -t ovs-vswitchd exit",
        "sh -c true",
        "timeout -k 2 5 sh",
        "cat /etc/shadow",
    ],
)
def test_the_server_refuses_what_a_changed_client_would_run(member: Cluster, line: str) -> None:
    """Past the client's own guard: RBAC lets this group exec, the admission policy lets it only read."""
    pod = member.leader("nb").pod if "nbctl" in line else member.ovs("kube-ovn-worker")
    with pytest.raises(ForbiddenError, match="denied request: ko-tui"):
        member.source.exec(pod, line.split(), timeout=10)
    with pytest.raises(ForbiddenError, match="denied request: ko-tui"):
        member.source.exec(pod, ["ovs-vsctl", "show"], stdin=b"x", timeout=10)
