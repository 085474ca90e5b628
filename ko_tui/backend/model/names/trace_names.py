"""The Kubernetes objects behind the ports, datapaths, port groups and addresses in a trace."""

from collections.abc import Sequence
from functools import partial

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import NODE_PORT, Endpoint
from ko_tui.backend.model.names.port_group_owners import port_group_owner
from ko_tui.ovn.explain.objects import ObjectNames
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.row_names import match_name

_OBJECT_KINDS = {
    "attachment": "Pod",
    "node": "Node",
    "pod": "Pod",
    "service": "Service",
    "vm": "VirtualMachine",
}


def trace_names(endpoints: Sequence[Endpoint], vpc: str = "") -> ObjectNames:
    """Return the names for a trace. An address that exists in two VPCs is named only if the source's ``vpc`` has it.

    Pods in the host's network are skipped, so that their address is named after the node.
    """
    objects = [
        (endpoint, object_of(endpoint))
        for endpoint in endpoints
        if endpoint.kind in _OBJECT_KINDS and not endpoint.host_network
    ]
    return ObjectNames(
        ports={endpoint.lsp: owner for endpoint, owner in objects if endpoint.lsp},
        datapaths=_datapaths(endpoints),
        port_groups=_node_port_groups(endpoints),
        addresses=_unique_addresses(objects, vpc),
        namespaces=frozenset(endpoint.namespace for endpoint in endpoints if endpoint.namespace),
    )


def with_lookups(cluster: Cluster, names: ObjectNames) -> ObjectNames:
    """Return names that look up the owners of port groups in a cluster. Use them only in a thread that may block."""
    return replace(names, find_port_group=partial(port_group_owner, cluster, names.namespaces))


def object_of(endpoint: Endpoint) -> ObjectRef:
    """Return the pod, VM, node or Service of an endpoint."""
    detail = endpoint.provider if endpoint.kind == "attachment" else ""
    name = endpoint.vm or endpoint.name
    return ObjectRef(_OBJECT_KINDS[endpoint.kind], name, namespace=endpoint.namespace, detail=detail)


def _datapaths(endpoints: Sequence[Endpoint]) -> dict[str, ObjectRef]:
    kinds = {}
    for endpoint in endpoints:
        kinds[endpoint.switch] = "Subnet"
        kinds[endpoint.vpc] = "Vpc"
    return {name: ObjectRef(kind, name) for name, kind in kinds.items() if name}


def _node_port_groups(endpoints: Sequence[Endpoint]) -> dict[str, ObjectRef]:
    """Return the port groups of the pods of a node, and of those of a subnet that leave through it."""
    groups = {}
    for switch, node in dict.fromkeys((endpoint.switch, endpoint.node) for endpoint in endpoints):
        if switch and node:
            groups[match_name(f"{NODE_PORT}{node}")] = ObjectRef("Node", node)
            groups[match_name(f"{switch}.{node}")] = ObjectRef(
                "Subnet", switch, owner=ObjectRef("Node", node)
            )
    return groups


def _unique_addresses(objects: Sequence[tuple[Endpoint, ObjectRef]], vpc: str) -> dict[str, ObjectRef]:
    """Return the owner of each address that has only one in a VPC, or in all VPCs for ""."""
    owners: dict[str, list[ObjectRef]] = {}
    for endpoint, owner in objects:
        if vpc and endpoint.vpc not in ("", vpc):
            continue
        for address in endpoint.ips:
            if owner not in owners.setdefault(address, []):
                owners[address].append(owner)
    return {address: candidates[0] for address, candidates in owners.items() if len(candidates) == 1}
