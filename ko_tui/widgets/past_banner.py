"""The banner of every screen while an earlier time is shown."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import datetime
from typing import TYPE_CHECKING

from rich.cells import cell_len

from ko_tui.render.lines import sized_line
from ko_tui.texts.i18n import tr
from ko_tui.widgets.sized_text import SizedText

if TYPE_CHECKING:
    from ko_tui.backend.access.cluster.connection import Cluster


def past_text(time: datetime, width: int, *, can_return: bool) -> str:
    """Return the time, what is recorded of it if there is room, and at the right the way back."""
    when = f" {tr('PAST')} {time:%m-%d %H:%M:%S}"
    back = f"  {tr(':at returns to now')} " if can_return else ""
    notes = (
        tr("OVN data is from that time; Kubernetes objects are current. Nodes were not recorded."),
        tr("Only OVN's databases were recorded."),
    )
    room = width - cell_len(when + back)
    note = next((f"  {text}" for text in notes if cell_len(text) + 2 <= room), "")
    return when + note + " " * (room - cell_len(note)) + back


def past_banners(earlier: Cluster | None, *, can_return: bool) -> Iterator[SizedText]:
    """Yield the banner for a session on an earlier time; none for the present."""
    if earlier is not None:
        time = datetime.fromisoformat(earlier.info.taken_at).astimezone()
        yield SizedText(
            lambda size: [sized_line([(past_text(time, size.width, can_return=can_return), "")], size.width)],
            id="past",
        )
