"""The disk cache of the databases is private and limited, and a damaged file is never used."""

import errno
import os
from pathlib import Path

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.replicas import replica_cache
from ko_tui.backend.access.replicas.member_file import CopiedFile
from ko_tui.backend.access.replicas.replica import Replica
from ko_tui.backend.access.replicas.replica_cache import cache_path, is_cached, load_replica, save_replica
from ko_tui.backend.access.source import PodRef, SourceInfo
from ko_tui.ovn.ovsdb.growing_log import read_start
from ko_tui.util.files import NewFile
from tests.support.raft_log import LOG, START, names

INFO = SourceInfo("live", "prod", "../prod", "https://10.0.0.1:6443", "admin")
FILE = CopiedFile(PodRef("kube-system", "ovn-central-0", "ovn-central"), 400, b"packed", b"end", b"")
REPLICA = Replica(*read_start(START + LOG[:200], "file"), FILE.size, FILE)


@pytest.fixture
def path() -> Path:
    saved = cache_path(INFO, SessionOptions(), "sb")
    save_replica(saved, REPLICA)
    return saved


def test_a_copy_is_private_and_comes_back(path: Path, own_home: Path) -> None:
    assert path.parent == own_home / ".cache" / "ko-tui" / "databases"
    assert (path.stat().st_mode & 0o777, path.parent.stat().st_mode & 0o777) == (0o600, 0o700)
    loaded = load_replica(path)
    assert loaded is not None and names(loaded.database) == names(REPLICA.database)
    assert replace(loaded, database=REPLICA.database) == REPLICA


def test_each_cluster_user_and_database_has_its_own_file(path: Path) -> None:
    others = {
        cache_path(INFO, SessionOptions(), "nb"),
        cache_path(INFO, SessionOptions(as_user="reader"), "sb"),
        cache_path(INFO, SessionOptions(central_context="central"), "sb"),
        cache_path(replace(INFO, user="reader"), SessionOptions(), "sb"),
        cache_path(replace(INFO, server="https://10.0.0.2:6443"), SessionOptions(), "sb"),
    }
    assert len(others - {path}) == 5


def test_a_changed_or_missing_byte_removes_the_file(path: Path) -> None:
    content = path.read_bytes()
    for at in (*range(0, len(content), 9), content.rindex(b"OVSDB JSON")):
        for damaged in (content[:at], content[:at] + bytes([content[at] ^ 1]) + content[at + 1 :]):
            path.touch(0o600)
            path.write_bytes(damaged)
            assert load_replica(path) is None and not path.exists(), at


def test_a_record_that_ends_after_the_file_is_not_skipped(path: Path) -> None:
    """The reader of database files takes such a record for one that is still being written."""
    before, start, rest = path.read_bytes().rpartition(b"OVSDB JSON ")
    digits = rest.index(b" ")
    path.write_bytes(before + start + b"9" * digits + rest[digits:])
    assert load_replica(path) is None


def test_a_file_that_others_can_use_is_removed(path: Path) -> None:
    path.chmod(0o644)
    assert load_replica(path) is None and not path.exists()


def test_a_link_is_replaced_and_not_followed(path: Path, tmp_path: Path) -> None:
    target = tmp_path / "target"
    target.write_text("kept")
    path.unlink()
    path.symlink_to(target)
    save_replica(path, REPLICA)
    assert is_cached(path) and target.read_text() == "kept"


def test_old_files_are_removed(path: Path) -> None:
    os.utime(path, (0, path.stat().st_mtime - replica_cache.MAX_AGE - 1))
    assert not is_cached(path)
    assert load_replica(path.with_name("other")) is None and not path.exists()


def test_the_oldest_file_makes_room(path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(replica_cache, "MAX_BYTES", path.stat().st_size * 5 // 2)
    os.utime(path, (0, path.stat().st_mtime - 60))
    save_replica(path.with_name("second"), REPLICA)
    save_replica(path.with_name("third"), REPLICA)
    assert {file.name for file in path.parent.iterdir()} == {"second", "third"}


def test_a_full_disk_leaves_the_old_file_and_no_other(path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(*_: object, **__: object) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(NewFile, "finish", fail)
    save_replica(path, REPLICA)
    assert list(path.parent.iterdir()) == [path] and load_replica(path) is not None
