"""Rules about a packet that OVN delivers to the NAT gateway or egress gateway of a VPC."""

from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import pod_endpoints
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.model.facts.ports import known_bindings
from ko_tui.backend.model.facts.stack import NO_FORWARDING
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding, NotRead
from ko_tui.backend.model.model import Model
from ko_tui.backend.network.gateways.pods import (
    NAT_GATEWAY,
    GatewayPass,
    find_dnat_object,
    find_source_object,
    unsaved_gateway,
)
from ko_tui.backend.paths.diagnosis.subject_rules import end_finding
from ko_tui.backend.paths.diagnosis.traced_packet import TracedPacket
from ko_tui.backend.paths.faults import Composed, Loss, PossibleLoss
from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.output.nat_rules import NatRule
from ko_tui.ovn.packet import host_of
from ko_tui.texts.i18n import N_, join, plural, tr
lazy from ko_tui.backend.network.gateways.nat import nat_subjects

VPC_INTERFACE = "eth0"  # of a VpcNatGateway's pod; the external network is attached as a second one


class NoDnatRule(Loss, frozen=True):
    key = "gateway_no_dnat"
    title = N_("Dropped by NAT gateway {gateway}: it has no DNAT rule for {target} and this port.")
    advice = N_("Add an IptablesFIPRule or IptablesDnatRule.")
    gateway: str
    target: str


class NoSnatRule(Loss, frozen=True):
    key = "gateway_no_snat"
    title = N_("Lost behind NAT gateway {gateway}: it has no SNAT rule for {source}, so no reply arrives.")
    advice = N_("Add an IptablesSnatRule for {source}.")
    source: str
    gateway: str


class LacksEip(Loss, frozen=True):
    key = "gateway_no_address"
    title = N_(
        "Lost behind NAT gateway {gateway}: it translates to {address} but lacks that address, so no reply arrives."
    )
    advice = N_("Check that its IptablesEIP is ready, and look for {gateway} in the kube-ovn-controller log.")
    gateway: str
    address: str


class NoHairpinSnat(Loss, frozen=True):
    key = "gateway_no_hairpin"
    title = N_(
        "NAT gateway {gateway} translates {target} to {address} but keeps the source address, so the reply bypasses "
        "the gateway and the connection fails."
    )
    advice = N_("Inside the VPC, connect to {address} directly.")
    address: str
    gateway: str
    target: str


class ForwardingOff(Loss, frozen=True):
    key = NO_FORWARDING
    title = N_("Dropped by gateway {gateway}: forwarding of {family} is off there.")
    advice = N_("Find out what turned it off. The events of {gateway} show whether its setup failed.")
    gateway: str
    family: str


class OnlyIpv4(ForwardingOff, frozen=True):
    advice = N_("A VpcNatGateway translates IPv4 only. Use a VpcEgressGateway for IPv6.")


class NoRouteInGateway(Loss, frozen=True):
    key = "kernel.no_route"
    title = N_("Dropped by NAT gateway {gateway}: it has no route to {target}.")
    advice = N_("In {gateway}, check ip route, and that its interface to the physical network is up.")
    gateway: str
    target: str


class SentBack(PossibleLoss, frozen=True):
    key = "gateway_sends_back"
    title = N_("NAT gateway {gateway} routes {target} back into the VPC, so the packet may loop.")
    gateway: str
    target: str


def nat_problem(trace: TracedPacket, model: Model) -> Finding | None:
    """Report the problem of an EIP or a NAT rule that a gateway pod lacks for the packet."""
    gateway = trace.observed.gateway
    loss = lost_at_gateway(trace, model)
    if gateway is None or not isinstance(loss, NoDnatRule | NoSnatRule | LacksEip):
        return None
    is_dnat = isinstance(loss, NoDnatRule)
    missing = find_dnat_object(model.cluster, gateway.flow) if is_dnat else find_source_object(model, gateway)
    if missing is None:
        return None
    finding = end_finding(trace, model, nat_subjects(gateway.pod, *missing), missing_nat=missing)
    return finding or replace(Finding.of(loss), next_step=missing_rule_advice(missing))


