"""Run the query of a command for a screen, so that both give the same answer."""

from ko_tui.backend.commands.query import Frontend, Query, Result
from ko_tui.backend.model.doubts import doubts_among
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.access.source import Cancel
lazy from ko_tui.screens.frame.worker import WorkerScreen


class TaskFrontend(Frontend):
    """Collects the ``notes`` of a query."""

    def __init__(self) -> None:
        self.notes: list[str] = []

    def note(self, text: str) -> None:
        self.notes.append(text)


def run_query[R: Result](
    screen: WorkerScreen, query: Query[R], session: Cluster, cancel: Cancel, *, shows_notes: bool = True
) -> R:
    """Return the result of a query, in the thread of a task. Its doubts and notes go to the banner. Raises KoError."""
    frontend = TaskFrontend()
    result = query.run(session, cancel, frontend)
    doubts = [finding.title for finding in doubts_among(result.findings)]
    screen.report_caveats(cancel, [*doubts, *frontend.notes] if shows_notes else doubts)
    return result
