"""The ways in which the northbound rows of a pod's port can be wrong."""

from collections.abc import Iterable

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.model.advice import shell_command
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.path import PacketPath
from ko_tui.backend.model.problem import ADDRESS, ObjectKey, Problem
from ko_tui.backend.network.difference import Difference, nbctl_command
from ko_tui.backend.network.ports.records import RecordsDiffer
from ko_tui.backend.network.ports.rows import Missing, SharedAddress, WrongMac
from ko_tui.texts.i18n import N_


class PortDifference(Difference, frozen=True, kw_only=True):
    """A difference in the port of a pod or node, or in the groups that should have it."""

    nic: Endpoint

    @property
    def node(self) -> str:
        return self.nic.node

    @property
    def subnet(self) -> str:
        return self.nic.switch

    def objects(self, model: Model) -> Iterable[ObjectKey]:
        return *super().objects(model), *((ADDRESS, word) for word in self.actual.split())

    def facts(self) -> dict[str, object]:
        nic = self.nic
        facts = {
            "node": self.node,
            "subnet": self.subnet,
            "port": nic.lsp,
            "delete": nbctl_command("lsp-del", nic.lsp),
        }
        if nic.kind != "node":
            annotate = ["kubectl", "annotate", "pod", "-n", nic.namespace, self.subject.owner.name]
            facts["rewrite"] = shell_command([*annotate, f"{nic.provider}.kubernetes.io/allocated-"])
            facts["reroute"] = shell_command([*annotate, f"{nic.provider}.kubernetes.io/routed-"])
        return super().facts() | facts

    def explains(self, other: Problem) -> bool:
        if self.column == "addresses":
            return isinstance(other, (WrongMac, SharedAddress, RecordsDiffer))
        return isinstance(other, Missing) and self.table == "Logical_Switch_Port" and not self.uuid


class NoPort(PortDifference, frozen=True):
    key = "drift.port_missing"
    title = N_("{kind} {name} has no logical port in OVN")
    many = N_("{count} pods have no logical port in OVN")
    impact = N_("It has no network.")
    impact_of_many = N_("They have no network.")
    advice = N_("kube-ovn-controller recreates a missing port within 20 s. If it does not, read its log.")


class WrongAddresses(PortDifference, frozen=True):
    key = "drift.port_addresses"
    title = N_("The port of {kind} {name} has the wrong MAC or IP address")
    many = N_("The ports of {count} pods have the wrong MAC or IP address")
    impact = N_("Packets for the pod are not delivered.")
    impact_of_many = N_("Packets for these pods are not delivered.")
    advice = N_("Make kube-ovn-controller rewrite the port: {rewrite}")

    def affects(self, path: PacketPath) -> bool:
        return path.routing is not None and path.routing.is_lost


class EditedAnnotation(PortDifference, frozen=True):
    key = "drift.port_annotation"
    title = N_("{kind} {name} does not have the address in its annotation")
    many = N_("{count} pods do not have the address in their annotation")
    impact = N_("The pod keeps its address, but policies and routes may use the one in the annotation.")
    advice = N_("Undo the edit of the annotation ip_address.")
    is_central = False
    is_predicted = False


class WrongPortSecurity(PortDifference, frozen=True):
    key = "drift.port_security"
    title = N_("Port security of {kind} {name} has the wrong addresses")
    many = N_("Port security of {count} pods has the wrong addresses")
    impact = N_("OVN drops the packets with an address that is not listed.")
    advice = N_("Make kube-ovn-controller rewrite the port: {rewrite}")


class NoPortSecurity(PortDifference, frozen=True):
    key = "drift.port_unsecured"
    title = N_("Port security is not in effect for {kind} {name}")
    many = N_("Port security is not in effect for {count} pods")
    impact = N_("OVN does not limit the port to the addresses of its pod.")
    advice = N_("Make kube-ovn-controller rewrite the port: {rewrite}")


