"""Write the logical switch of a Subnet, in the controller's order of steps.

Source: Kube-OVN 1.14 to 1.17, pkg/controller/subnet.go.
"""

from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.kinds.vpcs import Vpc
from ko_tui.backend.network.writers.load_balancers import vpc_balancers
from ko_tui.backend.network.writers.northbound_draft import link
from ko_tui.backend.network.writers.reconciliation import VENDOR_IDS, Reconciliation
from ko_tui.backend.network.writers.service_policies import put_range_policies
from ko_tui.backend.network.writers.subnet_acls import put_subnet_acls
from ko_tui.backend.network.writers.subnet_gateways import (
    put_gateway,
    put_subnet_policies,
)
from ko_tui.backend.network.writers.subnet_options import (
    put_dhcp_options,
    put_multicast_querier,
    put_router_advertisements,
    put_virtual_ports,
)
from ko_tui.backend.network.writers.topology_rows import (
    ROUTER_PORT,
    SWITCH,
    StaticRoute,
    connect,
    of_family,
    put_route,
    with_prefix_lengths,
)
from ko_tui.backend.network.writers.underlay import (
    put_localnet_port,
    put_overlay_sets,
    put_service_policies,
    put_u2o_policies,
)
from ko_tui.ovn.ovsdb.rows import Row


def put_switch(work: Reconciliation, subnet: Subnet, router: Row) -> None:
    """Write all rows of a Subnet. Raises ReconciliationError at the step where the controller would stop."""
    switch = work.draft.ensure(SWITCH, subnet.name, external_ids=VENDOR_IDS)
    gateways = (
        subnet.spec.u2o_interconnection and subnet.u2o_interconnection_ips
    ) or subnet.spec.gateway.split(",")
    _put_router_port(work, subnet, router, gateways)
    put_multicast_querier(work, subnet, switch)
    put_dhcp_options(work, subnet, gateways)
    if work.flags.enable_lb and subnet.spec.enable_lb is not False and subnet.name != work.flags.node_switch:
        for balancer in vpc_balancers(work, subnet.vpc):
            link(switch, "load_balancer", balancer)
    _put_routing(work, subnet, router)
    if subnet.spec.vlan:
        put_localnet_port(work, subnet)
    else:
        put_overlay_sets(work, subnet.vpc)
    put_virtual_ports(work, subnet)
    put_subnet_acls(work, subnet, switch)


def source_routes(subnet: Subnet, table: str) -> list[StaticRoute]:
    """Return the routes from a Subnet of a custom VPC to its own gateway."""
    gateways = subnet.spec.gateway.split(",")
    return [
        StaticRoute("src-ip", cidr, hop, table) for cidr in subnet.cidrs if (hop := of_family(gateways, cidr))
    ]


def route_table(subnet: Subnet) -> str:
    return subnet.spec.route_table


def _put_router_port(work: Reconciliation, subnet: Subnet, router: Row, gateways: list[str]) -> None:
    """Connect the switch to its router if it is routed. The port to an external network belongs to the Vpc."""
    vpc = work.object(Vpc, subnet.vpc)
    is_external = subnet.name == work.flags.external_gateway_switch and vpc and vpc.spec.enable_external
    if (is_external and not subnet.spec.logical_gateway) or not subnet.is_routed:
        return
    networks = with_prefix_lengths(gateways, subnet.cidrs)
    mac = subnet.status.u2o_interconnection_mac if subnet.spec.u2o_interconnection else ""
    put_router_advertisements(subnet, connect(work.draft, subnet.name, router, networks, mac))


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
        put_range_policies(work, subnet, router)
        put_gateway(work, subnet, router)
    else:
        put_service_policies(work, subnet, router)


def _put_route_table(work: Reconciliation, subnet: Subnet) -> None:
    port = work.draft.named(ROUTER_PORT, f"{subnet.vpc}-{subnet.name}")
    if port is not None and route_table(subnet) and (not subnet.spec.vlan or subnet.spec.u2o_interconnection):
        port["options"]["route_table"] = route_table(subnet)


def _put_custom_routing(work: Reconciliation, subnet: Subnet, router: Row) -> None:
    if subnet.is_routed:
        put_subnet_policies(work, subnet, router)
        for route in source_routes(subnet, ""):
            put_route(work.draft, router, route, work.vendor_ids_since_1_15)
