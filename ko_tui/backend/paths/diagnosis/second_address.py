"""A pod can add an address to its own interface, as keepalived does. OVN floods ARP and ND for it, so it works."""

from __future__ import annotations

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.network.services.endpoints import known_backends
from ko_tui.texts.i18n import N_

SECOND_ADDRESS = N_("Whether a pod has added it as a second address was not checked.")


def may_be_second_address(cluster: Cluster, destination: Endpoint, address: str) -> bool:
    """Return whether an address without a port was dialled, or is an endpoint of a Service that names no pod."""
    if destination.kind == "address":
        return address in destination.ips
    return any(each.address == address and not each.pod for each in known_backends(cluster, destination))
