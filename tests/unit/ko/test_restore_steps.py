"""A restore is killed before and after each single thing it does; it then goes on, or is undone."""

from dataclasses import replace
from pathlib import Path

import pytest

from ko_tui.backend.commands.ko.database.restore.steps import Restore, RestoreStoppedError
from ko_tui.backend.model.facts.restore_journal import STEPS, Uncommitted
from ko_tui.errors import UsageError
from tests.support.restore_cases import (
    CASES,
    Case,
    again,
    begin,
    by_case,
    die_in,
    fail_at,
    files,
    length,
    no_fsync,
    restored,
    run,
    undone,
)
from tests.unit.restore_model import Killed, member, record, standalone, uuid

__all__ = ["no_fsync"]


@pytest.mark.sample(cases=1)
@by_case
def test_it_comes_to_its_end_though_it_is_killed_again_and_again(case: Case, tmp_path: Path) -> None:
    central, journal = begin(case, tmp_path)
    for _ in range(500):
        central.die_at = central.asked + 25  # more than any step needs: each new start gets a little further
        central.die_after = not central.die_after
        try:
            run(central, journal)
            break
        except Killed:
            journal = again(journal)
    restored(case, central, journal)


@pytest.mark.sample(cases=1)
@by_case
def test_it_is_undone_after_being_killed_anywhere(case: Case, tmp_path: Path) -> None:
    total = length(case, tmp_path)
    for point in range(1, total):
        directory = tmp_path / str(point)
        directory.mkdir()
        central, journal = begin(case, directory)
        central.die_at, central.die_after = point, bool(point % 2)
        with pytest.raises(Killed):
            run(central, journal)
        central.die_at = None
        journal = again(journal)
        run(central, journal, undo=True)
        undone(case, central, again(journal))


def test_an_interruption_is_a_failure_like_others(tmp_path: Path) -> None:
    """Ctrl-C, and the signals that end ko-tui in order."""
    central, journal = begin(CASES[0], tmp_path)
    fail_at(central, 20, KeyboardInterrupt(15))
    with pytest.raises(RestoreStoppedError, match="it was interrupted") as stopped:
        run(central, journal)
    assert "--resume" in stopped.value.next_step
    run(central, again(journal))
    restored(CASES[0], central, again(journal))


def test_a_defect_of_ko_tui_leaves_a_way_on_too(tmp_path: Path) -> None:
    central, journal = begin(CASES[0], tmp_path)
    fail_at(central, 30, ZeroDivisionError("a defect"))
    said: list[str] = []
    with pytest.raises(ZeroDivisionError):
        Restore(central, journal, on_text=said.append).run()
    assert "--resume" in said[-1] and "a defect" in again(journal).events[-1].detail
    run(central, again(journal))
    restored(CASES[0], central, again(journal))


def test_intent_is_on_the_disk_before_and_outcome_after(tmp_path: Path) -> None:
    central, journal = begin(CASES[0], tmp_path)
    ask = central._ask

    def looking() -> bool:
        events = again(journal).events
        if events[-1].what == "begun":
            assert events[-1] == journal.events[-1]
        else:
            raise AssertionError(f"something is done that was not announced after {events[-1]}")
        return ask()

    central._ask = looking  # type: ignore[method-assign]
    run(central, journal)
    assert [(e.step, e.what) for e in journal.events] == [(s, w) for s in STEPS for w in ("begun", "done")]


def test_a_scaling_by_somebody_else_is_undone_before_files_are_touched(tmp_path: Path) -> None:
    central, journal = begin(CASES[0], tmp_path)
    die_in("place", central, journal)
    central.replicas = 3
    central.start()
    journal = again(journal)
    # The servers made files of their own: they are not taken for the restored one.
    with pytest.raises(RestoreStoppedError, match="not the verified file"):
        run(central, journal)
    run(central, again(journal), undo=True)
    undone(CASES[0], central, again(journal))


