"""Decide whether kube-ovn-controller may still be writing the rows that differ.

Objects and rows are read at different moments, and many changes leave no time in an object: a deletion, a pod's new
label. So a difference of a live cluster also has to last from one comparison to a later one.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Sequence
from datetime import datetime
from math import inf

from ko_tui.backend.cluster.clock import cluster_now
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.services import TRIGGERED_AT
from ko_tui.backend.drift.difference import Difference
from ko_tui.backend.objects import HasMetadata

OVERDUE_DELAYS = 3  # a difference that lasts this many times its delay is not explained by a recent change
MAX_GAP = 300.0  # seconds between two comparisons, after which a difference may have gone and come back


def has_recent_input(cluster: Cluster, difference: Difference) -> bool:
    """Return whether an object that the difference depends on changed within the controller's usual delay."""
    # A snapshot has objects that were read after its time. On a live cluster, the future comes from a wrong clock.
    earliest = -OVERDUE_DELAYS * difference.delay if cluster.live else -inf
    return any(earliest < _age(cluster, item) < difference.delay for item in difference.inputs)


def _age(cluster: Cluster, item: HasMetadata) -> float:
    """Return the seconds since an object's last change, which are negative for a time in the future."""
    try:
        changed_at = datetime.fromisoformat(last_change(item)).timestamp()
    except ValueError:  # none, or an annotation that is not a time
        return inf
    return cluster_now(cluster) - changed_at


def last_change(item: HasMetadata) -> str:
    """Return when an object was last changed, as far as it records that, in RFC 3339; "" if it does not."""
    metadata = item.metadata
    edits = (entry.time for entry in metadata.managed_fields if not entry.subresource)
    return max([metadata.creation_timestamp, metadata.annotations.get(TRIGGERED_AT, ""), *edits])


class Sightings:
    """When each current difference was first seen, and which are confirmed."""

    def __init__(self) -> None:
        self.seen_at = -inf
        self._pending: dict[Hashable, tuple[str, float]] = {}  # the key of each, and when it was first seen
        self._confirmed: set[Hashable] = set()
        self._first_seen: dict[Hashable, float] = {}

    def is_confirmed(self, difference: Difference) -> bool:
        return difference.identity in self._confirmed

    def is_overdue(self, difference: Difference) -> bool:
        """Return whether a difference has lasted so long that the latest change of its objects is not its cause."""
        since = self._first_seen.get(difference.identity, inf)
        return self.seen_at - since >= OVERDUE_DELAYS * difference.delay

    def add(self, differences: Sequence[Difference], time: float) -> None:
        """Take the result of a comparison. Confirm the differences that have outlasted their delay.

        While the controller works through a backlog, differences that are as old as a vanished one stay unconfirmed.
        """
        current = {difference.identity: difference for difference in differences}
        earlier = self._first_seen if time - self.seen_at < MAX_GAP else {}
        self._first_seen = {identity: earlier.get(identity, time) for identity in current}
        vanished: dict[str, float] = {}
        for identity, (key, since) in self._pending.copy().items():  # another query may confirm some
            if identity not in current:
                vanished[key] = min(since, vanished.get(key, inf))
        self._confirmed &= current.keys()
        pending = {}
        for identity, difference in current.items():
            _, since = self._pending.get(identity, ("", time))
            if time - since >= difference.delay and vanished.get(difference.key, inf) > since:
                self._confirmed.add(identity)
            elif identity not in self._confirmed:
                pending[identity] = difference.key, since
        self._pending = pending
        self.seen_at = time

    def confirm(self, differences: Iterable[Difference]) -> None:
        """Confirm differences before their delay has passed."""
        for difference in differences:
            self._pending.pop(difference.identity, None)
            self._confirmed.add(difference.identity)
