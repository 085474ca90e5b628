"""What follows if a component of Kube-OVN does not work."""

from __future__ import annotations

from ko_tui.backend.access.cluster.components import ADD_ONS, OVS, OVS_DPDK
from ko_tui.backend.access.cluster.pods import CENTRAL, CNI, CONTROLLER
from ko_tui.backend.model.finding import Severity
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.network.control_plane.central import have_leaders
from ko_tui.backend.network.control_plane.controller import PodWaits, StaleLease
from ko_tui.backend.network.control_plane.failed_pods import DNS, GATEWAY
from ko_tui.backend.network.control_plane.workloads import ComponentHealth
from ko_tui.backend.network.difference import Difference
from ko_tui.backend.network.nodes.conditions import NoJoinPort, NoNetworkPlugin
from ko_tui.backend.network.nodes.daemons import Disconnected, OvsPodNotReady, Silent
from ko_tui.backend.network.nodes.registration import NoChassis
from ko_tui.backend.network.subnets.counters import Miscounted
from ko_tui.backend.network.subnets.ip_objects import OrphanedIp
from ko_tui.backend.network.subnets.rows.differences import NatRows
from ko_tui.texts.i18n import N_, tr

_EFFECTS = {
    CENTRAL: N_("Without a quorum of its databases, the network cannot be changed."),
    CONTROLLER: N_("New pods get no address, and changes to Services and policies have no effect."),
    CNI: N_("New pods there get no network."),
    OVS: Silent.effect,
    OVS_DPDK: Silent.effect,
    GATEWAY: N_("This pod may forward no traffic for its gateway."),
    DNS: N_("Those pods answer no DNS queries."),
    "kube-ovn-webhook": N_(
        "Without a ready pod, the objects that it validates are rejected or not validated."
    ),
    "ovn-ic-controller": N_("Routes and gateways of other clusters are not updated."),
    "ovn-ic-server": N_("Without a quorum of its databases, the clusters exchange no changes."),
    "vpc-dns": N_("This pod answers no DNS queries for its VPC."),
    "kube-ovn-speaker": N_("Those nodes announce no routes by BGP."),
    "kube-ovn-monitor": N_("Its metrics are missing."),
    "kube-ovn-pinger": N_("Its metrics are missing."),
}
_OPTIONAL = (OVS_DPDK, "kube-ovn-monitor", "kube-ovn-pinger")
_CONTROLLER_WORK = (PodWaits, StaleLease, NoJoinPort, OrphanedIp, Miscounted)


class ComponentProblem(Problem, frozen=True):
    """The component ``name`` lacks pods. It ``has_outage`` if it does not work at all."""

    effect = "{impact}"
    name: str
    namespace: str
    available: int
    wanted: int
    has_outage: bool

    @property
    def severity(self) -> Severity:
        if self.name in _OPTIONAL:
            return Severity.INFO
        return (
            Severity.WARNING if self.available or self.name in (GATEWAY, DNS, *ADD_ONS) else Severity.CRITICAL
        )

    def facts(self) -> dict[str, object]:
        has_spare = (
            self.name in (CENTRAL, CONTROLLER) and self.available < self.wanted and not self.has_outage
        )
        impact = tr("Reduced redundancy; no impact yet.") if has_spare else tr(_EFFECTS[self.name])
        return super().facts() | {"impact": impact}

    def explains(self, other: Problem) -> bool:
        if self.name in (OVS, OVS_DPDK):
            return isinstance(other, OvsPodNotReady)
        if self.name == CONTROLLER and self.has_outage:
            return other.is_central if isinstance(other, Difference) else isinstance(other, _CONTROLLER_WORK)
        return self.name == CENTRAL and self.has_outage and isinstance(other, (PodWaits, StaleLease))

    def resolves(self, other: Problem) -> bool:
        """A starting controller writes neither NAT rules nor altered values."""
        if isinstance(other, Difference):
            return self.name == CONTROLLER and not isinstance(other, NatRows) and other.type != "different"
        return self.name == CONTROLLER and isinstance(other, _CONTROLLER_WORK)


def has_outage(model: Model, component: ComponentHealth) -> bool:
    """Return whether a component does not work at all."""
    return not component.available or (component.name == CENTRAL and not have_leaders(model))


def follows_from_daemon(problem: Problem, daemon: str) -> bool:
    """Return whether a node has a problem because ovs-ovn or kube-ovn-cni, which sets the tunnel address, is down."""
    if daemon == OVS and isinstance(problem, (Silent, Disconnected)):
        return True
    return daemon in (OVS, CNI) and isinstance(problem, (NoChassis, NoNetworkPlugin))


def waits_for_databases(problem: Problem) -> bool:
    """Return whether a pod of kube-ovn-controller fails, and its log shows no other cause than ovn-central."""
    is_controller = isinstance(problem, ComponentProblem) and problem.name == CONTROLLER
    return is_controller and problem.facts().get("needs") == (CENTRAL,)
