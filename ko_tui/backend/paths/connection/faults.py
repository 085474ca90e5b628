"""The ways in which a kernel loses a packet."""

from typing import ClassVar

from ko_tui.backend.model.facts.stack import NO_FORWARDING
from ko_tui.backend.model.traits import Trait
from ko_tui.backend.paths.connection.record import PathEnds
from ko_tui.backend.paths.faults import AtPlace, Loss
from ko_tui.backend.paths.hops import Hop
from ko_tui.ovn.effects import Effect, Part
from ko_tui.texts.i18n import N_

AFTER_SYN = N_("The SYN and its reply pass, but not the ACK.")


class KernelFault(Loss, AtPlace, frozen=True):
    """``brief`` is for its row on the rail."""

    part: ClassVar[Part]

    def facts(self) -> dict[str, object]:
        facts = super().facts()
        facts["place"] = facts.pop("place")  # it is the last one in JSON
        return facts

    def end(self) -> PathEnds:
        """Return the end of a path by this fault."""
        return PathEnds(Hop.of(self.part, self.place, self, self.text("brief")))


class RouteFault(KernelFault, frozen=True):
    part = Part.ROUTE
    brief = N_("no route to {address}")
    advice = N_("List the routes in {place}: ip -{family} rule; ip -{family} route show table all")
    address: str
    route: str
    family: int


class DeviceFault(KernelFault, frozen=True):
    part = Part.DEVICE
    advice = N_("Check in {place}: ip link show {device}")
    device: str


class RuleFault(KernelFault, frozen=True):
    """``command`` lists the table of the rule."""

    part = Part.FIREWALL
    brief = N_("dropped in chain {chain}")
    advice = N_("List the rules in {place}: {command}")
    rule: str
    chain: str
    table: str
    tool: str
    command: str


class SocketFault(KernelFault, frozen=True):
    part = Part.SOCKET
    advice = N_("List the sockets in {place}: ss -lntup")
    port: str


class NoRoute(RouteFault, frozen=True):
    key = "kernel.no_route"
    title = N_("{place} has no route to {address}.")


class RejectingRoute(RouteFault, frozen=True):
    key = "kernel.rejecting_route"
    title = N_("A route in {place} rejects packets to {address}: {route}")


class UnknownRoute(RouteFault, frozen=True):
    key = "kernel.unknown_route"
    brief = N_("not evaluated: {route}")
    title = N_("The route from {place} to {address} cannot be followed: {route}")
    packet_effect = Effect.NOT_READ


class WrongRoute(RouteFault, frozen=True):
    key = "kernel.wrong_route"
    brief = N_("wrong route to {address}")
    title = N_("{place} has a wrong route to {address}: {route}")


class OwnAddress(KernelFault, frozen=True):
    key = "kernel.own_address"
    part = Part.ROUTE
    brief = N_("{address} is its own address")
    title = N_(
        "{place} also has the address {address}, on {device}, so it cannot exchange packets with its owner."
    )
    advice = N_("List the addresses in {place}: ip addr show")
    traits = Trait.OTHER_HOST
    address: str
    device: str


class NoForwarding(KernelFault, frozen=True):
    key = NO_FORWARDING
    part = Part.ROUTE
    brief = N_("forwarding is off")
    title = N_("{place} does not have the address {address}, and forwarding is off: {setting} is 0.")
    advice = N_("Check in {place}: ip addr show; sysctl {setting}")
    address: str
    setting: str


class ReversePath(KernelFault, frozen=True):
    key = "kernel.reverse_path"
    part = Part.ROUTE
    brief = N_("dropped by rp_filter")
    title = N_("rp_filter in {place} drops packets from {address} on {device}. The route back is: {route}")
    advice = RouteFault.advice
    address: str
    device: str
    route: str
    family: int


class UnknownRouteBack(ReversePath, frozen=True):
    key = UnknownRoute.key  # type: ignore[for-output]
    brief = UnknownRoute.brief
    title = UnknownRoute.title
    packet_effect = Effect.NOT_READ


class DeviceDown(DeviceFault, frozen=True):
    key = "kernel.device_down"
    brief = N_("{device} is down")
    title = N_("Interface {device} of {place} is down.")


