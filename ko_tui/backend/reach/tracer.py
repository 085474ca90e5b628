"""Trace one packet from many sources to one destination.

If a packet arrives, its reply is traced too. For a Service every backend is tried, since any of them can be chosen.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterator, Mapping, Sequence
from functools import cached_property
from typing import NamedTuple

from msgspec.structs import replace

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint, by_address
from ko_tui.backend.cluster.lookup import NotTraceableError
from ko_tui.backend.cluster.node_state import interfaces_down, node_fault, prefetch_node_state
from ko_tui.backend.cluster.pods import ComponentNotFoundError
from ko_tui.backend.cluster.services import stale_endpoints
from ko_tui.backend.cluster.unchecked_policies import unchecked_policies
from ko_tui.backend.diagnosis.endpoint_rules import check_pod_runs
from ko_tui.backend.diagnosis.nat_gateway import treats_alike
from ko_tui.backend.reach.result import NameSwap, Reach
from ko_tui.backend.source import Cancel, ExecTimeoutError, PodUnreachableError
from ko_tui.backend.trace.connection_check import BackendCheck, ConnectionCheck, for_any_source, went_to
from ko_tui.backend.trace.model import TraceFailedError, TracePlan, TraceResult
from ko_tui.backend.trace.next_hop import NoDestinationMacError, ProbeNotAllowedError
from ko_tui.backend.trace.plan import plan_between
from ko_tui.backend.trace.request import TraceRequest
from ko_tui.errors import KoError, UsageError
from ko_tui.i18n import tr
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.packet import split_port
from ko_tui.ovn.simulate.equivalence import EquivalenceClasses
from ko_tui.ovn.simulate.flow_index import Step
from ko_tui.ovn.verdict import Verdict


class SourceTrace(NamedTuple):
    """The result of a source, and the ``check`` that recorded what its packets met."""

    reach: Reach
    check: ConnectionCheck

    @property
    def was_simulated(self) -> bool:
        """Whether any packet could be planned and simulated."""
        return bool(self.check.steps)


class DestinationTracer:
    """Traces a request from any source. ``endpoints`` are those of the cluster, by key.

    With ``classes``, only one of the backends that the flows treat alike is traced. Without ``names_rules``, a result
    names the policy that stops the packets, but need not name its rule.
    """

    def __init__(
        self,
        cluster: Cluster,
        request: TraceRequest,
        destination: Endpoint,
        endpoints: Mapping[str, Endpoint],
        *,
        cancel: Cancel | None = None,
        classes: EquivalenceClasses | None = None,
        names_rules: bool = True,
    ) -> None:
        self._cluster = cluster
        self._request = request
        self._destination = destination
        self._endpoints = endpoints
        self._cancel = cancel
        self._classes = classes
        self._names_rules = names_rules
        # The destination MAC address, or why there is none, by switch and gateway.
        self._macs: dict[tuple[str, str], str | NoDestinationMacError] = {}
        # Why the MAC address could not be looked up, by node and switch. Another node may still find it.
        self._lookup_failures: dict[tuple[str, str], str] = {}

    def trace(self, source: Endpoint) -> SourceTrace:
        """Return whether a source reaches the destination. Raises ClusterError kinds."""
        check = ConnectionCheck(self._cluster, self._endpoints, self._cancel, names_rules=self._names_rules)
        try:
            reach = replace(self._trace_nic(source.nic_to(self._destination.ips), check), source=source)
        except NotTraceableError as error:  # the pod is new, or is being deleted
            reach = Reach.undecided(source, error.reason, tr("Its port is not in the southbound database."))
        except TraceFailedError as error:
            reach = Reach.undecided(source, "", error.what)
        if reach.reached and check.partial:
            partial = Reach.blocked(source, check.partial.key, check.partial.title, _blocking_object(check))
            reach = replace(partial, tried=reach.tried)
        return SourceTrace(reach, check)

    def _trace_nic(self, source: Endpoint, check: ConnectionCheck) -> Reach:
        if ended := check_pod_runs(self._destination):
            return Reach.blocked(source, ended.key, ended.title)
        location = (source.node, source.switch)
        if location in self._lookup_failures and (source.switch, source.gateway) not in self._macs:
            return Reach.undecided(source, "", self._lookup_failures[location])
        try:
            plan = self._plan(source)
        except ProbeNotAllowedError as error:
            return Reach.undecided(source, error.reason, error.what)
        except (ComponentNotFoundError, PodUnreachableError, ExecTimeoutError) as error:
            self._lookup_failures[location] = error.what
            return Reach.undecided(source, "", error.what)
        except (
            NoDestinationMacError,
            NotTraceableError,
            UsageError,
        ) as error:  # another IP family or another network
            return Reach.blocked(source, error.reason, error.what)
        result = check.simulate(plan)
        if result.service_endpoints and not self._request.backend and not result.diagnosis.kernel_route:
            return _service_reach(source, self._check_backends(result, check), _blocking_object(check))
        return self._direct_reach(source, result, check)

    def _plan(self, source: Endpoint) -> TracePlan:
        key = (source.switch, source.gateway)
        mac = self._request.dst_mac or self._macs.get(key, "")
        if isinstance(mac, NoDestinationMacError):
            raise mac
        request = replace(self._request, source=source.key, dst_mac=mac)
        try:
            plan = plan_between(self._cluster, request, source, self._destination)
        except NoDestinationMacError as error:
            self._macs[key] = error
            raise
        if plan.proxied is None:  # otherwise each source may get another endpoint
            self._macs[key] = plan.packet.eth_dst
        return plan

    def _direct_reach(self, source: Endpoint, result: TraceResult, check: ConnectionCheck) -> Reach:
        """Return whether a source reaches a destination that is not load-balanced."""
        problem = check.find_problem(result)
        diagnosis = result.diagnosis
        cause = _blocking_object(check)
        is_open = diagnosis.verdict in (Verdict.LEFT, Verdict.UNKNOWN)
        if problem is None:
            doubt = diagnosis.deciding if is_open else diagnosis.kernel_route
            if doubt is None:
                return Reach(source, True)
            return Reach.undecided(source, doubt.key, for_any_source(doubt).title, cause)
        if diagnosis.verdict is Verdict.CONTROLLER:  # the next hop may reply, unless a wrong route chose it
            is_open = cause is None or self._destination.kind == "address"
        if is_open:
            return Reach.undecided(source, problem.key, problem.title, cause)
        return Reach.blocked(source, problem.key, problem.title, cause)

    def _check_backends(self, first: TraceResult, check: ConnectionCheck) -> dict[str, BackendCheck]:
        """Return the result of each backend of a Service, sorted. ``first`` is a trace to the Service."""
        backends = first.service_endpoints
        prefetch_node_state(self._cluster, (pod.node for pod in map(self._pod_at, backends) if pod))
        stale = self._stale_backends(backends)
        results: dict[str, BackendCheck] = {}
        for backend in sorted(backends):
            if backend in results:
                continue
            first_step = 0 if went_to(first, backend) else len(check.steps)
            results[backend] = check.check_backend(first, backend, self._pod_at(backend))
            others = [
                other for other in backends if other not in results and (other in stale) == (backend in stale)
            ]
            steps = check.steps[first_step:]
            results |= self._copy_to_equivalent(first.plan.source, backend, results[backend], others, steps)
        return dict(sorted(results.items()))

    def _stale_backends(self, backends: Sequence[str]) -> Sequence[str]:
        service = self._destination
        if service.kind != "service":
            return ()
        try:
            return stale_endpoints(self._cluster, service.namespace, service.name, backends)
        except KoError:  # the diagnosis of each backend reports what could not be read
            return ()

    def _copy_to_equivalent(
        self,
        source: Endpoint,
        backend: str,
        result: BackendCheck,
        others: Sequence[str],
        steps: Sequence[Sequence[Step]],
    ) -> Iterator[tuple[str, BackendCheck]]:
        """Yield the result of ``backend`` for each of the ``others`` that packets reach in the same way."""
        classes = self._classes
        pod = self._pod_at(backend)
        if classes is None or pod is None or pod.lsp == source.lsp or not _applies_to_others(result):
            return
        dependencies = _dependencies(classes, pod, steps)
        nodes = classes.nodes_of(source.ips)

        def class_of(endpoint: Endpoint) -> Hashable:
            membership = classes.membership(endpoint.lsp, dependencies)
            return classes.signature(endpoint.lsp, nodes), membership, placement(self._cluster, endpoint)

        traced_class = class_of(pod)
        for other in others:
            other_pod = self._pod_at(other)
            if other_pod is not None and other_pod.lsp != source.lsp and class_of(other_pod) == traced_class:
                yield other, _renamed(result, NameSwap(pod, other_pod))

    def _pod_at(self, backend: str) -> Endpoint | None:
        """Return the pod with the address of a backend; None unless there is exactly one."""
        owners = self._owners.get(split_port(backend)[0], ())
        return owners[0] if len(owners) == 1 else None

    @cached_property
    def _owners(self) -> Mapping[str, Sequence[Endpoint]]:
        return by_address(self._endpoints.values())

    def split_equivalent(
        self, traced: SourceTrace, others: Sequence[Endpoint]
    ) -> tuple[list[Endpoint], list[Endpoint]]:
        """Return those of the ``others`` whose packets end in the same way as the traced ones, and the rest."""
        assert self._classes is not None
        first = traced.reach.source
        dependencies = _dependencies(self._classes, first, traced.check.steps)
        membership = self._classes.membership(first.lsp, dependencies)
        equivalent = []
        rest = []
        for source in others:
            if self._classes.membership(source.lsp, dependencies) == membership and self._gateways_agree(
                traced, source
            ):
                equivalent.append(source)
            else:
                rest.append(source)
        return equivalent, rest

    def _gateways_agree(self, traced: SourceTrace, source: Endpoint) -> bool:
        """Return whether the NAT gateways on the traced path treat another source's address in the same way."""
        addresses = dict(zip(traced.reach.source.ips, source.ips, strict=True))
        return all(
            treats_alike(self._cluster, gateway, addresses.get(gateway.flow.source, gateway.flow.source))
            for gateway in traced.check.gateways
        )


