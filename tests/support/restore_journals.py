"""Journals of interrupted restores."""

from pathlib import Path

import msgspec
from hypothesis import strategies as st

from ko_tui.backend.model.facts.restore_journal import (
    PUT_BACK,
    STEPS,
    CentralNode,
    RestoreJournal,
    StepEvent,
)

events = st.builds(
    StepEvent, st.text(max_size=20), st.sampled_from([*STEPS, PUT_BACK]), st.sampled_from(["begun", "done", "failed"]),
    st.text(max_size=30),
)  # fmt: skip
members = st.lists(
    st.builds(CentralNode, st.text(max_size=9), st.text(max_size=9), st.lists(st.text(max_size=9))),
    max_size=3,
)
journals = st.builds(
    RestoreJournal,
    path=st.just(""), context=st.text(max_size=20), server=st.text(max_size=20), stamp=st.text(max_size=14),
    namespace=st.text(max_size=10), replicas=st.integers(0, 5), members=members, source=st.text(max_size=10),
    given=st.text(max_size=10),
    events=st.lists(events, max_size=12),
    ended=st.sampled_from(["", "restored", "put back"]),
)  # fmt: skip


def at(journal: RestoreJournal, directory: str) -> RestoreJournal:
    return msgspec.structs.replace(journal, path=str(Path(directory) / "cluster.json"))
