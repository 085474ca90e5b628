"""Compare the port of a node on the join switch, and its port group.

Source: Kube-OVN 1.14 to 1.16, pkg/controller/node.go.
"""

from collections.abc import Iterator
from typing import Any

from ko_tui.backend.access.cluster.endpoints import node_endpoint
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Subject
from ko_tui.backend.model.row_subjects import ObjectRows
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.difference import Difference, DifferenceType, last_change, nbctl_command
from ko_tui.backend.network.policies.node_acls import node_port_group
from ko_tui.backend.network.ports.pod_rows import (
    GROUPS,
    PORT_COLUMNS,
    PORTS,
    SWITCH_OF_PORT,
    SWITCHES,
    has_addresses,
    wrong_switch,
    wrong_values,
)
from ko_tui.backend.network.ports.row_differences import PortDifference
from ko_tui.ovn.addresses import split_addresses
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.texts.i18n import N_


class JoinPort(PortDifference, frozen=True):
    key = "drift.node_port"
    severity = Severity.CRITICAL
    title = N_("The join port of node {name} is missing or wrong")
    many = N_("The join ports of {count} nodes are missing or wrong")
    impact = N_("Pods cannot reach the node, or leave the cluster through it.")
    impact_of_many = N_("Pods cannot reach these nodes, or leave the cluster through them.")


class AlteredJoinPort(JoinPort, frozen=True):
    advice = N_("Set the value in OVN: {command}")


class MovedJoinPort(JoinPort, frozen=True):
    advice = N_(
        "Delete the port, and restart kube-ovn-controller ({interrupts_port}; {interrupts_controller}): "
        "{delete} && kubectl rollout restart -n {namespace} deployment kube-ovn-controller"
    )


class NoNodeGroup(PortDifference, frozen=True):
    key = "drift.node_group"
    title = N_("Node {name} has no port group in OVN")
    many = N_("{count} nodes have no port group in OVN")
    impact = N_("New pods on it get no network, and a NetworkPolicy can block the kubelet's probes.")
    impact_of_many = N_(
        "New pods on them get no network, and a NetworkPolicy can block the kubelet's probes."
    )


@ObjectRows.check_kinds(Node)
def check_node(model: Model, _: Subject, node: Node) -> Iterator[Difference]:
    """Yield the differences of a node to which the controller has given an address."""
    name = node.ovn_annotation("port_name")
    switch = node.ovn_annotation("logical_switch")
    if node.is_terminating or not (
        name and node.ovn_annotation("allocated") and model.uuid_of(SWITCHES, switch)
    ):
        return

    def difference(problem: type[PortDifference], how: DifferenceType, **fields: Any) -> Difference:
        return problem(
            subject=ObjectRows.of(node),
            type=how,
            nic=node_endpoint(node.raw),
            changed_at=last_change(node),
            **fields,
        )

    if not model.uuid_of(GROUPS, node_port_group(node)):
        yield difference(NoNodeGroup, "missing", table=GROUPS, row=node_port_group(node))
    port = model.named(PORTS, name, PORT_COLUMNS)
    if port is None:
        yield difference(JoinPort, "missing", table=PORTS, row=name)
        return
    if switch not in model.lookup(SWITCH_OF_PORT, port["_uuid"]):
        yield difference(MovedJoinPort, "different", **wrong_switch(model, name, switch))
    for values, command in _wrong_columns(node, name, port):
        yield difference(
            AlteredJoinPort,
            "different",
            table=PORTS,
            row=name,
            uuid=port["_uuid"],
            command=nbctl_command(*command),
            **values,
        )


def _wrong_columns(node: Node, name: str, port: Row) -> Iterator[tuple[dict[str, Any], list[str]]]:
    """Yield the values of each wrong column, with the arguments of ovn-nbctl that correct it."""
    expected = " ".join(
        (node.ovn_annotation("mac_address"), *split_addresses(node.ovn_annotation("ip_address")))
    )
    if not has_addresses(port["addresses"], expected):
        yield wrong_values("addresses", [expected], port["addresses"]), ["lsp-set-addresses", name, expected]
    if port["port_security"]:  # the node also sends the packets of other hosts
        yield wrong_values("port_security", (), port["port_security"]), ["lsp-set-port-security", name]
    if port["type"]:
        yield wrong_values("type", (), [port["type"]]), ["lsp-set-type", name, ""]
    if port["parent_name"]:
        yield wrong_values("parent_name", (), [port["parent_name"]]), ["clear", PORTS, name, "parent_name"]
