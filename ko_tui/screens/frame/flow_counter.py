"""Keeping the packet counts of the logical flows on a screen current."""

from collections.abc import Callable

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.model.flows.counts import CountedFlows, FlowCounts, count_packets
from ko_tui.screens.frame.pacing import IDLE_AFTER_SECONDS, busy_seconds, is_shown
from ko_tui.screens.frame.tasks import TYPING_PAUSE
from ko_tui.screens.frame.worker import WorkerScreen
from ko_tui.texts.i18n import tr
from ko_tui.util.clock import now

IDLE_SECONDS = 30.0  # between readings: 10 execs a minute for five nodes
FLOWS_PER_SECOND = 1000  # a reading with many OpenFlow flows is repeated less often
_TOPIC = "packet counts"


class FlowCounter:
    """Reads ``counts`` while a screen is in front, and calls ``on_change`` after each reading."""

    def __init__(self, screen: WorkerScreen, on_change: Callable[[], None]) -> None:
        self._screen = screen
        self._on_change = on_change
        self._flows: CountedFlows | None = None
        self._recorded: dict[CountedFlows | None, FlowCounts] = {}  # of a snapshot, which does not change
        self._read_at = 0.0
        self._has_warned = False
        self.counts: FlowCounts | None = None  # None until the watched flows were read
        self.match = ""  # of the selected flow, whose nodes are read in a large cluster

    def start(self) -> None:
        """Schedule the next reading. Call it when the screen is mounted."""
        self._screen.set_timer(self._screen.ko.timing.counts_refresh, self._read_if_due)

    def watch(self, flows: CountedFlows | None) -> None:
        """Count these flows from now on, or none. Flows that the cursor only passes are not read."""
        if flows != self._flows:
            self._flows = flows
            self.counts = self._recorded.get(flows)
            self._screen.cancel_task(_TOPIC)
            if self.counts is None:
                self.read()

    def read(self) -> None:
        """Read the watched flows now."""
        flows = self._flows
        if flows is None:
            return

        def count(session: Cluster, cancel: Cancel) -> FlowCounts:
            if session.live and cancel.wait(TYPING_PAUSE):
                return FlowCounts()
            return count_packets(session, flows, self.counts, match=self.match, cancel=cancel)

        self._screen.run_task(
            _TOPIC, count, self._show, on_error=lambda error: self._show(FlowCounts(error=error.what))
        )

    def _show(self, counts: FlowCounts) -> None:
        if not (self._screen.session and self._screen.session.live):
            self._recorded[self._flows] = counts
        elif counts.error and not self._has_warned:
            self._has_warned = True
            self._screen.notices.warn(tr("Packets were not counted on every node: {why}", why=counts.error))
        self.counts = counts
        self._read_at = now()
        self._on_change()

    def _read_if_due(self) -> None:
        self.start()
        screen = self._screen
        is_live = screen.session is not None and screen.session.live
        if not is_live or not is_shown(screen) or busy_seconds(screen) or _TOPIC in screen.tasks:
            return
        size = sum(len(reading.rates) for reading in self.counts.nodes.values()) if self.counts else 0
        is_idle = now() - screen.ko.last_key_at >= IDLE_AFTER_SECONDS
        if now() - self._read_at >= max(size / FLOWS_PER_SECOND, IDLE_SECONDS if is_idle or not size else 0):
            self.read()
