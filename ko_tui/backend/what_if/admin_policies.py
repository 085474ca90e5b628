"""Write an AdminNetworkPolicy, BaselineAdminNetworkPolicy or ClusterNetworkPolicy as northbound rows."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from msgspec.structs import replace

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.label_selectors import format_selector
from ko_tui.backend.finding import Finding, Severity
from ko_tui.backend.what_if.policies import delete_policy, if_enforced, names_of, put_rows
from ko_tui.backend.writers.manifests import ObjectManifest, cannot_apply
from ko_tui.backend.writers.northbound import DIRECTIONS, NorthboundTransaction
from ko_tui.backend.writers.notes import selection_note
from ko_tui.backend.writers.policies.admin_policies import admin_policy_rows, port_matches, rule_set_prefix
from ko_tui.backend.writers.policies.rows import LOGGED_ACTIONS_ANNOTATION
from ko_tui.backend.writers.policies.workloads import Workloads
from ko_tui.i18n import tr
from ko_tui.util.regex import regex

_ADDRESS_SET_NAME = regex(r"[a-zA-Z_.][a-zA-Z_.0-9]*")  # ovn-nb(5)

_Fields = Mapping[str, Any]


@if_enforced
def put_admin_policy(cluster: Cluster, policy: ObjectManifest, transaction: NorthboundTransaction) -> None:
    """Create or replace a cluster-wide policy. Raises UnsupportedChangeError."""
    _check_rule_names(policy)
    delete_policy(cluster, policy, transaction)
    rows = admin_policy_rows(policy.kind, policy.as_object(), Workloads.of(cluster).noting(transaction.notes))
    if _is_updated_in_place(policy):
        existing = transaction.database.table("ACL")
        kept = [acl for acl in rows.idle_acls if any(existing.containing(f"${acl.address_sets[0]}"))]
        rows = replace(rows, acls=[*rows.acls, *kept])
        transaction.findings.append(_updated_in_place(policy))
    put_rows(rows, transaction)
    transaction.notes.append(
        selection_note(policy, rows.members, _subject_text(policy.spec.get("subject") or {}))
    )


def _check_rule_names(policy: ObjectManifest) -> None:
    """Raise UnsupportedChangeError if the name of a rule is not valid in that of an address set."""
    for direction in DIRECTIONS:
        for index, rule in enumerate(policy.spec.get(direction.name) or ()):
            if not _ADDRESS_SET_NAME.fullmatch(
                rule_set_prefix(names_of(policy).port_group, direction, index, rule)
            ):
                raise cannot_apply(f"{policy.title}: spec.{direction.name}[{index}].name")


def _is_updated_in_place(policy: ObjectManifest) -> bool:
    """Return whether the controller keeps the ACLs of an existing policy, and changes only what they refer to."""
    old = policy.old
    has_same_logs = old.annotations.get(LOGGED_ACTIONS_ANNOTATION) == policy.annotations.get(
        LOGGED_ACTIONS_ANNOTATION
    )
    return bool(old.name) and has_same_logs and _acl_fields(old.spec) == _acl_fields(policy.spec)


def _acl_fields(spec: _Fields) -> list[object]:
    """Return the fields of a spec that shape its ACLs, apart from the pods and addresses that they apply to."""
    rules = [
        (direction.name, rule["action"], port_matches(rule))
        for direction in DIRECTIONS
        for rule in spec.get(direction.name) or ()
    ]
    return [spec.get("tier"), spec.get("priority"), rules]


def _updated_in_place(policy: ObjectManifest) -> Finding:
    title = tr(
        "Kube-OVN updates {name} in place, and the result can differ from this prediction.", name=policy.title
    )
    next_step = tr("After the change, confirm it with ko-tui trace.")
    return Finding(
        Severity.UNKNOWN, "what_if.updated_in_place", title, next_step=next_step, object=policy.title
    )


def _subject_text(subject: _Fields) -> str:
    pods = subject.get("pods") or {}
    return format_selector(
        subject.get("namespaces") or pods.get("podSelector") or pods.get("namespaceSelector")
    )
