"""Read what decides the states of many endpoints, in three stages from the cheapest to the most expensive."""

from __future__ import annotations

import time
from collections import deque
from collections.abc import Callable, Collection, Sequence
from contextlib import closing

from msgspec.structs import replace

from ko_tui.backend.access import progress
from ko_tui.backend.access.cluster.background import background_work
from ko_tui.backend.access.cluster.cache import Cached
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.source import Cancel, ExecCancelledError, RequestCancelledError
from ko_tui.backend.commands.pod_states.cells import PodCells, pod_cells
from ko_tui.backend.commands.pod_states.missing_steps import missing_steps
from ko_tui.backend.commands.pod_states.policy_check import CheckedPorts, PolicyCheck, policies_by_port
from ko_tui.backend.commands.pod_states.port_states import (
    EndpointChecks,
    EndpointTraces,
    NetworkStates,
    port_states,
)
from ko_tui.backend.commands.status.collect import collect_health
from ko_tui.backend.commands.status.connection_cache import (
    PAUSE_FACTOR,
    Traced,
    current_traces,
    last_connections,
    new_tracer,
)
from ko_tui.backend.commands.status.connections import PodConnections
from ko_tui.backend.commands.status.model import PORTS, Health
from ko_tui.backend.commands.status.overview import recent_health
from ko_tui.backend.commands.status.subjects import StatusScope
from ko_tui.backend.model.budget import Budget
from ko_tui.backend.model.checks import CheckResult, check_subjects
from ko_tui.backend.model.crashes import Crash, collecting_crashes, run_check
from ko_tui.backend.model.doubts import doubts
from ko_tui.backend.model.facts.ports import BINDINGS
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.simulator import is_followed
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.ports.rows import Missing
from ko_tui.backend.network.ports.subject import Nic, needs_port
from ko_tui.backend.paths.reach.reachability import EndpointFilter, any_endpoint
from ko_tui.errors import KoError
from ko_tui.i18n import N_
from ko_tui.util.clock import now

RETRY_SECONDS = 60.0  # until connections are traced again after an error
UPDATE_SECONDS = 2.0  # between the updates of a long trace

OnChange = Callable[[], None]


def _ignore() -> None:
    """Show no intermediate states."""


