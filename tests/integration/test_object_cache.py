"""One copy of the objects, on the API stand-in: what it requests, and that it answers as the API server does."""

from collections.abc import Callable, Iterator
from contextlib import closing
from contextvars import Context
from typing import Any

import pytest

from ko_tui.backend.access.cluster.background import background_work
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.object_cache import REFUSAL_SECONDS, whole_object
from ko_tui.backend.access.cluster.object_list import ObjectScope
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.kube.watch import Backoff
from ko_tui.backend.access.source import NODES, PODS, Cancel, NotFoundError, kube_ovn
from ko_tui.cli.mcp.shared_session import SharedSession
from tests.integration.source_lab import CLIENT, lab, module_lab, opened
from tests.support.lab.handle import ApiOnlyLab
from tests.support.lab.places import until
from tests.support.moved_clock import MovedClock

__all__ = ["lab", "module_lab"]
QUICK = Backoff(initial=0.02, maximum=0.05, reset_after=0.01)
SELECTIONS: list[dict[str, Any]] = [
    {"namespace": "kube-system"},
    {"namespace": "kube-system", "label_selector": "app in (ovs,ovn-central)"},
    {"label_selector": "app!=ovs,app"},
    {"field_selector": "spec.nodeName=kube-ovn-worker,status.phase=Running"},
    {"field_selector": "metadata.name=client"},
    {"namespace": "no-such-namespace"},
]


@pytest.fixture
def cluster(lab: ApiOnlyLab) -> Iterator[Cluster]:
    """A long session."""
    with (
        opened(lab, backoff=QUICK) as source,
        closing(Cluster(source, SessionOptions(is_long_lived=True))) as long,
    ):
        yield long


def reads_of(lab: ApiOnlyLab, work: Callable[[], object]) -> list[str]:
    """Return the verbs of the gets and lists that a function causes."""
    before = len(lab.audit)
    work()
    return [request.verb for request in list(lab.audit)[before:] if request.verb in ("get", "list")]


def label_of_client(cluster: Cluster) -> str:
    with cluster.question():
        cluster.objects(PODS)
        return cluster.source.get(PODS, "default", "client").labels.get("mark", "")


def mark_client(cluster: Cluster, value: str) -> None:
    cluster.source.patch(PODS, "default", "client", {"metadata": {"labels": {"mark": value}}})


def watch_state(cluster: Any) -> str:
    return str(cluster.source._watches[ObjectScope(PODS)].state.kind)


def test_one_list_answers_as_the_server_does(lab: ApiOnlyLab, cluster: Cluster) -> None:
    def selected() -> list[list[str]]:
        return [[pod.key for pod in cluster.source.list(PODS, **options).items] for options in SELECTIONS]

    expected = selected()
    assert all(expected[:-1])
    with pytest.raises(NotFoundError) as by_server:
        cluster.source.get(PODS, "default", "missing")

    def ask() -> None:
        with cluster.question():
            cluster.objects(PODS)
            assert selected() == expected
            assert cluster.source.get(PODS, "default", "client").name == "client"
            with pytest.raises(NotFoundError) as from_memory:
                cluster.source.get(PODS, "default", "missing")
            assert from_memory.value.what == by_server.value.what

    assert reads_of(lab, ask) == ["list"]


def test_a_small_question_stays_small(lab: ApiOnlyLab, cluster: Cluster) -> None:
    with cluster.question():
        assert reads_of(lab, lambda: [cluster.source.get(PODS, "default", "client") for _ in range(3)]) == [
            "get"
        ]


def test_what_a_list_cannot_answer_goes_to_the_server(lab: ApiOnlyLab, cluster: Cluster) -> None:
    with cluster.question():
        cluster.objects(PODS)
        assert reads_of(lab, lambda: cluster.source.list(PODS, field_selector="status.phase!=Running")) == [
            "list"
        ]
        assert reads_of(lab, lambda: whole_object(cluster.source, PODS, "default", "client")) == ["get"]


def test_after_a_write_every_read_is_fresh(lab: ApiOnlyLab, cluster: Cluster) -> None:
    with cluster.question():
        cluster.objects(PODS)
        mark_client(cluster, "written")
        assert reads_of(lab, lambda: cluster.source.get(PODS, "default", "client")) == ["get"]


def test_a_watch_serves_the_next_question_but_does_not_change_this_one(
    lab: ApiOnlyLab, cluster: Cluster
) -> None:
    with cluster.question():
        before = label_of_client(cluster)
        Context().run(mark_client, cluster, "watched")

        def seen() -> None:
            until(lambda: Context().run(label_of_client, cluster) == "watched", "the change arrives")

        assert reads_of(lab, seen) == []
        assert label_of_client(cluster) == before != "watched"


@pytest.mark.parametrize(("code", "state"), [(403, "ended"), (503, "lost")])
def test_without_a_watch_each_question_lists(
    lab: ApiOnlyLab, cluster: Cluster, code: int, state: str
) -> None:
    fault = lab.faults.add("http_status", verb="watch", code=code)
    label_of_client(cluster)
    until(lambda: watch_state(cluster) == state, "the watch fails")
    mark_client(cluster, state)
    assert label_of_client(cluster) == state
    if code == 403:
        assert fault.hits == 1
    else:
        lab.faults.clear()
        until(lambda: watch_state(cluster) == "current", "the watch is back")
        assert reads_of(lab, lambda: until(lambda: label_of_client(cluster) == state, "it catches up")) == []


def test_background_work_watches_what_it_repeats(
    lab: ApiOnlyLab, cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    @background_work()
    def refresh() -> str:
        with cluster.question():
            cluster.source.list(NODES, label_selector="kubernetes.io/os")
            with pytest.raises(NotFoundError):
                cluster.objects(kube_ovn("no-such-kind"))
            return cluster.source.get(PODS, "default", "client").labels.get("mark", "")

    assert [len(reads_of(lab, refresh)) for _ in range(3)] == [3, 2, 0]
    mark_client(cluster, "selected")
    assert reads_of(lab, lambda: until(lambda: refresh() == "selected", "the change arrives")) == []
    MovedClock(monkeypatch).advance(REFUSAL_SECONDS)
    assert reads_of(lab, refresh) == ["list"]  # the kind may have been installed


def test_the_calls_of_mcp_share_the_objects(lab: ApiOnlyLab) -> None:
    def call() -> None:
        with shared.for_call(Cancel()) as cluster, cluster.question():
            assert cluster.inventory().endpoints

    with closing(SharedSession(SessionOptions(kubeconfig=str(lab.kubeconfig), context="admin"))) as shared:
        assert [len(reads_of(lab, call)) for _ in range(2)] == [3, 0]


def test_an_exec_is_repeated_after_429(lab: ApiOnlyLab, cluster: Cluster) -> None:
    lab.faults.add("http_status", path="/exec$", code=429, times=1)
    result = cluster.source.exec(CLIENT, ["true"])
    assert result.exit_code == 0
    assert cluster.busy_for
