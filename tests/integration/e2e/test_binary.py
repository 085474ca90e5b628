"""The one file runs on Debian 11, whose C library is old, without Python and without a network."""

import json
import os
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.integration.e2e.terminal import Terminal
from tests.support.folders import ROOT
from tests.support.lab.handle import ApiOnlyLab

MISSING = [name for name in ("micromamba", "mmdebstrap") if not shutil.which(name)]
pytestmark = [
    pytest.mark.e2e,
    pytest.mark.timeout(900),  # it builds the file
    pytest.mark.skipif(bool(MISSING) or os.geteuid() != 0, reason="needs root, micromamba and mmdebstrap"),
]


@pytest.fixture(scope="module")
def bastion(tmp_path_factory: pytest.TempPathFactory) -> list[str]:
    """The words that run a command on a Debian 11 that has ``ko-tui``, and no network."""
    root = tmp_path_factory.mktemp("bastion") / "root"
    listing = ("apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian")
    own_mirror = subprocess.run(listing, check=True, capture_output=True, text=True).stdout.split()[:1]
    subprocess.run(
        ["mmdebstrap", "--quiet", "--variant=extract", "--include=?essential", "bullseye", root, *own_mirror],
        check=True,
    )
    subprocess.run(["make", "binary"], cwd=ROOT, check=True, capture_output=True)
    shutil.copy(ROOT / "dist/ko-tui", root / "usr/bin")
    shutil.copy(ROOT / "ko_tui/demo/demo.kosnap", root / "root/saved.kosnap")
    inside = ("env", "-i", "HOME=/root", "PATH=/usr/bin:/bin", "TERM=xterm-256color", "LANG=C.UTF-8")
    return ["unshare", "--net", "chroot", str(root), *inside]


def test_on_a_bastion(bastion: list[str], tmp_path: Path) -> None:
    def run(*words: str, given: str = "") -> str:
        done = subprocess.run([*bastion, *words], input=given, capture_output=True, text=True, check=False)
        assert done.returncode in (0, 1), done.stderr
        return done.stdout

    assert not run("sh", "-c", "command -v python3 || true")
    assert "⊘ Blocked" in run("ko-tui", "--demo", "trace", "default/server", "prod/api-6b9f7", "tcp", "80")
    assert "TCP 80" in run("ko-tui", "--demo", "why", "prod/api:80")
    assert not run("ko-tui", "--lang", "zh", "--help").isascii()
    assert "web-0" in run("ko-tui", "--snapshot", "/root/saved.kosnap", "pods")
    client = {
        "protocolVersion": "2025-06-18",
        "capabilities": {},
        "clientInfo": {"name": "test", "version": "1"},
    }
    greeting = json.dumps({"jsonrpc": "2.0", "id": 1, "method": "initialize", "params": client})
    assert "serverInfo" in run("ko-tui", "--demo", "mcp", given=f"{greeting}\n")
    with Terminal([*bastion, "ko-tui", "--snapshot", "/root/saved.kosnap"], tmp_path) as terminal:
        terminal.wait("Status", "Pods")
        terminal.keys("2")
        terminal.wait("client", "tenant-b", "2 problems")


@pytest.mark.parametrize("home", [("HOME=/nonexistent",), ()], ids=["read-only", "unknown"])
def test_a_user_without_a_home_is_told_what_to_set(bastion: list[str], home: tuple[str, ...]) -> None:
    root = bastion[bastion.index("chroot") + 1]
    user = (
        "unshare",
        "--net",
        "chroot",
        "--userspec=4321:4321",
        root,
        "env",
        "-i",
        "PATH=/usr/bin:/bin",
        *home,
    )
    command = ("ko-tui", "--demo", "whois", "203.0.113.10")
    refused = subprocess.run([*user, *command], capture_output=True, text=True)
    (line,) = refused.stderr.splitlines()
    assert refused.returncode == 3 and "XDG_CACHE_HOME" in line
    done = subprocess.run([*user, "XDG_CACHE_HOME=/tmp/cache", *command], capture_output=True, text=True)
    assert (done.returncode, done.stderr) == (0, "") and "web-0" in done.stdout


def test_it_logs_in_to_a_cluster(bastion: list[str]) -> None:
    with_network = bastion[bastion.index("chroot") :]
    with ApiOnlyLab() as lab:
        shutil.copy(lab.kubeconfig, Path(with_network[1]) / "root/kubeconfig")
        output = subprocess.check_output(
            [*with_network, "ko-tui", "--kubeconfig", "/root/kubeconfig", "preflight", "--json"]
        )
    assert [test["enforced"] for test in json.loads(output)["admission_policy"]] == [
        False,
        False,
    ]  # both execs ran
