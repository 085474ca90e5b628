"""When the warnings of Kubernetes are listed. Events are not watched. All functions raise KoError."""

from collections.abc import Callable, Sequence
from functools import partial
from math import inf

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.pods import CONTROLLER
from ko_tui.backend.access.cluster.question import THIS_QUESTION
from ko_tui.backend.access.kinds.events import Event
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.progress import current_cancel
from ko_tui.backend.access.source import EVENTS
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.facts.pod_events import last_kubelet_event
from ko_tui.backend.model.facts.pod_messages import ComponentMessages
from ko_tui.backend.model.model import Model

REPEAT_SECONDS = 360.0  # client-go sends an event that keeps occurring at least every five minutes
REREAD_SECONDS = 60.0


def object_warnings(
    model: Model,
    read: Callable[[Model], list[Event]],
    was_edited: Callable[[Model, float], bool],
    *,
    has_webhook: bool,
) -> list[Event]:
    """Return the warnings of ``read``. It is repeated only while there are any, and after an object ``was_edited``."""
    cache = model.cluster.cache
    fetch = partial(read, model)
    # An object that the webhook refuses changes nothing.
    cached = cache.get(read, fetch, max_age=REPEAT_SECONDS if has_webhook else inf)
    if cached.value or cached.taken_at < cache.renewed_at or was_edited(model, cached.age + REREAD_SECONDS):
        cached = cache.get(read, fetch, max_age=REREAD_SECONDS)
    return cached.value


def node_warnings(cluster: Cluster, max_age: float = THIS_QUESTION) -> list[Event]:
    """Return the warnings about nodes, which are in the namespace default. Raises KoError."""

    def fetch() -> list[Event]:
        listing = cluster.source.list(
            EVENTS, namespace="default", field_selector="type=Warning", cancel=current_cancel()
        )
        return [event for event in map(Event, listing.items) if event.object_kind == "Node"]

    return cluster.cache.get(node_warnings, fetch, max_age=max_age).value


def last_node_warnings(cluster: Cluster) -> list[Event]:
    """Return the warnings that the last status has listed to choose its nodes, or else new ones."""
    return node_warnings(cluster, inf)


@fact("Event")
def events_of(model: Model, kind: str, key: str) -> Sequence[Event]:
    """Return the events about the object ``namespace/name`` or ``name``, the latest last."""
    namespace, _, name = key.rpartition("/")
    selector = f"involvedObject.name={name}"
    listing = model.cluster.source.list(EVENTS, namespace=namespace or "default", field_selector=selector)
    item = model.object(KINDS[kind], key)
    events = (Event(event) for event in listing.items)
    own = (event for event in events if event.object_kind == kind or (item and event.object_uid == item.uid))
    return sorted(own, key=lambda event: event.last_seen)


@fact("Event")
def pod_errors(model: Model, key: str) -> tuple[str, ...]:
    """Return ``ComponentMessages.errors`` of kube-ovn-controller for a pod."""
    pod = model.object(Pod, key)
    if pod is None:
        return ("",)
    messages = ComponentMessages(model.cluster, CONTROLLER, pod)
    cache = model.cluster.cache
    return cache.get(("pod error", key, pod.uid), lambda: messages.errors, max_age=REREAD_SECONDS).value


@fact("Event")
def plugin_error(model: Model, key: str) -> str:
    """Return the error of a CNI plugin in the kubelet's last event about a pod, or ""."""
    pod = model.object(Pod, key)
    if pod is None:
        return ""
    read = partial(last_kubelet_event, model.cluster, pod)
    event = model.cluster.cache.get(("plugin error", key, pod.uid), read, max_age=REREAD_SECONDS).value
    return Event(event).plugin_error if event else ""
