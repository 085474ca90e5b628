"""Trace one packet from many sources to one destination.

If a packet arrives, its reply is traced too. For a Service every backend is tried, since any of them can be chosen.
"""

from __future__ import annotations

from functools import cached_property, partial
from typing import NamedTuple

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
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
from ko_tui.backend.model.names.lookup import NotTraceableError
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.paths.diagnosis.endpoint_rules import check_pod_runs
from ko_tui.backend.paths.reach.intent import separate_vpcs
from ko_tui.backend.paths.reach.result import Reach, ReachState, service_reach
from ko_tui.backend.paths.reach.results import Example
from ko_tui.backend.paths.reach.roster import Roster
from ko_tui.backend.paths.trace.address_resolution import may_filter_arp
from ko_tui.backend.paths.trace.connection_check import ConnectionCheck, for_any_source
from ko_tui.backend.paths.trace.model import TraceFailedError, TracePlan, TraceResult
from ko_tui.backend.paths.trace.next_hop import NoDestinationMacError, WrongGatewayError
from ko_tui.backend.paths.trace.plan import plan_between
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.backend.paths.trace.sender_port import NoSenderPortError
from ko_tui.errors import UsageError
from ko_tui.i18n import tr
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.packet import Protocol
from ko_tui.ovn.verdict import Verdict


class TargetPort(NamedTuple):
    """A port of a destination; 0 for a ping."""

    destination: Endpoint
    protocol: Protocol
    port: int


class DestinationTracer:
    """Traces a request from any source of a roster.

    Without ``names_rules``, a result names the policy that stops the packets, but need not name its rule, and is never
    marked as intended.
    """

    def __init__(
        self,
        cluster: Cluster,
        request: TraceRequest,
        destination: Endpoint,
        roster: Roster,
        *,
        cancel: Cancel | None = None,
        names_rules: bool = True,
    ) -> None:
        self.cluster = cluster
        self.request = request
        self.target = TargetPort(destination, request.protocol, request.dst_port)
        self._destination = destination
        self._roster = roster
        self._names_rules = names_rules
        self._new_check = partial(ConnectionCheck, cluster, roster.endpoints, cancel, names_rules=names_rules)
        # The destination MAC address, or why there is none, by switch and gateway.
        self._macs: dict[tuple[str, str], str | NoDestinationMacError] = {}
        # Why the MAC address could not be looked up, by node and switch. Another node may still find it.
        self._lookup_failures: dict[tuple[str, str], str] = {}

    @cached_property
    def traces_arp(self) -> bool:
        return read_or(True, may_filter_arp, current_model(self.cluster))

    def trace(self, source: Endpoint, backend: str = "") -> tuple[Example, ConnectionCheck]:
        """Return whether a source reaches the destination or one backend, and what it met. Raises ClusterError."""
        check_cancelled()
        check = self._new_check(traces_arp=self.traces_arp)
        with collecting_crashes() as crashes:
            example = run_check(self._trace_source, source.nic_to(self._destination.ips), backend, check)
        if isinstance(example, Crash) or crashes:
            return Example(Reach.undecided(source, CRASHED, crashes[0].title), self._destination), check
        return replace(example, reach=replace(example.reach, source=source)), check

    def _trace_source(self, source: Endpoint, backend: str, check: ConnectionCheck) -> Example:
        try:
            return self._trace_nic(source, backend, check)
        except NoSenderPortError as error:
            reach = Reach.blocked(source, error.reason, tr("It has no logical port in OVN."))
        except NotTraceableError as error:  # the pod is new, or is being deleted
            reach = Reach.undecided(source, error.reason, tr("Its port is not in the southbound database."))
        except TraceFailedError as error:
            reach = Reach.undecided(source, "", error.what)
        return Example(reach, self._destination)

    def _completed(self, reach: Reach, check: ConnectionCheck) -> Reach:
        """Return a result with what lets only some connections work, and with the state that is intended."""
        if reach.reached and check.partial:
            reach = Reach.blocked(
                reach.source, check.partial.key, check.partial.title, _blocking_object(check)
            )
        if self._names_rules and not reach.reached:
            reach = replace(reach, intended=self._intended_state(reach))
        return reach

    def _intended_state(self, reach: Reach) -> ReachState | None:
        if reach.reached is False and reach.is_by_policy:
            return ReachState.PARTLY_BLOCKED if reach.partly else ReachState.BLOCKED
        is_separate = reach.key in ("other_vpc", "not_balanced") and reach.source.vpc in self._separate_vpcs
        return ReachState.NOT_APPLICABLE if is_separate or reach.key == "nic_sends" else None

    @cached_property
    def _separate_vpcs(self) -> set[str]:
        return separate_vpcs(self.cluster, self._destination, self._roster.endpoints)

    def _trace_nic(self, source: Endpoint, backend: str, check: ConnectionCheck) -> Example:
        plan = self._plan_or_result(source)
        if isinstance(plan, Reach):
            return Example(self._completed(plan, check), self._destination)
        first = check.simulate(replace(plan, lb_dst=backend or plan.lb_dst))
        if not first.service_endpoints or self.request.backend or first.diagnosis.kernel_route:
            return Example(
                self._completed(self._direct_reach(source, first, check), check), self._destination
            )
        if backend:
            reach = self._backend_reach(source, first, backend, check)
            return Example(reach, self._destination, self._roster.receiver(backend))
        results = {
            each: self._backend_reach(source, first, each, check)
            for each in sorted({*first.service_endpoints})
        }
        return Example(service_reach(source, results, len(results)), self._destination)

    def _plan_or_result(self, source: Endpoint) -> TracePlan | Reach:
        """Return the plan for a source's packet, or else why there is none."""
        if ended := check_pod_runs(self._destination):
            return Reach.blocked(source, ended.key, ended.title)
        location = (source.node, source.switch)
        if location in self._lookup_failures and (source.switch, source.gateway) not in self._macs:
            return Reach.undecided(source, "", self._lookup_failures[location])
        try:
            return self._plan(source)
        except (ComponentNotFoundError, PodUnreachableError, ExecTimeoutError) as error:
            self._lookup_failures[location] = error.what
            return Reach.undecided(source, "", error.what)
        except (NoDestinationMacError, NotTraceableError, UsageError) as error:
            result = Reach.undecided if error.may_arrive else Reach.blocked
            return result(source, error.reason, error.what)

    def _plan(self, source: Endpoint) -> TracePlan:
        key = (source.switch, source.gateway)
        mac = self.request.dst_mac or self._macs.get(key, "")
        if isinstance(mac, NoDestinationMacError):
            raise mac
        request = replace(self.request, source=source.key, dst_mac=mac)
        try:
            plan = plan_between(self.cluster, request, source, self._destination)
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

    def _backend_reach(
        self, source: Endpoint, first: TraceResult, backend: str, check: ConnectionCheck
    ) -> Reach:
        check_cancelled()
        earlier_causes = len(check.causes)
        result = check.check_backend(first, backend)
        if result.problem is None:
            return self._completed(Reach(source, True), check)
        cause = next((finding.cause for finding in check.causes[earlier_causes:]), None)
        make = Reach.undecided if result.is_open else Reach.blocked
        return self._completed(make(source, result.problem.key, result.problem.title, cause), check)


def _blocking_object(check: ConnectionCheck) -> ObjectRef | None:
    return check.cause.cause if check.cause is not None else None
