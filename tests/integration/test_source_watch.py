"""Watches against the lab's API: they resume, back off, and say when history is gone."""

import threading
import time

import pytest

from ko_tui.backend.access.kube.client import LiveSource
from ko_tui.backend.access.kube.decoding import object_decoder
from ko_tui.backend.access.kube.kubeconfig import Impersonation
from ko_tui.backend.access.kube.watch import Backoff, parse_event
from ko_tui.backend.access.source import (
    NODES,
    SERVICES,
    ApiUnavailableError,
    Cancel,
    ForbiddenError,
    NotFoundError,
    Resource,
    UnauthorizedError,
    WatchEvent,
)
from tests.integration.source_lab import lab, module_lab, opened
from tests.support.lab.handle import ApiOnlyLab
from tests.support.lab.places import until

__all__ = ["lab", "module_lab"]
QUICK = Backoff(initial=0.02, maximum=0.1, reset_after=0.05, read_timeout=10)


class Watcher:
    """A watch in a thread of its own, with what it has seen."""

    def __init__(self, source: LiveSource, resource: Resource = SERVICES, version: str = "") -> None:
        self.events: list[WatchEvent] = []
        self.error: Exception | None = None
        self.cancel = Cancel()
        self._arguments = (source, resource, version)
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def _run(self) -> None:
        source, resource, version = self._arguments
        try:
            for event in source.watch(resource, resource_version=version, cancel=self.cancel):
                self.events.append(event)
        except Exception as error:
            self.error = error

    def seen(self) -> list[tuple[str, str]]:
        return [(e.type, e.object.name) for e in self.events if e.object is not None]

    def stop(self) -> None:
        self.cancel.cancel()
        self._thread.join(30)
        assert not self._thread.is_alive()


def label(lab: ApiOnlyLab, value: str) -> None:
    def change(item: dict[str, dict[str, dict[str, str]]]) -> None:
        item["metadata"].setdefault("labels", {})["step"] = value

    lab.patch("Service", "kubernetes", "default", change)


def steps(watcher: Watcher) -> list[str]:
    return [
        e.object.labels["step"] for e in watcher.events if e.object is not None and "step" in e.object.labels
    ]


def test_changes_come_from_the_version_of_the_list_on(lab: ApiOnlyLab) -> None:
    with opened(lab, backoff=QUICK) as source:
        listed = source.list(SERVICES)
        watcher = Watcher(source, version=listed.resource_version)
        body = {
            "apiVersion": "v1",
            "kind": "Service",
            "metadata": {"name": "w"},
            "spec": {"ports": [{"port": 1}]},
        }
        source.create(SERVICES, "default", body)
        source.patch(SERVICES, "default", "w", {"metadata": {"labels": {"a": "b"}}})
        source.delete(SERVICES, "default", "w")
        until(lambda: len(watcher.seen()) >= 3, "three events")
        assert watcher.seen() == [("ADDED", "w"), ("MODIFIED", "w"), ("DELETED", "w")]
        watcher.stop()


def test_a_cut_connection_is_resumed_without_loss_or_repetition(lab: ApiOnlyLab) -> None:
    with opened(lab, backoff=QUICK) as source:
        watcher = Watcher(source, version=source.list(SERVICES).resource_version)
        fault = lab.faults.add("drop_watch", after=2, times=3)
        for number in range(10):
            label(lab, f"cut{number}")
        until(lambda: len(steps(watcher)) >= 10, "all the changes")
        assert steps(watcher) == [f"cut{n}" for n in range(10)]
        assert fault.hits > 0
        watcher.stop()


def test_history_that_is_gone_asks_for_a_new_list(lab: ApiOnlyLab) -> None:
    with opened(lab, backoff=QUICK) as source:
        watcher = Watcher(source, version=source.list(SERVICES).resource_version)
        label(lab, "before")
        until(lambda: steps(watcher), "the first change")
        lab.faults.add("gone_watch", after=0, times=1)
        label(lab, "wake")
        until(lambda: any(e.type == "RESYNC" for e in watcher.events), "RESYNC")
        label(lab, "after")
        until(lambda: "after" in steps(watcher), "the change after it")
        watcher.stop()


def test_a_compacted_version_is_the_same(lab: ApiOnlyLab) -> None:
    with opened(lab, backoff=QUICK) as source:
        old = source.list(SERVICES).resource_version
        label(lab, "compacted")
        lab.server.store.compact()
        watcher = Watcher(source, version=old)
        until(lambda: any(e.type == "ADDED" for e in watcher.events), "everything anew")
        assert watcher.events[0].type == "RESYNC"
        watcher.stop()