def lost_at_gateway(trace: TracedPacket, model: Model) -> Fault | None:
    """Report a packet, or its reply, that is lost at a gateway pod."""
    gateway = trace.observed.gateway
    if gateway is None or not gateway.is_known:
        return None
    name = gateway.name
    target = gateway.flow.destination
    if gateway.interface == "lo" and gateway.dnat is None:
        return None if gateway.flow.protocol == "icmp" else NoDnatRule(name, target)
    if not gateway.forwards:
        return _forwarding_off(gateway)
    if gateway.interface is None:
        return NoRouteInGateway(name, target)
    if trace.is_reply:  # conntrack translates it, and no NAT rule
        return None
    if gateway.kind == NAT_GATEWAY and gateway.interface == VPC_INTERFACE and gateway.dnat is None:
        return SentBack(name, target)
    if gateway.missing_address and gateway.dnat is None:
        return LacksEip(name, gateway.missing_address)
    return _reply_lost(gateway)


def _forwarding_off(gateway: GatewayPass) -> Fault:
    if ":" not in gateway.flow.destination:
        return ForwardingOff(gateway.name, "IPv4")
    return (OnlyIpv4 if gateway.kind == NAT_GATEWAY else ForwardingOff)(gateway.name, "IPv6")


class OtherExternalSubnet(Fault, frozen=True):
    key = "gateway_other_subnet"
    title = N_(
        "{address} is in subnet {subnet}, but gateway {gateway} has an external interface only in {subnets}."
    )
    advice = N_("Use an EIP from the first of spec.externalSubnets of the VpcNatGateway.")
    address: str
    subnet: str
    gateway: str
    subnets: str
    packet_effect: Effect


def unattached_network(model: Model, pod: KubeObject, address: str) -> Finding | None:
    """Return why the physical network does not deliver packets for an external address to a gateway pod.

    That is certain only between VLANs. Other subnets may share a link, or have a route.
    """
    nics = pod_endpoints(pod)
    subnets = model.objects(Subnet)
    own = [
        subnet
        for subnet in subnets
        for nic in nics[1:]
        if any(in_networks(ip, subnet.spec.cidr_block) for ip in nic.ips)
    ]
    needed = next(
        (subnet for subnet in (*own, *subnets) if in_networks(address, subnet.spec.cidr_block)), None
    )
    if not own or needed is None or needed in own:
        return None
    is_certain = needed.spec.vlan and all(subnet.spec.vlan not in ("", needed.spec.vlan) for subnet in own)
    names = ", ".join(subnet.name for subnet in own)
    effect = Effect.STOPS if is_certain else Effect.MAY_STOP
    return Finding.of(OtherExternalSubnet(address, needed.name, pod.key, names, effect))


