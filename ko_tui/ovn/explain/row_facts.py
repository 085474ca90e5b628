"""Reduce northbound rows to facts without UUIDs, and describe how the facts of an object changed.

A row that is deleted and written again with the same content has the same facts, so it is not a change.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from msgspec import Struct

from ko_tui.catalog import text_for
from ko_tui.i18n import english, join, tr
from ko_tui.ovn.explain.northbound import NbRow, NbRows, describe_row, policy_next_hops
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.ovsdb.rows import many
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
_OBJECT_TABLES = (
    "Logical_Switch",
    "Logical_Router",
    "Logical_Switch_Port",
)  # a row stands for a whole object
_CONTENT_FORMS = ("address", "column", "endpoint", "member", "stateless")  # not listed for a new object
_UUID_LENGTH = 36
_POLICY_RULE = regex(r"\$[\w.]+\.(?:ingress|egress)\.allow\.IPv[46]\.(\d+)")
_POLICY_SELECTION = regex(
    r"(?:in|out)port == @\S+|ip[46]?|ip[46]\.(?:src|dst) !?=+ (?:\$\S+|0\.0\.0\.0/0|::/0)"
)
_ADDRESS = regex(r"ip[46]\.(src|dst) == ([\da-f.:/]+)")
_PORT = regex(r"(tcp|udp|sctp)\.dst == ({[^}]*}|\d+)")
_PORT_RANGE = regex(r"(\d+) <= (tcp|udp|sctp)\.dst <= (\d+)")


class RowFact(NamedTuple):
    """One value of one aspect of an object. ``form`` selects the texts ``fact.FORM`` of ``texts/changes.toml``."""

    form: str
    about: str
    value: str = ""


_EXISTS = RowFact("object", "")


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
            old=join(", ", self.old),
            new=join(", ", self.new),
        )


class FactReader(Struct, frozen=True):
    """Reads the facts of rows.

    ``services`` are by address. ``ignored`` has the UUIDs, names and addresses of ports to leave out.
    """

    rows: NbRows
    services: Mapping[str, ObjectRef]
    ignored: frozenset[str]

    def facts(self, row: NbRow) -> list[tuple[ObjectRef, RowFact]]:
        """Return the facts of a row, each with the Kubernetes object that it belongs to."""
        if row.table == "Logical_Switch_Port" and row.uuid in self.ignored:
            return []
        reference = describe_row(row, self.rows)
        owner = reference.owner or reference
        if row.table == "Load_Balancer":
            return list(self._service_facts(row, owner))
        return [(owner, fact) for fact in self._own_facts(row, reference)]

    def _own_facts(self, row: NbRow, reference: ObjectRef) -> Iterator[RowFact]:
        match row.table:
            case "ACL":
                yield _acl_fact(row)
            case "Logical_Router_Static_Route":
                yield RowFact("route", row.text("ip_prefix"), row.text("nexthop"))
            case "Logical_Router_Policy":
                action = f"{row.text('action')} {policy_next_hops(row)}".strip()
                yield RowFact("policy", f"{row.text('priority')} {row.text('match')}", action)
            case "NAT":
                yield RowFact("nat", f"{row.text('type')} {row.text('logical_ip')}", row.text("external_ip"))
            case "Port_Group":
                yield _EXISTS
                yield from self._member_facts(row)
            case "Address_Set":
                yield from self._address_facts(row)
            case _:
                yield from _generic_facts(row, reference)

    def _service_facts(self, balancer: NbRow, vpc: ObjectRef) -> Iterator[tuple[ObjectRef, RowFact]]:
        for vip, endpoints in balancer.mapping("vips").items():
            service = self.services.get(_without_port(vip), vpc)
            about = f"{vip} {balancer.text('protocol') or 'tcp'}"
            yield service, RowFact("service", about)
            for endpoint in filter(None, endpoints.split(",")):
                if _without_port(endpoint) not in self.ignored:
                    yield service, RowFact("endpoint", about, endpoint)

    def _member_facts(self, port_group: NbRow) -> Iterator[RowFact]:
        for uuid in port_group.references("ports"):
            if uuid not in self.ignored:
                ports = self.rows.by_prefix("Logical_Switch_Port", uuid)
                yield RowFact("member", "", ports[0].text("name") if ports else uuid)

    def _address_facts(self, address_set: NbRow) -> Iterator[RowFact]:
        name = address_set.text("name")
        about = _policy_rule(f"${name}", is_ingress=".egress." not in name) or name
        for address in many(address_set.columns["addresses"]):
            if address not in self.ignored:
                yield RowFact("address", about, address)


def _without_port(endpoint: str) -> str:
    return endpoint.rpartition(":")[0].strip("[]")


def _generic_facts(row: NbRow, reference: ObjectRef) -> Iterator[RowFact]:
    """Yield that a row exists, and the values of its columns."""
    about = f"{row.table} {reference.name}".strip() if reference.owner else ""
    yield _EXISTS if row.table in _OBJECT_TABLES or not about else RowFact("row", about)
    for column, value in row.columns.items():
        if (
            column not in STATUS_COLUMNS
            and column not in ("_uuid", "name")
            and value not in ((), {}, None, "")
        ):
            yield from _column_facts(f"{about} {column}".strip(), value)


def _column_facts(about: str, value: object) -> list[RowFact]:
    if isinstance(value, dict):
        return [RowFact("column", f"{about}:{key}", str(item)) for key, item in value.items()]
    items = [str(item) for item in many(value)]
    if any(len(item) == _UUID_LENGTH for item in items):  # the rows that it refers to have their own facts
        return []
    return [RowFact("column", about, item) for item in items]


def _acl_fact(acl: NbRow) -> RowFact:
    action = acl.text("action")
    form = "allows" if "allow" in action else "blocks"
    if (
        action == "allow-stateless"
    ):  # a NetworkPolicy has these for the kubelet's probes and neighbour discovery
        form = "stateless"
    is_ingress = acl.text("direction") == "to-lport"
    direction = tr("ingress") if is_ingress else tr("egress")
    about = _policy_rule(acl.text("match"), is_ingress=is_ingress) or direction
    return RowFact(form, about, _describe_traffic(acl.text("match"), is_blocked=form == "blocks"))


def _policy_rule(text: str, *, is_ingress: bool) -> str:
    """Return ``ingress rule 1`` for the NetworkPolicy rule whose address set a text names; "" if it names none."""
    rule = _POLICY_RULE.search(text)
    if rule is None:
        return ""
    number = int(rule[1]) + 1
    return (
        tr("ingress rule {number}", number=number)
        if is_ingress
        else tr("egress rule {number}", number=number)
    )


def _describe_traffic(match: str, *, is_blocked: bool) -> str:
    """Return what the match of an ACL selects besides the pods and peers of its policy: ``TCP 80``."""
    ports = []
    others = []
    for term in match.strip("() ").split(" && "):
        if port := _describe_port(term):
            ports.append(port)
        elif not _POLICY_SELECTION.fullmatch(term):
            others.append(_describe_address(term) or term)
    return join(" ", (*ports, *others)) or tr("other traffic" if is_blocked else "all traffic")


def _describe_port(term: str) -> str:
    if port := _PORT.fullmatch(term):
        return f"{port[1].upper()} {port[2].strip('{}')}"
    if port_range := _PORT_RANGE.fullmatch(term):
        low, protocol, high = port_range.groups()
        return f"{protocol.upper()} {low}" if low == high else f"{protocol.upper()} {low}-{high}"
    return ""


def _describe_address(term: str) -> str:
    address = _ADDRESS.fullmatch(term)
    if address is None:
        return ""
    return (
        tr("from {address}", address=address[2])
        if address[1] == "src"
        else tr("to {address}", address=address[2])
    )


def summarize(balance: Mapping[RowFact, int]) -> list[FactChange]:
    """Return what is worth listing of an object's changed facts, with its creation or deletion first.

    ``balance`` has, for each fact that changed, how many more rows have it now (negative for fewer).
    """
    changes: dict[tuple[str, str], FactChange] = {}
    for fact in sorted(_without_implied(balance), key=lambda fact: tuple(map(english, fact))):
        change = changes.setdefault((fact.form, fact.about), FactChange(fact.form, fact.about, [], []))
        values = change.new if balance[fact] > 0 else change.old
        values.append(fact.value)
    listed = [change for change in changes.values() if change.form != "stateless"] or list(changes.values())
    return sorted(listed, key=lambda change: change.form != "object")


def _without_implied(balance: Mapping[RowFact, int]) -> Iterator[RowFact]:
    """Yield the facts that do not follow from the creation or deletion of their object, row or Service port."""
    created = balance.get(_EXISTS, 0)
    changed_rows = tuple(f"{fact.about} " for fact in balance if fact.form in ("row", "service"))
    for fact in balance:
        if (created > 0 and fact.form in _CONTENT_FORMS) or (created < 0 and fact.form != "object"):
            continue
        if fact.form not in ("column", "endpoint") or not f"{fact.about} ".startswith(changed_rows):
            yield fact
