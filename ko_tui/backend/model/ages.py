"""The age of a timestamp as a fact, so that a check is repeated when enough time has passed."""

from __future__ import annotations

from ko_tui.backend.access.objects import HasMetadata
from ko_tui.backend.model.facts.clock import STARTUP_SECONDS, seconds_since
from ko_tui.backend.model.model import Model
from ko_tui.texts.i18n import format_duration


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


def duration_since(model: Model, timestamp: str) -> str:
    """Return the age of a timestamp as a text, such as ``5 min``."""
    return model.read(_duration_since, timestamp)


def _duration_since(model: Model, timestamp: str) -> str:
    return format_duration(seconds_since(model.cluster, timestamp))
