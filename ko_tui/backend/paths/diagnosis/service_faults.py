"""What can happen to a packet for a Service or a load balancer. See ``service_rules.py``."""

from typing import Self

from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.names.lookup import ServedPort
from ko_tui.backend.model.traits import Trait
from ko_tui.backend.paths.diagnosis.traced_packet import TracedPacket
from ko_tui.backend.paths.faults import Loss, PossibleLoss
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.texts.i18n import N_, tr


class StaleEndpoint(Loss, frozen=True):
    key = "stale_endpoint"
    title = N_("{end} no longer has this endpoint, but OVN still sends connections to it.")
    advice = N_("Check the kube-ovn-controller log.")
    end: str


class BalancedForOutside(Fault, frozen=True):
    key = "balanced_outside"
    title = N_("Load balancer {name} on the VPC's router serves {address} only for clients outside the VPC.")
    advice = N_("From pods, connect to its endpoints or to a Service.")
    address: str
    name: str
    packet_effect: Effect


class SwitchVip(Loss, frozen=True):
    key = "switch_vip"
    title = N_(
        "Router {router} translates the packet to {address}, the address of SwitchLBRule {name}. A switch does not "
        "balance packets that come from its router."
    )
    advice = N_("Point the NAT rule at a pod instead.")
    traits = Trait.OUTRANKS_TIE
    router: str
    address: str
    name: str
    owner: ObjectRef


class UnusedClusterIp(PossibleLoss, frozen=True):
    key = "unused_cluster_ip"
    title = N_("{address} is in the Service range, but no Service with this address was found.")
    advice = N_("A recreated Service gets a new address. Compare with kubectl get services -A")
    address: str


class PortNotServed(Loss, frozen=True):
    key = "not_served"
    title = N_("{end} has no port {port}. Its ports: {ports}.")
    not_in_facts = ("meant",)
    end: str
    port: str
    ports: str
    meant: ServedPort | None  # the one whose targetPort was dialled

    @property
    def advice(self) -> str:
        text = N_("{target} is the targetPort of its pods. Connect to port {port} of the Service.")
        return tr(text, target=self.meant.target, port=self.meant.number) if self.meant else ""


class StatelessAcl(Loss, frozen=True):
    key = "stateless"
    title = N_(
        "An allow-stateless ACL of {switch} makes the packet skip the load balancers, which serve {end} ({address})."
    )
    end: str
    address: str
    switch: str


class _Untranslated(Fault, frozen=True):
    title = N_("No load balancer of subnet {switch} (VPC {vpc}) serves {end} ({address}).")
    end: str
    address: str
    vpc: str
    switch: str
    packet_effect: Effect | None

    @classmethod
    def of(cls, trace: TracedPacket, effect: Effect | None) -> Self:
        return cls(trace.destination.key, trace.packet.ip_dst, trace.source.vpc, trace.source.switch, effect)


class NotBalanced(_Untranslated, frozen=True):
    key = "not_balanced"


class ClusterIpAtPod(_Untranslated, frozen=True):
    key = "cluster_ip_at_pod"


class ServicePing(Fault, frozen=True):
    key = "service_ping"
    title = N_(
        "Services do not reply to ping: no load balancer handles ICMP packets to {end}. Trace one of its ports: {port}."
    )
    end: str
    port: str
    packet_effect: Effect | None


class KnownConnection(Fault, frozen=True):
    key = "known_connection"
    title = N_(
        "The trace cannot see how an existing connection to {end} was translated on the node, so the packet stays "
        "untranslated here. Trace a new connection (without --ct)."
    )
    end: str


class RequestedBackend(Fault, frozen=True):
    key = "backend"
    title = N_("Traced to endpoint {backend}, as requested.")
    backend: str


class FirstConnectionLost(Fault, frozen=True):
    key = "first_connection"
    title = N_(
        "Session affinity: with a userspace datapath, the first connection of each client times out. The next one "
        "works."
    )
    advice = N_("Connect again, or set sessionAffinity: None on the Service.")
    packet_effect = Effect.STOPS_SOME
