"""The tests of ``tests/unit/status/test_timeline.py`` that start a process or open a socket."""

from __future__ import annotations

import multiprocessing
from pathlib import Path

from ko_tui.backend.commands.status.timeline import record_timeline
from tests.support.timeline import START, cluster, file, query

__all__ = ["file"]


def _look(label: str, at: int) -> None:
    record_timeline(cluster(label), query(at))


def test_processes_share_the_file(file: Path) -> None:
    spawn = multiprocessing.get_context("fork")
    others = [spawn.Process(target=_look, args=(f"c{number}", number)) for number in range(6)]
    for process in others:
        process.start()
    for process in others:
        process.join()
        assert process.exitcode == 0
    for number in range(6):
        assert record_timeline(cluster(f"c{number}"), query(100)).began == START + number
    assert file.stat().st_mode & 0o777 == 0o600
