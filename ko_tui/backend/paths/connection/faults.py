"""The ways in which a kernel loses a packet. ``{place}`` is the pod or node."""

from typing import NamedTuple

from ko_tui.backend.model.facts import stack
from ko_tui.backend.model.packet_findings import verdict_finding
from ko_tui.backend.paths.connection.record import PathEnds
from ko_tui.backend.paths.hops import Hop
from ko_tui.ovn.effects import Effect, Part
from ko_tui.texts.i18n import N_, tr


class Fault(NamedTuple):
    """The texts of a loss. ``brief`` is for its row on the rail."""

    key: str
    part: Part
    brief: str
    title: str
    advice: str
    verdict: Effect = Effect.STOPS

    def at(self, place: str, **values: object) -> PathEnds:
        """Return the end of a path by this fault."""
        values["place"] = place
        finding = verdict_finding(
            self.key, self.verdict, tr(self.title, **values), tr(self.advice, **values), **values
        )
        return PathEnds(Hop.of(self.part, place, finding, tr(self.brief, **values)))


AFTER_SYN = N_("The SYN and its reply pass, but not the ACK.")
_LIST_ROUTES = N_("List the routes in {place}: ip -{family} rule; ip -{family} route show table all")
_LIST_RULES = N_("List the rules in {place}: {command}")
_LIST_SOCKETS = N_("List the sockets in {place}: ss -lntup")
_LIST_QDISCS = N_("List the queues in {place}: tc -s qdisc show dev {device}")
_NO_ROUTE = N_("no route to {address}")

