"""Find which pods, VMs and nodes reach a destination.

Packets are simulated locally, and only one source is traced for all that the flows treat alike, so thousands of
sources take seconds.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.source import Cancel, RequestCancelledError
from ko_tui.backend.model.budget import MAX_POD_EXECS
from ko_tui.backend.model.checks import check_subjects
from ko_tui.backend.model.names.lookup import find_destination
from ko_tui.backend.model.node_limit import NodeLimit
from ko_tui.backend.model.nodes import OPEN_VSWITCH
from ko_tui.backend.model.slow_reads import list_in_parallel
from ko_tui.backend.network.nodes.subject import NodeSubject
from ko_tui.backend.network.policies.peers import Peer
from ko_tui.backend.network.ports.subject import Nic, needs_port
from ko_tui.backend.network.services.endpoints import backend_nodes, backend_pods
from ko_tui.backend.network.services.proxy import proxy_class, service_proxy
from ko_tui.backend.paths.diagnosis.cause import Blocker, find_cause
from ko_tui.backend.paths.reach.backend_traces import ServiceClasses
from ko_tui.backend.paths.reach.blockers import Blockers, ProtocolPort
from ko_tui.backend.paths.reach.classes import EndpointClasses, has_own_port
from ko_tui.backend.paths.reach.policy_rows import read_policy_differences, with_policy_differences
from ko_tui.backend.paths.reach.result import Reach, for_sources
from ko_tui.backend.paths.reach.tracer import DestinationTracer
from ko_tui.backend.paths.trace.default_port import with_default_port
from ko_tui.backend.paths.trace.request import TraceRequest, check_request
from ko_tui.backend.paths.trace.simulator_cache import load_simulator
from ko_tui.errors import UsageError
from ko_tui.i18n import english, tr
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.simulate.port_masks import lowest_bit

MIN_SOURCES_TO_GROUP = 30
_WORST_FIRST = {False: 0, None: 1, True: 2}

OnProgress = Callable[[int, int], None]
"""Gets the number of finished items, and their total."""
EndpointFilter = Callable[[Endpoint], bool]


def any_endpoint(_endpoint: Endpoint) -> bool:
    return True


def ignore_progress(_done: int, _total: int) -> None:
    """Do nothing."""


def reach(
    cluster: Cluster,
    request: TraceRequest,
    *,
    is_source: EndpointFilter = any_endpoint,
    cancel: Cancel | None = None,
    on_progress: OnProgress = ignore_progress,
    nodes: NodeLimit | None = None,
) -> list[Reach]:
    """Return which sources reach one destination. See :meth:`Reachability.to` and :meth:`Reachability.confirm`."""
    reachability = Reachability(cluster, cancel=cancel, nodes=nodes)
    results = reachability.to(request, is_source=is_source, on_progress=on_progress)
    checked = reachability.checked_nodes
    return [reachability.confirm(request, result).checked_on(checked) for result in results]


def reach_from(cluster: Cluster, request: TraceRequest, source: Endpoint) -> tuple[Reach, Blocker]:
    """Return whether one source reaches a destination, and what stops its packets. Raises KoError kinds."""
    request = replace(check_request(request), engine="local")
    destination = find_destination(cluster, request.destination, request.namespace)
    endpoints = {endpoint.key: endpoint for endpoint in cluster.inventory().endpoints}
    result, check, *_ = DestinationTracer(cluster, request, destination, endpoints).trace(source)
    cause = check.cause
    if cause is None and check.last_lost is not None:
        cause = find_cause(check.last_lost.traced, check.last_lost.model)
    blocker = Blocker.from_cause(cause)
    if blocker.object is None and destination.kind == "service":
        service = ObjectRef("Service", destination.name, namespace=destination.namespace)
        peer = Peer(source.key, protocol=request.protocol.upper(), port=str(request.dst_port or ""))
        return result, Blocker(service, peer)
    return result, blocker


class Reachability:
    """Traces packets from many sources to many destinations of one cluster. Use it from one thread.

    Use one instance for all destinations: what they share takes longer than a destination does. Without ``reasons``,
    the results name the policy that stops the packets, but not its rule. Only the ``nodes`` of a limit are queried.
    ``endpoints`` take the place of all those of the cluster. Destinations among ``services`` share their traces.
    """

    def __init__(
        self,
        cluster: Cluster,
        *,
        cancel: Cancel | None = None,
        reasons: bool = True,
        nodes: NodeLimit | None = None,
        endpoints: Iterable[Endpoint] | None = None,
        services: Sequence[Endpoint] = (),
    ) -> None:
        self.nodes = nodes or NodeLimit(cluster)
        self._cluster = cluster
        self._cancel = cancel
        self._names_rules = reasons
        self.is_whole = endpoints is None
        if reasons and cluster.live:
            _prefetch_for_reasons(cluster, cancel)
        if endpoints is None:
            endpoints = cluster.inventory(cancel=cancel).endpoints
        self.endpoints = {endpoint.key: endpoint for endpoint in endpoints}
        self.checked_nodes = frozenset[str]()  # for the last destination; see Reach.checked_on
        self._classes: EndpointClasses | None = None
        self._services = services
        self._service_classes: ServiceClasses | None = None
        self._unread_receivers: dict[
            str, int
        ] = {}  # destination -> nodes of its endpoints that were left out

    def to(
        self,
        request: TraceRequest,
        *,
        is_source: EndpointFilter = any_endpoint,
        on_progress: OnProgress = ignore_progress,
    ) -> list[Reach]:
        """Trace a request from every endpoint that ``is_source`` selects. The request's own source is ignored.

        Sources that cannot connect come first. If cancelled, return the results so far. Raises UsageError if there is
        no source, and ClusterError kinds.
        """
        request = check_request(request)
        destination = find_destination(self._cluster, request.destination, request.namespace)
        sources = list(filter(is_source, possible_sources(self.endpoints.values(), destination)))
        if not sources:
            raise UsageError(tr("No source matches."), tr("Choose other sources, or omit them to use all."))
        return self.between(request, sources, destination, on_progress=on_progress)

    def between(
        self,
        request: TraceRequest,
        sources: Sequence[Endpoint],
        destination: Endpoint,
        *,
        on_progress: OnProgress = ignore_progress,
    ) -> list[Reach]:
        """Trace a request as :meth:`to` does, for sources that have their own port and a known destination."""
        request = replace(with_default_port(check_request(request), destination), engine="local")
        receivers = self._receivers(destination)
        self.nodes.require([destination.node])
        queried = self.nodes.admit(sorted({source.node for source in sources}), receivers=receivers)
        self._unread_receivers[request.destination] = len(set(receivers).difference(queried))
        # A node's own routes decide whether its packets enter OVN.
        unchecked = [
            source for source in sources if source.kind == "node" and not self.nodes.allows(source.node)
        ]
        sources = [source for source in sources if source.kind != "node" or self.nodes.allows(source.node)]
        # Before the traces, which then reuse the memory of the comparison.
        drift = read_policy_differences(self._cluster) if self._names_rules else None
        ends = [*sources, destination, *self.backends(destination)] if len(sources) <= MAX_POD_EXECS else []
        if self._names_rules:
            self.nodes.enter([destination])
            self.nodes.enter(ends)
        with self.nodes.applied():
            self.checked_nodes = self._check_ends(ends, queried, receivers)
            results = self._trace_all(request, destination, sources, on_progress)
        why = tr("Not checked: the routes of these nodes were not read.")
        results += [Reach.undecided(source, "node_not_checked", why) for source in unchecked]
        if drift:
            results = with_policy_differences(
                self._cluster, drift, results, request, destination, self.endpoints
            )
        return sorted(
            results,
            key=lambda result: (
                _WORST_FIRST[result.reached],
                result.partly,
                english(result.why),
                result.source.key,
            ),
        )

    def confirm(self, request: TraceRequest, result: Reach) -> Reach:
        """Return a result of :meth:`to`, as unknown if it connects to endpoints whose nodes were not queried."""
        count = self._unread_receivers.get(request.destination)
        if not count or not result.reached:
            return result
        why = tr(
            "OVN delivers to the endpoints of {service}, but {count} of their nodes were not checked.",
            service=request.destination,
            count=count,
        )
        return replace(Reach.undecided(result.source, "nodes_not_checked", why), tried=result.tried)

    def _check_ends(
        self, ends: Sequence[Endpoint], queried: Sequence[str], receivers: Sequence[str]
    ) -> frozenset[str]:
        """Check NICs and nodes in parallel. Return the nodes that were read; none unless all ``receivers`` were."""
        if not self._cluster.live:
            return frozenset(queried)
        result = check_subjects(
            self.nodes.model, [*map(Nic.of, filter(needs_port, ends)), *map(NodeSubject.named, queried)]
        )
        checked = frozenset(queried).difference(
            error.node for error in result.errors if error.source == OPEN_VSWITCH
        )
        return checked if checked.issuperset(receivers) else frozenset()

    def backends(self, destination: Endpoint) -> list[Endpoint]:
        """Return the pods of a Service in which commands can run: none in a saved cluster."""
        keys = backend_pods(self._cluster, destination).values() if self._cluster.live else ()
        return [self.endpoints[key] for key in keys if key in self.endpoints]

    def _receivers(self, destination: Endpoint) -> list[str]:
        """Return the node of a destination, or those of its endpoints. Every source depends on them."""
        backends = sorted(backend_nodes(self._cluster, destination)) if self._cluster.live else []
        return [destination.node] if destination.node else backends

    def blockers(self, port_of: Callable[[Endpoint], ProtocolPort]) -> Blockers:
        """Return the search for the policies that block connections between any two endpoints."""
        return Blockers(self._cluster, self.classes(), self.endpoints, port_of)

    def classes(self) -> EndpointClasses:
        """Return the classes of the cluster's endpoints, for its current flows."""
        simulator = load_simulator(self._cluster, cancel=self._cancel).value
        if self._classes is None or self._classes.simulator is not simulator:
            classes = EndpointClasses(self._cluster, simulator, self.endpoints.values())
            if len(self._services) > 1:
                self._service_classes = ServiceClasses(classes, self._services)
            self._classes = classes
        return self._classes

    def _trace_all(
        self,
        request: TraceRequest,
        destination: Endpoint,
        sources: Sequence[Endpoint],
        on_progress: OnProgress,
    ) -> list[Reach]:
        results: list[Reach] = []
        on_progress(0, len(sources))
        try:
            for alike in self._trace_classes(request, destination, sources):
                results += alike
                on_progress(len(results), len(sources))
                if self._cancelled:
                    break
        except RequestCancelledError:
            if not self._cancelled:
                raise
        return results

    def _trace_classes(
        self, request: TraceRequest, destination: Endpoint, sources: Sequence[Endpoint]
    ) -> Iterator[Iterable[Reach]]:
        """Trace one source after another, and yield the results of all that it stands for."""
        classes = self.classes() if len(sources) >= MIN_SOURCES_TO_GROUP else None
        working = None
        if classes and self._service_classes and destination.kind == "service":
            working = self._service_classes.working_traces(destination, request, self.nodes.admitted)
        tracer = DestinationTracer(
            self._cluster,
            request,
            destination,
            self.endpoints,
            cancel=self._cancel,
            classes=classes,
            working=working,
            names_rules=self._names_rules,
        )
        if classes is None:
            yield from ([tracer.trace(source).reach] for source in sources)
            return
        group_of = self._grouping(destination, classes.conditions())
        for group, remaining in classes.partition(classes.mask(sources), group_of).items():
            while remaining:
                first = remaining & -remaining
                source = classes.endpoints[lowest_bit(first)]
                traced = tracer.trace(source, group)
                alike = remaining & traced.alike
                if alike & ~first and not traced.is_by_backends:
                    alike &= classes.sources(
                        classes.footprint(source, None, traced.check, request, destination.ips)
                    )
                remaining &= ~(alike | first)
                yield for_sources(traced.reach, classes.members(alike | first))

    def _grouping(
        self, destination: Endpoint, conditions: Mapping[str, Hashable]
    ) -> Callable[[Endpoint], Hashable]:
        """Return a function for what sources must have in common, besides a footprint, to share a trace."""
        has_proxy = destination.kind == "service" and service_proxy(self._cluster)

        def group_of(source: Endpoint) -> Hashable:
            is_same_pod = source.uid and source.uid == destination.uid
            # A node's own routes decide whether its packets enter OVN.
            if source.kind == "node" or is_same_pod or source.nic_to(destination.ips) is not source:
                return source.key
            return conditions.get(source.key), has_proxy and proxy_class(self._cluster, source, destination)

        return group_of

    @property
    def _cancelled(self) -> bool:
        return self._cancel is not None and self._cancel.cancelled


def _prefetch_for_reasons(cluster: Cluster, cancel: Cancel | None) -> None:
    """Read as a whole what the reasons of many sources would otherwise request row by row and object by object."""
    cluster.prefetch_database("sb", cancel=cancel)
    cluster.prefetch_database("nb", cancel=cancel)
    list_in_parallel(cluster, ("Namespace", "Subnet", "NetworkPolicy"))


def possible_sources(endpoints: Iterable[Endpoint], destination: Endpoint) -> list[Endpoint]:
    """Return the endpoints that have their own logical port, except the destination.

    A pod on the host network is left out, because it is its node. Nodes are left out if the destination is a Service
    or outside the cluster, because OVN does not see such packets.
    """
    kinds = {"pod", "vm", "attachment"}
    if destination.kind not in ("service", "address"):
        kinds.add("node")
    return [
        endpoint
        for endpoint in endpoints
        if endpoint.kind in kinds and has_own_port(endpoint) and endpoint.lsp != destination.lsp
    ]
