"""Why a key has no effect on a screen."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from ko_tui.i18n import tr
from ko_tui.widgets.commands import PLACES

if TYPE_CHECKING:
    from textual.events import Key
    from textual.screen import Screen


def idle_key_reason(screen: Screen[Any], event: Key, *, dashboard: bool) -> str:
    """Return why a character that was typed does nothing; "" if it has a command."""
    key = event.character or ""
    if not event.is_printable or key.isspace() or event.key in screen.active_bindings:
        return ""
    actions = {binding.action for binding in screen._bindings.key_to_bindings.get(event.key, ())}
    if "pause" in actions:
        return tr("Pause needs a live cluster: a snapshot does not change.")
    if actions and dashboard:
        return tr("{key} is turned off on the dashboard. Start ko-tui without --dashboard.", key=key)
    if key.isdigit():
        return tr("No tab {key}. The tabs are 1 to {last}.", key=key, last=max(place.key for place in PLACES))
    return tr("{key} has no effect on this screen. Press ? for its keys.", key=key)
