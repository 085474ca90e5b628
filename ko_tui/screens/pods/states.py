"""Keeping the network state of every endpoint current on the Pods screen."""

from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from math import inf

from textual.timer import Timer

from ko_tui.errors import KoError
from ko_tui.render.lines import Piece
from ko_tui.screens.frame.age import age_piece, is_old
from ko_tui.screens.frame.base import BaseScreen
from ko_tui.screens.frame.pacing import IDLE_AFTER_SECONDS, busy_seconds, is_shown
from ko_tui.screens.frame.tasks import short_switch_interval
from ko_tui.texts.i18n import tr
from ko_tui.util.clock import now
from ko_tui.widgets.bars import age_text
lazy from ko_tui.backend.access.cluster.connection import Cluster
lazy from ko_tui.backend.access.cluster.endpoints import Endpoint
lazy from ko_tui.backend.access.priority import foreground
lazy from ko_tui.backend.access.source import Cancel, UnauthorizedError
lazy from ko_tui.backend.commands.pod_states.cells import PodCells, with_age
lazy from ko_tui.backend.commands.pod_states.pod_survey import PodSurvey
lazy from ko_tui.backend.commands.pod_states.visible_rows import VisibleRows
lazy from ko_tui.backend.commands.status.connection_cache import are_outdated

# The parts that decide a state, in the order of their first reading, with the seconds between two readings.
INTERVALS = {"visible": 0.5, "ports": 0.5, "findings": 10.0, "connections": 1.0}
PAINT_SECONDS = 0.02
REST_SECONDS = 1.0  # without a key, until the selected pod is read inside
RETRY_SECONDS = 60.0
LOGIN_RETRY_SECONDS = 5.0
RELOAD_SECONDS = 30.0  # at least, between two loads after a login: each lists all pods
OUTDATED_SECONDS = 5.0  # a small cluster is traced again sooner, so its rows do not flicker


