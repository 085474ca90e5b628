"""The Kubernetes objects behind OVN's names and rows: Kube-OVN's naming rules, and the owners of flows.

Source: Kube-OVN's naming of logical switch ports, port groups, load balancers and its priorities.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import NamedTuple

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.ovn.explain.catalogue import read_data
from ko_tui.ovn.explain.model import ObjectRef
from ko_tui.ovn.ovsdb.rows import Row, many
from ko_tui.ovn.packet import TRANSPORTS
from ko_tui.util.regex import regex

ACL_PURPOSES = tuple(map(tuple, read_data("purposes")["acls"]))
"""Priority ranges of NB ACLs, of which the first that fits decides, and the key of what they are for."""
POLICY_PURPOSES: Mapping[int, str] = {int(at): key for at, key in read_data("purposes")["policies"].items()}
POLICY_KINDS = {
    "np": "NetworkPolicy",
    "anp": "AdminNetworkPolicy",
    "banp": "BaselineAdminNetworkPolicy",
    "cnp": "ClusterNetworkPolicy",
}
_OF_IDS = {
    **POLICY_KINDS,
    "sg": "SecurityGroup",
    "subnet": "Subnet",
    "ls": "Subnet",
    "node": "Node",
    "vpc": "Vpc",
    "pod": "Pod",
}
"""The kind of the object that Kube-OVN names in the external_ids of a row, by its key there."""
_COLON_NAME = regex(
    r"^(?:(?P<kind>ANP|BANP|CNP)|(?P<np>NP):(?P<namespace>[^:]+)):(?P<name>[^:]+):(?P<direction>Ingress|Egress)"
    r"(?::(?P<rule>\d+))?"
)
_WORD = regex(r"cookie[= ]0x(\w+)|(\d+(?:\.\d+){3})(?!/[12]?\d\b|\d)|([\w:-]*\w(?:\.[\w-]+)*)")
_ADMIN_TIER = regex(r"\breg8\[30\.\.31\] == ([13])\b")
_LABEL = regex(r"[a-z0-9](?:[a-z0-9-]*[a-z0-9])?")


class ObjectNames(Struct):
    """What is known beyond the naming rules: objects by their OVN name. All of it may be empty."""

    ports: Mapping[str, ObjectRef] = field(default_factory=dict)
    datapaths: Mapping[str, ObjectRef] = field(default_factory=dict)
    port_groups: Mapping[str, ObjectRef] = field(default_factory=dict)
    addresses: Mapping[str, ObjectRef] = field(default_factory=dict)  # IP -> Pod, Service, Node
    namespaces: frozenset[str] = frozenset()
    of_admin_tier: bool = False  # the names are those in an ACL of an admin or baseline policy

    def for_match(self, match: str) -> ObjectNames:
        """Return the names for one flow. In an admin tier, no name is taken for that of a NetworkPolicy."""
        return replace(self, of_admin_tier=True) if admin_tier(match) else self

    def address_set(self, name: str) -> ObjectRef | None:
        """Return the object behind an address set, by the naming rules."""
        return self._possible(address_set_object(name))

    def _possible(self, guess: ObjectRef | None) -> ObjectRef | None:
        return None if self.of_admin_tier and guess is not None and guess.kind == "NetworkPolicy" else guess

    def port(self, name: str) -> ObjectRef | None:
        """Return the object behind a logical port: a known row first, else the naming rules."""
        return self.ports.get(name) or port_object(name, self.datapaths)

    def port_group(self, name: str) -> ObjectRef | None:
        """Return the object behind a port group."""
        return self.port_groups.get(name) or self._possible(port_group_object(name) or self._policy(name))

    def _policy(self, name: str) -> ObjectRef | None:
        """Return the NetworkPolicy of a port group ``<policy>.<namespace>``: Kube-OVN writes dots for hyphens."""
        fits = [each for each in self.namespaces if name.endswith(f".{each.replace('-', '.')}")]
        if len(fits) != 1:
            return None
        policy = name[: -len(fits[0]) - 1].replace(".", "-")
        return ObjectRef("NetworkPolicy", policy, namespace=fits[0])


def admin_tier(match: str) -> str:
    """Return "1" for an ACL in the tier of admin policies, "3" for one in that of baseline policies, else ""."""
    tier = _ADMIN_TIER.search(match)
    return tier[1] if tier else ""


def port_object(name: str, datapaths: Iterable[str] = ()) -> ObjectRef | None:
    """Return the object that a logical port's name stands for, or None when it follows no rule.

    ``datapaths`` are names of switches and routers, which tell a port between the two (``<subnet>-<vpc>``).
    """
    if name.startswith("cr-"):
        inner = port_object(name[3:], datapaths)
        return ObjectRef("GatewayPort", name[3:], owner=inner)
    if name.startswith("localnet."):
        return ObjectRef("Subnet", name[len("localnet.") :], detail="localnet")
    if name.startswith("node-"):
        return ObjectRef("Node", name[len("node-") :])
    known = set(datapaths)
    for at, character in enumerate(name):
        if character == "-" and name[:at] in known and name[at + 1 :] in known:
            return ObjectRef("RouterPort", name, detail=f"{name[:at]} - {name[at + 1 :]}")
    parts = name.split(".")
    if not all(_LABEL.fullmatch(part) for part in parts):
        return None
    if len(parts) == 2:
        return ObjectRef("Pod", parts[0], namespace=parts[1])
    if len(parts) >= 5 and parts[4] == "ovn":
        provider = ".".join(parts[2:])
        return ObjectRef("Pod", parts[0], namespace=parts[1], detail=provider)
    return None


def port_group_object(name: str, external_ids: Mapping[str, str] | None = None) -> ObjectRef | None:
    """Return the object that a port group stands for; its external_ids decide, else the name's form."""
    if owner := _by_ids(external_ids or {}, "node", "np", "sg", "anp", "banp", "cnp", "subnet"):
        return owner
    if name.startswith("ovn.sg."):
        return ObjectRef("SecurityGroup", name[len("ovn.sg.") :].replace(".", "-"))
    if name.startswith("node."):
        # Kube-OVN writes dots for the name's hyphens, so a name with dots could be several.
        rest = name[len("node.") :]
        return ObjectRef("Node", rest) if "." not in rest else None
    parts = name.split(".")
    if len(parts) == 2 and all(parts):
        return ObjectRef("NetworkPolicy", parts[0], namespace=parts[1])
    return None


