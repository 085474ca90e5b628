"""Write the ACLs and the gateway of a Subnet as northbound rows.

Priorities and matches are those of Kube-OVN 1.12 to 1.17 (pkg/controller, pkg/ovs).
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ko_tui.backend.cluster.addresses import in_networks
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.source import SUBNETS
from ko_tui.backend.views import DEFAULT_VPC, Subnet
from ko_tui.backend.what_if.manifests import ObjectManifest, cannot_apply
from ko_tui.backend.what_if.northbound import DIRECTIONS, VENDOR_IDS, AclSpec, NorthboundTransaction, ip_field
from ko_tui.backend.what_if.notes import invalid_match_notes
from ko_tui.i18n import tr

_PRIVATE_DROP_PRIORITY = 1000
_PRIVATE_ALLOW_PRIORITY = 1001
_EAST_WEST_PRIORITY = 1900
_NODE_PRIORITY = 3000
_GATEWAY_POLICY_PRIORITY = 29000


def put_subnet(cluster: Cluster, manifest: ObjectManifest, transaction: NorthboundTransaction) -> None:
    """Write the ACLs of a Subnet, and the policies that lead to its gateway nodes. Raises UnsupportedChangeError."""
    subnet = Subnet(manifest.as_object())
    acls = []
    if subnet.private:
        join = Subnet(cluster.source.get(SUBNETS, "", "join"))
        acls += transaction.insert_acls(subnet.name, _private_acls(subnet, join))
    if manifest.spec.get("acls"):
        custom_acls = list(_east_west_acls(subnet))
        for index, acl in enumerate(manifest.spec["acls"]):
            transaction.notes += invalid_match_notes(f"spec.acls[{index}]", acl["match"])
            custom_acls.append(AclSpec(acl["direction"], int(acl["priority"]), acl["match"], acl["action"]))
        acls += transaction.insert_acls(subnet.name, custom_acls, {"subnet": subnet.name})
    transaction.change("Logical_Switch", {"name": subnet.name}, {"acls": acls})
    if any(
        manifest.spec.get(field) != manifest.old.spec.get(field) for field in ("gatewayType", "gatewayNode")
    ):
        _put_gateway(cluster, subnet, transaction)


def _private_acls(subnet: Subnet, join: Subnet) -> Iterator[AclSpec]:
    """Yield the ACLs that allow only the subnet itself, the nodes and ``allowSubnets``."""
    yield AclSpec("to-lport", _PRIVATE_DROP_PRIORITY, "ip", "drop")
    for cidr in subnet.cidrs:
        ip = ip_field(cidr)
        yield AclSpec("to-lport", _PRIVATE_ALLOW_PRIORITY, _between(cidr, cidr))
        for node_cidr in join.cidrs:
            if ip_field(node_cidr) == ip:
                yield AclSpec("to-lport", _NODE_PRIORITY, f"{ip}.src == {node_cidr}")
        for allowed in map(str.strip, subnet.allowed_subnets):
            if allowed and ip_field(allowed) == ip:
                match = f"({_between(cidr, allowed)}) || ({_between(allowed, cidr)})"
                yield AclSpec("to-lport", _PRIVATE_ALLOW_PRIORITY, match)


def _east_west_acls(subnet: Subnet) -> Iterator[AclSpec]:
    if subnet.allows_east_west_traffic:
        for cidr in subnet.cidrs:
            for direction in DIRECTIONS:
                yield AclSpec(direction.acl_direction, _EAST_WEST_PRIORITY, _between(cidr, cidr), "allow")


def _between(source: str, destination: str) -> str:
    ip = ip_field(source)
    return f"{ip}.src == {source} && {ip}.dst == {destination}"


def ready_gateway_nodes(cluster: Cluster, subnet: Subnet) -> list[Endpoint]:
    """Return the nodes in ``gatewayNode`` that are ready, in that order."""
    ready = {node.name: node for node in cluster.inventory().endpoints if node.kind == "node" and node.ready}
    return [ready[name] for name in subnet.gateway_nodes if name in ready]


def _put_gateway(cluster: Cluster, subnet: Subnet, transaction: NorthboundTransaction) -> None:
    """Write the policies of a centralized gateway in the default VPC. Raises UnsupportedChangeError for any other."""
    if subnet.gateway_type != "centralized" or subnet.vlan or subnet.vpc != DEFAULT_VPC:
        raise cannot_apply(f"Subnet {subnet.name}: spec.gatewayType")
    nodes = _active_gateway_nodes(cluster, subnet)
    if not nodes:
        transaction.notes.append(
            tr("No gateway node of Subnet {name} is ready. Its routes stay as they are.", name=subnet.name)
        )
        return
    added = [
        transaction.insert("Logical_Router_Policy", _gateway_policy(subnet, cidr, nodes))
        for cidr in subnet.cidrs
    ]
    removed = [
        policy
        for policy in transaction.rows("Logical_Router_Policy")
        if policy["priority"] == _GATEWAY_POLICY_PRIORITY
        and policy["external_ids"].get("subnet") == subnet.name
    ]
    transaction.mutate_router(DEFAULT_VPC, "policies", added, removed)


def _active_gateway_nodes(cluster: Cluster, subnet: Subnet) -> list[Endpoint]:
    """Return the nodes that forward: with ECMP all ready ones, otherwise the current gateway or the first."""
    nodes = ready_gateway_nodes(cluster, subnet)
    if subnet.ecmp:
        return nodes
    return [node for node in nodes if node.name == subnet.active_gateway] or nodes[:1]


def _gateway_policy(subnet: Subnet, cidr: str, nodes: Sequence[Endpoint]) -> dict[str, object]:
    ip = ip_field(cidr)
    join_addresses = [address for node in nodes for address in node.ips if in_networks(address, node.cidr)]
    return {
        "priority": _GATEWAY_POLICY_PRIORITY,
        "match": f"{ip}.src == {cidr}",
        "action": "reroute",
        "nexthops": [address for address in join_addresses if ip_field(address) == ip],
        "external_ids": {**VENDOR_IDS, "subnet": subnet.name},
    }
