"""Find the northbound row behind a logical flow, and the Kubernetes object behind that row.

The owner of a row is the object that it comes and goes with, such as the Subnet of a router port. Its parent is the
Subnet or Vpc whose switch or router contains it. Source: the rows that kube-ovn-controller 1.14 to 1.17 writes.
"""

from collections.abc import Iterator, Mapping, Sequence

from ko_tui.ovn.addresses import is_subnet
from ko_tui.ovn.explain.northbound import HINT_TABLES, NbRow, NbRows, policy_next_hops
from ko_tui.ovn.explain.objects import (
    POLICY_KINDS,
    acl_name_object,
    address_set_object,
    balancer_owner,
    external_id_object,
    load_balancer_object,
    port_group_object,
    port_object,
)
from ko_tui.ovn.explain.other_platforms import other_platform_owner
from ko_tui.ovn.explain.priorities import ACL_OFFSET
from ko_tui.ovn.object_ref import ManualRule, ObjectRef
from ko_tui.ovn.row_names import POLICY_ID_KEYS, may_have_prefix, port_group_of

_KINDS_BY_EXTERNAL_ID = {"vpc-egress-gateway": "VpcEgressGateway", "ippool": "IPPool"}
_PARENT_COLUMNS = {
    "ACL": ("Logical_Switch", "acls"),
    "QoS": ("Logical_Switch", "qos_rules"),
    "NAT": ("Logical_Router", "nat"),
    "Logical_Router_Policy": ("Logical_Router", "policies"),
    "Logical_Router_Port": ("Logical_Router", "ports"),
    "Logical_Router_Static_Route": ("Logical_Router", "static_routes"),
}


def find_owner(hint: str, rows: NbRows, match: str = "", priority: int | None = None) -> ObjectRef | None:
    """Return the northbound row behind a stage hint or UUID, with its Kubernetes object as ``owner``; or None.

    A hint can be stale: Kube-OVN rewrites the ACLs of a policy when its pods change, and ovn-northd keeps the flow.
    The ACL is then found by the flow's ``match`` and ``priority``.
    """
    prefix = hint.strip().lower().removeprefix("0x")
    if not prefix or not set(prefix) <= set("0123456789abcdef-"):
        return None
    for table in HINT_TABLES:
        if candidates := rows.by_prefix(table, prefix):
            return describe_row(candidates[0], rows)
    acl = _acl_of_flow(match, priority, rows) if priority is not None else None
    return describe_row(acl, rows) if acl is not None else None


def _acl_of_flow(match: str, priority: int, rows: NbRows) -> NbRow | None:
    acls = [
        acl
        for acl in rows.by_text("ACL", "priority", str(priority - ACL_OFFSET))
        if acl.text("match") in match
    ]
    return max(acls, key=lambda acl: len(acl.text("match")), default=None)


def describe_row(row: NbRow, rows: NbRows) -> ObjectRef:
    """Return a reference to a northbound row. Its ``owner`` is the object that Kube-OVN made it from."""
    is_manual = row.table in ("ACL", "Logical_Router_Policy") and not row.mapping("external_ids")
    reference = ManualRule if is_manual else ObjectRef
    return reference(row.table, _name(row), uuid=row.uuid, detail=_detail(row), owner=owner_of(row, rows))


def _name(row: NbRow) -> str:
    match row.table:
        case "NAT":
            return row.text("name") or row.text("external_ip")
        case "Logical_Router_Policy" | "QoS":
            return row.text("priority")
        case "Logical_Router_Static_Route":
            return row.text("ip_prefix")
        case "DHCP_Options":
            return row.text("cidr")
    return row.text("name")


def _detail(row: NbRow) -> str:
    match row.table:
        case "ACL":
            return f"{row.text('direction')} {row.text('priority')} {row.text('action')}: {row.text('match')}"
        case "Load_Balancer":
            return row.text("protocol")
        case "NAT":
            return f"{row.text('type')} {row.text('external_ip')} <-> {row.text('logical_ip')}"
        case "Logical_Router_Policy":
            return f"{row.text('match')} -> {row.text('action')} {policy_next_hops(row)}".rstrip()
        case "Logical_Router_Static_Route":
            return f"{row.text('ip_prefix')} via {row.text('nexthop')}"
        case "QoS":
            return row.text("match")
    return ""


