"""What diagnose makes on a real cluster: pods that really serve, and nothing left."""

import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest
import yaml

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.guard.rbac import rbac_objects
from ko_tui.backend.access.kube.client import open_live
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.ko.diagnose.probes import diagnose_with_probes, plan_probe
from ko_tui.backend.commands.ko.diagnose.settings import DEFAULTS
from ko_tui.backend.commands.temporary.journal import (
    ObjectKey,
    RunJournal,
    discard,
    read_journals,
    save,
)
from ko_tui.backend.commands.temporary.manifests import MANAGED_BY_LABEL, MANAGER
from ko_tui.backend.model.severity import Severity
from ko_tui.cli.entry import main
from tests.integration.e2e.terminal import PROGRAM, Terminal
from tests.support.lab.api.identity import User
from tests.support.lab.places import NETNS, LabFailed, until
from tests.support.lab.running import RunningLab
from tests.support.lab.topology import CONTROL, NAMESPACE, WORKER, WORKER2
from tests.support.prerequisites import needs_tmux
from tests.support.rbac_resources import RBAC

pytestmark = pytest.mark.lab
SUBNET = "ovn-default"


@pytest.fixture(scope="module")
def lab() -> Iterator[RunningLab]:
    """A lab of its own, in which pods are created."""
    with RunningLab() as running:
        yield running


