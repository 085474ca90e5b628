"""Run the checks of objects, and keep only the faults that last.

The kinds are listed at slightly different times, and the controller follows a deletion with a delay. So a fault counts
only when it is found again: by a command after a short wait, and on an open screen after GRACE_SECONDS.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator, Sequence
from math import inf

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.question import fresh_facts, question
from ko_tui.backend.finding import Finding
from ko_tui.backend.kinds.registry import KUBE_OVN_KINDS
from ko_tui.backend.source import Cancel, ForbiddenError, NotInSnapshotError
from ko_tui.backend.status.model import Health
from ko_tui.backend.status.object_states.addresses import address_faults, node_address_faults
from ko_tui.backend.status.object_states.applied_subnets import applied_subnet_faults
from ko_tui.backend.status.object_states.deletions import deletion_faults
from ko_tui.backend.status.object_states.events import EventReader, event_faults
from ko_tui.backend.status.object_states.ip_objects import (
    counter_faults,
    leak_faults,
    orphan_faults,
    unrecorded_faults,
)
from ko_tui.backend.status.object_states.lists import CheckInputs, ObjectLists
from ko_tui.backend.status.object_states.references import reference_faults
from ko_tui.errors import KoError
from ko_tui.util.clock import now

GRACE_SECONDS = 30.0
OBJECTS_PER_SECOND = 1000  # pods and IP objects that an open screen checks, on average
_KEY = "object states"  # in the cache

ObjectCheck = Callable[[ObjectLists], Iterator[Finding]]
CHECKS: Sequence[ObjectCheck] = (
    reference_faults,
    address_faults,
    orphan_faults,
    unrecorded_faults,
    counter_faults,
    leak_faults,
)
"""The checks that compare objects of several kinds. Time affects them only until an object is STARTUP_SECONDS old."""


def add_object_states(cluster: Cluster, health: Health, cancel: Cancel | None = None) -> None:
    """Add the faults of objects. If a kind cannot be listed, the others are added before KoError is raised."""
    cached = cluster.cache.peek(_KEY)
    if cached is not None and cached.taken_at < cluster.cache.renewed_at:
        cluster.cache.forget(_KEY)
    faults, errors = cluster.cache.get(_KEY, _ObjectStates, max_age=inf).value.read(cluster, cancel)
    health.faults += faults
    if errors:
        raise errors[-1].with_traceback(None)


class _ObjectStates:
    """What a session has found so far. Thread-safe."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._events = EventReader()
        self._first_seen: dict[tuple[str, ...], float] = {}
        self._result: tuple[Sequence[Finding], Sequence[KoError]] = ((), ())
        self._checked: dict[ObjectCheck, tuple[CheckInputs, list[Finding]]] = {}
        self._read_at = -inf
        self._pause = 0.0

    def read(self, cluster: Cluster, cancel: Cancel | None) -> tuple[Sequence[Finding], Sequence[KoError]]:
        """Return the faults, and why some objects could not be checked. Raises KoError."""
        with self._lock:
            if now() - self._read_at >= self._pause:
                objects = ObjectLists(cluster, cancel)
                objects.load(["Pod", "Node", "Namespace", *KUBE_OVN_KINDS])
                faults = [
                    *self._lasting_faults(cluster, objects, cancel),
                    *deletion_faults(objects),
                    *node_address_faults(objects),
                    *applied_subnet_faults(objects),
                    *self._event_faults(objects, cancel),
                ]
                self._result = (faults, objects.errors)
                self._read_at = now()
                self._pause = (objects.count("Pod") + objects.count("IP")) // OBJECTS_PER_SECOND
            return self._result

    def _event_faults(self, objects: ObjectLists, cancel: Cancel | None) -> list[Finding]:
        try:
            return list(event_faults(objects, self._events.read(objects, cancel)))
        except (ForbiddenError, NotInSnapshotError) as error:
            objects.errors.append(error)
            return []

    def _run(self, check: ObjectCheck, objects: ObjectLists) -> list[Finding]:
        """Return the faults of a check. It runs again only if what it read has changed."""
        if check not in self._checked or not objects.is_unchanged(self._checked[check][0]):
            with objects.recording() as inputs:
                self._checked[check] = (inputs, list(check(objects)))
        return self._checked[check][1]

    def _lasting_faults(self, cluster: Cluster, objects: ObjectLists, cancel: Cancel | None) -> list[Finding]:
        by_check = {check: self._run(check, objects) for check in CHECKS}
        faults = [fault for own in by_check.values() for fault in own]
        if not cluster.live:
            return faults
        is_first = now() - self._read_at > GRACE_SECONDS + self._pause  # no recent status to compare with
        if is_first and any(_identity(fault) not in self._first_seen for fault in faults):
            self._first_seen |= dict.fromkeys(_found_again(cluster, by_check, cancel), -inf)
        self._first_seen = {key: self._first_seen.get(key, now()) for key in map(_identity, faults)}
        return [fault for fault in faults if now() - self._first_seen[_identity(fault)] >= GRACE_SECONDS]


def _found_again(
    cluster: Cluster, by_check: dict[ObjectCheck, list[Finding]], cancel: Cancel | None
) -> Iterator[tuple[str, ...]]:
    """Yield the faults that are still there after a short wait."""
    if (cancel or Cancel()).wait(cluster.options.timing.settle):
        return
    with fresh_facts(), question():
        objects = ObjectLists(cluster, cancel)
        later = {check: set(map(_identity, check(objects))) for check, faults in by_check.items() if faults}
    for check, identities in later.items():
        earlier = set(map(_identity, by_check[check]))
        # If some IP objects have gone, the controller is still working through deleted pods.
        if check is not orphan_faults or earlier <= identities:
            yield from earlier & identities


def _identity(fault: Finding) -> tuple[str, ...]:
    return (fault.key, *(str(fault.facts.get(fact)) for fact in ("kind", "name", "seen")))
