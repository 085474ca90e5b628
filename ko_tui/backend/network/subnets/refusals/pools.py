"""Check the IPPools that a NIC requests."""

from collections.abc import Iterator, Sequence
from typing import ClassVar

from ko_tui.backend.access.kinds.ips import IPPool
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.objects import DEFAULT_PROVIDER
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.backend.model.problem import ObjectKey
from ko_tui.backend.network.subnets.refusals.annotations import MissingObject
from ko_tui.backend.network.subnets.refusals.subject import (
    CONFLICT,
    NO_ADDRESS,
    OUT_OF_RANGE,
    POOL_KEY,
    Refusal,
    find_named,
    requested,
)
from ko_tui.ovn.addresses import parse_networks, split_list
from ko_tui.texts.i18n import N_, join, tr


class FullPool(Refusal, frozen=True):
    key = POOL_KEY
    title = N_("IPPool {name} has no free addresses")
    advice = N_("Add addresses to its spec.ips. A dual-stack subnet needs both IPv4 and IPv6 addresses.")
    errors: ClassVar[tuple[str, ...]] = (NO_ADDRESS, CONFLICT)
    name: str

    @property
    def waits_for(self) -> Sequence[ObjectKey]:
        return [("IPPool", self.name)]


class EmptyPool(FullPool, frozen=True):
    title = N_("IPPool {name} has no usable address")
    advice = N_("Its spec.ips must be inside its Subnet, and outside that Subnet's excludeIps.")


class UnreadyPool(FullPool, frozen=True):
    title = N_("IPPool {name} is not ready")
    evidence = "{why}"
    advice = N_("Correct the IPPool. kube-ovn-controller then sets up the pod automatically.")
    errors = ("NoAvailable", "NoSubnet")
    why: str


class PoolLacksFamily(FullPool, frozen=True):
    title = N_("IPPool {name} has no usable {family} address, but Subnet {subnet} is dual-stack")
    advice = N_("Add {family} addresses to its spec.ips.")
    family: str
    subnet: str


class NoPoolInSubnet(Refusal, frozen=True):
    key = POOL_KEY
    title = N_("Namespace {namespace} is bound to IPPools, but to none of Subnet {subnets}")
    evidence = N_("its pools: {pools_with_subnets}")
    advice = N_("Add the namespace to spec.namespaces of an IPPool of {subnets}.")
    errors = (NO_ADDRESS,)
    namespace: str
    subnets: str
    pools_with_subnets: str


class ForeignPool(Refusal, frozen=True):
    title = N_("IPPool {name} belongs to Subnet {holder}, but the pod is in Subnet {subnet}")
    impact = N_("An address from this pool does not work in the pod's subnet.")
    advice = N_(
        "Recreate the pod with a pool of {subnet} in its ip_pool annotation, or with {holder} in its "
        "logical_switch annotation ({interrupts_pod})."
    )
    key = POOL_KEY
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


def namespace_pools(
    model: Model, subject: ObjectSubject, pod: Pod, subnets: Sequence[Subnet]
) -> Iterator[Refusal]:
    """Yield why no pool of its namespace serves a default NIC. The controller needs one even for a fixed address."""
    names = split_list(requested(model, pod, DEFAULT_PROVIDER, "ip_pool"))
    wanted = [subnet.name for subnet in subnets]
    pools = filter(None, (find_named(model, IPPool, name) for name in names))
    others = {pool.name: pool.spec.subnet for pool in pools if pool.spec.subnet not in wanted}
    if candidates := [name for name in names if name not in others]:
        yield from unusable_pools(model, subject, candidates, f"{DEFAULT_PROVIDER}.kubernetes.io/ip_pool")
    elif others:
        listed = join(
            ", ", (tr("{name} of Subnet {subnet}", name=name, subnet=others[name]) for name in others)
        )
        yield NoPoolInSubnet(subject, pod.namespace, ", ".join(wanted), listed)


def unusable_pools(
    model: Model, subject: ObjectSubject, names: Sequence[str], annotation: str
) -> Iterator[Refusal]:
    """Yield the pools that do not exist or are not ready, and the problem of each if all are exhausted."""
    pools = {name: find_named(model, IPPool, name) for name in names}
    yield from (MissingObject(subject, "IPPool", name, annotation) for name in names if pools[name] is None)
    existing = [pool for pool in pools.values() if pool is not None]
    for pool in existing:
        if reason := _failed_reason(pool):
            yield UnreadyPool(subject, pool.name, reason)
    problems = [_why_exhausted(model, subject, pool) for pool in existing]
    if all(problems):
        yield from filter(None, problems)


def _failed_reason(pool: IPPool) -> str:
    ready = pool.condition("Ready")
    return (ready.message or ready.reason) if ready and ready.status == "False" else ""


def _why_exhausted(model: Model, subject: ObjectSubject, pool: IPPool) -> Refusal | None:
    """Return the problem of a pool that has no free address in one of the families of its subnet."""
    subnet = find_named(model, Subnet, pool.spec.subnet)
    if subnet is None or not pool.raw.status:
        return None
    versions = [network.version for network in parse_networks(subnet.spec.cidr_block)]
    for version in versions:
        if pool.available_ips(version):
            continue
        if pool.used_ips(version):
            return FullPool(subject, pool.name)
        if any(pool.available_ips(other) or pool.used_ips(other) for other in versions):
            return PoolLacksFamily(subject, pool.name, f"IPv{version}", subnet.name)
        return EmptyPool(subject, pool.name)
    return None
