"""Check the nodes through which the pods of a subnet leave the cluster."""

from collections.abc import Iterator

from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.ages import is_being_applied
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.backend.model.path import PacketPath
from ko_tui.backend.model.problem import Capability, Cost, Problem
from ko_tui.backend.network.objects.subject import ObjectProblem
from ko_tui.ovn.effects import Effect
from ko_tui.texts.i18n import N_, tr


class SubnetGateway(ObjectSubject, frozen=True):
    """A Subnet, for the packets that leave the cluster from it."""

    cost = Cost.PATH


class NoGatewayNode(ObjectProblem, frozen=True):
    key = "subnet.gateway"
    requires = Capability.KUBELET
    packet_effect = Effect.STOPS
    title = N_("Subnet {name} has no ready gateway node")
    many = N_("{count} subnets have no ready gateway node")
    brief = N_("its subnet has no ready gateway node")
    evidence = "gatewayNode: {gateways}"
    impact = N_("Its pods cannot leave the cluster.")
    advice = N_("Choose nodes that are ready: kubectl edit subnet {name}")
    gateways: str

    def effect_on(self, path: PacketPath) -> Effect:
        # A node that is not ready may still forward.
        return Effect.MAY_STOP if path.receivers else Effect.STOPS


class UnknownGatewayNode(NoGatewayNode, frozen=True):
    title = N_("The gatewayNode of subnet {name} is not a node of this cluster")
    requires = Capability.NONE


class ActiveGatewayDown(NoGatewayNode, frozen=True):
    title = N_("The active gateway node of subnet {name} is not ready")
    many = N_("The active gateway nodes of {count} subnets are not ready")
    brief = N_("the gateway node of its subnet is not ready")
    evidence = "activateGateway: {gateways}"
    advice = N_("kube-ovn-controller has not moved the gateway to another node. Check its log.")


@SubnetGateway.check_kinds(Subnet)
def check_gateway_nodes(model: Model, subject: ObjectSubject, subnet: Subnet) -> Iterator[Problem]:
    """Check that a centralized subnet has a gateway node that is ready."""
    if subnet.spec.gateway_type != "centralized" or not is_in_service(model, subnet):
        return
    listed = list(filter(None, subnet.gateway_nodes))
    is_selected = not listed and subnet.spec.gateway_node_selectors  # which nodes these are is not known
    active = "" if subnet.spec.enable_ecmp else subnet.status.activate_gateway
    names = [active] if active else listed
    if (is_selected and not active) or _is_any_ready(model, names):
        return
    if is_selected or _is_any_ready(model, listed):
        yield ActiveGatewayDown(subject, active)
    elif listed and not any(model.object(Node, name) for name in listed):
        yield UnknownGatewayNode(subject, ", ".join(listed))
    else:
        yield NoGatewayNode(subject, ", ".join(names) or tr("none"))


def _is_any_ready(model: Model, nodes: list[str]) -> bool:
    return any((node := model.object(Node, name)) and node.is_ready for name in nodes)


def is_in_service(model: Model, subnet: Subnet) -> bool:
    """Return whether the spec of a subnet is in effect."""
    if subnet.is_terminating or subnet.failed_condition:
        return False
    return not is_being_applied(model, subnet.metadata.creation_timestamp)
