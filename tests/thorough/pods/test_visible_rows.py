"""The visible rows get their states before the whole cluster is checked."""

import pytest

from ko_tui.backend.commands.pod_states import visible_rows
from ko_tui.backend.commands.pod_states.pod_survey import PodSurvey
from ko_tui.backend.commands.pod_states.visible_rows import VisibleRows
from ko_tui.util.clock import now
from tests.support.pod_states import summary
from tests.support.saved import open_model

VISIBLE = {"default/web-0", "prod/db-0", "default/multi", "svc/default/empty", "node/kube-ovn-worker"}


def test_they_are_checked_once_and_agree_with_all_rows(monkeypatch: pytest.MonkeyPatch) -> None:
    session = open_model()
    survey = PodSurvey()
    rows = VisibleRows(session, survey)
    visible = [end for end in session.inventory().endpoints if end.key in VISIBLE]
    assert not rows.read(visible, None), "a small cluster is checked as a whole"
    monkeypatch.setattr(visible_rows, "SMALL_CLUSTER", 0)
    assert rows.read(visible, None)
    assert not rows.read(visible, None)
    early = {key: summary(row) for key, row in rows.cells().items()}
    with monkeypatch.context() as later:
        later.setattr(visible_rows, "now", lambda: now() + visible_rows.KEEP_SECONDS)
        assert not rows.cells()
    survey.read_all(session)
    assert early == {key: summary(survey.cells()[key]) for key in VISIBLE}
    assert not rows.cells()
