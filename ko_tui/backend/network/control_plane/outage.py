"""What follows if a component of Kube-OVN does not work."""

from collections.abc import Iterable, Iterator

from ko_tui.backend.access.cluster.components import ADD_ONS, OVS, OVS_DPDK
from ko_tui.backend.access.cluster.pods import CENTRAL, CNI, CONTROLLER
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import COMPONENT, Capability, ObjectKey, Problem
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.control_plane.central import have_leaders
from ko_tui.backend.network.control_plane.failed_pods import DNS, GATEWAY
from ko_tui.backend.network.control_plane.workloads import ComponentHealth
from ko_tui.backend.network.difference import Difference
from ko_tui.backend.network.nodes.daemons import Silent
from ko_tui.backend.network.subnets.rows.differences import NatRows
from ko_tui.texts.i18n import N_, tr

_EFFECTS = {
    CENTRAL: N_("Without a quorum of its databases, the network cannot be changed."),
    CONTROLLER: N_("New pods get no address, and changes to Services and policies have no effect."),
    CNI: N_("New pods there get no network."),
    OVS: Silent.impact,
    OVS_DPDK: Silent.impact,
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


CAPABILITIES = {
    CENTRAL: Capability.DATABASES,
    CONTROLLER: Capability.CONTROLLER,
    CNI: Capability.CNI,
    OVS: Capability.SWITCH,
    OVS_DPDK: Capability.SWITCH,
}
NODE_DAEMONS = (CNI, OVS, OVS_DPDK)


class ComponentProblem(Problem, frozen=True):
    """The component ``name`` lacks pods. It ``has_outage`` if it does not work at all."""

    impact = "{impact}"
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

    @property
    def stops(self) -> Capability:
        is_stopped = self.has_outage or self.name in NODE_DAEMONS
        return CAPABILITIES.get(self.name, Capability.NONE) if is_stopped else Capability.NONE

    def objects_of(self, pods: Iterable[tuple[str, str]]) -> Iterator[ObjectKey]:
        """Yield its pods, given by name and node. The fault of a daemon is also that of its node."""
        if self.has_outage or self.name not in NODE_DAEMONS:
            yield COMPONENT, self.name
        for pod, node in pods:
            yield "Pod", f"{self.namespace}/{pod}"
            if self.name in NODE_DAEMONS:
                yield "Node", node

    def resolves(self, other: Problem) -> bool:
        """A starting controller writes neither NAT rules nor altered values."""
        if isinstance(other, Difference):
            return self.name == CONTROLLER and not isinstance(other, NatRows) and other.type != "different"
        return self.name == CONTROLLER and Capability.CONTROLLER in other.requires


def has_outage(model: Model, component: ComponentHealth) -> bool:
    """Return whether a component does not work at all."""
    return not component.available or (component.name == CENTRAL and not have_leaders(model))
