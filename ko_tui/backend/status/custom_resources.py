"""Find the objects of Kube-OVN that are not ready or were rejected, and the subnets without free addresses."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from typing import Any

from msgspec.structs import replace

from ko_tui.backend.cluster.clock import is_recent
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.finding import Finding
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import KUBE_OVN_KINDS, Cancel
from ko_tui.backend.status.faults import make_fault
from ko_tui.backend.status.model import Health, UnreadyObject
from ko_tui.backend.status.object_states.addresses import why_unassignable
from ko_tui.backend.status.object_states.lists import ObjectLists
from ko_tui.backend.status.object_states.references import REFERENCES, missing_target, targets
from ko_tui.backend.views import Subnet
from ko_tui.i18n import tr

_FIRST_KINDS = "Vpc VpcNatGateway IptablesEIP OvnEip VpcEgressGateway ProviderNetwork Subnet SecurityGroup"
CHECKED_KINDS = tuple(
    kind for kind in dict.fromkeys((*_FIRST_KINDS.split(), *KUBE_OVN_KINDS)) if kind != "IP"
)
"""The kinds that have a status, with gateways and EIPs before their rules."""

NAT_KIND_PREFIXES = ("VpcNatGateway", "Iptables", "Ovn")
_READY_FIELDS = {"Vpc": "standby", "VpcDns": "active"}  # other kinds have "ready", or only conditions
# These have no status until the controller has accepted them.
_KINDS_WITH_READY = ("Iptables", "Ovn", "VpcEgressGateway", "ProviderNetwork")
_INTERNAL_FIELDS = ("v4Ip", "internalIP", "internalIp", "internalCIDR", "v4IpCidr", "vpcSubnet", "ipName")


def add_objects(cluster: Cluster, health: Health, cancel: Cancel | None = None) -> None:
    """Add the objects that are not ready, and the full subnets.

    If a kind cannot be listed, the others are added before KoError is raised.
    """
    objects = ObjectLists(cluster, cancel)
    objects.load(CHECKED_KINDS)
    health.unready += unready_objects(objects)
    health.faults += filter(None, (full_subnet(Subnet(item)) for item in objects.of_kind("Subnet")))
    if objects.errors:
        raise objects.errors[-1]


def unready_objects(objects: ObjectLists) -> Iterator[UnreadyObject]:
    """Yield the objects that are not ready, each with the best reason that the other objects show."""
    earlier: set[tuple[str, str]] = set()
    for kind in CHECKED_KINDS:
        for item in objects.of_kind(kind):
            if not item.metadata.deletion_timestamp and (
                unready := unready_object(objects.cluster, kind, item)
            ):
                yield _with_cause(objects, unready, item, earlier)
                earlier.add((kind, item.key))


def unready_object(cluster: Cluster, kind: str, item: KubeObject) -> UnreadyObject | None:
    """Return an object with the reason why it is not ready; None if it is ready, or too new to be."""
    failed = _failed_condition(item)
    if kind in ("Subnet", "IPPool"):  # their conditions are false only after an error
        return UnreadyObject(kind, item.key, _reason(kind, item, failed)) if failed else None
    if kind == "Vlan" and not failed:
        conflict = tr("another Vlan of its provider network has the same ID")
        return UnreadyObject(kind, item.key, conflict) if item.status.get("conflict") else None
    since = str(failed.get("lastTransitionTime") or item.metadata.creation_timestamp)
    if (not failed and _is_ready(kind, item)) or is_recent(cluster, since):
        return None
    return UnreadyObject(
        kind,
        item.key,
        _reason(kind, item, failed),
        nodes=tuple(map(str, item.status.get("notReadyNodes") or ())),
        serves=_internal_side(item),
    )


def _failed_condition(item: KubeObject) -> Mapping[str, Any]:
    """Return the first Ready or Validated condition that is false; an empty one if there is none."""
    for condition in item.status.get("conditions") or ():
        if condition.get("type") in ("Ready", "Validated") and condition.get("status") == "False":
            return dict(condition)
    return {}


def _is_ready(kind: str, item: KubeObject) -> bool:
    if kind == "SecurityGroup":
        return not _unsynced_directions(item)
    if (
        kind == "OvnEip" and item.spec.get("type") == "lsp"
    ):  # it is for a node, and ready only once that uses it
        return True
    if kind == "Vip":
        return any(map(item.status.get, ("v4ip", "v6ip", "mac")))
    return bool(item.status.get(_READY_FIELDS.get(kind, "ready"), not kind.startswith(_KINDS_WITH_READY)))


def _unsynced_directions(group: KubeObject) -> list[str]:
    return [
        direction
        for direction in ("ingress", "egress")
        if group.status.get(f"{direction}LastSyncSuccess") is False
    ]


def _reason(kind: str, item: KubeObject, failed: Mapping[str, Any]) -> str:
    if kind == "SecurityGroup":
        return tr("not applied: {rules}", rules=", ".join(_unsynced_directions(item)))
    return ": ".join(str(failed[part]) for part in ("node", "reason", "message") if failed.get(part))


def _internal_side(rule: KubeObject) -> str:
    """Return the address, network or subnet that a NAT rule translates; "" for other objects."""
    return next((str(rule.spec[field]) for field in _INTERNAL_FIELDS if rule.spec.get(field)), "")


def _with_cause(
    objects: ObjectLists, unready: UnreadyObject, item: KubeObject, others: Collection[tuple[str, str]]
) -> UnreadyObject:
    """Return an object with what is missing; else, if it gives no reason, with its address or an unready parent."""
    if missing := missing_target(objects, unready.kind, item):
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
    for reference in REFERENCES.get(unready.kind, ()):
        for field, name in targets(reference, item):
            if (reference.target, name) in others:
                reason = tr("{kind} {name} is not ready", kind=reference.target, name=name)
                return replace(unready, reason=reason, refers_to=name, target=reference.target, field=field)
    return replace(unready, reason=why_unassignable(objects, unready.kind, item))


def full_subnet(subnet: Subnet) -> Finding | None:
    """Return a fault for the first address family of which a subnet has addresses in use and none left."""
    for version in (4, 6):
        family = f"IPv{version}"
        used = subnet.used_ips(version)
        if used and subnet.available_ips(version) == 0 and subnet.protocol in (family, "Dual", ""):
            seen = tr("{used} {family} addresses in use", used=f"{used:.0f}", family=family)
            return make_fault("subnet.full", subnet.name, seen, family=family)
    return None
