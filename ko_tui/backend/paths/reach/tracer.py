"""Trace one packet from many sources to one destination.

If a packet arrives, its reply is traced too. For a Service every backend is tried, since any of them can be chosen.
"""

from __future__ import annotations

from collections.abc import Hashable, Mapping, Sequence
from functools import cached_property, partial
from typing import NamedTuple

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint, by_address
from ko_tui.backend.access.cluster.pods import ComponentNotFoundError
from ko_tui.backend.access.progress import check_cancelled
from ko_tui.backend.access.source import Cancel, ExecTimeoutError, PodUnreachableError
from ko_tui.backend.model.crashes import (
    CRASHED,
    Crash,
    collecting_crashes,
    run_check,
)
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.names.lookup import NotTraceableError
from ko_tui.backend.model.state.services import host_of
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.services.endpoints import stale_endpoints
from ko_tui.backend.paths.diagnosis.endpoint_rules import check_pod_runs
from ko_tui.backend.paths.reach.backend_traces import BackendTrace, PoolBackend, PoolTraces, TracesByKind
from ko_tui.backend.paths.reach.classes import EndpointClasses
from ko_tui.backend.paths.reach.intent import is_blocked_by_policy, separate_vpcs
from ko_tui.backend.paths.reach.result import NameSwap, Reach, ReachState, cause_for
from ko_tui.backend.paths.trace.address_resolution import may_filter_arp
from ko_tui.backend.paths.trace.connection_check import BackendCheck, ConnectionCheck, for_any_source, went_to
from ko_tui.backend.paths.trace.model import TraceFailedError, TracePlan, TraceResult
from ko_tui.backend.paths.trace.next_hop import NoDestinationMacError, ProbeNotAllowedError, WrongGatewayError
from ko_tui.backend.paths.trace.plan import plan_between
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.backend.paths.trace.sender_port import NoSenderPortError
from ko_tui.errors import UsageError
from ko_tui.i18n import tr
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.packet import split_port
from ko_tui.ovn.simulate.vip_classes import BackendPool
from ko_tui.ovn.verdict import Verdict


class SourceTrace(NamedTuple):
    """The result of a source, and the ``check`` that recorded what its packets met.

    For a Service, ``alike`` is the mask of the sources for which the results of its backends hold. If only those
    decide the result, it ``is_by_backends``.
    """

    reach: Reach
    check: ConnectionCheck
    alike: int = -1
    is_by_backends: bool = False
    has_one_reason: bool = True  # all backends that fail do so in the same way


