"""Find health checks of load balancers that use the address of a subnet's gateway.

The switch then answers ARP for the gateway with the MAC address of the checks. OVN 26.09 uses the router's MAC address
if the router has the load balancer too (tests/findings/health-check-from-gateway-address.sh).
"""

from collections.abc import Iterator

from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.facts.ports import binding
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.services.health_checks import HealthChecks, service_monitors
from ko_tui.texts.i18n import N_


class GatewayInHealthCheck(Problem, frozen=True):
    key = "subnet.gateway_health_check"
    severity = Severity.CRITICAL
    title = N_("A health check uses the gateway address {address}")
    many = N_("Health checks use {count} gateway addresses")
    evidence = N_("the check of backend {backend} uses it with MAC {mac}; router port {port} has {own}")
    impact = N_(
        "The switch answers ARP for the gateway with the wrong MAC address, so its pods cannot leave their subnet."
    )
    advice = N_(
        "Give the check an unused address of the subnet, or with OVN 26.09 add the load balancer to the "
        "router. See ip_port_mappings: ko-tui nbctl list Load_Balancer"
    )

    address: str
    backend: str
    mac: str
    port: str
    own: str


@HealthChecks.check_kinds(Subnet)
def check_sources(model: Model, subject: ObjectSubject, subnet: Subnet) -> Iterator[Problem]:
    """Check that no health check on a switch uses a gateway address with another MAC address."""
    name = f"{subnet.vpc or model.flags.cluster_router}-{subnet.name}"
    gateway = binding(model, name) if service_monitors(model) else None
    peer = binding(model, gateway.peer) if gateway else None
    if gateway is None or peer is None:
        return
    addresses = {address.partition("/")[0] for address in gateway.addresses}
    for monitor in service_monitors(model):
        address = str(monitor["src_ip"])
        mac = str(monitor["src_mac"])
        backend = binding(model, str(monitor["logical_port"])) if address in addresses else None
        if backend and backend.datapath == peer.datapath and gateway.mac != mac:
            addresses.remove(address)
            yield GatewayInHealthCheck(subject, address, str(monitor["ip"]), mac, name, gateway.mac)
