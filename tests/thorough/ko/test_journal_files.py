"""Any journal of a restore can be saved and loaded, also after a write that was cut off."""

import stat
import tempfile
from pathlib import Path

from hypothesis import given
from hypothesis import strategies as st

from ko_tui.backend.model.facts.restore_journal import (
    PUT_BACK,
    STEPS,
    RestoreJournal,
    load,
    save,
)
from tests.support.restore_journals import at, journals


@given(journals)
def test_what_is_written_is_read(journal: RestoreJournal) -> None:
    with tempfile.TemporaryDirectory() as directory:
        journal = at(journal, directory)
        save(journal)
        assert load(Path(journal.path)) == journal
        assert stat.S_IMODE(Path(journal.path).stat().st_mode) == 0o600


@given(journals, journals, st.data())
def test_a_write_that_was_cut_off_leaves_the_old_one(
    old: RestoreJournal, new: RestoreJournal, data: st.DataObject
) -> None:
    with tempfile.TemporaryDirectory() as directory:
        old, new = at(old, directory), at(new, directory)
        save(new)
        whole = Path(new.path).read_bytes()
        save(old)
        cut = data.draw(st.integers(0, len(whole)))
        part = Path(directory, ".ko-tui-0.part")
        part.write_bytes(whole[:cut])
        assert load(Path(old.path)) == old
        save(new)
        assert load(Path(new.path)) == new
        assert {*Path(directory).iterdir()} == {Path(new.path), part}


@given(journals, st.sampled_from([*STEPS, PUT_BACK]), st.sampled_from(["begun", "done", "failed"]))
def test_a_step_follows_until_it_is_done(journal: RestoreJournal, step: str, what: str) -> None:
    before = journal.following
    with tempfile.TemporaryDirectory() as directory:
        journal = at(journal, directory)
        journal.note(step, what)  # type: ignore[arg-type]
        found = load(Path(journal.path))
    assert found is not None and found.begun(step)
    assert set(found.done) | {found.following} - {""} <= set(STEPS)
    assert found.following not in found.done
    earlier = STEPS[: STEPS.index(found.following)] if found.following else STEPS
    assert set(earlier) <= set(found.done), "no step is left out"
    if what != "done" or step != before:
        assert found.following == before
