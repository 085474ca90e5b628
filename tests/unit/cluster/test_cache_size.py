"""A long session does not keep what it read about objects that are gone."""

from math import inf

import pytest

from ko_tui.backend.access.cluster import cache


def test_only_values_that_expired_long_ago_are_dropped(monkeypatch: pytest.MonkeyPatch) -> None:
    values = cache.TtlCache()
    values.get("pod", int, max_age=10)
    values.get("schedule", int, max_age=inf)
    values.drop_unused()
    assert values.peek("pod")
    later = cache.now() + cache.UNUSED_SECONDS + 11
    monkeypatch.setattr(cache, "now", lambda: later)
    values.drop_unused()
    assert values.peek("pod") is None
    assert values.peek("schedule")
