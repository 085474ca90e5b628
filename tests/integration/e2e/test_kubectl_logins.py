"""The real kubectl and ko-tui, on a terminal with the same kubeconfig: what they send, run, show and save."""

import json
import shutil
import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pytest

from tests.integration.e2e.pseudoterminal import Pseudoterminal
from tests.integration.e2e.terminal import PROGRAM
from tests.support.logins.kubeconfigs import (
    ACCEPTED,
    ACCEPTED_BY_KO_TUI,
    API,
    READ_DIFFERENTLY,
    REFUSED,
    REFUSED_BY_KO_TUI,
    Case,
)
from tests.support.logins.servers import Servers, encoded, running_servers
from tests.support.prerequisites import needs_kubectl

KUBECTL = shutil.which("kubectl") or ""
CASES = ACCEPTED | REFUSED

pytestmark = [
    needs_kubectl,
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


def observe(command: Sequence[str], case: Case, servers: Servers, folder: Path) -> dict[str, Any]:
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


def expected_result(name: str, servers: Servers, folder: Path) -> dict[str, Any]:
    """Return what kubectl does with a case, with the known differences of the package."""
    seen = observe([KUBECTL, "version"], CASES[name], servers, folder)
    assert bool(seen["requests"]) == (name in ACCEPTED)
    if equivalent := (ACCEPTED_BY_KO_TUI | READ_DIFFERENTLY).get(name):
        seen = observe([KUBECTL, "version"], equivalent, servers, folder)
    if name in REFUSED_BY_KO_TUI:
        seen["requests"] = set()
    elif name == "password":
        header = ("authorization", f"Basic {encoded('älice:p:w'.encode('latin-1'))}")
        seen["requests"] = {(*request[:-1], header) for request in seen["requests"]}
    elif name == "plugin v1alpha1":
        seen["plugin"][0]["apiVersion"] = f"{API}/v1alpha1"
    elif seen["plugin"] and (cluster := seen["plugin"][0]["spec"].get("cluster")):
        del cluster["certificate-authority-data"]
        cluster["certificate-authority"] = str(folder / "ca")
    return seen


@pytest.mark.sample(cases=5)
@pytest.mark.parametrize("name", CASES)
def test_each_kubeconfig_has_its_expected_result(name: str, tmp_path: Path) -> None:
    with running_servers(tmp_path) as servers:
        (tmp_path / "home").mkdir()
        shutil.copy(tmp_path / "ca", tmp_path / "home")
        expected = expected_result(name, servers, tmp_path)
        assert observe([*PROGRAM, "pods"], CASES[name], servers, tmp_path) == expected
