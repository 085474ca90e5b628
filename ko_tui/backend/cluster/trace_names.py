"""Trace names."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from ko_tui.backend.cluster.endpoints import Endpoint

if TYPE_CHECKING:
    from ko_tui.ovn.explain.objects import ObjectNames


# -- Names for explanations --


_OBJECT_KINDS = {
    "attachment": "Pod",
    "node": "Node",
    "pod": "Pod",
    "service": "Service",
    "vm": "VirtualMachine",
}


def trace_names(ends: Sequence[Endpoint], vpc: str = "") -> ObjectNames:
    """Return names for a trace. An address in two VPCs is named only when ``vpc`` (of the source) decides which.

    Pods in the host's network have the node's address and are left out, so that it stays the node's.
    """
    from ko_tui.ovn.explain.model import ObjectRef  # slow to import, and seldom needed
    from ko_tui.ovn.explain.objects import ObjectNames

    ports = dict[str, ObjectRef]()
    groups = dict[str, ObjectRef]()
    datapaths = dict[str, ObjectRef]()
    owners: dict[str, list[ObjectRef]] = {}  # of addresses
    namespaces = {end.namespace for end in ends}
    for end in ends:
        kind = _OBJECT_KINDS.get(end.kind)
        if end.switch:
            datapaths[end.switch] = ObjectRef("Subnet", end.switch)
        # The pods that leave by their node (kube-ovn pkg/controller, port groups).
        if end.switch and end.node:
            of_node = ObjectRef("Subnet", end.switch, owner=ObjectRef("Node", end.node))
            groups[f"{end.switch}.{end.node}".replace("-", ".")] = of_node
        if end.vpc:
            datapaths[end.vpc] = ObjectRef("Vpc", end.vpc)
        if kind is None or end.host_network:
            continue
        detail = end.provider if end.kind == "attachment" else ""
        reference = ObjectRef(kind, end.vm or end.name, namespace=end.namespace, detail=detail)
        if end.lsp:
            ports[end.lsp] = reference
        if vpc and end.vpc and end.vpc != vpc:
            continue
        for address in end.ips:
            if reference not in owners.setdefault(address, []):
                owners[address].append(reference)
    return ObjectNames(
        ports=ports,
        datapaths=datapaths,
        port_groups=groups,
        addresses={address: found[0] for address, found in owners.items() if len(found) == 1},
        namespaces=frozenset(namespaces - {""}),
    )
