"""Each oversized input is refused by a process that has 600 MB of memory and 10 s of CPU time; it needs about 1 s."""

import gzip
import json
import os
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest

from tests.support.file_forms import zipped
from tests.support.folders import FIXTURES

SNAPSHOT = FIXTURES / "real/installs/second-cni.kosnap"
LIMITED = ("prlimit", "--data=600000000", "--cpu=10", sys.executable, "-m", "ko_tui")
GB = 10**9
RECORD = b"OVSDB JSON 2000000000 " + b"0" * 40 + b"\n"
LOG_LINE = b"2027-01-08T07:00:24.213Z|00031|binding|INFO|Claiming lport web-0.default for this chassis.\n"
KUBECONFIG = {
    "current-context": "a",
    "contexts": [{"name": "a", "context": {"cluster": "a", "user": "a"}}],
    "clusters": [{"name": "a", "cluster": {"server": "https://127.0.0.1:1"}}],
    "users": [
        {
            "name": "a",
            "user": {"exec": {"apiVersion": "client.authentication.k8s.io/v1beta1", "command": "true"}},
        }
    ],
}


def write_sparse(path: Path, size: int, head: bytes = b"") -> None:
    path.write_bytes(head)
    os.truncate(path, size)


def write_large_snapshot(path: Path) -> None:
    """Write a snapshot of a few MB whose list of pods declares 700 MB."""
    size = 700_000_000
    manifest = {
        "format": "kosnap/1",
        "taken_at": "2027-01-01",
        "members": {"objects/1.json": {"size": size, "sha256": ""}},
        "objects": [{"group": "", "version": "v1", "plural": "pods", "member": "objects/1.json"}],
    }
    with zipfile.ZipFile(path, "w") as archive:
        archive.writestr("objects/1.json", bytes(4_000_000))
        archive.getinfo("objects/1.json").file_size = size
        archive.writestr("manifest.json", json.dumps(manifest))


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("oversized")
    (folder / "logs").mkdir()
    write_sparse(folder / "zeros", 2 * GB)
    write_sparse(folder / "logs/a.log", 20 * GB, LOG_LINE * 50_000)
    write_sparse(folder / "large.db", 20 * GB, RECORD)
    packed = gzip.compress(bytes(10_000_000)) * 2000
    (folder / "zeros.gz").write_bytes(packed)
    (folder / "nested.zip").write_bytes(zipped({"trace.txt.gz": packed}))
    write_large_snapshot(folder / "large.kosnap")
    (folder / "kubeconfig").write_text(json.dumps(KUBECONFIG))
    (folder / "token").write_text(
        json.dumps({**KUBECONFIG, "users": [{"name": "a", "user": {"tokenFile": "zeros"}}]})
    )
    (folder / "small.kosnap").symlink_to(SNAPSHOT)
    return folder


@pytest.mark.sample(cases=8)
@pytest.mark.parametrize(
    "line",
    [
        "explain zeros",
        "explain zeros.gz",
        "explain nested.zip",
        "explain logs",
        "explain logs/a.log",
        "explain /dev/zero",
        "explain",
        "explain zeros --compare zeros",
        "explain --match -",
        "explain --match - --check",
        "explain --match - --against -",
        "--demo explain zeros",
        "--snapshot small.kosnap trace --batch zeros",
        "--snapshot small.kosnap trace --batch -",
        "--snapshot large.kosnap pods",
        "--snapshot large.db nbctl show",
        "--snapshot zeros.gz nbctl show",
        "--snapshot nested.zip nbctl show",
        "--snapshot small.kosnap --history large.kosnap changes",
        "snapshot show large.kosnap",
        "--config zeros config",
        "--config /dev/zero config",
        "--kubeconfig zeros nb status",
        "--kubeconfig kubeconfig --kuberc zeros nb status",
        "--kubeconfig token nb status",
        "--kubeconfig kubeconfig --token secret --certificate-authority zeros nb status",
        "--kubeconfig kubeconfig --client-certificate zeros --client-key zeros nb status",
    ],
)
def test_it_is_refused(folder: Path, line: str) -> None:
    environment = {**os.environ, "HOME": str(folder), "KO_TUI_STATE": str(folder / "state")}
    with Path("/dev/zero").open("rb") as zeros:
        run = subprocess.run(
            [*LIMITED, *line.split()],
            cwd=folder,
            env=environment,
            stdin=zeros,
            capture_output=True,
            text=True,
        )
    assert run.returncode in range(1, 4) and "too large" in run.stderr + run.stdout, run
