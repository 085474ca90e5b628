"""The comparisons of this package. Causes come before their effects."""

from __future__ import annotations

from functools import partial

from ko_tui.backend.drift.comparison import for_objects, for_rows
from ko_tui.backend.drift.network import extra_rows, gateways, services
from ko_tui.backend.drift.network.expected import NETWORK_KINDS
from ko_tui.backend.drift.network.objects import compare_object
from ko_tui.backend.drift.network.rows import NAT
from ko_tui.backend.kinds.nat_gateways import VpcNatGateway
from ko_tui.backend.kinds.registry import KINDS
from ko_tui.backend.kinds.services import Service, SwitchLBRule
from ko_tui.backend.kinds.vpcs import VpcEgressGateway
from ko_tui.backend.writers.load_balancers import BALANCER
from ko_tui.backend.writers.topology_rows import POLICY, ROUTE, ROUTER, ROUTER_PORT, SWITCH

NETWORK_COMPARISONS = (
    *(for_objects(KINDS[kind], partial(compare_object, kind)) for kind in NETWORK_KINDS),
    for_objects(VpcEgressGateway, gateways.compare_egress_pods),
    for_objects(VpcNatGateway, gateways.compare_nat_gateway),
    for_rows(ROUTER_PORT, gateways.compare_gateway_nodes, ("name", "gateway_chassis")),
    for_rows(ROUTE, gateways.compare_learned_route),
    for_rows(ROUTER_PORT, extra_rows.compare_router_port),
    *(
        for_rows(table, partial(extra_rows.compare_datapath, table), ("name", "external_ids"))
        for table in (ROUTER, SWITCH)
    ),
    for_rows(POLICY, extra_rows.compare_policy),
    for_rows(ROUTE, extra_rows.compare_route),
    for_rows(NAT, extra_rows.compare_nat),
)
SERVICE_COMPARISONS = (
    for_objects(Service, services.compare_service),
    for_objects(SwitchLBRule, services.compare_switch_lb_rule),
    for_rows(BALANCER, services.compare_balancer, ("name", "vips")),
)
