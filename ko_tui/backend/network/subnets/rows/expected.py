"""Find the rows that an object should have, by running its writer on an empty database."""

from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

import msgspec

from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.ovn_nat import OvnNatRule
from ko_tui.backend.access.kinds.registry import KINDS, OVN_NAT_KINDS
from ko_tui.backend.access.kinds.services import RouterLBRule
from ko_tui.backend.access.kinds.subnets import Subnet, Vlan
from ko_tui.backend.access.kinds.vpcs import Vpc, VpcEgressGateway
from ko_tui.backend.model.fact import derived
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.releases import is_modelled
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.subnets.rows.keys import (
    COMPARED_TABLES,
    ROUTER_COLUMNS,
    NetworkRowKey,
    attached_balancers,
    row_name,
)
from ko_tui.backend.network.writers.egress_gateways import put_egress_gateway
from ko_tui.backend.network.writers.load_balancers import BALANCER, balancer_name, create_vpc_balancers
from ko_tui.backend.network.writers.logical_switches import put_switch, route_table, source_routes
from ko_tui.backend.network.writers.nat_rules import put_recorded_rule
from ko_tui.backend.network.writers.node_policies import put_node_policies
from ko_tui.backend.network.writers.northbound_draft import NorthboundDraft
from ko_tui.backend.network.writers.reconciliation import Reconciliation, ReconciliationError
from ko_tui.backend.network.writers.router_rules import put_router_balancers
from ko_tui.backend.network.writers.stable_objects import stable_object
from ko_tui.backend.network.writers.topology_rows import (
    ROUTER,
    SWITCH,
    add_route,
    is_ovn_subnet,
    remove_route,
    routes_of,
)
from ko_tui.backend.network.writers.vpc_external import put_bfd_port, put_wanted_ports
from ko_tui.backend.network.writers.vpcs import own_routes, put_router
from ko_tui.ovn.canonical_rows import canonical_row
from ko_tui.ovn.ovsdb.rows import Row

_EXTERNAL_VPC_LABEL = (
    "ovn.kubernetes.io/vpc_external"  # its router belongs to another system, such as OpenStack
)


def start_reconciliation(model: Model) -> Reconciliation:
    """Return a reconciliation without rows. If the flag --enable-lb is unknown, the load balancers show it."""
    work = Reconciliation(model)
    if work.flags.enable_lb is None:
        name = balancer_name(work, work.flags.cluster_router, "tcp", affinity=False)
        balancers = model.uuid_of(BALANCER, name) or attached_balancers(model, SWITCH, work.flags.default_ls)
        work.flags = msgspec.structs.replace(work.flags, enable_lb=bool(balancers))
    return work


class ExpectedRows(NamedTuple):
    """The rows of an object on ``router``. A key has several rows if the controller may write any of them.

    ``balancers`` are the names of the load balancers that its switch, or the router, has for it. Without
    ``is_complete``, the controller stops before its last step, and may leave older rows.
    """

    router: str
    rows: Mapping[NetworkRowKey, Sequence[Row]]
    balancers: Sequence[str] = ()
    is_complete: bool = True


@derived
def expected_rows(model: Model, kind: str, key: str) -> ExpectedRows | None:
    """Return the rows that an object should have; None if it is absent, in deletion or not ready."""
    item = stable_object(model, KINDS[kind], key)
    return None if item is None or item.metadata.deletion_timestamp else written_rows(model, item)


def written_rows(model: Model, item: TypedObject) -> ExpectedRows | None:
    """Return the rows that the controller would write for an object; None if it has not accepted it."""
    kind = item.kind
    work = start_reconciliation(model)
    name = _router_name(work, item)
    if not is_managed_vpc(model, name):
        return None
    router = work.draft.ensure(ROUTER, name)
    if kind == "Subnet" and work.flags.enable_lb:
        create_vpc_balancers(work, name)
    given = set() if kind == "Vpc" else set(_drafted_rows(work.draft))
    is_complete = True
    try:
        _WRITERS[kind](work, item, router)
    except ReconciliationError:
        is_complete = False
    rows = {key: rows for key, rows in _drafted_rows(work.draft).items() if key not in given}
    if kind == "Vpc":  # the switches of its external networks belong to their Subnets
        rows = {key: rows for key, rows in rows.items() if key.table != SWITCH}
    holder = work.draft.named(SWITCH, item.name) if kind == "Subnet" else router
    balancers = (
        [row["name"] for row in work.draft.children(holder, "load_balancer", BALANCER)] if holder else []
    )
    return ExpectedRows(name, rows, balancers, is_complete)


