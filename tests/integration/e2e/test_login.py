"""A credential plugin prompts before the UI starts, and later while the UI is suspended."""

import os
import signal
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.integration.e2e.pseudoterminal import Pseudoterminal
from tests.integration.e2e.terminal import PROGRAM
from tests.integration.source_lab import changed_config, lab, module_lab
from tests.support.lab.handle import ApiOnlyLab
from tests.support.logins.kubeconfigs import ACCEPTED, API
from tests.support.logins.servers import running_servers

__all__ = ["lab", "module_lab"]

pytestmark = pytest.mark.filterwarnings("ignore:This process .* is multi-threaded:DeprecationWarning")

ALTERNATE_SCREEN = b"\x1b[?1049h"
# Prompts unless the file "cached" exists, and counts its runs.
SCRIPT = f"""
printf x >>runs
[ -e cached ] || {{ printf "Code $(wc -c <runs): " >/dev/tty && read code && [ "$code" = 42 ]; }} || exit 1
echo '{{"kind": "ExecCredential", "apiVersion": "{API}/v1beta1", "status": {{"token": "admin-token-of-the-lab"}}}}'
"""


@contextmanager
def logged_in(lab: ApiOnlyLab, home: Path, *options: str) -> Iterator[Pseudoterminal]:
    plugin = {"apiVersion": f"{API}/v1beta1", "command": "sh", "args": ["-c", SCRIPT]}
    kubeconfig = changed_config(lab, "prompting", {"exec": plugin})
    config = home / "config.toml"
    config.write_text('start = "openflow"')  # Status waits for databases, which this lab lacks
    command = [*PROGRAM, "--config", str(config), "--kubeconfig", kubeconfig, "--context", "x", *options]
    with Pseudoterminal(home, command) as terminal:
        terminal.until(lambda screen: "Code 1:" in screen)
        assert ALTERNATE_SCREEN not in terminal.written
        terminal.type(b"42\n")
        terminal.until(lambda screen: "now ·" in screen or " ago" in screen)
        yield terminal


def expire(lab: ApiOnlyLab, terminal: Pseudoterminal) -> None:
    lab.faults.add("http_status", code=401, times=1)
    terminal.type(b"r")


def test_the_ui_is_suspended_for_a_prompt_which_can_be_cancelled(lab: ApiOnlyLab, tmp_path: Path) -> None:
    with logged_in(lab, tmp_path) as terminal:
        expire(lab, terminal)
        terminal.until(lambda screen: "Code 2:" in screen)
        terminal.type(b"\x03")
        terminal.until(lambda screen: "The login has expired" in screen)
        terminal.type(b"r")
        terminal.until(lambda screen: "Code 3:" in screen)
        terminal.type(b"42\r")
        terminal.until(lambda screen: "Code" not in screen and "expired" not in screen and "Pods" in screen)
        assert terminal.leave() and terminal.status == 0
    assert (tmp_path / "runs").read_text() == "xxx"


def test_a_silent_renewal_does_not_suspend_the_ui(lab: ApiOnlyLab, tmp_path: Path) -> None:
    with logged_in(lab, tmp_path) as terminal:
        (tmp_path / "cached").touch()
        expire(lab, terminal)
        terminal.until(lambda _: (tmp_path / "runs").read_text() == "xx")
        assert terminal.leave()
        assert terminal.written.count(ALTERNATE_SCREEN) == 1


def test_sigterm_ends_the_ui_during_a_prompt(lab: ApiOnlyLab, tmp_path: Path) -> None:
    with logged_in(lab, tmp_path) as terminal:
        expire(lab, terminal)
        terminal.until(lambda screen: "Code 2:" in screen)
        os.kill(terminal.pid, signal.SIGTERM)
        while not terminal.ended():
            terminal.read(0.05)
        assert terminal.status == 128 + signal.SIGTERM


def test_the_dashboard_reports_an_expired_login_and_never_prompts(lab: ApiOnlyLab, tmp_path: Path) -> None:
    with logged_in(lab, tmp_path, "--dashboard") as terminal:
        expire(lab, terminal)
        terminal.until(lambda screen: "The login has expired" in screen)
        assert terminal.written.count(ALTERNATE_SCREEN) == 1


@pytest.mark.parametrize("redirection", ["| cat", "2>&1 | cat"])
def test_a_login_url_is_shown_before_a_pipe(tmp_path: Path, redirection: str) -> None:
    with running_servers(tmp_path) as servers:
        path = ACCEPTED["plugin with a login URL"].write(tmp_path, servers.values)
        command = [
            "/bin/sh",
            "-c",
            f'"$@" {redirection}; read _',
            "sh",
            *PROGRAM,
            "pods",
            "--kubeconfig",
            str(path),
        ]
        with Pseudoterminal(tmp_path, command) as terminal:
            terminal.until(lambda screen: "recorded" in screen)
            assert b"https://login.example/device" in terminal.written
