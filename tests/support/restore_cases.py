"""Restores that fail or are interrupted at a given step."""

import copy
import os
from dataclasses import dataclass
from pathlib import Path

import pytest

from ko_tui.backend.commands.ko.database.restore.member_files import DATABASE_FILES
from ko_tui.backend.commands.ko.database.restore.steps import Restore
from ko_tui.backend.model.facts.restore_journal import STEPS, CentralNode, RestoreJournal, load
from ko_tui.errors import ClusterError
from ko_tui.ovn.ovsdb.file import loads
from tests.unit.restore_model import Killed, ModelCentral, member, standalone

NODES = ("one", "two", "three")
BROKEN = b"inconsistent data"


@dataclass(frozen=True)
class Case:
    """What is there before, and what the file holds that was given (0: the members' own are used)."""

    name: str
    files: dict[str, dict[str, bytes]]
    given: int
    rows: int  # of the restored database


@pytest.fixture(autouse=True)
def no_fsync(monkeypatch: pytest.MonkeyPatch) -> None:
    """Thousands of restores are run here; that the journal reaches the disk is shown in test_restore_journal."""
    monkeypatch.setattr(os, "fsync", lambda _: None)


def files(*northbound: bytes | None) -> dict[str, dict[str, bytes]]:
    found = {}
    for node, content in zip(NODES, northbound, strict=True):
        found[node] = {"ovnsb_db.db": b"the old southbound", "ovnsb_db.hdr": b"its header"}
        if content is not None:
            found[node]["ovnnb_db.db"] = content
    return found


CASES = (
    Case("all broken", files(BROKEN, BROKEN, BROKEN), given=5, rows=5),
    Case("all lost", files(None, None, None), given=2, rows=2),
    Case("the second knows most", files(member(3), member(7), BROKEN), given=0, rows=7),
    Case("only the third has one", files(None, BROKEN, member(4)[:-3]), given=0, rows=3),
)
by_case = pytest.mark.parametrize("case", CASES, ids=lambda c: c.name)


def begin(case: Case, directory: Path) -> tuple[ModelCentral, RestoreJournal]:
    given = directory / "given.db"
    given.write_bytes(standalone(case.given))
    journal = RestoreJournal(
        path=str(directory / "journal.json"),
        context="test",
        server="https://127.0.0.1",
        stamp="20260102030405",
        namespace="kube-system",
        replicas=3,
        members=[CentralNode(node, f"10.0.0.{n}") for n, node in enumerate(NODES, 1)],
        given=str(given) if case.given else "",
    )
    return ModelCentral(copy.deepcopy(case.files), 3), journal


def again(journal: RestoreJournal) -> RestoreJournal:
    """What the next ko-tui reads."""
    found = load(Path(journal.path))
    assert found is not None, "nothing was done before the journal was on the disk"
    return found


def restored(case: Case, central: ModelCentral, journal: RestoreJournal) -> None:
    assert journal.ended == "restored" and journal.done == list(STEPS)
    assert central.replicas == 3 and len(central.pods) == 3 and not central.hands_made
    served = loads(central.files["one"]["ovnnb_db.db"].removeprefix(b"cluster of "), "served")
    assert served.find("Logical_Switch") == loads(standalone(case.rows), "expected").find("Logical_Switch")
    for node, before in case.files.items():
        after = central.files[node]
        for name, content in before.items():
            assert after[f"{name}.ko-{journal.stamp}"] == content, "what was there is kept beside"
        assert not [n for n in after if n.startswith("ko-restore-")]
        if "ovnnb_db.db" in before:
            assert (journal.kept / f"{node}-ovnnb_db.db").read_bytes() == before["ovnnb_db.db"]
    assert central.ovs_marks == [journal.stamp], "the ovs pods restart once, however often it was resumed"


def undone(case: Case, central: ModelCentral, journal: RestoreJournal) -> None:
    assert journal.ended == "put back"
    assert central.replicas == 3 and not central.hands_made
    for node, before in case.files.items():
        after = {n: c for n, c in central.files[node].items() if n in DATABASE_FILES}
        started = {n: c for n, c in after.items() if n not in before}
        assert {n: c for n, c in after.items() if n in before} == before
        # Only what the servers make by themselves when they have nothing may be new.
        assert set(started.values()) <= {b"a new member", BROKEN, *case.files["one"].values()}
        assert not [n for n in central.files[node] if n.startswith("ko-restore-")]


def run(central: ModelCentral, journal: RestoreJournal, *, undo: bool = False) -> None:
    work = Restore(central, journal, on_text=lambda _: None)
    if undo:
        work.put_back()
    else:
        work.run()


def length(case: Case, directory: Path) -> int:
    central, journal = begin(case, directory)
    run(central, journal)
    restored(case, central, journal)
    return central.asked


def die_in(step: str, central: ModelCentral, journal: RestoreJournal) -> None:
    """Run until the second thing of ``step``."""
    probe, twin = copy.deepcopy(central), copy.deepcopy(journal)
    starts: dict[str, int] = {}

    def told(text: str) -> None:
        for name in STEPS:
            if text.endswith(f" {name} ..."):
                starts[name] = probe.asked

    Restore(probe, twin, on_text=told).run()
    Path(journal.path).unlink()
    central.die_at = starts[step] + 1
    central.die_after = True
    with pytest.raises(Killed):
        run(central, journal)
    central.die_at = None


AWAY = ClusterError("the API server is away")


def fail_at(central: ModelCentral, point: int, error: BaseException = AWAY) -> None:
    ask = central._ask

    def failing() -> bool:
        dying = ask()
        if central.asked == point:
            raise error
        return dying

    central._ask = failing  # type: ignore[method-assign]
