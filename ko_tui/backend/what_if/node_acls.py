"""Write the ACLs that let a node and its pods reach each other while any NetworkPolicy exists.

kube-ovn-controller writes them in a periodic pass, up to a minute after the first or last policy. Source: Kube-OVN 1.12
to 1.17, checkAndUpdateNodePortGroup in pkg/controller/node.go.
"""

from __future__ import annotations

from collections.abc import Iterator

from ko_tui.backend.cluster.addresses import split_addresses
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.source import NODES
from ko_tui.backend.views import Node
from ko_tui.backend.what_if.northbound import AclSpec, NorthboundTransaction
from ko_tui.backend.what_if.policies import FAMILIES
from ko_tui.ovn.row_names import match_name

_NODE_PRIORITY = 3000


def put_node_acls(cluster: Cluster, transaction: NorthboundTransaction) -> None:
    """Add the ACLs to the port group of each node that has none."""
    groups = transaction.database.table("Port_Group").rows(("name", "acls"))
    without_acls = {group["name"] for group in groups if not group["acls"]}
    for node in map(Node, cluster.source.list(NODES).items):
        group = node_port_group(node)
        if group in without_acls:
            acls = transaction.insert_acls(group, _acls(node))
            transaction.change("Port_Group", {"name": group}, {"acls": acls})


def delete_node_acls(cluster: Cluster, transaction: NorthboundTransaction) -> None:
    """Remove the ACLs from the port groups of all nodes."""
    for node in map(Node, cluster.source.list(NODES).items):
        transaction.change("Port_Group", {"name": node_port_group(node)}, {"acls": []})


def node_port_group(node: Node) -> str:
    """Return the name of the port group with the pods of a node."""
    return match_name(node.ovn_annotation("port_name"))


def _acls(node: Node) -> Iterator[AclSpec]:
    addresses = [*node.internal_ips, *split_addresses(node.ovn_annotation("ip_address"))]
    for family in FAMILIES:
        ip = family.field
        pods = f"${node_port_group(node)}_{ip}"
        for address in family.select(addresses)[:1]:
            yield AclSpec("to-lport", _NODE_PRIORITY, f"{ip}.src == {address} && {ip}.dst == {pods}")
            yield AclSpec(
                "from-lport", _NODE_PRIORITY, f"{ip}.dst == {address} && {ip}.src == {pods}", after_lb=True
            )
