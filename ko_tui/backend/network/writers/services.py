"""Write a Service as virtual addresses of load balancers.

Source: Kube-OVN 1.14 to 1.17, pkg/controller/service.go, endpoint_slice.go and service_nodeport.go.
"""

from collections.abc import Iterator, Sequence
from itertools import product
from typing import NamedTuple

from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.services import Service, ServicePort
from ko_tui.backend.model.model import Model
from ko_tui.backend.network.policies.acls import AclSpec
from ko_tui.backend.network.services.backends import Backend
from ko_tui.backend.network.writers.reconciliation import Reconciliation
from ko_tui.backend.network.writers.stable_objects import stable_objects
from ko_tui.ovn.addresses import canonical_text, ip_field
from ko_tui.ovn.explain.priorities import GUARD_PRIORITY
from ko_tui.ovn.packet import with_port

GUARD_ID = "kube-ovn.io/lb-ingress-guard"
"""The external ID that marks the ACL of :func:`node_port_guard`."""
_FIRST_WITH_NODE_PORTS = (1, 17, 2)
_FIRST_WITH_ENDING_BACKENDS = (1, 17, 5)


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
    """Yield each address and port of a Service. Those without targets need not be in a load balancer."""
    addresses = service.rule_vips or [*service.cluster_ips, *_balanced_outside(work, service)]
    if vip := service.ovn_annotation("switch_lb_vip"):
        addresses = [canonical_text(vip)]  # the controller does not split this one
    vips = [(port, address, port.port) for port in service.ports for address in addresses]
    vips += ((port, address, port.node_port) for port, address in _node_ports(work, service))
    for port, address, number in vips:
        yield ServiceVip(
            port.protocol.lower(), with_port(address, number), _targets(work, backends, address, port)
        )


def node_port_addresses(model: Model) -> Sequence[str]:
    """Return the addresses of all nodes that serve NodePorts, in the controller's order."""
    return sorted({address for node in stable_objects(model, Node) for address in node.node_port_ips})


def node_port_guard(work: Reconciliation, service: Service, switch: str) -> AclSpec:
    """Return the ACL that keeps clients on a switch's physical network from using OVN's balancer for NodePorts."""
    ports = " || ".join(
        f"({ip_field(address)}.dst == {address} && {port.protocol.lower()}.dst == {port.node_port})"
        for port, address in _node_ports(work, service)
    )
    return AclSpec(
        "from-lport", GUARD_PRIORITY, f'inport == "localnet.{switch}" && ({ports})', "drop", tier=0
    )


def _node_ports(work: Reconciliation, service: Service) -> list[tuple[ServicePort, str]]:
    """Return each port whose NodePort OVN balances for pods, with each address of a node."""
    ports = [port for port in service.ports if port.node_port]
    if work.version < _FIRST_WITH_NODE_PORTS or not ports:
        return []
    return list(product(ports, work.model.shared(node_port_addresses)))


def _targets(work: Reconciliation, backends: Sequence[Backend], address: str, port: ServicePort) -> list[str]:
    usable = [
        each for each in backends if each.ports.get(port.name) and ip_field(each.address) == ip_field(address)
    ]
    chosen = [backend for backend in usable if backend.ready]
    if not chosen and work.version >= _FIRST_WITH_ENDING_BACKENDS:
        chosen = [each for each in usable if each.is_terminating and each.conditions.serving is not False]
    return sorted(with_port(backend.address, backend.ports[port.name]) for backend in chosen)


def _balanced_outside(work: Reconciliation, service: Service) -> list[str]:
    """Return the addresses of a LoadBalancer that OVN balances on every node. Otherwise kube-proxy does."""
    is_local = service.external_traffic_policy == "Local"
    if work.release >= (1, 17):
        is_balanced = (
            not is_local
        )  # a local one is a template, with a value only on MetalLB's announcing node
    else:
        has_all = work.release == (1, 15) or work.version >= (1, 16, 3)
        is_balanced = bool(work.flags.enable_ovn_lb_prefer_local) and (is_local or has_all)
    return service.load_balancer_ips if is_balanced and service.type == "LoadBalancer" else []
