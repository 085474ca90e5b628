"""Check and trace only what concerns a few endpoints, so that not all pods have to be listed."""

from collections.abc import Iterator, Sequence
from contextlib import closing
from itertools import chain

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import ENDED_PHASES, NODE_PORT, Endpoint
from ko_tui.backend.access.cluster.inventory import Inventory, describe_incomplete
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.pod_states.policy_check import read_policies
from ko_tui.backend.commands.pod_states.port_states import EndpointChecks, EndpointTraces
from ko_tui.backend.commands.status.connection_cache import limit_to_faults
from ko_tui.backend.commands.status.connections import PodConnections
from ko_tui.backend.commands.status.consequences import with_problems
from ko_tui.backend.commands.status.model import PORTS
from ko_tui.backend.commands.status.schedule import MAX_NODES
from ko_tui.backend.commands.status.suspects import suspect_nodes
from ko_tui.backend.commands.status.tracing import MAX_SERVERS, target_backends, trace_few
from ko_tui.backend.model.budget import Budget, choose_pods, has_own_netns
from ko_tui.backend.model.checks import CheckResult, check_subjects
from ko_tui.backend.model.crashes import Crash, run_check
from ko_tui.backend.model.doubts import doubts
from ko_tui.backend.model.facts.nat import gateway_node, translations
from ko_tui.backend.model.facts.pods import entered_pods
from ko_tui.backend.model.facts.ports import nic_of_port
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Cost, Subject
from ko_tui.backend.model.subjects import subjects_of
from ko_tui.backend.model.unread import UnreadError, read_or
from ko_tui.backend.network.control_plane.subject import Components
from ko_tui.backend.network.gateways.routes import LogicalRouter
from ko_tui.backend.network.gateways.subnet_gateways import SubnetGateway
from ko_tui.backend.network.nodes.foreign_flows import NodeDrops
from ko_tui.backend.network.nodes.logs import NodeLogs
from ko_tui.backend.network.nodes.subject import NodeSubject
from ko_tui.backend.network.ports.subject import Nic, Port, needs_port
from ko_tui.backend.network.row_checks import pod_subjects, subject_of
from ko_tui.errors import KoError


