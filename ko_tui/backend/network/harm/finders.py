"""Choose the packets that can show harm in a difference."""

from collections.abc import Iterator

from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.network.difference import Difference
from ko_tui.backend.network.harm.dhcp import dhcp_harm
from ko_tui.backend.network.harm.filters import filter_harm
from ko_tui.backend.network.harm.nat import nat_harm, ready_rules
from ko_tui.backend.network.harm.routing import (
    extra_row_harm,
    forgery_harm,
    gateway_harm,
    link_harm,
    port_harm,
    rule_harm,
)
from ko_tui.backend.network.harm.search import Search
from ko_tui.backend.network.harm.services import balancer_harm, service_harm, taken_address_harm
from ko_tui.backend.network.policies.written_rows.by_hand import ManualPolicyRow
from ko_tui.backend.network.policies.written_rows.differences import NoBasicAcl, PolicyDifference
from ko_tui.backend.network.policies.written_rows.unowned import DeletedPolicy
from ko_tui.backend.network.ports.node_rows import NoNodeGroup
from ko_tui.backend.network.ports.row_differences import (
    InOtherGatewayGroup,
    NoDhcpOptions,
    NoGatewayGroup,
    NoPortSecurity,
    NotInGatewayGroup,
    NotInNodeGroup,
    PortDifference,
)
from ko_tui.backend.network.services.rows import ServiceRows, TakenAddress
from ko_tui.backend.network.subnets.rows.differences import NatRows, RoutingDifference
from ko_tui.backend.network.subnets.rows.keys import PORT_GROUP
from ko_tui.backend.network.subnets.rows.unowned import FormerRouter
from ko_tui.ovn.addresses import in_networks


def find_harm(search: Search, difference: Difference) -> str:
    """Return a sentence about a packet that shows harm in a difference, or "". Raises KoError."""
    return next(_harm(search, difference), "")


def _harm(search: Search, difference: Difference) -> Iterator[str]:
    match difference:
        case NoBasicAcl():
            yield from dhcp_harm(search, difference)
            yield from filter_harm(search, difference)
        case PolicyDifference() | DeletedPolicy() | ManualPolicyRow() | NotInNodeGroup() | NoNodeGroup():
            yield from filter_harm(search, difference)
        case NoDhcpOptions() | RoutingDifference(case="dhcp"):
            yield from dhcp_harm(search, difference)
        case PortDifference():
            yield from _port_harm(search, difference)
        case ServiceRows():
            yield from service_harm(search, difference)
        case TakenAddress():
            yield from taken_address_harm(search, difference)
        case RoutingDifference():
            yield from _routing_harm(search, difference)
        case FormerRouter():
            yield from link_harm(search, difference, difference.vpc, ",".join(difference.networks))
        case _:
            yield from extra_row_harm(search, difference)


def _port_harm(search: Search, difference: PortDifference) -> Iterator[str]:
    match difference:
        case NotInGatewayGroup() | InOtherGatewayGroup() | NoGatewayGroup():
            return gateway_harm(search, difference)
        case NoPortSecurity():
            return forgery_harm(search, difference)
    return port_harm(search, difference)


def _routing_harm(search: Search, difference: RoutingDifference) -> Iterator[str]:
    owner = difference.owner
    if isinstance(difference, NatRows):
        rules = (rule for rule in ready_rules(search) if (rule.kind, rule.name) == (owner.kind, owner.name))
        yield from (harm for rule in rules for harm in nat_harm(search, rule))
    elif difference.case == "balancer":
        yield from balancer_harm(search, difference)
    elif difference.match or difference.table == PORT_GROUP:
        yield from rule_harm(search, difference)
    else:
        subnet = search.model.object(Subnet, owner.name) if owner.kind == "Subnet" else None
        networks = subnet.spec.cidr_block if subnet else difference.networks
        yield from link_harm(search, difference, difference.router, networks)
        for rule in ready_rules(search):
            is_behind = any(in_networks(address, networks) for address in rule.addresses)
            if is_behind or (owner.kind == "Vpc" and rule.status.vpc == owner.name):
                yield from nat_harm(search, rule)
