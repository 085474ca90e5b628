"""Compare the ACLs of Subnets and of nodes with their rows."""

from collections.abc import Hashable, Iterable, Iterator

from msgspec.structs import replace

from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.policies import NetworkPolicy
from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.model import Index, Model
from ko_tui.backend.model.problem import Subject
from ko_tui.backend.model.releases import is_modelled
from ko_tui.backend.model.row_subjects import ObjectRows
from ko_tui.backend.network.difference import Difference
from ko_tui.backend.network.policies.acls import DROPS
from ko_tui.backend.network.policies.node_acls import node_acls, node_port_group
from ko_tui.backend.network.policies.subnets import custom_acls, private_acls
from ko_tui.backend.network.policies.written_rows.acls import acl_changes, acl_rows
from ko_tui.backend.network.policies.written_rows.differences import NodeAcls, UnusedSubnetAcls
from ko_tui.backend.network.policies.written_rows.groups import GROUPS
from ko_tui.backend.network.policies.written_rows.network_policies import is_enforced, is_node_group
from ko_tui.backend.network.policies.written_rows.targets import pod_keys
from ko_tui.backend.network.writers.reconciliation import Reconciliation
from ko_tui.backend.network.writers.services import GUARD_ID, node_port_guard
from ko_tui.ovn.explain.objects import balancer_owner
from ko_tui.ovn.ovsdb.rows import Row

SWITCHES = "Logical_Switch"
_FIRST_RELEASE_WATCHING_EAST_WEST = (1, 16)


def _filtered_ports(group: Row) -> Iterator[tuple[str, str]]:
    if group["acls"] and not is_node_group(group):
        yield from ((port, group["_uuid"]) for port in group["ports"])


FILTERING_GROUPS = Index(GROUPS, _filtered_ports, ("name", "acls", "ports", "external_ids"))
"""The port groups of the policies and security groups that apply to a port, by their UUIDs."""


class AclRows(ObjectRows, frozen=True):
    """Only the ACLs of a Subnet or Node. Their other rows take far longer to compare."""

    object_kinds = ()  # the ObjectRows of an object include them

    @property
    def group(self) -> Hashable:
        return self


@AclRows.check_kinds(Subnet)
@ObjectRows.check_kinds(Subnet)
def check_subnet_acls(model: Model, _: Subject, subnet: Subnet) -> Iterator[Difference]:
    """Yield the differences in the ACLs for ``private``, ``allowSubnets`` and ``acls``."""

    switch = model.named(SWITCHES, subnet.name, ("acls",))
    if (
        switch is None
        or subnet.is_terminating
        or not (switch["acls"] or subnet.spec.private or subnet.spec.acls)
    ):
        return
    join = model.object(Subnet, model.flags.node_switch)
    private = list(private_acls(subnet, join.cidrs if join else ()))
    rows = acl_rows(model, switch)
    guarded = list(_guarded_services(model, rows))
    work = Reconciliation(model) if guarded else None
    guards = [node_port_guard(work, service, subnet.name) for service in guarded if work]
    variants = (
        acl_changes(model, rows, [*private, *custom_acls(spec, private)], guards)
        for spec in _written_specs(model, subnet)
    )
    changes = next(variants)
    if not all(variants):
        return
    if changes and (is_modelled(model.release) or not switch["acls"]):
        pods = pod_keys(model, (model.row(SWITCHES, switch["_uuid"], ("ports",)) or {})["ports"])
        for change in changes:
            problem = change.problem if pods else UnusedSubnetAcls
            yield problem.of(
                model, "Subnet", subnet, guarded, **change.fields(), row=subnet.name, affected=pods
            )


def _guarded_services(model: Model, acls: Iterable[Row]) -> Iterator[Service]:
    """Yield the Services whose NodePorts have a guard among the ACLs. A missing guard blocks nothing."""
    for acl in acls:
        owner = balancer_owner(acl["external_ids"]) if GUARD_ID in acl["external_ids"] else None
        if owner and (service := model.object(Service, owner.path)):
            yield service


def _written_specs(model: Model, subnet: Subnet) -> Iterator[Subnet]:
    """Yield a Subnet, then as it may have been written. Before 1.16, ``allowEWTraffic`` waits for another edit."""

    yield subnet
    if model.release < _FIRST_RELEASE_WATCHING_EAST_WEST and subnet.metadata.generation != 1:
        yield Subnet(
            replace(subnet.raw, spec=subnet.raw.spec | {"allowEWTraffic": not subnet.spec.allow_ew_traffic})
        )


@AclRows.check_kinds(Node)
@ObjectRows.check_kinds(Node)
def check_node_acls(model: Model, _: Subject, node: Node) -> Iterator[Difference]:
    """Yield the differences in the ACLs that let a node reach those of its pods that a policy isolates."""

    policy = model.shared(_oldest_policy)
    uuid = model.uuid_of(GROUPS, node_port_group(node)) if policy and node.ovn_annotation("port_name") else ""
    group = model.row(GROUPS, uuid, ("name", "acls", "ports"))
    if policy is None or group is None:
        return
    changes = acl_changes(model, acl_rows(model, group), node_acls(node))
    changes = [
        change for change in changes if change.expected or (change.actual and change.actual.action in DROPS)
    ]
    if changes and (is_modelled(model.release) or not group["acls"]):
        pods = pod_keys(model, [port for port in group["ports"] if model.lookup(FILTERING_GROUPS, port)])
        if not pods:
            return
        for change in changes:
            yield NodeAcls.of(
                model,
                "Node",
                node,
                [] if group["acls"] else [policy],
                **change.fields(),
                row=group["name"],
                affected=pods,
            )


def _oldest_policy(model: Model) -> NetworkPolicy | None:
    policies = model.objects(NetworkPolicy) if is_enforced(model, "NetworkPolicy") else ()
    return min(policies, key=lambda policy: policy.metadata.creation_timestamp, default=None)
