"""The Engine field of the trace form."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from ko_tui.i18n import tr
from ko_tui.render.lines import Line
from ko_tui.render.trace.plan import engine_lines
from ko_tui.screens.form import FormScreen
from ko_tui.screens.registry import keys_of
from ko_tui.screens.trace.fields import BY_NAME

if TYPE_CHECKING:
    from ko_tui.backend.trace.engine import EngineProposal
    from ko_tui.backend.trace.request import Engine, TraceRequest


class EngineChoice:
    """Decides what "auto" stands for, and runs the commands that choose an engine, which call ``on_change``."""

    def __init__(
        self, screen: FormScreen, edited: TraceRequest | None, on_change: Callable[[], None]
    ) -> None:
        self._screen = screen
        self._edited_was_local = edited is not None and edited.engine == "local"
        self._is_editing = edited is not None
        self._on_change = on_change
        self.proposal: EngineProposal | None = None  # set once the size of the cluster is known

    @property
    def auto(self) -> Engine:
        """The engine that "auto" stands for."""
        if self.proposal is not None:
            return self.proposal.engine
        return "local" if self._edited_was_local else "ovn-trace"

    def set_proposal(self, proposal: EngineProposal) -> bool:
        """Use the engine that suits the cluster for "auto", and return whether that is a change."""
        previous = self.auto
        self.proposal = proposal
        changed = previous != proposal.engine
        if changed and previous == "local" and self._is_editing:
            self._screen.field("engine").value = previous  # it was chosen for the edited trace
        return changed

    def describe(self, engine: Engine) -> list[Line]:
        """Return the lines of the preview about ``engine``, and how to choose another."""
        chosen = self._screen.field("engine").value not in ("", "auto")
        key = keys_of(self._screen).get("builder.engine", [":engine"])[-1]
        return engine_lines(engine, self.proposal, key, chosen=chosen)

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
