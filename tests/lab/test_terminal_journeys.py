"""A trace of a live cluster by keys alone, in tmux and through SSH."""

import os
from pathlib import Path

import pytest

from tests.integration.e2e import ssh
from tests.integration.e2e.terminal import PROGRAM, Terminal
from tests.support.lab.running import RunningLab
from tests.support.prerequisites import needs_tmux
from tests.support.terminal_form import compose

pytestmark = [pytest.mark.e2e, needs_tmux]


@pytest.mark.gate
@pytest.mark.lab
def test_a_trace_of_a_live_cluster_by_keys_alone(running_lab: RunningLab, tmp_path: Path) -> None:
    # A shell that exports its size does not keep the program from seeing that the terminal's changes.
    environment = running_lab.environment(COLUMNS="80", LINES="24")
    with Terminal(PROGRAM, tmp_path, environment=environment) as terminal:
        compose(terminal)
        terminal.keys(":shell", "Enter")
        terminal.wait("kubectl --context admin exec -n kube-system ovn-central")
        terminal.keys("Escape")
        terminal.wait("Allowed: 2 of 2 endpoints")
        terminal.resize(160, 48)
        terminal.wait("Packet and registers")


@pytest.fixture
def sshd(tmp_path: Path) -> ssh.Server:
    if ssh.program() is None:
        if os.environ.get("CI") == "true":
            pytest.fail("sshd must run in CI")
        pytest.skip("sshd is not installed")
    return ssh.serve(tmp_path / "ssh")


@pytest.mark.lab
def test_the_same_through_ssh(running_lab: RunningLab, sshd: ssh.Server, tmp_path: Path) -> None:
    with Terminal(sshd.argv(tmp_path, {"KUBECONFIG": str(running_lab.kubeconfig)}), tmp_path) as terminal:
        compose(terminal)
        terminal.wait("Allowed: 2 of 2 endpoints")
        terminal.keys("q")
        terminal.wait("Quit ko-tui?")
        terminal.keys("Enter")
        terminal.wait("ended with status 0")