class PodSurvey:
    """Keeps the last result of each stage. A screen repeats the stages, each in its own thread.

    With ``only``, it covers the endpoints with these keys, and looks into their pods if they are few. Otherwise it
    shares its checks and traces with the Status screen.
    """

    def __init__(self, only: Collection[str] | None = None) -> None:
        self._is_needed: EndpointFilter = any_endpoint if only is None else lambda nic: nic.key in only
        self.visible: Sequence[str] = ()  # the endpoints to trace first
        self.read_at: dict[str, float] = {}  # when the result of each stage was last current
        self.is_outdated = False  # the flows or the endpoints have changed since the traces
        self.health: Health | None = None
        self.checks = EndpointChecks(CheckResult(), is_preliminary=True)
        self.traces = EndpointTraces()
        self._endpoints: Sequence[Endpoint] = ()
        self._steps: NetworkStates = {}
        self._checked: CheckedPorts | None = None
        self._traced: Traced | None = None
        self._pause_until = 0.0
        self._failed_at = 0.0  # a later refresh ends the pause after a failure

    def states(self) -> NetworkStates:
        """Return the states as far as they are known."""
        return port_states(filter(self._is_needed, self._endpoints), self.checks, self.traces) | self._steps

    def cells(self) -> dict[str, PodCells]:
        """Return the states with their cells."""
        checks = self.checks  # another stage may replace them meanwhile
        traces = self.traces
        endpoints = list(filter(self._is_needed, self._endpoints))
        return pod_cells(endpoints, port_states(endpoints, checks, traces) | self._steps, checks, traces)

    def read_all(self, cluster: Cluster, cancel: Cancel | None = None) -> NetworkStates:
        """Run each stage once, and return the states. Raises ClusterError if the pods cannot be listed."""
        for read in (self.read_ports, self.read_findings, self.read_connections):
            read(cluster, cancel)
        return self.states()

    def read_ports(
        self, cluster: Cluster, cancel: Cancel | None = None, on_change: OnChange = _ignore
    ) -> None:
        """List the endpoints, check their ports unless the status has, and look up what those without one lack."""
        endpoints = cluster.inventory(cancel=cancel).endpoints
        if endpoints is not self._endpoints:
            if not self._endpoints:
                self._check_ports(cluster, endpoints)
            self._endpoints = endpoints
            on_change()
        missing = {item.subject.name for item in self.checks.result.problems if isinstance(item, Missing)}
        waiting = (nic for nic in endpoints if nic.phase == "Pending" or (missing and nic.key in missing))
        steps = {} if cluster.is_past else missing_steps(cluster, filter(self._is_needed, waiting))
        if steps != self._steps:
            self._steps = steps
            on_change()

    @background_work()
    def _check_ports(self, cluster: Cluster, endpoints: Sequence[Endpoint]) -> None:
        if self._is_needed is any_endpoint and (last := last_connections(cluster)) and last.value.checks:
            self.traces = EndpointTraces(last.value)
            self.read_at["connections"] = last.taken_at
        nics = (nic for nic in endpoints if needs_port(nic) and (self._is_needed(nic) or nic.kind == "node"))
        with closing(Model(cluster, budget=Budget())) as model:
            result = check_subjects(model, map(Nic.of, nics))
        self.checks = EndpointChecks(result, is_past=cluster.is_past, is_preliminary=not cluster.is_past)

    def read_findings(
        self, cluster: Cluster, cancel: Cancel | None = None, on_change: OnChange = _ignore
    ) -> None:
        """Run the checks of the status. An earlier time has none. After an error, earlier results stay."""
        if cluster.is_past:
            return
        try:
            health = self._read_health(cluster, cancel)
        except KoError as error:
            if self.health is None:
                self.checks = EndpointChecks(_as_unread(self.checks.result, error.what))
                on_change()
            return
        self.read_at["findings"] = health.taken_at
        if health.value is not self.health:
            self.health = health.value
            self.checks = _checks_of(health.value, is_saved=not cluster.live)
            on_change()

    def _read_health(self, cluster: Cluster, cancel: Cancel | None) -> Cached[Health]:
        if self._is_needed is any_endpoint:
            return recent_health(cluster, cancel)
        return Cached(collect_health(cluster, StatusScope(inside_pods=self._is_needed), cancel=cancel), now())

    def read_connections(
        self, cluster: Cluster, cancel: Cancel | None = None, on_change: OnChange = _ignore
    ) -> None:
        """Trace the connections from each endpoint and then those to it, after a change and a pause."""
        before = self.traces
        if 0 < self._failed_at < cluster.refreshed_at:
            self._pause_until = self._failed_at = 0.0
        try:
            if time.monotonic() < self._pause_until:
                self._confirm(cluster)
            elif all(error.source != BINDINGS for error in self.checks.result.errors):
                self._trace(cluster, cancel, on_change)
        except (RequestCancelledError, ExecCancelledError):
            self._traced = None
            self.traces = replace(self.traces, is_stopped=True)
        except KoError as error:
            self._fail(not_checked=error.what)
        if self.traces is not before:
            on_change()

    def _fail(self, *, not_checked: str = "", crashes: Sequence[Crash] = ()) -> None:
        """Leave the endpoints without a problem unknown until the next attempt."""
        connections = replace(
            self.traces.connections or PodConnections(), not_checked=not_checked, crashes=crashes
        )
        self.traces = replace(self.traces, connections=connections)
        self._traced = None
        self._failed_at = now()
        self._pause_until = time.monotonic() + RETRY_SECONDS

    @background_work()
    def _confirm(self, cluster: Cluster) -> None:
        """Renew the age of the traces if a followed database still has their tables."""
        if self._traced is None or not is_followed(cluster):
            return
        replica = cluster.replica("sb")
        if not replica.value.doubt:
            is_current = self._traced.has_tables_of(replica.value.database)
            self.is_outdated = not (is_current and self._traced.endpoints == self._endpoints)
            if not self.is_outdated:
                self.read_at["connections"] = replica.taken_at

    def _trace(self, cluster: Cluster, cancel: Cancel | None, on_change: OnChange) -> None:
        cpu_before = time.thread_time()
        self._confirm(cluster)
        traced = current_traces(cluster, self.health, is_source=self._is_needed, cancel=cancel)
        if traced.connections.not_checked:
            self._fail(not_checked=traced.connections.not_checked, crashes=traced.connections.crashes)
            return
        if self._traced is None or traced.connections is not self._traced.connections:
            self.traces = EndpointTraces(
                traced.connections,
                self.traces.policies,
                bool(doubts(cluster)),
                selecting=self.traces.selecting,
            )
            on_change()
            with collecting_crashes() as crashes:
                run_check(self._check_policies, cluster, traced, cancel, on_change)
            self._traced = replace(traced, tracer=None)
            self._pause_until = time.monotonic() + PAUSE_FACTOR * (time.thread_time() - cpu_before)
            self.is_outdated = False
            if crashes:
                self._fail(crashes=crashes)
        self.read_at["connections"] = max(traced.confirmed_at, self.read_at.get("connections", 0.0))

    def _check_policies(
        self, cluster: Cluster, traced: Traced, cancel: Cancel | None, on_change: OnChange
    ) -> None:
        """Trace the connections to each endpoint whose own were traced, the visible ones first."""
        check = PolicyCheck(cluster, traced.tracer or new_tracer(cluster, self.health, cancel))
        self.traces = replace(self.traces, selecting=policies_by_port(cluster))
        uids = {endpoint.uid for endpoint in traced.endpoints}
        left = {nic.key: nic for nic in check.endpoints if nic.uid in uids and self._is_needed(nic)}
        policies = {nic: note for nic, note in self.traces.policies.items() if nic[1] in uids}
        for key in self._unchanged(check, traced):
            left.pop(key, None)
        self._checked = None
        in_order = deque(left)
        next_update = time.monotonic() + UPDATE_SECONDS
        with progress.step(
            N_("Checking policies: {done:,} of {count:,} pods and nodes"), len(left)
        ) as counter:
            while left:
                visible = [key for key in self.visible if key in left]
                if endpoint := left.pop(visible[0] if visible else in_order.popleft(), None):
                    policies[endpoint.lsp, endpoint.uid] = check.finding(endpoint)
                    counter.advance()
                if len(visible) == 1 or not left or time.monotonic() >= next_update:
                    self.traces = replace(self.traces, policies=dict(policies))
                    on_change()
                    next_update = time.monotonic() + UPDATE_SECONDS
        self._checked = check.checked

    def _unchanged(self, check: PolicyCheck, traced: Traced) -> set[str]:
        """Return the keys of the endpoints whose last result still holds."""
        last = self._traced
        if last and self._checked and (last.endpoints, last.problems) == (traced.endpoints, traced.problems):
            return check.unchanged_since(self._checked)
        return set()


def read_states(
    cluster: Cluster, cancel: Cancel | None = None, *, only: Collection[str] | None = None
) -> NetworkStates:
    """Return the states of a new :class:`PodSurvey`."""
    return PodSurvey(only).read_all(cluster, cancel)


def _checks_of(health: Health, *, is_saved: bool) -> EndpointChecks:
    result = replace(health.checked, crashes=health.crashes)
    return EndpointChecks(
        _as_unread(result, health.unread[PORTS]) if PORTS in health.unread else result,
        health.namespace,
        {chassis.node for chassis in health.chassis if not chassis.was_queried},
        health.entered_pods,
        is_saved=is_saved,
    )


def _as_unread(result: CheckResult, reason: str) -> CheckResult:
    return replace(result, unread=result.unread | {None: [UnreadError(reason, is_error=True, source=PORTS)]})
