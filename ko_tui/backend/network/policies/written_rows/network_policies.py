"""Compare NetworkPolicies and cluster-wide policies with their rows."""

from collections.abc import Iterable, Iterator
from functools import partial

from msgspec.structs import replace

from ko_tui.backend.access.kinds.base import TypedObject
from ko_tui.backend.access.kinds.policies import NetworkPolicy
from ko_tui.backend.access.kinds.registry import CLUSTER_POLICY_KINDS, KINDS
from ko_tui.backend.access.kinds.vpcs import Vpc
from ko_tui.backend.model.model import Index, Model
from ko_tui.backend.model.problem import Subject
from ko_tui.backend.model.releases import OLDEST_RECORDED, RECORDED_RELEASES
from ko_tui.backend.model.row_subjects import ObjectRows
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.difference import Difference
from ko_tui.backend.network.policies.admin_policies import admin_policy_rows, is_predictable
from ko_tui.backend.network.policies.decoding import decode_policy
from ko_tui.backend.network.policies.network_policies import (
    PolicySettings,
    network_policy_rows,
    number_in_use,
)
from ko_tui.backend.network.policies.policy import Policy
from ko_tui.backend.network.policies.rows import why_ignored
from ko_tui.backend.network.policies.workloads import Workloads
from ko_tui.backend.network.policies.written_rows.acls import acl_rows
from ko_tui.backend.network.policies.written_rows.groups import GROUPS, SETS, GroupComparison
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.ovn.row_names import POLICY_ID_KEYS, gateway_group, port_group_of
from ko_tui.texts.i18n import tr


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


def is_enforced(model: Model, kind: str) -> bool:
    """Return whether the controller writes policies of a kind. If its flags are unknown, existing rows show that."""
    is_enabled = model.flags.enable_np if kind == "NetworkPolicy" else model.flags.enable_anp
    if why_ignored(model.flags, kind, model.release):
        return False
    return is_enabled or any(len(model.lookup(index, kind)) for index in _MARKED_ROWS)


@ObjectRows.check_kinds(Vpc)
def check_release(model: Model, *_: object) -> Iterable[Difference]:
    """Raise UnreadError for a release that was not recorded: there, the ACLs of a VPC only have to exist."""
    if model.image_release is not None and model.image_release < OLDEST_RECORDED:
        raise UnreadError(
            tr("The rules and peers of policies are compared only from Kube-OVN 1.14 on."), source="ACL"
        )
    return ()


@ObjectRows.check_kinds(NetworkPolicy)
def check_network_policy(model: Model, _: Subject, item: NetworkPolicy) -> Iterator[Difference]:
    """Yield the differences of a NetworkPolicy.

    Patch releases change the form of its ACLs, and an upgrade rewrites them only in time. Any known form is accepted.
    """
    _require_enforced(model, "NetworkPolicy")
    if item.metadata.deletion_timestamp:
        return
    policy = decode_policy("NetworkPolicy", item.raw)
    own = policy_settings(model, policy)
    comparison = _comparison(model, policy, own)
    if comparison.group and not _has_all_rules(comparison):
        others = (_comparison(model, policy, settings) for settings in _other_settings(model, own))
        comparison = next(filter(_has_all_rules, others), comparison)
    yield from comparison.differences()


@ObjectRows.check_kinds(*(KINDS[kind] for kind in CLUSTER_POLICY_KINDS))
def check_admin_policy(model: Model, _: Subject, item: TypedObject) -> Iterator[Difference]:
    """Yield the differences of an AdminNetworkPolicy, BaselineAdminNetworkPolicy or ClusterNetworkPolicy."""
    _require_enforced(model, item.kind)
    policy = decode_policy(item.kind, item.raw)
    if not is_predictable(policy, model.release):
        raise UnreadError(
            tr("The rows for domain names and named ports are not known ({name}).", name=item.name)
        )
    if not item.metadata.deletion_timestamp:
        needed = admin_policy_rows(policy, Workloads(model, running_only=True))
        permitted = partial(admin_policy_rows, policy, Workloads(model))
        yield from GroupComparison(model, item.kind, item.raw, needed, permitted).differences()


def policy_settings(model: Model, policy: Policy) -> PolicySettings:
    """Return the settings with which the running controller writes a NetworkPolicy."""
    port_number = partial(_port_number, model, policy)
    return PolicySettings(
        model.release, model.flags.np_enforcement == "lax", port_number, with_cluster_ips=False
    )


def _require_enforced(model: Model, kind: str) -> None:
    if why_ignored(model.flags, kind, model.release):
        raise UnreadError(tr("kube-ovn-controller ignores {kind}.", kind=kind))
    if not is_enforced(model, kind):
        raise UnreadError(tr("The flags of kube-ovn-controller are not known."))


def _comparison(model: Model, policy: Policy, settings: PolicySettings) -> GroupComparison:
    needed = network_policy_rows(policy, Workloads(model, running_only=True), settings)
    permitted = partial(network_policy_rows, policy, Workloads(model), settings)
    return GroupComparison(model, "NetworkPolicy", policy.item, needed, permitted)


def _has_all_rules(comparison: GroupComparison) -> bool:
    changes = (change for part in (comparison, *comparison.subgroups) for change in part.acl_changes)
    return all(change.is_basic and not change.actual for change in changes)


def _other_settings(model: Model, own: PolicySettings) -> Iterator[PolicySettings]:
    lax_values = (own.is_lax,) if model.flags.np_enforcement else (False, True)
    for is_lax in lax_values:
        for release in RECORDED_RELEASES:
            yield replace(own, release=release, is_lax=is_lax)
        yield replace(own, release=max(own.release, (1, 15)), is_lax=is_lax, has_blocks_in_sets=True)


def _port_number(model: Model, policy: Policy, name: str) -> int:
    numbers = Workloads(model).port_numbers(policy.item.namespace, name)
    if len(numbers) < 2:
        return next(iter(numbers), 0)
    group = model.named(GROUPS, policy.row_names.port_group)
    return number_in_use(numbers, acl_rows(model, group))
