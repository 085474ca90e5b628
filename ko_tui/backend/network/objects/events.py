"""Find the Warning events about objects of Kube-OVN and about the network of nodes that are not resolved."""

from collections.abc import Collection, Hashable, Iterable, Iterator, Mapping
from contextlib import suppress
from functools import partial
from typing import Self

from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.events import Event
from ko_tui.backend.access.kinds.registry import KINDS, KUBE_OVN_KINDS
from ko_tui.backend.access.progress import current_cancel
from ko_tui.backend.access.source import EVENTS
from ko_tui.backend.model.ages import is_within
from ko_tui.backend.model.dependencies import object_of
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.facts.events import REPEAT_SECONDS, events_of, last_node_warnings, object_warnings
from ko_tui.backend.model.model import Index, Model
from ko_tui.backend.model.problem import Cost, ObjectKey, Problem, Subject
from ko_tui.backend.model.unread import UnreadError, read_or
from ko_tui.backend.network.objects.readiness import is_unready
from ko_tui.backend.network.objects.subject import CHECKED_KINDS, kubectl_command
from ko_tui.texts.i18n import N_, join, tr

MIN_REPEATS = 3  # the first attempts of the controller often fail only because another object is late
_REFUSED = "type=Warning,reason=FailedCreate"  # of ReplicaSets, StatefulSets, DaemonSets, Jobs and VMs
_NODE_REASONS = ("ConntrackFull", "UnregisterNetDevice")  # of node-problem-detector
_CHECKED_REASONS = ("NodeAddressConflictWithSubnet",)  # the objects show these
_WEBHOOKS = Index("Pod", lambda pod: [(None, pod.key)] if pod.labels.get("app") == "kube-ovn-webhook" else ())


class WarnedObject(Subject, frozen=True):
    """An object of any ``kind`` with a warning that repeats."""

    kind: str

    @property
    def object(self) -> ObjectKey:
        return self.kind, self.name

    @classmethod
    def all(cls, model: Model) -> Iterable[Self]:
        return [cls(key, key if kind == "Node" else "", kind) for kind, key in _repeating(model)]

    @classmethod
    def of_objects(cls, model: Model, keys: Collection[ObjectKey], cost: Cost) -> Iterable[Self]:
        """List the warnings of the whole cluster only if the events of one of the objects have any."""
        items = filter(None, (object_of(model, key) for key in keys))
        events = (event for item in items for event in read_or((), events_of, model, item.kind, item.key))
        is_warned = any(event.raw.type == "Warning" and _is_about_network(event) for event in events)
        return super().of_objects(model, keys, cost) if is_warned else ()


class RepeatedWarning(Problem, frozen=True):
    key = "object.event"
    title = N_("{kind} {name} keeps getting the warning {reason}")
    many = N_("{count} objects of kind {kind} keep getting warnings")
    evidence = "{seen}"
    advice = N_("Read its events: {command}")
    kind: str
    reason: str
    seen: str
    command: str

    @property
    def group(self) -> Hashable:
        return self.key, self.kind


class WebhookDenial(Problem, frozen=True):
    key = "object.webhook"
    title = N_("kube-ovn-webhook denied a request from {kind} {name}")
    many = N_("kube-ovn-webhook denied requests from {count} objects")
    evidence = "{seen}"
    impact = N_("The object in that request, such as a pod, is not created.")
    advice = N_("Correct the annotation or field that the message names.")
    kind: str
    seen: str


class WebhookDown(WebhookDenial, frozen=True):
    title = many = N_("The API server cannot reach kube-ovn-webhook")
    advice = N_("Check its pods: kubectl get pods -n {namespace} -l app=kube-ovn-webhook")


@WarnedObject.check
def check_warning(model: Model, subject: WarnedObject) -> Iterator[Problem]:
    """Check that the last warning of an object is resolved. For one that is not ready, that is the problem."""
    kind = subject.kind
    event = _repeating(model).get((kind, subject.name))
    if event is None:
        return
    if error := event.webhook_error:
        variant = WebhookDenial if error.startswith("admission") else WebhookDown
        yield variant(subject, kind, _repeated(event, error))
        return
    item = model.object(KINDS[kind], subject.name)
    if item is not None and not _is_resolved(event, item) and not is_unready(model, item):
        seen = _repeated(event, join(": ", filter(None, (event.reason, event.message))))
        yield RepeatedWarning(subject, kind, event.reason, seen, kubectl_command("describe", kind, item.key))


@fact("Event")
def _repeating(model: Model) -> Mapping[tuple[str, str], Event]:
    """Return the last warning that repeats, by the kind and the key of its object."""
    of_objects = object_warnings(model, _list_warnings, _was_edited, has_webhook=_has_webhook(model))
    of_nodes = _recent(model, last_node_warnings(model.cluster))
    events = sorted((*of_objects, *of_nodes), key=lambda event: event.last_seen)
    return {(event.object_kind, event.object_key): event for event in events if event.count >= MIN_REPEATS}


def _list_warnings(model: Model) -> list[Event]:
    request = partial(model.cluster.source.list, EVENTS, cancel=current_cancel())
    namespaces = {"default", *(item.namespace for item in _known_objects(model))} - {""}
    listings = [request(namespace=name, field_selector="type=Warning") for name in sorted(namespaces)]
    if _has_webhook(model):
        listings.append(request(field_selector=_REFUSED))
    return _recent(model, (Event(item) for listing in listings for item in listing.items))


def _recent(model: Model, warnings: Iterable[Event]) -> list[Event]:
    """Return the recent warnings about the network, the latest last."""
    events = filter(_is_about_network, warnings)
    recent = (event for event in events if is_within(model, event.last_seen, REPEAT_SECONDS))
    return sorted(recent, key=lambda event: event.last_seen)


def _known_objects(model: Model) -> Iterator[TypedObject]:
    for kind in (*CHECKED_KINDS, "Node"):
        with suppress(UnreadError):  # the checks of that kind report it
            yield from model.objects(KINDS[kind])


def _has_webhook(model: Model) -> bool:
    return bool(read_or((), model.lookup, _WEBHOOKS, None))


def _was_edited(model: Model, seconds: float) -> bool:
    return is_within(model, max(map(_edited_at, _known_objects(model)), default=""), seconds)


def _edited_at(item: TypedObject) -> str:
    edits = (writer.time for writer in item.metadata.managed_fields if not writer.subresource)
    return max(edits, default=item.metadata.creation_timestamp)


def _is_about_network(event: Event) -> bool:
    if event.webhook_error:
        return True
    if event.object_kind != "Node":
        return event.object_kind in KUBE_OVN_KINDS and event.object_group == "kubeovn.io"
    # kube-ovn-cni gives the name of its node as the component.
    is_of_kube_ovn = event.component.startswith("kube-ovn") or event.component == event.object_key
    return event.reason in _NODE_REASONS or (is_of_kube_ovn and event.reason not in _CHECKED_REASONS)


def _repeated(event: Event, text: str) -> str:
    return tr(
        "{count} times, last at {time} UTC: {text}", count=event.count, time=event.last_seen[11:19], text=text
    )


def _is_resolved(event: Event, item: TypedObject) -> bool:
    """Return whether an object was replaced, edited or has become ready since an event."""
    if event.object_uid not in ("", item.metadata.uid, item.name):  # for a node, the UID can be its name
        return True
    ready = item.condition("Ready")
    return _edited_at(item) > event.last_seen or bool(
        ready and ready.is_true and ready.since >= event.last_seen
    )
