"""Write a NetworkPolicy as a port group, address sets, ACLs and Meters."""

from __future__ import annotations

from functools import partial

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import NETWORK_POLICIES
from ko_tui.backend.commands.what_if.node_acls import delete_node_acls, put_node_acls
from ko_tui.backend.commands.what_if.policies import (
    delete_policy,
    empty_peer_notes,
    if_enforced,
    names_of,
    policy_to_write,
    put_rows,
    subject_labels,
    workloads_of,
)
from ko_tui.backend.model.facts.controller import controller_flags
from ko_tui.backend.model.finding import Finding, Severity
from ko_tui.backend.network.policies.acls import DENY_ALL_GROUP, DIRECTIONS, TrafficDirection
from ko_tui.backend.network.policies.network_policies import (
    ENFORCEMENT_ANNOTATION,
    LAX_PROTOCOLS,
    NO_RULE,
    PolicySettings,
    log_rate,
    meter_name,
    network_policy_rows,
    number_in_use,
    policy_providers,
)
from ko_tui.backend.network.policies.policy import Policy
from ko_tui.backend.network.policies.workloads import Workloads
from ko_tui.backend.network.writers.manifests import ObjectManifest
from ko_tui.backend.network.writers.northbound import VENDOR_IDS, NorthboundTransaction
from ko_tui.backend.network.writers.notes import MAX_NAMED_PODS, selection_note
from ko_tui.texts.i18n import tr


@if_enforced
def put_network_policy(
    cluster: Cluster, manifest: ObjectManifest, transaction: NorthboundTransaction
) -> None:
    """Create or replace a NetworkPolicy."""
    policy = policy_to_write(manifest.kind, manifest.as_object())
    workloads = workloads_of(cluster)
    port_number = partial(_named_port, workloads, manifest, transaction)
    settings = PolicySettings(transaction.release, _is_lax(cluster, manifest, transaction), port_number)
    rows = network_policy_rows(policy, workloads, settings)
    if rows.members:
        transaction.notes += empty_peer_notes(
            policy, workloads, policy_providers(policy, transaction.release)
        )
    for direction in DIRECTIONS:
        _delete_unused_sets(policy, direction, transaction)
        if rows.members and policy.isolates(direction.name):
            _put_meter(policy, direction, transaction)
    put_rows(rows, transaction)
    running = [nic for nic in rows.members if not nic.why_untraceable]
    transaction.notes.append(selection_note(manifest, running, subject_labels(policy)))
    secured = transaction.group_members(DENY_ALL_GROUP, running)
    if secured and policy.isolates("ingress"):  # egress ACLs have their own stage, after the load balancer
        names = [pod.key for pod in secured[:MAX_NAMED_PODS]]
        transaction.notes.append(
            tr("For ingress, the security groups of these pods take precedence: {names}.", names=names)
        )
    if manifest.is_new:
        put_node_acls(cluster, transaction)


@if_enforced
def delete_network_policy(
    cluster: Cluster, policy: ObjectManifest, transaction: NorthboundTransaction
) -> None:
    """Delete the rows of a NetworkPolicy."""
    delete_policy(cluster, policy, transaction)
    for direction in DIRECTIONS:
        transaction.delete("Meter", {"name": meter_name(names_of(policy).port_group, direction)})
    if not cluster.source.list(NETWORK_POLICIES).items:
        delete_node_acls(cluster, transaction)


def _delete_unused_sets(
    policy: Policy, direction: TrafficDirection, transaction: NorthboundTransaction
) -> None:
    rules = policy.rules(direction.name)
    kept = {NO_RULE, *map(str, range(len(rules)))} if policy.isolates(direction.name) else set()
    for name in transaction.address_sets(policy.row_names.address_set_ids(direction.name)):
        if name.rpartition(".")[2] not in kept:
            transaction.delete("Address_Set", {"name": name})


def _put_meter(policy: Policy, direction: TrafficDirection, transaction: NorthboundTransaction) -> None:
    name = meter_name(policy.row_names.port_group, direction)
    transaction.delete("Meter", {"name": name})
    if rate := log_rate(policy, transaction.release):
        band = {"action": "drop", "rate": rate, "burst_size": 1, "external_ids": VENDOR_IDS}
        bands = [transaction.insert("Meter_Band", band)]
        transaction.insert(
            "Meter", {"name": name, "unit": "pktps", "bands": bands, "external_ids": VENDOR_IDS}
        )


def _named_port(
    workloads: Workloads, policy: ObjectManifest, transaction: NorthboundTransaction, name: str
) -> int:
    """Return the number for a port name, or 0. Add a note if it has none, and a finding if it has several."""
    namespace = policy.namespace
    numbers = workloads.port_numbers(namespace, name)
    if not numbers:
        transaction.notes.append(
            tr("No pod in namespace {namespace} has a port named {name}.", namespace=namespace, name=name)
        )
    if len(numbers) < 2:
        return next(iter(numbers), 0)
    acls = transaction.database.table("ACL").containing(f"@{names_of(policy).port_group} ")
    number = number_in_use(numbers, acls)
    title = tr(
        "The port name {name} has several numbers ({numbers}). Kube-OVN uses the first that it saw "
        "for all pods; what-if assumes {number}.",
        name=name,
        numbers=list(map(str, numbers)),
        number=number,
    )
    transaction.findings.append(
        Finding(Severity.UNKNOWN, "what_if.ambiguous_port", title, object=policy.title)
    )
    return number


def _is_lax(cluster: Cluster, policy: ObjectManifest, transaction: NorthboundTransaction) -> bool:
    """Return whether policies without their own annotation block only TCP, UDP and SCTP.

    If the controller's flag is unknown, the ACLs of those policies show it.
    """
    enforcement = controller_flags(cluster).np_enforcement
    if enforcement is not None:
        return enforcement == "lax"
    policies = [
        policy.old if other.key == policy.key else other
        for other in cluster.source.list(NETWORK_POLICIES).items
    ]
    keys = {other.key for other in policies if ENFORCEMENT_ANNOTATION not in other.annotations}
    return any(acl["name"] in keys and LAX_PROTOCOLS in acl["match"] for acl in transaction.rows("ACL"))
