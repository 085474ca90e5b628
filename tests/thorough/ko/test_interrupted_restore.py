"""A restore or its undoing is killed or fails at each step, and is then resumed."""

from pathlib import Path

import pytest

from ko_tui.backend.commands.ko.database.restore.steps import RestoreStoppedError
from ko_tui.backend.model.facts.restore_journal import PUT_BACK
from ko_tui.errors import UsageError
from tests.support.restore_cases import (
    Case,
    again,
    begin,
    by_case,
    die_in,
    fail_at,
    length,
    no_fsync,
    restored,
    run,
    undone,
)
from tests.unit.restore_model import Killed

__all__ = ["no_fsync"]


@pytest.mark.sample(cases=1)
@by_case
@pytest.mark.parametrize("after", [False, True], ids=["before", "after"])
def test_it_goes_on_after_being_killed_anywhere(case: Case, after: bool, tmp_path: Path) -> None:
    total = length(case, tmp_path)
    for point in range(1, total + 1):
        directory = tmp_path / str(point)
        directory.mkdir()
        central, journal = begin(case, directory)
        central.die_at, central.die_after = point, after
        with pytest.raises(Killed):
            run(central, journal)
        central.die_at = None
        journal = again(journal)
        run(central, journal)
        restored(case, central, again(journal))


@pytest.mark.sample(cases=1)
@by_case
def test_an_undoing_is_killed_anywhere_and_goes_on(case: Case, tmp_path: Path) -> None:
    for step in ("stop", "set aside", "place", "verify"):
        for point in range(1 + len(step) % 3, 60, 4):
            directory = tmp_path / f"{step}-{point}"
            directory.mkdir()
            central, journal = begin(case, directory)
            die_in(step, central, journal)
            journal = again(journal)
            central.die_at, central.die_after = central.asked + point, bool(point % 2)
            try:
                run(central, journal, undo=True)
            except Killed:
                central.die_at = None
                journal = again(journal)
                if journal.begun(PUT_BACK):
                    with pytest.raises(UsageError, match="undone"):
                        run(central, journal)
                run(central, journal, undo=True)
            undone(case, central, again(journal))


@pytest.mark.sample(cases=1)
@by_case
def test_a_failure_anywhere_says_how_to_go_on(case: Case, tmp_path: Path) -> None:
    """Not killed, but refused: each thing that can fail does, once."""
    total = length(case, tmp_path)
    for point in range(1, total + 1):
        directory = tmp_path / str(point)
        directory.mkdir()
        central, journal = begin(case, directory)
        fail_at(central, point)
        with pytest.raises(RestoreStoppedError) as stopped:
            run(central, journal)
        assert "--resume" in stopped.value.next_step and "--abort" in stopped.value.next_step
        journal = again(journal)
        assert journal.events[-1].what == "failed" and "the API server is away" in journal.events[-1].detail
        run(central, journal)
        restored(case, central, journal)
