"""Check that the subnets of a NIC exist, are ready, and have an address for it."""

from collections.abc import Iterator, Sequence
from typing import ClassVar

from ko_tui.backend.access.kinds.ips import IPPool
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.links import is_missing
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.backend.model.problem import ObjectKey, Problem
from ko_tui.backend.network.objects.subject import ObjectStatus
from ko_tui.backend.network.subnets.counters import check_free
from ko_tui.backend.network.subnets.refusals.annotations import MissingObject
from ko_tui.backend.network.subnets.refusals.subject import NO_ADDRESS, OUT_OF_RANGE, Refusal, subnet_names
from ko_tui.ovn.addresses import parse_networks
from ko_tui.texts.i18n import N_


class NoSubnet(Refusal, frozen=True):
    key = "pod.subnet"
    title = N_("Namespace {namespace} has no subnet")
    evidence = N_("the namespace lacks the annotation ovn.kubernetes.io/logical_switch")
    advice = N_("kube-ovn-controller writes the annotation: check that it is running, and read its log.")
    namespace: str

    @property
    def awaits_address(self) -> str:
        return self.subject.name


class MissingSubnet(MissingObject, frozen=True):
    key = "pod.subnet"
    advice = N_("Create the subnet, or correct the annotation.")
    errors = Refusal.errors


class UnusableSubnet(Refusal, frozen=True):
    key = "pod.parent"
    impact = N_("No pod in this subnet gets a network.")
    # For a fixed address, the controller reports the error of the last subnet that it has tried.
    errors: ClassVar[tuple[str, ...]] = ("not found logical switch", "NoSubnet", NO_ADDRESS, OUT_OF_RANGE)
    subnet: str

    @property
    def waits_for(self) -> Sequence[ObjectKey]:
        return [("Subnet", self.subnet)]


class MissingParent(UnusableSubnet, frozen=True):
    title = N_("{kind} {name} of Subnet {subnet} does not exist")
    advice = N_("Create the {kind}, or use another subnet.")
    errors = (*UnusableSubnet.errors, *MissingObject.errors)
    kind: str
    name: str


class UnreadySubnet(UnusableSubnet, frozen=True):
    title = N_("Subnet {subnet} is not ready: {why}")
    advice = N_("Correct the Subnet. kube-ovn-controller then sets up the pod automatically.")
    why: str


class SubnetNotFound(UnreadySubnet, frozen=True):
    """The controller lacks its switch or its address range, and has logged no error about the Subnet."""

    title = N_("kube-ovn-controller cannot use Subnet {subnet}")
    evidence = "{why}"
    advice = N_("Check the subnet: ko-tui why subnet {subnet}")


class UnhandledSubnet(UnusableSubnet, frozen=True):
    title = N_("kube-ovn-controller has not set up Subnet {subnet}")
    evidence = N_("it has no status")
    advice = N_("Check the subnet: ko-tui why subnet {subnet}")


class AllPooled(UnusableSubnet, frozen=True):
    title = N_("All free addresses of Subnet {subnet} belong to IPPools")
    impact = N_("Only a pod that requests one of these pools gets an address: {pools}")
    advice = N_("Specify a pool in the pod's ip_pool annotation, or make the pools smaller.")
    errors = (NO_ADDRESS,)
    pools: str


class AllExcluded(UnusableSubnet, frozen=True):
    title = N_("Subnet {subnet} has no address outside its excludeIps")
    advice = N_("Shorten its excludeIps, or give the pod a fixed address.")
    errors = (NO_ADDRESS,)


def lacking_subnet(model: Model, subject: ObjectSubject, pod: Pod, provider: str) -> Refusal | None:
    """Return the problem of a NIC that has no existing subnet, or None."""
    names = subnet_names(model, pod, provider)
    if not names:
        return NoSubnet(subject, pod.namespace)
    if any(subnet.name in names for subnet in model.objects(Subnet)):
        return None
    return MissingSubnet(subject, "Subnet", ",".join(names), f"{provider}.kubernetes.io/logical_switch")


def unready_subnets(model: Model, subject: ObjectSubject, subnets: Sequence[Subnet]) -> Iterator[Refusal]:
    """Yield the subnets that lack their Vpc or Vlan, or report a failure."""
    for subnet in subnets:
        for kind, name in (("Vpc", subnet.vpc), ("Vlan", subnet.spec.vlan)):
            if name and is_missing(model, kind, name):
                yield MissingParent(subject, subnet.name, kind, name)
        if subnet.failed_condition:
            yield UnreadySubnet(subject, subnet.name, subnet.unready_reason)
        elif not subnet.raw.status:
            yield UnhandledSubnet(subject, subnet.name)


def full_subnets(model: Model, subject: ObjectSubject, subnets: Sequence[Subnet]) -> Iterator[Problem]:
    """Yield why none of the subnets has a free address."""
    full = [problem for subnet in subnets for problem in check_free(model, ObjectStatus.of(subnet), subnet)]
    if len(full) == len(subnets):
        yield from full
    elif all(map(_has_no_addresses, subnets)):
        yield AllExcluded(subject, ", ".join(subnet.name for subnet in subnets))


def _has_no_addresses(subnet: Subnet) -> bool:
    """Return whether a subnet that the controller has accepted has no address of one of its families to give."""
    versions = [network.version for network in parse_networks(subnet.spec.cidr_block)]
    is_counted = bool(subnet.conditions)
    return is_counted and any(subnet.available_ips(version) == 0 for version in versions)


def pooled_subnet(model: Model, subject: ObjectSubject, subnet: Subnet) -> Iterator[Refusal]:
    """Yield a subnet if all its free addresses are in IPPools, which a pod must request."""
    pools = [pool for pool in model.objects(IPPool) if pool.spec.subnet == subnet.name]
    for version in (4, 6):
        if 0 < (subnet.available_ips(version) or 0) <= sum(pool.available_ips(version) for pool in pools):
            yield AllPooled(subject, subnet.name, ", ".join(pool.name for pool in pools))
