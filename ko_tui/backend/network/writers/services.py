"""Write a Service as virtual addresses of load balancers.

Source: Kube-OVN 1.14 to 1.16, pkg/controller/service.go and endpoint_slice.go.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from ko_tui.backend.access.kinds.services import Service, ServicePort
from ko_tui.backend.network.services.backends import Backend
from ko_tui.backend.network.writers.reconciliation import Reconciliation
from ko_tui.ovn.addresses import canonical_text, ip_field
from ko_tui.ovn.packet import with_port


class ServiceVip(NamedTuple):
    """An entry of a load balancer. ``vip`` and the sorted ``targets`` are ``ADDRESS:PORT``."""

    protocol: str
    vip: str
    targets: list[str]


def owned_addresses(service: Service) -> list[str]:
    """Return the addresses that the controller removes from the load balancers when a Service is deleted."""
    if rule_vips := service.rule_vips:
        return rule_vips
    is_in_subnet = service.ovn_annotation("service_external_ip_from_subnet")
    return [*service.cluster_ips, *(service.load_balancer_ips if is_in_subnet else ())]


def service_vips(work: Reconciliation, service: Service, backends: Sequence[Backend]) -> Iterator[ServiceVip]:
    """Yield each address and port of a Service. Those without targets are in no load balancer."""
    addresses = service.rule_vips or [*service.cluster_ips, *_balanced_outside(work, service)]
    if vip := service.ovn_annotation("switch_lb_vip"):
        addresses = [canonical_text(vip)]  # the controller does not split this one
    for port in service.ports:
        for address in addresses:
            yield ServiceVip(
                port.protocol.lower(), with_port(address, port.port), _targets(backends, address, port)
            )


def _targets(backends: Sequence[Backend], address: str, port: ServicePort) -> list[str]:
    return sorted(
        with_port(backend.address, backend.ports[port.name])
        for backend in backends
        if backend.ready and backend.ports.get(port.name) and ip_field(backend.address) == ip_field(address)
    )


def _balanced_outside(work: Reconciliation, service: Service) -> list[str]:
    """Return the addresses of a LoadBalancer that OVN balances. Otherwise kube-proxy does."""
    if not work.flags.enable_ovn_lb_prefer_local or service.type != "LoadBalancer":
        return []
    is_balanced = (
        service.external_traffic_policy == "Local" or work.release == (1, 15) or work.release >= (1, 17)
    )
    return service.load_balancer_ips if is_balanced else []
