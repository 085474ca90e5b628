"""The input of the rules: a packet, its two endpoints, and what the logical flows did with it."""

from functools import cached_property

from msgspec import Struct

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.model.checks import CheckResult
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.gateways.pods import GatewayPass
from ko_tui.backend.network.services.proxy import ProxiedService
from ko_tui.backend.paths.diagnosis.doubts import undefined_path
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.explain.model import ExplainedStage, ExplainedTrace
from ko_tui.ovn.explain.priorities import policy_purpose
from ko_tui.ovn.explain.trace.verdict import egress_port, main_outcome, next_hop
from ko_tui.ovn.output.trace_model import Outcome, Stage
from ko_tui.ovn.packet import Packet, Protocol
from ko_tui.ovn.reason import Reason

WORKLOAD_KINDS = ("pod", "vm", "attachment")
_LOAD_BALANCER_STAGES = ("ls_in_lb", "lr_in_dnat")


class Observations(Struct, frozen=True):
    """What was learned about a packet apart from its own flows: by the engine, or by tracing related packets."""

    notes: tuple[Finding, ...] = ()
    ecmp: Finding | None = None  # the verdict if it arrives by only some next hops
    gateway: GatewayPass | None = None
    unread: tuple[UnreadError, ...] = ()
    affinity: Finding | None = None  # on the endpoint that the sender's node has learned
    is_affinity_repeat: bool = False  # the first packet only selected an endpoint; this is its retransmission
    assumed_hop: str = ""  # a next hop that the router has not resolved, and that is assumed to reply


NO_OBSERVATIONS = Observations()