def test_a_server_that_ends_at_once_is_not_hammered(lab: ApiOnlyLab) -> None:
    with opened(lab, backoff=Backoff(initial=0.1, maximum=0.4, read_timeout=5)) as source:
        fault = lab.faults.add("drop_watch", after=0)
        version = source.list(SERVICES).resource_version
        began = time.monotonic()
        watcher = Watcher(source, version=version)
        until(lambda: fault.hits >= 4, "four connections")
        watcher.stop()
        spent = time.monotonic() - began
        # Pauses of 0.1, 0.2 and then always 0.4 s, each at least three quarters of it
        assert spent >= 0.5 + 0.3 * (fault.hits - 4)


@pytest.mark.parametrize(
    ("code", "kind"), [(403, ForbiddenError), (404, NotFoundError), (401, UnauthorizedError)]
)
def test_what_waiting_does_not_mend_ends_the_watch(lab: ApiOnlyLab, code: int, kind: type[Exception]) -> None:
    with opened(lab, backoff=QUICK) as source:
        fault = lab.faults.add("http_status", verb="watch", code=code)
        watcher = Watcher(source)
        until(lambda: watcher.error, "the error")
        assert isinstance(watcher.error, kind) and fault.hits <= 2


def test_a_server_that_is_away_is_waited_for(lab: ApiOnlyLab) -> None:
    with opened(lab, backoff=QUICK) as source:
        version = source.list(SERVICES).resource_version
        fault = lab.faults.add("http_status", verb="watch", code=503, times=3)
        watcher = Watcher(source, version=version)
        until(lambda: fault.hits >= 3, "three refusals")
        label(lab, "back")
        until(lambda: "back" in steps(watcher), "the change")
        watcher.stop()


def test_a_silent_connection_is_given_up(lab: ApiOnlyLab) -> None:
    with opened(lab, backoff=Backoff(initial=0.02, maximum=0.1, read_timeout=0.2)) as source:
        watcher = Watcher(source, NODES, source.list(NODES).resource_version)
        count = lambda: len([a for a in lab.audit if a.verb == "watch" and a.path.endswith("nodes")])  # noqa: E731
        before = count()
        until(lambda: count() >= before + 2, "connections anew")
        watcher.stop()
        assert watcher.error is None


def test_a_quiet_watch_is_renewed_before_it_counts_as_lost(lab: ApiOnlyLab) -> None:
    usual = Backoff()
    assert usual.reset_after <= usual.server_timeout < usual.read_timeout / 1.25
    with opened(
        lab, backoff=Backoff(initial=0.02, reset_after=1, read_timeout=10, server_timeout=1)
    ) as source:
        count = lambda: len([a for a in lab.audit if a.verb == "watch" and a.path.endswith("nodes")])  # noqa: E731
        before = count()
        watcher = Watcher(source, NODES, source.list(NODES).resource_version)
        until(lambda: count() >= before + 3, "three connections")
        watcher.stop()
        assert "LOST" not in [event.type for event in watcher.events]


def test_close_ends_a_quiet_watch_at_once(lab: ApiOnlyLab) -> None:
    with opened(lab) as source:
        watcher = Watcher(source, NODES)
        until(lambda: watcher.events, "the first event")
        source.close()
        watcher._thread.join(30)
        assert not watcher._thread.is_alive() and watcher.error is None


def test_impersonation_reaches_the_watch(lab: ApiOnlyLab) -> None:
    with opened(lab, impersonate=Impersonation("reader"), backoff=QUICK) as source:
        watcher = Watcher(source, NODES)
        until(lambda: watcher.events, "the first event")
        watcher.stop()
    watches = [a for a in lab.audit if a.verb == "watch"]
    assert (watches[-1].user, watches[-1].impersonated) == ("admin", "reader")
    assert "allowWatchBookmarks=true" in watches[-1].query


def test_lines_that_are_no_events_do_not_end_in_a_traceback() -> None:
    mark = b'{"type":"BOOKMARK","object":{"metadata":{"resourceVersion":"9","creationTimestamp":null},"spec":null}}'
    assert parse_event(mark, object_decoder(NODES), "w") == WatchEvent("BOOKMARK", None, "9")
    with pytest.raises(ApiUnavailableError):
        parse_event(b'{"type":"SURPRISE","object":{}}', object_decoder(NODES), "w")
