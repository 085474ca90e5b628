"""Check the visible rows of a large cluster, while the results for all rows are missing or outdated."""

import time
from collections.abc import Sequence
from typing import NamedTuple

from ko_tui.backend.access.cluster.background import background_work
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.opening import FOR_PODS, start_opening
from ko_tui.backend.access.guard.modes import STRICT
from ko_tui.backend.access.progress import raise_if_cancelled
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.pod_states.cells import PodCells, pod_cells
from ko_tui.backend.commands.pod_states.pod_checks import FewEndpoints
from ko_tui.backend.commands.pod_states.pod_survey import PodSurvey
from ko_tui.backend.commands.pod_states.port_states import EndpointChecks, EndpointTraces
from ko_tui.backend.commands.status.connection_cache import are_outdated
from ko_tui.backend.commands.status.tracing import MAX_FEW
from ko_tui.backend.model.node_limit import MAX_NODES
from ko_tui.backend.model.simulator import update_simulator
from ko_tui.backend.model.unread import read_or
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.util.clock import now

SMALL_CLUSTER = 2 * MAX_FEW  # endpoints, up to which all rows take little longer than a page
RENEW_SECONDS = 20.0  # after which a row that is still visible is checked again
KEEP_SECONDS = 40.0
PAUSE_FACTOR = 3  # times the CPU time of a page, after which a change of the database renews it


class _Page(NamedTuple):
    endpoints: Sequence[Endpoint]
    checks: EndpointChecks
    traces: EndpointTraces
    read_at: float
    southbound: Database | None
    pause: float  # seconds; the traces of all pods must make progress too


class VisibleRows:
    """Results that stand in for those of a ``survey``. One thread reads them, and any may use them."""

    def __init__(self, cluster: Cluster, survey: PodSurvey) -> None:
        self._cluster = cluster
        self._survey = survey
        self._pages: Sequence[_Page] = ()

    @property
    def are_needed(self) -> bool:
        """Whether the survey has yet to trace all pods. In strict mode, each page could mean a download."""
        traces = self._survey.traces
        if traces.failure or self._cluster.options.mode == STRICT:
            return False
        return not traces.policies or are_outdated(self._cluster)

    @property
    def is_idle(self) -> bool:
        """Whether :meth:`read` would have no effect."""
        return not (self._pages or self.are_needed)

    @background_work()
    def read(self, visible: Sequence[Endpoint], cancel: Cancel | None) -> bool:
        """Check the visible rows that have no recent result. Return whether the cells changed. Raises KoError."""
        count = len(self._pages)
        self._pages = self._newer_than(KEEP_SECONDS)
        current = filter(self._is_current, self._newer_than(RENEW_SECONDS))
        known = {(end.key, end.uid) for page in current for end in page.endpoints}
        # The survey looks up what a pending pod waits for.
        due = [end for end in visible if (end.key, end.uid) not in known and end.phase != "Pending"]
        if due and self.are_needed and (page := self._read_page(due[:MAX_FEW], cancel)):
            self._pages = [*self._pages, page]
            return True
        return len(self._pages) != count

    def cells(self) -> dict[str, PodCells]:
        """Return the cells by the keys of the endpoints. The checks of the survey have precedence."""
        whole = self._survey.checks
        cells = {}
        for endpoints, own, traces, *_ in self._newer_than(KEEP_SECONDS):
            checks = own if whole.is_preliminary else whole
            cells.update(pod_cells(endpoints, checks, traces, {}))
        return cells

    def _is_current(self, page: _Page) -> bool:
        return now() < page.read_at + page.pause or page.southbound is self._southbound()

    def _southbound(self) -> Database | None:
        return read_or(None, self._cluster.database, "sb")  # the traces report an error

    def _newer_than(self, seconds: float) -> list[_Page]:
        return [page for page in self._pages if self.are_needed and now() - page.read_at < seconds]

    def _read_page(self, endpoints: Sequence[Endpoint], cancel: Cancel | None) -> _Page | None:
        inventory = self._cluster.inventory(cancel=cancel)
        if len(inventory.endpoints) <= SMALL_CLUSTER:
            return None
        start_opening(self._cluster, FOR_PODS, cancel)
        cpu_before = time.thread_time()
        few = FewEndpoints(self._cluster, endpoints, inventory, max_nodes=MAX_NODES, enters_pods=False)
        checks = self._survey.checks
        if checks.is_preliminary:
            checks = few.check()
        update_simulator(self._cluster, cancel)
        traces = few.trace(checks, cancel)
        raise_if_cancelled(cancel)
        pause = PAUSE_FACTOR * (time.thread_time() - cpu_before)
        return _Page(endpoints, checks, traces, now(), self._southbound(), pause)
