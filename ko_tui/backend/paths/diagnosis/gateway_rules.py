"""Rules about a packet that OVN delivers to the NAT gateway or egress gateway of a VPC."""

from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import pod_endpoints
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.model.facts.ports import known_bindings
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.network.gateways.pods import (
    NAT_GATEWAY,
    GatewayPass,
    find_dnat_object,
    find_source_object,
    unsaved_gateway,
)
from ko_tui.backend.paths.diagnosis.gateway_faults import (
    ForwardingOff,
    GatewayNotSaved,
    GatewayUnread,
    GatewayWithoutNat,
    LacksEip,
    NatRulesUnread,
    NoDnatRule,
    NoHairpinSnat,
    NoRouteInGateway,
    NoSnatRule,
    OnlyIpv4,
    OtherExternalSubnet,
    PassesGateway,
    SentBack,
)
from ko_tui.backend.paths.diagnosis.subject_rules import end_finding
from ko_tui.backend.paths.diagnosis.traced_packet import TracedPacket
from ko_tui.ovn.addresses import in_networks
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.output.nat_rules import NatRule
from ko_tui.ovn.packet import host_of
from ko_tui.texts.i18n import join, plural, tr
lazy from ko_tui.backend.network.gateways.nat import nat_subjects

VPC_INTERFACE = "eth0"  # of a VpcNatGateway's pod; the external network is attached as a second one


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
    return join(
        " ",
        (
            sent,
            plural(
                gateway.snat.packets,
                "Its rule has counted {count:,} connection.",
                "Its rule has counted {count:,} connections.",
            ),
        ),
    )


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
