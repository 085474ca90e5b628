"""Write the router policies that lead to a node. Source: Kube-OVN 1.14 to 1.16, pkg/controller/node.go."""

from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.model.facts.static_routes import NODE_PRIORITY
from ko_tui.backend.network.writers.reconciliation import Reconciliation
from ko_tui.backend.network.writers.subnet_gateways import join_address
from ko_tui.backend.network.writers.topology_rows import RouterPolicy, put_policy
from ko_tui.ovn.addresses import ip_field, split_addresses
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.ovn.row_names import match_name


def put_node_policies(work: Reconciliation, node: Node, router: Row) -> None:
    """Send the packets for a node's own addresses, and its pods' packets for the local DNS cache, to that node."""
    caches = split_addresses(work.flags.node_local_dns_ip or "")
    for address in node.internal_ips:
        ip = ip_field(address)
        matches = [f"{ip}.dst == {address}"]
        matches += [
            f"{node_pods_match(node.name, ip)} && {ip}.dst == {cache}"
            for cache in caches
            if ip_field(cache) == ip
        ]
        if next_hop := join_address(node, address):
            for match in matches:
                policy = RouterPolicy(NODE_PRIORITY, match, "reroute", (next_hop,))
                put_policy(work.draft, router, policy, {"node": node.name})


def node_pods_match(node: str, ip: str) -> str:
    """Return the match for the packets of a node's pods. ``ip`` is "ip4" or "ip6"."""
    return f"{ip}.src == ${match_name(f'node-{node}')}_{ip}"
