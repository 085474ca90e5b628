"""Give a pod the addresses that its name had at an earlier time. Kubernetes keeps only the pod of today."""

from __future__ import annotations

from datetime import datetime

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint, pod_endpoints
from ko_tui.backend.access.cluster.southbound_inventory import port_endpoint
from ko_tui.backend.access.objects import KubeObject

_HANDOVER_SECONDS = 5.0  # after the creation of a pod, in which the port may still be that of its predecessor


def nics_at_the_time(cluster: Cluster, pod: KubeObject) -> list[Endpoint]:
    """Return the NICs of a pod. Before it was created, they are those of an earlier pod with its name, if any.

    Later they are always its own, so that a port with wrong addresses is a fault.
    """
    nics = pod_endpoints(pod)
    created = pod.metadata.creation_timestamp
    if cluster.past_time is None or not created:
        return nics
    if cluster.past_time > datetime.fromisoformat(created).timestamp() + _HANDOVER_SECONDS:
        return nics
    first, *attached = (_with_port_of_the_time(cluster, nic) for nic in nics)
    return [replace(first, attached=tuple(attached)), *attached]


def _with_port_of_the_time(cluster: Cluster, nic: Endpoint) -> Endpoint:
    port = port_endpoint(cluster.database("sb"), nic.lsp) if nic.lsp else None
    if port is None or not port.ips:
        return nic
    nic = replace(nic, ips=port.ips, mac=port.mac, node=port.node or nic.node)
    if port.switch == nic.switch:
        return nic
    return replace(nic, switch=port.switch, vpc=port.vpc or nic.vpc, gateway=port.gateway, cidr=port.cidr)
