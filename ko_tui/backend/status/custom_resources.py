"""Find the objects of Kube-OVN that are not ready or were rejected, and the subnets without free addresses."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from functools import partial
from typing import Any, NamedTuple

from msgspec.structs import replace

from ko_tui.backend.cluster.all_nodes import map_parallel
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.finding import Finding
from ko_tui.backend.objects import KubeObject
from ko_tui.backend.source import KUBE_OVN_KINDS, Cancel, ForbiddenError, NotFoundError, NotInSnapshotError
from ko_tui.backend.status.clock import is_recent
from ko_tui.backend.status.faults import make_fault
from ko_tui.backend.status.model import Health, UnreadyObject
from ko_tui.backend.views import Subnet
from ko_tui.errors import KoError
from ko_tui.i18n import tr

PARALLEL_LISTS = 4


class SpecReference(NamedTuple):
    """The ``field`` of a spec that names an object of the kind ``target``."""

    field: str = ""
    target: str = ""


CHECKED_KINDS = {
    "Vpc": SpecReference(),
    "VpcNatGateway": SpecReference(),
    "IptablesEIP": SpecReference("natGwDp", "VpcNatGateway"),
    "IptablesSnatRule": SpecReference("eip", "IptablesEIP"),
    "IptablesFIPRule": SpecReference("eip", "IptablesEIP"),
    "IptablesDnatRule": SpecReference("eip", "IptablesEIP"),
    "OvnEip": SpecReference(),
    "OvnSnatRule": SpecReference("ovnEip", "OvnEip"),
    "OvnFip": SpecReference("ovnEip", "OvnEip"),
    "OvnDnatRule": SpecReference("ovnEip", "OvnEip"),
    "VpcEgressGateway": SpecReference(),
    "ProviderNetwork": SpecReference(),
    "Subnet": SpecReference(),
    "SecurityGroup": SpecReference(),
    "Vlan": SpecReference(),
    "IPPool": SpecReference(),
}
"""The kinds whose status shows whether they work, with what they depend on. Even a large cluster has few of each."""

_NAT_RULES = [
    kind for kind, reference in CHECKED_KINDS.items() if reference.target in ("IptablesEIP", "OvnEip")
]
_INTERNAL_FIELDS = ("v4Ip", "internalIP", "internalIp", "internalCIDR", "v4IpCidr", "vpcSubnet", "ipName")


class _KindState(NamedTuple):
    """The names of all objects of one kind, those that are not ready, and the faults of full subnets."""

    names: frozenset[str] = frozenset()
    unready: tuple[UnreadyObject, ...] = ()
    full: tuple[Finding, ...] = ()


def add_objects(cluster: Cluster, health: Health, cancel: Cancel | None = None) -> None:
    """Add the objects that are not ready, and the full subnets.

    If a kind cannot be listed, the others are added before ForbiddenError or NotInSnapshotError is raised.
    """
    states: dict[str, _KindState] = {}
    errors: list[KoError] = []

    def read(kinds: Iterable[str]) -> None:
        read_kind = partial(_read_kind, cluster, cancel)
        for kind, outcome in map_parallel(kinds, read_kind, parallel=PARALLEL_LISTS, cancel=cancel):
            if isinstance(outcome, _KindState):
                states[kind] = outcome
            elif isinstance(outcome, (ForbiddenError, NotInSnapshotError)):
                errors.append(outcome)
            else:
                raise outcome

    read([kind for kind in CHECKED_KINDS if kind not in _NAT_RULES])
    # Most clusters have no EIP, and then no NAT rules need to be listed.
    read([kind for kind in _NAT_RULES if states.get(CHECKED_KINDS[kind].target, _KindState()).names])
    for kind in CHECKED_KINDS:
        state = states.get(kind, _KindState())
        health.unready += [_with_dependency(item, states) for item in state.unready]
        health.faults += state.full
    if errors:
        raise errors[-1]


def _read_kind(cluster: Cluster, cancel: Cancel | None, kind: str) -> _KindState:
    try:
        items = cluster.source.list(KUBE_OVN_KINDS[kind], cancel=cancel).items
    except NotFoundError:  # an older release lacks this kind
        return _KindState()
    unready = (unready_object(cluster, kind, item) for item in items if not item.metadata.deletion_timestamp)
    full = [full_subnet(Subnet(item)) for item in items] if kind == "Subnet" else []
    return _KindState(
        frozenset(item.name for item in items), tuple(filter(None, unready)), tuple(filter(None, full))
    )


def unready_object(cluster: Cluster, kind: str, item: KubeObject) -> UnreadyObject | None:
    """Return an object with the reason why it is not ready; None if it is ready, or too new to be."""
    failed = _failed_condition(item)
    if kind in ("Subnet", "IPPool"):  # their conditions are false only after an error
        return UnreadyObject(kind, item.key, _reason(kind, item, failed)) if failed else None
    if kind == "Vlan":
        conflict = tr("another Vlan of its provider network has the same ID")
        return UnreadyObject(kind, item.key, conflict) if item.status.get("conflict") else None
    since = str(failed.get("lastTransitionTime") or item.metadata.creation_timestamp)
    if _is_ready(kind, item) or is_recent(cluster, since):
        return None
    return UnreadyObject(
        kind,
        item.key,
        _reason(kind, item, failed),
        refers_to=str(item.spec.get(CHECKED_KINDS[kind].field) or ""),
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
    if kind == "Vpc":
        return bool(item.status.get("standby", True))
    # Older releases do not report the readiness of a gateway.
    return bool(item.status.get("ready", kind == "VpcNatGateway"))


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


def _with_dependency(item: UnreadyObject, states: Mapping[str, _KindState]) -> UnreadyObject:
    """Return an object that gives no reason itself with that of its EIP or gateway, if that is missing or unready."""
    target = CHECKED_KINDS[item.kind].target
    if item.reason or not item.refers_to or target not in states:
        return item
    if item.refers_to not in states[target].names:
        reason = tr("{kind} {name} does not exist", kind=target, name=item.refers_to)
        return replace(item, reason=reason, missing=True)
    if any(other.name == item.refers_to for other in states[target].unready):
        return replace(item, reason=tr("{kind} {name} is not ready", kind=target, name=item.refers_to))
    return item


def full_subnet(subnet: Subnet) -> Finding | None:
    """Return a fault for the first address family of which a subnet has addresses in use and none left."""
    for version in (4, 6):
        family = f"IPv{version}"
        used = subnet.used_ips(version)
        if used and subnet.available_ips(version) == 0 and subnet.protocol in (family, "Dual", ""):
            seen = tr("{used} {family} addresses in use", used=f"{used:.0f}", family=family)
            return make_fault("subnet.full", subnet.name, seen, family=family)
    return None
