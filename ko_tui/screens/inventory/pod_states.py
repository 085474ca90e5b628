"""Reading the state of every endpoint's network for Pods, again and again, and showing how old it is."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING

from ko_tui.i18n import tr
from ko_tui.render.lines import Piece
from ko_tui.screens.age import age_piece, is_old
from ko_tui.screens.tasks import short_switch_interval
from ko_tui.screens.worker import WorkerScreen
from ko_tui.widgets.bars import age_words

if TYPE_CHECKING:
    from ko_tui.backend.finding import Finding
    from ko_tui.backend.inventory.port_states import NetworkFacts
    from ko_tui.backend.session import Session
    from ko_tui.backend.source import Cancel

# What the states are judged by, in this order: seconds until it is read again.
READ_AGAIN = {"ports": 0.5, "findings": 60.0, "connections": 1.0}
RETRY_SECONDS = 60.0  # after an error


class StateReader:
    """Reads the states while ``screen`` is in front. ``show`` gets them by the keys of the endpoints."""

    def __init__(self, screen: WorkerScreen, show: Callable[[dict[str, Finding]], None]) -> None:
        self.screen = screen
        self.show = show
        self.known: NetworkFacts | None = None
        self.parts_read: set[str] = set()
        self._states: dict[str, Finding] = {}
        self._age = ""  # of the states that are shown; "" while they are current

    def read(self, part: str) -> None:
        """Read a part of READ_AGAIN; then the next, and on a live cluster the same again."""
        if not self.screen.is_current:
            self._read_later(part, 1)
            return

        def question(session: Session, cancel: Cancel) -> None:
            from ko_tui.backend.inventory import port_states

            known = self.known = self.known or port_states.NetworkFacts()
            with short_switch_interval():
                for states in getattr(port_states, f"read_{part}")(session, known, cancel):
                    self.screen.report_progress(cancel, states)

        self.screen.run_task(
            part,
            question,
            lambda _: self._answered(part),
            on_error=lambda _: self._read_later(part, RETRY_SECONDS),
            on_progress=self._arrived,
        )

    def _read_later(self, part: str, seconds: float) -> None:
        self.screen.set_timer(seconds, partial(self.read, part))

    def _answered(self, part: str) -> None:
        if part == "ports" and part not in self.parts_read:
            self.read("findings")
        elif part == "findings" and part not in self.parts_read:
            self._read_later("connections", self.screen.ko.timing.connections_delay)
        self.parts_read.add(part)
        if self.screen.session is not None and self.screen.session.live:
            self._read_later(part, READ_AGAIN[part])

    def _arrived(self, states: dict[str, Finding]) -> None:
        self._states = states
        self._show()

    def _read_at(self) -> float:
        """Return when the oldest part was read, by ``clock.now``; 0 before the first."""
        return min([*self.known.read_at.values()], default=0.0) if self.known is not None else 0.0

    def show_age(self) -> None:
        """Show the states again if they have become old, older, or current."""
        read_at = self._read_at()
        age = age_words(read_at) if is_old(self.screen.session, read_at) else ""
        if age != self._age:
            self._age = age
            self._show()

    def _show(self) -> None:
        from ko_tui.backend.inventory.port_states import with_age

        self.show(with_age(self._states, self._age) if self._age else self._states)

    def facts(self) -> list[Piece]:
        """Return the age of old states, for the title line."""
        return [age_piece(tr("checked {age}", age=self._age), old=True)] if self._age else []