def needs_balancers(model: Model, item: TypedObject) -> bool:
    """Return whether the expected load balancers are certain. For an underlay, that depends on the release."""
    return is_modelled(model.image_release) or not (isinstance(item, Subnet) and item.spec.vlan)


def is_managed_vpc(model: Model, name: str) -> bool:
    """Return whether a Vpc exists and Kube-OVN writes its router."""
    vpc = model.object(Vpc, name)
    return vpc is not None and vpc.labels.get(_EXTERNAL_VPC_LABEL) != "true"


def _router_name(work: Reconciliation, item: TypedObject) -> str:
    """Return the Vpc in which an object should have rows; "" if the controller has not accepted the object."""
    default = work.flags.cluster_router
    if isinstance(item, OvnNatRule):
        return item.status.vpc if item.is_ready else ""
    if isinstance(item, Subnet):
        return (item.spec.vpc or default) if _is_accepted(work, item) else ""
    if isinstance(item, VpcEgressGateway) and not item.is_ready:
        return ""
    return item.name if isinstance(item, Vpc) else item.vpc or default


def _is_accepted(work: Reconciliation, subnet: Subnet) -> bool:
    has_failed = any(condition.status == "False" for condition in subnet.conditions)
    has_vlan = not subnet.spec.vlan or work.object(Vlan, subnet.spec.vlan) is not None
    return is_ovn_subnet(subnet) and has_vlan and not has_failed


def _put_vpc(work: Reconciliation, vpc: Vpc, router: Row) -> None:
    put_router(work, vpc, router)
    for subnet in work.subnets_of(vpc.name):
        _remove_source_routes(work, subnet, router)
    for route in set(own_routes(vpc)) - {route for route, _ in routes_of(work.draft, router)}:
        add_route(work.draft, router, route, {})  # of several next hops, the controller keeps any
    put_wanted_ports(work, vpc, router)
    put_bfd_port(work, vpc, router)
    rules = read_or((), work.objects, RouterLBRule)  # the check of their status reports that
    put_router_balancers(work, router, [rule for rule in rules if rule.is_ready])


def _put_subnet(work: Reconciliation, item: Subnet, router: Row) -> None:
    subnet = Subnet(msgspec.structs.replace(item.raw, spec={**item.raw.spec, "vpc": router["name"]}))
    if not subnet.spec.gateway:
        work.draft.ensure(SWITCH, subnet.name)
        raise ReconciliationError("the controller has not completed the spec")
    put_switch(work, subnet, router)
    if route_table(subnet):  # the Subnet and its Vpc move these routes between two tables
        _remove_source_routes(work, subnet, router)


def _remove_source_routes(work: Reconciliation, subnet: Subnet, router: Row) -> None:
    for route in (*source_routes(subnet, ""), *source_routes(subnet, route_table(subnet))):
        remove_route(work.draft, router, route)


def has_several_addresses(node: Node) -> bool:
    """Return whether a Node has several internal addresses of one IP family, so that its policies are not known."""
    addresses = node.internal_ips
    return len({":" in address for address in addresses}) < len(addresses)


def _put_node(work: Reconciliation, node: Node, router: Row) -> None:
    if has_several_addresses(node):
        raise ReconciliationError("several addresses of one family")
    put_node_policies(work, node, router)


_WRITERS: Mapping[str, Callable[[Reconciliation, Any, Row], None]] = {
    "Vpc": _put_vpc,
    "Subnet": _put_subnet,
    "Node": _put_node,
    "VpcEgressGateway": put_egress_gateway,
    **dict.fromkeys(OVN_NAT_KINDS, put_recorded_rule),
}
NETWORK_KINDS = tuple(_WRITERS)


def _drafted_rows(draft: NorthboundDraft) -> dict[NetworkRowKey, list[Row]]:
    parents = {uuid: switch["name"] for switch in draft.rows(SWITCH) for uuid in switch["ports"]}
    for router in draft.rows(ROUTER):
        parents.update(
            (uuid, router["name"]) for column in ROUTER_COLUMNS.values() for uuid in router[column]
        )
    rows: dict[NetworkRowKey, list[Row]] = {}
    for table in COMPARED_TABLES:
        for row in draft.rows(table):
            rows.setdefault(
                NetworkRowKey(table, row_name(table, row), parents.get(row["_uuid"], "")), []
            ).append(canonical_row(table, row))
    return rows
