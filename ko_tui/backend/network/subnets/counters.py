"""Check the counts of free and used addresses. Source: Kube-OVN 1.14 to 1.16, calcSubnetStatusIP."""

from collections.abc import Iterator

from ko_tui.backend.access.kinds.ips import IP
from ko_tui.backend.access.kinds.registry import HOLDER_KINDS
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.ages import is_established, is_within
from ko_tui.backend.model.fact import derived
from ko_tui.backend.model.findings import join_first
from ko_tui.backend.model.links import referrers
from ko_tui.backend.model.model import Index, Model
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.backend.model.problem import Capability, Problem
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.objects.subject import OBJECT_DELAY, ObjectInCluster, ObjectProblem, ObjectStatus
from ko_tui.backend.network.subnets.claims import (
    RESERVED_LABEL,
    SHARDS,
    claims_in,
    odd_addresses_by_subnet,
    shards_of,
)
from ko_tui.backend.network.subnets.ip_objects import ALLOCATIONS
from ko_tui.ovn.addresses import AddressRanges, in_family, packed
from ko_tui.texts.i18n import N_

LOW_SHARE = 0.05  # free addresses for each used one
MIN_LEAKED = 8  # the status of a subnet can miss the last few changes
_OWN_ADDRESSES = 2  # of a subnet: for u2oInterconnection and for the multicast querier
_SUBNET_LABEL = "ovn.kubernetes.io/subnet"
_VIPS_AND_EIPS = [
    Index(
        kind,
        lambda item: () if item.labels.get(RESERVED_LABEL) else [(item.labels.get(_SUBNET_LABEL), item.key)],
    )
    for kind in HOLDER_KINDS
    if kind != "IP"
]
_IP_CHANGES = Index(
    "IP", lambda ip: [(ip.subnet, None if ip.is_terminating else ip.metadata.creation_timestamp)]
)
"""When the IP objects of each subnet were created, with None if one is being deleted."""


class SubnetFull(ObjectProblem, frozen=True):
    key = "subnet.full"
    title = N_("Subnet {name} has no free {family} addresses")
    many = N_("{count} subnets have no free addresses")
    evidence = N_("{family} addresses in use in {cidr}: {used}; excludeIps: {excluded}")
    impact = N_("New pods there get no address.")
    advice = N_(
        "Add a subnet, or look for unused addresses. List them: kubectl get ips.kubeovn.io -l "
        "ovn.kubernetes.io/subnet={name}"
    )
    family: str
    used: int
    cidr: str
    excluded: str


class JoinSubnetFull(SubnetFull, frozen=True):
    impact = N_("New nodes get no address, and kube-ovn-cni does not start there.")
    advice = N_(
        "Enlarge it, or look for addresses of removed nodes. List them: kubectl get ips.kubeovn.io -l "
        "ovn.kubernetes.io/subnet={name}"
    )


class JoinSubnetNearlyFull(JoinSubnetFull, frozen=True):
    key = "subnet.nearly_full"
    severity = Severity.INFO
    title = N_("Subnet {name} is nearly full")
    evidence = N_("{used} {family} addresses in use, {free} free")
    impact = N_("Each new node needs one.")
    free: int


class Miscounted(ObjectProblem, frozen=True):
    key = "subnet.counter"
    requires = Capability.CONTROLLER
    severity = Severity.INFO
    delay = OBJECT_DELAY
    title = N_("Subnet {name} has a wrong count of used addresses")
    many = N_("{count} subnets have a wrong count of used addresses")
    evidence = N_("{counted} in its status, {actual} in IP objects, Vips and EIPs")
    impact = N_("A count that is too high can make the subnet seem full, and blocks its deletion.")
    advice = N_(
        "Restart kube-ovn-controller, which recounts them ({interrupts_controller}): kubectl rollout restart -n"
        " {namespace} deployment kube-ovn-controller"
    )
    counted: int
    actual: int

    def explains(self, other: Problem) -> bool:
        return isinstance(other, SubnetFull) and other.about == self.about and self.counted > self.actual


class LeakedAddresses(ObjectProblem, frozen=True):
    key = "subnet.leak"
    severity = Severity.INFO
    delay = OBJECT_DELAY
    title = N_("Subnet {name} has {leaked} used addresses without an owner")
    many = N_("{count} subnets have used addresses without an owner")
    evidence = "{seen}"
    impact = N_(
        "No pod can get these addresses. They can leak when a pod's second NIC fails and the controller retries."
    )
    advice = N_(
        "Fix the pods that are waiting for an address. Then restart kube-ovn-controller, which frees them "
        "({interrupts_controller}): kubectl rollout restart -n {namespace} deployment kube-ovn-controller"
    )
    leaked: int
    seen: str


