"""Write a NetworkPolicy as a port group, address sets, ACLs and Meters."""

from __future__ import annotations

from functools import partial

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.controller import controller_flags
from ko_tui.backend.cluster.label_selectors import format_selector
from ko_tui.backend.finding import Finding, Severity
from ko_tui.backend.source import NETWORK_POLICIES
from ko_tui.backend.what_if.node_acls import delete_node_acls, put_node_acls
from ko_tui.backend.what_if.policies import delete_policy, if_enforced, names_of, put_rows
from ko_tui.backend.writers.manifests import ObjectManifest
from ko_tui.backend.writers.northbound import (
    DENY_ALL_GROUP,
    DIRECTIONS,
    INGRESS,
    VENDOR_IDS,
    NorthboundTransaction,
    TrafficDirection,
)
from ko_tui.backend.writers.notes import MAX_NAMED_PODS, selection_note
from ko_tui.backend.writers.policies.network_policies import (
    ENFORCEMENT_ANNOTATION,
    LAX_PROTOCOLS,
    NO_RULE,
    PolicySettings,
    isolates,
    log_rate,
    meter_name,
    network_policy_rows,
    number_in_use,
)
from ko_tui.backend.writers.policies.workloads import Workloads
from ko_tui.i18n import tr


@if_enforced
def put_network_policy(cluster: Cluster, policy: ObjectManifest, transaction: NorthboundTransaction) -> None:
    """Create or replace a NetworkPolicy."""
    workloads = Workloads.of(cluster).noting(transaction.notes)
    port_number = partial(_named_port, workloads, policy, transaction)
    settings = PolicySettings(transaction.release, _is_lax(cluster, policy, transaction), port_number)
    rows = network_policy_rows(policy.as_object(), workloads, settings)
    for direction in DIRECTIONS:
        _delete_unused_sets(policy, direction, transaction)
        if rows.members and isolates(policy.spec, direction):
            _put_meter(policy, direction, transaction)
    put_rows(rows, transaction)
    running = [nic for nic in rows.members if not nic.why_untraceable]
    transaction.notes.append(selection_note(policy, running, format_selector(policy.spec.get("podSelector"))))
    secured = transaction.group_members(DENY_ALL_GROUP, running)
    if secured and isolates(
        policy.spec, INGRESS
    ):  # egress ACLs have their own stage, after the load balancer
        names = [pod.key for pod in secured[:MAX_NAMED_PODS]]
        transaction.notes.append(
            tr("For ingress, the security groups of these pods take precedence: {names}.", names=names)
        )
    if not policy.old.name:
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
    policy: ObjectManifest, direction: TrafficDirection, transaction: NorthboundTransaction
) -> None:
    rules = policy.spec.get(direction.name) or []
    kept = {NO_RULE, *map(str, range(len(rules)))} if isolates(policy.spec, direction) else set()
    for name in transaction.address_sets(names_of(policy).address_set_ids(direction.name)):
        if name.rpartition(".")[2] not in kept:
            transaction.delete("Address_Set", {"name": name})


def _put_meter(
    policy: ObjectManifest, direction: TrafficDirection, transaction: NorthboundTransaction
) -> None:
    name = meter_name(names_of(policy).port_group, direction)
    transaction.delete("Meter", {"name": name})
    if rate := log_rate(policy.as_object(), transaction.release):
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
    numbers = workloads.named_ports(namespace).get(name) or []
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
