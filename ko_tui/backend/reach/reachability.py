"""Find which pods, VMs and nodes reach a destination.

Packets are simulated locally, and only one source is traced for all that the flows treat alike, so thousands of
sources take seconds.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence

from msgspec.structs import replace

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.lookup import find_destination
from ko_tui.backend.cluster.node_state import prefetch_node_state, unresponsive_controllers
from ko_tui.backend.cluster.service_proxy import proxy_class
from ko_tui.backend.diagnosis.cause import Blocker, find_cause
from ko_tui.backend.diagnosis.network_policies import Peer
from ko_tui.backend.finding import Finding, Severity
from ko_tui.backend.reach.result import Reach, as_seen_from, is_same_result
from ko_tui.backend.reach.tracer import DestinationTracer, SourceTrace, placement
from ko_tui.backend.source import Cancel
from ko_tui.backend.trace.request import TraceRequest, check_request
from ko_tui.backend.trace.simulator_cache import lock_simulator
from ko_tui.errors import UsageError
from ko_tui.i18n import english, join, tr
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.simulate.equivalence import EquivalenceClasses
from ko_tui.ovn.simulate.simulator import Simulator

MIN_SOURCES_TO_GROUP = 30
# A sample is a source that is traced although an equivalent one already was, to verify the grouping.
INITIAL_SAMPLES = 20
SAMPLES_PER_DESTINATION = 2
_MAX_SAMPLES_PER_GROUP = 3
_PROGRESS_STEP = 20  # sources of one group between two reports of progress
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
) -> list[Reach]:
    """Return which sources reach one destination. See :meth:`Reachability.to`."""
    return Reachability(cluster, cancel=cancel).to(request, is_source=is_source, on_progress=on_progress)


def reach_from(cluster: Cluster, request: TraceRequest, source: Endpoint) -> tuple[Reach, Blocker]:
    """Return whether one source reaches a destination, and what stops its packets. Raises KoError kinds."""
    request = replace(check_request(request), engine="local")
    destination = find_destination(cluster, request.destination, request.namespace)
    endpoints = {endpoint.key: endpoint for endpoint in cluster.inventory().endpoints}
    result, check = DestinationTracer(cluster, request, destination, endpoints).trace(source)
    cause = check.cause
    if cause is None and check.last_lost is not None:
        cause = find_cause(check.last_lost.traced, check.last_lost.facts)
    blocker = Blocker.from_cause(cause)
    if blocker.object is None and destination.kind == "service":
        service = ObjectRef("Service", destination.name, namespace=destination.namespace)
        peer = Peer(source.key, protocol=request.protocol.upper(), port=str(request.dst_port or ""))
        return result, Blocker(service, peer)
    return result, blocker


class Reachability:
    """Traces packets from many sources to many destinations of one cluster. Use it from one thread.

    Use one instance for all destinations: what they share takes longer than a destination does. Without ``reasons``,
    the results name the policy that stops the packets, but not its rule.
    """

    def __init__(self, cluster: Cluster, *, cancel: Cancel | None = None, reasons: bool = True) -> None:
        self._cluster = cluster
        self._cancel = cancel
        self._names_rules = reasons
        self._endpoints = {endpoint.key: endpoint for endpoint in cluster.inventory(cancel=cancel).endpoints}
        self._classes: EquivalenceClasses | None = None
        self._classified_simulator: Simulator | None = None
        self._samples_left = INITIAL_SAMPLES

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
        request = replace(check_request(request), engine="local")
        destination = find_destination(self._cluster, request.destination, request.namespace)
        sources = list(filter(is_source, possible_sources(self._endpoints.values(), destination)))
        if not sources:
            raise UsageError(tr("No source matches."), tr("Choose other sources, or omit them to use all."))
        nodes = {endpoint.node for endpoint in (*sources, destination)}
        prefetch_node_state(self._cluster, nodes)
        warnings = self._controller_warnings(nodes)
        results = self._trace_all(request, destination, sources, on_progress)
        if warnings:
            results = [_with_warnings(result, destination, warnings) for result in results]
        return sorted(
            results,
            key=lambda result: (
                _WORST_FIRST[result.reached],
                result.partly,
                english(result.why),
                result.source.key,
            ),
        )

    def port_classes(self) -> EquivalenceClasses:
        """Return the equivalence classes of the cluster's ports, for its current flows."""
        with lock_simulator(self._cluster, cancel=self._cancel) as simulator:
            if self._classes is None or self._classified_simulator is not simulator:
                self._classes = EquivalenceClasses(simulator.index, port_addresses(self._endpoints.values()))
                self._classified_simulator = simulator
            return self._classes

    def _trace_all(
        self,
        request: TraceRequest,
        destination: Endpoint,
        sources: Sequence[Endpoint],
        on_progress: OnProgress,
    ) -> list[Reach]:
        classes = self.port_classes() if len(sources) >= MIN_SOURCES_TO_GROUP else None
        groups = (
            [[source] for source in sources]
            if classes is None
            else self._group(sources, destination, classes)
        )
        tracer = DestinationTracer(
            self._cluster,
            request,
            destination,
            self._endpoints,
            cancel=self._cancel,
            classes=classes,
            names_rules=self._names_rules,
        )
        self._samples_left += SAMPLES_PER_DESTINATION
        results: list[Reach] = []
        while groups and not self._cancelled:
            on_progress(len(results), len(sources))
            first, *others = groups.pop()
            traced = tracer.trace(first)
            results.append(traced.reach)
            if not others:
                continue
            equivalent, rest = tracer.split_equivalent(traced, others)
            if rest:
                groups.append(rest)
            for result in self._equivalent_results(tracer, traced, equivalent):
                results.append(result)
                if len(results) % _PROGRESS_STEP == 0:
                    on_progress(len(results), len(sources))
        return results

    def _equivalent_results(
        self, tracer: DestinationTracer, traced: SourceTrace, sources: Sequence[Endpoint]
    ) -> Iterator[Reach]:
        """Yield a copy of a traced result for each source if samples confirm it; otherwise trace each."""
        can_copy = traced.was_simulated and self._samples_confirm(tracer, traced.reach, sources)
        for source in sources:
            if self._cancelled:
                return
            yield as_seen_from(traced.reach, source) if can_copy else tracer.trace(source).reach

    def _samples_confirm(self, tracer: DestinationTracer, result: Reach, sources: Sequence[Endpoint]) -> bool:
        samples = sources[::-1][: min(_MAX_SAMPLES_PER_GROUP, self._samples_left)]
        self._samples_left -= len(samples)
        return all(
            is_same_result(as_seen_from(result, sample), tracer.trace(sample).reach) for sample in samples
        )

    def _group(
        self, sources: Sequence[Endpoint], destination: Endpoint, classes: EquivalenceClasses
    ) -> list[list[Endpoint]]:
        """Return the sources in groups that the flows refer to in the same way, the largest last."""
        nodes = classes.nodes_of(destination.ips)
        groups: dict[Hashable, list[Endpoint]] = {}
        for source in sources:
            signature = classes.signature(source.lsp, nodes)
            is_same_pod = source.uid and source.uid == destination.uid
            uses_other_nic = source.nic_to(destination.ips) is not source
            if signature is None or is_same_pod or uses_other_nic:
                groups[source.key] = [source]
            else:
                key = (
                    signature,
                    placement(self._cluster, source),
                    proxy_class(self._cluster, source, destination),
                )
                groups.setdefault(key, []).append(source)
        return sorted(groups.values(), key=len)

    @property
    def _cancelled(self) -> bool:
        return self._cancel is not None and self._cancel.cancelled

    def _controller_warnings(self, nodes: Iterable[str]) -> dict[str, str]:
        """Return a warning for each node that may not have the latest flows, by its name."""
        map_nodes = self._cluster.pool.map if self._cluster.live else map
        unresponsive = map_nodes(lambda node: unresponsive_controllers(self._cluster, (node,)), nodes)
        return {
            node: tr(
                "ovn-controller on {node} does not respond or is not connected: the node may not have "
                "the latest rules yet.",
                node=node,
            )
            for names in unresponsive
            for node in names
        }