def address_set_object(name: str) -> ObjectRef | None:
    """Return the object behind an address set: ``ovn.sg.<sg>.associated.v4``, ``<np>.<ns>.ingress...``."""
    if name.startswith("ovn.sg."):
        group = name[len("ovn.sg.") :].partition(".associated.")[0]
        return ObjectRef("SecurityGroup", group.replace(".", "-"))
    parts = name.split(".")
    if len(parts) > 2 and parts[2] in ("ingress", "egress"):
        return ObjectRef("NetworkPolicy", parts[0], namespace=parts[1], detail=parts[2])
    return None


def acl_name_object(name: str) -> ObjectRef | None:
    """Return the policy in an ACL's name; ``detail`` is the direction, and the number of its rule.

    Kube-OVN writes ``np/<np>.<ns>/<ingress|egress>/IPv4/0``, OVN-Kubernetes ``ANP:<name>:Egress:5`` and
    ``NP:<ns>:<np>:Ingress``.
    """
    if policy_name := _COLON_NAME.match(name):
        detail = f"{policy_name['direction'].lower()} {policy_name['rule'] or ''}".strip()
        kind = POLICY_KINDS[(policy_name["kind"] or policy_name["np"]).lower()]
        return ObjectRef(kind, policy_name["name"], namespace=policy_name["namespace"] or "", detail=detail)
    parts = name.split("/")
    if len(parts) >= 3 and parts[0] in ("np", "anp", "banp", "cnp"):
        policy, _, namespace = parts[1].partition(".")
        if parts[0] != "np":
            return ObjectRef(POLICY_KINDS[parts[0]], parts[1], detail=parts[2])
        return ObjectRef("NetworkPolicy", policy, namespace=namespace, detail=parts[2])
    return None


