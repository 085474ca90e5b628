"""A replay fails when ko-tui or the test does something that was not recorded, and depends on no real time."""

import os
import subprocess
import sys
import threading
from pathlib import Path

import pytest

from ko_tui.backend.access.source import Cancel
from ko_tui.util import clock
from tests.support.folders import ROOT
from tests.support.moved_clock import StoppedClock
from tests.support.tapes import handles
from tests.support.tapes.handles import Handle
from tests.support.tapes.plugin import FOLDER, file_of
from tests.support.tapes.tape import NotOnTapeError, Recording, Replay, TapeFile

TAPED = "tests/lab/test_trace_why_not.py"
OTHER_REQUEST = """
def pytest_collection_finish():
    from ko_tui.backend.access.replicas import leader
    usual = leader.role_command
    leader.role_command = lambda database: tuple("4" if word == "5" else word for word in usual(database))
"""


def test_a_new_request_fails_the_test_and_names_the_command_that_records_it(tmp_path: Path) -> None:
    (tmp_path / "other_request.py").write_text(OTHER_REQUEST)
    command = [sys.executable, "-m", "pytest", "-x", "-p", "other_request", "--tapes=replay", TAPED]
    environment = os.environ | {"PYTHONPATH": str(tmp_path), "CI": ""}
    result = subprocess.run(command, cwd=ROOT, env=environment, capture_output=True, text=True)
    assert result.returncode == 1
    assert "ovn-appctl -T 4" in result.stdout
    assert f"make record-tapes ARGS={TAPED}" in result.stdout


def test_each_file_of_tapes_has_its_module() -> None:
    modules = (path for path in (ROOT / "tests/lab").rglob("test_*.py") if "mark.taped" in path.read_text())
    assert set(FOLDER.rglob("*.xz")) == set(map(file_of, modules))


def replay_of(recording: Recording, folder: Path) -> Replay:
    file = TapeFile()
    file.add("test", recording)
    file.save(folder / "tapes.xz")
    loaded = TapeFile.load(folder / "tapes.xz")
    return Replay(loaded.tapes["test"], loaded.results)


def test_a_replay_repeats_results_and_errors_and_refuses_another_call(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def use(folder: Handle) -> None:
        (folder / "file").write_text("first")
        assert (folder / "file").read_text() == "first"
        (folder / "file").unlink()
        with pytest.raises(FileNotFoundError):
            (folder / "file").read_text()

    monkeypatch.setattr(handles, "current", recording := Recording())
    use(Handle("folder", tmp_path))
    monkeypatch.setattr(handles, "current", replay_of(recording, tmp_path))
    use(Handle("folder", None))
    monkeypatch.setattr(handles, "current", replay_of(recording, tmp_path))
    with pytest.raises(NotOnTapeError):
        (Handle("folder", None) / "file").write_text("second")


def test_a_request_gets_the_responses_of_its_step(tmp_path: Path) -> None:
    recording = Recording()
    for state in ("healthy", "broken"):
        recording.call(f"make {state}", list)
        for reading in (1, 2):
            recording.request("read", lambda: f"{state} {reading}")  # noqa: B023
    replay = replay_of(recording, tmp_path)
    replay.call("make healthy", list)
    assert replay.request("read", list) == "healthy 1"
    replay.call("make broken", list)
    assert [replay.request("read", list) for _ in range(3)] == ["broken 1", "broken 2", "broken 2"]
    assert replay.request("other", list) is None


def test_a_pause_moves_a_stopped_clock_unless_it_is_cancelled(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(clock, "current", StoppedClock(1000.0))
    cancel = Cancel()
    assert not cancel.wait(3600)
    cancel.cancel()
    assert cancel.wait(3600)
    assert (round(clock.now()), round(clock.system_time()), clock.time_limit(1)) == (4600, 4600, None)


def test_the_real_clock_limits_a_wait_whose_time_has_passed() -> None:
    assert not threading.Event().wait(clock.time_limit(-1))


def test_a_thread_of_an_earlier_test_does_not_move_a_stopped_clock(monkeypatch: pytest.MonkeyPatch) -> None:
    is_stopped = threading.Event()
    earlier = threading.Thread(target=lambda: is_stopped.wait() and clock.pause(0.01))
    earlier.start()
    monkeypatch.setattr(clock, "current", StoppedClock(1000.0))
    is_stopped.set()
    earlier.join()
    assert clock.now() < 1000.005