def placement(cluster: Cluster, endpoint: Endpoint) -> Hashable:
    """Return what equivalent endpoints must share besides their flows: kind, network, node state and policies."""
    try:
        fault = node_fault(cluster, endpoint.node)
    except KoError:  # the diagnosis of each endpoint reports what could not be read
        fault = None
    is_down = endpoint.lsp in interfaces_down(cluster, endpoint.node).values()
    network = (endpoint.vpc, endpoint.switch, endpoint.gateway, len(endpoint.ips))
    return endpoint.kind, network, fault and fault.key, is_down, _policies_outside_ovn(cluster, endpoint)


def _policies_outside_ovn(cluster: Cluster, endpoint: Endpoint) -> Hashable:
    try:
        return unchecked_policies(cluster, endpoint)
    except KoError:  # the diagnosis of each endpoint reports what could not be read
        return None


def _dependencies(
    classes: EquivalenceClasses, endpoint: Endpoint, traces: Sequence[Sequence[Step]]
) -> frozenset[str]:
    """Return the groups and flows that decided these traces, for packets from or to an endpoint."""
    return frozenset().union(*(classes.dependencies(endpoint.lsp, steps) for steps in traces))


def _blocking_object(check: ConnectionCheck) -> ObjectRef | None:
    return check.cause.cause if check.cause is not None else None


