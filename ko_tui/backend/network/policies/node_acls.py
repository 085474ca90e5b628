"""The ACLs that let a node and its pods reach each other while any NetworkPolicy exists.

kube-ovn-controller writes them in a periodic pass, up to a minute after the first or last policy. Source: Kube-OVN 1.12
to 1.17, checkAndUpdateNodePortGroup in pkg/controller/node.go.
"""

from collections.abc import Iterator

from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.network.policies.acls import AclSpec
from ko_tui.backend.network.policies.rows import FAMILIES
from ko_tui.ovn.addresses import split_addresses
from ko_tui.ovn.row_names import match_name

_NODE_PRIORITY = 3000


def node_port_group(node: Node) -> str:
    """Return the name of the port group with the pods of a node."""
    return match_name(node.ovn_annotation("port_name"))


def node_acls(node: Node) -> Iterator[AclSpec]:
    """Yield the ACLs of a node's port group."""
    addresses = [*node.internal_ips, *split_addresses(node.ovn_annotation("ip_address"))]
    for family in FAMILIES:
        ip = family.field
        pods = f"${node_port_group(node)}_{ip}"
        for address in family.select(addresses)[:1]:
            yield AclSpec("to-lport", _NODE_PRIORITY, f"{ip}.src == {address} && {ip}.dst == {pods}")
            yield AclSpec(
                "from-lport", _NODE_PRIORITY, f"{ip}.dst == {address} && {ip}.src == {pods}", after_lb=True
            )