def load_balancer_object(name: str) -> ObjectRef | None:
    """Return the Vpc that a load balancer serves, by its name."""
    for protocol in TRANSPORTS:
        if name in (f"cluster-{protocol}-loadbalancer", f"cluster-{protocol}-session-loadbalancer"):
            return ObjectRef("Vpc", "ovn-cluster")
        for suffix in (f"-{protocol}-sess-load", f"-{protocol}-load"):
            if name.startswith("vpc-") and name.endswith(suffix):
                return ObjectRef("Vpc", name[len("vpc-") : -len(suffix)])
    return None


def acl_purpose(priority: int) -> str | None:
    """Return the key of Kube-OVN's purpose for an NB ACL priority; None outside of its ranges.

    3000 lies within the range of security group rules: a caller that knows the port group should prefer that.
    """
    return next((key for low, high, key in ACL_PURPOSES if low <= priority <= high), None)


def group_rule_priority(priority: int) -> int | None:
    """Return the priority that a security group gives the rule behind an NB ACL; None when no rule is behind it.

    Kube-OVN counts down from 18484 since 1.16, from 2300 before, where rules have 1 to 200.
    """
    highest = 2300 if priority < 2300 else 18484
    return highest - priority if 2100 <= priority < highest else None


_POLICY_MATCH = r"ip[46]\.(?:src|dst) == (?:\$[\w.]+|[\da-f.:]+(?:/\d+)?)"
_POLICY_MATCHES = {
    "policy_subnet": regex(r"ip[46]\.dst == [\da-f.:]+/\d+"),
    "policy_node": regex(r"ip[46]\.dst == [\da-f.:]+"),
    "": regex(f"{_POLICY_MATCH}(?: && {_POLICY_MATCH})?"),
}


def policy_purpose(priority: int, match: str) -> str | None:
    """Return the key of what Kube-OVN uses a logical router policy for; None when the match is not one of its own."""
    key = POLICY_PURPOSES.get(priority, "")
    return key if key and _POLICY_MATCHES.get(key, _POLICY_MATCHES[""]).fullmatch(match) else None


def describe_object(reference: ObjectRef) -> str:
    """Return a reference as one text: ``Pod kube-system/coredns-x``, or ``Subnet x, Node y`` for its pods there."""
    of_node = reference.owner is not None and reference.kind == "Subnet"
    return f"{reference.kind} {reference.path}" + (
        f", {describe_object(reference.owner)}" if of_node and reference.owner else ""
    )


def owner_label(row: ObjectRef | None) -> str:
    """Return ``NetworkPolicy prod/np1``, or the northbound row where Kubernetes has no object; "" for none."""
    if row is None:
        return ""
    behind = row.owner or row
    return f"{behind.kind} {behind.path}".strip() if behind.path else ""


def object_tokens(text: str) -> list[str]:
    """Return the words of a text that may stand for objects: addresses without ports, names, UUIDs, cookies."""
    return [cookie.zfill(8) if cookie else ip or word for cookie, ip, word in _WORD.findall(text)]


def object_json(row: ObjectRef | None) -> dict[str, str] | None:
    """Return the same object for JSON output: its kind, namespace and name."""
    behind = row and (row.owner or row)
    return {"kind": behind.kind, "namespace": behind.namespace, "name": behind.name} if behind else None


# -- From a flow to its northbound row, and to the Kubernetes object --


HINT_TABLES: Sequence[str] = read_data("purposes")["hints"]


