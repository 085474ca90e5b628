"""Run the query of an operation in a thread, with its output and its confirmation on the screen."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from queue import SimpleQueue
from typing import NamedTuple

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.query import Result
from ko_tui.backend.commands.report_result import ReportResult
from ko_tui.backend.model.finding import Finding
from ko_tui.errors import NotConfirmed
from ko_tui.i18n import tr
from ko_tui.queries import QUERIES
from ko_tui.query_loader import load_renderer
from ko_tui.render.blocks import block_lines, verbatim_lines
from ko_tui.render.lines import Line
from ko_tui.render.page import Block, Page
from ko_tui.screens.operations.definitions import Operation
from ko_tui.screens.screen_query import TaskFrontend
from ko_tui.screens.worker import WorkerScreen


class Confirmation(NamedTuple):
    """A change that waits for the user to type ``target``. ``answer`` gets whether that has happened."""

    effect: str
    target: str
    answer: Callable[[bool], None]


class Output(NamedTuple):
    """Lines of a query's notes or result."""

    lines: Sequence[Line]


OperationProgress = Confirmation | Output | list[Finding]


def run_operation(
    screen: WorkerScreen, operation: Operation, argument: str, columns: int, session: Cluster, cancel: Cancel
) -> Result:
    """Return the result of an operation, and report its output as OperationProgress. Raises KoError.

    The checks of a ReportResult are left to the screen, which can fold them.
    """
    query = operation.query(session, argument)
    renderer = load_renderer(QUERIES[operation.command])
    page = Page(columns, session.options)
    frontend = _OperationFrontend(screen, cancel, lambda item: renderer(item, query, page))
    result = query.run(session, cancel, frontend)
    if not (query.streams or isinstance(result, ReportResult)):
        frontend.emit(result)
    return result


class _OperationFrontend(TaskFrontend):
    def __init__(
        self, screen: WorkerScreen, cancel: Cancel, render: Callable[[object], Iterable[Block]]
    ) -> None:
        super().__init__(screen, cancel)
        self._render = render

    def note(self, text: str) -> None:
        self.preview(Output(verbatim_lines(tr(text), "strong")))

    def emit(self, item: object) -> None:
        self.preview(Output(list(block_lines(self._render(item), self.note))))

    def confirm(self, effect: str, *, target: str, aliases: Sequence[str] = ()) -> None:
        answers: SimpleQueue[bool] = SimpleQueue()
        self._cancel.on_cancel(lambda: answers.put(False))
        self.preview(Confirmation(effect, target, answers.put))
        if not answers.get():
            raise NotConfirmed(tr("No changes were made."))
