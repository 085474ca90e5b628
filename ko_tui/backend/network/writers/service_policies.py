"""Write the router policies for packets to a cluster IP that no load balancer has translated.

Source: Kube-OVN 1.17, pkg/controller/service_proxy_fallback.go.
"""

from collections.abc import Iterator

from ko_tui.backend.access.kinds.services import ServiceCIDR, ready_cidrs
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.writers.reconciliation import Reconciliation
from ko_tui.backend.network.writers.subnet_gateways import join_address
from ko_tui.backend.network.writers.topology_rows import RouterPolicy, of_family, put_policy
from ko_tui.ovn.addresses import in_networks, ip_field, split_addresses
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.ovn.row_names import service_proxy_group

DROP_PRIORITY = 29900
REROUTE_PRIORITY = 29800


def service_ranges(work: Reconciliation) -> list[str]:
    """Return the Service ranges that the controller uses. Since 1.17, ready ServiceCIDRs replace its flag."""
    # The check of the ServiceCIDRs' status reports a failed read.
    cidrs = ready_cidrs(read_or((), work.objects, ServiceCIDR)) if work.release >= (1, 17) else []
    return cidrs or (work.flags.service_cluster_ip_range or "10.96.0.0/12").split(",")


def put_range_policies(work: Reconciliation, subnet: Subnet, router: Row) -> None:
    """Drop such packets of a Subnet with load balancers. Otherwise each pod's own node must get them."""
    if work.release < (1, 17):
        return
    has_balancers = work.flags.enable_lb and subnet.spec.enable_lb is not False
    from_subnet = f'inport == "{router["name"]}-{subnet.name}"'
    for services in service_ranges(work):
        cidr = of_family(subnet.cidrs, services)
        if cidr and has_balancers:
            match = " && ".join((from_subnet, *_unbalanced(work, services)))
            put_policy(
                work.draft, router, RouterPolicy(DROP_PRIORITY, match, "drop"), {"subnet": subnet.name}
            )
        elif cidr and subnet.spec.gateway_type == "centralized":
            _put_reroutes(work, subnet, router, from_subnet, services)


def _unbalanced(work: Reconciliation, services: str) -> Iterator[str]:
    """Yield the terms that match a range of cluster IPs, without the addresses of the nodes' DNS caches."""
    field = f"{ip_field(services)}.dst"
    yield f"{field} == {services}"
    for address in split_addresses(work.flags.node_local_dns_ip or ""):
        if in_networks(address, services):
            yield f"{field} != {address}"


def _put_reroutes(work: Reconciliation, subnet: Subnet, router: Row, from_subnet: str, services: str) -> None:
    ip = ip_field(services)
    for node in work.nodes:
        if next_hop := join_address(node, services):
            pods = f"${service_proxy_group(subnet.name, node.name)}_{ip}"
            source = f"{ip}.src == {pods} && {ip}.src == {of_family(subnet.cidrs, services)}"
            policy = RouterPolicy(
                REROUTE_PRIORITY,
                f"{from_subnet} && {source} && {ip}.dst == {services}",
                "reroute",
                (next_hop,),
            )
            put_policy(work.draft, router, policy, {"subnet": subnet.name, "node": node.name})
