"""What the writers of all kinds of network policy share: IP families, port matches and deletion.

Source: Kube-OVN 1.12 to 1.17, pkg/controller and pkg/ovs/ovn-nb-acl.go.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import NamedTuple

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.controller import controller_flags
from ko_tui.backend.finding import Finding, Severity
from ko_tui.backend.what_if.manifests import ObjectManifest
from ko_tui.backend.what_if.northbound import (
    DIRECTIONS,
    FIRST_TIERED_RELEASE,
    NorthboundTransaction,
    ip_field,
)
from ko_tui.i18n import tr
from ko_tui.ovn.row_names import PolicyNames

LOGGED_ACTIONS_ANNOTATION = "ovn.kubernetes.io/log_acl_actions"
_FIRST_RELEASES = {
    "AdminNetworkPolicy": FIRST_TIERED_RELEASE,
    "BaselineAdminNetworkPolicy": FIRST_TIERED_RELEASE,
    "ClusterNetworkPolicy": (1, 15),
}

_Writer = Callable[[Cluster, ObjectManifest, NorthboundTransaction], None]


class PolicyFamily(NamedTuple):
    """An IP family: its name in address sets, the prefix of its match fields, and the CIDR of all its addresses."""

    name: str
    field: str
    any_cidr: str

    def select(self, addresses: Iterable[str]) -> list[str]:
        """Return the addresses or CIDRs that belong to this family."""
        return [address for address in addresses if ip_field(address) == self.field]


IPV4 = PolicyFamily("IPv4", "ip4", "0.0.0.0/0")
IPV6 = PolicyFamily("IPv6", "ip6", "::/0")
FAMILIES = (IPV4, IPV6)


def names_of(policy: ObjectManifest) -> PolicyNames:
    """Return the names of a policy's rows."""
    return PolicyNames.of(policy.kind, policy.namespace, policy.name)


def why_ignored(cluster: Cluster, kind: str, release: tuple[int, int]) -> str:
    """Return why the controller writes no rows for a kind of policy; "" if it does write them."""
    first_release = _FIRST_RELEASES.get(kind, (0, 0))
    if release < first_release:
        return tr(
            "{kind} needs Kube-OVN {release} or later.", kind=kind, release="{}.{}".format(*first_release)
        )
    flags = controller_flags(cluster)
    if kind == "NetworkPolicy" and flags.enable_np is False:
        return tr("It runs with --enable-np=false. Another network plugin may enforce the policy.")
    return (
        tr("Start it with --enable-anp=true.")
        if kind != "NetworkPolicy" and flags.enable_anp is False
        else ""
    )


def if_enforced(write: _Writer) -> _Writer:
    """Return a writer that adds a finding in place of rows if the controller ignores the policy's kind."""

    def write_if_enforced(
        cluster: Cluster, policy: ObjectManifest, transaction: NorthboundTransaction
    ) -> None:
        if reason := why_ignored(cluster, policy.kind, transaction.release):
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


def port_match(protocol: str | None, first: int | None, last: int | None = None) -> str:
    """Return the end of the match of an ACL for a protocol, port or range, such as `` && tcp.dst == 80``."""
    field = (protocol or "TCP").lower()
    if first is None:
        return f" && {field}"
    return f" && {field}.dst == {first}" if last is None else f" && {first} <= {field}.dst <= {last}"
