"""Write the ACLs of the nodes with the first NetworkPolicy, and delete them with the last."""

from __future__ import annotations

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.source import NODES
from ko_tui.backend.network.policies.node_acls import node_acls, node_port_group
from ko_tui.backend.network.writers.northbound import NorthboundTransaction


def put_node_acls(cluster: Cluster, transaction: NorthboundTransaction) -> None:
    """Add the ACLs to the port group of each node that has none."""
    groups = transaction.database.table("Port_Group").rows(("name", "acls"))
    without_acls = {group["name"] for group in groups if not group["acls"]}
    for node in map(Node, cluster.source.list(NODES).items):
        group = node_port_group(node)
        if group in without_acls:
            acls = transaction.insert_acls(group, node_acls(node))
            transaction.change("Port_Group", {"name": group}, {"acls": acls})


def delete_node_acls(cluster: Cluster, transaction: NorthboundTransaction) -> None:
    """Remove the ACLs from the port groups of all nodes."""
    for node in map(Node, cluster.source.list(NODES).items):
        transaction.change("Port_Group", {"name": node_port_group(node)}, {"acls": []})
