"""The real kubectl and ko-tui, on a terminal with the same kubeconfig: what they send, run, show and save."""

from __future__ import annotations

import json
import shutil
import subprocess
from collections.abc import Sequence
from pathlib import Path

import pytest

from tests.integration.e2e.pseudoterminal import Pseudoterminal
from tests.integration.e2e.terminal import PROGRAM
from tests.support.logins.kubeconfigs import ACCEPTED, REFUSED, Case
from tests.support.logins.servers import Servers, running_servers

KUBECTL = shutil.which("kubectl") or ""
CASES = ACCEPTED | REFUSED

pytestmark = [
    pytest.mark.skipif(not KUBECTL, reason="kubectl is not installed"),
    pytest.mark.filterwarnings("ignore:This process .* is multi-threaded:DeprecationWarning"),
]


def run_on_terminal(home: Path, command: Sequence[str]) -> bytes:
    """Run a command to its end, answer the prompt of the plugin, and return the output."""
    with Pseudoterminal(home, command) as terminal:
        while not terminal.ended():
            if terminal.read(0.05) and terminal.written.endswith(b"Code: "):
                terminal.type(b"123456\n")
        terminal.read(0)
        return terminal.written


def observe(command: Sequence[str], case: Case, servers: Servers, folder: Path) -> dict[str, object]:
    servers.reset()
    plugin_run = folder / "run"
    plugin_run.unlink(missing_ok=True)
    path = case.write(folder, servers.values)
    original = path.read_bytes()
    output = run_on_terminal(folder / "home", [*command, "--kubeconfig", str(path)])
    assert b"Traceback" not in output and not list(folder.rglob("crash*")), output
    seen = {
        "requests": set(servers.requests),
        "refreshes": {json.dumps(refresh, sort_keys=True) for refresh in servers.refreshes},
        "proxied": {str(request).partition(" HTTP/")[0] for request in servers.proxied},
        "plugin": plugin_run.exists() and json.loads(plugin_run.read_text()),
        "shows the plugin's text": b"login.example" in output,
        "files": sorted(file.name for file in folder.iterdir()),
    }
    view = [KUBECTL, "config", "view", "--raw", "--kubeconfig", str(path)]
    return seen | {"saved": path.read_bytes() != original and subprocess.check_output(view, text=True)}


@pytest.mark.sample(every=20)
@pytest.mark.parametrize("name", CASES)
def test_ko_tui_logs_in_as_kubectl_does(name: str, tmp_path: Path) -> None:
    with running_servers(tmp_path) as servers:
        (tmp_path / "home").mkdir()
        shutil.copy(tmp_path / "ca", tmp_path / "home")
        expected = observe([KUBECTL, "version"], CASES[name], servers, tmp_path)
        assert bool(expected["requests"]) == (name in ACCEPTED)
        assert observe([*PROGRAM, "pods"], CASES[name], servers, tmp_path) == expected
