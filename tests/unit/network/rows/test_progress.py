"""What is in progress, what is not checked, and since when a difference exists."""

from types import SimpleNamespace
from typing import Any

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.source import (
    PODS,
    ApiUnavailableError,
    ForbiddenError,
    Listing,
    NotInSnapshotError,
    Resource,
)
from ko_tui.backend.commands.status.model import DRIFT, Health
from ko_tui.backend.commands.status.passed import passed_checks
from ko_tui.backend.commands.status.subjects import unread_rows
from ko_tui.backend.model.checks import _is_in_progress
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.row_subjects import TableRow
from ko_tui.backend.model.settling import Reading
from ko_tui.backend.network.difference import Difference
from ko_tui.backend.network.ports.row_differences import NoPort
from ko_tui.backend.network.ports.unowned_rows import UnownedPort
from ko_tui.errors import KoError
from tests.support.changed_rows import ChangedCluster
from tests.support.differences import check_all_rows, row_differences
from tests.support.saved import uncached


def leftover(name: str) -> Difference:
    return UnownedPort(subject=TableRow.of("Port", name), type="unowned", table="Port")


def confirmed_after(*comparisons: tuple[float, str]) -> str:
    """Return the ports that are confirmed after comparisons, each with its time and one letter for each port."""
    reading = Reading()
    for time, names in comparisons:
        reading = reading.followed_by([leftover(name) for name in names], time)
    return "".join(name for name in "abc" if reading.has_lasted(leftover(name), UnownedPort.delay))


def test_a_difference_is_confirmed_once_it_has_outlasted_its_delay() -> None:
    assert confirmed_after((0, "a"), (5, "ab")) == ""
    assert confirmed_after((0, "a"), (5, "ab"), (11, "ab")) == "a"
    assert confirmed_after((0, "a"), (11, "a"), (12, ""), (30, "a")) == ""


def test_a_backlog_that_shrinks_is_in_progress() -> None:
    assert confirmed_after((0, "abc"), (15, "bc")) == ""
    assert confirmed_after((0, "abc"), (15, "bc"), (30, "bc")) == "bc"


def test_newer_differences_that_vanish_do_not_hide_an_older_one() -> None:
    assert confirmed_after((0, "a"), (5, "ab"), (15, "ac")) == "a"


def test_the_port_of_a_pod_that_is_as_new_as_its_snapshot_is_in_progress() -> None:
    cluster = ChangedCluster()
    cluster.delete("Logical_Switch_Port", "client.default")
    saved_at = cluster.session.info.taken_at
    cluster.edit_object(
        "Pod", "default/client", lambda pod: pod["metadata"].update(creationTimestamp=saved_at)
    )
    result = check_all_rows(cluster.session)
    assert NoPort in map(type, result.passing)
    assert NoPort not in map(type, result.problems)


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("error", "is_unknown"),
    [(NotInSnapshotError("no"), False), (ForbiddenError("no"), True), (ApiUnavailableError("no"), True)],
)
def test_pods_that_cannot_be_listed_give_no_finding_and_no_tick(error: KoError, is_unknown: bool) -> None:
    session = ChangedCluster().session
    source = uncached(session)
    saved = source.list

    def list_without_pods(resource: Resource, **options: object) -> Listing:
        if resource == PODS and not options.get("label_selector"):
            raise error
        listing: Listing = saved(resource, **options)
        return listing

    source.list = list_without_pods
    result = check_all_rows(session)
    health = Health(0.0, checked=result, unread=unread_rows(result))
    assert (health.differences, health.is_unknown, bool(health.not_checked)) == (
        [],
        is_unknown,
        not is_unknown,
    )
    assert "comparison.equal" not in [check.key for check in passed_checks(health)]


@pytest.mark.parametrize(("age", "seconds", "has_lasted"), [(1, 20, False), (1, 30, True), (-3600, 10, True)])
def test_an_object_that_is_always_new_does_not_hide_a_difference(
    age: int, seconds: int, has_lasted: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("ko_tui.backend.model.facts.clock.now", lambda: age)  # seconds after 1970
    cluster: Any = SimpleNamespace(live=True, source=SimpleNamespace(clock_ahead=0.0))
    difference = replace(leftover("a"), changed_at="1970-01-01T00:00:00Z")
    model = Model(cluster)
    model.reading = Reading().followed_by([difference], 0).followed_by([difference], seconds)
    assert _is_in_progress(model, difference, waits=True) != has_lasted


def test_a_database_that_cannot_be_read_is_requested_once_for_each_update(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    cluster = ChangedCluster()
    requests = []

    def fail(name: str) -> None:
        requests.append(name)
        raise ApiUnavailableError("no")

    check_all_rows(cluster.session)
    cluster.delete("Logical_Switch_Port", "client.default")
    with monkeypatch.context() as patch:
        patch.setattr(uncached(cluster.session), "database", fail)
        assert list(unread_rows(check_all_rows(cluster.session))) == [DRIFT]
    assert requests == ["nb"]
    assert NoPort in map(type, row_differences(cluster.session))
