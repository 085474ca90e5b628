"""The banner of every screen while an earlier time is shown."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import datetime
from typing import TYPE_CHECKING

from rich.cells import cell_len
from rich.segment import Segment
from textual.strip import Strip
from textual.widget import Widget

from ko_tui.i18n import tr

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


class PastBanner(Widget):
    """One line in the colour of the past."""

    def __init__(self, time: datetime, *, can_return: bool) -> None:
        super().__init__()
        self.time = time
        self.can_return = can_return

    def render_line(self, y: int) -> Strip:
        text = past_text(self.time, self.size.width, can_return=self.can_return)
        return Strip([Segment(text, self.rich_style)]).adjust_cell_length(self.size.width)


def past_banners(earlier: Cluster | None, *, can_return: bool) -> Iterator[PastBanner]:
    """Yield the banner for a session on an earlier time; none for the present."""
    if earlier is not None:
        yield PastBanner(datetime.fromisoformat(earlier.info.taken_at).astimezone(), can_return=can_return)
