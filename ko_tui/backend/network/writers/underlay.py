"""Write the localnet port of an underlay Subnet, and the policies between it and overlay subnets (U2O).

Source: Kube-OVN 1.14 to 1.16, pkg/controller/subnet.go and vlan.go.
"""

from collections.abc import Iterable, Iterator, Mapping

from ko_tui.backend.access.kinds.subnets import Subnet, Vlan
from ko_tui.backend.network.writers.reconciliation import VENDOR_IDS, Reconciliation
from ko_tui.backend.network.writers.service_policies import service_ranges
from ko_tui.backend.network.writers.subnet_gateways import (
    GATEWAY_PRIORITY,
    SUBNET_PRIORITY,
    join_address,
    node_group_match,
    put_node_groups,
)
from ko_tui.backend.network.writers.topology_rows import (
    RouterPolicy,
    add_switch_port,
    of_family,
    put_policy,
)
from ko_tui.ovn.addresses import ip_field
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.ovn.row_names import match_name

_U2O_PRIORITY = 29400
_PHYSICAL_GATEWAY_PRIORITY = 30050
_SAME_SUBNET_PRIORITY = 30060
U2O_IDS = {"isU2ORoutePolicy": "true"}
_OVERLAY_ONLY_IDS = {"isU2OOverlayOnlyRoutePolicy": "true"}
_SERVICE_IDS = {"isU2ONoLBRoutePolicy": "true"}
_FAMILIES = ("ip4", "ip6")


def put_localnet_port(work: Reconciliation, subnet: Subnet) -> None:
    """Write the port that leads to the physical network."""
    vlan = work.object(Vlan, subnet.spec.vlan)
    if vlan is None:
        return
    add_switch_port(
        work.draft,
        subnet.name,
        f"localnet.{subnet.name}",
        type="localnet",
        addresses=("unknown",),
        tag=vlan.tag,
        options={"network_name": vlan.spec.provider},
        external_ids={f"ipv{ip_field(cidr)[-1]}_network": cidr for cidr in subnet.cidrs},
    )


def put_overlay_sets(work: Reconciliation, vpc: str) -> None:
    """Write the address sets with the CIDRs of a VPC's overlay subnets, which exist since 1.15."""
    if work.release >= (1, 15):
        cidrs = [cidr for subnet in work.subnets_of(vpc) if not subnet.spec.vlan for cidr in subnet.cidrs]
        _put_sets(work, f"{vpc}.u2o_overlay_cidrs", cidrs, {"isU2OOverlayCIDRs": "true", "vpc": vpc})


def _put_sets(work: Reconciliation, prefix: str, addresses: Iterable[str], ids: Mapping[str, str]) -> None:
    """Write an address set for each IP family."""
    addresses = list(addresses)
    for ip in _FAMILIES:
        row = work.draft.ensure(
            "Address_Set", match_name(f"{prefix}.{ip}"), external_ids={**VENDOR_IDS, **ids}
        )
        row["addresses"] = tuple(address for address in addresses if ip_field(address) == ip)


def put_u2o_policies(work: Reconciliation, subnet: Subnet, router: Row) -> None:
    """Write the policies that send a Subnet's traffic to its physical gateway, except that for overlay subnets."""
    ids = {"subnet": subnet.name, **U2O_IDS}
    _put_sets(
        work, f"{subnet.name}.u2o_exclude_ip", (ip for node in work.nodes for ip in node.internal_ips), ids
    )
    if routes_overlay_only(subnet):
        put_overlay_sets(work, subnet.vpc)
    for cidr in subnet.cidrs:
        for policy, extra_ids in _u2o_policies(work, subnet, cidr):
            put_policy(work.draft, router, policy, {**ids, **extra_ids})


def _u2o_policies(
    work: Reconciliation, subnet: Subnet, cidr: str
) -> Iterator[tuple[RouterPolicy, Mapping[str, str]]]:
    ip = ip_field(cidr)
    gateway = (of_family(subnet.spec.gateway.split(","), cidr),)
    source = f"{ip}.src == {cidr}"
    destination = f"{ip}.dst == {cidr}"
    nodes = match_name(f"{subnet.name}.u2o_exclude_ip.{ip}")
    to_nodes = RouterPolicy(SUBNET_PRIORITY, f"{ip}.dst == ${nodes} && {source}", "reroute", gateway)
    if routes_overlay_only(subnet):
        overlay = match_name(f"{subnet.vpc}.u2o_overlay_cidrs.{ip}")
        yield RouterPolicy(_U2O_PRIORITY, f"{ip}.src == ${overlay} && {destination}"), _OVERLAY_ONLY_IDS
        yield to_nodes, _OVERLAY_ONLY_IDS
        yield RouterPolicy(_SAME_SUBNET_PRIORITY, f"{source} && {destination}"), _OVERLAY_ONLY_IDS
        yield RouterPolicy(_PHYSICAL_GATEWAY_PRIORITY, source, "reroute", gateway), {}
        return
    if subnet.vpc == work.flags.cluster_router:
        yield RouterPolicy(_U2O_PRIORITY, destination), {}
        yield to_nodes, {}
    yield RouterPolicy(GATEWAY_PRIORITY, source, "reroute", gateway), {}


def put_service_policies(work: Reconciliation, subnet: Subnet, router: Row) -> None:
    """Send the traffic for Services to each pod's node, if a U2O Subnet has no load balancers."""
    group_ids = {"lr": subnet.vpc, "ls": subnet.name, "u2o": "true"}
    has_balancers = work.flags.enable_lb and subnet.spec.enable_lb
    if has_balancers or not subnet.spec.u2o_interconnection:
        return
    service_cidrs = service_ranges(work)
    put_node_groups(work, subnet, lambda _: {**work.vendor_ids_since_1_15, **group_ids})
    for node in work.nodes:
        ids = {"subnet": subnet.name, "node": node.name, **U2O_IDS, **_SERVICE_IDS}
        for services in service_cidrs:
            cidr = of_family(subnet.cidrs, services)
            range_ids = {"svcCidr": services} if work.release >= (1, 17) else {}
            if cidr and (next_hop := join_address(node, cidr)):
                match = f"{node_group_match(subnet, node, cidr)} && {ip_field(cidr)}.dst == {services}"
                put_policy(
                    work.draft,
                    router,
                    RouterPolicy(_U2O_PRIORITY, match, "reroute", (next_hop,)),
                    ids | range_ids,
                )


def routes_overlay_only(subnet: Subnet) -> bool:
    """Return whether the router of an underlay Subnet only carries its traffic with overlay subnets."""
    return subnet.spec.u2o_features.overlay_only_routing