@pytest.fixture(autouse=True)
def state(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    return tmp_path / "ko-tui" / "created"


@pytest.fixture(scope="module")
def operator(lab: RunningLab, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The kubeconfig of a member of the printed operator role, and of nothing else."""
    admin = open_live(str(lab.kubeconfig), "admin")
    for item in rbac_objects("operator"):
        if item["kind"] in RBAC:
            admin.create(RBAC[item["kind"]], item["metadata"].get("namespace", ""), item)
    admin.close()
    lab.server.authenticator.tokens["operator"] = User("operator", ("ko-tui:operator",))
    content = yaml.safe_load(lab.kubeconfig.read_text())
    content["users"] = [{"name": "admin", "user": {"token": "operator"}}]
    path = tmp_path_factory.mktemp("operator") / "kubeconfig"
    path.write_text(yaml.safe_dump(content))
    return path


def words(kubeconfig: Path, *more: str) -> list[str]:
    return [more[0], "--kubeconfig", str(kubeconfig), "--context", "admin", "--allow-write", *more[1:]]


def ours(lab: RunningLab) -> list[str]:
    """The objects that carry our label, pods of our DaemonSets too."""
    found = []
    for kind in ("Pod", "Service", "DaemonSet"):
        entries = lab.server.store.all(lab.server.catalogue.of(kind), NAMESPACE)[0]
        found += [e.name for e in entries if e.labels.get(MANAGED_BY_LABEL) == MANAGER]
    return sorted(found)


def nothing_left(lab: RunningLab) -> None:
    assert ours(lab) == []
    assert read_journals() == ([], set())
    prefix = lab.cluster.netns("")
    until(lambda: not list(NETNS.glob(f"{prefix}*ko-tui*")), "the pods' networks to be gone")
    until(lambda: "ko-tui" not in lab.cluster.nbctl("show") + lab.cluster.nbctl("lb-list"), "their ports too")


def diagnose_argv(lab: RunningLab) -> list[str]:
    return [
        sys.executable,
        "-m",
        "ko_tui",
        *words(lab.kubeconfig, "diagnose", "subnet", SUBNET, "--yes", SUBNET),
    ]


@pytest.mark.gate
def test_a_killed_run_is_found_and_removed(
    lab: RunningLab, capsys: pytest.CaptureFixture[str], state: Path
) -> None:
    with subprocess.Popen(diagnose_argv(lab), stderr=subprocess.DEVNULL, stdin=subprocess.DEVNULL) as process:
        until(lambda: len(ours(lab)) == 5, "the Service, the DaemonSet and its pods", step=0.01)
        process.send_signal(signal.SIGKILL)
    left = ours(lab)
    assert len(left) == 5 and len(list(state.glob("*.json"))) == 1
    assert main(words(lab.kubeconfig, "preflight")) == 0
    told = capsys.readouterr().err
    assert "was killed" in told and sum(name in told for name in left) == 2
    assert main(["cleanup", "--kubeconfig", str(lab.kubeconfig), "--context", "admin"]) == 1
    assert "read-only" in capsys.readouterr().err and ours(lab) == left
    assert main(words(lab.kubeconfig, "cleanup", "--yes", "cleanup")) == 0
    nothing_left(lab)


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGHUP])
def test_a_run_that_is_told_to_stop_removes_what_it_made(lab: RunningLab, number: signal.Signals) -> None:
    argv = diagnose_argv(lab)
    with subprocess.Popen(
        argv, stderr=subprocess.PIPE, stdout=subprocess.DEVNULL, stdin=subprocess.DEVNULL
    ) as process:
        assert process.stderr is not None
        for line in process.stderr:
            if b"creating services" in line:
                break
        process.send_signal(number)
        rest = process.stderr.read()
    assert process.returncode == 128 + number and b"Traceback" not in rest
    nothing_left(lab)


@pytest.mark.e2e
@needs_tmux
def test_the_screen_tells_of_a_killed_run_and_diagnose_cleans_up_when_the_terminal_is_closed(
    lab: RunningLab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))  # as the terminal has it
    gone = RunJournal("0badcafe", "diagnose", "admin", lab.url, NAMESPACE, "2026-01-02T03:04:05Z")
    gone.objects.append(ObjectKey("services", NAMESPACE, "ko-tui-node-port-0badcafe"))
    save(gone)
    argv = [*PROGRAM, "--kubeconfig", str(lab.kubeconfig), "--context", "admin", "--allow-write"]
    with Terminal(argv, tmp_path, width=120, height=40) as terminal:
        terminal.wait("Leftover objects", "2026-01-02T03:04:05Z", "Northbound DB  3/3")
    with Terminal([*argv, "diagnose", "subnet", SUBNET], tmp_path, width=120, height=40) as terminal:
        terminal.wait("Creates a DaemonSet", f"Type {SUBNET} to continue")
        assert ours(lab) == []
        terminal.type(SUBNET)
        terminal.keys("Enter")
        until(lambda: len(ours(lab)) == 5, "the Service, the DaemonSet and its pods", step=0.01)
    until(lambda: ours(lab) == [], "what was made to be removed")
    discard(gone)
    until(lambda: read_journals() == ([], set()), "the journal to be gone")
    nothing_left(lab)


def opened(lab: RunningLab) -> Cluster:
    return open_session(SessionOptions(str(lab.kubeconfig), "admin", mode="allow-write"))


def test_diagnose_tries_servers_in_the_subnet_and_a_node_port(lab: RunningLab) -> None:
    """The pods really serve, and are reached from every node while they are there. Kube-OVN's pinger itself is not
    packaged: that it is given the right targets is seen in the request."""
    session = opened(lab)
    reached: set[tuple[str, str, bool]] = set()
    during: list[str] = []

    def look(_checks: object) -> None:
        if during:
            return
        during.extend(ours(lab))
        pods = lab.server.store.all(lab.server.catalogue.of("Pod"), NAMESPACE)[0]
        for entry in pods:
            if entry.labels.get(MANAGED_BY_LABEL) == MANAGER:
                address = entry.object["status"]["podIP"]
                reached.update(
                    (node, address, serves(lab, node, address)) for node in (CONTROL, WORKER, WORKER2)
                )

    asked = len(lab.audit)
    report = diagnose_with_probes(
        session, plan_probe(session, "subnet", "ovn-default"), on_checks=look, cancel=Cancel()
    )
    session.close()
    assert len(during) == 5 and len(reached) == 9 and all(good for *_, good in reached)
    made = [check for check in report.checks if check.key.startswith("probe.")]
    assert [c.severity for c in made] == [Severity.OK] * 5
    pingers = [
        r.query for r in lab.audit[asked:] if "kube-ovn-pinger" in r.query and r.path.endswith("/exec")
    ]
    assert len(pingers) == 3
    for query in pingers:
        for _, address, _ in reached:
            assert (
                f"tcp-{address}-{DEFAULTS.tcp_port}" in query
                and f"udp-{address}-{DEFAULTS.udp_port}" in query
            )
        assert "tcp-172.18.0.2-30" in query
    nothing_left(lab)


def serves(lab: RunningLab, node: str, address: str) -> bool:
    """Whether a node reaches it, some seconds after it is ready at the latest: its flows come to each node later."""
    # Its network alone: a node has a /tmp of its own, where this Python may be.
    net = ("nsenter", f"--net=/proc/{lab.cluster.node_place(node).pid}/ns/net", "--")
    argv = (*net, sys.executable, "-c", _CONNECT, address, str(DEFAULTS.tcp_port), str(DEFAULTS.udp_port))
    with suppress(LabFailed):
        until(lambda: subprocess.run(argv, capture_output=True).returncode == 0, address)
        return True
    return False


_CONNECT = """
import socket, sys
address, tcp, udp = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
socket.create_connection((address, tcp), 3).close()
asking = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
asking.settimeout(3)
asking.sendto(b"x", (address, udp))
assert asking.recv(10) == b"x"
"""


def test_diagnose_asks_before_it_makes_anything(
    lab: RunningLab, operator: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    created = [r for r in lab.audit if r.verb == "create" and r.path.endswith(("/services", "/daemonsets"))]
    assert main(words(lab.kubeconfig, "diagnose", "subnet", "ovn-default")) == 2
    assert "Creates a DaemonSet" in capsys.readouterr().err
    assert main(words(lab.kubeconfig, "diagnose", "subnet", "vpc2-net", "--yes", "vpc2-net")) == 2
    assert "in the VPC vpc2" in capsys.readouterr().err
    read_only = ["diagnose", "node", WORKER, "--kubeconfig", str(lab.kubeconfig), "--context", "admin"]
    assert main(read_only) == 3  # the lab has no pinger to ask
    now = [r for r in lab.audit if r.verb == "create" and r.path.endswith(("/services", "/daemonsets"))]
    assert len(now) == len(created)
    assert main(words(operator, "diagnose", "node", WORKER, "--yes", WORKER, "--all")) == 3
    out = capsys.readouterr().out
    assert "all created objects were removed" in out and "on every node" in out
    nothing_left(lab)
    assert [r.path for r in lab.audit if r.user == "operator" and r.code == 403] == []