def _applies_to_others(result: BackendCheck) -> bool:
    """Return whether the result of a backend can be copied: it is known, and does not depend on its node."""
    return not result.is_open and (result.problem is None or result.problem.key != "node_lost")


def _renamed(result: BackendCheck, swap: NameSwap) -> BackendCheck:
    if result.problem is None:
        return result
    return BackendCheck(replace(result.problem, title=swap.apply(result.problem.title)))


def _service_reach(source: Endpoint, results: Mapping[str, BackendCheck], cause: ObjectRef | None) -> Reach:
    """Return which backends of a Service a source reaches."""
    problems = {backend: result.problem for backend, result in results.items() if result.problem is not None}
    if not problems:
        return Reach(source, True, tried=len(results))
    unknown = tuple(backend for backend in problems if results[backend].is_open)
    if unknown and len(problems) in (len(unknown), len(results)):  # none is known to fail, or none to respond
        shown = problems[unknown[0]]
        return replace(
            Reach.undecided(source, shown.key, shown.title, cause), tried=len(results), unknown=unknown
        )
    missed = tuple(backend for backend in problems if backend not in unknown)
    shown = problems[missed[0]]
    return replace(
        Reach.blocked(source, shown.key, shown.title, cause),
        tried=len(results),
        missed=missed,
        reasons=tuple(problems[backend].title for backend in missed),
        unknown=unknown,
    )