class FewEndpoints:
    """The checks and traces of the ``selected`` endpoints. The ``inventory`` needs all nodes and Services.

    Commands run on at most ``max_nodes`` of their nodes, and with ``enters_pods`` also in their pods if these are few.
    """

    def __init__(
        self,
        cluster: Cluster,
        selected: Sequence[Endpoint],
        inventory: Inventory,
        *,
        max_nodes: int = MAX_NODES,
        enters_pods: bool = True,
    ) -> None:
        self._cluster = cluster
        self._selected = selected
        self._inventory = inventory
        self._max_nodes = max_nodes
        self._enters_pods = enters_pods

    def check(self) -> EndpointChecks:
        """Check the endpoints, what they depend on, and their servers. An error or a crash leaves them unknown."""
        try:
            checks = run_check(self._check)
        except KoError as error:
            return EndpointChecks(as_unread(CheckResult(), error.what))
        return EndpointChecks(CheckResult(crashes=[checks])) if isinstance(checks, Crash) else checks

    def _check(self) -> EndpointChecks:
        cluster = self._cluster
        servers = target_backends(cluster, self._inventory.endpoints)
        with closing(Model(cluster, is_narrow=True, budget=Budget() if cluster.live else None)) as model:
            subjects = [subject for end in self._selected for subject in _own_subjects(model, end)]
            of_servers = [Nic.of(server) for server in servers if needs_port(server)]
            if cluster.live:
                model.set_budget(self._budget(model, subjects, servers[:MAX_SERVERS]))
            rows = self._row_subjects(model)
            return EndpointChecks(
                check_subjects(model, chain(subjects, of_servers, rows)),
                model.namespace,
                {
                    end.node
                    for end in self._selected
                    if end.node and cluster.live and not model.may_query(end.node)
                },
                entered_pods(model, filter(has_own_netns, self._selected)),
                is_saved=not cluster.live,
            )

    def _budget(self, model: Model, subjects: Sequence[Subject], servers: Sequence[Endpoint]) -> Budget:
        """Return the nodes and pods to query. If the nodes are too many, those that look wrong come first."""
        nodes = list(dict.fromkeys(subject.node for subject in subjects if subject.node))
        if len(nodes) > self._max_nodes:
            problems = check_subjects(model, subjects, waits=False).without_explained_losses
            suspects = set(read_or((), suspect_nodes, self._cluster, problems))
            nodes.sort(key=lambda node: node not in suspects)
        queried = frozenset((*nodes[: self._max_nodes], *(server.node for server in servers)))
        pods = choose_pods(self._selected) | choose_pods(servers)
        return Budget(queried, pods=pods if self._enters_pods else frozenset())

    def _row_subjects(self, model: Model) -> Iterator[Subject]:
        for end in self._selected:
            if end.kind == "service":
                yield from subjects_of(model, [(Service.kind, end.title)], Cost.WHOLE_KIND)
            elif end.kind != "node":
                yield from subjects_of(model, [(Pod.kind, end.pod_key)], Cost.EXTRA_READS)
            if end.is_unready:
                yield NodeLogs(end.node, end.node)
            if end.node and end.namespace == model.namespace and (end.restarts or not end.ready):
                yield from Components.all(model)
        nics = (nic for end in self._selected if end.kind != "service" for nic in (end, *end.attached))
        yield from pod_subjects(model, list(dict.fromkeys(nics)))

    def trace(self, checks: EndpointChecks, cancel: Cancel | None) -> EndpointTraces:
        """Trace their connections, and name their policies. An error or a crash leaves the rest unknown."""
        traces = run_check(self._trace, checks, cancel)
        return EndpointTraces(PodConnections(crashes=[traces])) if isinstance(traces, Crash) else traces

    def _trace(self, checks: EndpointChecks, cancel: Cancel | None) -> EndpointTraces:
        cluster = self._cluster
        problems = checks.result.problems
        faulty = {problem.subject.node for problem in problems if problem.packet_effect}
        limit = limit_to_faults(cluster, faulty.difference(checks.unqueried_nodes), problems)
        connections = PodConnections()
        try:
            connections = trace_few(cluster, self._selected, self._inventory.endpoints, limit, cancel)
            connections = with_problems(connections, self._with_blamed(checks.result, connections))
            policies = read_policies(cluster, self._selected)
        except KoError as error:
            return EndpointTraces(replace(connections, not_checked=error.what))
        if not self._inventory.complete:
            connections = replace(connections, not_checked=describe_incomplete(self._inventory))
        return EndpointTraces(connections, policies, is_stale=bool(doubts(cluster)), is_stopped=True)

    def _with_blamed(self, result: CheckResult, connections: PodConnections) -> CheckResult:
        """Add the problems of the objects that block connections, such as a policy of the DNS pods that lacks a row."""
        losses = (failure.summary for failure in connections.failures())
        blamed = [loss.cause for loss in losses if loss.cause and loss.is_intended]
        if not blamed:
            return result
        with closing(Model(self._cluster, is_narrow=True, budget=Budget())) as model:
            problems = check_subjects(model, map(subject_of, blamed)).problems
        return replace(result, problems=[*result.problems, *problems])


def _own_subjects(model: Model, end: Endpoint) -> Iterator[Subject]:
    """Yield the port of an endpoint, its node and its gateways."""
    if not end.node or end.phase in ENDED_PHASES:
        return
    node_port = read_or(None, nic_of_port, model, f"{NODE_PORT}{end.node}")  # its checks report an error
    yield from (Nic.of(nic) for nic in (end, node_port) if nic and needs_port(nic))
    yield from (NodeSubject.named(end.node), NodeDrops(end.node, end.node))
    if end.switch:
        yield SubnetGateway.named(Subnet, end.switch)
        yield from _gateway_subjects(model, end)


def _gateway_subjects(model: Model, nic: Endpoint) -> Iterator[Subject]:
    """Yield the router, the gateway ports and the gateway nodes that translate the address of a NIC."""
    router = LogicalRouter(nic.vpc, "")
    try:
        for port, rules in translations(model).items():
            if any(rule.covers(nic) for rule in rules):
                yield from (router, Port.named(f"cr-{port}"))
                if node := gateway_node(model, port):
                    yield NodeSubject.named(node)
    except UnreadError:  # its checks report it
        yield router


def as_unread(result: CheckResult, reason: str) -> CheckResult:
    """Return a result in which any port may have further problems."""
    return replace(result, unread=result.unread | {None: [UnreadError(reason, is_error=True, source=PORTS)]})
