"""Write a Service as virtual addresses of load balancers.

Source: Kube-OVN 1.14 to 1.16, pkg/controller/service.go and endpoint_slice.go.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from typing import NamedTuple

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import pod_endpoints
from ko_tui.backend.access.cluster.label_selectors import format_selector
from ko_tui.backend.access.kinds.ips import Vip
from ko_tui.backend.access.kinds.services import Service, ServicePort
from ko_tui.backend.model.releases import always_shares_balancers
from ko_tui.backend.network.services.backends import SERVICE_NAME_LABEL
from ko_tui.backend.network.writers.ipam import allocate, chosen_address_note
from ko_tui.backend.network.writers.load_balancers import (
    PROTOCOLS,
    has_affinity,
    protocol_of,
    put_health_check,
    put_port_mappings,
    remove_port_mappings,
    remove_vip,
    unshared_balancers,
    vpc_balancer,
    vpc_balancers,
)
from ko_tui.backend.network.writers.manifests import ObjectManifest, cannot_apply, outside_ovn
from ko_tui.backend.network.writers.northbound import NorthboundTransaction
from ko_tui.backend.network.writers.notes import selection_note
from ko_tui.backend.network.writers.reconciliation import Reconciliation, reconciling
from ko_tui.backend.network.writers.service_backends import BalancerTarget, service_backends
from ko_tui.backend.network.writers.topology_rows import of_family
from ko_tui.ovn.addresses import canonical_text, ip_field, merge_lists
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.ovn.packet import host_of, with_port
from ko_tui.texts.i18n import tr

_LOCAL_BACKEND_SOURCE = "0.0.0.0"  # in ip_port_mappings, where no health check needs an address


class ServiceVip(NamedTuple):
    """An entry of a load balancer. ``vip`` and the sorted ``targets`` are ``ADDRESS:PORT``."""

    protocol: str
    vip: str
    targets: list[str]


def put_service(cluster: Cluster, manifest: ObjectManifest, transaction: NorthboundTransaction) -> None:
    """Write the ports and endpoints of a Service."""
    with reconciling(cluster, manifest, transaction) as work:
        if not has_load_balancers(work):
            return
        service = Service(manifest.as_object())
        if Service(manifest.old).type in ("NodePort", "LoadBalancer"):
            work.report_node_fields("type", "externalTrafficPolicy", "loadBalancerSourceRanges")
        work.report_node_fields("externalIPs")
        old = Service(manifest.old)
        backends = service_backends(work, service)
        if old.selector and not service.selector:
            backends *= 2  # the slices of the selector stay, and Kubernetes also mirrors its Endpoints object
        update_service(work, old, service, backends)


def delete_service(cluster: Cluster, manifest: ObjectManifest, transaction: NorthboundTransaction) -> None:
    """Remove the addresses of a Service."""
    with reconciling(cluster, manifest, transaction) as work:
        if has_load_balancers(work):
            remove_service(work, Service(manifest.old))


def put_endpoint_slice(
    cluster: Cluster, manifest: ObjectManifest, transaction: NorthboundTransaction
) -> None:
    """Write the Service of an EndpointSlice again."""
    with reconciling(cluster, manifest, transaction) as work:
        key = f"{manifest.namespace}/{manifest.labels.get(SERVICE_NAME_LABEL)}"
        for item in work.objects(Service):
            if item.key == key and has_load_balancers(work):
                _put_vips(
                    work,
                    item,
                    service_backends(work, item),
                    _own_balancers(work, item, owned_addresses(item)),
                )


def delete_endpoint_slice(_: Cluster, manifest: ObjectManifest, transaction: NorthboundTransaction) -> None:
    """Write nothing: the controller does not watch for the deletion of a slice."""
    transaction.notes.append(
        tr(
            "Kube-OVN keeps the backends of {name} until its Service or another slice changes.",
            name=manifest.title,
        )
    )


def has_load_balancers(work: Reconciliation) -> bool:
    """Return whether Kube-OVN handles Services. If not, add a finding."""
    if work.flags.enable_lb is False:
        work.findings.append(outside_ovn(work.manifest, ["--enable-lb=false"]))
    return work.flags.enable_lb is not False


def update_service(
    work: Reconciliation, old: Service, service: Service, backends: Sequence[BalancerTarget]
) -> None:
    """Remove the addresses that a Service no longer has, and write the others."""
    addresses = {*owned_addresses(old), *owned_addresses(service)}
    own = _own_balancers(work, service, addresses)
    for balancer in vpc_balancers(work, _recorded_vpc(work, service)):
        wanted = _vips(service, protocol_of(balancer))
        for vip in list(balancer["vips"]):
            is_wanted = has_affinity(balancer) == service.has_session_affinity and vip in wanted
            if host_of(vip) in addresses and not is_wanted:
                remove_vip(work, balancer, vip)
    _note_selection(work, service, backends)
    _put_vips(work, service, backends, own)


def _own_balancers(work: Reconciliation, service: Service, addresses: Collection[str]) -> list[Row]:
    """Return the unshared load balancers with these addresses. Raises UnsupportedChangeError for backends by node."""
    rows = unshared_balancers(work, _recorded_vpc(work, service))
    if rows and (service.spec.internal_traffic_policy == "Local" or service.spec.traffic_distribution):
        raise cannot_apply(work.manifest.title)
    own = [row for row in rows if any(host_of(vip) in addresses for vip in row["vips"])]
    if any(row["options"].get(option) == "true" for row in own for option in ("template", "distributed")):
        raise cannot_apply(work.manifest.title)
    return own


def _balancer_for(
    work: Reconciliation, service: Service, vpc: str, entry: ServiceVip, own: Sequence[Row]
) -> Row | None:
    """Return the load balancer that gets an address. Raises UnsupportedChangeError if the controller may add one."""
    affinity = service.has_session_affinity
    fitting = [row for row in own if (protocol_of(row), has_affinity(row)) == (entry.protocol, affinity)]
    if fitting and vpc == _recorded_vpc(work, service):
        return max(fitting, key=lambda row: entry.vip in row["vips"])
    shared = vpc_balancer(work, vpc, entry.protocol, affinity=affinity)
    if shared is None and not always_shares_balancers(work.release):
        raise cannot_apply(work.manifest.title)
    return shared


def remove_service(work: Reconciliation, service: Service) -> None:
    """Remove the addresses of a Service from the load balancers of its VPC."""
    _own_balancers(work, service, owned_addresses(service))  # raises for a template
    for protocol in PROTOCOLS:
        for vip in _vips(service, protocol):
            _remove_from_all(work, _recorded_vpc(work, service), protocol, vip)


def _remove_from_all(work: Reconciliation, vpc: str, protocol: str, vip: str) -> None:
    for balancer in vpc_balancers(work, vpc):
        if protocol_of(balancer) != protocol:
            continue
        if work.flags.enable_ovn_lb_prefer_local:
            remove_port_mappings(balancer, vip)
        remove_vip(work, balancer, vip)


def owned_addresses(service: Service) -> list[str]:
    """Return the addresses that the controller removes from the load balancers when a Service is deleted."""
    if rule_vips := service.rule_vips:
        return rule_vips
    is_in_subnet = service.ovn_annotation("service_external_ip_from_subnet")
    return [*service.cluster_ips, *(service.load_balancer_ips if is_in_subnet else ())]


def _vips(service: Service, protocol: str) -> list[str]:
    ports = [port.port for port in service.ports if port.protocol.lower() == protocol]
    return [with_port(address, port) for address in owned_addresses(service) for port in ports]


def _recorded_vpc(work: Reconciliation, service: Service) -> str:
    """Return the VPC in which the controller last wrote a Service."""
    return service.ovn_annotation("vpc") or work.flags.cluster_router


def _note_selection(work: Reconciliation, service: Service, backends: Sequence[BalancerTarget]) -> None:
    if not service.selector:
        return
    pods = {backend.pod.key: backend.pod for backend in backends if backend.ready and backend.pod}
    selected = [nic for pod in pods.values() for nic in pod_endpoints(pod.raw)[:1]]
    work.notes.append(
        selection_note(work.manifest, selected, format_selector({"matchLabels": service.selector}))
    )
    for port in service.ports:
        if pods and not any(port.name in backend.ports for backend in backends):
            work.notes.append(tr("No pod has a port named {name}.", name=port.target_port))


def _location(work: Reconciliation, service: Service, backends: Sequence[BalancerTarget]) -> tuple[str, str]:
    """Return the VPC whose load balancers get a Service, and the Subnet from which its health checks are sent."""
    vpc = service.ovn_annotation("logical_router")
    subnet = service.ovn_annotation("logical_switch")
    if vpc and subnet and work.release >= (1, 15):
        return vpc, subnet
    nics = [(backend.pod, backend.nic) for backend in backends if backend.pod and backend.nic]
    routers = (pod.ovn_annotation("logical_router", nic.provider) for pod, nic in nics)
    vpc = next(filter(None, routers), _recorded_vpc(work, service))
    return vpc, nics[0][1].switch if nics else "ovn-default"


def _put_vips(
    work: Reconciliation, service: Service, backends: Sequence[BalancerTarget], own: Sequence[Row]
) -> None:
    vpc, subnet = _location(work, service, backends)
    for entry in service_vips(work, service, backends):
        protocol, vip, targets = entry
        balancer = _balancer_for(work, service, vpc, entry, own) if targets else None
        if balancer is None:
            _remove_from_all(work, vpc, protocol, vip)
            continue
        if sorted(balancer["vips"].get(vip, "").split(",")) != targets:
            balancer["vips"][vip] = ",".join(targets)
        _put_backend_ports(work, service, balancer, vip, backends, subnet)


def service_vips(
    work: Reconciliation, service: Service, backends: Sequence[BalancerTarget]
) -> Iterator[ServiceVip]:
    """Yield each address and port of a Service. Those without targets are in no load balancer."""
    addresses = service.rule_vips or [*service.cluster_ips, *_balanced_outside(work, service)]
    if vip := service.ovn_annotation("switch_lb_vip"):
        addresses = [canonical_text(vip)]  # the controller does not split this one
    for port in service.ports:
        for address in addresses:
            yield ServiceVip(
                port.protocol.lower(), with_port(address, port.port), _targets(backends, address, port)
            )


def _targets(backends: Sequence[BalancerTarget], address: str, port: ServicePort) -> list[str]:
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


def _prefers_local_backends(work: Reconciliation, service: Service) -> bool:
    policies = {
        "LoadBalancer": service.external_traffic_policy,
        "ClusterIP": service.spec.internal_traffic_policy,
    }
    return bool(work.flags.enable_ovn_lb_prefer_local) and policies.get(service.type) == "Local"


def _has_health_check(work: Reconciliation, service: Service) -> bool:
    if all(":" in vip for vip in service.rule_vips):
        return False
    if work.release < (1, 15):
        return bool(service.selector)
    return service.ovn_annotation("service_health_check") != "false"


def _put_backend_ports(
    work: Reconciliation,
    service: Service,
    balancer: Row,
    vip: str,
    backends: Sequence[BalancerTarget],
    subnet: str,
) -> None:
    """Write the logical ports of the backends, which health checks and the choice of a local backend need."""
    if _prefers_local_backends(work, service):
        source = _LOCAL_BACKEND_SOURCE
    elif _has_health_check(work, service):
        source = _health_check_source(work, subnet, vip)
    else:
        return
    mappings = {}
    for backend in backends:
        if backend.pod and not backend.pod.is_terminating:
            is_bracketed = ":" in backend.address and work.release >= (1, 15)
            port = backend.nic.lsp if backend.nic else f"{backend.pod.name}.{backend.pod.namespace}"
            mappings[f"[{backend.address}]" if is_bracketed else backend.address] = f"{port}:{source}"
    put_port_mappings(work, balancer, vip, mappings)
    if _has_health_check(work, service):
        put_health_check(work, balancer, vip, subnet)


def _health_check_source(work: Reconciliation, subnet_name: str, vip: str) -> str:
    """Return the address of the Vip that is named after a Subnet. The controller creates it on first use."""
    existing = work.object(Vip, subnet_name)
    subnet = work.subnet(subnet_name)
    if existing is not None:
        address = of_family(merge_lists(existing.status.v4_ip, existing.spec.v4_ip), host_of(vip))
    elif subnet is not None:
        address = of_family(allocate(work.cluster, subnet), host_of(vip))
    else:
        return ""
    if existing is None or is_moved_rule(work.manifest):
        work.notes.append(chosen_address_note(f"Vip {subnet_name}", [address]))
    return address


def is_moved_rule(manifest: ObjectManifest) -> bool:
    """Return whether the controller recreates the Service of a rule, and may recreate the Vip of its checks."""
    is_moved = bool({"vip", "ovnEip", "vpc", "namespace"} & manifest.changed_fields)
    return manifest.kind in ("SwitchLBRule", "RouterLBRule") and not manifest.is_new and is_moved
