"""The Engine field of the trace form."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from ko_tui.render.lines import Line
from ko_tui.render.trace.plan import engine_lines
from ko_tui.screens.frame.form import FormScreen
from ko_tui.screens.trace.fields import BY_NAME
from ko_tui.texts.i18n import tr

if TYPE_CHECKING:
    from ko_tui.backend.paths.trace.engine import EngineProposal
    from ko_tui.backend.paths.trace.request import Engine, TraceRequest


class EngineChoice:
    """Shows what "auto" stands for, and runs the commands that choose an engine, which call ``on_change``."""

    def __init__(self, screen: FormScreen, on_change: Callable[[], None]) -> None:
        self._screen = screen
        self._on_change = on_change
        self.proposal: EngineProposal | None = None  # set once the size of the cluster is known

    @property
    def auto(self) -> Engine:
        """The engine that "auto" stands for."""
        return self.proposal.engine if self.proposal is not None else "ovn-trace"

    def engine_of(self, request: TraceRequest) -> Engine:
        """Return the engine that would trace a request."""
        return self.auto if request.engine == "auto" else request.engine

    def describe(self, request: TraceRequest) -> list[Line]:
        """Return the lines of the preview about the engine of a request."""
        return engine_lines(self.engine_of(request), self.proposal, chosen=request.engine != "auto")

    def action_engine(self) -> None:
        """Choose the next engine."""
        names = BY_NAME["engine"].choices
        current = self._screen.field("engine").value
        index = names.index(current) + 1 if current in names else 0
        self.take_engine(names[index % len(names)])

    def take_engine(self, name: str) -> None:
        names = BY_NAME["engine"].choices
        notices = self._screen.notices
        if name not in names:
            notices.warn(
                tr("Unknown engine: {engine}. Engines: {names}", engine=name, names=", ".join(names))
            )
            return
        self._screen.field("engine").value = name
        self._on_change()
        meaning = tr(": {auto_engine}", auto_engine=self.auto) if name == "auto" else ""
        notices.show(tr("Engine: {engine}{auto}.", engine=name, auto=meaning))
