"""Find the Warning events about objects of Kube-OVN and about the network of nodes that are not resolved."""

from __future__ import annotations

from collections.abc import Hashable, Iterator, Sequence
from math import inf

from ko_tui.backend.finding import Finding
from ko_tui.backend.kinds.base import TypedObject
from ko_tui.backend.kinds.events import Event
from ko_tui.backend.kinds.registry import KUBE_OVN_KINDS
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import EVENTS, Cancel
from ko_tui.backend.status.faults import make_fault, make_object_fault
from ko_tui.backend.status.object_states.lists import ObjectLists, kubectl_command
from ko_tui.i18n import join, tr
from ko_tui.util.clock import now

MIN_REPEATS = (
    3  # the controller retries, and the first attempts often fail only because another object is late
)
REPEAT_SECONDS = 360.0  # client-go sends an event that keeps occurring at least every five minutes
REREAD_SECONDS = 60.0
_REFUSED = "type=Warning,reason=FailedCreate"  # of ReplicaSets, StatefulSets, DaemonSets, Jobs and VMs
_SMALL_KINDS = [kind for kind in KUBE_OVN_KINDS if kind != "IP"]
_NODE_REASONS = ("ConntrackFull", "UnregisterNetDevice")  # of node-problem-detector
_CHECKED_REASONS = ("NodeAddressConflictWithSubnet",)  # addresses.py finds these in the objects


class EventReader:
    """Reads the Warning events of the namespaces that have those of nodes and of Kube-OVN's kinds.

    Events are not watched. A session reads them again, at most once a minute, only after an object has changed and
    while an event repeats. If kube-ovn-webhook is installed, the failures to create a pod are read in all namespaces.
    """

    def __init__(self) -> None:
        self._events: Sequence[Event] = ()
        self._version: Hashable = None
        self._read_at = -inf
        self._changed_at = -inf

    def read(self, objects: ObjectLists, cancel: Cancel | None = None) -> Sequence[Event]:
        """Return the events. Raises KoError."""
        version = _version(objects)
        if self._version not in (None, version):
            self._changed_at = now()
        self._version = version
        if self._is_due(objects):
            namespaces = {"default", *(item.namespace for item in objects.of_kind("VpcEgressGateway"))}
            listings = [
                objects.cluster.source.list(
                    EVENTS, namespace=namespace, field_selector="type=Warning", cancel=cancel
                )
                for namespace in sorted(namespaces)
            ]
            if _has_webhook(objects):
                listings.append(objects.cluster.source.list(EVENTS, field_selector=_REFUSED, cancel=cancel))
            events = (Event(item) for listing in listings for item in listing.items)
            self._events = list(filter(_is_about_network, events))
            self._read_at = now()
        return self._events

    def _is_due(self, objects: ObjectLists) -> bool:
        if now() - self._read_at < REREAD_SECONDS:
            return False
        if now() - self._read_at >= REPEAT_SECONDS and _has_webhook(objects):
            return True  # a refused object changes nothing
        return self._read_at <= self._changed_at + REREAD_SECONDS or any(
            objects.age(event.last_seen) < REPEAT_SECONDS for event in self._events
        )


def _has_webhook(objects: ObjectLists) -> bool:
    return any(pod.metadata.labels.get("app") == "kube-ovn-webhook" for pod in objects.of_kind("Pod"))


def _version(objects: ObjectLists) -> Hashable:
    """Return a value that changes when an object is added, edited or deleted, but not with its status."""
    return frozenset(
        (item.metadata.uid, item.metadata.generation)
        for kind in (*_SMALL_KINDS, "Node")
        for item in objects.of_kind(kind)
    )


def event_faults(objects: ObjectLists, events: Sequence[Event]) -> Iterator[Finding]:
    """Yield a fault for each object with a warning that repeats, and that nothing has resolved."""
    latest: dict[tuple[str, str], Event] = {}
    for event in sorted(events, key=lambda event: event.last_seen):
        if event.count >= MIN_REPEATS and objects.age(event.last_seen) < REPEAT_SECONDS:
            latest[event.object_kind, event.object_key] = event
    for (kind, key), event in latest.items():
        if event.webhook_error:
            yield _webhook_fault(event, objects.cluster.namespace)
            continue
        item = objects.by_key(kind).get(key)
        if item is not None and not _is_resolved(event, item):
            yield _event_fault(kind, item, event)


def _is_about_network(event: Event) -> bool:
    if event.webhook_error:
        return True
    if event.object_kind != "Node":
        return event.object_kind in KUBE_OVN_KINDS and event.object_group == "kubeovn.io"
    # kube-ovn-cni gives the name of its node as the component.
    is_of_kube_ovn = event.component.startswith("kube-ovn") or event.component == event.object_key
    return event.reason in _NODE_REASONS or (is_of_kube_ovn and event.reason not in _CHECKED_REASONS)


def _is_resolved(event: Event, item: KubeObject) -> bool:
    """Return whether an object was replaced, edited or has become ready since an event."""
    if event.object_uid not in ("", item.metadata.uid, item.name):  # for a node, the UID can be its name
        return True
    edits = [writer.time for writer in item.metadata.managed_fields if not writer.subresource]
    ready = TypedObject(item).condition("Ready")
    return any(time > event.last_seen for time in edits) or bool(
        ready and ready.is_true and ready.since >= event.last_seen
    )


def _repeated(event: Event, text: str) -> str:
    return tr(
        "{count} times, last at {time} UTC: {text}", count=event.count, time=event.last_seen[11:19], text=text
    )


def _webhook_fault(event: Event, namespace: str) -> Finding:
    return make_fault(
        "object.webhook",
        event.object_key,
        _repeated(event, event.webhook_error),
        case="" if event.webhook_error.startswith("admission") else "down",
        kind=event.object_kind,
        namespace=namespace,
    )


def _event_fault(kind: str, item: KubeObject, event: Event) -> Finding:
    seen = _repeated(event, join(": ", filter(None, (event.reason, event.message))))
    return make_object_fault(
        "object.event",
        kind,
        item,
        seen,
        case=kind,
        reason=event.reason,
        command=kubectl_command("describe", kind, item.key),
        **({"node": item.name} if kind == "Node" else {}),
    )
