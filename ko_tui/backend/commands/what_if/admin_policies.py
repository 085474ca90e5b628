"""Write an AdminNetworkPolicy, BaselineAdminNetworkPolicy or ClusterNetworkPolicy as northbound rows."""

from __future__ import annotations

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.commands.what_if.policies import (
    delete_policy,
    empty_peer_notes,
    if_enforced,
    policy_to_write,
    put_rows,
    subject_labels,
    workloads_of,
)
from ko_tui.backend.model.finding import Finding, Severity
from ko_tui.backend.network.policies.admin_policies import (
    admin_policy_rows,
    is_predictable,
    rule_set_prefix,
)
from ko_tui.backend.network.policies.policy import Policy
from ko_tui.backend.network.policies.rows import LOGGED_ACTIONS_ANNOTATION
from ko_tui.backend.network.writers.manifests import ObjectManifest, cannot_apply
from ko_tui.backend.network.writers.northbound import NorthboundTransaction
from ko_tui.backend.network.writers.notes import selection_note
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex

_ADDRESS_SET_NAME = regex(r"[a-zA-Z_.][a-zA-Z_.0-9]*")  # ovn-nb(5)


@if_enforced
def put_admin_policy(cluster: Cluster, manifest: ObjectManifest, transaction: NorthboundTransaction) -> None:
    """Create or replace a cluster-wide policy. Raises UnsupportedChangeError."""
    policy = policy_to_write(manifest.kind, manifest.as_object())
    _check_rules(policy, manifest.title)
    delete_policy(cluster, manifest, transaction)
    workloads = workloads_of(cluster)
    rows = admin_policy_rows(policy, workloads)
    transaction.notes += empty_peer_notes(policy, workloads)
    if not manifest.is_new and _acl_fields(policy_to_write(manifest.kind, manifest.old)) == _acl_fields(
        policy
    ):
        existing = transaction.database.table("ACL")
        kept = [acl for acl in rows.idle_acls if any(existing.containing(f"${acl.address_sets[0]}"))]
        rows = replace(rows, acls=[*rows.acls, *kept])
        transaction.findings.append(_updated_in_place(manifest))
    put_rows(rows, transaction)
    transaction.notes.append(selection_note(manifest, rows.members, subject_labels(policy)))


def _check_rules(policy: Policy, title: str) -> None:
    """Raise UnsupportedChangeError if the rows of a rule are unknown, or its name is not valid for an address set."""
    if not is_predictable(policy):
        raise cannot_apply(title)
    for rule in policy.all_rules:
        if not _ADDRESS_SET_NAME.fullmatch(rule_set_prefix(policy, rule)):
            raise cannot_apply(f"{title}: spec.{rule.direction}[{rule.index}].name")


def _acl_fields(policy: Policy) -> list[object]:
    """Return what shapes the ACLs. While it stays, the controller keeps them and changes only what they refer to."""
    rules = [(rule.direction, rule.action, rule.ports) for rule in policy.all_rules]
    return [
        policy.is_baseline,
        policy.priority,
        policy.item.annotations.get(LOGGED_ACTIONS_ANNOTATION),
        rules,
    ]


def _updated_in_place(policy: ObjectManifest) -> Finding:
    title = tr(
        "Kube-OVN updates {name} in place, and the result can differ from this prediction.", name=policy.title
    )
    next_step = tr("After the change, confirm it with ko-tui trace.")
    return Finding(
        Severity.UNKNOWN, "what_if.updated_in_place", title, next_step=next_step, object=policy.title
    )
