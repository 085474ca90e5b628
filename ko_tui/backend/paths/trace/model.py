"""The plan and the result of a trace."""

from __future__ import annotations

from collections.abc import Sequence
from functools import cached_property
from ipaddress import ip_address
from typing import Any

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.recorded import PointCounts, RecordedPackets
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.facts.ports import known_bindings
from ko_tui.backend.model.facts.services import load_balancer_backends
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.outcome import LOST_REPLY, Outcome
from ko_tui.backend.model.packet_findings import verdict_finding, warning_note
from ko_tui.backend.network.services.proxy import ProxiedService
from ko_tui.backend.paths.diagnosis.details import with_cluster_options
from ko_tui.backend.paths.diagnosis.model import (
    ENDPOINT_NOTES,
    SERVICE_SUMMARY,
    Diagnosis,
    NextStep,
    flow_notes,
)
from ko_tui.backend.paths.diagnosis.rules import diagnose, logical_flows
from ko_tui.backend.paths.diagnosis.traced_packet import NO_OBSERVATIONS, Observations, TracedPacket
from ko_tui.backend.paths.trace.ofproto_model import DatapathTrace
from ko_tui.backend.paths.trace.real_packets import Attempt
from ko_tui.backend.paths.trace.request import Engine, TraceRequest
from ko_tui.errors import ClusterError
from ko_tui.i18n import N_, join, tr
from ko_tui.ovn.explain.model import ExplainedTrace, PathStep
from ko_tui.ovn.output.trace_model import Trace
from ko_tui.ovn.packet import BROADCAST, Packet, Protocol, split_port
from ko_tui.ovn.simulate.conntrack import Tracker
from ko_tui.ovn.simulate.flow_index import Step as SimulatedStep
from ko_tui.ovn.simulate.simulator import Simulation
from ko_tui.ovn.verdict import Verdict


class TraceFailedError(ClusterError):
    """Neither ovn-trace nor the simulator gave a trace."""

    title = N_("ovn-trace returned no trace")


class InvalidAddressError(TraceFailedError):
    """An annotation or a row has no valid address for the packet. The real packet may still arrive."""

    title = N_("Invalid address")


class FieldReason(Struct, frozen=True):
    """Why a field of the packet has its value. ``field`` is an English label, such as ``dst MAC``."""

    field: str
    value: str
    why: str


class TracePlan(Struct, frozen=True):
    """A request resolved against the cluster: the packet to trace, and why its fields have their values."""

    request: TraceRequest
    packet: Packet
    source: Endpoint
    destination: Endpoint
    reasons: tuple[FieldReason, ...] = ()
    warnings: tuple[str, ...] = ()
    commands: tuple[CommandRun, ...] = ()  # that ran to resolve it
    lb_dst: str = ""  # the requested endpoint of a Service, as for --lb-dst
    # With --lb-dst, ovn-trace rewrites the packet before the load balancer. The simulator can show the real path.
    through_balancer: bool = False
    next_hop_replies: bool = False  # assume a MAC binding where there is none; only the simulator can
    ignores_bindings: bool = False  # for a port that is bound only while kube-ovn-cni tries to set it up
    proxied: ProxiedService | None = (
        None  # if a proxy translates the Service; ``destination`` may be its endpoint
    )
    sender: Endpoint | None = None  # the client, if the plan starts elsewhere
    dialled: str = ""  # ADDRESS[:PORT] that the client connects to
    receiver: str = ""  # the pod that was named, if that address may lead to another
    gateway_addresses: tuple[tuple[str, str], ...] = ()  # each port of its NAT gateway, with the EIP

    @property
    def client(self) -> Endpoint:
        """The source, also if the plan starts at the node whose proxy has translated its packet."""
        return self.sender or (self.proxied.client if self.proxied else self.source)

    @property
    def service(self) -> Endpoint:
        """The destination before a proxy has translated it."""
        return self.proxied.service if self.proxied else self.destination

    @property
    def can_be_probed(self) -> bool:
        """Whether an ordinary TCP, UDP or ICMP socket sends this packet to a single host."""
        request = self.request
        packet = self.packet
        if packet.protocol not in (Protocol.TCP, Protocol.UDP, Protocol.ICMP) or packet.eth_dst == BROADCAST:
            return False
        return request.is_ordinary and not (
            request.backend or request.src_port or ip_address(packet.ip_dst).is_multicast
        )

    @property
    def ovn_trace(self) -> tuple[str, ...]:
        """The command line of ovn-trace(8) for the packet."""
        options = [f"--ct={state}" for state in self.packet.ct]
        if self.lb_dst:
            options.append(f"--lb-dst={self.lb_dst}")
        if self.request.select_id:
            options.append(f"--select-id={self.request.select_id}")
        return ("ovn-trace", *options, *filter(None, [self.packet.datapath]), self.packet.microflow())

    @property
    def ovn_trace_on_any_member(self) -> tuple[str, ...]:
        """The same for a pod whose server need not be the leader."""
        tool, *args = self.ovn_trace
        return (tool, "--no-leader-only", *args)

    def traced(self, flows: ExplainedTrace, observed: Observations = NO_OBSERVATIONS) -> TracedPacket:
        """Return the packet with its flows, as the rules take it."""
        return TracedPacket(
            self.packet,
            self.source,
            self.destination,
            flows,
            self.lb_dst,
            self.request.destination,
            observed,
            self.proxied,
        )


