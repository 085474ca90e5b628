"""Find the ACLs and router policies whose match OVN cannot parse.

ovn-northd copies a match into its flows unchecked, and each ovn-controller then leaves these flows out.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ko_tui.backend.model.model import Index, Model
from ko_tui.backend.model.row_subjects import TableRow
from ko_tui.backend.network.difference import Difference, nbctl_command
from ko_tui.backend.network.policies.written_rows.by_hand import ACL_PARENTS
from ko_tui.backend.network.subnets.rows.keys import PORT_GROUP, pods_in, router_of
from ko_tui.backend.network.writers.topology_rows import POLICY
from ko_tui.i18n import N_, tr
from ko_tui.ovn.explain.northbound import NbRow, NbRows
from ko_tui.ovn.explain.row_owners import owner_of
from ko_tui.ovn.language.validity import is_invalid_match, syntax_error
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.util.regex import regex

_GROUP_ADDRESSES = regex(r"\$([\w.]+)_ip[46]\b")
_NUMERIC_NAME = regex(r"[$@](\d[\w.]*)")
_INVALID_POLICIES: Index[str] = Index(
    POLICY, lambda row: [(None, row["_uuid"])] if is_invalid_match(row["match"]) else [], ("match",)
)


class InvalidMatch(Difference, frozen=True):
    """``row`` is the router, switch or port group that has the rule, and ``actual`` is its match."""

    key = "row.invalid_match"
    is_central = False
    delay = 0.0
    title = N_("OVN cannot parse a rule of {kind} {name}")
    many = N_("OVN cannot parse rules of {count} objects")
    effect = N_("Such a rule has no effect.")
    advice = N_(
        "Correct the match in {kind} {name}, or in OVN if it was added by hand. See the row: {command}"
    )


class NameStartsWithDigit(InvalidMatch, frozen=True):
    title = N_("OVN cannot parse the rules of {kind} {name}, because its name starts with a digit")
    many = N_("OVN cannot parse the rules of {count} objects, because their names start with a digit")
    advice = N_("Create a {kind} whose name starts with a letter, and use it instead of {name}.")


def invalid_policy_subjects(model: Model) -> list[TableRow]:
    """Return the router policies that have this problem. Raises UnreadError."""
    return [TableRow.of(POLICY, uuid) for uuid in sorted(model.lookup(_INVALID_POLICIES, None))]


@TableRow.check_table("ACL", "match")
@TableRow.check_table(POLICY, "match")
def check_match(model: Model, subject: TableRow, row: Row) -> Iterator[Difference]:
    """Yield a rule with an invalid match, once for each router, switch or port group that has it."""
    match = row["match"]
    rule = model.row(subject.kind, subject.name) if is_invalid_match(match) else None
    if rule is None:
        return
    owner = owner_of(NbRow(subject.kind, rule), model.shared(_owner_rows))
    name = _NUMERIC_NAME.search(match)
    is_by_name = name and owner and name[1].startswith(owner.name.replace("-", "."))
    template = (
        N_("ACL {priority} ({match}): {error}")
        if subject.kind == "ACL"
        else N_("router policy {priority} ({match}): {error}")
    )
    error = tr("the name of a set cannot start with a digit") if name else syntax_error(match)
    for parent, pods in _parents(model, subject, match):
        yield (NameStartsWithDigit if is_by_name else InvalidMatch)(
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