class NbRow(NamedTuple):
    """A row of the northbound database, with its columns as :mod:`ko_tui.ovn.ovsdb` has them."""

    table: str
    columns: Row

    @property
    def uuid(self) -> str:
        return str(self.columns["_uuid"])

    def text(self, column: str) -> str:
        """Return a column as text; empty when it is absent or an empty set."""
        value = self.columns.get(column)
        return "" if value in ((), None) else str(value)

    def mapping(self, column: str) -> Mapping[str, str]:
        """Return a map column; empty when it is absent."""
        return self.columns.get(column) or {}

    def references(self, column: str) -> Sequence[str]:
        """Return the UUIDs in a reference column, one or many."""
        return [str(uuid) for uuid in many(self.columns.get(column)) if uuid]


ACL_OFFSET = 1000
"""What ovn-northd adds to the priority of an ACL for its flows (northd.c, OVN_ACL_PRI_OFFSET)."""


def find_owner(hint: str, rows: NbRows, match: str = "", priority: int | None = None) -> ObjectRef | None:
    """Return the NB row behind a stage hint (or a whole or short UUID), its Kubernetes object as ``owner``.

    When rows of several tables begin with the hint, the first table of ``HINT_TABLES`` wins. When none does, it may be
    old: Kube-OVN writes a policy's ACLs again when its pods change, and ovn-northd keeps the flow. The ACL is then
    found by the flow's ``match`` and ``priority``.
    """
    prefix = hint.strip().lower().removeprefix("0x")
    if not prefix or any(character not in "0123456789abcdef-" for character in prefix):
        return None
    for table in HINT_TABLES:
        for row in rows.by_prefix(table, prefix):
            return describe_row(row, rows)
    same = rows.by_text("ACL", "priority", str(priority - ACL_OFFSET)) if priority is not None else ()
    alike = [row for row in same if row.text("match") in match]
    return describe_row(max(alike, key=lambda row: len(row.text("match"))), rows) if alike else None


def describe_row(row: NbRow, rows: NbRows) -> ObjectRef:
    """Return a northbound row as a reference, with the object that Kube-OVN made it from as its owner."""
    reference = ObjectRef(row.table, row.text("name"), uuid=row.uuid)
    ids = row.mapping("external_ids")
    match row.table:
        case "ACL":
            reference.detail = (
                f"{row.text('direction')} {row.text('priority')} {row.text('action')}: {row.text('match')}"
            )
            reference.owner = _acl_owner(row, ids, rows)
        case "Load_Balancer":
            reference.detail = row.text("protocol")
            reference.owner = load_balancer_object(reference.name)
        case "NAT":
            reference.name = reference.name or row.text("external_ip")
            reference.detail = f"{row.text('type')} {row.text('external_ip')} <-> {row.text('logical_ip')}"
            reference.owner = _router_of(row, "nat", rows)
            if port := row.text("logical_port"):
                reference.owner = port_object(port) or reference.owner
        case "Logical_Router_Policy":
            reference.name = row.text("priority")
            hops = ", ".join(row.references("nexthops")) or row.text("nexthop")
            reference.detail = f"{row.text('match')} -> {row.text('action')} {hops}".rstrip()
            reference.owner = _by_ids(ids, "subnet", "node", "vpc") or _router_of(row, "policies", rows)
        case "Logical_Router_Static_Route":
            reference.name = row.text("ip_prefix")
            reference.detail = f"{row.text('ip_prefix')} via {row.text('nexthop')}"
            reference.owner = _router_of(row, "static_routes", rows)
        case "Logical_Switch_Port":
            reference.owner = _by_ids(ids, "pod") or port_object(reference.name)
        case "Logical_Switch":
            reference.owner = ObjectRef("Subnet", reference.name)
        case "Logical_Router":
            reference.owner = ObjectRef("Vpc", reference.name)
        case "Logical_Router_Port":
            reference.owner = _router_of(row, "ports", rows)
        case "Port_Group":
            reference.owner = port_group_object(reference.name, ids)
        case "Address_Set":
            named = {
                key: value.removesuffix("/ingress").removesuffix("/egress") for key, value in ids.items()
            }
            reference.owner = _by_ids(named, *POLICY_KINDS, "sg") or address_set_object(reference.name)
        case "DHCP_Options":
            reference.name = row.text("cidr")
            reference.owner = _by_ids(ids, "subnet", "node", "vpc", "ls")
        case "QoS":
            reference.name = row.text("priority")
            reference.detail = row.text("match")
            for switch in rows.referring("Logical_Switch", "qos_rules", row.uuid):
                reference.owner = ObjectRef("Subnet", switch.text("name"))
    return reference