class ServiceEndpoint(Struct, frozen=True):
    """An endpoint that a load balancer can pick. ``responds`` is None if it was not traced."""

    address: str  # with its port
    pod: str = ""  # namespace/name, if known
    responds: bool | None = None
    is_sender: bool = False


class TraceResult(Struct, frozen=True, dict=True):
    """A finished trace. Its answer is ``outcome`` and ``headline``; ``explained`` and ``whole`` are for renderers.

    ``flows`` is what the logical flows alone do with the packet. ``packet_diagnosis`` is what the rules make of that,
    of ``observed`` and of ``model``.
    """

    plan: TracePlan
    flows: ExplainedTrace
    observed: Observations
    model: Model
    packet_diagnosis: Diagnosis
    commands: tuple[CommandRun, ...] = ()
    duration_ms: float = 0.0
    engine: Engine = "ovn-trace"
    datapath: DatapathTrace | None = None  # the same packet in the OpenFlow of the nodes, if that was traced
    return_path: ReturnPath | None = None  # the reply, if that was traced
    connections: Tracker | None = None  # conntrack after the packet, if that was simulated
    steps: tuple[Sequence[SimulatedStep], ...] = ()  # the tables visited, for each simulation
    simulation: Simulation | None = None  # of ``flows``; None if only ovn-trace gave them
    balanced: Sequence[str] = ()  # the endpoints of the Service, if the traced packet does not show them
    continued: Continuation | None = None
    choices: tuple[ServiceEndpoint, ...] = ()  # of a Service with several endpoints
    is_end_to_end: bool = False  # the connection was tried or read from socket to socket, and works
    reply_leg: TraceResult | None = (
        None  # a reply with the addresses that the kernels give it, if OVN loses it
    )
    tunnels: frozenset[tuple[str, str]] = frozenset()  # the pairs of nodes, on the paths to all endpoints
    attempt: Attempt | None = None
    counts: Sequence[PointCounts] = ()  # of real packets, in the order of the request
    packets: RecordedPackets = RecordedPackets()  # for a snapshot
    recorded_at: str = ""  # if it is replayed from a snapshot

    @classmethod
    def diagnosed(
        cls,
        plan: TracePlan,
        flows: ExplainedTrace,
        model: Model,
        notes: Sequence[Finding] = (),
        **fields: Any,
    ) -> TraceResult:
        """Return the result for the flows of a plan, with the verdict of the rules. ``notes`` are the engine's."""
        warnings = (warning_note("request", text) for text in plan.warnings)
        observed = Observations((*warnings, *notes, *flow_notes(flows)))
        return cls(plan, flows, observed, model, diagnose(plan.traced(flows, observed), model), **fields)

    @classmethod
    def untraced(cls, cluster: Cluster, plan: TracePlan, why: str) -> TraceResult:
        """Return a result with an unknown verdict, for a plan that could not be traced."""
        flows = ExplainedTrace(Trace(""), Verdict.UNKNOWN, why)
        model = current_model(cluster)
        return cls(
            plan, flows, NO_OBSERVATIONS, model, Diagnosis((logical_flows(plan.traced(flows), model),))
        )

    def with_observations(self, **changes: Any) -> TraceResult:
        """Return the result with other fields of ``observed``, and with the verdict of the rules on them."""
        observed = replace(self.observed, **changes)
        diagnosis = diagnose(self.plan.traced(self.flows, observed), self.model)
        return replace(self, observed=observed, packet_diagnosis=diagnosis)

    def with_notes(self, *, first: Sequence[Finding] = (), last: Sequence[Finding] = ()) -> TraceResult:
        """Return the result with further notes before and after its own. Use it before the detailed diagnosis."""
        return self.with_observations(notes=(*first, *self.observed.notes, *last)) if first or last else self

    def with_verdict(self, finding: Finding) -> TraceResult:
        """Return the result with a finding that decides about the whole path."""
        if self.continued is not None:
            return replace(
                self, continued=Continuation(finding.title, self.continued.result.with_verdict(finding))
            )
        return replace(self, packet_diagnosis=self.packet_diagnosis.preceded_by(finding))

    def decided_by(self, finding: Finding) -> TraceResult:
        """Return the result with the verdict of real packets in place of its own, and with their advice."""
        is_delivered = finding.verdict is Verdict.DELIVERED
        facts = {**finding.facts, "is_before_ovn": self.diagnosis.of_packet.facts.get("is_before_ovn", False)}
        notes = self.packet_diagnosis.without_notes(ENDPOINT_NOTES).notes
        advice = with_cluster_options(NextStep(finding.key, finding.next_step), self.model)
        diagnosis = Diagnosis(
            (replace(finding, facts=facts), *notes), next_steps=(advice,) if advice.text else ()
        )
        agrees = is_delivered and self.works
        choices = tuple(choice if agrees else replace(choice, responds=None) for choice in self.choices)
        return replace(
            self,
            packet_diagnosis=diagnosis,
            continued=self.continued
            and Continuation(finding.title, self.continued.result.decided_by(finding)),
            return_path=None,
            choices=choices,
            flows=replace(
                self.flows,
                endpoints=self.flows.endpoints if agrees else {},
                steps_before=_tested_steps(self.flows.steps_before, finding.verdict),
                steps_after=_tested_steps(self.flows.steps_after, finding.verdict),
            ),
            is_end_to_end=is_delivered,
        )

    def with_later_notes(self, *notes: Finding) -> TraceResult:
        """Return the result with further notes, and with the same verdict."""
        return replace(self, packet_diagnosis=self.packet_diagnosis.followed_by(*notes))

    def with_closest_miss(self, sentence: str) -> TraceResult:
        """Return the result with a sentence on the flows that came closest to passing the packet."""
        return replace(self, flows=replace(self.flows, why=sentence))

    @property
    def traced(self) -> TracedPacket:
        return self.plan.traced(self.flows, self.observed)

    @cached_property
    def diagnosis(self) -> Diagnosis:
        """The diagnosis of the packet, with the next steps for its reply."""
        reply = self.return_path
        if reply is None or self.is_end_to_end:
            return self.packet_diagnosis
        if self.packet_diagnosis.network_difference and not reply.why:
            return self.packet_diagnosis
        steps = reply.result.diagnosis.next_steps if reply.why else reply.next_steps
        return replace(self.packet_diagnosis, next_steps=steps or self.packet_diagnosis.next_steps)

    @cached_property
    def explained(self) -> ExplainedTrace:
        """The flows with the verdict and the texts of ``diagnosis``."""
        return self.diagnosis.applied_to(self.flows)

    @property
    def service_endpoints(self) -> Sequence[str]:
        """The endpoints that the load balancer of a Service chooses among."""
        if self.plan.proxied:
            return self.plan.proxied.addresses
        return self.balanced or load_balancer_backends(self.flows.trace)

    def shown_endpoint(self, choices: Sequence[ServiceEndpoint]) -> ServiceEndpoint | None:
        """Return the one of the ``choices`` that the traced packet goes to; None if it is lost before."""
        address = split_port(self.plan.lb_dst)[0] or self.traced.last_address()
        return next((choice for choice in choices if split_port(choice.address)[0] == address), None)

    @property
    def has_migrating_end(self) -> bool:
        """Whether the port of the sender or a receiver is assigned to two nodes, of which one may drop its packets."""
        ports = map(
            known_bindings(self.model).ports.get, (self.plan.packet.inport, *self.flows.trace.outputs)
        )
        return any(port and len(port.hosts) > 1 for port in ports)

    @property
    def parts(self) -> tuple[TraceResult, ...]:
        """The trace, and its continuation."""
        return (self, self.continued.result) if self.continued is not None else (self,)

    @property
    def works(self) -> bool | None:
        """Whether the packet arrives, and its reply if that was traced; None if that is unknown."""
        whole = self.whole
        if whole.verdict is Verdict.LEFT and self.diagnosis.may_have_difference:
            return None  # it lacks a translation or a route, which something outside of OVN may make up for
        if whole.verdict in (Verdict.DELIVERED, Verdict.LEFT, Verdict.REPLIED):
            reply = self.return_path
            return None if reply and reply.doubt else not (reply and reply.why)
        if whole.verdict is Verdict.CONTROLLER:
            # The next hop may reply, unless a route that is meant for other destinations chose it.
            is_misrouted = whole.cause_object is not None and self.plan.destination.kind != "address"
            return False if is_misrouted else None
        return None if whole.verdict is Verdict.UNKNOWN else False

    @property
    def lost_reply(self) -> Finding | None:
        """Why the flows lose the reply, if the request may arrive."""
        return self.return_path.loss if self.return_path and self.whole.arrives else None

    @property
    def failed_reply(self) -> TraceResult | None:
        """The trace of a reply that OVN loses."""
        reply = self.return_path.result if self.return_path and self.lost_reply else self.reply_leg
        return reply if reply and reply.traced.is_reply and self.works is False else None

    @property
    def outcome(self) -> Outcome:
        """What happens to the connection."""
        last = (self.return_path.result if self.return_path and self.lost_reply else self).parts[-1]
        return Outcome.of(
            self.works, is_end_to_end=self.is_end_to_end, is_by_policy=last.diagnosis.is_by_policy
        )

    @property
    def headline(self) -> str:
        """The outcome, and its reason."""
        outcome = self.outcome
        whole = self.whole
        if loss := self.lost_reply:
            return outcome.headline(loss.title)
        if outcome is Outcome.BLOCKED and whole.cause_object and not self.diagnosis.find({SERVICE_SUMMARY}):
            return tr("Blocked by {kind} {name}.", kind=whole.cause_object.kind, name=whole.cause_object.path)
        if outcome is Outcome.ALLOWED and self.return_path:
            return outcome.headline(join(" ", (whole.headline, tr("Return path OK."))))
        return outcome.headline(whole.headline)

    @property
    def whole(self) -> ExplainedTrace:
        """The explanation of the whole path: the trace, followed by its continuation."""
        first = self.explained
        if self.continued is None:
            return first
        second = self.continued.result.explained
        # The second part begins on the gateway node of the first.
        first_nodes = (
            first.nodes if first.nodes[-1:] == second.nodes[:1] else (*first.nodes, *second.nodes[:1])
        )
        # Both parts have the port where the packet goes on.
        return replace(
            second,
            headline=self.continued.headline,
            why="",
            stages=[*first.stages, *second.stages],
            hops=[*first.hops, *second.hops[1:]],
            notes=[*first.notes, *second.notes],
            nodes=(*first_nodes, *second.nodes[1:]),
            version=first.version,
        )


