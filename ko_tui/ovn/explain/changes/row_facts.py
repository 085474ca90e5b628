"""Reduce northbound rows to facts without UUIDs, and describe how the facts of an object changed.

A row that is deleted and written again with the same content has the same facts, so it is not a change.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from msgspec import Struct

from ko_tui.ovn.explain.changes.history_rows import HistoryRows
from ko_tui.ovn.explain.northbound import NbRow, policy_next_hops
from ko_tui.ovn.explain.objects import describe_object
from ko_tui.ovn.explain.priorities import GROUP_BASE_PRIORITIES
from ko_tui.ovn.explain.traffic import describe_traffic
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.ovsdb.rows import many
from ko_tui.ovn.packet import host_of
from ko_tui.ovn.row_names import main_port_group
from ko_tui.texts.catalog import text_for
from ko_tui.texts.i18n import english, join, tr
from ko_tui.util.regex import regex

STATUS_COLUMNS = frozenset(
    (
        "nb_cfg",
        "nb_cfg_timestamp",
        "sb_cfg",
        "sb_cfg_timestamp",
        "hv_cfg",
        "hv_cfg_timestamp",
        "up",
        "dynamic_addresses",
        "status",
        "is_connected",
        "external_ids",
    )
)
"""Columns with counters, status, or the notes of other programs. They are not configuration."""
_OBJECT_KINDS = {  # the kinds whose objects exist as long as one row of a table does
    "Logical_Switch": ("Subnet",),
    "Logical_Router": ("Vpc",),
    "Logical_Switch_Port": ("Pod", "Node", "Vip"),
}
# Not listed for a new object:
_CONTENT_FORMS = ("address", "balancer", "column", "distributed", "endpoint", "member", "priority")
_IMPLIED_TABLES = ("Gateway_Chassis", "Load_Balancer_Health_Check")
_UUID_LENGTH = 36
_MAX_LISTED = {"address": 8, "balancer": 8, "member": 8, "distributed": 3}  # values, by form
_FORM_RANKS = {"object": -2, "private": -1, "security_group": -1, "address": 1}  # the order of phrases
_DENY_ALL_GROUP = "ovn.sg.kubeovn_deny_all"
_OVERLAY_SET = ".u2o_overlay_cidrs."
_PRIVATE_DROP_PRIORITY = "1000"
_GATEWAY_PRIORITY = "29000"  # of the router policies that send a subnet's traffic to its gateway nodes
_RULE_IN_SET_NAME = regex(r"\.(ingress|egress)\.(?:(?:allow|except)\.IPv[46]\.(\d+)|(\d+)\.[\w.]*IPv[46])")
_RULE_IN_ACL_NAME = regex(r"/(ingress|egress)/IPv[46]/(\d+)()")
_NO_RULE_SET = regex(r"\.allow\.IPv[46]\.all\b")  # a policy without rules has these sets, always empty


class RowFact(NamedTuple):
    """One value of one aspect of an object. ``form`` selects the texts ``fact.FORM`` of ``texts/changes.toml``."""

    form: str
    about: str
    value: str = ""
    port: str = ""  # the name or address of a port, if the fact comes and goes with that port
    is_implied: bool = False  # Kube-OVN writes it along with other facts, so it is listed only without them


EXISTS = RowFact("object", "")
OwnedFact = tuple[ObjectRef, RowFact]


class FactChange(NamedTuple):
    """The values that one aspect of an object lost and gained."""

    form: str
    about: str
    old: list[str]
    new: list[str]

    def describe(self) -> str:
        """Return the change as a phrase: ``ingress rule 1 now allows TCP 80``."""
        kind = "new" if self.new else "gone"
        if self.old and self.new:
            kind = "other"
        return text_for(
            f"changes.fact.{self.form}.{kind}",
            about=self.about,
            old=self._listed(self.old),
            new=self._listed(self.new),
        )

    def _listed(self, values: Sequence[str]) -> str:
        limit = _MAX_LISTED.get(self.form, len(values))
        text = join(", ", values[:limit])
        return (
            tr("{names} and {count:,} more", names=text, count=len(values) - limit)
            if values[limit:]
            else text
        )


class FactReader(Struct, frozen=True):
    """Reads the facts of rows."""

    rows: HistoryRows

    def facts(self, row: NbRow, other: NbRow | None = None) -> Iterator[OwnedFact]:
        """Yield the facts of a row, each with its Kubernetes object.

        The members and VIPs that the row shares with its ``other`` version are left out: there may be thousands.
        """
        owner = self.rows.subject_of(row)
        match row.table:
            case "Load_Balancer":
                yield from self._balancer_facts(row, other, owner)
            case "Port_Group":
                yield from self._group_facts(row, other, owner)
            case "Address_Set":
                yield from self._address_facts(row, other, owner)
            case _:
                yield from ((owner, fact) for fact in self._own_facts(row, other, owner))

    def _own_facts(self, row: NbRow, other: NbRow | None, owner: ObjectRef) -> Iterator[RowFact]:
        match row.table:
            case "ACL":
                yield from self._acl_facts(row, owner)
            case "Logical_Router_Static_Route":
                yield RowFact(
                    "route", _route_name(row), row.text("nexthop"), is_implied=owner.kind == "Subnet"
                )
            case "Logical_Router_Policy":
                yield from self._router_policy_facts(row, owner)
            case "NAT":
                yield RowFact("nat", f"{row.text('type')} {row.text('logical_ip')}", row.text("external_ip"))
            case "Logical_Router_Port":
                yield from self._router_port_facts(row, owner)
            case "Logical_Switch_Port":
                yield from _switch_port_facts(row, owner)
            case "Logical_Switch":
                yield from _generic_facts(row, owner)
                for uuid in _not_shared(row, other, "load_balancer"):
                    yield RowFact("balancer", "", self._name_of("Load_Balancer", uuid))
            case _:
                yield from _generic_facts(row, owner)

    def _name_of(self, table: str, uuid: str) -> str:
        rows = self.rows.by_prefix(table, uuid)
        return rows[0].text("name") if rows else uuid

    def _balancer_facts(self, balancer: NbRow, other: NbRow | None, owner: ObjectRef) -> Iterator[OwnedFact]:
        if owner.kind == "OvnDnatRule":
            yield owner, EXISTS
        shared = (
            other.mapping("vips") if other and other.text("protocol") == balancer.text("protocol") else {}
        )
        for vip, endpoints in balancer.mapping("vips").items():
            if shared.get(vip) == endpoints:
                continue
            service = self.rows.subject_of(balancer, vip)
            about = f"{vip} {balancer.text('protocol') or 'tcp'}"
            yield service, RowFact("service", about)
            for endpoint in filter(None, endpoints.split(",")):
                yield service, RowFact("endpoint", about, endpoint, port=host_of(endpoint))

    def _group_facts(self, group: NbRow, other: NbRow | None, owner: ObjectRef) -> Iterator[OwnedFact]:
        if main_port_group(group.text("name")) != group.text("name"):
            return  # it follows from the members and the named ports of a policy
        is_placement = owner.kind in ("Node", "Subnet")  # it has the pods of a node
        if not is_placement:
            yield owner, EXISTS
        for uuid in _not_shared(group, other, "ports"):
            ports = self.rows.by_prefix("Logical_Switch_Port", uuid)
            pod = self.rows.subject_of(ports[0]) if ports else ObjectRef("Logical_Switch_Port", uuid)
            port = ports[0].text("name") if ports else ""
            if group.text("name") == _DENY_ALL_GROUP:
                yield pod, RowFact("deny_all", "", port=port)
            elif is_placement:
                yield owner, RowFact("placement", group.text("name"), pod.path, port, is_implied=True)
            else:
                yield owner, RowFact("member", "", pod.path, port)

    def _address_facts(
        self, address_set: NbRow, other: NbRow | None, owner: ObjectRef
    ) -> Iterator[OwnedFact]:
        name = address_set.text("name")
        rule = _policy_rule(name)
        about = tr("the exception list of {rule}", rule=rule) if rule and ".except." in name else rule or name
        # The sets of a group have its members, and the set of a named port has some of its rule's peers.
        is_implied = owner.kind == "SecurityGroup" or main_port_group(name) != name
        for address in _not_shared(address_set, other, "addresses"):
            if _OVERLAY_SET in name:
                yield (
                    self.rows.subnet_with(address) or owner,
                    RowFact("overlay", name, address, is_implied=True),
                )
            else:
                yield owner, RowFact("address", about, self._holder(address), address, is_implied)

    def _holder(self, address: str) -> str:
        port = self.rows.port_at(address)
        return self.rows.subject_of(port).path if port else address

    def _acl_facts(self, acl: NbRow, owner: ObjectRef) -> Iterator[RowFact]:
        match = acl.text("match")
        if owner.kind == "Node":
            yield RowFact("node_acl", "")
        elif owner.kind == "Service":
            yield RowFact("guard", acl.mapping("external_ids").get("parent", ""), is_implied=True)
        elif _is_private_drop(acl, owner):
            yield RowFact("private", "")
        elif not _NO_RULE_SET.search(match):
            rule = _policy_rule(match, acl.text("name"))
            about = rule or (tr("ingress") if acl.text("direction") == "to-lport" else tr("egress"))
            form = _acl_form(acl.text("action"))
            traffic = describe_traffic(match, self._set_name) or _any_traffic(acl, rule)
            is_implied = _is_base_acl(acl, owner, rule)
            yield RowFact(form, about, traffic, is_implied=is_implied)
            yield RowFact("priority", rule or join(" ", (about, traffic)), _rank(acl), is_implied=is_implied)

    def _set_name(self, name: str) -> str:
        """Return what to call an address set in a rule; "" for the peers of a policy, which have their own facts."""
        if _policy_rule(name):
            return ""
        sets = self.rows.by_text("Address_Set", "name", name)
        owner = self.rows.subject_of(sets[0]) if sets else None
        return describe_object(owner) if owner and owner.kind in ("SecurityGroup", "IPPool") else f"${name}"

    def _router_policy_facts(self, policy: NbRow, owner: ObjectRef) -> Iterator[RowFact]:
        if owner.kind == "Subnet" and policy.text("priority") == _GATEWAY_PRIORITY:
            node = policy.mapping("external_ids").get("node")
            for next_hop in policy.references("nexthops"):
                port = self.rows.port_at(next_hop)
                name = self.rows.subject_of(port).name if port else next_hop
                if node or "$" in policy.text("match"):
                    yield RowFact("distributed", "", name, port=next_hop)
                else:
                    yield RowFact("centralized", "", name)
            if policy.references("nexthops"):
                return
        action = f"{policy.text('action')} {policy_next_hops(policy)}".strip()
        about = f"{policy.text('priority')} {policy.text('match')}"
        yield RowFact("policy", about, action, is_implied=owner.kind in ("Subnet", "Node"))

    def _router_port_facts(self, port: NbRow, owner: ObjectRef) -> Iterator[RowFact]:
        switch = self.rows.switch_of(port)
        router = port.mapping("external_ids").get("lr") or port.text("name").removesuffix(f"-{switch}")
        peer = ""
        if owner.kind == "Subnet":
            peer = f"Vpc {router}"
        elif switch:
            peer = f"Subnet {switch}"
        elif port.text("peer"):
            peer = f"Vpc {port.text('name').removeprefix(f'{router}-')}"
        if peer:
            yield from (RowFact("link", peer, network) for network in port.references("networks"))
        yield from _generic_facts(port, owner, is_implied=bool(peer), without=("networks",) if peer else ())


def has_facts_of_others(row: NbRow) -> bool:
    """Return whether a row that is not a load balancer has facts of other objects than its owner."""
    name = row.text("name")
    return row.table == "Logical_Switch" or name == _DENY_ALL_GROUP or _OVERLAY_SET in name


def _not_shared(row: NbRow, other: NbRow | None, column: str) -> set[str]:
    return set(row.references(column)).difference(other.references(column) if other else ())


def _route_name(route: NbRow) -> str:
    name = route.text("ip_prefix")
    if route.text("policy") == "src-ip":
        name = tr("from {address}", address=name)
    table = route.text("route_table")
    return tr("{route} in table {table}", route=name, table=table) if table else name


def _switch_port_facts(port: NbRow, owner: ObjectRef) -> Iterator[RowFact]:
    facts = list(_generic_facts(port, owner, is_implied=port.text("type") in ("router", "localnet")))
    if groups := port.mapping("external_ids").get("security_groups"):
        facts += [RowFact("security_group", "", group) for group in groups.split("/")]
    name = port.text("name") if owner.kind == "Pod" else ""
    return (fact._replace(port=name) for fact in facts)


def _generic_facts(
    row: NbRow, owner: ObjectRef, *, is_implied: bool = False, without: Sequence[str] = ()
) -> Iterator[RowFact]:
    """Yield that a row exists, and the values of its columns. ``is_implied`` applies to its existence."""
    about = ""
    if owner.kind == row.table or owner.kind in _OBJECT_KINDS.get(row.table, ()):
        yield EXISTS
    else:
        about = f"{row.table} {row.text('name') or row.text('vip') or row.text('cidr')}".strip()
        yield RowFact("row", about, is_implied=is_implied or row.table in _IMPLIED_TABLES)
    for column, value in row.columns.items():
        if column not in (*STATUS_COLUMNS, "_uuid", "name", *without) and value not in ((), {}, None, ""):
            yield from column_facts(f"{about} {column}".strip(), value)


def column_facts(about: str, value: object) -> list[RowFact]:
    """Return a fact for each value or key of a column; none for references to other rows."""
    if isinstance(value, dict):
        return [RowFact("column", f"{about}:{key}", str(item)) for key, item in value.items()]
    items = [str(item).lower() if isinstance(item, bool) else str(item) for item in many(value)]
    if any(len(item) == _UUID_LENGTH and " " not in item for item in items):
        return []  # the rows that it refers to have their own facts
    return [RowFact("column", about, item) for item in items]


def _acl_form(action: str) -> str:
    if action == "pass":
        return "passes"
    return "allows" if "allow" in action else "blocks"


def _any_traffic(acl: NbRow, rule: str) -> str:
    """Return what to call the traffic of an ACL that selects no protocol and names no address."""
    if rule:
        is_ingress = acl.text("direction") == "to-lport"
        return tr("all traffic from its peers") if is_ingress else tr("all traffic to its peers")
    return tr("other traffic") if _acl_form(acl.text("action")) == "blocks" else tr("all traffic")


def _rank(acl: NbRow) -> str:
    tier = acl.text("tier")
    priority = acl.text("priority")
    return priority if tier in ("", "0") else tr("{priority} in tier {tier}", priority=priority, tier=tier)


def _is_private_drop(acl: NbRow, owner: ObjectRef) -> bool:
    is_default_drop = (acl.text("match"), acl.text("priority")) == ("ip", _PRIVATE_DROP_PRIORITY)
    return owner.kind == "Subnet" and is_default_drop and acl.text("name") == owner.name


def _is_base_acl(acl: NbRow, owner: ObjectRef, rule: str) -> bool:
    """Return whether every object of the kind has this ACL, such as for the gateway, DHCP or neighbour discovery."""
    if owner.kind == "SecurityGroup":
        return acl.text("priority") in map(str, GROUP_BASE_PRIORITIES)
    is_for_dhcp = "udp.src == " in acl.text("match")
    return (
        owner.kind == "NetworkPolicy"
        and not rule
        and (acl.text("action") == "allow-stateless" or is_for_dhcp)
    )


def _policy_rule(text: str, acl_name: str = "") -> str:
    """Return ``ingress rule 1`` for the rule of a policy that an address set or an ACL is named after; else ""."""
    rule = _RULE_IN_SET_NAME.search(text) or _RULE_IN_ACL_NAME.search(acl_name)
    if rule is None:
        return ""
    number = int(rule[2] or rule[3]) + 1
    if rule[1] == "ingress":
        return tr("ingress rule {number}", number=number)
    return tr("egress rule {number}", number=number)


def summarize(balance: Mapping[RowFact, int]) -> list[FactChange]:
    """Return what is worth listing of an object's changed facts, with its creation or deletion first.

    ``balance`` has, for each fact that changed, how many more rows have it now (negative for fewer).
    """
    facts = list(_without_contents(balance))
    listed = _by_aspect([fact for fact in facts if not fact.is_implied], balance) or _by_aspect(
        facts, balance
    )
    return sorted(listed, key=lambda change: _FORM_RANKS.get(change.form, 0))


def _by_aspect(facts: Sequence[RowFact], balance: Mapping[RowFact, int]) -> list[FactChange]:
    changes: dict[tuple[str, str], FactChange] = {}
    for fact in sorted(facts, key=lambda fact: tuple(map(english, fact[:3]))):
        change = changes.setdefault((fact.form, fact.about), FactChange(fact.form, fact.about, [], []))
        values = change.new if balance[fact] > 0 else change.old
        if fact.value not in values:
            values.append(fact.value)
    return [change for change in changes.values() if change.form != "priority" or (change.old and change.new)]


def _without_contents(balance: Mapping[RowFact, int]) -> Iterator[RowFact]:
    """Yield the facts that do not follow from the creation or deletion of their object, row or Service port."""
    created = existence(balance)
    changed_rows = tuple(f"{fact.about} " for fact in balance if fact.form in ("row", "service"))
    for fact in balance:
        if (created > 0 and fact.form in _CONTENT_FORMS) or (created < 0 and fact.form != "object"):
            continue
        if fact.form not in ("column", "endpoint") or not f"{fact.about} ".startswith(changed_rows):
            yield fact


def existence(balance: Mapping[RowFact, int]) -> int:
    """Return a positive number if an object was created, a negative one if it was deleted, else 0."""
    return sum(count for fact, count in balance.items() if fact.form == EXISTS.form)