def test_servers_that_somebody_started_are_stopped_again_before_files_are_moved(tmp_path: Path) -> None:
    central, journal = begin(CASES[0], tmp_path)
    die_in("set aside", central, journal)
    central.replicas = 3
    central.start()
    run(central, again(journal))  # the model minds a file that is moved under a running server
    restored(CASES[0], central, again(journal))


def test_changed_value_is_found_before_central_stops(tmp_path: Path) -> None:
    central, journal = begin(CASES[2], tmp_path)

    def rename_switch(node: str, name: str) -> None:
        central.files[node][name] += record("JSON", {"Logical_Switch": {uuid(0): {"name": "other"}}})

    central.compact = rename_switch  # type: ignore[method-assign]
    with pytest.raises(RestoreStoppedError, match=r"Logical_Switch\.name 1"):
        run(central, journal)
    assert central.replicas == 3
    run(central, again(journal), undo=True)
    undone(CASES[2], central, again(journal))


def test_writes_between_prepare_and_stop_are_restored(tmp_path: Path) -> None:
    central, journal = begin(CASES[2], tmp_path)
    die_in("stop", central, journal)
    central.files["one"]["ovnnb_db.db"] = member(9)
    run(central, again(journal))
    assert len(central.wait_serving(3).table("Logical_Switch")) == 9


def test_verify_fails_on_other_rows_of_the_same_number(tmp_path: Path) -> None:
    central, journal = begin(replace(CASES[0], given=1), tmp_path)
    die_in("verify", central, journal)
    other = record("JSON", {"Logical_Switch": {uuid(99): {"name": "switch0"}}})
    central.files["one"]["ovnnb_db.db"] = standalone(0) + other
    with pytest.raises(RestoreStoppedError):
        run(central, again(journal))
    assert again(journal).following == "verify"


def test_a_file_that_is_cut_on_its_way_is_not_restored(tmp_path: Path) -> None:
    central, journal = begin(CASES[0], tmp_path)

    def cutting(node: str, name: str, content: bytes) -> None:
        central.files[node][name] = content[:-1]

    central.send = cutting  # type: ignore[method-assign]
    with pytest.raises(RestoreStoppedError, match="differs from the one that was sent"):
        run(central, journal)


def test_what_has_ended_is_not_begun_again(tmp_path: Path) -> None:
    central, journal = begin(CASES[0], tmp_path)
    run(central, journal)
    for undo in (False, True):
        with pytest.raises(UsageError, match="has ended"):
            run(central, again(journal), undo=undo)


@pytest.mark.parametrize(
    ("option", "answer", "questions", "rows"),
    [("", None, 1, 3), ("", False, 1, 3), ("", True, 1, 5), ("keep", False, 0, 5), ("discard", True, 0, 3)],
)
def test_the_user_chooses_whether_uncommitted_entries_come_back(
    tmp_path: Path, option: Uncommitted, answer: bool | None, questions: int, rows: int
) -> None:
    case = Case("one file is left", files(member(5, pending=2), None, None), given=0, rows=rows)
    central, journal = begin(case, tmp_path)
    journal.uncommitted = option
    replicas_when_asked = []

    def agree(_: str) -> bool | None:
        replicas_when_asked.append(central.replicas)
        return answer

    Restore(central, journal, on_text=lambda _: None, agree=agree).run()
    restored(case, central, journal)
    assert replicas_when_asked == [3] * questions
    assert again(journal).uncommitted == journal.uncommitted


@pytest.mark.parametrize(
    ("other", "rows"),
    [
        (member(5, 2, pending=3), 5),
        (member(4, 2, pending=3), 4),
        (member(2, 2), 3),
        (member(4, 1, pending=3), 3),
    ],
    ids=["a quorum has both", "a quorum has one", "no quorum", "an earlier term"],
)
def test_an_entry_that_a_quorum_has_is_committed(tmp_path: Path, other: bytes, rows: int) -> None:
    case = Case("two files are left", files(member(5, term=2, pending=2), other, None), given=0, rows=rows)
    central, journal = begin(case, tmp_path)
    run(central, journal)
    restored(case, central, journal)
