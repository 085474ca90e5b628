"""The ways in which the rows of an object on a switch or router can be wrong, and the packets that they affect."""

from collections.abc import Iterable, Mapping, Sequence
from typing import ClassVar

from ko_tui.backend.model.facts.nat import Translation
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.path import PacketPath, Routing
from ko_tui.backend.model.problem import ROW, ObjectKey, Problem
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.difference import Difference
from ko_tui.backend.network.gateways.routes import DeadRoute
from ko_tui.backend.network.ports.rows import Disabled
from ko_tui.backend.network.subnets.rows.keys import PORT_GROUP
from ko_tui.backend.network.writers.load_balancers import BALANCER
from ko_tui.backend.network.writers.topology_rows import SWITCH
from ko_tui.ovn.addresses import in_networks
from ko_tui.texts.i18n import N_

_LINK_CASES = ("switch", "router_port", "external", "peering")
_PATH_CASES = (*_LINK_CASES, "router", "localnet")


class RoutingDifference(Difference, frozen=True, kw_only=True):
    """A row in the VPC ``router``. It applies to the packets of ``match``, unless one of higher ``rank`` does."""

    router: str
    match: str = ""
    sets: Mapping[str, Sequence[str]] = {}  # the address sets of the match, as they should be
    rank: int = 0
    networks: str = ""  # to which a switch or a port connects the router
    protocol: str = ""  # of a load balancer

    advice = "{fix}"

    def objects(self, model: Model) -> Iterable[ObjectKey]:
        return *super().objects(model), (ROW, self.row), (ROW, self.router)

    def explains(self, other: Problem) -> bool:
        if isinstance(other, DeadRoute):
            return self._cuts_off(other.hop)
        return isinstance(other, Disabled) and self.column == "enabled"

    def _cuts_off(self, hop: str) -> bool:
        """Return whether it is in the link to a next hop. The network of a missing external port may not be known."""
        if self.networks:
            return self.case in _LINK_CASES and in_networks(hop, self.networks)
        return self.case == "external" and not self.uuid

    def _is_needed_by(self, routing: Routing) -> bool:
        """Return whether a packet would pass the switch, the router or the port that differs."""
        if routing.ends_at_port:
            return self.case == "switch"
        if self.case in ("peering", "external"):
            return routing.needs_other_network or (self.case == "external" and not routing.is_internal)
        return True

    def affects(self, path: PacketPath) -> bool:
        routing = path.routing
        if routing is None:
            return False
        if self.case == "balancer":
            is_passed = self.table == BALANCER or (self.table, self.row) == (SWITCH, routing.source.switch)
            return is_passed and routing.misses_balancer and self.protocol == routing.packet.protocol
        if self.case in _PATH_CASES:
            return (routing.is_lost or routing.leaves) and self._is_needed_by(routing)
        if self.router not in routing.routers:
            return False
        if not self.match:
            return self.table == PORT_GROUP and routing.source.key in self.affected
        return self.rank >= routing.rank(self.router, self.table) and routing.matches(
            path.model, self.match, self.sets
        )


class VpcRows(RoutingDifference, frozen=True):
    key = "drift.vpc"
    title = N_("OVN is out of sync with Vpc {name}")
    many = N_("OVN is out of sync with {count} Vpcs")
    impacts: ClassVar[Mapping[str, str]] = {
        "route": N_("Packets for this route take another one, or are dropped."),
        "policy": N_("Packets that match the policy are not allowed, dropped or rerouted as specified."),
        "balancer": N_("OVN does not balance the Services that belong in this load balancer."),
        "peering": N_("The two VPCs cannot reach each other."),
        "external": N_("The VPC cannot reach its external network, and its EIPs do not work."),
        "bfd": N_("BFD sessions stay down, so egress gateways that use BFD get no traffic."),
    }


class VpcRouter(VpcRows, frozen=True):
    severity = Severity.CRITICAL
    impact = N_("No traffic is routed between the subnets of the VPC, or out of it.")


class SubnetRows(RoutingDifference, frozen=True):
    key = "drift.subnet"
    title = N_("OVN is out of sync with Subnet {name}")
    many = N_("OVN is out of sync with {count} Subnets")
    impacts: ClassVar[Mapping[str, str]] = {
        "switch": N_("Pods in the subnet have no network."),
        "router_port": N_("Pods in the subnet cannot reach their gateway or other subnets."),
        "localnet": N_("Pods in the subnet cannot reach the physical network."),
        "gateway": N_("The pods that match the policy cannot reach addresses outside the cluster."),
        "policy": N_(
            "Packets to the subnet from other subnets can be rerouted to a gateway, or dropped by a policy "
            "of lower priority."
        ),
        "u2o": N_(
            "Traffic between this underlay subnet and other networks takes the wrong gateway, or is dropped."
        ),
        "service_drop": N_("Packets to an unused cluster IP go to a node, instead of being dropped."),
        "service_proxy": N_(
            "Packets to Services go to the gateway node, not to the kube-proxy of each pod's node."
        ),
        "route": N_("Packets from the subnet take another route, or are dropped."),
        "balancer": N_("OVN does not balance these Services for pods in the subnet."),
        "dhcp": N_("VMs in the subnet get no address, or wrong settings, by DHCP or router advertisement."),
        "address": N_("OVN does not deliver packets to the address of this port."),
    }


class SubnetLink(SubnetRows, frozen=True):
    severity = Severity.CRITICAL


class GatewayPolicy(SubnetRows, frozen=True):
    title = N_("The gateway policy of Subnet {name} is missing or wrong")


class SubnetPolicy(SubnetRows, frozen=True):
    title = N_("A router policy of Subnet {name} is missing or wrong")


class SubnetBalancers(SubnetRows, frozen=True):
    title = N_("The switch of Subnet {name} has the wrong load balancers")


class NodePolicy(RoutingDifference, frozen=True):
    key = "drift.node_policy"
    title = N_("OVN is out of sync with Node {name}")
    many = N_("OVN is out of sync with {count} Nodes")
    impact = N_("Packets from pods to the node take another path, where they can be translated or dropped.")


class NatRows(RoutingDifference, frozen=True, kw_only=True):
    key = "drift.nat"
    title = N_("{kind} {name} is not in effect")
    many = N_("{count} objects of kind {kind} are not in effect")
    impacts: ClassVar[Mapping[str, str]] = {
        "OvnFip": N_("Connections to and from the external address fail."),
        "OvnSnatRule": N_("Outgoing packets do not get the external address, so replies can be lost."),
        "OvnDnatRule": N_("Connections to the external address and port fail."),
    }
    rules: Sequence[Translation] = ()


class EgressRows(RoutingDifference, frozen=True):
    key = "drift.egress_gateway"
    title = N_("OVN is out of sync with VpcEgressGateway {name}")
    many = N_("OVN is out of sync with {count} VpcEgressGateways")
    impact = N_(
        "Packets that should leave through the gateway leave with another source address, or are dropped."
    )
