"""Read what decides the states of many endpoints, in three stages from the cheapest to the most expensive."""

import time
from collections.abc import Callable, Collection, Sequence
from contextlib import closing, suppress

from msgspec.structs import replace

from ko_tui.backend.access.cluster.background import background_work
from ko_tui.backend.access.cluster.cache import Cached
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.inventory import Inventory
from ko_tui.backend.access.cluster.opening import FOR_PODS, start_opening
from ko_tui.backend.access.source import Cancel, ExecCancelledError, RequestCancelledError
from ko_tui.backend.commands.pod_states.cells import PodCells, pod_cells
from ko_tui.backend.commands.pod_states.missing_steps import missing_steps
from ko_tui.backend.commands.pod_states.pod_checks import FewEndpoints, as_unread
from ko_tui.backend.commands.pod_states.policy_check import PoliciesByPort, read_policies
from ko_tui.backend.commands.pod_states.port_states import (
    EndpointChecks,
    EndpointTraces,
    NetworkStates,
)
from ko_tui.backend.commands.status.collect import collect_health
from ko_tui.backend.commands.status.connection_cache import (
    PAUSE_FACTOR,
    Traced,
    current_traces,
    last_connections,
)
from ko_tui.backend.commands.status.connections import PodConnections
from ko_tui.backend.commands.status.followed import (
    MAX_PODS,
    FollowedConnections,
    session_connections,
    sound_nodes,
)
from ko_tui.backend.commands.status.model import PORTS, Health
from ko_tui.backend.commands.status.overview import recent_health
from ko_tui.backend.commands.status.subjects import StatusScope
from ko_tui.backend.commands.status.trace_inputs import TraceInputs, changed_endpoints
from ko_tui.backend.commands.status.tracing import MAX_FEW
from ko_tui.backend.model.budget import Budget
from ko_tui.backend.model.checks import CheckResult, check_subjects
from ko_tui.backend.model.crashes import Crash, run_check
from ko_tui.backend.model.doubts import doubts
from ko_tui.backend.model.facts.ports import BINDINGS
from ko_tui.backend.model.model import Model
from ko_tui.backend.network.nodes.subject import NodeSubject
from ko_tui.backend.network.ports.rows import Missing
from ko_tui.backend.network.ports.subject import Nic, needs_port
from ko_tui.backend.paths.reach.reachability import EndpointFilter, any_endpoint
from ko_tui.errors import KoError
from ko_tui.ovn.ovsdb.database import Database, Table
from ko_tui.util.clock import now

