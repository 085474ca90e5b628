"""Find health checks of load balancers that use the address of a subnet's gateway.

The switch then answers ARP for the gateway with the MAC address of the checks. OVN 26.09 uses the router's MAC address
if the router has the load balancer too (findings/health-check-from-gateway-address.sh).
"""

from __future__ import annotations

from collections.abc import Iterator

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.port_bindings import port_bindings
from ko_tui.backend.finding import Finding
from ko_tui.backend.model.ports import ROWS_MAX_AGE
from ko_tui.backend.status.faults import make_fault
from ko_tui.i18n import tr

_COLUMNS = ("ip", "logical_port", "src_ip", "src_mac")


def health_check_faults(cluster: Cluster) -> Iterator[Finding]:
    """Yield a fault for each gateway address that a health check on its switch uses with another MAC address."""
    monitors = cluster.rows("sb", "Service_Monitor", _COLUMNS, max_age=ROWS_MAX_AGE).value
    if not monitors:
        return
    ports = port_bindings(cluster, max_age=ROWS_MAX_AGE).ports
    gateways = {
        (ports[port.peer].datapath, address.partition("/")[0]): port
        for port in ports.values()
        if port.peer in ports and port.is_router_port
        for address in port.addresses
    }
    for monitor in sorted(monitors, key=lambda monitor: str(monitor["ip"])):
        backend = ports.get(str(monitor["logical_port"]))
        address = str(monitor["src_ip"])
        place = (backend.datapath if backend else "", address)
        if place in gateways and gateways[place].mac.lower() != str(monitor["src_mac"]).lower():
            gateway = gateways.pop(place)
            seen = tr(
                "the check of backend {backend} uses it with MAC {mac}; router port {port} has {own}",
                backend=monitor["ip"],
                mac=monitor["src_mac"],
                port=gateway.name,
                own=gateway.mac,
            )
            yield make_fault("subnet.gateway_health_check", address, seen, about="", port=gateway.name)
