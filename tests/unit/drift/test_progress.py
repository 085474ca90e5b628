"""What is in progress, what is not checked, and since when a difference exists."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import pytest
from msgspec.structs import replace

from ko_tui.backend.drift.compare import _has_lasted, cluster_drift
from ko_tui.backend.network.difference import Difference
from ko_tui.backend.drift.progress import Sightings
from ko_tui.backend.objects import KubeObject, Metadata
from ko_tui.backend.source import PODS, ApiUnavailableError, ForbiddenError, Listing, Resource
from ko_tui.backend.status.drift import add_drift, drift_checks
from ko_tui.backend.status.model import Health
from ko_tui.errors import KoError
from ko_tui.ovn.object_ref import ObjectRef
from tests.changed_rows import ChangedCluster
from tests.saved import uncached


def leftover(name: str) -> Difference:
    return Difference(
        key="drift.port_unowned", type="unowned", owner=ObjectRef("Port", name), table="Port", row=name
    )


def confirmed_after(*comparisons: tuple[float, str]) -> str:
    """Return the ports that are confirmed after comparisons, each with its time and one letter for each port."""
    sightings = Sightings()
    for time, names in comparisons:
        sightings.add([leftover(name) for name in names], time)
    return "".join(name for name in "abc" if sightings.is_confirmed(leftover(name)))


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
    drift = cluster_drift(cluster.session)
    assert "drift.port_missing" in {item.key for item in drift.in_progress} - {
        item.key for item in drift.differences
    }


@pytest.mark.parametrize(
    ("error", "is_unknown"), [(ForbiddenError("no"), False), (ApiUnavailableError("no"), True)]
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
    health = Health(0.0)
    add_drift(session, health, (), False, None)
    assert (health.drift_findings, health.is_unknown, bool(health.not_checked)) == (
        [],
        is_unknown,
        not is_unknown,
    )
    assert "comparison.equal" not in [check.key for check in drift_checks(health)]


@pytest.mark.parametrize(("age", "seconds", "has_lasted"), [(1, 20, False), (1, 30, True), (-3600, 10, True)])
def test_an_object_that_is_always_new_does_not_hide_a_difference(
    age: int, seconds: int, has_lasted: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("ko_tui.backend.cluster.clock.now", lambda: age)  # seconds after 1970
    cluster: Any = SimpleNamespace(live=True, source=SimpleNamespace(clock_ahead=0.0))
    item = KubeObject(Metadata("web", creation_timestamp="1970-01-01T00:00:00Z"))
    difference = replace(leftover("a"), inputs=[item])
    sightings = Sightings()
    for time in (0, seconds):
        sightings.add([difference], time)
    assert _has_lasted(cluster, difference, sightings) == has_lasted