class WrongSwitch(PortDifference, frozen=True):
    key = "drift.port_switch"
    title = N_("The port of {kind} {name} is on the wrong switch")
    many = N_("The ports of {count} pods are on the wrong switch")
    impact = N_("It has no network.")
    impact_of_many = N_("They have no network.")
    advice = N_("Delete the port; kube-ovn-controller recreates it within 20 s ({interrupts_port}): {delete}")


class WrongPortType(PortDifference, frozen=True):
    key = "drift.port_type"
    title = N_("The port of {kind} {name} is not a regular port")
    many = N_("The ports of {count} pods are not regular ports")
    impact = N_("Its node does not bind it to the interface.")
    advice = N_("Delete the port; kube-ovn-controller recreates it within 20 s ({interrupts_port}): {delete}")


class NoDhcpOptions(PortDifference, frozen=True):
    key = "drift.port_dhcp"
    title = N_("The port of {kind} {name} has no DHCP options")
    many = N_("The ports of {count} pods have no DHCP options")
    impact = N_("OVN does not respond to the DHCP requests of its VM.")
    advice = N_("Make kube-ovn-controller rewrite the port: {rewrite}")


class NotInGatewayGroup(PortDifference, frozen=True):
    key = "drift.gateway_member"
    title = N_("{kind} {name} is not in the gateway group of its node")
    many = N_("{count} pods are not in the gateway group of their node")
    impact = N_("It cannot reach addresses outside the cluster.")
    impact_of_many = N_("They cannot reach addresses outside the cluster.")
    advice = N_("Make kube-ovn-controller route it again: {reroute}")


class InOtherGatewayGroup(PortDifference, frozen=True):
    key = "drift.gateway_stale"
    title = N_("{kind} {name} is in the gateway group of another node")
    many = N_("{count} pods are in the gateway group of another node")
    impact = N_("Its external traffic may leave through that node.")
    impact_of_many = N_("Their external traffic may leave through that node.")
    advice = N_("Make kube-ovn-controller route it again: {reroute}")

    def affects(self, path: PacketPath) -> bool:
        routing = path.routing
        return routing is not None and routing.leaves and self.label == routing.source.pod_key


class NoGatewayGroup(PortDifference, frozen=True):
    key = "drift.gateway_group"
    title = N_("Subnet {name} lacks the gateway group for {pods}")
    many = N_("{count} subnets lack the gateway group for {pods}")
    impact = N_("Affected pods cannot reach addresses outside the cluster.")


class NoServiceGroup(NoGatewayGroup, frozen=True):
    """With u2oInterconnection and no load balancers, the group only leads to kube-proxy.

    kube-ovn-controller 1.16.2 deletes it at its start (pkg/controller/gc.go), and writes it when the spec changes.
    """

    title = N_("Subnet {name} lacks the port group that sends the Service traffic of {pods} to their node")
    many = N_("{count} subnets lack the port group that sends the Service traffic of {pods} to their node")
    impact = N_("Their connections to cluster IPs go to the physical gateway.")
    advice = N_(
        "kube-ovn-controller can delete it when it starts, and writes it when the spec of the subnet changes: kubectl "
        "edit subnet {subnet}"
    )


class NotInNodeGroup(PortDifference, frozen=True):
    key = "drift.node_member"
    title = N_("{kind} {name} is not in the port group of its node")
    many = N_("{count} pods are not in the port group of their node")
    impact = N_("A NetworkPolicy can block traffic from its node, such as the kubelet's probes.")
    impact_of_many = N_("A NetworkPolicy can block traffic from their node, such as the kubelet's probes.")
    advice = N_(
        "kube-ovn-controller corrects this every minute. If it does not, read its log: kubectl logs -n "
        "{namespace} -l app=kube-ovn-controller --tail=200"
    )
    delay = 70.0  # a pass that runs every minute can undo, and then redo, the addition of a new pod
