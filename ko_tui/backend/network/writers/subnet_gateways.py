"""Write the router policies that lead from a Subnet to its gateway nodes.

Source: Kube-OVN 1.14 to 1.16, pkg/controller/subnet.go.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.label_selectors import selector_matches
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.network.writers.manifest_fields import InvalidFieldError
from ko_tui.backend.network.writers.northbound import VENDOR_IDS
from ko_tui.backend.network.writers.northbound_draft import link
from ko_tui.backend.network.writers.reconciliation import Reconciliation
from ko_tui.backend.network.writers.topology_rows import (
    SWITCH_PORT,
    RouterPolicy,
    of_family,
    policies_of,
    policy_of,
    put_policy,
    remove_policies,
)
from ko_tui.ovn.addresses import ip_field, split_addresses
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.ovn.row_names import gateway_group
from ko_tui.texts.i18n import tr

GATEWAY_PRIORITY = 29000
SUBNET_PRIORITY = 31000


def put_subnet_policies(work: Reconciliation, subnet: Subnet, router: Row) -> None:
    """Exempt the traffic to a Subnet from the policies of lower priority."""
    for cidr in subnet.cidrs:
        policy = RouterPolicy(SUBNET_PRIORITY, f"{ip_field(cidr)}.dst == {cidr}")
        put_policy(work.draft, router, policy, {"subnet": subnet.name})


def put_gateway(work: Reconciliation, subnet: Subnet, router: Row) -> None:
    """Write the policies of a Subnet in the default VPC. Raises InvalidFieldError if it has no gateway node."""
    _remove_other_matches(work, subnet, router, SUBNET_PRIORITY, "dst")
    put_subnet_policies(work, subnet, router)
    if subnet.spec.gateway_type == "distributed":
        if subnet.spec.gateway_node or subnet.status.activate_gateway:
            _remove_centralized(work, subnet, router)
        _put_distributed(work, subnet, router)
    else:
        _put_centralized(work, subnet, router)


def remove_gateway(work: Reconciliation, subnet: Subnet, router: Row) -> None:
    """Remove the policies and port groups of a Subnet's gateway."""
    if subnet.spec.gateway_type == "distributed":
        _remove_distributed(work, subnet, router)
    else:
        _remove_centralized(work, subnet, router)


def _remove_other_matches(
    work: Reconciliation, subnet: Subnet, router: Row, priority: int, side: str
) -> None:
    """Remove the policies for a CIDR that the Subnet had before."""
    for cidr in subnet.cidrs:
        ip = ip_field(cidr)
        rows = policies_of(work.draft, router, {**VENDOR_IDS, "subnet": subnet.name}, priority=priority)
        of_this_family = [row for row in rows if ("ip6" in row["match"]) == (ip == "ip6")]
        remove_policies(
            work.draft, router, [row for row in of_this_family if row["match"] != f"{ip}.{side} == {cidr}"]
        )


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
    """Create the port group of a Subnet's pods on each node, or add the pods that it lacks.

    Older releases keep pods with an EIP out of these groups, so there an existing group stays as it is.
    """
    groups = {}
    for node in work.nodes:
        name = node_group_name(subnet, node)
        if work.release >= (1, 14) or not work.draft.named("Port_Group", name):
            groups[node.name] = work.draft.ensure("Port_Group", name, external_ids=dict(ids_of(node)))
    for endpoint in work.endpoints:
        for nic in (endpoint, *endpoint.attached):
            is_member = (
                nic.switch == subnet.name and nic.node in groups and nic.phase not in ("Succeeded", "Failed")
            )
            if is_member and (port := work.draft.named(SWITCH_PORT, nic.lsp)):
                link(groups[nic.node], "ports", port)


def _put_distributed(work: Reconciliation, subnet: Subnet, router: Row) -> None:
    ids = {**VENDOR_IDS, "subnet": subnet.name}
    put_node_groups(work, subnet, lambda node: {**ids, "node": node.name, "np": f"{subnet.name}/{node.name}"})
    existing = set(map(policy_of, policies_of(work.draft, router, ids)))
    for node in work.nodes:
        for cidr in subnet.cidrs:
            next_hop = join_address(node, cidr)
            policy = RouterPolicy(
                GATEWAY_PRIORITY, node_group_match(subnet, node, cidr), "reroute", (next_hop,)
            )
            if next_hop and policy not in existing:
                put_policy(work.draft, router, policy, {**ids, "node": node.name})


def _remove_distributed(work: Reconciliation, subnet: Subnet, router: Row) -> None:
    nodes = work.nodes
    for node in nodes:
        work.draft.delete(work.draft.named("Port_Group", node_group_name(subnet, node)))
    _remove_gateway_policies(
        work, router, {node_group_match(subnet, node, cidr) for node in nodes for cidr in subnet.cidrs}
    )


def _remove_centralized(work: Reconciliation, subnet: Subnet, router: Row) -> None:
    _remove_gateway_policies(work, router, {f"{ip_field(cidr)}.src == {cidr}" for cidr in subnet.cidrs})


def _remove_gateway_policies(work: Reconciliation, router: Row, matches: set[str]) -> None:
    rows = policies_of(work.draft, router, priority=GATEWAY_PRIORITY)
    remove_policies(work.draft, router, [row for row in rows if row["match"] in matches])


def _put_centralized(work: Reconciliation, subnet: Subnet, router: Row) -> None:
    candidates = _gateway_nodes(work, subnet)
    if not candidates:
        raise InvalidFieldError(
            tr("none of its gateway nodes exists, so its routes and ACLs stay as they are")
        )
    _remove_other_matches(work, subnet, router, GATEWAY_PRIORITY, "src")
    ready = [node for node in candidates if node.is_ready]
    if not ready:
        raise InvalidFieldError(tr("none of its gateway nodes is ready"))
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
    _remove_distributed(work, subnet, router)


def _gateway_nodes(work: Reconciliation, subnet: Subnet) -> list[Node]:
    """Return the nodes of ``gatewayNode`` in that order or, without it, those of ``gatewayNodeSelectors``."""
    nodes = {node.name: node for node in work.nodes}
    if subnet.spec.gateway_node:
        return [nodes[name] for name in subnet.gateway_nodes if name in nodes]
    selectors = subnet.spec.gateway_node_selectors
    selected = [
        node
        for node in nodes.values()
        if any(selector_matches(selector, node.labels) for selector in selectors)
    ]
    if (
        len(selected) > 1
        and not subnet.spec.enable_ecmp
        and all(node.name != subnet.status.activate_gateway for node in selected)
    ):
        work.notes.append(
            tr(
                "Kube-OVN chooses any selected node as the gateway of Subnet {name}. This prediction uses {node}.",
                name=subnet.name,
                node=selected[0].name,
            )
        )
    return selected


def ready_gateway_nodes(cluster: Cluster, subnet: Subnet) -> list[Endpoint]:
    """Return the nodes in ``gatewayNode`` that are ready, in that order."""
    ready = {node.name: node for node in cluster.inventory().endpoints if node.kind == "node" and node.ready}
    return [ready[name] for name in subnet.gateway_nodes if name in ready]
