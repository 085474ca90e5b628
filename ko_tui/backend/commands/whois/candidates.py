"""The pods that can have an address or a name, found without listing all pods."""

from collections.abc import Collection, Iterable

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import NODE_PORT, Endpoint, pod_endpoints
from ko_tui.backend.access.cluster.inventory import Inventory, list_inventory
from ko_tui.backend.access.source import PODS, Cancel
from ko_tui.backend.model.facts.port_bindings import port_bindings
from ko_tui.backend.model.names.lookup import endpoint_of_port
from ko_tui.backend.model.unread import read_or
from ko_tui.ovn.packet import MAC

_NOT_PODS = ("node", "service")


def inventory_near(cluster: Cluster, addresses: Collection[str], cancel: Cancel | None) -> Inventory | None:
    """Return all nodes and Services, and the pods that may have these IP or MAC addresses. Raises ClusterError.

    A pod is found by its first IP address, by its logical port, or because it is pending and may have neither yet.
    Returns None if the ports cannot be read, or if one with such an address does not lead to its pod.
    """
    nics = _nics_by_port(cluster, addresses)
    if nics is None:
        return None
    for address in addresses:
        if not MAC.fullmatch(address):
            pods = cluster.source.list(PODS, field_selector=f"status.podIP={address}", cancel=cancel).items
            nics += (nic for pod in pods for nic in pod_endpoints(pod))
    pending = list_inventory(
        cluster.source, cluster.pool, pods={"field_selector": "status.phase=Pending"}, cancel=cancel
    )
    return replace(pending, endpoints=_in_order([*nics, *pending.endpoints]))


def _nics_by_port(cluster: Cluster, addresses: Collection[str]) -> list[Endpoint] | None:
    bindings = read_or(None, port_bindings, cluster)
    if bindings is None:
        return None
    nics = []
    for port in bindings.ports.values():
        if (
            port.type == "patch"
            or port.is_router_port
            or set(addresses).isdisjoint((port.mac, *port.addresses))
        ):
            continue
        nic = endpoint_of_port(cluster, port.name)
        if nic is not None and nic.lsp == port.name:
            nics.append(nic)
        elif "." in port.name or not port.name.startswith(NODE_PORT):
            return None
    return nics


def _in_order(endpoints: Iterable[Endpoint]) -> tuple[Endpoint, ...]:
    """Return distinct endpoints in the order of a whole inventory: the pods by name, then nodes and Services."""
    distinct = {endpoint.key: endpoint for endpoint in endpoints}.values()
    pods = sorted((nic for nic in distinct if nic.kind not in _NOT_PODS), key=lambda nic: nic.key)
    return (*pods, *(endpoint for endpoint in distinct if endpoint.kind in _NOT_PODS))
