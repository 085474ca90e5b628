"""The plan of a packet, and its leg through OVN."""

from collections.abc import Callable, Sequence
from functools import cached_property
from ipaddress import ip_address
from typing import Any

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.facts.ports import known_bindings
from ko_tui.backend.model.facts.services import load_balancer_backends
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.services.proxy import ProxiedService
from ko_tui.backend.paths.diagnosis.flow_notes import flow_notes
from ko_tui.backend.paths.diagnosis.model import Diagnosis
from ko_tui.backend.paths.diagnosis.places import visit_places
from ko_tui.backend.paths.diagnosis.traced_packet import NO_OBSERVATIONS, Observations, TracedPacket
from ko_tui.backend.paths.hops import Hop, last_described, obstacle
from ko_tui.backend.paths.trace.request import Engine, TraceRequest
from ko_tui.errors import ClusterError
from ko_tui.ovn.addresses import in_networks, split_addresses
from ko_tui.ovn.explain.model import ExplainedTrace
from ko_tui.ovn.explain.trace.explain import explain_trace
from ko_tui.ovn.explain.trace.verdict import main_outcome, packet_at
from ko_tui.ovn.output.outcomes import overall_verdict
from ko_tui.ovn.packet import BROADCAST, IP_PROTOCOLS, Packet, Protocol, split_port
from ko_tui.ovn.reason import Reason
from ko_tui.ovn.simulate.conntrack import Tracker
from ko_tui.ovn.simulate.flow_index import Step as SimulatedStep
from ko_tui.ovn.simulate.simulator import Simulation
from ko_tui.ovn.verdict import Verdict
from ko_tui.texts.i18n import N_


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
    def is_from_socket(self) -> bool:
        """Whether an ordinary socket sends this packet to a single host."""
        packet = self.packet
        is_unicast = packet.eth_dst != BROADCAST and not ip_address(packet.ip_dst).is_multicast
        return is_unicast and packet.protocol in IP_PROTOCOLS and self.request.is_ordinary

    @property
    def can_be_probed(self) -> bool:
        """Whether a probe can send this packet. It cannot use SCTP, or choose its endpoint or source port."""
        return self.is_from_socket and not (
            self.packet.protocol is Protocol.SCTP or self.request.backend or self.request.src_port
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


class RequestWarning(Fault, frozen=True):
    """The traced packet may not be the one that was meant."""

    key = "request"
    title: str


class Leg(Struct, frozen=True, dict=True):
    """One packet from the port where it enters OVN to the one where it leaves.

    ``flows`` is what the logical flows alone do with it. ``hops`` are these tables, and the places around them.
    """

    plan: TracePlan
    flows: ExplainedTrace
    observed: Observations
    model: Model
    hops: tuple[Hop, ...]
    notes: tuple[Finding, ...] = ()
    commands: tuple[CommandRun, ...] = ()
    duration_ms: float = 0.0
    engine: Engine = "ovn-trace"
    connections: Tracker | None = None  # conntrack after the packet, if that was simulated
    steps: tuple[Sequence[SimulatedStep], ...] = ()  # the tables visited, for each simulation
    simulation: Simulation | None = None  # of ``flows``; None if only ovn-trace gave them
    balanced: Sequence[str] = ()  # the endpoints of the Service, if the traced packet does not show them
    difference: Finding | None = None  # the note on a wrong row of a switch or router that changes its way

    @classmethod
    def of(
        cls,
        plan: TracePlan,
        flows: ExplainedTrace,
        model: Model,
        notes: Sequence[Finding] = (),
        **fields: Any,
    ) -> Leg:
        """Return the leg for the flows of a plan. ``notes`` are the engine's."""
        warnings = (Finding.of(RequestWarning(text)) for text in plan.warnings)
        observed = Observations((*warnings, *notes, *flow_notes(flows)))
        return cls(plan, _with_hairpin(plan, flows), observed, model, (), **fields).observing()

    def observing(self, **changes: Any) -> Leg:
        """Return the leg with other fields of ``observed``, and with the hops that follow from them."""
        observed = replace(self.observed, **changes)
        hops, notes = visit_places(self.plan.traced(self.flows, observed), self.model)
        return replace(self, observed=observed, hops=hops, notes=(*notes, *observed.notes))

    def noting(self, *, first: Sequence[Fault] = (), last: Sequence[Fault] = ()) -> Leg:
        """Return the leg with further notes before and after its own."""
        before = tuple(map(Finding.of, first))
        after = tuple(map(Finding.of, last))
        observed = replace(self.observed, notes=(*before, *self.observed.notes, *after))
        return replace(self, observed=observed, notes=(*before, *self.notes, *after))

    @cached_property
    def traced(self) -> TracedPacket:
        return self.plan.traced(self.flows, self.observed)

    @cached_property
    def end(self) -> Hop:
        """The hop that stops the packet or may, or else the one that states where it goes."""
        return obstacle(self.hops) or last_described(self.hops)

    @property
    def diagnosis(self) -> Diagnosis:
        return Diagnosis(self.end, self.notes, self.end.causes, self.end.next_steps)

    @property
    def service_endpoints(self) -> Sequence[str]:
        """The endpoints that the load balancer of a Service chooses among."""
        if self.plan.proxied:
            return self.plan.proxied.addresses
        return self.balanced or load_balancer_backends(self.flows.trace)

    @cached_property
    def physical_gateway(self) -> str:
        """The gateway of the sender's underlay, if the packet leaves OVN for it or through it; otherwise ""."""
        source = self.plan.source
        target = self.traced.last_address() or self.plan.packet.ip_dst
        last = self.traced.last_stage
        if not (self.traced.goes_to_physical_network and last and last.datapath == source.switch):
            return ""
        # With u2oInterconnection, the pod's own gateway is a router of OVN.
        subnet = read_or(None, self.model.object, Subnet, source.switch)
        gateways = split_addresses(subnet.spec.gateway if subnet else source.gateway)
        gateway = next((each for each in gateways if (":" in each) == (":" in target)), "")
        is_used = target == gateway or not in_networks(target, source.cidr)
        return gateway if source.gateway and is_used else ""

    def went_to(self, endpoint: str) -> bool:
        """Return whether the packet ends with ``ADDRESS:PORT`` as its destination."""
        port = self.traced.last_packet.get(f"{self.plan.packet.protocol}.dst")
        return split_port(endpoint) == (self.traced.last_address(), port)

    @property
    def has_migrating_end(self) -> bool:
        """Whether the port of the sender or a receiver is assigned to two nodes, of which one may drop its packets."""
        ports = map(
            known_bindings(self.model).ports.get, (self.plan.packet.inport, *self.flows.trace.outputs)
        )
        return any(port and len(port.hosts) > 1 for port in ports)


def _with_hairpin(plan: TracePlan, flows: ExplainedTrace) -> ExplainedTrace:
    """Correct flows that end where session affinity has selected the sender itself. A node delivers that packet."""
    outcome = main_outcome(flows.trace)
    fields = packet_at(outcome, flows.stages) if outcome and outcome.reason is Reason.AFFINITY else {}
    if outcome is None or fields.get(f"ip{plan.packet.family}.dst") not in plan.source.ips:
        return flows
    outcome.verdict = Verdict.DELIVERED
    outcome.reason = Reason.OUTPUT
    outcome.port = plan.packet.inport
    flows.trace.verdict = overall_verdict(flows.trace)
    return explain_trace(flows.trace, backend=plan.lb_dst, states=plan.packet.ct)


TraceLeg = Callable[..., Leg]
"""Traces a plan. It takes the keyword ``connections`` for a packet that meets those of an earlier one."""
