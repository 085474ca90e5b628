"""Write an AdminNetworkPolicy, BaselineAdminNetworkPolicy or ClusterNetworkPolicy as northbound rows.

Names, priorities and matches are those of Kube-OVN 1.13 to 1.17 (pkg/controller, pkg/ovs/ovn-nb-acl.go).
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.label_selectors import format_selector
from ko_tui.backend.finding import Finding, Severity
from ko_tui.backend.what_if.manifests import ObjectManifest, cannot_apply
from ko_tui.backend.what_if.northbound import DIRECTIONS, AclSpec, NorthboundTransaction, TrafficDirection
from ko_tui.backend.what_if.notes import selection_note
from ko_tui.backend.what_if.policies import (
    FAMILIES,
    LOGGED_ACTIONS_ANNOTATION,
    delete_policy,
    if_enforced,
    names_of,
    port_match,
)
from ko_tui.backend.what_if.workloads import Workloads, ovn_nics
from ko_tui.i18n import tr
from ko_tui.ovn.row_names import match_name
from ko_tui.util.regex import regex

_MAX_RULES = {"AdminNetworkPolicy": 100, "ClusterNetworkPolicy": 25}  # each rule has its own ACL priority
_HIGHEST_ADMIN_PRIORITY = 30000
_HIGHEST_BASELINE_PRIORITY = 1800
_ADMIN_TIER = 1
_BASELINE_TIER = 3
_ACL_ACTIONS = {"Deny": "drop", "Pass": "pass"}
_ADDRESS_SET_NAME = regex(r"[a-zA-Z_.][a-zA-Z_.0-9]*")  # ovn-nb(5)

_Fields = Mapping[str, Any]


@if_enforced
def put_admin_policy(cluster: Cluster, policy: ObjectManifest, transaction: NorthboundTransaction) -> None:
    """Create or replace a cluster-wide policy. Raises UnsupportedChangeError."""
    delete_policy(cluster, policy, transaction)
    workloads = Workloads(cluster, transaction.notes)
    acls: list[AclSpec] = []
    for direction in DIRECTIONS:
        for index, rule in enumerate(policy.spec.get(direction.name) or []):
            acls += _rule_acls(policy, direction, index, rule, workloads, transaction)
    subject = policy.spec.get("subject") or {}
    pods = [pod for pod in workloads.pods(*selectors_of(subject)) if not pod.why_untraceable]
    names = names_of(policy)
    transaction.put_port_group(names.port_group, [pod.lsp for pod in pods], acls, names.port_group_ids())
    transaction.notes.append(selection_note(policy, pods, _subject_text(subject)))
    if _is_updated_in_place(policy):
        transaction.findings.append(_updated_in_place(policy))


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
        (direction.name, rule["action"], _port_matches(rule))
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


def _rule_acls(
    policy: ObjectManifest,
    direction: TrafficDirection,
    index: int,
    rule: _Fields,
    workloads: Workloads,
    transaction: NorthboundTransaction,
) -> Iterator[AclSpec]:
    """Write the address sets of a rule, and yield its ACLs."""
    names = names_of(policy)
    action = _ACL_ACTIONS.get(rule["action"], "allow-related")
    prefix = match_name(f"{names.port_group}.{direction.name}.{index}.{rule.get('name') or ''}")
    if not _ADDRESS_SET_NAME.fullmatch(prefix):
        raise cannot_apply(f"{policy.title}: spec.{direction.name}[{index}].name")
    peers = [ip for peer in rule.get(direction.peers_key) or [] for ip in _peer_addresses(peer, workloads)]
    acls = transaction.database.table("ACL")
    for family in FAMILIES:
        addresses = family.select(peers)
        address_set = f"{prefix}.{family.name}"
        transaction.put_address_set(address_set, addresses, names.address_set_ids(direction.name))
        peer_match = f"{family.field}.{direction.remote} == ${address_set}"
        keeps_acls = _is_updated_in_place(policy) and any(acls.containing(f"${address_set}"))
        if not addresses and not keeps_acls:
            continue
        for port in _port_matches(rule):
            yield AclSpec(
                direction=direction.acl_direction,
                priority=_first_priority(policy) - index,
                match=f"{direction.port_field} == @{names.port_group} && ip && {peer_match}{port}",
                action=action,
                name=f"{names.id_key}/{names.name}/{direction.name}/{family.name}/{index}",
                tier=_tier(policy),
                after_lb=True,
                logs=action in policy.annotations.get(LOGGED_ACTIONS_ANNOTATION, "").split(","),
            )


def _port_matches(rule: _Fields) -> list[str]:
    """Return the end of the match of each ACL of a rule. A rule without ports has one ACL."""
    ports = [port.get("portNumber") or port.get("portRange") or {} for port in rule.get("ports") or ()]
    matches = [
        port_match(port.get("protocol"), port.get("port", port.get("start")), port.get("end"))
        for port in ports
    ]
    return matches or [""]


def _first_priority(policy: ObjectManifest) -> int:
    """Return the ACL priority of a policy's first rule."""
    if policy.kind == "BaselineAdminNetworkPolicy":
        return _HIGHEST_BASELINE_PRIORITY
    return _HIGHEST_ADMIN_PRIORITY - _MAX_RULES[policy.kind] * int(policy.spec.get("priority") or 0)


def _tier(policy: ObjectManifest) -> int:
    is_baseline = policy.kind == "BaselineAdminNetworkPolicy" or policy.spec.get("tier") == "Baseline"
    return _BASELINE_TIER if is_baseline else _ADMIN_TIER


def selectors_of(selection: _Fields) -> tuple[_Fields | None, _Fields]:
    """Return the pod selector and the namespace selector of a subject or peer."""
    if selection.get("namespaces") is not None:
        return None, selection["namespaces"]
    pods = selection.get("pods") or {}
    return pods.get("podSelector"), pods.get("namespaceSelector") or {}


def _subject_text(subject: _Fields) -> str:
    pods = subject.get("pods") or {}
    return format_selector(
        subject.get("namespaces") or pods.get("podSelector") or pods.get("namespaceSelector")
    )


def _peer_addresses(peer: _Fields, workloads: Workloads) -> list[str]:
    if "nodes" in peer:
        return workloads.node_addresses(peer["nodes"])
    if "networks" in peer:
        return list(peer["networks"])
    return [ip for pod in workloads.peers(*selectors_of(peer)) for nic in ovn_nics(pod) for ip in nic.ips]
