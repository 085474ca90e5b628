"""Count, for every endpoint, the sources that a policy keeps from connecting to it.

A traced connection stands for all pairs in its footprint, so the number of traces grows with the number of policies
and nodes, and not with that of the pairs.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from typing import NamedTuple

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.progress import check_cancelled
from ko_tui.backend.model.node_limit import NodeLimit
from ko_tui.backend.paths.reach.classes import EndpointClasses
from ko_tui.backend.paths.reach.tracer import DestinationTracer
from ko_tui.backend.paths.trace.connection_check import ConnectionCheck
from ko_tui.backend.paths.trace.request import TraceRequest, check_request
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.output.trace_model import Stage
from ko_tui.ovn.packet import Protocol
from ko_tui.ovn.simulate.flow_index import CompiledFlow, FlowTable
from ko_tui.ovn.simulate.footprint import TraceFootprint
from ko_tui.ovn.simulate.port_masks import lowest_bit, set_bits

ProtocolPort = tuple[Protocol, int]
_POD_POLICIES = ("NetworkPolicy", "SecurityGroup")


class _Traced(NamedTuple):
    """A traced connection, and the policy that blocks it. With ``is_egress``, it does so at the source's port."""

    footprint: TraceFootprint
    policy: ObjectRef | None
    is_egress: bool = False


class Blockers:
    """Traces the first packet from all endpoints of ``classes`` to any of them, at the port that ``port_of`` gives."""

    def __init__(
        self,
        cluster: Cluster,
        classes: EndpointClasses,
        known: Mapping[str, Endpoint],
        port_of: Callable[[Endpoint], ProtocolPort],
    ) -> None:
        self._nodes = NodeLimit(cluster, 0)
        self._classes = classes
        self.endpoints = classes.endpoints
        self._known = known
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

    def of(self, destination: Endpoint, *, with_egress: bool = False) -> Counter[str]:
        """Return the number of blocked sources by :func:`blocker_name`. Raises ClusterError.

        An egress policy, or the ACL of another subnet, is a matter of the source. It counts only ``with_egress``.
        """
        number = self._classes.numbers[destination.key]
        self._left &= ~(1 << number)
        first_nics, other_nics = self._sending_by_other_nic(destination)
        sources = self._classes.all & ~first_nics & ~(1 << number)
        traces = self._traces.pop(number, [])
        blocked: Counter[str] = Counter()
        while sources:
            first = 0 if traces else sources & -sources
            traces = traces or self._trace(lowest_bit(sources), destination)
            footprint, policy, is_egress = traces.pop()
            alike = sources & self._classes.sources(footprint, number) | first
            sources ^= alike
            if policy and alike and (with_egress or not _is_of_source(policy, destination, is_egress)):
                blocked[blocker_name(policy)] += alike.bit_count() + (alike & other_nics).bit_count()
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
        source = self._classes.endpoints[number]
        request = _request(source, destination, self._port_of(destination))
        policy, check = _blocking_policy(self._nodes, request, source, destination, self._known)
        footprint = self._classes.footprint(source, destination, check, request)
        if policy is None:
            return [self._file(_Traced(footprint, None), destination)]
        traced = self._file(_Traced(footprint, policy, _is_egress(check)), destination)
        rule = _deciding_flow(check)
        if rule is None or policy.kind != "NetworkPolicy":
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
        return [self._file(traced._replace(footprint=footprint), destination) for footprint in footprints]

    def _file(self, traced: _Traced, destination: Endpoint) -> _Traced:
        """Keep a trace to a destination for the others that it may apply to."""
        others = self._with_port[self._port_of(destination)] & self._left
        for other in set_bits(traced.footprint.possible_destinations & others):
            self._traces.setdefault(other, []).append(traced)
        return traced


def count_blocked(
    cluster: Cluster, sources: Sequence[Endpoint], destination: Endpoint, port: ProtocolPort
) -> Counter[str]:
    """Return what :meth:`Blockers.of` does, by a trace for each of a few sources. Raises ClusterError."""
    known = {source.key: source for source in sources}
    nodes = NodeLimit(cluster, 0)
    results = (
        _blocking_policy(nodes, _request(source, destination, port), source, destination, known)
        for source in sources
        if source.key != destination.key
    )
    return Counter(
        blocker_name(policy)
        for policy, check in results
        if policy and not _is_of_source(policy, destination, _is_egress(check))
    )


def _request(source: Endpoint, destination: Endpoint, port: ProtocolPort) -> TraceRequest:
    return check_request(TraceRequest(source.key, destination.key, port[0], dst_port=port[1], engine="local"))


def _blocking_policy(
    nodes: NodeLimit,
    request: TraceRequest,
    source: Endpoint,
    destination: Endpoint,
    known: Mapping[str, Endpoint],
) -> tuple[ObjectRef | None, ConnectionCheck]:
    """Return the policy that drops the first packet of a connection, or None, and what that packet met.

    ``nodes`` need admit none: their state does not change what a policy blocks. Use one limit for all traces, since
    its model reads every port.
    """
    check_cancelled()
    cluster = nodes.model.cluster
    tracer = DestinationTracer(cluster, request, destination, known, names_rules=False, traces_reply=False)
    with nodes.applied():
        reach, check, *_ = tracer.trace(source)
    return reach.cause if reach.key in ("acl", "nic_sends") else None, check


def blocker_name(cause: ObjectRef) -> str:
    """Return the path of a policy. A row of OVN, which is named by a priority or a UUID, also gets its kind."""
    is_row = cause.kind == "ACL" or cause.path.isdecimal()
    return f"{cause.kind} {cause.path}".strip() if is_row else cause.path or cause.kind


def _is_of_source(policy: ObjectRef, destination: Endpoint, is_egress: bool) -> bool:
    if policy.kind == "Subnet":
        return policy.name != destination.switch
    return is_egress and policy.kind in _POD_POLICIES


def _is_egress(check: ConnectionCheck) -> bool:
    stage = _deciding_stage(check)
    return stage is not None and stage.name.startswith("ls_in")


def _deciding_stage(check: ConnectionCheck) -> Stage | None:
    outcome = check.last_lost.traced.outcome if check.last_lost is not None else None
    return outcome.decided if outcome is not None else None


def _deciding_flow(check: ConnectionCheck) -> CompiledFlow | None:
    """Return the flow that decided about the packet that was lost."""
    decided = _deciding_stage(check)
    return next((step.flow for steps in check.steps for step in steps if step.visited is decided), None)
