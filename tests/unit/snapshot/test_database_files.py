"""The two database files, or their folder, open as one cluster."""

import gzip
import shutil
import zipfile
from pathlib import Path
from zipfile import ZipFile

import pytest

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.snapshot.source import demo_path, open_snapshot
from ko_tui.backend.access.source import SnapshotError
from ko_tui.cli.entry import main


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    with zipfile.ZipFile(demo_path()) as archive:
        archive.extractall(tmp_path, ["db/nb.db", "db/sb.db"])
    return tmp_path / "db"


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("names", [["."], ["nb.db", "sb.db"], ["sb.db", "nb.db"]])
def test_both_databases_are_read(folder: Path, names: list[str], capsys: pytest.CaptureFixture[str]) -> None:
    options = [f"--snapshot={folder / name}" for name in names]
    for query in (["nbctl", "list", "Logical_Switch_Port"], ["sbctl", "list", "Port_Binding"]):
        assert main([*options, *query]) == 0
        assert "db-0.prod" in capsys.readouterr().out


def test_backups_and_other_files_in_a_folder_are_ignored(folder: Path) -> None:
    shutil.copy(folder / "nb.db", folder / "nb.db.backup")
    (folder / "sb.db").rename(folder / "sb.backup")
    (folder / "notes.db").write_text("text")
    (folder / "old").mkdir()
    shutil.copy(folder / "nb.db", folder / "old/nb.db")
    (folder / "ovn.log.gz").write_bytes(gzip.compress(b"text")[:-9])
    found = {name: file.member for name, file in open_snapshot(folder).files.items()}
    assert found == {"nb": "nb.db", "sb": "sb.backup"}


def test_a_truncated_packed_database_is_refused(folder: Path) -> None:
    (folder / "nb.db.gz").write_bytes(gzip.compress((folder / "nb.db").read_bytes())[:-100])
    (folder / "nb.db").unlink()
    for path in (folder, folder / "nb.db.gz"):
        with pytest.raises(SnapshotError, match=r"nb\.db\.gz cannot be read"):
            open_snapshot(path)


def test_two_snapshots_in_a_folder_are_refused(tmp_path: Path) -> None:
    for name in ("a", "b"):
        (tmp_path / f"{name}.kosnap").symlink_to(demo_path())
    with pytest.raises(SnapshotError, match=r"a\.kosnap and .*b\.kosnap"):
        open_snapshot(tmp_path)


def test_two_files_of_one_database_are_refused(folder: Path) -> None:
    shutil.copy(folder / "nb.db", folder / "other.db")
    with pytest.raises(SnapshotError, match=r"other\.db"):
        open_snapshot(folder)


def test_a_snapshot_is_not_combined(folder: Path) -> None:
    with pytest.raises(SnapshotError, match=r"demo\.kosnap"):
        open_snapshot(folder / "nb.db", demo_path())


def test_an_empty_folder_is_refused(tmp_path: Path) -> None:
    with pytest.raises(SnapshotError):
        open_snapshot(tmp_path)


@pytest.mark.parametrize("command", ["status", "preflight"])
def test_a_command_that_needs_objects_is_unknown(folder: Path, command: str) -> None:
    assert main([f"--snapshot={folder}", command]) == 3


def test_offered_commands_name_both_files() -> None:
    options = SessionOptions(snapshot="nb.db", more_files=("sb.db",))
    assert options.add_cluster_flags("ko-tui changes") == "ko-tui --snapshot nb.db --snapshot sb.db changes"


def test_the_gateway_of_an_underlay_pod_is_unknown(folder: Path) -> None:
    assert main([f"--snapshot={folder}", "trace", "default/underlay", "default/server", "tcp", "80"]) == 3


def test_an_empty_database_is_refused(folder: Path) -> None:
    (folder / "nb.db").write_text("")
    with pytest.raises(SnapshotError, match=r"nb\.db"):
        open_snapshot(folder)


def test_an_unpacked_snapshot_is_not_taken_for_two_databases(tmp_path: Path) -> None:
    with ZipFile(demo_path()) as archive:
        archive.extractall(tmp_path, ["manifest.json", "db/nb.db", "db/sb.db"])
    with pytest.raises(SnapshotError, match="was unpacked"):
        open_snapshot(tmp_path)
