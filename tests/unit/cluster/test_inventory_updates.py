"""The events of an inventory whose watches fail and recover in any order."""

from typing import Any, cast

from ko_tui.backend.access.cluster.inventory import Inventory
from ko_tui.backend.access.cluster.inventory_updates import REPORT_ATTEMPTS, InventoryWatcher
from ko_tui.backend.access.cluster.object_list import ObjectList
from ko_tui.backend.access.cluster.object_watch import WatchState
from ko_tui.backend.access.source import NODES, PODS, Cancel, Listing, Resource


class Watch:
    """A watch without a thread, whose state the test sets."""

    def __init__(self) -> None:
        self.state = WatchState()

    @property
    def is_current(self) -> bool:
        return self.state.kind == "current"


class Watches(dict[Resource, Watch]):
    def watch_from(self, listed: ObjectList) -> Watch:
        return self.setdefault(listed.scope.resource, Watch())


def test_recovery_is_reported_after_a_watch_whose_loss_was_not() -> None:
    watches = Watches()
    inventory = Inventory((), 0.0, listings={PODS: Listing([]), NODES: Listing([])})
    watcher = InventoryWatcher(cast(Any, watches), inventory, Cancel())

    def events_after(resource: Resource, state: WatchState) -> list[str]:
        watches[resource].state = state
        return [event.kind for event in watcher._state_events()]

    assert events_after(PODS, WatchState("lost", attempts=REPORT_ATTEMPTS)) == ["lost"]
    assert events_after(NODES, WatchState("lost", attempts=1)) == []
    assert events_after(PODS, WatchState()) == []
    assert events_after(NODES, WatchState()) == ["back"]
    assert events_after(NODES, WatchState()) == []
