"""Propose changes that may repair a connection. ``repairs.py`` tests them."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import combinations

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.object_cache import whole_object
from ko_tui.backend.access.kinds.policies import SecurityGroup
from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.access.objects import KubeObject, Metadata
from ko_tui.backend.access.source import PODS
from ko_tui.backend.commands.fix.failed_connection import FailedConnection
from ko_tui.backend.commands.fix.routing_repairs import (
    correct_nat_references,
    repair_egress,
    repair_ingress,
    repair_peering,
)
from ko_tui.backend.commands.fix.spec_repairs import SPEC_REPAIRS
from ko_tui.backend.commands.what_if.edits import Edit, edit_pod_metadata, edit_spec
from ko_tui.backend.model.names.lookup import owner_of_address
from ko_tui.backend.network.policies.decoding import POLICY_KINDS, decode_policy
from ko_tui.backend.network.policies.repairs import allowing_labels, policy_repairs
from ko_tui.backend.paths.diagnosis.cause import Blocker
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.ovsdb.rows import many

_PARENT_COLUMNS = {
    "ACL": ("Logical_Switch", "acls"),
    "Logical_Router_Policy": ("Logical_Router", "policies"),
    "Logical_Router_Static_Route": ("Logical_Router", "static_routes"),
}
"""For each table whose rows can drop a packet, the table and column that refer to these rows."""
_MAX_ADDED_GROUPS = 2


def candidate_repairs(connection: FailedConnection) -> Iterator[Sequence[Edit]]:
    """Yield the changes that may let the packet through, the smallest first. Each has one or two edits."""
    from_outside = connection.source.kind == "address"
    to_outside = connection.destination.kind == "address"
    edits = [*_edits_of_cause(connection), *_security_group_memberships(connection)]
    if from_outside or to_outside:
        edits += correct_nat_references(connection)
    if to_outside and not from_outside:
        edits += repair_egress(connection)
    for edit in edits:
        yield [edit]
    if from_outside:
        yield from repair_ingress(connection)
    elif not to_outside:
        yield from repair_peering(connection)


def _edits_of_cause(connection: FailedConnection) -> Iterator[Edit]:
    """Yield edits for the object or row that drops the packet."""
    cluster = connection.cluster
    cause = connection.cause
    culprit = cause.object
    already_leaves = connection.reach.reached is None and connection.destination.kind == "address"
    if culprit is None or already_leaves:
        return
    if culprit.kind in _PARENT_COLUMNS:
        yield from _row_removals(cluster, culprit)
    elif culprit.kind in SPEC_REPAIRS:
        item = whole_object(cluster.source, KINDS[culprit.kind].resource, culprit.namespace, culprit.name)
        for fields in SPEC_REPAIRS[culprit.kind](cluster, item, cause):
            yield edit_spec(culprit.kind, item, fields)
    elif culprit.kind in POLICY_KINDS:
        yield from _policy_edits(cluster, culprit, cause)


def _row_removals(cluster: Cluster, row: ObjectRef) -> Iterator[Edit]:
    """Yield the removal of a northbound row that was added by hand. The rows of Kube-OVN have external IDs."""
    rows = cluster.rows("nb", row.kind, ("external_ids",), record=row.uuid).value
    if not rows or rows[0]["external_ids"]:
        return
    table, column = _PARENT_COLUMNS[row.kind]
    placeholder = KubeObject(Metadata(row.detail))
    for parent in cluster.rows("nb", table, ("name", column)).value:
        if row.uuid in many(parent[column]):
            yield Edit(
                row.kind, placeholder, placeholder, ("remove", table, str(parent["name"]), column, row.uuid)
            )


def _policy_edits(cluster: Cluster, culprit: ObjectRef, cause: Blocker) -> Iterator[Edit]:
    """Yield the policy with other rules, then the peer pod with the labels that a rule requires."""
    peer = cause.peer
    item = whole_object(cluster.source, KINDS[culprit.kind].resource, culprit.namespace, culprit.name)
    policy = decode_policy(culprit.kind, item)
    for fields in policy_repairs(cluster, policy, cause.direction, peer):
        yield edit_spec(policy.kind, item, fields)
    if policy.kind == "NetworkPolicy":
        for labels in allowing_labels(policy, cause.direction, peer):
            name = peer.name.partition("/")[2].partition("@")[0]
            pod = whole_object(cluster.source, PODS, peer.namespace, name)
            yield edit_pod_metadata(pod, labels={**pod.labels, **labels})


def _security_group_memberships(connection: FailedConnection) -> Iterator[Edit]:
    """Yield the pod whose security groups drop the packet with one more group, then with one fewer."""
    cluster = connection.cluster
    cause = connection.cause
    nic = owner_of_address(cluster, cause.target) if cause.direction == "ingress" else connection.source
    if nic is None or cause.object is None or cause.object.name not in nic.security_groups:
        return
    current = nic.security_groups
    pod = whole_object(cluster.source, PODS, nic.namespace, nic.name)
    extended = [(*current, name) for name in connection.objects(SecurityGroup) if name not in current]
    for groups in (*extended[:_MAX_ADDED_GROUPS], *combinations(current, len(current) - 1)):
        annotation = {f"{nic.provider}.kubernetes.io/security_groups": ",".join(groups)}
        yield edit_pod_metadata(pod, annotations=pod.annotations | annotation)
