"""Compare the IP objects with the pods. Source: Kube-OVN 1.14 to 1.16, pkg/controller: ip.go and gc.go."""

from collections.abc import Collection, Iterable, Iterator, Sequence
from functools import lru_cache
from itertools import chain
from sys import intern

from ko_tui.backend.access.cluster.endpoints import nics_of_pod
from ko_tui.backend.access.kinds.ips import IP
from ko_tui.backend.access.kinds.ovn_nat import OvnNatRule
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.registry import OVN_NAT_KINDS
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.ages import is_established
from ko_tui.backend.model.fact import derived
from ko_tui.backend.model.links import is_missing
from ko_tui.backend.model.model import Index, Model
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.backend.model.problem import Capability, Cost, ObjectKey, Problem
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.vms.stopped import is_deleted
from ko_tui.backend.network.objects.subject import (
    OBJECT_DELAY,
    ObjectAddresses,
    ObjectProblem,
    ObjectSettings,
    needs_network,
)
from ko_tui.backend.network.ports.records import RecordsDiffer
from ko_tui.backend.network.subnets.claims import RESERVED_LABEL, SHARDS, Claim, claims_in, shards_of
from ko_tui.ovn.addresses import in_networks, packed
from ko_tui.texts.i18n import N_, tr


class OrphanedIp(ObjectProblem, frozen=True):
    key = "ip.orphan"
    requires = Capability.CONTROLLER
    severity = Severity.INFO
    delay = OBJECT_DELAY
    verb = "delete"
    title = N_("IP {name} belongs to a pod that no longer exists")
    many = N_("{count} IP objects belong to pods that no longer exist")
    evidence = "{address} ({pod})"
    impact = N_("No other pod can get this address.")
    advice = N_("Release the address ({interrupts_address}): {command}")
    subnet: str
    address: str
    pod: str


class IpOfDeletedVm(OrphanedIp, frozen=True):
    title = N_("IP {name} belongs to a VM that does not exist")
    many = N_("{count} IP objects belong to VMs that do not exist")


class AddressMismatch(ObjectProblem, frozen=True):
    """A known way in which the records of a pod disagree."""

    def explains(self, other: Problem) -> bool:
        return isinstance(other, RecordsDiffer)


class UnrecordedAddress(AddressMismatch, frozen=True):
    key = "ip.unrecorded"
    delay = OBJECT_DELAY
    title = N_("No IP object has the address of pod {name}")
    many = N_("No IP objects have the addresses of {count} pods")
    evidence = "{seen}"
    impact = N_("The pod may have lost its port, and another pod can get the same address.")
    advice = N_("Check whether it still has its port: ko-tui why {name}")
    subnet: str
    address: str
    seen: str


class ReassignedAddress(AddressMismatch, frozen=True):
    key = "ip.reassigned"
    delay = OBJECT_DELAY
    title = N_("Pod {name} does not run with the address that Kube-OVN has assigned to it")
    many = N_("{count} pods do not run with the addresses that Kube-OVN has assigned to them")
    brief = N_("it does not run with its assigned address")
    evidence = N_("{reported} in its status, {address} in its annotation and its IP object")
    impact = N_("Services use the address in its status, and OVN the other one.")
    advice = N_("Recreate the pod ({interrupts_pod}).")
    reported: str
    address: str


class StaleNatTarget(ObjectProblem, frozen=True):
    """kube-ovn-controller 1.16.2 leaves a rule as it is when the pod that it names is recreated."""

    key = "nat.stale_target"
    delay = OBJECT_DELAY
    title = N_("{kind} {name} is for {address}, which pod {pod} does not have")
    many = N_("{count} NAT rules are for addresses that their pods do not have")
    evidence = N_("ipName: {ip_name}; the pod has {actual}")
    advice = N_("Create the rule again, for the current address of the pod.")
    pod: str
    address: str
    ip_name: str
    actual: str


def _allocations(pod: Pod) -> Iterator[Claim]:
    """Yield the addresses that the controller has given to each NIC. One that needs no IP object has no ``pod``."""
    annotations = pod.annotations
    key = intern(pod.key)
    user = (_vm_of(pod) or key) if needs_network(pod) else ""
    for allocated, subnet, address in _nic_annotations(tuple(annotations)):
        if annotations[allocated] == "true" and (addresses := annotations.get(address)):
            yield Claim("Pod", key, annotations.get(subnet, ""), addresses, user)


@lru_cache(maxsize=1024)
def _nic_annotations(keys: tuple[str, ...]) -> Sequence[tuple[str, str, str]]:
    prefixes = (key.removesuffix("allocated") for key in keys if key.endswith(".kubernetes.io/allocated"))
    return [(f"{prefix}allocated", f"{prefix}logical_switch", f"{prefix}ip_address") for prefix in prefixes]


def _vm_of(pod: Pod) -> str:
    return pod.vm and f"{pod.namespace}/{pod.vm}"


ALLOCATIONS = Index(
    "Pod",
    lambda pod: [(shard, nic) for nic in _allocations(pod) for shard in shards_of(nic.addresses.split(","))],
)
_RECORDED = Index("IP", lambda ip: [((ip.pod, ip.subnet), ip.spec.ip_address)])


@derived
def _unmatched(model: Model, shard: int) -> Collection[ObjectKey]:
    """Return the pods of a shard without a matching IP object, and the IP objects whose address no pod has."""
    nics = model.lookup(ALLOCATIONS, shard)
    ips = [claim for claim in claims_in(model, shard) if claim.pod]
    in_use = {(nic.subnet, nic.addresses) for nic in nics}
    recorded = {(ip.subnet, ip.addresses, ip.pod) for ip in ips}
    unused = (ip for ip in ips if (ip.subnet, ip.addresses) not in in_use)
    unrecorded = (nic for nic in nics if nic.pod and (nic.subnet, nic.addresses, nic.pod) not in recorded)
    return {(claim.kind, claim.key) for claim in (*unused, *unrecorded)}


