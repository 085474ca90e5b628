"""Rules about a packet that OVN delivers to the NAT gateway or egress gateway of a VPC."""

from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import pod_endpoints
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.model.facts.ports import known_bindings
from ko_tui.backend.model.facts.stack import NO_FORWARDING
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.packet_findings import verdict_finding, warning_note
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.untyped import untyped_finding
from ko_tui.backend.network.gateways.pods import (
    NAT_GATEWAY,
    GatewayPass,
    find_dnat_object,
    find_source_object,
    unsaved_gateway,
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
    if (
        gateway is None
        or loss is None
        or loss.key not in ("gateway_no_dnat", "gateway_no_snat", "gateway_no_address")
    ):
        return None
    # Most traces never need these checks.
    is_dnat = loss.key == "gateway_no_dnat"
    missing = find_dnat_object(model.cluster, gateway.flow) if is_dnat else find_source_object(model, gateway)
    if missing is None:
        return None
    finding = end_finding(trace, model, nat_subjects(gateway.pod, *missing), missing_nat=missing)
    return finding or replace(loss, next_step=missing_rule_advice(missing))


def lost_at_gateway(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a packet, or its reply, that is lost at a gateway pod."""
    gateway = trace.observed.gateway
    if gateway is None or not gateway.is_known:
        return None
    if gateway.interface == "lo" and gateway.dnat is None:
        return None if gateway.flow.protocol == "icmp" else _no_dnat_rule(gateway)
    if not gateway.forwards:
        return _forwarding_off(gateway)
    if gateway.interface is None:
        return _no_route(gateway)
    if trace.is_reply:  # conntrack translates it, and no NAT rule
        return None
    if gateway.kind == NAT_GATEWAY and gateway.interface == VPC_INTERFACE and gateway.dnat is None:
        return _sent_back(gateway)
    if gateway.missing_address and gateway.dnat is None:
        return _no_address(gateway)
    return _reply_lost(gateway)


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
    title = tr(
        "{address} is in subnet {subnet}, but gateway {gateway} has an external interface only in {subnets}.",
        address=address,
        subnet=needed.name,
        gateway=pod.key,
        subnets=", ".join(subnet.name for subnet in own),
    )
    is_certain = needed.spec.vlan and all(subnet.spec.vlan not in ("", needed.spec.vlan) for subnet in own)
    advice = tr("Use an EIP from the first of spec.externalSubnets of the VpcNatGateway.")
    return verdict_finding(
        "gateway_other_subnet", Effect.STOPS if is_certain else Effect.MAY_STOP, title, advice
    )


def reply_misses_gateway(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a source address from NAT whose replies do not reach the gateway pod."""
    gateway = trace.observed.gateway
    if gateway is None or gateway.dnat or trace.is_reply or not (gateway.snat and gateway.snat.to):
        return None
    return unattached_network(model, gateway.pod, host_of(gateway.snat.to[0]))


def _no_dnat_rule(gateway: GatewayPass) -> Finding:
    title = tr(
        "Dropped by NAT gateway {gateway}: it has no DNAT rule for {target} and this port.",
        gateway=gateway.name,
        target=gateway.flow.destination,
    )
    return verdict_finding("gateway_no_dnat", Effect.STOPS, title, missing_rule_advice(None))


def missing_rule_advice(requested_by: tuple[str, str] | None) -> str:
    """Return what to do about a missing rule, given kind and name of its object; without one, a DNAT rule."""
    if requested_by is None:
        return tr("Add an IptablesFIPRule or IptablesDnatRule.")
    kind, name = requested_by
    return tr(
        "{kind} {name} covers it, but the gateway lacks its rule. Read its status, and the kube-ovn-controller "
        "log.",
        kind=kind,
        name=name,
    )


def _forwarding_off(gateway: GatewayPass) -> Finding:
    is_ipv6 = ":" in gateway.flow.destination
    title = tr(
        "Dropped by gateway {gateway}: forwarding of {family} is off there.",
        gateway=gateway.name,
        family="IPv6" if is_ipv6 else "IPv4",
    )
    if is_ipv6 and gateway.kind == NAT_GATEWAY:
        advice = tr("A VpcNatGateway translates IPv4 only. Use a VpcEgressGateway for IPv6.")
    else:
        advice = tr(
            "Find out what turned it off. The events of {gateway} show whether its setup failed.",
            gateway=gateway.name,
        )
    return verdict_finding(NO_FORWARDING, Effect.STOPS, title, advice)


def _no_route(gateway: GatewayPass) -> Finding:
    title = tr(
        "Dropped by NAT gateway {gateway}: it has no route to {target}.",
        gateway=gateway.name,
        target=gateway.flow.destination,
    )
    advice = tr(
        "In {gateway}, check ip route, and that its interface to the physical network is up.",
        gateway=gateway.name,
    )
    return verdict_finding("kernel.no_route", Effect.STOPS, title, advice)


def _sent_back(gateway: GatewayPass) -> Finding:
    title = tr(
        "NAT gateway {gateway} routes {target} back into the VPC, so the packet may loop.",
        gateway=gateway.name,
        target=gateway.flow.destination,
    )
    return verdict_finding("gateway_sends_back", Effect.MAY_STOP, title)


def _no_address(gateway: GatewayPass) -> Finding:
    title = tr(
        "Lost behind NAT gateway {gateway}: it translates to {address} but lacks that address, so no reply arrives.",
        gateway=gateway.name,
        address=gateway.missing_address,
    )
    return verdict_finding("gateway_no_address", Effect.STOPS, title, missing_address_advice(gateway.name))


def missing_address_advice(pod: str) -> str:
    """Return what to do about an EIP that the pod of its gateway lacks."""
    return tr(
        "Check that its IptablesEIP is ready, and look for {gateway} in the kube-ovn-controller log.",
        gateway=pod,
    )


def _reply_lost(gateway: GatewayPass) -> Finding | None:
    """Return a finding if the gateway keeps the source address, so that no reply comes back through it."""
    if gateway.snat is not None or ":" in gateway.flow.destination:
        return None
    if gateway.dnat is not None:
        # The objects do not show the gateway's own hairpin rules.
        return _no_hairpin_snat(gateway, gateway.dnat.to[0]) if gateway.is_read else None
    # The policies of an egress gateway may leave addresses as they are.
    return _no_snat_rule(gateway) if gateway.kind == NAT_GATEWAY else None


def _no_hairpin_snat(gateway: GatewayPass, backend: str) -> Finding:
    title = tr(
        "NAT gateway {gateway} translates {target} to {address} but keeps the source address, so "
        "the reply bypasses the gateway and the connection fails.",
        gateway=gateway.name,
        target=gateway.flow.destination,
        address=backend,
    )
    advice = tr("Inside the VPC, connect to {address} directly.", address=backend)
    return verdict_finding("gateway_no_hairpin", Effect.STOPS, title, advice)


def _no_snat_rule(gateway: GatewayPass) -> Finding:
    source = gateway.flow.source
    title = tr(
        "Lost behind NAT gateway {gateway}: it has no SNAT rule for {source}, so no reply arrives.",
        gateway=gateway.name,
        source=source,
    )
    advice = tr("Add an IptablesSnatRule for {source}.", source=source)
    return verdict_finding("gateway_no_snat", Effect.STOPS, title, advice)


def passes_gateway(trace: TracedPacket, model: Model) -> Finding | None:
    """Report how a gateway pod sends a packet on."""
    gateway = trace.observed.gateway
    if gateway is None:
        return None
    if not gateway.is_known:
        title = tr(
            "OVN forwards it to gateway {gateway}. What it does with the packet is not known.",
            gateway=gateway.name,
        )
        return verdict_finding("gateway_unread", Effect.MAY_STOP, title, gateway=gateway.name)
    if gateway.is_unsaved:
        return _not_saved(gateway.name)
    return verdict_finding("passes_gateway", trace.flows.effect, _describe(gateway), gateway=gateway.name)


def from_unread_gateway(trace: TracedPacket, model: Model) -> Finding | None:
    """Report a delivered packet that a gateway forwards only if its pod has the rules that its objects request."""
    port = known_bindings(model).ports.get(trace.source.lsp)
    if not trace.flows.arrives or port is None or port.type or trace.packet.ip_src in port.addresses:
        return None
    gateway = unsaved_gateway(model.cluster, port.name)
    return _not_saved(gateway) if gateway else None


def _not_saved(gateway: str) -> Finding:
    title = tr(
        "OVN and the objects of gateway {gateway} allow it, but the rules in that pod were not read.",
        gateway=gateway,
    )
    advice = tr("Run the trace on the live cluster, or on a new snapshot.")
    return verdict_finding("gateway_unread", Effect.MAY_STOP, title, advice, gateway=gateway)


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


def gateway_note(trace: TracedPacket, model: Model) -> Finding | None:
    """Note that the rules of a gateway could not be read, or that its packets need a route back."""
    gateway = trace.observed.gateway
    if gateway is None:
        return None
    if not gateway.is_known:
        text = tr(
            "The NAT rules of gateway {gateway} could not be read: {why}",
            gateway=gateway.name,
            why=gateway.error,
        )
        return untyped_finding(Severity.UNKNOWN, "unread", text, facts={"name": gateway.name})
    if (
        trace.is_reply
        or gateway.dnat
        or gateway.snat
        or gateway.interface == "lo"
        or lost_at_gateway(trace, model)
    ):
        return None
    text = tr(
        "Replies arrive only if the external network has a route to {source} through this gateway.",
        source=gateway.flow.source,
    )
    return warning_note("gateway_without_nat", text, gateway=gateway.name)