def reply_misses_gateway(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a source address from NAT whose replies do not reach the gateway pod."""
    gateway = trace.observed.gateway
    if gateway is None or gateway.dnat or trace.is_reply or not (gateway.snat and gateway.snat.to):
        return None
    return unattached_network(model, gateway.pod, host_of(gateway.snat.to[0]))


def missing_rule_advice(requested_by: tuple[str, str] | None) -> str:
    """Return what to do about a missing rule, given kind and name of its object; without one, a DNAT rule."""
    if requested_by is None:
        return tr(NoDnatRule.advice)
    kind, name = requested_by
    return tr(
        "{kind} {name} covers it, but the gateway lacks its rule. Read its status, and the kube-ovn-controller "
        "log.",
        kind=kind,
        name=name,
    )


def _reply_lost(gateway: GatewayPass) -> Fault | None:
    """Return a loss if the gateway keeps the source address, so that no reply comes back through it."""
    if gateway.snat is not None or ":" in gateway.flow.destination:
        return None
    if gateway.dnat is not None:
        # The objects do not show the gateway's own hairpin rules.
        return (
            NoHairpinSnat(gateway.dnat.to[0], gateway.name, gateway.flow.destination)
            if gateway.is_read
            else None
        )
    # The policies of an egress gateway may leave addresses as they are.
    return NoSnatRule(gateway.flow.source, gateway.name) if gateway.kind == NAT_GATEWAY else None


class GatewayUnread(PossibleLoss, frozen=True):
    key = "gateway_unread"
    title = N_("OVN forwards it to gateway {gateway}. What it does with the packet is not known.")
    gateway: str


class GatewayNotSaved(GatewayUnread, frozen=True):
    title = N_("OVN and the objects of gateway {gateway} allow it, but the rules in that pod were not read.")
    advice = N_("Run the trace on the live cluster, or on a new snapshot.")


class PassesGateway(Composed, frozen=True):
    """A gateway pod sends the packet on."""

    key = "passes_gateway"
    title: str
    packet_effect: Effect
    gateway: str


def passes_gateway(trace: TracedPacket, model: Model) -> Fault | None:
    """Report how a gateway pod sends a packet on."""
    gateway = trace.observed.gateway
    if gateway is None:
        return None
    if not gateway.is_known:
        return GatewayUnread(gateway.name)
    if gateway.is_unsaved:
        return GatewayNotSaved(gateway.name)
    return PassesGateway(_describe(gateway), trace.flows.effect, gateway.name)


def from_unread_gateway(trace: TracedPacket, model: Model) -> Fault | None:
    """Report a delivered packet that a gateway forwards only if its pod has the rules that its objects request."""
    port = known_bindings(model).ports.get(trace.source.lsp)
    if not trace.flows.arrives or port is None or port.type or trace.packet.ip_src in port.addresses:
        return None
    gateway = unsaved_gateway(model.cluster, port.name)
    return GatewayNotSaved(gateway) if gateway else None


def _describe(gateway: GatewayPass) -> str:
    flow = gateway.flow
    if gateway.dnat is not None:
        return describe_dnat(gateway, gateway.dnat)
    if gateway.interface == "lo":
        return tr(
            "OVN forwards it to NAT gateway {gateway}, which has the address {target}.",
            gateway=gateway.name,
            target=flow.destination,
        )
    if gateway.snat is None:
        return tr(
            "Sent out by gateway {gateway} without NAT, from {source}.",
            gateway=gateway.name,
            source=flow.source,
        )
    address = gateway.snat.to[0] if gateway.snat.to else tr("of the gateway")
    sent = tr(
        "Sent out by NAT gateway {gateway} from the address {address}.", gateway=gateway.name, address=address
    )
    if not gateway.is_read:
        return sent
    counted = plural(
        gateway.snat.packets,
        "Its rule has counted {count:,} connection.",
        "Its rule has counted {count:,} connections.",
    )
    return join(" ", (sent, counted))


def describe_dnat(gateway: GatewayPass, rule: NatRule) -> str:
    """Return a sentence on how a gateway sends a packet back into its VPC."""
    backends = ", ".join(rule.to)
    if len(rule.to) > 1:
        backends = tr("one of {count} backends ({backends})", count=len(rule.to), backends=backends)
    return tr(
        "NAT gateway {gateway} translates {target} to {address} and sends the packet back into the VPC.",
        gateway=gateway.name,
        target=gateway.flow.destination,
        address=backends,
    )


class NatRulesUnread(NotRead, frozen=True):
    title = N_("The NAT rules of gateway {gateway} could not be read: {why}")
    gateway: str
    why: str

    def facts(self) -> dict[str, object]:
        return {"name": self.gateway}


class GatewayWithoutNat(Fault, frozen=True):
    key = "gateway_without_nat"
    title = N_("Replies arrive only if the external network has a route to {source} through this gateway.")
    not_in_facts = ("source",)
    gateway: str
    source: str


def gateway_note(trace: TracedPacket, model: Model) -> Fault | None:
    """Note that the rules of a gateway could not be read, or that its packets need a route back."""
    gateway = trace.observed.gateway
    if gateway is None:
        return None
    if not gateway.is_known:
        return NatRulesUnread(gateway.name, gateway.error)
    if (
        trace.is_reply
        or gateway.dnat
        or gateway.snat
        or gateway.interface == "lo"
        or lost_at_gateway(trace, model)
    ):
        return None
    return GatewayWithoutNat(gateway.name, gateway.flow.source)
