"""The journal of a restore: whole at every moment, on the disk before anything happens, one for each cluster."""

import multiprocessing
import os
from pathlib import Path

import pytest
from hypothesis import given

from ko_tui.backend.access.source import SourceInfo
from ko_tui.backend.model.facts.restore_journal import (
    PUT_BACK,
    RestoreJournal,
    journal_path,
    load,
    lock_restore,
    save,
)
from ko_tui.backend.model.facts.restore_progress import next_steps
from ko_tui.errors import UsageError
from tests.support.restore_journals import at, journals


@given(journals)
def test_a_person_always_hears_how_to_go_on(journal: RestoreJournal) -> None:
    words = next_steps(at(journal, "state"))
    assert "--allow-write nb restore --abort" in words
    assert ("--resume" in words) != journal.begun(PUT_BACK)


def test_it_is_on_the_disk_with_its_name_before_save_returns(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The order that ext4 and xfs need: the content, then the name, then the directory."""
    order: list[str] = []
    fsync, replace = os.fsync, Path.replace

    def see_fsync(descriptor: int) -> None:
        order.append(Path(f"/proc/self/fd/{descriptor}").readlink().name)
        fsync(descriptor)

    def see_replace(self: Path, target: Path) -> Path:
        order.append(f"{self.name} -> {target.name}")
        return replace(self, target)

    monkeypatch.setattr(os, "fsync", see_fsync)
    monkeypatch.setattr(Path, "replace", see_replace)
    folder = tmp_path / "restore"
    save(RestoreJournal(str(folder / "a.json"), "c", "s", "1", "kube-system", 3, []))
    part = order[0]
    assert order == [part, f"{part} -> a.json", "restore"] and part.endswith(".part")


def test_each_cluster_has_a_journal_of_its_own() -> None:
    infos = [
        SourceInfo("live", "prod", server="https://a"),
        SourceInfo("live", "prod", server="https://b"),
        SourceInfo("live", "../../prod", server="https://a"),
        SourceInfo("live", "", server="https://a"),
    ]
    paths = [journal_path(info) for info in infos]
    assert len(set(paths)) == 4
    assert len({p.parent for p in paths}) == 1 and all(".." not in p.name for p in paths)


def test_a_journal_that_is_none_is_not_taken_for_nothing(tmp_path: Path) -> None:
    path = tmp_path / "a.json"
    assert load(path) is None
    for content in (b"", b"{}", b'{"path": 3}', b"\xff"):
        path.write_bytes(content)
        with pytest.raises(UsageError, match="cannot be read"):
            load(path)


def _hold(path: Path, ready: object, go: object) -> None:
    with lock_restore(path):
        ready.set()  # type: ignore[attr-defined]
        go.wait(60)  # type: ignore[attr-defined]


def test_two_at_once_are_kept_apart_and_a_killed_one_holds_nothing(tmp_path: Path) -> None:
    path = tmp_path / "restore" / "a.json"
    spawn = multiprocessing.get_context("spawn")
    ready, go = spawn.Event(), spawn.Event()
    other = spawn.Process(target=_hold, args=(path, ready, go))
    other.start()
    try:
        assert ready.wait(60)
        with pytest.raises(UsageError, match="Another ko-tui"), lock_restore(path):
            pass
    finally:
        other.kill()
        other.join()
    with lock_restore(path):
        pass
