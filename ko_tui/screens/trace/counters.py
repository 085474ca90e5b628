"""Counting the real packets at each step of a trace."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from ko_tui.backend.paths.trace.ofproto_counts import LiveCounts, live_counts
from ko_tui.i18n import tr
from ko_tui.screens.frame.worker import WorkerScreen

if TYPE_CHECKING:
    from ko_tui.backend.paths.trace.ofproto_model import DatapathTrace


class PacketCounters:
    """Reads the counters of a trace's OpenFlow flows for a screen, and calls ``on_change`` after each reading."""

    def __init__(self, screen: WorkerScreen, on_change: Callable[[], None]) -> None:
        self._screen = screen
        self._on_change = on_change
        self.current: LiveCounts | None = None

    def count(self, datapath: DatapathTrace) -> None:
        """Read the counters. From the second time on, the result has the growth since the previous reading."""
        previous = self.current
        self._screen.run_task(
            "counts",
            lambda session, cancel: live_counts(session, datapath, previous, cancel=cancel),
            self._show,
            label=tr("counting packets"),
        )

    def _show(self, counts: LiveCounts) -> None:
        self.current = counts
        self._on_change()
        self._screen.notices.show(_summary(counts), "good" if counts.grown else "")


def _summary(counts: LiveCounts) -> str:
    nodes = ", ".join(counts.nodes)
    if counts.seconds is None:
        return tr("Counted on {nodes}. Type :counts again for the delta.", nodes=nodes)
    if counts.grown:
        return tr("Delta over {seconds:.0f} s on {nodes}: see +.", seconds=counts.seconds, nodes=nodes)
    return tr("No packets in {seconds:.0f} s (counters update about once a second).", seconds=counts.seconds)