class LeakedAll(LeakedAddresses, frozen=True):
    severity = Severity.WARNING
    impact = N_(
        "No address is left for new pods. Addresses can leak when a pod's second NIC fails and the controller retries."
    )


@ObjectStatus.check_kinds(Subnet)
def check_free(model: Model, subject: ObjectSubject, subnet: Subnet) -> Iterator[Problem]:
    """Check that a subnet has free addresses of each family that is in use."""
    for version in (4, 6):
        family = f"IPv{version}"
        used = subnet.used_ips(version)
        free = subnet.available_ips(version)
        if (
            not used
            or free is None
            or free > used * LOW_SHARE
            or subnet.spec.protocol not in (family, "Dual", "")
        ):
            continue
        is_join = subnet.name == model.flags.node_switch
        excluded = join_first(in_family(subnet.spec.exclude_ips, version), ", ") or "-"
        fields = subject, family, int(used), "".join(in_family(subnet.cidrs, version)), excluded
        if free == 0:
            yield (JoinSubnetFull if is_join else SubnetFull)(*fields)
            return
        if is_join:
            yield JoinSubnetNearlyFull(*fields, int(free))


@ObjectInCluster.check_kinds(Subnet)
def check_count(model: Model, subject: ObjectSubject, subnet: Subnet) -> Iterator[Problem]:
    """Check that a subnet counts as many used addresses as there are objects with one.

    In normal operation the controller counts Vips, EIPs and its own addresses late, and misses single changes until
    the next one. That is a fault only if the subnet then seems full.
    """
    if not _is_counted(model, subnet):
        return
    odd = odd_addresses_by_subnet(model).get(subnet.name, ())
    excluded = {
        each.claim for each in odd if each.claim.kind == "IP" and packed(each.address) in each.layout.excluded
    }
    in_ips = len(referrers(model, IP, "Subnet", subnet.name)) - len(excluded)
    actual = in_ips + sum(len(model.lookup(index, subnet.name)) for index in _VIPS_AND_EIPS)
    if _is_miscounted(subnet, in_ips, actual) and _are_ips_established(model, subnet):
        yield Miscounted(subject, subnet.used_addresses, actual)


def _is_miscounted(subnet: Subnet, in_ips: int, actual: int) -> bool:
    seems_full = any(subnet.used_ips(version) and subnet.available_ips(version) == 0 for version in (4, 6))
    return not in_ips - _OWN_ADDRESSES <= subnet.used_addresses <= actual + (0 if seems_full else 1)


@ObjectInCluster.check_kinds(Subnet)
def check_leaks(model: Model, subject: ObjectSubject, subnet: Subnet) -> Iterator[Problem]:
    """Check that the used ranges, which come from the controller's memory, have only the addresses of objects."""
    if not _is_counted(model, subnet):
        return
    for version in (4, 6):
        ranges = tuple(subnet.used_ranges(version))
        size = AddressRanges(ranges).size
        if size - subnet.used_addresses < MIN_LEAKED:
            continue
        leaked = size - sum(_count_owned(model, shard, subnet.name, ranges) for shard in SHARDS)
        if leaked >= MIN_LEAKED and _are_ips_established(model, subnet):
            variant = LeakedAddresses if subnet.available_ranges(version) else LeakedAll
            yield variant(subject, leaked, f"v{version}usingIPrange: {join_first(ranges, ',')}")
            return


@derived
def _count_owned(model: Model, shard: int, subnet: str, ranges: tuple[str, ...]) -> int:
    """Return how many addresses of a shard in some ranges of a subnet belong to an object or a pod."""
    used = AddressRanges(ranges)
    claims = (*claims_in(model, shard), *model.lookup(ALLOCATIONS, shard))
    owned = (text for claim in claims if claim.subnet in (subnet, "") for text in claim.addresses.split(","))
    return sum(address in used for address in {packed(text) for text in owned if shard in shards_of([text])})


def _is_counted(model: Model, subnet: Subnet) -> bool:
    """Return whether the controller has counted a subnet's addresses, and has had the time to count them again."""
    if subnet.failed_condition or (subnet.used_ips(4) is None and subnet.used_ips(6) is None):
        return False
    written_at = max((writer.time for writer in subnet.metadata.managed_fields), default="")
    return is_established(model, subnet) and not is_within(model, written_at)


def _are_ips_established(model: Model, subnet: Subnet) -> bool:
    changes = model.lookup(_IP_CHANGES, subnet.name)
    return None not in changes and not is_within(model, max(filter(None, changes), default=""))
