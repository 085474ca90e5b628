"""Write the ports, routes and policies of logical switches and routers. Source: Kube-OVN 1.14 to 1.16, pkg/ovs."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.network.writers.northbound_draft import NorthboundDraft
from ko_tui.backend.network.writers.reconciliation import VENDOR_IDS, stand_in_mac
from ko_tui.ovn.addresses import ip_field
from ko_tui.ovn.ovsdb.rows import Row

SWITCH = "Logical_Switch"
ROUTER = "Logical_Router"
SWITCH_PORT = "Logical_Switch_Port"
ROUTER_PORT = "Logical_Router_Port"
POLICY = "Logical_Router_Policy"
ROUTE = "Logical_Router_Static_Route"


class RouterPolicy(NamedTuple):
    priority: int
    match: str
    action: str = "allow"
    next_hops: tuple[str, ...] = ()


class StaticRoute(NamedTuple):
    """``policy`` is "dst-ip" or "src-ip"."""

    policy: str
    prefix: str
    next_hop: str
    table: str = ""


def of_family(addresses: Iterable[str], like: str) -> str:
    """Return the first of the addresses or CIDRs that has the IP family of ``like``, or ""."""
    return next((address for address in addresses if address and ip_field(address) == ip_field(like)), "")


def with_prefix_lengths(addresses: Sequence[str], cidrs: Sequence[str]) -> tuple[str, ...]:
    """Return the ``networks`` of a router port: each address with the length of the CIDR of its family."""
    return tuple(
        f"{address}/{cidr.partition('/')[2]}" for cidr in cidrs if (address := of_family(addresses, cidr))
    )


def add_switch_port(draft: NorthboundDraft, switch_name: str, name: str, **columns: Any) -> None:
    """Add a port to a switch, unless the port exists."""
    if draft.named(SWITCH_PORT, name) is None:
        columns["external_ids"] = {**VENDOR_IDS, "ls": switch_name, **columns.get("external_ids", {})}
        draft.add_child(draft.ensure(SWITCH, switch_name), "ports", SWITCH_PORT, name=name, **columns)


def add_router_port(draft: NorthboundDraft, router: Row, name: str, **columns: Any) -> Row:
    """Return the port with a name, which is created if it does not exist."""
    columns = {"external_ids": {**VENDOR_IDS, "lr": router["name"]}, **columns}
    columns["mac"] = columns.get("mac") or stand_in_mac(name)
    return draft.named(ROUTER_PORT, name) or draft.add_child(
        router, "ports", ROUTER_PORT, name=name, **columns
    )


def connect(draft: NorthboundDraft, switch: str, router: Row, networks: Sequence[str], mac: str = "") -> Row:
    """Connect a switch to a router, unless they are connected. Return the router's port."""
    name = f"{router['name']}-{switch}"
    columns = {"type": "router", "addresses": ("router",), "options": {"router-port": name}}
    add_switch_port(draft, switch, f"{switch}-{router['name']}", **columns)
    return add_router_port(draft, router, name, networks=tuple(networks), mac=mac)


def put_policy(
    draft: NorthboundDraft, router: Row, policy: RouterPolicy, external_ids: Mapping[str, str]
) -> None:
    """Add a policy. It replaces those with the same priority and match."""
    row = draft.keyed_child(router, "policies", POLICY, priority=policy.priority, match=policy.match)
    row.update(action=policy.action, nexthops=policy.next_hops, external_ids={**VENDOR_IDS, **external_ids})


def routes_of(draft: NorthboundDraft, router: Row) -> list[tuple[StaticRoute, Row]]:
    """Return the static routes of a router, each with its row."""
    return [
        (
            StaticRoute(
                row["policy"] or "dst-ip", row["ip_prefix"], row["nexthop"], row.get("route_table", "")
            ),
            row,
        )
        for row in draft.children(router, "static_routes", ROUTE)
    ]


def put_route(
    draft: NorthboundDraft, router: Row, route: StaticRoute, external_ids: Mapping[str, str]
) -> None:
    """Add a static route. It replaces those that differ only in their next hop."""
    existing = routes_of(draft, router)
    for other, row in existing:
        if other != route and other._replace(next_hop=route.next_hop) == route:
            draft.drop_child(router, "static_routes", ROUTE, row)
    if all(other != route for other, _ in existing):
        add_route(draft, router, route, external_ids)


def add_route(
    draft: NorthboundDraft, router: Row, route: StaticRoute, external_ids: Mapping[str, str]
) -> None:
    """Add a static route beside the existing ones."""
    columns = {"policy": route.policy, "ip_prefix": route.prefix, "nexthop": route.next_hop}
    draft.add_child(
        router,
        "static_routes",
        ROUTE,
        route_table=route.table,
        external_ids=dict(external_ids),
        **columns,
    )


def remove_route(draft: NorthboundDraft, router: Row, route: StaticRoute) -> None:
    for other, row in routes_of(draft, router):
        if other == route:
            draft.drop_child(router, "static_routes", ROUTE, row)


def is_ovn_subnet(subnet: Subnet) -> bool:
    """Return whether a Subnet has a logical switch. For others, Kube-OVN only hands out addresses."""
    return subnet.provider == "ovn" or subnet.provider.split(".")[2:] == ["ovn"]


def family_of(address: str) -> str:
    """Return "IPv4" or "IPv6"."""
    return "IPv6" if ":" in address else "IPv4"


def route_match(prefix: str, policy: str | None) -> tuple[int, str]:
    """Return the rank of a route, and the match for its packets. Kube-OVN's OVN ranks source routes lowest."""
    if policy == "src-ip":
        return -1, f"{ip_field(prefix)}.src == {prefix}"
    length = prefix.partition("/")[2]
    return int(length) if length.isdecimal() else 128, f"{ip_field(prefix)}.dst == {prefix}"
