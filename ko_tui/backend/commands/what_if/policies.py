"""Write and delete the rows of any kind of network policy."""

from __future__ import annotations

from collections.abc import Callable, Set

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.objects import KubeObject
from ko_tui.backend.model.facts.controller import controller_flags
from ko_tui.backend.model.finding import Finding, Severity
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.shared_facts import object_fact
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.policies.acls import DIRECTIONS
from ko_tui.backend.network.policies.decoding import decode_policy
from ko_tui.backend.network.policies.peers import (
    Pods,
)
from ko_tui.backend.network.policies.policy import Policy
from ko_tui.backend.network.policies.rows import PolicyRows, why_ignored
from ko_tui.backend.network.policies.workloads import Workloads
from ko_tui.backend.network.writers.manifests import ObjectManifest, UnsupportedChangeError
from ko_tui.backend.network.writers.northbound import NorthboundTransaction
from ko_tui.ovn.row_names import PolicyNames
from ko_tui.texts.i18n import tr

_Writer = Callable[[Cluster, ObjectManifest, NorthboundTransaction], None]


def names_of(policy: ObjectManifest) -> PolicyNames:
    """Return the names of a policy's rows."""
    return PolicyNames.of(policy.kind, policy.namespace, policy.name)


def policy_to_write(kind: str, item: KubeObject) -> Policy:
    """Return a decoded policy. Raises UnsupportedChangeError, so that only this object is left out."""
    try:
        return decode_policy(kind, item)
    except UnreadError as error:
        raise UnsupportedChangeError(error.reason, tr("Its effect is unknown.")) from None


@object_fact
def workloads_of(cluster: Cluster) -> Workloads:
    """Return all pods of a changed cluster. The policies of one change share their selections."""
    return Workloads(Model(cluster))


def empty_peer_notes(policy: Policy, workloads: Workloads, providers: Set[str] | None = None) -> list[str]:
    """Return a sentence for each peer whose labels select no pod with an address."""
    return [
        tr("A peer selects no pod ({labels}).", labels="; ".join(pods.selector_texts))
        for pods in policy.pod_peers
        if pods.selector_texts and not workloads.provider_addresses(pods, providers)
    ]


def subject_labels(policy: Policy) -> str:
    """Return the selector of a policy's pods, else that of their namespaces; "" if both are empty."""
    return next(iter(policy.subject.selector_texts), "") if isinstance(policy.subject, Pods) else ""


def if_enforced(write: _Writer) -> _Writer:
    """Return a writer that adds a finding in place of rows if the controller ignores the policy's kind."""

    def write_if_enforced(
        cluster: Cluster, policy: ObjectManifest, transaction: NorthboundTransaction
    ) -> None:
        if reason := why_ignored(controller_flags(cluster), policy.kind, transaction.release):
            title = tr("kube-ovn-controller ignores {kind}.", kind=policy.title)
            transaction.findings.append(
                Finding(Severity.UNKNOWN, "what_if.ignored", title, next_step=reason, object=policy.title)
            )
        else:
            write(cluster, policy, transaction)

    return write_if_enforced


@if_enforced
def delete_policy(cluster: Cluster, policy: ObjectManifest, transaction: NorthboundTransaction) -> None:
    """Delete the port group and address sets of a policy of any kind."""
    names = names_of(policy)
    transaction.delete("Port_Group", {"name": names.port_group})
    for direction in DIRECTIONS:
        for address_set in transaction.address_sets(names.address_set_ids(direction.name)):
            transaction.delete("Address_Set", {"name": address_set})


def put_rows(rows: PolicyRows, transaction: NorthboundTransaction) -> None:
    """Create or replace the address sets and the port group of a policy."""
    for address_set in rows.address_sets:
        transaction.put_address_set(address_set.name, address_set.addresses, address_set.external_ids)
    transaction.put_port_group(
        rows.port_group, [nic.lsp for nic in rows.members], rows.acls, rows.external_ids
    )