def _tested_steps(steps: Sequence[PathStep], verdict: Verdict | None) -> list[PathStep]:
    """Return the steps that still hold once real packets have given a verdict."""
    if verdict is Verdict.UNKNOWN:
        return list(steps)
    kept = (step for step in steps if step.kind != "untested")
    return [replace(step, kind="doubt") if step.kind == "drop" else step for step in kept]


class Continuation(Struct, frozen=True):
    """The trace of the same packet after a NAT gateway has sent it back into its VPC.

    ``headline`` describes the whole path.
    """

    headline: str
    result: TraceResult


class ReturnPath(Struct, frozen=True):
    """The trace of a packet's reply. ``why`` it is lost is the end of a sentence, and "" if it arrives.

    ``next_steps`` replace those of the request, unless they are empty.
    """

    result: TraceResult
    why: str
    next_steps: tuple[NextStep, ...] = ()

    @property
    def loss(self) -> Finding | None:
        """The verdict on the connection if the reply is lost."""
        if not self.why:
            return None
        loss = verdict_finding(LOST_REPLY, Verdict.DROPPED, tr("Reply lost: {reason}", reason=self.why))
        return replace(loss, cause=self.result.diagnosis.cause_object)

    @property
    def doubt(self) -> Finding | None:
        """The verdict on the connection if the flows deliver the reply, but whether it arrives is unknown."""
        for part in self.result.parts:
            continues = part.continued is not None and part.diagnosis.is_by_flows
            if not (self.why or continues) and part.diagnosis.verdict is Verdict.UNKNOWN:
                finding = part.diagnosis.deciding
                return replace(
                    finding,
                    title=tr("The reply may be lost. {why}", why=finding.title),
                )
        return None