RETRY_SECONDS = 60.0  # until connections are traced again after an error
MAX_PAUSE = 3.0  # seconds after the traces of a few pods, in which further changes gather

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
        self.read_at: dict[str, float] = {}  # when the result of each stage was last current
        self.selected: Sequence[Endpoint] = ()  # whose connections are followed next
        self.health: Health | None = None
        self.checks = EndpointChecks(CheckResult(), is_preliminary=True)
        self.traces = EndpointTraces()
        self._endpoints: Sequence[Endpoint] = ()
        self._steps: NetworkStates = {}
        self._acls: Table | None = None  # from which the policies were named
        self._connections: PodConnections | None = None  # for which the policies were named
        self._southbound: Database | None = None
        self._filled_sets: set[str] = set()
        self._pause_until = 0.0
        self._failed_at = 0.0  # a later refresh ends the pause after a failure

    def states(self) -> NetworkStates:
        """Return the states as far as they are known."""
        return {key: row.state for key, row in self.cells().items()}

    def cells(self) -> dict[str, PodCells]:
        """Return the states with their cells."""
        return pod_cells(filter(self._is_needed, self._endpoints), self.checks, self.traces, self._steps)

    def read_all(
        self, cluster: Cluster, cancel: Cancel | None = None, inventory: Inventory | None = None
    ) -> None:
        """Run each stage once. Raises ClusterError if the pods cannot be listed.

        If they are a few endpoints of an ``inventory``, the rest of the cluster is not checked.
        """
        selected = list(filter(self._is_needed, inventory.endpoints)) if inventory else []
        if inventory and len(selected) <= MAX_FEW:
            self._read_few(cluster, selected, inventory, cancel)
            return
        for read in (self.read_ports, self.read_findings, self.read_connections):
            read(cluster, cancel)

    def _read_few(
        self, cluster: Cluster, selected: Sequence[Endpoint], inventory: Inventory, cancel: Cancel | None
    ) -> None:
        start_opening(cluster, FOR_PODS, cancel)
        few = FewEndpoints(cluster, selected, inventory)
        self._endpoints = selected
        self.checks = few.check()
        self._read_steps(cluster, _ignore)
        self.traces = few.trace(self.checks, cancel)
        if connections := self.traces.connections:
            faulty = {
                item.subject.node
                for item in self.checks.result.problems
                if item.packet_effect and isinstance(item.subject, NodeSubject)
            }
            nodes = {end.node for end in selected}.difference(self.checks.unqueried_nodes, faulty)
            with suppress(RequestCancelledError, ExecCancelledError):
                if len(selected) <= MAX_PODS:
                    self._sample(cluster, (), connections, cancel, selected)
                else:
                    self._sample(cluster, sorted(nodes), connections, cancel)

    def read_ports(
        self, cluster: Cluster, cancel: Cancel | None = None, on_change: OnChange = _ignore
    ) -> None:
        """List the endpoints, check their ports unless the status has, and look up what those without one lack."""
        endpoints = cluster.inventory(cancel=cancel).endpoints
        if not self._endpoints:
            self._check_ports(cluster, endpoints)
        changed = changed_endpoints(self._endpoints, endpoints) if self._endpoints else endpoints
        self._endpoints = endpoints
        if changed:
            on_change()
        self._read_steps(cluster, on_change)

    def _read_steps(self, cluster: Cluster, on_change: OnChange) -> None:
        endpoints = self._endpoints
        missing = {item.subject.name for item in self.checks.result.problems if isinstance(item, Missing)}
        waiting = (nic for nic in endpoints if nic.phase == "Pending" or (missing and nic.key in missing))
        steps = missing_steps(cluster, filter(self._is_needed, waiting))
        if steps != self._steps:
            self._steps = steps
            on_change()

    @background_work()
    def _check_ports(self, cluster: Cluster, endpoints: Sequence[Endpoint]) -> None:
        if self._is_needed is any_endpoint and (last := last_connections(cluster)) and last.value.checks:
            self.traces = EndpointTraces(session_connections(cluster).applied_to(last.value))
            self.read_at["connections"] = last.taken_at
        nics = (nic for nic in endpoints if needs_port(nic) and (self._is_needed(nic) or nic.kind == "node"))
        with closing(Model(cluster, budget=Budget())) as model:
            result = check_subjects(model, map(Nic.of, nics))
        self.checks = EndpointChecks(result, is_preliminary=True)

    def read_findings(
        self, cluster: Cluster, cancel: Cancel | None = None, on_change: OnChange = _ignore
    ) -> None:
        """Run the checks of the status. After an error, earlier results stay."""
        try:
            health = self._read_health(cluster, cancel)
        except KoError as error:
            if self.health is None:
                self.checks = EndpointChecks(as_unread(self.checks.result, error.what))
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
        return Cached(
            collect_health(
                cluster, StatusScope(inside_pods=self._is_needed, checks_policy=False), cancel=cancel
            ),
            now(),
        )

    def read_connections(
        self, cluster: Cluster, cancel: Cancel | None = None, on_change: OnChange = _ignore
    ) -> None:
        """Trace the connections of each endpoint and name its policies; later, of those that a change affects."""
        before = self.traces
        if 0 < self._failed_at < cluster.refreshed_at:
            self._pause_until = self._failed_at = 0.0
        try:
            has_ports = all(error.source != BINDINGS for error in self.checks.result.errors)
            if has_ports and now() >= self._pause_until:
                self._trace(cluster, cancel)
                if self.health and self._connections:
                    self._sample(cluster, sound_nodes(self.health), self._connections, cancel, self.selected)
        except RequestCancelledError, ExecCancelledError:
            self._connections = None
            self.traces = replace(self.traces, is_stopped=True)
        except KoError as error:
            self._fail(not_checked=error.what)
        if self.traces is not before:
            on_change()

    def _samples(self, cluster: Cluster) -> FollowedConnections:
        return session_connections(cluster) if self._is_needed is any_endpoint else FollowedConnections()

    def _sample(
        self,
        cluster: Cluster,
        nodes: Sequence[str],
        traced: PodConnections,
        cancel: Cancel | None,
        pods: Sequence[Endpoint] = (),
    ) -> None:
        """Add what whole connections from some nodes and pods show, as the status does."""
        samples = self._samples(cluster)
        samples.follow_nodes(cluster, nodes, self._endpoints, traced, cancel)
        samples.follow_pods(cluster, pods or samples.suspects(self.checks.result.problems), traced, cancel)
        if (connections := samples.applied_to(traced)) != self.traces.connections:
            self.traces = replace(self.traces, connections=connections)

    def _fail(self, *, not_checked: str = "", crashes: Sequence[Crash] = ()) -> None:
        """Leave the endpoints without a problem unknown until the next attempt."""
        connections = replace(
            self.traces.connections or PodConnections(), not_checked=not_checked, crashes=crashes
        )
        self.traces = replace(self.traces, connections=connections)
        self._connections = None
        self._failed_at = now()
        self._pause_until = now() + RETRY_SECONDS

    def _trace(self, cluster: Cluster, cancel: Cancel | None) -> None:
        cpu_before = time.thread_time()
        traced = current_traces(cluster, self.health, is_source=self._is_needed, cancel=cancel)
        connections = traced.connections
        if traced.inputs is None:
            self._fail(not_checked=connections.not_checked, crashes=connections.crashes)
            return
        self.read_at["connections"] = max(traced.confirmed_at, self.read_at.get("connections", 0.0))
        has_same_sets = self._southbound is not None and traced.inputs.has_tables_of(self._southbound)
        self._southbound = traced.inputs.southbound
        if connections is self._connections and has_same_sets and _known_acls(cluster) is self._acls:
            return
        self.traces = EndpointTraces(
            self._samples(cluster).applied_to(connections), self.traces.policies, bool(doubts(cluster))
        )
        policies = run_check(self._current_policies, cluster, traced, traced.inputs)
        if isinstance(policies, Crash):
            self._fail(crashes=[policies])
            return
        self.traces = replace(self.traces, policies=policies)
        self._connections = connections
        self._acls = _known_acls(cluster)
        seconds = time.thread_time() - cpu_before
        self._pause_until = now() + min(MAX_PAUSE, PAUSE_FACTOR * seconds)

    def _current_policies(self, cluster: Cluster, traced: Traced, inputs: TraceInputs) -> PoliciesByPort:
        """Return the policies of all endpoints. While the same ACLs apply, they change only for retraced pods."""
        needed = list(filter(self._is_needed, inputs.endpoints))
        earlier_sets = self._filled_sets
        self._filled_sets = _filled_sets(inputs.southbound)
        has_same_acls = _known_acls(cluster) is self._acls and earlier_sets == self._filled_sets
        if not has_same_acls or (traced.earlier or traced.connections) is not self._connections:
            return read_policies(cluster, needed)
        known = self.traces.policies
        policies = {port: known[port] for nic in needed if (port := (nic.lsp, nic.uid)) in known}
        if retraced := [nic for nic in needed if nic.key in traced.retraced]:
            policies.update(read_policies(cluster, retraced))
        return policies


def _filled_sets(southbound: Database) -> set[str]:
    """Return the address sets, and the port groups of each switch, that have members. Only their ACLs apply."""
    columns = {"Address_Set": "addresses", "Port_Group": "ports"}
    return {
        row["name"]
        for table, column in columns.items()
        for row in southbound.table(table).rows(("name", column))
        if row[column]
    }


def _known_acls(cluster: Cluster) -> Table | None:
    replica = cluster.known_replica("nb")
    return replica.value.database.table("ACL") if replica else None


def _checks_of(health: Health, *, is_saved: bool) -> EndpointChecks:
    result = replace(health.checked, crashes=health.crashes)
    return EndpointChecks(
        as_unread(result, health.unread[PORTS]) if PORTS in health.unread else result,
        health.namespace,
        {chassis.node for chassis in health.chassis if not chassis.was_queried},
        health.entered_pods,
        is_saved=is_saved,
    )
