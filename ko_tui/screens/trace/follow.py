"""The screen that counts the real packets of a traced connection at each point of its path."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from ko_tui.backend.commands.follow.packets import follow
from ko_tui.i18n import N_, tr
from ko_tui.render.follow import count_lines, follow_lines
from ko_tui.render.lines import Line
from ko_tui.screens.frame.text import TextScreen

if TYPE_CHECKING:
    from ko_tui.backend.access.cluster.connection import Cluster
    from ko_tui.backend.access.source import Cancel
    from ko_tui.backend.commands.follow.model import PathCapture
    from ko_tui.backend.paths.trace.model import TraceResult


class FollowScreen(TextScreen):
    """Live counts while packets pass, then the diagnosis. Ctrl+C diagnoses the packets seen so far.

    With ``probe`` it sends the packets itself.
    """

    transient = False

    def __init__(self, result: TraceResult, *, probe: bool) -> None:
        super().__init__("trace", N_("followed packets"), lines=[])
        self._result = result
        self._probe = probe

    def set_up(self) -> None:
        self._start()

    def action_refresh(self) -> None:
        if self._probe:  # each probe needs its own confirmation
            self.notices.show(tr("To send packets again, go back and type :probe."))
        else:
            self._start()

    def _start(self) -> None:
        self.run_task(
            "follow",
            self._follow,
            self.show_result,
            label=tr("following packets"),
            on_progress=self.show_progress,
            cleans_up=True,
        )

    def _follow(self, session: Cluster, cancel: Cancel) -> Sequence[PathCapture]:
        return follow(
            session,
            self._result,
            probe=self._probe,
            cancel=cancel,
            on_text=lambda text: self.report_progress(cancel, text, latest=True),
            on_counts=lambda paths: self.report_progress(cancel, paths),
        )

    def show_result(self, result: Sequence[PathCapture]) -> None:
        self.notices.clear()
        self._show(follow_lines(result))

    def show_progress(self, progress: str | Sequence[PathCapture]) -> None:
        if isinstance(progress, str):
            self.notices.show(progress)
        else:
            self._show(count_lines(progress))

    def _show(self, lines: Sequence[Line]) -> None:
        self.lines = lines
        self.view.show_lines(lines, stay=True, fold=True)
        self.load()
