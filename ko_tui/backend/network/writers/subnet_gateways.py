"""Write the router policies that lead from a Subnet to its gateway nodes.

Source: Kube-OVN 1.14 to 1.16, pkg/controller/subnet.go.
"""

from collections.abc import Callable, Mapping

from ko_tui.backend.access.cluster.label_selectors import selector_matches
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.network.writers.reconciliation import VENDOR_IDS, Reconciliation, ReconciliationError
from ko_tui.backend.network.writers.topology_rows import (
    RouterPolicy,
    of_family,
    put_policy,
)
from ko_tui.ovn.addresses import ip_field, split_addresses
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.ovn.row_names import gateway_group

GATEWAY_PRIORITY = 29000
SUBNET_PRIORITY = 31000


def put_subnet_policies(work: Reconciliation, subnet: Subnet, router: Row) -> None:
    """Exempt the traffic to a Subnet from the policies of lower priority."""
    for cidr in subnet.cidrs:
        policy = RouterPolicy(SUBNET_PRIORITY, f"{ip_field(cidr)}.dst == {cidr}")
        put_policy(work.draft, router, policy, {"subnet": subnet.name})


def put_gateway(work: Reconciliation, subnet: Subnet, router: Row) -> None:
    """Write the policies of a Subnet in the default VPC. Raises ReconciliationError if it has no gateway node."""
    put_subnet_policies(work, subnet, router)
    if subnet.spec.gateway_type == "distributed":
        _put_distributed(work, subnet, router)
    else:
        _put_centralized(work, subnet, router)


def join_address(node: Node, like: str) -> str:
    """Return the address of a node in the join subnet that has the IP family of ``like``, or ""."""
    return of_family(split_addresses(node.ovn_annotation("ip_address")), like)


def node_group_name(subnet: Subnet, node: Node) -> str:
    """Return the name of the port group with a Subnet's pods on one node."""
    return gateway_group(subnet.name, node.name)


def node_group_match(subnet: Subnet, node: Node, cidr: str) -> str:
    """Return the match for the packets of a Subnet's pods on one node."""
    return f"{ip_field(cidr)}.src == ${node_group_name(subnet, node)}_{ip_field(cidr)}"


def put_node_groups(
    work: Reconciliation, subnet: Subnet, ids_of: Callable[[Node], Mapping[str, str]]
) -> None:
    """Create the port group for a Subnet's pods on each node."""
    for node in work.nodes:
        work.draft.ensure("Port_Group", node_group_name(subnet, node), external_ids=dict(ids_of(node)))


def _put_distributed(work: Reconciliation, subnet: Subnet, router: Row) -> None:
    ids = {**VENDOR_IDS, "subnet": subnet.name}
    put_node_groups(work, subnet, lambda node: {**ids, "node": node.name, "np": f"{subnet.name}/{node.name}"})
    for node in work.nodes:
        for cidr in subnet.cidrs:
            next_hop = join_address(node, cidr)
            policy = RouterPolicy(
                GATEWAY_PRIORITY, node_group_match(subnet, node, cidr), "reroute", (next_hop,)
            )
            if next_hop:
                put_policy(work.draft, router, policy, {**ids, "node": node.name})


def _put_centralized(work: Reconciliation, subnet: Subnet, router: Row) -> None:
    ready = [node for node in _gateway_nodes(work, subnet) if node.is_ready]
    if not ready:
        raise ReconciliationError("none of its gateway nodes is ready")
    active = (
        ready
        if subnet.spec.enable_ecmp
        else [node for node in ready if node.name == subnet.status.activate_gateway] or ready[:1]
    )
    for cidr in subnet.cidrs:
        if hops := {node.name: hop for node in active if (hop := join_address(node, cidr))}:
            match = f"{ip_field(cidr)}.src == {cidr}"
            policy = RouterPolicy(GATEWAY_PRIORITY, match, "reroute", tuple(hops.values()))
            put_policy(work.draft, router, policy, {"subnet": subnet.name, **hops})


def _gateway_nodes(work: Reconciliation, subnet: Subnet) -> list[Node]:
    """Return the nodes of ``gatewayNode`` in that order or, without it, those of ``gatewayNodeSelectors``."""
    nodes = {node.name: node for node in work.nodes}
    if subnet.spec.gateway_node:
        return [nodes[name] for name in subnet.gateway_nodes if name in nodes]
    selectors = subnet.spec.gateway_node_selectors
    return [
        node
        for node in nodes.values()
        if any(selector_matches(selector, node.labels) for selector in selectors)
    ]
