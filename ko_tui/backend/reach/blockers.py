"""Count, for every endpoint, the sources that a policy keeps from connecting to it.

A traced connection stands for all pairs in its footprint, so the number of traces grows with the number of policies
and nodes, and not with that of the pairs.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Mapping
from typing import NamedTuple

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.node_limit import NodeLimit
from ko_tui.backend.progress import check_cancelled
from ko_tui.backend.reach.classes import EndpointClasses
from ko_tui.backend.reach.tracer import DestinationTracer
from ko_tui.backend.trace.connection_check import ConnectionCheck
from ko_tui.backend.trace.request import TraceRequest, check_request
from ko_tui.ovn.packet import Protocol
from ko_tui.ovn.simulate.flow_index import CompiledFlow, FlowTable
from ko_tui.ovn.simulate.footprint import TraceFootprint
from ko_tui.ovn.simulate.port_masks import lowest_bit, set_bits

ProtocolPort = tuple[Protocol, int]


class _Traced(NamedTuple):
    """A traced connection, and the policy that blocks it, or ""."""

    footprint: TraceFootprint
    policy: str


class Blockers:
    """Traces the first packet from all endpoints of ``classes`` to any of them, at the port that ``port_of`` gives."""

    def __init__(
        self,
        cluster: Cluster,
        classes: EndpointClasses,
        known: Mapping[str, Endpoint],
        port_of: Callable[[Endpoint], ProtocolPort],
    ) -> None:
        self._cluster = cluster
        self._classes = classes
        self.endpoints = classes.endpoints
        self._known = known
        self._no_nodes = NodeLimit(cluster, 0)  # the state of a node does not change what a policy blocks
        self._port_of = port_of
        self._with_port = classes.partition(classes.all, port_of)
        self._with_nics = [endpoint for endpoint in classes.endpoints if endpoint.attached]
        self._rerouted: dict[str, tuple[int, int]] = {}  # by the destination's subnet
        self._traces: dict[int, list[_Traced]] = {}  # those that may apply, for each destination that is left
        self._left = classes.all
        self._denied: dict[tuple[FlowTable, ProtocolPort], list[tuple[CompiledFlow, TraceFootprint]]] = {}
        self._seen_denied: dict[
            tuple[CompiledFlow, ProtocolPort], int
        ] = {}  # how many of those, by each rule

    def of(self, destination: Endpoint) -> Counter[str]:
        """Return the number of blocked sources by the policy's path, or else its kind. Raises ClusterError."""
        number = self._classes.numbers[destination.key]
        self._left &= ~(1 << number)
        first_nics, other_nics = self._sending_by_other_nic(destination)
        sources = self._classes.all & ~first_nics & ~(1 << number)
        traces = self._traces.pop(number, [])
        blocked: Counter[str] = Counter()
        while sources:
            first = 0 if traces else sources & -sources
            traces = traces or self._trace(lowest_bit(sources), destination)
            footprint, policy = traces.pop()
            alike = sources & self._classes.sources(footprint, number) | first
            sources ^= alike
            if policy and alike:
                blocked[policy] += alike.bit_count() + (alike & other_nics).bit_count()
        return blocked

    def _sending_by_other_nic(self, destination: Endpoint) -> tuple[int, int]:
        """Return the first NICs of the pods that send to a destination by another NIC, and those other NICs."""
        if destination.switch not in self._rerouted:
            nics = {pod: nic for pod in self._with_nics if (nic := pod.nic_to(destination.ips)) is not pod}
            nics = {pod: nic for pod, nic in nics.items() if nic.key in self._classes.numbers}
            self._rerouted[destination.switch] = self._classes.mask(nics), self._classes.mask(nics.values())
        return self._rerouted[destination.switch]

    def _trace(self, number: int, destination: Endpoint) -> list[_Traced]:
        """Trace a connection. Return what follows from it, and last the trace itself."""
        check_cancelled()
        source = self._classes.endpoints[number]
        protocol, port = self._port_of(destination)
        request = check_request(
            TraceRequest(source.key, destination.key, protocol, dst_port=port, engine="local")
        )
        tracer = DestinationTracer(
            self._cluster, request, destination, self._known, names_rules=False, traces_reply=False
        )
        with self._no_nodes.applied():
            reach, check, _ = tracer.trace(source)
        footprint = self._classes.footprint(source, destination, check, request)
        if reach.key not in ("acl", "nic_sends") or reach.cause is None:
            return [self._file(_Traced(footprint, ""), destination)]
        traced = self._file(_Traced(footprint, reach.cause.path or reach.cause.kind), destination)
        rule = _deciding_flow(check)
        if rule is None or reach.cause.kind != "NetworkPolicy":
            return [traced]
        return [*self._learn_policy(rule, traced, number, destination), traced]

    def _learn_policy(
        self, rule: CompiledFlow, traced: _Traced, source: int, destination: Endpoint
    ) -> list[_Traced]:
        """Return what else a NetworkPolicy blocks, by the traces that the default deny of other policies stopped."""
        port = self._port_of(destination)
        denied = self._denied.setdefault((rule.stage, port), [])
        unseen = denied[self._seen_denied.get((rule, port), 0) :]
        footprints = [moved for hit, footprint in unseen if (moved := footprint.with_flow(hit, rule))]
        number = self._classes.numbers[destination.key]
        if not any(self._classes.sources(footprint, number) >> source & 1 for footprint in footprints):
            denied.append((rule, traced.footprint))
        self._seen_denied[rule, port] = len(denied)
        return [self._file(_Traced(footprint, traced.policy), destination) for footprint in footprints]

    def _file(self, traced: _Traced, destination: Endpoint) -> _Traced:
        """Keep a trace to a destination for the others that it may apply to."""
        others = self._with_port[self._port_of(destination)] & self._left
        for other in set_bits(traced.footprint.possible_destinations & others):
            self._traces.setdefault(other, []).append(traced)
        return traced


def _deciding_flow(check: ConnectionCheck) -> CompiledFlow | None:
    """Return the flow that decided about the packet that was lost."""
    outcome = check.last_lost.traced.outcome if check.last_lost is not None else None
    decided = outcome.decided if outcome is not None else None
    return next((step.flow for steps in check.steps for step in steps if step.visited is decided), None)
