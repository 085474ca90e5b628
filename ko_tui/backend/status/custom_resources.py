"""Find the objects of Kube-OVN that are not ready or were rejected, and the subnets without free addresses."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from msgspec.structs import replace

from ko_tui.backend.cluster.clock import is_recent
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.finding import Finding
from ko_tui.backend.kinds.base import NatRuleObject, StatusCondition, TypedObject
from ko_tui.backend.kinds.ips import IPPool
from ko_tui.backend.kinds.policies import SecurityGroup
from ko_tui.backend.kinds.registry import KINDS, KUBE_OVN_KINDS
from ko_tui.backend.kinds.subnets import ProviderNetwork, Subnet, Vlan
from ko_tui.backend.source import Cancel
from ko_tui.backend.status.faults import make_fault
from ko_tui.backend.status.model import Health, UnreadyObject
from ko_tui.backend.status.object_states.addresses import why_unassignable
from ko_tui.backend.status.object_states.lists import ObjectLists
from ko_tui.backend.status.object_states.references import missing_target, targets
from ko_tui.i18n import tr

_FIRST_KINDS = "Vpc VpcNatGateway IptablesEIP OvnEip VpcEgressGateway ProviderNetwork Subnet SecurityGroup"
CHECKED_KINDS = tuple(
    kind for kind in dict.fromkeys((*_FIRST_KINDS.split(), *KUBE_OVN_KINDS)) if kind != "IP"
)
"""The kinds that have a status, with gateways and EIPs before their rules."""

NAT_KIND_PREFIXES = ("VpcNatGateway", "Iptables", "Ovn")


def add_objects(cluster: Cluster, health: Health, cancel: Cancel | None = None) -> None:
    """Add the objects that are not ready, and the full subnets.

    If a kind cannot be listed, the others are added before KoError is raised.
    """
    objects = ObjectLists(cluster, cancel)
    objects.load(CHECKED_KINDS)
    health.unready += unready_objects(objects)
    health.faults += filter(None, map(full_subnet, objects.decoded(Subnet)))
    if objects.errors:
        raise objects.errors[-1]


def unready_objects(objects: ObjectLists) -> Iterator[UnreadyObject]:
    """Yield the objects that are not ready, each with the best reason that the other objects show."""
    earlier: set[tuple[str, str]] = set()
    for kind in CHECKED_KINDS:
        for item in objects.decoded(KINDS[kind]):
            if not item.metadata.deletion_timestamp and (unready := unready_object(objects.cluster, item)):
                yield _with_cause(objects, unready, item, earlier)
                earlier.add((kind, item.key))


def unready_object(cluster: Cluster, item: TypedObject) -> UnreadyObject | None:
    """Return an object with the reason why it is not ready; None if it is ready, or too new to be."""
    failed = _failed_condition(item)
    if isinstance(item, (Subnet, IPPool)):  # their conditions are false only after an error
        return UnreadyObject(item.kind, item.key, _reason(item, failed)) if failed else None
    if isinstance(item, Vlan) and not failed:
        conflict = tr("another Vlan of its provider network has the same ID")
        return UnreadyObject(item.kind, item.key, conflict) if item.status.conflict else None
    since = (failed.since if failed else "") or item.metadata.creation_timestamp
    if (not failed and item.is_ready) or is_recent(cluster, since):
        return None
    return UnreadyObject(
        item.kind,
        item.key,
        _reason(item, failed),
        nodes=tuple(item.status.not_ready_nodes) if isinstance(item, ProviderNetwork) else (),
        serves=item.internal_side if isinstance(item, NatRuleObject) else "",
    )


def _failed_condition(item: TypedObject) -> StatusCondition | None:
    """Return the first Ready or Validated condition that is false, or None."""
    for condition in item.conditions:
        if condition.type in ("Ready", "Validated") and condition.status == "False":
            return condition
    return None


def _reason(item: TypedObject, failed: StatusCondition | None) -> str:
    if isinstance(item, SecurityGroup):
        return tr("not applied: {rules}", rules=", ".join(item.unsynced_directions))
    return ": ".join(filter(None, (failed.node, failed.reason, failed.message))) if failed else ""


def _with_cause(
    objects: ObjectLists, unready: UnreadyObject, item: TypedObject, others: Collection[tuple[str, str]]
) -> UnreadyObject:
    """Return an object with what is missing; else, if it gives no reason, with its address or an unready parent."""
    if missing := missing_target(objects, item.kind, item.raw):
        target = missing.reference.target
        return replace(
            unready,
            reason=missing.reason,
            missing=True,
            refers_to=missing.name,
            target=target,
            field=missing.field,
        )
    if unready.reason:
        return unready
    for reference in item.references:
        for field, name in targets(reference, item.raw):
            if (reference.target, name) in others:
                reason = tr("{kind} {name} is not ready", kind=reference.target, name=name)
                return replace(unready, reason=reason, refers_to=name, target=reference.target, field=field)
    return replace(unready, reason=why_unassignable(objects, item))


def full_subnet(subnet: Subnet) -> Finding | None:
    """Return a fault for the first address family of which a subnet has addresses in use and none left."""
    for version in (4, 6):
        family = f"IPv{version}"
        used = subnet.used_ips(version)
        if used and subnet.available_ips(version) == 0 and subnet.protocol in (family, "Dual", ""):
            seen = tr("{used} {family} addresses in use", used=f"{used:.0f}", family=family)
            return make_fault("subnet.full", subnet.name, seen, family=family)
    return None
