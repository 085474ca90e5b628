"""``changes`` on a saved history of the real kube-ovn-controller, in which each break was made and repaired."""

from collections.abc import Sequence
from contextlib import closing

import pytest

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.commands.changes.query import Changes
from ko_tui.ovn.explain.changes.northbound import ObjectChange
from ko_tui.render.database_log import change_line
from ko_tui.render.lines import plain
from tests.support.causes.breaks import BREAKS
from tests.support.causes.files import RECORD, SNAPSHOT
from tests.support.recordings import read_records


@pytest.fixture(scope="module")
def changes() -> Sequence[ObjectChange]:
    with closing(open_session(SessionOptions(snapshot=str(SNAPSHOT)))) as session:
        return Changes(all=True).run(session).change_set.listed


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("index", range(len(BREAKS)), ids=lambda index: f"{index}-{BREAKS[index].cause}")
def test_each_break_is_listed_under_its_object(changes: Sequence[ObjectChange], index: int) -> None:
    (record,) = read_records(RECORD)
    start, end = record["periods"][index]
    lines = [plain(change_line(change, 0)[1:]) for change in changes if start <= change.time <= end]
    assert any(line.startswith(BREAKS[index].cause) for line in lines), lines