def _with_warnings(result: Reach, destination: Endpoint, warnings: Mapping[str, str]) -> Reach:
    """Return a result with the warnings for the nodes of its source and its destination."""
    nodes = dict.fromkeys((result.source.node, destination.node))
    sentences = [warnings[node] for node in nodes if node in warnings]
    if result.finding is not None:
        return replace(
            result, finding=replace(result.finding, title=join(" ", (_as_sentence(result.why), *sentences)))
        )
    if sentences:
        return replace(
            result, finding=Finding(Severity.WARNING, "controller_unresponsive", join(" ", sentences))
        )
    return result


def _as_sentence(text: str) -> str:
    return text if text.endswith((".", "。")) else tr("{text}.", text=text)


def possible_sources(endpoints: Iterable[Endpoint], destination: Endpoint) -> list[Endpoint]:
    """Return the endpoints that have their own logical port, except the destination.

    A pod on the host network is left out, because it is its node. Nodes are left out if the destination is a Service
    or outside the cluster, because OVN does not see such packets.
    """
    kinds = {"pod", "vm", "attachment"}
    if destination.kind not in ("service", "address"):
        kinds.add("node")
    with_port = (endpoint for endpoint in endpoints if endpoint.kind in kinds and endpoint.lsp)
    return [
        endpoint
        for endpoint in with_port
        if not endpoint.why_untraceable and not endpoint.host_network and endpoint.lsp != destination.lsp
    ]


def port_addresses(endpoints: Iterable[Endpoint]) -> dict[str, tuple[str, ...]]:
    """Return the IP and MAC addresses of the endpoints by the names of their logical ports."""
    return {
        endpoint.lsp: (*endpoint.ips, endpoint.mac) if endpoint.mac else endpoint.ips
        for endpoint in endpoints
        if endpoint.lsp
    }