def owner_of(row: NbRow, rows: NbRows) -> ObjectRef | None:
    """Return the object whose change made Kube-OVN write a row, else its parent; None if neither is known."""
    return _labelled_owner(row) or _creator(row, rows) or parent_of(row.table, row.uuid, rows)


def parent_of(table: str, uuid: str, rows: NbRows) -> ObjectRef | None:
    """Return the Subnet or Vpc whose switch or router contains a rule, a route or a router port; else None."""
    if table not in _PARENT_COLUMNS:
        return None
    return _first_owner(rows.referring(*_PARENT_COLUMNS[table], uuid), rows)


def _first_owner(candidates: Sequence[NbRow], rows: NbRows) -> ObjectRef | None:
    return owner_of(candidates[0], rows) if candidates else None


def _creator(row: NbRow, rows: NbRows) -> ObjectRef | None:
    match row.table:
        case "ACL":
            return _acl_owner(row, rows)
        case "NAT":
            return rows.nat_rule_of(row) or port_object(row.text("logical_port"))
        case "Logical_Switch_Port":
            return _switch_port_owner(row, rows)
        case "Logical_Router_Port":
            return _router_port_owner(row, rows)
        case "Gateway_Chassis":
            return _first_owner(rows.referring("Logical_Router_Port", "gateway_chassis", row.uuid), rows)
        case "Logical_Router_Static_Route":
            return _source_route_owner(row, rows)
        case "Load_Balancer_Health_Check":
            balancers = rows.referring("Load_Balancer", "health_check", row.uuid)
            return rows.vip_owner(row.text("vip"), _first_owner(balancers, rows))
    return _named_owner(row, rows)


def _switch_port_owner(port: NbRow, rows: NbRows) -> ObjectRef | None:
    name = port.text("name")
    external_ids = port.mapping("external_ids")
    switch = external_ids.get("ls", "")
    if port.text("type") == "virtual" and switch:
        return _subnet(switch) if name.startswith(f"{switch}-vip-") else ObjectRef("Vip", name)
    if peer := port.mapping("options").get("router-port"):
        return _first_owner(rows.by_text("Logical_Router_Port", "name", peer), rows)
    owner = external_id_object(external_ids, "pod") or port_object(name)
    return ObjectRef("Vip", owner.name) if owner and owner.kind == "Pod" and rows.is_of_vip(port) else owner


def _router_port_owner(port: NbRow, rows: NbRows) -> ObjectRef | None:
    """Return the Subnet of a router port. A port with gateway nodes is how a Vpc reaches an external Subnet."""
    versions = rows.by_prefix(port.table, port.uuid)
    is_external = any(
        version.references("gateway_chassis") or version.references("ha_chassis_group")
        for version in versions
    )
    return None if is_external else _subnet(rows.switch_of(port))


def _source_route_owner(route: NbRow, rows: NbRows) -> ObjectRef | None:
    """Return the Subnet of a source route to its own gateway, which custom VPCs have since Kube-OVN 1.15."""
    next_hop = route.text("nexthop")
    prefix = route.text("ip_prefix")
    if route.text("policy") != "src-ip" or not is_subnet(next_hop, prefix):
        return None
    ports = rows.referring("Logical_Router_Port", "networks", f"{next_hop}/{prefix.partition('/')[2]}")
    for router in rows.referring("Logical_Router", "static_routes", route.uuid):
        for port in ports:
            if port.uuid in router.references(
                "ports"
            ):  # named ROUTER-SUBNET, which saves reading all switch ports
                return _subnet(port.text("name").partition(f"{router.text('name')}-")[2])
    return None


def _port_group_owner(name: str, external_ids: Mapping[str, str]) -> ObjectRef | None:
    """Return the owner of a port group. A Subnet has one for its gateway on each node, and one for the overlay."""
    named = port_group_object(name, external_ids)
    subnet = _subnet(external_ids.get("subnet") or external_ids.get("ls", ""))
    return named if subnet is None or (named and named.kind == "Subnet") else subnet