class NoArp(DeviceFault, frozen=True):
    key = "kernel.no_arp"
    part = Part.NEIGHBOUR
    brief = N_("ARP is off on {device}")
    title = N_("ARP is off on interface {device} of {place}.")


class SilentHop(RouteFault, frozen=True):
    key = "kernel.silent_hop"
    part = Part.NEIGHBOUR
    brief = N_("{address} does not reply")
    title = N_("Next hop {address} does not reply to ARP or ND from {place}. The route is: {route}")


class PossiblySilentHop(SilentHop, frozen=True):
    packet_effect = Effect.MAY_STOP


class WrongNeighbour(KernelFault, frozen=True):
    key = "kernel.wrong_neighbour"
    part = Part.NEIGHBOUR
    brief = N_("wrong MAC address for {address}")
    title = N_("The neighbour entry for {address} in {place} has the MAC address {mac}, not {expected}.")
    advice = N_("List the entries in {place}: ip neigh show {address}")
    address: str
    mac: str
    expected: str


class WrongMac(DeviceFault, frozen=True):
    key = "kernel.wrong_mac"
    brief = N_("{device} has a different MAC address")
    title = N_("The packet is addressed to the MAC address {mac}, but {device} of {place} has {expected}.")
    mac: str
    expected: str


class QueueDrops(DeviceFault, frozen=True):
    key = "kernel.qdisc"
    brief = N_("dropped by tc on {device}")
    title = N_("Traffic control in {place} drops packets on {device}: {rule}")
    advice = N_("List the queues in {place}: tc -s qdisc show dev {device}")
    rule: str


class QueueDropsSome(QueueDrops, frozen=True):
    packet_effect = Effect.STOPS_SOME


class TcFilter(DeviceFault, frozen=True):
    key = "kernel.tc_filter"
    brief = N_("tc filters on {device} not evaluated")
    title = N_("A tc filter on {device} in {place} may drop or redirect it: {rule}")
    advice = N_("List the filters in {place}: tc -s filter show dev {device} {direction}")
    packet_effect = Effect.NOT_READ
    direction: str
    rule: str


class FirewallDrops(RuleFault, frozen=True):
    key = "kernel.firewall"
    title = N_("Dropped by {tool} in {place}: {rule}")


class NoLocalEndpoint(FirewallDrops, frozen=True):
    advice = N_("Connect to a node with an endpoint, or set externalTrafficPolicy of the Service to Cluster.")


class FirewallDropsSome(FirewallDrops, frozen=True):
    title = N_("{tool} in {place} drops some packets: {rule}")
    packet_effect = Effect.STOPS_SOME


class UnknownRule(KernelFault, frozen=True):
    key = "kernel.unknown_rule"
    part = Part.FIREWALL
    brief = N_("not evaluated: {rule}")
    title = N_("The result depends on a rule in {place} that is not evaluated: {rule}")
    advice = N_("List the rules in {place}: iptables-save -c; ip6tables-save -c; nft list ruleset")
    packet_effect = Effect.NOT_READ
    rule: str


class UnknownDevice(DeviceFault, frozen=True):
    key = "kernel.unknown_device"
    brief = UnknownRule.brief
    title = N_("The result depends on a part of {device} in {place} that is not evaluated: {rule}")
    packet_effect = Effect.NOT_READ
    rule: str


class NoProxyRule(KernelFault, frozen=True):
    key = "kernel.no_proxy_rule"
    part = Part.NAT
    brief = N_("no rule for {target}")
    title = N_("{place} has no kube-proxy rule that sends {target} to an endpoint of Service {service}.")
    advice = N_(
        "Check kube-proxy on that node: kubectl get pods -n kube-system -o wide -l k8s-app=kube-proxy"
    )
    target: str
    service: str


class ProxyDrops(FirewallDrops, frozen=True):
    advice = NoProxyRule.advice


class NoRealServer(KernelFault, frozen=True):
    key = "kernel.no_real_server"
    part = Part.NAT
    brief = N_("no endpoint for {target}")
    title = N_("IPVS in {place} has no endpoint for {target}.")
    advice = N_("List the virtual servers in {place}: ipvsadm -Ln")
    target: str


