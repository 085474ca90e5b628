"""Check the IPPools that a NIC requests."""

from __future__ import annotations

from collections.abc import Hashable, Iterator, Sequence
from typing import ClassVar

from ko_tui.backend.access.kinds.ips import IPPool
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.backend.network.subnets.refusals.annotations import MissingObject
from ko_tui.backend.network.subnets.refusals.subject import (
    CONFLICT,
    NO_ADDRESS,
    OUT_OF_RANGE,
    Refusal,
    find_named,
)
from ko_tui.i18n import N_


class FullPool(Refusal, frozen=True):
    key = "pod.pool"
    title = N_("IPPool {name} has no free addresses")
    advice = N_("Add addresses to its spec.ips. A dual-stack subnet needs both IPv4 and IPv6 addresses.")
    errors: ClassVar[tuple[str, ...]] = (NO_ADDRESS, CONFLICT)
    name: str

    @property
    def waits_for(self) -> Hashable:
        return "IPPool", self.name


class EmptyPool(FullPool, frozen=True):
    title = N_("IPPool {name} has no usable address")
    advice = N_("Its spec.ips must be inside its Subnet, and outside that Subnet's excludeIps.")


class UnreadyPool(FullPool, frozen=True):
    title = N_("IPPool {name} is not ready")
    evidence = "{why}"
    advice = N_("Correct the IPPool. kube-ovn-controller then sets up the pod automatically.")
    errors = ("NoAvailable", "NoSubnet")
    why: str


class ForeignPool(Refusal, frozen=True):
    title = N_("IPPool {name} belongs to Subnet {holder}, but the pod is in Subnet {subnet}")
    effect = N_("An address from this pool does not work in the pod's subnet.")
    advice = N_(
        "Recreate the pod with a pool of {subnet} in its ip_pool annotation, or with {holder} in its "
        "logical_switch annotation ({interrupts_pod})."
    )
    key = FullPool.key
    evidence = "{pods}"
    errors = (NO_ADDRESS, CONFLICT, OUT_OF_RANGE)
    name: str
    holder: str
    subnet: str

    def facts(self) -> dict[str, object]:
        return super().facts() | {"owner": self.holder}


def foreign_pool(model: Model, subject: ObjectSubject, pod: Pod, provider: str) -> Iterator[Refusal]:
    """Yield the IPPool of a NIC if the NIC names another subnet. Kube-OVN 1.16 still assigns its addresses."""
    switch = pod.ovn_annotation("logical_switch", provider)
    pool = find_named(model, IPPool, pod.ovn_annotation("ip_pool", provider)) if switch else None
    if pool is not None and pool.spec.subnet not in ("", *switch.split(",")):
        yield ForeignPool(subject, pool.name, pool.spec.subnet, switch)


def unusable_pools(
    model: Model, subject: ObjectSubject, names: Sequence[str], annotation: str
) -> Iterator[Refusal]:
    """Yield the pools that do not exist or are not ready, and a problem if all are exhausted."""
    pools = {name: find_named(model, IPPool, name) for name in names}
    yield from (MissingObject(subject, "IPPool", name, annotation) for name in names if pools[name] is None)
    existing = [pool for pool in pools.values() if pool is not None]
    for pool in existing:
        if reason := _failed_reason(pool):
            yield UnreadyPool(subject, pool.name, reason)
    if existing and all(map(_is_exhausted, existing)):
        variant = FullPool if any(pool.used_ips(4) or pool.used_ips(6) for pool in existing) else EmptyPool
        yield variant(subject, ", ".join(pool.name for pool in existing))


def _failed_reason(pool: IPPool) -> str:
    ready = pool.condition("Ready")
    return (ready.message or ready.reason) if ready and ready.status == "False" else ""


def _is_exhausted(pool: IPPool) -> bool:
    """Return whether a pool has no free address, or none of a family that it has given out."""
    counts = [(pool.available_ips(family), pool.used_ips(family)) for family in (4, 6)]
    return bool(pool.raw.status) and (
        not any(free for free, _ in counts) or any(used and not free for free, used in counts)
    )
