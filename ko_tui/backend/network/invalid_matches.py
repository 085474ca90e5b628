"""Find the ACLs and router policies whose match OVN cannot parse.

ovn-northd copies a match into its flows unchecked, and each ovn-controller then leaves these flows out.
"""

from collections.abc import Iterator, Sequence

from ko_tui.backend.model.facts.static_routes import POD_GATEWAY_PRIORITY
from ko_tui.backend.model.model import Index, Model
from ko_tui.backend.model.problem import Layer
from ko_tui.backend.model.row_subjects import TableRow
from ko_tui.backend.network.difference import Difference, nbctl_command
from ko_tui.backend.network.policies.decoding import POLICY_KINDS
from ko_tui.backend.network.policies.written_rows.by_hand import ACL_PARENTS
from ko_tui.backend.network.subnets.rows.keys import PORT_GROUP, compared_values, pods_in, router_of
from ko_tui.backend.network.subnets.rows.unowned import PODS_WITH_NAT
from ko_tui.backend.network.writers.topology_rows import POLICY
from ko_tui.ovn.explain.northbound import NbRow, NbRows
from ko_tui.ovn.explain.row_owners import owner_of
from ko_tui.ovn.language.validity import is_invalid_match, syntax_error
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.ovn.row_names import match_name
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.regex import regex

_GROUP_ADDRESSES = regex(r"\$([\w.]+)_ip[46]\b")
_NUMERIC_NAME = regex(r"[$@](\d[\w.]*)")
_INVALID_POLICIES: Index[str] = Index(
    POLICY, lambda row: [(None, row["_uuid"])] if is_invalid_match(row["match"]) else [], ("match",)
)


class InvalidMatch(Difference, frozen=True):
    """``row`` is the router, switch or port group that has the rule, and ``actual`` is its match."""

    key = "row.invalid_match"
    layer = Layer.SIDE_EFFECTS
    is_central = False
    is_predicted = False
    delay = 0.0
    title = N_("OVN cannot parse a rule of {kind} {name}")
    many = N_("OVN cannot parse rules of {count} objects")
    impact = N_("Such a rule has no effect.")
    advice = N_(
        "Correct the match in {kind} {name}, or in OVN if it was added by hand. See the row: {command}"
    )


class NameStartsWithDigit(InvalidMatch, frozen=True):
    title = N_("OVN cannot parse the rules of {kind} {name}, because its name starts with a digit")
    many = N_("OVN cannot parse the rules of {count} objects, because their names start with a digit")
    advice = N_("Create a {kind} whose name starts with a letter, and use it instead of {name}.")


class InvalidGeneratedMatch(InvalidMatch, frozen=True):
    title = N_("OVN cannot parse a rule that Kube-OVN generates for {kind} {name}")
    advice = N_(
        "No spec has this match, so correct it in OVN. If it returns, that is a bug in kube-ovn-controller. See the "
        "row: {command}"
    )


class InvalidPodMatch(InvalidGeneratedMatch, frozen=True):
    title = N_("OVN cannot parse the rule for the eip or snat annotation of {kind} {name}")


def has_invalid_version(model: Model, router: str, wanted: Row) -> bool:
    """Return whether a router has a policy that differs from an expected one only by its invalid match."""
    rows = (model.row(POLICY, uuid) for uuid in model.lookup(_INVALID_POLICIES, None))
    return any(
        _purpose(row) == _purpose(wanted) and router_of(model, row["_uuid"]) == router for row in rows if row
    )


def _purpose(policy: Row) -> tuple[object, ...]:
    return policy["priority"], policy["external_ids"].get("subnet"), compared_values(POLICY, policy)


def invalid_policy_subjects(model: Model) -> list[TableRow]:
    """Return the router policies that have this problem. Raises UnreadError."""
    return [TableRow.of(POLICY, uuid) for uuid in sorted(model.lookup(_INVALID_POLICIES, None))]


@TableRow.check_table("ACL", "match", owners=("Subnet", "SecurityGroup", *POLICY_KINDS))
@TableRow.check_table(POLICY, "match")
def check_match(model: Model, subject: TableRow, row: Row) -> Iterator[Difference]:
    """Yield a rule with an invalid match, once for each router, switch or port group that has it."""
    match = row["match"]
    rule = model.row(subject.kind, subject.name) if is_invalid_match(match) else None
    if rule is None:
        return
    variant, owner = _variant_and_owner(model, subject.kind, rule)
    name = _NUMERIC_NAME.search(match)
    template = (
        N_("ACL {priority} ({match}): {error}")
        if subject.kind == "ACL"
        else N_("router policy {priority} ({match}): {error}")
    )
    error = tr("the name of a set cannot start with a digit") if name else syntax_error(match)
    for parent, pods in _parents(model, subject, match):
        yield variant(
            subject=subject,
            type="different",
            table=subject.kind,
            row=parent,
            uuid=subject.name,
            column="match",
            actual=match,
            seen=tr(template, priority=rule["priority"], match=match, error=error),
            affected=pods,
            belongs_to=owner,
            command=nbctl_command("list", subject.kind, subject.name),
        )


def _variant_and_owner(model: Model, table: str, rule: Row) -> tuple[type[InvalidMatch], ObjectRef | None]:
    """Only the ACLs of a Subnet and the policies of a Vpc have a match that a user writes."""
    owner = owner_of(NbRow(table, rule), model.shared(_owner_rows))
    name = _NUMERIC_NAME.search(rule["match"])
    if name and owner and name[1].startswith(match_name(owner.name)):
        return NameStartsWithDigit, owner
    if table == POLICY and rule["priority"] == POD_GATEWAY_PRIORITY:
        address = rule["match"].rpartition(" ")[2].partition(",")[0]
        for key in model.lookup(PODS_WITH_NAT, address):
            namespace, _, pod = key.partition("/")
            return InvalidPodMatch, ObjectRef("Pod", pod, namespace=namespace)
    is_generated = table == POLICY and owner is not None and owner.kind != "Vpc"
    return InvalidGeneratedMatch if is_generated else InvalidMatch, owner


def _owner_rows(model: Model) -> NbRows:
    """Return the rows that show who owns a rule. A change of one of these tables repeats the caller."""
    tables = {name: model.database.table(name) for name in ("ACL", "Logical_Router", *ACL_PARENTS)}
    return NbRows(lambda name: tables[name].rows() if name in tables else ())


def _parents(model: Model, rule: TableRow, match: str) -> Iterator[tuple[str, Sequence[str]]]:
    """Yield the name of each row that has a rule, with the pods that the rule is known to be for."""
    if rule.kind == POLICY:
        groups = _GROUP_ADDRESSES.findall(match)
        yield (
            router_of(model, rule.name),
            [pod for name in groups for pod in pods_in(model, PORT_GROUP, name)],
        )
        return
    for table, index in ACL_PARENTS.items():
        for uuid in model.lookup(index, rule.name):
            if parent := model.row(table, uuid, ("name",)):
                yield parent["name"], model.shared(pods_in, table, parent["name"])
