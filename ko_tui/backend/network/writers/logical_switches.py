"""Write or remove the logical switch of a Subnet, in the controller's order of steps.

Source: Kube-OVN 1.14 to 1.16, pkg/controller/subnet.go.
"""

from __future__ import annotations

from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.kinds.vpcs import Vpc
from ko_tui.backend.network.writers.load_balancers import vpc_balancers
from ko_tui.backend.network.writers.northbound import VENDOR_IDS
from ko_tui.backend.network.writers.northbound_draft import link, unlink
from ko_tui.backend.network.writers.reconciliation import Reconciliation
from ko_tui.backend.network.writers.subnet_acls import put_subnet_acls
from ko_tui.backend.network.writers.subnet_gateways import (
    SUBNET_PRIORITY,
    put_gateway,
    put_subnet_policies,
    remove_gateway,
)
from ko_tui.backend.network.writers.subnet_options import (
    put_dhcp_options,
    put_multicast_querier,
    put_router_advertisements,
    put_virtual_ports,
    remove_dhcp_options,
)
from ko_tui.backend.network.writers.topology_rows import (
    ROUTER,
    ROUTER_PORT,
    SWITCH,
    StaticRoute,
    connect,
    disconnect,
    is_ovn_subnet,
    of_family,
    policies_of,
    put_route,
    remove_policies,
    remove_route,
    with_prefix_lengths,
)
from ko_tui.backend.network.writers.underlay import (
    put_localnet_port,
    put_overlay_sets,
    put_service_policies,
    put_u2o_policies,
    remove_u2o_policies,
)
from ko_tui.ovn.addresses import ip_field
from ko_tui.ovn.ovsdb.rows import Row


def put_switch(work: Reconciliation, subnet: Subnet) -> None:
    """Write all rows of a Subnet. Raises InvalidFieldError at the step where the controller would stop."""
    router = work.draft.named(ROUTER, subnet.vpc)
    if router is None or not is_ovn_subnet(subnet):
        return
    _leave_old_u2o_router(work, subnet)
    switch = work.draft.ensure(SWITCH, subnet.name, external_ids=VENDOR_IDS)
    gateways = (
        subnet.spec.u2o_interconnection and subnet.u2o_interconnection_ips
    ) or subnet.spec.gateway.split(",")
    _put_router_port(work, subnet, router, gateways)
    put_multicast_querier(work, subnet, switch)
    put_dhcp_options(work, subnet, gateways)
    if work.flags.enable_lb is not False and subnet.name != work.flags.node_switch:
        for balancer in vpc_balancers(work, subnet.vpc):
            (link if subnet.spec.enable_lb is not False else unlink)(switch, "load_balancer", balancer)
    _put_routing(work, subnet, router)
    if subnet.spec.vlan:
        put_localnet_port(work, subnet)
    else:
        put_overlay_sets(work, subnet.vpc)
    put_virtual_ports(work, subnet)
    put_subnet_acls(work, subnet, switch)


def remove_switch(work: Reconciliation, subnet: Subnet) -> None:
    """Remove all rows of a deleted Subnet."""
    if router := work.draft.named(ROUTER, subnet.spec.vpc):
        _remove_routing(work, subnet, router)
        if not subnet.spec.vlan:
            put_overlay_sets(work, subnet.vpc)
    disconnect(work.draft, subnet.name, subnet.vpc)
    remove_dhcp_options(work, subnet)
    work.draft.delete(work.draft.named(SWITCH, subnet.name))


def source_routes(subnet: Subnet, table: str) -> list[StaticRoute]:
    """Return the routes from a Subnet of a custom VPC to its own gateway."""
    gateways = subnet.spec.gateway.split(",")
    return [
        StaticRoute("src-ip", cidr, hop, table) for cidr in subnet.cidrs if (hop := of_family(gateways, cidr))
    ]


def route_table(subnet: Subnet) -> str:
    return subnet.spec.route_table


def _leave_old_u2o_router(work: Reconciliation, subnet: Subnet) -> None:
    old_vpc = subnet.status.u2o_interconnection_vpc
    router = work.draft.named(ROUTER, old_vpc) if old_vpc else None
    if router is not None and not (subnet.spec.u2o_interconnection and old_vpc == subnet.vpc):
        disconnect(work.draft, subnet.name, old_vpc)
        if old_vpc == subnet.vpc:
            remove_u2o_policies(work, subnet, router)
            for route in source_routes(subnet, route_table(subnet)):
                remove_route(work.draft, router, route)


def _put_router_port(work: Reconciliation, subnet: Subnet, router: Row, gateways: list[str]) -> None:
    """Connect the switch to its router, or disconnect it. The port to an external network belongs to the Vpc."""
    vpc = work.object(Vpc, subnet.vpc)
    is_external = subnet.name == work.flags.external_gateway_switch and vpc and vpc.spec.enable_external
    if is_external and not subnet.spec.logical_gateway and (subnet.spec.vlan or not work.manifest.is_new):
        return
    if not subnet.is_routed:
        disconnect(work.draft, subnet.name, subnet.vpc)
        return
    networks = with_prefix_lengths(gateways, subnet.cidrs)
    mac = subnet.status.u2o_interconnection_mac if subnet.spec.u2o_interconnection else ""
    port = connect(work.draft, subnet.name, router, networks)
    port.update(networks=networks, mac=mac or port["mac"])
    put_router_advertisements(subnet, port)


def _put_routing(work: Reconciliation, subnet: Subnet, router: Row) -> None:
    _put_route_table(work, subnet)
    is_underlay = bool(subnet.spec.vlan) and not subnet.spec.logical_gateway
    if is_underlay and subnet.spec.u2o_interconnection:
        put_u2o_policies(work, subnet, router)
    if subnet.vpc != work.flags.cluster_router:
        _put_custom_routing(work, subnet, router)
    elif subnet.name == work.flags.node_switch:
        put_subnet_policies(work, subnet, router)
    elif not is_underlay:
        put_gateway(work, subnet, router)
    else:
        if not subnet.spec.u2o_interconnection:
            remove_u2o_policies(work, subnet, router)
        put_service_policies(work, subnet, router)


def _put_route_table(work: Reconciliation, subnet: Subnet) -> None:
    port = work.draft.named(ROUTER_PORT, f"{subnet.vpc}-{subnet.name}")
    if port is not None and (not subnet.spec.vlan or subnet.spec.u2o_interconnection):
        port["options"].pop("route_table", None)
        port["options"] |= {"route_table": table} if (table := route_table(subnet)) else {}


def _put_custom_routing(work: Reconciliation, subnet: Subnet, router: Row) -> None:
    if subnet.is_routed:
        put_subnet_policies(work, subnet, router)
    if subnet.is_routed and work.release >= (1, 14):
        for route in source_routes(subnet, ""):
            put_route(work.draft, router, route, work.vendor_ids_since_1_15)


def _remove_routing(work: Reconciliation, subnet: Subnet, router: Row) -> None:
    remove_u2o_policies(work, subnet, router)
    is_default = subnet.vpc == work.flags.cluster_router
    if is_default and subnet.spec.vlan and not subnet.spec.logical_gateway:
        return
    for cidr in subnet.cidrs:
        rows = policies_of(
            work.draft, router, priority=SUBNET_PRIORITY, match=f"{ip_field(cidr)}.dst == {cidr}"
        )
        remove_policies(work.draft, router, rows)
    if is_default:
        remove_gateway(work, subnet, router)
    else:
        for route in source_routes(subnet, route_table(subnet)):
            remove_route(work.draft, router, route)
