"""Check the nodes through which the pods of a subnet leave the cluster."""

from __future__ import annotations

from collections.abc import Iterator

from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.ages import is_being_applied
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.backend.model.path import PacketPath
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.network.objects.subject import ObjectProblem
from ko_tui.i18n import N_, tr
from ko_tui.ovn.verdict import Verdict


class SubnetGateway(ObjectSubject, frozen=True):
    """A Subnet, for the packets that leave the cluster from it."""


class NoGatewayNode(ObjectProblem, frozen=True):
    key = "subnet.gateway"
    verdict = Verdict.DROPPED
    title = N_("Subnet {name} has no ready gateway node")
    many = N_("{count} subnets have no ready gateway node")
    brief = N_("its subnet has no ready gateway node")
    evidence = "gatewayNode: {gateways}"
    effect = N_("Its pods cannot leave the cluster.")
    advice = N_("Choose nodes that are ready: kubectl edit subnet {name}")
    gateways: str

    def verdict_on(self, path: PacketPath) -> Verdict:
        return (
            Verdict.UNKNOWN if path.receivers else Verdict.DROPPED
        )  # a node that is not ready may still forward


@SubnetGateway.check_kinds(Subnet)
def check_gateway_nodes(model: Model, subject: ObjectSubject, subnet: Subnet) -> Iterator[Problem]:
    """Check that a centralized subnet has a gateway node that is ready."""
    if subnet.spec.gateway_type != "centralized" or not is_in_service(model, subnet):
        return
    names = (
        [subnet.status.activate_gateway]
        if subnet.status.activate_gateway
        else list(filter(None, subnet.gateway_nodes))
    )
    if not names and subnet.spec.gateway_node_selectors:
        return  # which nodes are selected is not known
    if not any((node := model.object(Node, name)) and node.is_ready for name in names):
        yield NoGatewayNode(subject, ", ".join(names) or tr("none"))


def is_in_service(model: Model, subnet: Subnet) -> bool:
    """Return whether the spec of a subnet is in effect. Of an earlier time, that is not known."""
    if model.cluster.is_past or subnet.is_terminating or subnet.failed_condition:
        return False
    return not is_being_applied(model, subnet.metadata.creation_timestamp)
