"""Compare the objects of Kubernetes with the rows that kube-ovn-controller writes for them in the NB database."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence

from ko_tui.backend.cluster.addresses import in_networks, parse_networks
from ko_tui.backend.cluster.all_nodes import map_parallel
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.controller import controller_flags
from ko_tui.backend.cluster.endpoints import has_port
from ko_tui.backend.cluster.northd import vlan_setting
from ko_tui.backend.cluster.row_query import RowQuery
from ko_tui.backend.cluster.static_routes import unused_routes
from ko_tui.backend.finding import Finding
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import KUBE_OVN_KINDS, NETWORK_POLICIES, NODES, Cancel, NotFoundError
from ko_tui.backend.status.address_requests import missing_parents
from ko_tui.backend.status.clock import is_recent
from ko_tui.backend.status.custom_resources import PARALLEL_LISTS
from ko_tui.backend.status.faults import make_fault
from ko_tui.backend.status.ports import ROWS_MAX_AGE
from ko_tui.backend.views import Node, Subnet
from ko_tui.catalog import text_for
from ko_tui.errors import KoError
from ko_tui.i18n import N_, tr
from ko_tui.ovn.ovsdb.rows import Row, many

_RESOURCES = {
    "NetworkPolicy": NETWORK_POLICIES,
    **{
        kind: KUBE_OVN_KINDS[kind]
        for kind in ("Vpc", "Subnet", "Vlan", "SecurityGroup", "OvnFip", "OvnSnatRule")
    },
}
_UNUSED_ROUTE_TEXTS = {
    "network": N_("{prefix} → {hop}: no network of the router contains the next hop"),
    "policy": N_("policy {prefix} → {hop}: no network of the router contains the next hop"),
    "switch": N_("{prefix} → {hop}: the router's port to the next hop is on no switch"),
    "transit": N_("{prefix} → {hop}: learned by ovn-ic, and its transit switch is gone"),
}

_QUERIES = (
    RowQuery("nb", "Logical_Switch", ("name",)),
    RowQuery("nb", "Logical_Router_Port", ("name",)),
    RowQuery("nb", "Logical_Switch_Port", ("name", "tag"), ('type!=""',)),
    RowQuery("nb", "Logical_Switch_Port", ("addresses", "port_security"), ("port_security!=[]",)),
    RowQuery("nb", "Logical_Router", ("name", "policies", "static_routes")),
    RowQuery("nb", "Port_Group", ("external_ids", "acls")),
    RowQuery("nb", "NAT", ("external_ip", "logical_ip")),
)

_RowName = tuple[str, str]
"""A table and the name of a row. A port group is named by its owner, and a NAT rule by its two addresses."""


def missing_rows(cluster: Cluster, cancel: Cancel | None = None) -> list[Finding]:
    """Return a fault for each object that OVN lacks a row for, or that cannot work as it is. Raises KoError."""
    northbound = _Northbound(cluster)
    faults = [*_route_faults(cluster), *_default_router_faults(cluster, northbound.routers)]
    vips = _vips_without_policy(cluster, northbound.secured_ports)
    nodes = map(Node, cluster.source.list(NODES, cancel=cancel).items)
    ready_nodes = {node.name for node in nodes if node.is_ready}
    enforces_policies = northbound.enforces_policies and controller_flags(cluster).enable_np is not False
    for kind, item in _settled_objects(cluster, cancel):
        if kind == "NetworkPolicy" and not enforces_policies:
            continue
        if kind == "Subnet":
            faults += _gateway_faults(Subnet(item), ready_nodes)
            faults += _vip_faults(Subnet(item), vips, controller_flags(cluster).cluster_router)
        elif kind == "Vlan":
            faults += _tag_faults(cluster, item, northbound.tags)
        faults += _row_faults(cluster, kind, item, northbound.names)
    return faults


class _Northbound:
    """The rows that the objects are compared with."""

    def __init__(self, cluster: Cluster) -> None:
        switches, router_ports, ports, self.secured_ports, self.routers, groups, nat_rules = (
            rows.value for rows in cluster.select(_QUERIES, max_age=ROWS_MAX_AGE)
        )
        self.names: set[_RowName] = set()
        self._add_names("Logical_Switch", switches)
        self._add_names("Logical_Router_Port", router_ports)
        self._add_names("Logical_Switch_Port", ports)
        self.tags = {str(port["name"]): next(iter(many(port["tag"])), 0) for port in ports}
        self._add_names("Logical_Router", self.routers)
        # Without NetworkPolicies, or if kube-ovn-controller ignores them, the port groups of nodes have no ACLs.
        self.enforces_policies = False
        for group in groups:
            owners = group["external_ids"] or {}
            self.names.update(("Port_Group", f"{kind}/{name}") for kind, name in owners.items())
            self.enforces_policies |= bool(group["acls"]) and "node" in owners
        for rule in nat_rules:
            self.names.add(("NAT", f"{rule['external_ip']} {rule['logical_ip']}"))

    def _add_names(self, table: str, rows: Sequence[Row]) -> None:
        self.names.update((table, str(row["name"])) for row in rows)


def _settled_objects(cluster: Cluster, cancel: Cancel | None) -> Iterator[tuple[str, KubeObject]]:
    """Yield each object with its kind, except those that are new or are being deleted."""

    def list_kind(kind: str) -> Sequence[KubeObject]:
        try:
            return cluster.source.list(_RESOURCES[kind], cancel=cancel).items
        except NotFoundError:  # an older release lacks this kind
            return ()

    for kind, items in map_parallel(_RESOURCES, list_kind, parallel=PARALLEL_LISTS, cancel=cancel):
        if isinstance(items, KoError):
            raise items
        for item in items:
            if not item.metadata.deletion_timestamp and not is_recent(
                cluster, item.metadata.creation_timestamp
            ):
                yield kind, item


def _route_faults(cluster: Cluster) -> Iterator[Finding]:
    for route in unused_routes(cluster):
        if route.why != "bfd":  # the BFD session has its own fault
            seen = tr(_UNUSED_ROUTE_TEXTS[route.why], prefix=route.prefix, hop=route.hop)
            yield make_fault(
                "route.unused", route.router, seen, case="transit" if route.why == "transit" else ""
            )


def _default_router_faults(cluster: Cluster, routers: Sequence[Row]) -> Iterator[Finding]:
    default_vpc = controller_flags(cluster).cluster_router
    for router in routers:
        policies = len(many(router["policies"]))
        routes = len(many(router["static_routes"]))
        if router["name"] == default_vpc and not (policies and routes):
            seen = text_for("checks.router.policies.evidence", policies=policies, routes=routes)
            yield make_fault(
                "router.policies",
                default_vpc,
                seen,
                policies=policies,
                routes=routes,
                namespace=cluster.namespace,
            )


def _vips_without_policy(cluster: Cluster, ports: Sequence[Row]) -> list[str]:
    """Return the extra addresses that port security allows, and that are in no address set of a routing policy."""
    vips: set[str] = set()
    for port in ports:
        extra = _addresses(port, "port_security") - _addresses(port, "addresses")
        vips.update(address for address in extra if "/" not in address and parse_networks(address))
    if vips:
        for address_set in cluster.rows("sb", "Address_Set", ("addresses",), max_age=ROWS_MAX_AGE).value:
            vips.difference_update(many(address_set["addresses"]))
    return sorted(vips)


def _addresses(port: Row, column: str) -> set[str]:
    return set(" ".join(many(port[column])).split())


def _gateway_faults(subnet: Subnet, ready_nodes: Collection[str]) -> Iterator[Finding]:
    if subnet.gateway_type != "centralized":
        return
    gateways = [subnet.active_gateway] if subnet.active_gateway else list(filter(None, subnet.gateway_nodes))
    if not gateways and subnet.has_gateway_node_selectors:
        return  # which nodes are selected is not known
    if not any(node in ready_nodes for node in gateways):
        yield make_fault("subnet.gateway", subnet.name, ", ".join(gateways) or tr("none"))


def _vip_faults(subnet: Subnet, vips: Sequence[str], default_vpc: str) -> list[Finding]:
    """Return the VIPs that cannot leave the cluster, because a distributed gateway routes by the pods of each node."""
    if subnet.gateway_type != "distributed" or subnet.vlan or subnet.vpc != default_vpc:
        return []
    return [make_fault("subnet.vip", subnet.name, vip) for vip in vips if in_networks(vip, subnet.cidr_block)]


def _tag_faults(cluster: Cluster, vlan: KubeObject, tags: Mapping[str, object]) -> Iterator[Finding]:
    for subnet in vlan.status.get("subnets") or ():
        vlan_id = int(vlan.spec.get("id") or 0)
        tag = tags.get(f"localnet.{subnet}")
        if tag not in (None, vlan_id):
            seen = text_for("checks.subnet.tag.evidence", vlan=vlan.name, id=vlan_id, tag=tag)
            setting = vlan_setting(cluster, f"localnet.{subnet}", vlan_id)
            yield make_fault("subnet.tag", subnet, seen, vlan=vlan.name, id=vlan_id, tag=tag, setting=setting)


def _row_faults(cluster: Cluster, kind: str, item: KubeObject, existing: set[_RowName]) -> Iterator[Finding]:
    """Yield a fault for the first row of an object that does not exist."""
    table = next((table for table, name in _expected_rows(kind, item) if (table, name) not in existing), "")
    if not table:
        return
    parent = next(missing_parents(cluster, Subnet(item)), ()) if kind == "Subnet" else ()
    if parent:
        seen = tr("{kind} {name} does not exist", kind=parent[0], name=parent[1])
    elif table.endswith("_Port"):
        seen = tr("no port to its router: its pods reach only each other")
    else:
        seen = tr("the table {table} has no row for it", table=table)
    yield make_fault(
        "object.missing",
        item.key,
        seen,
        case="parent" if parent else kind,
        kind=kind,
        parent=" ".join(parent),
        namespace=cluster.namespace,
    )


def _expected_rows(kind: str, item: KubeObject) -> list[_RowName]:
    match kind:
        case "Vpc":
            return [("Logical_Router", item.name)]
        case "Subnet":
            return _subnet_rows(Subnet(item))
        case "SecurityGroup":
            return [("Port_Group", f"sg/{item.name}")]
        case "NetworkPolicy":
            name = item.name if item.name[:1].isalpha() else f"np{item.name}"
            return [("Port_Group", f"np/{item.namespace}/{name}")]
        case "OvnFip" | "OvnSnatRule":
            return _nat_rows(item)
    return []


def _subnet_rows(subnet: Subnet) -> list[_RowName]:
    if not has_port(subnet.provider):
        return []
    rows = [("Logical_Switch", subnet.name)]
    if subnet.is_routed:
        rows.append(("Logical_Router_Port", f"{subnet.vpc}-{subnet.name}"))
        rows.append(("Logical_Switch_Port", f"{subnet.name}-{subnet.vpc}"))
    return rows


def _nat_rows(rule: KubeObject) -> list[_RowName]:
    """Return the row of a NAT rule; none if the rule is not ready, which is a finding of its own."""
    internal = rule.status.get("v4Ip") or rule.status.get("v4IpCidr")
    external = rule.status.get("v4Eip")
    return [("NAT", f"{external} {internal}")] if internal and external and rule.status.get("ready") else []