class TracedPacket(Struct, frozen=True, dict=True):
    """A packet and its path through the logical flows. The verdict of ``flows`` is that of the flows alone."""

    packet: Packet
    source: Endpoint
    destination: Endpoint
    flows: ExplainedTrace
    backend: str = ""  # the endpoint of a Service that was requested, as ADDRESS:PORT
    requested: str = ""  # the destination as the request has it: a name or an address
    observed: Observations = NO_OBSERVATIONS
    proxied: ProxiedService | None = None

    @cached_property
    def checked(self) -> dict[Model, CheckResult]:
        """The results of ``check_path``, which several rules need."""
        return {}

    @cached_property
    def outcome(self) -> Outcome | None:
        """The end of the branch that the verdict of the flows rests on."""
        return main_outcome(self.flows.trace)

    @cached_property
    def reason(self) -> Reason:
        """Why the flows ended as they did."""
        return self.outcome.reason if self.outcome is not None else Reason.NONE

    @cached_property
    def outputs(self) -> list[str]:
        """The ports that the packet is delivered to, each once."""
        return list(dict.fromkeys(self.flows.trace.outputs))

    @cached_property
    def last_packet(self) -> dict[str, str]:
        return self.flows.last_packet

    def last_address(self, side: str = "dst") -> str:
        """Return the ``dst`` or ``src`` address after all translations; "" if it is not known."""
        return self.last_packet.get(f"ip{self.packet.family}.{side}", "")

    @cached_property
    def last_stage(self) -> ExplainedStage | None:
        """The stage of the outcome."""
        stage = self.outcome.stage if self.outcome is not None else None
        return next((step for step in self.flows.stages if step.stage is stage), None)

    @property
    def egress_port(self) -> str:
        """The port whose egress pipeline the packet ended in; "" if it ended before one."""
        return egress_port(self.outcome, self.flows.stages) if self.outcome is not None else ""

    @cached_property
    def unresolved_hop(self) -> str:
        """The next hop whose MAC address a router has to request; "" if the packet did not end there."""
        if self.outcome is None or self.reason is not Reason.RESOLVE:
            return ""
        return next_hop(self.outcome, self.flows.stages)

    @cached_property
    def last_route(self) -> ExplainedStage | None:
        """The route or policy that set the next hop in the last router; None for a connected network, and for ECMP."""
        for step in reversed(self.flows.stages):
            if chosen_hop(step.stage):
                return step
            if step.stage.name == "lr_in_ip_routing" or has_several_hops(step.stage):
                break
        return None

    @property
    def last_hop(self) -> str:
        """The next hop of :attr:`last_route`, or ""."""
        return chosen_hop(self.last_route.stage) if self.last_route else ""

    @cached_property
    def datapaths(self) -> set[str]:
        """The switches and routers on the path."""
        return {stage.datapath for stage in self.flows.stages}

    @property
    def has_undefined_path(self) -> bool:
        """Whether it matches flows of equal priority with different results."""
        return undefined_path(self.observed.notes) is not None

    @property
    def stays_on_switch(self) -> bool:
        return self.datapaths == {self.source.switch}

    @cached_property
    def goes_to_nodes(self) -> bool:
        """Whether the packet is delivered, and only to ports of nodes."""
        return bool(self.outputs) and all(port.startswith("node-") for port in self.outputs)

    @cached_property
    def goes_to_physical_network(self) -> bool:
        """Whether the packet is delivered, and only to localnet ports."""
        return {end.port_type for end in self.flows.outcomes if end.port in self.outputs} == {"localnet"}

    @property
    def is_for_node_itself(self) -> bool:
        """Whether the packet is for a node's own address: the node is the next hop, or a policy routes it so."""
        stages = self.flows.stages
        values = (map(step.packet.get, step.stage.layout.next_hops) for step in stages)
        hops = [hop for ipv4, ipv6 in values if (hop := ipv4 or ipv6)]
        if hops and hops[-1] in (self.last_packet.get("ip4.dst"), self.last_packet.get("ip6.dst")):
            return True
        policies = (step.stage for step in stages if step.stage.name == "lr_in_policy")
        return any(policy_purpose(policy.priority or 0, policy.match) == "policy_node" for policy in policies)

    @property
    def is_to_node(self) -> bool:
        """Whether the destination is a node, or a pod on a node's network."""
        return self.destination.kind == "node" or self.destination.host_network

    @cached_property
    def is_reply(self) -> bool:
        return bool(self.packet.ct) and "rpl" in self.packet.ct[0]

    @cached_property
    def is_direct_request(self) -> bool:
        """Whether the packet is a request to anything but a Service."""
        return self.destination.kind != "service" and not self.is_reply

    @cached_property
    def is_service_request(self) -> bool:
        return self.destination.kind == "service" and not self.is_reply

    @property
    def is_new_connection(self) -> bool:
        return not self.packet.ct or "new" in self.packet.ct[0]

    @cached_property
    def needs_load_balancer(self) -> bool:
        """Whether the packet opens a connection to a Service that a load balancer of OVN has to translate."""
        if not self.is_service_request or self.source.kind == "node":
            return False
        return self.packet.protocol is not Protocol.ICMP and self.is_new_connection

    @cached_property
    def is_load_balanced(self) -> bool:
        return any(
            step.stage.priority for step in self.flows.stages if step.stage.name in _LOAD_BALANCER_STAGES
        )

    @cached_property
    def misses_load_balancer(self) -> bool:
        """Whether the packet needs a load balancer and passes none, although it got far enough to do so."""
        if not self.needs_load_balancer or self.is_load_balanced:
            return False
        ends_early = self.goes_to_physical_network or self.flows.effect is Effect.STOPS
        return not (ends_early and self.stays_on_switch)

    @property
    def stays_untranslated(self) -> bool:
        """Whether the packet misses its load balancer, and ovn-trace has not sent it to a given endpoint anyway."""
        is_forced = self.backend and self.last_address() != self.packet.ip_dst
        return self.misses_load_balancer and not is_forced

    @cached_property
    def is_ordinary_request(self) -> bool:
        """Whether the packet is a request whose path is that of real traffic: direct, or through its load balancer."""
        return self.is_direct_request or (self.needs_load_balancer and not self.misses_load_balancer)


def has_several_hops(stage: Stage) -> bool:
    return stage.name == "lr_in_policy" and any("select(" in action for action in stage.actions)


def skips_conntrack(stage: Stage) -> bool:
    """Return whether an allow-stateless ACL makes the packet skip conntrack and the load balancers in a stage."""
    return f"{stage.layout.acl_stateless} = 1;" in stage.actions


def chosen_hop(stage: Stage) -> str:
    """Return the next hop that a route or a router policy sets; "" for other flows."""
    if stage.name not in ("lr_in_ip_routing", "lr_in_policy"):
        return ""
    return next(
        (match[1] for action in stage.actions if (match := stage.layout.sets_next_hop.search(action))), ""
    )


def translates_destination(stage: Stage) -> bool:
    """Return whether a router gives the packet a new destination in a stage."""
    translating = ("ct_lb", "ct_dnat(", "ct_dnat_in_czone(")
    return stage.name == "lr_in_dnat" and any(action.startswith(translating) for action in stage.actions)