class StateReader:
    """Reads the states while ``screen`` is in front, and passes them to ``show`` by endpoint key.

    ``visible`` returns the rows to check first, and ``selected`` the one whose connections are followed.
    ``on_checked`` is called when all parts have been read once.
    """

    def __init__(
        self,
        screen: BaseScreen,
        show: Callable[[dict[str, PodCells]], None],
        visible: Callable[[], Sequence[Endpoint]],
        selected: Callable[[], Endpoint | None],
        on_checked: Callable[[], None],
    ) -> None:
        self._screen = screen
        self._show_states = show
        self.survey: PodSurvey | None = None
        self.parts_read: set[str] = set()
        self._states: dict[str, PodCells] = {}
        self._visible = visible
        self._selected = selected
        self._on_checked = on_checked
        self._visible_rows: VisibleRows | None = None
        self._waiting: dict[str, Timer] = {}  # the parts that a timer will read
        self._reloaded_at = -inf
        self._age = ""  # of the states; "" while they are current

    def read(self, part: str) -> None:
        """Read a part of INTERVALS. Its first reading starts the next part; on a live cluster each one repeats."""
        self._waiting.pop(part, None)
        if not is_shown(self._screen) or (part in self.parts_read and self._should_wait(part)):
            self._read_later(part, 1)
            return
        if self.survey and part == "connections" and part in self.parts_read:
            self.survey.selected = self._resting_row()
        self._screen.run_task(
            part,
            partial(self._read_in_thread, part, self._visible() if part == "visible" else ()),
            lambda _: self._finished(part),
            on_error=partial(self._failed, part),
            on_progress=self._update,
        )

    def _resting_row(self) -> Sequence[Endpoint]:
        """Return the selected row, unless the cursor is moving or the screen is idle: its reading takes execs."""
        row = self._selected()
        return (
            [row] if row and REST_SECONDS < now() - self._screen.ko.last_key_at < IDLE_AFTER_SECONDS else []
        )

    def _should_wait(self, part: str) -> bool:
        is_idle = part == "visible" and self._visible_rows is not None and self._visible_rows.is_idle
        return is_idle or bool(busy_seconds(self._screen))

    def resume(self) -> None:
        """Read the parts that the user has stopped."""
        for part in INTERVALS:
            if part not in self._screen.tasks and part not in self._waiting:
                self.read(part)
            if part not in self.parts_read:
                return  # it starts the next part

    def _read_in_thread(
        self, part: str, visible: Sequence[Endpoint], session: Cluster, cancel: Cancel
    ) -> None:
        # Not before the first paint.
        survey = self.survey = self.survey or PodSurvey()
        rows = self._visible_rows = self._visible_rows or VisibleRows(session, survey)
        stages = {
            "ports": survey.read_ports,
            "findings": survey.read_findings,
            "connections": survey.read_connections,
        }
        with short_switch_interval(), session.requiring_login():
            if part in stages:
                stages[part](session, cancel, lambda: self._screen.report_progress(cancel, survey.cells()))
                return
            with foreground(lambda: self._screen.is_in_front), suppress(KoError):  # the other parts report it
                if rows.read(visible, cancel):
                    self._screen.report_progress(cancel, None if rows.are_needed else survey.cells())

    def _read_later(self, part: str, seconds: float) -> None:
        self._waiting[part] = self._screen.set_timer(seconds, partial(self.read, part))

    def _failed(self, part: str, error: KoError) -> None:
        lacks_login = isinstance(error, UnauthorizedError)
        if lacks_login:
            self._screen.error_banner.show(error)
        self._read_later(part, LOGIN_RETRY_SECONDS if lacks_login else RETRY_SECONDS)

    def _reload_after_login(self) -> None:
        """Load the screen again if it still shows a failed login, which a watch may have met alone."""
        shows_failure = isinstance(self._screen.error_banner.error, UnauthorizedError)
        if shows_failure and now() - self._reloaded_at > RELOAD_SECONDS:
            self._reloaded_at = now()
            self._screen.load(fresh=True)

    def _finished(self, part: str) -> None:
        self._reload_after_login()
        if part == "visible" and part not in self.parts_read:
            self._read_all_rows()
        elif part == "ports" and part not in self.parts_read:
            self.read("findings")
        elif part == "findings" and part not in self.parts_read:
            self._read_later("connections", self._screen.ko.timing.connections_delay)
        elif part == "connections" and part not in self.parts_read:
            self._on_checked()
        self.parts_read.add(part)
        if self._repeats(part):
            self._read_later(part, INTERVALS[part])

    def _read_all_rows(self) -> None:
        """Begin the work on all rows, which would delay the painting of the visible ones."""
        if self._visible_rows is not None and self._visible_rows.cells():
            self._read_later("ports", PAINT_SECONDS)
        else:
            self.read("ports")

    def _repeats(self, part: str) -> bool:
        is_live = self._screen.session is not None and self._screen.session.live
        return is_live or (part == "visible" and "connections" not in self.parts_read)

    def _update(self, states: dict[str, PodCells] | None) -> None:
        """Show the states of the survey; with None, only the visible rows have changed."""
        if states is not None:
            self._states = states
        self._show()

    def update_age(self) -> None:
        """Show the states again if their age has changed. It is that of the oldest part."""
        times = list(self.survey.read_at.values()) if self.survey is not None else []
        read_at = min(times, default=0.0)
        age = age_text(read_at) if is_old(self._screen.session, read_at) or self._awaits_traces() else ""
        if age != self._age:
            self._age = age
            self._show()

    def _awaits_traces(self) -> bool:
        """Return whether a change in the cluster has not been traced for a while."""
        if self.survey is None or self._screen.session is None:
            return False
        if not are_outdated(self._screen.session):
            return False
        return now() - self.survey.read_at.get("connections", inf) > OUTDATED_SECONDS

    def _show(self) -> None:
        states = with_age(self._states, self._age) if self._age else self._states
        self._show_states(states | self._visible_rows.cells() if self._visible_rows else states)

    def facts(self) -> list[Piece]:
        """Return the age of stale states, for the title line."""
        return [age_piece(tr("checked {age}", age=self._age), old=True)] if self._age else []
