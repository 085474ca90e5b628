"""A connection whose plan lacks a read."""

import pytest

from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.paths.connection.summary import summarize_error


@pytest.mark.parametrize("has_failed", [True, False])
def test_it_has_a_stable_key_and_counts_if_the_read_has_failed(has_failed):
    summary = summarize_error(UnreadError("The API server did not respond.", is_error=has_failed))
    assert (summary.outcome, summary.key, summary.is_bad) == (Outcome.NOT_CHECKED, "not_traced", has_failed)