def _acl_owner(row: NbRow, ids: Mapping[str, str], rows: NbRows) -> ObjectRef | None:
    groups = list(rows.referring("Port_Group", "acls", row.uuid))
    if not groups and (parent := ids.get("parent")):
        groups = list(rows.by_text("Port_Group", "name", parent))
    for group in groups:
        owner = port_group_object(group.text("name"), group.mapping("external_ids"))
        if owner is not None:
            return owner
    for switch in rows.referring("Logical_Switch", "acls", row.uuid):
        return ObjectRef("Subnet", switch.text("name"))
    return acl_name_object(row.text("name")) or _by_ids(ids, "subnet")


def _router_of(row: NbRow, column: str, rows: NbRows) -> ObjectRef | None:
    for router in rows.referring("Logical_Router", column, row.uuid):
        return ObjectRef("Vpc", router.text("name"))
    return None


def _by_ids(ids: Mapping[str, str], *keys: str) -> ObjectRef | None:
    """Return the object that external_ids name by the first of these keys: ``np`` -> ``prod/np1``."""
    for key in keys:
        if value := ids.get(key):
            namespace, _, name = value.rpartition("/")
            return ObjectRef(_OF_IDS[key], name, namespace=namespace)
    return None


# -- Northbound rows, indexed for find_owner --


HINT = 8  # hexadecimal digits of a stage-hint


class NbRows:
    """Northbound rows by UUID, text and reference. ``fetch`` returns the rows of a table; it is called once a table.

    Lookups use an index: a large cluster has many rows.
    """

    def __init__(self, fetch: Callable[[str], Iterable[Row]]) -> None:
        self._fetch = fetch
        self._tables: dict[str, list[NbRow]] = {}
        self._indexes: dict[tuple[str, str], dict[str, list[NbRow]]] = {}

    def by_prefix(self, table: str, prefix: str) -> Sequence[NbRow]:
        """Return the rows of ``table`` whose UUID begins with ``prefix``."""
        near = self._index(table, "_uuid", lambda row: (row.uuid[:HINT],))
        if len(prefix) < HINT:
            return [row for row in self._rows(table) if row.uuid.startswith(prefix)]
        return [row for row in near.get(prefix[:HINT], ()) if row.uuid.startswith(prefix)]

    def by_text(self, table: str, column: str, text: str) -> Sequence[NbRow]:
        """Return the rows of ``table`` whose ``column`` is ``text``."""
        return self._index(table, column, lambda row: (row.text(column),)).get(text, [])

    def referring(self, table: str, column: str, uuid: str) -> Sequence[NbRow]:
        """Return the rows of ``table`` whose reference ``column`` holds ``uuid``."""
        return self._index(table, f">{column}", lambda row: row.references(column)).get(uuid, [])

    def _rows(self, table: str) -> list[NbRow]:
        if table not in self._tables:
            self._tables[table] = [NbRow(table, row) for row in self._fetch(table)]
        return self._tables[table]

    def _index(self, table: str, kind: str, keys: Callable[[NbRow], Iterable[str]]) -> dict[str, list[NbRow]]:
        index = self._indexes.get((table, kind))
        if index is None:
            index = defaultdict(list)
            for row in self._rows(table):
                for key in keys(row):
                    index[key].append(row)
            index = self._indexes[table, kind] = dict(index)
        return index
