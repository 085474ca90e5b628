"""What the screens of a traced packet share: counting the real packets at each of its steps."""

from __future__ import annotations

from typing import TYPE_CHECKING

from ko_tui.i18n import tr
from ko_tui.screens.base import BaseScreen

if TYPE_CHECKING:
    from ko_tui.backend.session import Session
    from ko_tui.backend.source import Cancel
    from ko_tui.backend.trace.model import TraceResult
    from ko_tui.backend.trace.ofproto_counts import LiveCounts
    from ko_tui.backend.trace.ofproto_model import DatapathTrace


class CountingScreen(BaseScreen):
    """A screen of one trace that can show the packet counters of its flows."""

    mode = "trace"

    def __init__(self, result: TraceResult) -> None:
        super().__init__()
        self.result = result
        self.counted: LiveCounts | None = None

    def action_counts(self) -> None:
        """Count the packets at each step, or those since the last count."""

    def count_regularly(self) -> None:
        """Count again as often as the setting says, once packets were counted."""

        def count() -> None:
            if self.is_current and self.counted is not None and not self.tasks:
                self.action_counts()

        if seconds := self.ko.settings.openflow_seconds:
            self.set_interval(max(5, seconds), count)

    def count(self, datapath: DatapathTrace) -> None:
        """Count the packets at each step of a trace through the nodes, or those since the last count."""
        before = self.counted

        def question(session: Session, cancel: Cancel) -> LiveCounts:
            from ko_tui.backend.trace.ofproto_counts import live_counts

            return live_counts(session, datapath, before, cancel=cancel)

        def arrived(counted: LiveCounts) -> None:
            self.counted = counted
            self.show_counts()
            nodes = ", ".join(counted.nodes)
            seconds = counted.seconds
            if seconds is None:
                words = tr("Counted on {nodes}. Press # again for the delta.", nodes=nodes)
            elif counted.grown:
                words = tr("Delta over {seconds:.0f} s on {nodes}: see +.", seconds=seconds, nodes=nodes)
            else:
                words = tr(
                    "No packets in {seconds:.0f} s (counters update about once a second).", seconds=seconds
                )
            self.notices.show(words, "good" if counted.grown else "")

        self.run_task("counts", question, arrived, label=tr("counting packets"))

    def show_counts(self) -> None:
        """Show what was counted last; None removes it."""
