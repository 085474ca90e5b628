"""Write a Service as virtual addresses of load balancers.

Source: kube-ovn pkg/controller/endpoint.go, endpoint_slice.go and vpc.go.
"""

from __future__ import annotations

from collections.abc import Sequence

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.endpoints import Endpoint
from ko_tui.backend.cluster.label_selectors import format_selector
from ko_tui.backend.cluster.services import host_of
from ko_tui.backend.views import DEFAULT_VPC, Service
from ko_tui.backend.what_if.manifests import ObjectManifest, cannot_apply
from ko_tui.backend.what_if.northbound import NorthboundTransaction, ip_field
from ko_tui.backend.what_if.notes import selection_note
from ko_tui.backend.what_if.workloads import Workloads
from ko_tui.ovn.packet import with_port


def put_service(cluster: Cluster, manifest: ObjectManifest, transaction: NorthboundTransaction) -> None:
    """Write the ports and endpoints of a Service with a selector. Raises UnsupportedChangeError for any other."""
    service = Service(manifest.as_object())
    if not service.selector or not manifest.spec.get("clusterIPs"):
        raise cannot_apply(f"Service {service.key} without selector or cluster IP")
    workloads = Workloads(cluster, transaction.notes)
    selector = {"matchLabels": service.selector}
    pods = [pod for pod in workloads.pods(selector, None, service.namespace) if pod.ready]
    transaction.notes.append(selection_note(manifest, pods, format_selector(selector)))
    _replace_vips(transaction, service, _vips_by_load_balancer(service, pods, workloads))


def _replace_vips(
    transaction: NorthboundTransaction, service: Service, new_vips: dict[str, dict[str, str]]
) -> None:
    """Remove the addresses of a Service from all load balancers, and add ``new_vips``."""
    cluster_ips = service.cluster_ips
    for balancer in transaction.rows("Load_Balancer"):
        vips = {
            vip: backends for vip, backends in balancer["vips"].items() if host_of(vip) not in cluster_ips
        }
        vips |= new_vips.get(balancer["name"], {})
        if vips != balancer["vips"]:
            transaction.change("Load_Balancer", {"_uuid": balancer["_uuid"]}, {"vips": vips})


def _vips_by_load_balancer(
    service: Service, pods: Sequence[Endpoint], workloads: Workloads
) -> dict[str, dict[str, str]]:
    """Return the ``vips`` column that a Service needs in each load balancer, by the load balancer's name."""
    vpc = pods[0].vpc if pods else DEFAULT_VPC
    vips: dict[str, dict[str, str]] = {}
    for port in service.ports:
        target = port.target_port or port.port
        number = workloads.port_number(service.namespace, target) if isinstance(target, str) else target
        if number is None:
            continue
        name = _load_balancer_name(vpc, port.protocol.lower(), service.has_session_affinity)
        for cluster_ip in service.cluster_ips:
            if backends := _backends(pods, cluster_ip, number):
                vips.setdefault(name, {})[with_port(cluster_ip, port.port)] = backends
    return vips


def _backends(pods: Sequence[Endpoint], cluster_ip: str, port: int) -> str:
    return ",".join(
        with_port(ip, port) for pod in pods for ip in pod.ips if ip_field(ip) == ip_field(cluster_ip)
    )


def _load_balancer_name(vpc: str, protocol: str, has_affinity: bool) -> str:
    if vpc == DEFAULT_VPC:
        return (
            f"cluster-{protocol}-session-loadbalancer" if has_affinity else f"cluster-{protocol}-loadbalancer"
        )
    return f"vpc-{vpc}-{protocol}-sess-load" if has_affinity else f"vpc-{vpc}-{protocol}-load"