class NoMasquerade(KernelFault, frozen=True):
    key = "kernel.no_masquerade"
    part = Part.NAT
    brief = N_("no rule translates {address}")
    title = N_(
        "{place} sends it out with the pod's address {address}, although subnet {subnet} has natOutgoing."
    )
    advice = N_("kube-ovn-cni writes the missing NAT rules. Check it on that node: ko-tui why {place}")
    packet_effect = Effect.MAY_STOP  # the physical network may have a route to the pods
    address: str
    subnet: str


class NotTracked(RuleFault, frozen=True):
    key = "kernel.not_tracked"
    part = Part.NAT
    brief = N_("skipped without conntrack")
    title = N_("{place} does not translate it, because a rule turns off conntrack: {rule}")


class MasqueradeNotTracked(NotTracked, frozen=True):
    packet_effect = Effect.MAY_STOP


class ForeignSource(KernelFault, frozen=True):
    key = "kernel.foreign_source"
    part = Part.NAT
    brief = N_("{address} is not its address")
    title = N_("{place} sends it out with the source address {address}, which it does not have.")
    advice = N_("Check that the physical network routes {address} to {place}.")
    packet_effect = Effect.MAY_STOP
    address: str


class XfrmBlocks(KernelFault, frozen=True):
    key = "kernel.xfrm"
    part = Part.FIREWALL
    brief = N_("blocked by an IPsec policy")
    title = N_("Blocked by an IPsec policy in {place}: {rule}")
    advice = N_("List the policies in {place}: ip xfrm policy")
    rule: str


class LowTtl(KernelFault, frozen=True):
    key = "kernel.low_ttl"
    part = Part.ROUTE
    brief = N_("TTL {ttl} expires")
    title = N_("The TTL expires in a router: net.ipv4.ip_default_ttl is {ttl} in {place}.")
    advice = N_("Check in {place}: sysctl net.ipv4.ip_default_ttl")
    ttl: int


class TunnelNeighbour(KernelFault, frozen=True):
    key = "tunnel_neighbour"
    part = Part.NEIGHBOUR
    brief = WrongNeighbour.brief
    title = N_(
        "Open vSwitch on {node} sends tunnel packets for {address} to the MAC address {mac}, not {expected}."
    )
    advice = N_("List its neighbours: ko-tui appctl {node} tnl/neigh/show")
    packet_effect = Effect.MAY_STOP  # it may be that of an ARP proxy
    node: str
    address: str
    mac: str
    expected: str


class NoListener(SocketFault, frozen=True):
    key = "kernel.no_listener"
    brief = N_("{port} is closed")
    title = N_("No process in {place} listens on {port}. Open ports: {others}.")
    others: str
    namespace: str
    name: str


class WrongTargetPort(NoListener, frozen=True):
    advice = N_("Check spec.ports[].targetPort: kubectl get service -n {namespace} {name} -o yaml")


class OtherListener(SocketFault, frozen=True):
    key = "kernel.other_listener"
    brief = N_("{port} is open only on {bound}")
    title = N_("{place} listens on {port} only at {bound}, not at {address}.")
    advice = N_("Make the application listen on {address}, or on all addresses.")
    bound: str
    address: str


class FullBacklog(SocketFault, frozen=True):
    key = "kernel.full_backlog"
    brief = N_("the queue of {port} is full")
    title = N_(
        "The process that listens on {port} in {place} does not accept connections: its queue is full."
    )


class IgnoresPings(KernelFault, frozen=True):
    key = "kernel.ignores_pings"
    part = Part.SOCKET
    brief = N_("ignores pings")
    title = N_("{place} ignores pings: {setting} is 1.")
    advice = N_("Trace a TCP or UDP port instead.")
    setting: str


class WrongReply(KernelFault, frozen=True):
    key = "kernel.wrong_reply"
    part = Part.SOCKET
    brief = N_("no socket for the reply")
    title = N_("{place} gets it from {source}, but the client expects it from {expected}.")
    advice = N_("Check that the request and the reply pass the same NAT.")
    source: str
    expected: str


class TunnelBridge(KernelFault, frozen=True):
    key = "tunnel_bridge"
    part = Part.OPENFLOW
    brief = N_("{bridge} drops the tunnel's packets")
    title = N_("Bridge {bridge} of {place} drops the tunnel's packets. {why}")
    advice = N_("List its flows: ko-tui ofctl {node} dump-flows {bridge}")
    node: str
    bridge: str
    why: str