class DestinationTracer:
    """Traces a request from any source. ``endpoints`` are those of the cluster, by key.

    With ``classes``, a connection to a backend is not traced if an earlier one stands for it. ``working`` has such
    traces to equivalent Services, and gets the new ones. Without ``names_rules``, a result names the policy that stops
    the packets, but need not name its rule, and is never marked as intended.
    """

    def __init__(
        self,
        cluster: Cluster,
        request: TraceRequest,
        destination: Endpoint,
        endpoints: Mapping[str, Endpoint],
        *,
        cancel: Cancel | None = None,
        classes: EndpointClasses | None = None,
        working: Mapping[BackendPool, TracesByKind] | None = None,
        names_rules: bool = True,
        traces_reply: bool = True,
    ) -> None:
        self._cluster = cluster
        self._request = request
        self._destination = destination
        self._endpoints = endpoints
        self._classes = classes
        self._names_rules = names_rules
        self._new_check = partial(
            ConnectionCheck,
            cluster,
            endpoints,
            cancel,
            names_rules=names_rules,
            traces_reply=traces_reply,
            traces_arp=read_or(False, may_filter_arp, current_model(cluster)),
        )
        self._working = working or {}
        self._pools: dict[BackendPool, PoolTraces] = {}  # of OVN's load balancers
        self._proxy_pools: dict[BackendPool, PoolTraces] = {}
        # The destination MAC address, or why there is none, by switch and gateway.
        self._macs: dict[tuple[str, str], str | NoDestinationMacError] = {}
        # Why the MAC address could not be looked up, by node and switch. Another node may still find it.
        self._lookup_failures: dict[tuple[str, str], str] = {}

    def trace(self, source: Endpoint, group: Hashable = None) -> SourceTrace:
        """Return whether a source reaches the destination. Raises ClusterError kinds.

        Only sources of the same ``group`` share the traces to a backend.
        """
        check = self._new_check()
        with collecting_crashes() as crashes:
            traced = run_check(self._trace_source, source, check, group)
        if isinstance(traced, Crash) or crashes:
            return SourceTrace(Reach.undecided(source, CRASHED, crashes[0].title), check)
        return traced

    def _trace_source(self, source: Endpoint, check: ConnectionCheck, group: Hashable) -> SourceTrace:
        try:
            traced = self._trace_nic(source.nic_to(self._destination.ips), check, group)
        except NoSenderPortError as error:
            return SourceTrace(
                Reach.blocked(source, error.reason, tr("It has no logical port in OVN.")), check
            )
        except NotTraceableError as error:  # the pod is new, or is being deleted
            reach = Reach.undecided(source, error.reason, tr("Its port is not in the southbound database."))
            return SourceTrace(reach, check)
        except TraceFailedError as error:
            return SourceTrace(Reach.undecided(source, "", error.what), check)
        reach = replace(traced.reach, source=source)
        if reach.reached and check.partial:
            partly = Reach.blocked(source, check.partial.key, check.partial.title, _blocking_object(check))
            reach = replace(partly, tried=reach.tried)
        if self._names_rules and not reach.reached and traced.has_one_reason:
            reach = replace(reach, intended=self._intended_state(reach))
        return traced._replace(reach=reach)

    def _intended_state(self, reach: Reach) -> ReachState | None:
        if reach.reached is False and is_blocked_by_policy(reach):
            return ReachState.PARTLY_BLOCKED if reach.partly else ReachState.BLOCKED
        is_separate = reach.key in ("other_vpc", "not_balanced") and reach.source.vpc in self._separate_vpcs
        return (
            ReachState.NOT_APPLICABLE if is_separate or reach.key in ("nic_sends", "behind_nodes") else None
        )

    @cached_property
    def _separate_vpcs(self) -> set[str]:
        return separate_vpcs(self._cluster, self._destination, self._endpoints)

    def _trace_nic(self, source: Endpoint, check: ConnectionCheck, group: Hashable) -> SourceTrace:
        plan = self._plan_or_result(source)
        if isinstance(plan, Reach):
            return SourceTrace(plan, check)
        if plan.proxied is None and (pool := self._known_pool(source, group)):
            return self._trace_backends(source, plan, pool, check, group)._replace(is_by_backends=True)
        result = check.simulate(plan)
        if result.service_endpoints and not self._request.backend and not result.diagnosis.kernel_route:
            addresses = tuple(sorted(set(result.service_endpoints)))
            pool = self._proxy_pool(addresses) if result.plan.proxied else self._pool(addresses)
            return self._trace_backends(source, result, pool, check, group)
        return SourceTrace(self._direct_reach(source, result, check), check)

    def _plan_or_result(self, source: Endpoint) -> TracePlan | Reach:
        """Return the plan for a source's packet, or else why there is none."""
        if ended := check_pod_runs(self._destination):
            return Reach.blocked(source, ended.key, ended.title)
        location = (source.node, source.switch)
        if location in self._lookup_failures and (source.switch, source.gateway) not in self._macs:
            return Reach.undecided(source, "", self._lookup_failures[location])
        try:
            return self._plan(source)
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

    def _plan(self, source: Endpoint) -> TracePlan:
        key = (source.switch, source.gateway)
        mac = self._request.dst_mac or self._macs.get(key, "")
        if isinstance(mac, NoDestinationMacError):
            raise mac
        request = replace(self._request, source=source.key, dst_mac=mac)
        try:
            plan = plan_between(self._cluster, request, source, self._destination)
        except NoDestinationMacError as error:
            if not isinstance(error, WrongGatewayError):  # that names the source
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
        if is_open or problem.verdict is Verdict.UNKNOWN:
            return Reach.undecided(source, problem.key, problem.title, cause)
        return Reach.blocked(source, problem.key, problem.title, cause)

    def _known_pool(self, source: Endpoint, group: Hashable) -> PoolTraces | None:
        """Return the backends that OVN chooses among for a source, if an earlier trace shows that."""
        shared = (addresses for addresses, traces in self._working.items() if traces)
        for pool in map(self._pool, dict.fromkeys((*self._pools, *shared))):
            if any(pool.find(source, group, backend) for backend in pool.backends):
                return pool
        return None

    def _pool(self, addresses: BackendPool) -> PoolTraces:
        if addresses not in self._pools:
            working = self._working.get(addresses, {})
            self._pools[addresses] = PoolTraces(self._classes, self._backends(addresses), working)
        return self._pools[addresses]

    def _proxy_pool(self, addresses: BackendPool) -> PoolTraces:
        if addresses not in self._proxy_pools:
            self._proxy_pools[addresses] = PoolTraces(self._classes, self._backends(addresses), {})
        return self._proxy_pools[addresses]

    def _backends(self, addresses: BackendPool) -> list[PoolBackend]:
        stale = self._stale_backends(addresses)
        return [self._backend(address, address in stale) for address in addresses]

    def _backend(self, address: str, is_stale: bool) -> PoolBackend:
        pod = self._pod_at(address)
        number = self._number_of(pod)
        if pod is None or number is None or self._classes is None:
            return PoolBackend(address, pod, None, (address, is_stale))
        host, port = split_port(address)
        kind = port, pod.ips.index(host), is_stale, self._classes.conditions().get(pod.key)
        return PoolBackend(address, pod, number, kind)

    def _trace_backends(
        self,
        source: Endpoint,
        first: TraceResult | TracePlan,
        pool: PoolTraces,
        check: ConnectionCheck,
        group: Hashable,
    ) -> SourceTrace:
        """Return which backends of a Service a source reaches. ``first`` is its trace to the Service, or the plan."""
        results: dict[str, BackendCheck] = {}
        alike = -1
        for backend in pool.backends:
            shared = pool.find(source, group, backend)
            if shared is None:
                shared = pool.add(self._trace_backend(source, first, backend, check), group, backend)
            alike &= shared.sources
            results[backend.address] = _renamed(shared.trace, source, backend.pod, check)
        reasons = {result.problem.key for result in results.values() if result.problem is not None}
        reach = _service_reach(source, results, _blocking_object(check))
        return SourceTrace(reach, check, alike, has_one_reason=len(reasons) <= 1)

    def _trace_backend(
        self,
        source: Endpoint,
        first: TraceResult | TracePlan,
        backend: PoolBackend,
        of_source: ConnectionCheck,
    ) -> BackendTrace:
        check_cancelled()
        check = self._new_check()
        if isinstance(first, TraceResult) and went_to(first, backend.address):
            check.steps += of_source.steps
            check.verdicts += of_source.verdicts
            if first.diagnosis.verdict is Verdict.PARTLY:
                check.partial = first.diagnosis.deciding
        with collecting_crashes() as crashes:
            result = check.check_backend(first, backend.address)
        if crash := next(iter(crashes), None) or _crash_in(first):  # other sources share this result
            result = BackendCheck(crash, is_open=True)
        of_source.last_lost = check.last_lost or of_source.last_lost
        footprint = None
        if self._classes is not None and self._number_of(source) is not None:
            member = None if backend.number is None else backend.pod
            addresses = (
                self._destination.ips if member else (*self._destination.ips, host_of(backend.address))
            )
            footprint = self._classes.footprint(source, member, check, self._request, addresses)
        return BackendTrace(source, backend.pod, result, check.causes, check.partial, footprint)

    def _number_of(self, endpoint: Endpoint | None) -> int | None:
        return self._classes.numbers.get(endpoint.key) if self._classes and endpoint else None

    def _stale_backends(self, backends: Sequence[str]) -> Sequence[str]:
        service = self._destination
        if service.kind != "service":
            return ()
        # The diagnosis of each backend reports what could not be read.
        return read_or((), stale_endpoints, self._cluster, service.namespace, service.name, backends)

    def _pod_at(self, backend: str) -> Endpoint | None:
        """Return the pod with the address of a backend; None unless there is exactly one."""
        owners = self._owners.get(split_port(backend)[0], ())
        return owners[0] if len(owners) == 1 else None

    @cached_property
    def _owners(self) -> Mapping[str, Sequence[Endpoint]]:
        if self._classes is not None:
            return self._classes.owners
        return by_address(self._endpoints.values())


def _crash_in(first: TraceResult | TracePlan) -> Finding | None:
    return first.diagnosis.find({CRASHED}) if isinstance(first, TraceResult) else None


def _blocking_object(check: ConnectionCheck) -> ObjectRef | None:
    return check.cause.cause if check.cause is not None else None


def _renamed(
    traced: BackendTrace, source: Endpoint, pod: Endpoint | None, check: ConnectionCheck
) -> BackendCheck:
    """Return the result of a trace for another pair that it stands for, and add its findings to that pair's check."""
    check.partial = traced.partial or check.partial
    if traced.result.problem is None:
        return traced.result
    pairs = [(traced.source, source), *([(traced.pod, pod)] if traced.pod and pod else [])]
    if traced.causes and not check.causes:
        cause = traced.causes[0]
        culprit = cause.cause
        for old, new in pairs:
            culprit = culprit and cause_for(culprit, old, new)
        check.causes.append(replace(cause, cause=culprit))
    problem = replace(traced.result.problem, title=NameSwap(*pairs).apply(traced.result.problem.title))
    return replace(traced.result, problem=problem)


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
