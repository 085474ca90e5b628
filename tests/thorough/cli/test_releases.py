"""The files that each release stored still open, and a file of a later release is called newer."""

import json
import shutil
from pathlib import Path
from typing import Any

import pytest

from ko_tui import __version__
from ko_tui.backend.access.cluster.audit import AuditLog
from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.source import PodRef, SourceInfo
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.cli.entry import main
from ko_tui.util.yaml_reader import read_yaml
from ko_tui.widgets.input_history import InputHistory
from tests.support.file_forms import zipped
from tests.support.folders import FIXTURES

RELEASES = sorted(folder for folder in (FIXTURES / "releases").iterdir() if folder.is_dir())
REMOVED_AFTER_0_2 = (
    "status_seconds, network_tests, drops_seconds, openflow_seconds, ask_before_quit, show_quiet_stages"
)
releases = pytest.mark.parametrize("release", RELEASES, ids=lambda folder: folder.name)


def test_this_version_has_its_files() -> None:
    assert RELEASES[-1].name == __version__


@releases
def test_the_snapshot(release: Path, capsys: pytest.CaptureFixture[str]) -> None:
    option = f"--snapshot={release}/cluster.kosnap"
    assert main([option, "snapshot", "show"]) == 0  # reads and checks each part
    assert f"ko-tui {release.name}" in capsys.readouterr().out
    assert main([option, "trace", "default/server", "prod/db-0", "tcp", "80", "--json"]) == 1
    blocked = json.loads(capsys.readouterr().out)
    assert (blocked["outcome"], blocked["object"]["name"]) == ("blocked", "sg1")


@releases
def test_the_configuration(release: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main([f"--config={release}/config.toml", "config"]) == 0
    notes = capsys.readouterr().err.splitlines()
    removed = [f"{REMOVED_AFTER_0_2}."] if release.name < "0.3" else []
    assert [note.rpartition(": ")[2] for note in notes] == removed


@releases
def test_the_histories(release: Path) -> None:
    assert InputHistory("commands", directory=release).lines() == [
        "trace default/client default/server tcp 80"
    ]
    (line,) = InputHistory("traces", directory=release).lines()
    assert parse_line(line) == parse_line("default/client default/server tcp 80")


@releases
def test_the_audit_log_is_continued_with_its_fields(release: Path, tmp_path: Path) -> None:
    path = Path(shutil.copy(release / "audit.jsonl", tmp_path))
    old = [*map(json.loads, path.read_text().splitlines())]
    run = CommandRun(
        ("ovn-nbctl", "show"), PodRef("kube-system", "ovn-central-0", "ovn-central"), exit_code=0
    )
    AuditLog(SourceInfo("live", "admin"), path)(run, True, "")
    *kept, new = map(json.loads, path.read_text().splitlines())
    assert kept == old and old[0].keys() <= new.keys()


@releases
def test_the_policies(release: Path) -> None:
    policies = {file.stem: read_yaml(file.read_text(), file) for file in release.glob("rbac-*.yaml")}
    kinds = {name: {item["kind"] for item in items} for name, items in policies.items()}
    assert all("ClusterRole" in found for found in kinds.values())
    assert "ValidatingAdmissionPolicy" in kinds["rbac-read-only"]


@pytest.mark.parametrize(
    ("manifest", "member", "said"),
    [
        ({"format": "kosnap/2", "members": []}, "pods.json", "newer version (kosnap/2)"),
        ({"format": "kosnap/1", "program": "ko-tui 99.0.0"}, "logs/1.txt", "newer version (ko-tui 99.0.0)"),
        ({"format": "kosnap/1", "program": "ko-tui 0.1.0"}, "logs/1.txt", "not a complete snapshot"),
    ],
)
def test_only_a_newer_file_is_called_newer(
    manifest: dict[str, Any], member: str, said: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    content = json.dumps({**manifest, "taken_at": "2027-01-01"}).encode()
    (tmp_path / "a.kosnap").write_bytes(zipped({member: b"[]", "manifest.json": content}))
    assert main(["snapshot", "show", str(tmp_path / "a.kosnap")]) == 2
    assert said in capsys.readouterr().err