NO_ROUTE = Fault(
    "kernel.no_route", Part.ROUTE, _NO_ROUTE, N_("{place} has no route to {address}."), _LIST_ROUTES
)
REJECTING_ROUTE = Fault(
    "kernel.rejecting_route",
    Part.ROUTE,
    _NO_ROUTE,
    N_("A route in {place} rejects packets to {address}: {route}"),
    _LIST_ROUTES,
)
UNKNOWN_ROUTE = Fault(
    "kernel.unknown_route",
    Part.ROUTE,
    N_("not evaluated: {route}"),
    N_("The route from {place} to {address} cannot be followed: {route}"),
    _LIST_ROUTES,
    Effect.NOT_READ,
)
WRONG_ROUTE = Fault(
    "kernel.wrong_route",
    Part.ROUTE,
    N_("wrong route to {address}"),
    N_("{place} has a wrong route to {address}: {route}"),
    _LIST_ROUTES,
)
OWN_ADDRESS = Fault(
    "kernel.own_address",
    Part.ROUTE,
    N_("{address} is its own address"),
    N_("{place} also has the address {address}, on {device}, so it cannot exchange packets with its owner."),
    N_("List the addresses in {place}: ip addr show"),
)
NO_FORWARDING = Fault(
    stack.NO_FORWARDING,
    Part.ROUTE,
    N_("forwarding is off"),
    N_("{place} does not have the address {address}, and forwarding is off: {setting} is 0."),
    N_("Check in {place}: ip addr show; sysctl {setting}"),
)
REVERSE_PATH = Fault(
    "kernel.reverse_path",
    Part.ROUTE,
    N_("dropped by rp_filter"),
    N_("rp_filter in {place} drops packets from {address} on {device}. The route back is: {route}"),
    _LIST_ROUTES,
)
DEVICE_DOWN = Fault(
    "kernel.device_down",
    Part.DEVICE,
    N_("{device} is down"),
    N_("Interface {device} of {place} is down."),
    N_("Check in {place}: ip link show {device}"),
)
NO_ARP = Fault(
    "kernel.no_arp",
    Part.NEIGHBOUR,
    N_("ARP is off on {device}"),
    N_("ARP is off on interface {device} of {place}."),
    DEVICE_DOWN.advice,
)
SILENT_HOP = Fault(
    "kernel.silent_hop",
    Part.NEIGHBOUR,
    N_("{address} does not reply"),
    N_("Next hop {address} does not reply to ARP or ND from {place}. The route is: {route}"),
    _LIST_ROUTES,
)
WRONG_NEIGHBOUR = Fault(
    "kernel.wrong_neighbour",
    Part.NEIGHBOUR,
    N_("wrong MAC address for {address}"),
    N_("The neighbour entry for {address} in {place} has the MAC address {mac}, not {expected}."),
    N_("List the entries in {place}: ip neigh show {address}"),
)
WRONG_MAC = Fault(
    "kernel.wrong_mac",
    Part.DEVICE,
    N_("{device} has a different MAC address"),
    N_("The packet is addressed to the MAC address {mac}, but {device} of {place} has {expected}."),
    DEVICE_DOWN.advice,
)
QUEUE_DROPS = Fault(
    "kernel.qdisc",
    Part.DEVICE,
    N_("dropped by tc on {device}"),
    N_("Traffic control in {place} drops packets on {device}: {rule}"),
    _LIST_QDISCS,
)
QUEUE_DROPS_SOME = QUEUE_DROPS._replace(verdict=Effect.STOPS_SOME)
TC_FILTER = Fault(
    "kernel.tc_filter",
    Part.DEVICE,
    N_("tc filters on {device} not evaluated"),
    N_("A tc filter on {device} in {place} may drop or redirect it: {rule}"),
    N_("List the filters in {place}: tc -s filter show dev {device} {direction}"),
    Effect.NOT_READ,
)
FIREWALL = Fault(
    "kernel.firewall",
    Part.FIREWALL,
    N_("dropped in chain {chain}"),
    N_("Dropped by {tool} in {place}: {rule}"),
    _LIST_RULES,
)
NO_LOCAL_ENDPOINT = FIREWALL._replace(
    advice=N_("Connect to a node with an endpoint, or set externalTrafficPolicy of the Service to Cluster.")
)
FIREWALL_AT_RANDOM = Fault(
    "kernel.firewall",
    Part.FIREWALL,
    FIREWALL.brief,
    N_("{tool} in {place} drops some packets: {rule}"),
    _LIST_RULES,
    Effect.STOPS_SOME,
)
FIREWALL_UNKNOWN = Fault(
    "kernel.unknown_rule",
    Part.FIREWALL,
    N_("not evaluated: {rule}"),
    N_("The result depends on a rule in {place} that is not evaluated: {rule}"),
    N_("List the rules in {place}: iptables-save -c; ip6tables-save -c; nft list ruleset"),
    Effect.NOT_READ,
)
DEVICE_UNKNOWN = Fault(
    "kernel.unknown_device",
    Part.DEVICE,
    FIREWALL_UNKNOWN.brief,
    N_("The result depends on a part of {device} in {place} that is not evaluated: {rule}"),
    DEVICE_DOWN.advice,
    Effect.NOT_READ,
)
NO_PROXY_RULE = Fault(
    "kernel.no_proxy_rule",
    Part.NAT,
    N_("no rule for {target}"),
    N_("{place} has no kube-proxy rule that sends {target} to an endpoint of Service {service}."),
    N_("Check kube-proxy on that node: kubectl get pods -n kube-system -o wide -l k8s-app=kube-proxy"),
)
NO_REAL_SERVER = Fault(
    "kernel.no_real_server",
    Part.NAT,
    N_("no endpoint for {target}"),
    N_("IPVS in {place} has no endpoint for {target}."),
    N_("List the virtual servers in {place}: ipvsadm -Ln"),
)
NO_MASQUERADE = Fault(
    "kernel.no_masquerade",
    Part.NAT,
    N_("no rule translates {address}"),
    N_("{place} sends it out with the pod's address {address}, although subnet {subnet} has natOutgoing."),
    N_("kube-ovn-cni writes the missing NAT rules. Check it on that node: ko-tui why {place}"),
    Effect.MAY_STOP,  # the physical network may have a route to the pods
)
NOT_TRACKED = Fault(
    "kernel.not_tracked",
    Part.NAT,
    N_("skipped without conntrack"),
    N_("{place} does not translate it, because a rule turns off conntrack: {rule}"),
    _LIST_RULES,
)
FOREIGN_SOURCE = Fault(
    "kernel.foreign_source",
    Part.NAT,
    N_("{address} is not its address"),
    N_("{place} sends it out with the source address {address}, which it does not have."),
    N_("Check that the physical network routes {address} to {place}."),
    Effect.MAY_STOP,
)
XFRM_BLOCKS = Fault(
    "kernel.xfrm",
    Part.FIREWALL,
    N_("blocked by an IPsec policy"),
    N_("Blocked by an IPsec policy in {place}: {rule}"),
    N_("List the policies in {place}: ip xfrm policy"),
)
LOW_TTL = Fault(
    "kernel.low_ttl",
    Part.ROUTE,
    N_("TTL {ttl} expires"),
    N_("The TTL expires in a router: net.ipv4.ip_default_ttl is {ttl} in {place}."),
    N_("Check in {place}: sysctl net.ipv4.ip_default_ttl"),
)
TUNNEL_NEIGHBOUR = Fault(
    "tunnel_neighbour",
    Part.NEIGHBOUR,
    WRONG_NEIGHBOUR.brief,
    N_("Open vSwitch on {node} sends tunnel packets for {address} to the MAC address {mac}, not {expected}."),
    N_("List its neighbours: ko-tui appctl {node} tnl/neigh/show"),
    Effect.MAY_STOP,  # it may be that of an ARP proxy
)
NO_LISTENER = Fault(
    "kernel.no_listener",
    Part.SOCKET,
    N_("{port} is closed"),
    N_("No process in {place} listens on {port}. Open ports: {others}."),
    _LIST_SOCKETS,
)
WRONG_TARGET_PORT = NO_LISTENER._replace(
    advice=N_("Check spec.ports[].targetPort: kubectl get service -n {namespace} {name} -o yaml")
)
OTHER_ADDRESS = Fault(
    "kernel.other_listener",
    Part.SOCKET,
    N_("{port} is open only on {bound}"),
    N_("{place} listens on {port} only at {bound}, not at {address}."),
    N_("Make the application listen on {address}, or on all addresses."),
)
FULL_BACKLOG = Fault(
    "kernel.full_backlog",
    Part.SOCKET,
    N_("the queue of {port} is full"),
    N_("The process that listens on {port} in {place} does not accept connections: its queue is full."),
    _LIST_SOCKETS,
)
IGNORES_PINGS = Fault(
    "kernel.ignores_pings",
    Part.SOCKET,
    N_("ignores pings"),
    N_("{place} ignores pings: {setting} is 1."),
    N_("Trace a TCP or UDP port instead."),
)
WRONG_REPLY = Fault(
    "kernel.wrong_reply",
    Part.SOCKET,
    N_("no socket for the reply"),
    N_("{place} gets it from {source}, but the client expects it from {expected}."),
    N_("Check that the request and the reply pass the same NAT."),
)
TUNNEL_BRIDGE = Fault(
    "tunnel_bridge",
    Part.OPENFLOW,
    N_("{bridge} drops the tunnel's packets"),
    N_("Bridge {bridge} of {place} drops the tunnel's packets. {why}"),
    N_("List its flows: ko-tui ofctl {node} dump-flows {bridge}"),
)
