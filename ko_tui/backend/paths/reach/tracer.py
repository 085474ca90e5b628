"""Trace one packet from many sources to one destination.

If a packet arrives, its reply is traced too. For a Service every backend is tried, since any of them can be chosen.
"""

from functools import cached_property, partial
from typing import NamedTuple

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.pods import ComponentNotFoundError
from ko_tui.backend.access.progress import check_cancelled
from ko_tui.backend.access.source import Cancel, ExecTimeoutError, PodUnreachableError
from ko_tui.backend.model.crashes import (
    Crash,
    collecting_crashes,
    run_check,
)
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.names.lookup import NotTraceableError
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.paths.connection.data import Path
from ko_tui.backend.paths.connection.logical_walk import walk_neighbours, walk_request, walk_to_endpoint
from ko_tui.backend.paths.connection.reentry import walk_reentry
from ko_tui.backend.paths.connection.reply import walk_reply
from ko_tui.backend.paths.connection.summary import (
    ConnectionSummary,
    summarize_endpoints,
    summarize_error,
    summarize_path,
)
from ko_tui.backend.paths.diagnosis.endpoint_rules import OtherVpc
from ko_tui.backend.paths.diagnosis.kernel_rules import NicSends
from ko_tui.backend.paths.diagnosis.service_rules import NotBalanced
from ko_tui.backend.paths.reach.intent import separate_vpcs
from ko_tui.backend.paths.reach.results import Example
from ko_tui.backend.paths.reach.roster import Roster
from ko_tui.backend.paths.trace.address_resolution import may_filter_arp
from ko_tui.backend.paths.trace.model import TraceFailedError, TracePlan
from ko_tui.backend.paths.trace.next_hop import NoDestinationMacError, WrongGatewayError
from ko_tui.backend.paths.trace.plan import plan_between
from ko_tui.backend.paths.trace.quick import QuickTracer
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.backend.paths.trace.sender_port import NoSenderPortError
from ko_tui.errors import UsageError
from ko_tui.ovn.packet import Protocol
from ko_tui.texts.i18n import tr


class TargetPort(NamedTuple):
    """A port of a destination; 0 for a ping."""

    destination: Endpoint
    protocol: Protocol
    port: int


class DestinationTracer:
    """Traces a request from any source of a roster.

    Without ``names_rules``, a result names the policy that stops the packets, but need not name its rule, and is never
    marked as separate.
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
        self._roster = roster
        self._names_rules = names_rules
        self._new_check = partial(QuickTracer, cluster, cancel, names_rules=names_rules)
        # The destination MAC address, or the result without one, by switch and gateway. A stored error would keep
        # the frames of all callers alive, with diagrams whose memory the garbage collector does not count.
        self._macs: dict[tuple[str, str], str | ConnectionSummary] = {}
        # Why the MAC address could not be looked up, by node and switch. Another node may still find it.
        self._lookup_failures: dict[tuple[str, str], ConnectionSummary] = {}

    @cached_property
    def traces_arp(self) -> bool:
        return read_or(True, may_filter_arp, current_model(self.cluster))

    def trace(self, source: Endpoint, backend: str = "") -> tuple[Example, QuickTracer]:
        """Return whether a source reaches the destination or one backend, and what it met. Raises ClusterError."""
        check_cancelled()
        check = self._new_check()
        with collecting_crashes() as crashes:
            example = run_check(self._trace_source, source, backend, check)
        if isinstance(example, Crash) or crashes:
            example = self._example(
                source, ConnectionSummary(Outcome.NOT_CHECKED, crashes[0].fault, crashes[0].title)
            )
        return example, check

    def _trace_source(self, source: Endpoint, backend: str, check: QuickTracer) -> Example:
        try:
            return self._trace_nic(source, backend, check)
        except NoSenderPortError as error:
            summary = replace(summarize_error(error), why=tr("It has no logical port in OVN."))
        except (NotTraceableError, TraceFailedError) as error:
            summary = summarize_error(error)
        return self._example(source, summary)

    def _example(self, source: Endpoint, summary: ConnectionSummary, backend: str = "") -> Example:
        if self._names_rules and self._is_separate(source, summary):
            summary = replace(summary, is_separate=True)
        return Example(summary, source, self._roster.receiver(backend) if backend else None)

    def _is_separate(self, source: Endpoint, summary: ConnectionSummary) -> bool:
        if isinstance(summary.fault, OtherVpc | NotBalanced):
            return source.nic_to(self.target.destination.ips).vpc in self._separate_vpcs
        return isinstance(summary.fault, NicSends) and summary.outcome is not Outcome.BLOCKED

    @cached_property
    def _separate_vpcs(self) -> set[str]:
        return separate_vpcs(self.cluster, self.target.destination, self._roster.endpoints)

    def _trace_nic(self, source: Endpoint, backend: str, check: QuickTracer) -> Example:
        plan = self._plan_or_result(source.nic_to(self.target.destination.ips))
        if isinstance(plan, ConnectionSummary):
            return self._example(source, plan)
        first = walk_request(replace(plan, lb_dst=backend or plan.lb_dst), check.trace)
        leg = first.legs[0]
        if not leg.service_endpoints or self.request.backend or leg.diagnosis.kernel_route:
            return self._example(source, self._with_reply(first, check))
        results = {}
        backends = [backend] if backend else sorted({*leg.service_endpoints})
        for each in backends:
            check_cancelled()
            path = first if leg.went_to(each) else walk_to_endpoint(plan, each, check.trace, first)
            results[each] = self._with_reply(path, check)
        if backend:
            return self._example(source, results[backend], backend)
        return self._example(source, summarize_endpoints(results, len(results)))

    def _plan_or_result(self, source: Endpoint) -> TracePlan | ConnectionSummary:
        """Return the plan for a source's packet, or else why there is none."""
        location = (source.node, source.switch)
        if location in self._lookup_failures and (source.switch, source.gateway) not in self._macs:
            return self._lookup_failures[location]
        try:
            return self._plan(source)
        except (ComponentNotFoundError, PodUnreachableError, ExecTimeoutError) as error:
            self._lookup_failures[location] = summarize_error(error)
            return self._lookup_failures[location]
        except (NoDestinationMacError, NotTraceableError, UsageError) as error:
            result = summarize_error(error)
            names_source = isinstance(error, WrongGatewayError)
            if isinstance(error, NoDestinationMacError) and not names_source:
                self._macs[source.switch, source.gateway] = result
            return result

    def _plan(self, source: Endpoint) -> TracePlan | ConnectionSummary:
        key = (source.switch, source.gateway)
        mac = self.request.dst_mac or self._macs.get(key, "")
        if isinstance(mac, ConnectionSummary):
            return mac
        request = replace(self.request, source=source.key, dst_mac=mac)
        plan = plan_between(self.cluster, request, source, self.target.destination)
        if plan.proxied is None:  # otherwise each source may get another endpoint
            self._macs[key] = plan.packet.eth_dst
        return plan

    def _with_reply(self, path: Path, check: QuickTracer) -> ConnectionSummary:
        """Return the summary for the path of a request, with its reply unless that passes a gateway pod."""
        if path.legs[0].observed.gateway is None:
            path = walk_reply(path, check.trace, self._roster.endpoints)
            path = walk_neighbours(path) if self.traces_arp else path
        return summarize_path(walk_reentry(path))
