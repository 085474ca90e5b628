"""A query that outlives its session is cancelled; it does not crash."""

import pytest

from ko_tui.backend.access.source import RequestCancelledError
from tests.support.changed_model import changed_model


def test_work_for_a_closed_session_is_cancelled() -> None:
    session = changed_model()
    assert session.pool.submit(int, "1").result() == 1
    session.close()
    with pytest.raises(RequestCancelledError):
        session.pool.submit(int, "1")