def _all_unmatched(model: Model) -> Iterable[ObjectKey]:
    return chain.from_iterable(_unmatched(model, shard) for shard in SHARDS)


@ObjectAddresses.check_kinds(IP, among=_all_unmatched)
def check_pod_exists(model: Model, subject: ObjectSubject, ip: IP) -> Iterator[Problem]:
    """Check that the pod of an IP object exists. Those of a VM, of a StatefulSet and reserved ones outlive it."""
    if not ip.pod or model.object(Pod, ip.pod) or not is_established(model, ip) or _is_kept(model, ip):
        return
    # The deletion of an IP object frees its address, so no pod of any name may have that.
    if any(subject.object in _unmatched(model, shard) for shard in shards_of(ip.addresses)):
        variant = IpOfDeletedVm if ip.is_of_vm else OrphanedIp
        yield variant(subject, ip.subnet, ip.spec.ip_address, ip.pod)


@ObjectSettings.check_kinds(*OVN_NAT_KINDS.values())
def check_nat_target(model: Model, subject: ObjectSubject, rule: OvnNatRule) -> Iterator[Problem]:
    """Check that a NAT rule has the address of the IP object that it names. Those of VMs are checked with the VM."""
    internal = ",".join(rule.status.internal)
    ip = model.object(IP, rule.spec.ip_name) if internal and rule.spec.ip_name else None
    if ip and ip.pod and not (ip.is_of_vm or any(in_networks(each, internal) for each in ip.addresses)):
        yield StaleNatTarget(subject, ip.pod, internal, ip.name, ip.spec.ip_address)


def _is_kept(model: Model, ip: IP) -> bool:
    if not ip.labels or ip.labels.get(RESERVED_LABEL) == "true" or ip.metadata.owner_references:
        return True
    if not ip.name.startswith(f"{ip.spec.pod_name}.{ip.spec.namespace}"):
        return True  # the address of a router port, which in 1.14 has a namespace and no owner
    return is_kept_for_owner(model, ip)


def is_kept_for_owner(model: Model, ip: IP) -> bool:
    """Return whether an IP object is that of a VM or a StatefulSet that exists. Raises UnreadError."""
    if ip.spec.pod_type == "StatefulSet":
        return not is_missing(model, "StatefulSet", ip.pod.rpartition("-")[0])
    if ip.is_of_vm:
        return not is_deleted(model, ip.pod)
    return bool(ip.spec.pod_type)


@ObjectAddresses.check_kinds(Pod, among=_all_unmatched)
def check_recorded(model: Model, subject: ObjectSubject, pod: Pod) -> Iterator[Problem]:
    """Check that each address of a pod is in one of its IP objects, in any spelling."""
    if not needs_network(pod) or not is_established(model, pod) or _has_own_ip_objects(model, pod):
        return
    for nic in _allocations(pod):
        known = sorted(
            model.lookup(_RECORDED, (pod.key, nic.subnet)) or model.lookup(_RECORDED, (nic.pod, nic.subnet))
        )
        address = nic.addresses
        is_recorded = set(map(packed, address.split(","))) <= set(map(packed, ",".join(known).split(",")))
        if not is_recorded and model.object(Subnet, nic.subnet):
            differs = tr(
                "{address} in the pod, {other} in its IP object", address=address, other=", ".join(known)
            )
            yield UnrecordedAddress(
                subject, nic.subnet, address, differs if known else f"{address} ({nic.subnet})"
            )


def _has_own_ip_objects(model: Model, pod: Pod) -> bool:
    """Return whether each address is in the IP object that is named after its port. That spares the list of all."""
    ips = filter(None, (model.object(IP, nic.lsp) for nic in nics_of_pod(pod)))
    recorded = {(ip.pod, ip.subnet, ip.spec.ip_address) for ip in ips}
    return all((nic.pod, nic.subnet, nic.addresses) in recorded for nic in _allocations(pod))


def _reports_other_address(pod: Pod) -> bool:
    assigned = pod.ovn_annotation("ip_address")
    if not (pod.ip and assigned) or pod.ip in assigned.split(","):
        return False
    is_allocated = pod.ovn_annotation("allocated") == "true" and needs_network(pod) and not pod.is_terminating
    return is_allocated and packed(pod.ip) not in map(packed, assigned.split(","))


_WITH_OTHER_ADDRESS = Index("Pod", lambda pod: [(None, pod.key)] if _reports_other_address(pod) else ())


class ReportedAddress(ObjectSubject, frozen=True):
    """A pod, for the check of the address in its status."""

    cost = Cost.PATH


def _with_other_address(model: Model) -> Iterable[ObjectKey]:
    return [(Pod.kind, key) for key in model.lookup(_WITH_OTHER_ADDRESS, None)]


@ReportedAddress.check_kinds(Pod, among=_with_other_address)
def check_reported_address(model: Model, subject: ObjectSubject, pod: Pod) -> Iterator[Problem]:
    """Check that the kubelet reports the assigned address. One outside of all subnets is from another CNI."""
    if not _reports_other_address(pod):
        return
    nic = nics_of_pod(pod)[0]
    ip = model.object(IP, nic.lsp)
    is_in_subnet = any(in_networks(pod.ip, subnet.spec.cidr_block) for subnet in model.objects(Subnet))
    if ip and is_in_subnet and set(map(packed, ip.addresses)) == set(map(packed, nic.ips)):
        yield ReassignedAddress(subject, ",".join(pod.ips), ip.spec.ip_address)
