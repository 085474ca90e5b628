"""Compare NetworkPolicies and cluster-wide policies with their rows."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from functools import partial

from msgspec.structs import replace

from ko_tui.backend.drift.difference import Difference, NotCheckedError, Unchecked
from ko_tui.backend.drift.policies.acls import acl_rows
from ko_tui.backend.drift.policies.groups import GROUPS, SETS, GroupComparison
from ko_tui.backend.drift.policies.targets import AllTargets, RunningTargets
from ko_tui.backend.drift.releases import OLDEST_RECORDED, RECORDED_RELEASES
from ko_tui.backend.drift.state import ClusterState, Index
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.writers.policies.admin_policies import admin_policy_rows, is_predictable
from ko_tui.backend.writers.policies.network_policies import (
    PolicySettings,
    network_policy_rows,
    number_in_use,
)
from ko_tui.backend.writers.policies.rows import why_ignored
from ko_tui.backend.writers.policies.workloads import port_numbers
from ko_tui.i18n import tr
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.ovn.row_names import POLICY_ID_KEYS, gateway_group, port_group_of


def is_node_group(row: Row) -> bool:
    """Return whether a port group has the pods of a node, or those of a subnet on a node.

    Kube-OVN 1.12 and 1.13 may mark it only as they do a NetworkPolicy: ``np`` is ``node/NODE`` or ``SUBNET/NODE``.
    Its name has these two parts in the same order, and that of a policy's group in the opposite one.
    """
    ids = row["external_ids"]
    scope, _, name = ids.get("np", "").partition("/")
    return "node" in ids or bool(
        name and row["name"] == gateway_group(scope, name) != port_group_of("NetworkPolicy", scope, name)
    )


def policy_kind(row: Row) -> str:
    """Return the kind of policy whose mark a port group or address set has, or ""."""
    ids = row["external_ids"]
    return (
        "" if is_node_group(row) else next((kind for kind, key in POLICY_ID_KEYS.items() if key in ids), "")
    )


_MARKED_ROWS = [
    Index(table, lambda row: ((policy_kind(row), True),), ("name", "external_ids"))
    for table in (GROUPS, SETS)
]


def is_enforced(state: ClusterState, kind: str) -> bool:
    """Return whether the controller writes policies of a kind. If its flags are unknown, existing rows show that."""
    is_enabled = state.flags.enable_np if kind == "NetworkPolicy" else state.flags.enable_anp
    if why_ignored(state.flags, kind, state.release):
        return False
    return is_enabled or any(len(state.lookup(index, kind)) for index in _MARKED_ROWS)


def unchecked_rules(state: ClusterState) -> Iterator[Unchecked]:
    """Yield what is left out for a release that was not recorded: there, ACLs only have to exist."""
    if state.image_release is not None and state.image_release < OLDEST_RECORDED:
        yield Unchecked(
            "ACL", tr("The rules and peers of policies are compared only for Kube-OVN 1.14 to 1.16.")
        )


def compare_network_policy(state: ClusterState, policy: KubeObject) -> Iterator[Difference]:
    """Yield the differences of a NetworkPolicy.

    Patch releases change the form of its ACLs, and an upgrade rewrites them only in time. Any known form is accepted.
    """
    _require_enforced(state, "NetworkPolicy")
    if policy.metadata.deletion_timestamp:
        return
    port_number = partial(_port_number, state, policy)
    own = PolicySettings(state.release, state.flags.np_enforcement == "lax", port_number)
    comparison = _comparison(state, policy, own)
    if comparison.group and not _has_all_rules(comparison):
        others = (_comparison(state, policy, settings) for settings in _other_settings(state, own))
        comparison = next(filter(_has_all_rules, others), comparison)
    yield from comparison.differences()


def compare_admin_policy(kind: str, state: ClusterState, policy: KubeObject) -> Iterator[Difference]:
    """Yield the differences of an AdminNetworkPolicy, BaselineAdminNetworkPolicy or ClusterNetworkPolicy."""
    _require_enforced(state, kind)
    if not is_predictable(policy):
        raise NotCheckedError(
            tr("The rows for domain names and named ports are not known ({name}).", name=policy.name)
        )
    if not policy.metadata.deletion_timestamp:
        needed = admin_policy_rows(kind, policy, RunningTargets(state))
        permitted = partial(admin_policy_rows, kind, policy, AllTargets(state))
        yield from GroupComparison(state, kind, policy, needed, permitted).differences()


def _require_enforced(state: ClusterState, kind: str) -> None:
    if why_ignored(state.flags, kind, state.release):
        raise NotCheckedError(tr("kube-ovn-controller ignores {kind}.", kind=kind))
    if not is_enforced(state, kind):
        raise NotCheckedError(tr("The flags of kube-ovn-controller are not known."))


def _comparison(state: ClusterState, policy: KubeObject, settings: PolicySettings) -> GroupComparison:
    needed = network_policy_rows(policy, RunningTargets(state), settings)
    permitted = partial(network_policy_rows, policy, AllTargets(state), settings)
    return GroupComparison(state, "NetworkPolicy", policy, needed, permitted)


def _has_all_rules(comparison: GroupComparison) -> bool:
    return all(change.is_basic and not change.actual for change in comparison.acl_changes)


def _other_settings(state: ClusterState, own: PolicySettings) -> Iterator[PolicySettings]:
    lax_values = (own.is_lax,) if state.flags.np_enforcement else (False, True)
    for is_lax in lax_values:
        for release in RECORDED_RELEASES:
            yield replace(own, release=release, is_lax=is_lax)
        yield replace(own, release=max(own.release, (1, 15)), is_lax=is_lax, has_blocks_in_sets=True)


def _port_number(state: ClusterState, policy: KubeObject, name: str) -> int:
    numbers = state.shared(_port_numbers, policy.namespace).get(name, ())
    if len(numbers) < 2:
        return next(iter(numbers), 0)
    group = state.named(GROUPS, port_group_of("NetworkPolicy", policy.namespace, policy.name))
    return number_in_use(numbers, acl_rows(state, group))


def _port_numbers(state: ClusterState, namespace: str) -> Mapping[str, list[int]]:
    return port_numbers(state.objects("Pod", namespace))
