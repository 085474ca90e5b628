"""What the NAT gateway or egress gateway of a VPC can do with a packet. See ``gateway_rules.py``."""

from ko_tui.backend.model.facts.stack import NO_FORWARDING
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import NotRead
from ko_tui.backend.paths.faults import Composed, Loss, PossibleLoss
from ko_tui.ovn.effects import Effect
from ko_tui.texts.i18n import N_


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
