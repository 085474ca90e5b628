"""The age of a timestamp as a fact, so that a check is repeated when enough time has passed."""

from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.objects import HasMetadata, KubeObject
from ko_tui.backend.model.facts.clock import STARTUP_SECONDS, seconds_since, unix_time
from ko_tui.backend.model.model import Model
from ko_tui.texts.i18n import format_duration, tr, tr_in

_SYSTEM_MANAGERS = ("kube-controller-manager", "kubelet")


def is_within(model: Model, timestamp: str, seconds: float = STARTUP_SECONDS) -> bool:
    """Return whether an RFC 3339 timestamp is less than ``seconds`` old. An older one stays so, and needs no fact."""
    return _is_within(model, timestamp, seconds) and model.read(_is_within, timestamp, seconds)


def _is_within(model: Model, timestamp: str, seconds: float) -> bool:
    return bool(timestamp) and seconds_since(model.cluster, timestamp) < seconds


def is_being_applied(model: Model, timestamp: str) -> bool:
    """Return whether Kube-OVN may still be handling a change of that time. Never in a snapshot."""
    return model.cluster.live and is_within(model, timestamp)


def is_established(model: Model, item: HasMetadata) -> bool:
    """Return whether an object is neither new nor being deleted."""
    return not item.is_terminating and not is_within(model, item.metadata.creation_timestamp)


def last_writes(item: KubeObject, *, of_spec: bool = False) -> list[tuple[float, str]]:
    """Return when each field manager last wrote an object, with its name. Status and Kube-OVN are left out."""
    return [
        (unix_time(entry.time), entry.manager)
        for entry in item.metadata.managed_fields
        if entry.time and not entry.subresource and not entry.manager.startswith("kube-ovn")
        if entry.may_own_spec or not of_spec
    ]


def last_edit(item: TypedObject, *, of_spec: bool = False) -> tuple[float, str]:
    """Return the Unix time at which an object was last created, edited or deleted, and which of these it was.

    With ``of_spec``, an edit of its metadata does not count. One by Kubernetes itself never does.
    """
    writes = [write for write in last_writes(item.raw, of_spec=of_spec) if write[1] not in _SYSTEM_MANAGERS]
    changes = [
        (unix_time(item.metadata.creation_timestamp), tr_in("age", "created")),
        (unix_time(item.metadata.deletion_timestamp or ""), tr("deletion requested")),
        *((time, tr("edited by {name}", name=manager)) for time, manager in writes),
    ]
    return max(changes, key=lambda change: change[0])


def duration_since(model: Model, timestamp: str) -> str:
    """Return the age of a timestamp as a text, such as ``5 min``."""
    return model.read(_duration_since, timestamp)


def _duration_since(model: Model, timestamp: str) -> str:
    return format_duration(seconds_since(model.cluster, timestamp))
