"""Facts and state that outlast a model are renewed by time, by a refresh, and for a second reading."""

from collections.abc import Iterator
from contextlib import closing
from functools import partial
from itertools import count
from typing import Any

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.objects import KubeObject, Metadata
from ko_tui.backend.access.progress import cancellable, current_cancel
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.model.current import using_model
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.session_state import Explanations, session_state, state_since_refresh
from ko_tui.backend.model.shared_facts import object_fact, pod_fact, survey_fact
from tests.support.moved_clock import MovedClock
from tests.support.saved import open_model


@pytest.fixture
def live(monkeypatch: pytest.MonkeyPatch) -> Iterator[Cluster]:
    with closing(open_model()) as cluster:
        monkeypatch.setattr(Cluster, "live", True)
        yield cluster


@pytest.mark.parametrize("declare", [object_fact, survey_fact, pod_fact])
def test_a_shared_fact_is_read_again_only_when_needed(
    live: Cluster, declare: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    reads = count(1)
    arguments = [KubeObject(Metadata(name="gateway"))] if declare is pod_fact else []
    read = partial(declare(lambda *_: next(reads)), live, *arguments)
    clock = MovedClock(monkeypatch)
    assert [read(), read()] == [1, 1]
    clock.advance(1)
    live.refresh()
    assert [read(), read()] == [2, 2]
    clock.advance(1)
    with using_model(Model(live, is_fresh=True)):
        assert read() == 3
    clock.advance(60)
    assert read() == 4


def test_a_refresh_replaces_only_the_state_that_is_meant_to_end(live: Cluster) -> None:
    session_state(live, list).append("kept")
    state_since_refresh(live, set).add("dropped")
    assert state_since_refresh(live, set)
    live.refresh()
    assert session_state(live, list)
    assert not state_since_refresh(live, set)


def test_a_problem_that_comes_back_is_explained_again() -> None:
    explanations = Explanations[int]()
    explain = count(1).__next__
    assert [explanations.of(name, explain) for name in ("lasting", "ended")] == [1, 2]
    explanations.keep_only(["lasting"])
    assert [explanations.of(name, explain) for name in ("lasting", "ended")] == [1, 3]


def test_a_fact_gets_the_cancel_of_a_caller_without_a_front_end(live: Cluster) -> None:
    cancel = Cancel()
    with cancellable(cancel):
        assert object_fact(lambda _: current_cancel())(live) is cancel