def _dnat_rule(balancer: NbRow, rows: NbRows) -> ObjectRef | None:
    """Return the rule that a load balancer of Kube-OVN is named after. One on a switch is for Services."""
    if balancer.mapping("external_ids").get("vendor") != "kube-ovn":
        return None
    is_on_switch = rows.referring("Logical_Switch", "load_balancer", balancer.uuid)
    return None if is_on_switch else ObjectRef("OvnDnatRule", balancer.text("name"))


def _named_owner(row: NbRow, rows: NbRows) -> ObjectRef | None:
    """Return the object that the name or the external_ids of a row stand for."""
    name = row.text("name")
    external_ids = row.mapping("external_ids")
    match row.table:
        case "Logical_Switch":
            return ObjectRef("Subnet", name)
        case "Logical_Router":
            return ObjectRef("Vpc", name)
        case "Logical_Router_Policy":
            return external_id_object(external_ids, "subnet", "node", "vpc")
        case "Load_Balancer":
            return load_balancer_object(name) or _dnat_rule(row, rows)
        case "Port_Group":
            return _with_real_name(_port_group_owner(name, external_ids), rows)
        case "Address_Set":
            return _with_real_name(_address_set_owner(name, external_ids), rows)
        case "DHCP_Options":
            return external_id_object(external_ids, "subnet", "node", "vpc", "ls")
    return None


def _with_real_name(owner: ObjectRef | None, rows: NbRows) -> ObjectRef | None:
    """Return a policy with the name of its object, where the external IDs have it with a prefix or with dots.

    The candidates are the existing objects, then the names in rows. One fits if it gives the same port group.
    """
    if owner is None or owner.kind not in POLICY_ID_KEYS:
        return owner
    if not may_have_prefix(owner.name) and not (owner.kind == "ClusterNetworkPolicy" and "." in owner.name):
        return owner
    group = port_group_of(owner.kind, owner.namespace, owner.name)
    if existing := rows.policy_of(owner.kind, owner.namespace, group):
        return existing
    for name in _policy_names(owner.kind, group, rows):
        if port_group_of(owner.kind, owner.namespace, name) == group:
            return ObjectRef(owner.kind, name, namespace=owner.namespace)
    return owner


def _policy_names(kind: str, group: str, rows: NbRows) -> Iterator[str]:
    for port_group in rows.by_text("Port_Group", "name", group):
        for acl in _acls_of(port_group, rows):
            yield [*acl.text("name").split("/"), ""][1]  # NAMESPACE/NAME, or cnp/NAME/...
    if kind == "ClusterNetworkPolicy":
        for address_set in rows.of_table("Address_Set"):
            yield address_set.mapping("external_ids").get("cnp", "").partition("/")[0]


def _acls_of(port_group: NbRow, rows: NbRows) -> list[NbRow]:
    return [acl for uuid in port_group.references("acls") for acl in rows.by_prefix("ACL", uuid)]


def _address_set_owner(name: str, external_ids: Mapping[str, str]) -> ObjectRef | None:
    paths = {
        key: value.removesuffix("/ingress").removesuffix("/egress") for key, value in external_ids.items()
    }
    return external_id_object(paths, *POLICY_KINDS, "sg") or address_set_object(name)


def _acl_owner(acl: NbRow, rows: NbRows) -> ObjectRef | None:
    external_ids = acl.mapping("external_ids")
    groups = rows.referring("Port_Group", "acls", acl.uuid)
    if not groups and (parent := external_ids.get("parent")):
        groups = rows.by_text("Port_Group", "name", parent)
    for group in groups:
        if owner := _named_owner(group, rows):
            return owner
    return (
        parent_of("ACL", acl.uuid, rows)
        or acl_name_object(acl.text("name"))
        or external_id_object(external_ids, "subnet")
    )


def _labelled_owner(row: NbRow) -> ObjectRef | None:
    external_ids = row.mapping("external_ids")
    for key, kind in _KINDS_BY_EXTERNAL_ID.items():
        if path := external_ids.get(key):
            namespace, _, name = path.rpartition("/")
            return ObjectRef(kind, name, namespace=namespace)
    return balancer_owner(external_ids) or other_platform_owner(row.text("name"), external_ids)


def _subnet(name: str) -> ObjectRef | None:
    return ObjectRef("Subnet", name) if name else None
