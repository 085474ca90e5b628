"""Find addresses that are outside their subnet, belong to its gateway, are excluded, or are assigned twice.

A pod, Vip or EIP may ask for an address in ``excludeIps``.
"""

from collections.abc import Iterable, Iterator
from itertools import chain

from ko_tui.backend.access.cluster.endpoints import Endpoint, nics_of_pod
from ko_tui.backend.access.kinds.base import AddressHolder
from ko_tui.backend.access.kinds.ips import IP
from ko_tui.backend.access.kinds.pods import Namespace, Pod
from ko_tui.backend.access.kinds.registry import HOLDER_KINDS
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.ages import is_established
from ko_tui.backend.model.findings import join_first
from ko_tui.backend.model.model import Index, Model
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.backend.model.problem import ADDRESS, ObjectKey, Problem
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.unread import read_if_available
from ko_tui.backend.network.objects.subject import OBJECT_DELAY, ObjectAddresses, ObjectProblem
from ko_tui.backend.network.ports.rows import SharedAddress
from ko_tui.backend.network.subnets.claims import (
    Claim,
    OddAddress,
    layout_of,
    odd_addresses,
    odd_addresses_by_subnet,
    shards_of,
    why_odd,
)
from ko_tui.backend.network.subnets.refusals.pools import foreign_pool
from ko_tui.ovn.addresses import packed
from ko_tui.texts.i18n import N_

_REPLICA_ADDRESSES = Index(
    "Pod",
    lambda pod: [
        (owner.uid, address)
        for owner in pod.metadata.owner_references
        if owner.kind in ("ReplicaSet", "DaemonSet") and (address := pod.ovn_annotation("ip_address"))
    ],
)


class AddressProblem(ObjectProblem, frozen=True):
    delay = OBJECT_DELAY
    evidence = "{address}, {subnet} ({seen})"
    holder: str
    address: str
    subnet: str
    seen: str

    def facts(self) -> dict[str, object]:
        return super().facts() | {"owner": self.holder}


class OutsideSubnet(AddressProblem, frozen=True):
    key = "address.outside"
    title = N_("{owner} has an address outside Subnet {subnet}")
    many = N_("{count} addresses are outside their subnet")
    impact = N_("The subnet's router does not reach this address.")
    advice = N_(
        "Restore cidrBlock of Subnet {subnet}, or recreate {owner} with a new address ({interrupts_owner})."
    )


class GatewayAddress(AddressProblem, frozen=True):
    key = "address.gateway"
    title = N_("{owner} has the gateway address of Subnet {subnet}")
    many = N_("{count} addresses conflict with a gateway")
    impact = N_("It cannot reach other subnets, and does not get the packets for this address.")
    advice = N_("Recreate {owner} with another address ({interrupts_owner}).")


class ExcludedAddress(AddressProblem, frozen=True):
    key = "address.excluded"
    severity = Severity.INFO
    title = N_("{owner} has an address that Subnet {subnet} now excludes")
    many = N_("{count} pod addresses are now excluded from their subnet")
    impact = N_("It conflicts with whatever the address is reserved for.")
    advice = N_("Check whether another host uses this address, and why excludeIps of Subnet {subnet} has it.")


class ExcludedInUnderlay(ExcludedAddress, frozen=True):
    severity = Severity.WARNING
    impact = N_("A device on the physical network may have the same address.")


class DuplicateAddress(AddressProblem, frozen=True):
    key = "address.duplicate"
    title = N_("{address} is assigned twice")
    many = N_("{count} addresses are assigned twice")
    evidence = "{seen}"
    impact = N_("If both use it, connections fail at random.")
    advice = N_("Recreate one of the two with another address ({interrupts_owner}).")

    @property
    def label(self) -> str:
        return self.address

    def objects(self, model: Model) -> Iterable[ObjectKey]:
        return self.subject.object, (ADDRESS, self.address)

    def explains(self, other: Problem) -> bool:
        return isinstance(other, SharedAddress) and other.address == self.address


class ExcludesUsed(ObjectProblem, frozen=True):
    key = "address.overlap"
    severity = Severity.INFO
    delay = OBJECT_DELAY
    verb = "edit"
    title = N_("excludeIps of Subnet {name} covers addresses that are in use")
    many = N_("excludeIps of {count} subnets covers addresses that are in use")
    evidence = N_("{excluded} contains {addresses}")
    impact = N_(
        "This subnet has a duplicate address. Extending excludeIps over addresses in use can cause that."
    )
    advice = N_("Unless these pods have fixed addresses, remove their addresses from excludeIps: {command}")
    excluded: str
    addresses: str


def _with_odd_addresses(model: Model) -> Iterator[ObjectKey]:
    for odd in chain.from_iterable(odd_addresses_by_subnet(model).values()):
        yield odd.claim.kind, odd.claim.key
        if odd.why == "duplicate":
            yield Subnet.kind, odd.claim.subnet


@ObjectAddresses.check_kinds(*HOLDER_KINDS.values(), among=_with_odd_addresses)
def check_assigned(model: Model, subject: ObjectSubject, item: AddressHolder) -> Iterator[Problem]:
    """Check that an object can use its addresses."""
    for shard in sorted(shards_of(item.addresses)):
        for odd in odd_addresses(model, shard).get(subject.identity, ()):
            if _is_lasting(model, odd) and (problem := _problem_of(model, subject, odd)):
                yield problem


def unusable_addresses(model: Model, nic: Endpoint) -> Iterator[Problem]:
    """Yield those problems of :func:`check_assigned` that cut a NIC off, without listing the IP objects."""
    layout = layout_of(model, nic.switch)
    claim = Claim(IP.kind, nic.lsp, nic.switch, ",".join(nic.ips), nic.pod_key)
    for address in filter(packed, nic.ips):
        if layout and (why := why_odd(packed(address), layout, is_first=True)) and why != "excluded":
            odd = OddAddress(claim, address, why, claim, layout)
            if problem := _problem_of(model, ObjectAddresses.named(IP, nic.lsp), odd):
                yield problem


def shared_addresses(model: Model, nic: Endpoint) -> Iterator[Problem]:
    """Yield the duplicates between a NIC and a Vip or an EIP. The IP objects are listed only if there is one."""
    for kind in (kind for kind in HOLDER_KINDS.values() if kind is not IP):
        for item in read_if_available((), model.objects, kind):
            if item.subnet == nic.switch and set(map(packed, item.addresses)) & set(map(packed, nic.ips)):
                for holder in filter(None, (item, model.object(IP, nic.lsp))):
                    yield from check_assigned(model, ObjectAddresses.of(holder), holder)


def _is_lasting(model: Model, odd: OddAddress) -> bool:
    items = (model.object(HOLDER_KINDS[claim.kind], claim.key) for claim in (odd.claim, odd.first))
    return all(item and is_established(model, item) for item in items)


def _problem_of(model: Model, subject: ObjectSubject, odd: OddAddress) -> Problem | None:
    claim = odd.claim
    fields = subject, claim.pod or claim.holder, odd.address, claim.subnet
    match odd.why:
        case "duplicate":
            return DuplicateAddress(*fields, f"{odd.first.holder}, {claim.holder}")
        case "outside":
            return _foreign_pool(model, subject, claim) or OutsideSubnet(*fields, odd.layout.cidr_block)
        case "gateway" if claim.kind != "OvnEip":  # that of the router port itself
            return GatewayAddress(*fields, odd.layout.gateway)
        case "excluded" if _was_chosen(model, claim):
            variant = ExcludedInUnderlay if odd.layout.is_underlay else ExcludedAddress
            return variant(*fields, ", ".join(odd.layout.excluded_ips))
    return None


def _foreign_pool(model: Model, subject: ObjectSubject, claim: Claim) -> Problem | None:
    if pod := model.object(Pod, claim.pod):
        for nic in nics_of_pod(pod):
            if nic.lsp == claim.key:
                return next(foreign_pool(model, subject, pod, nic.provider), None)
    return None


def _was_chosen(model: Model, claim: Claim) -> bool:
    """Return whether the controller chose a pod's address: its template has no pool, and its replicas differ.

    A fixed address is in the same annotation as a chosen one, so for a single pod this is not known.
    """
    pod = model.object(Pod, claim.pod)
    if pod is None or pod.ovn_annotation("logical_switch") != claim.subnet or pod.ovn_annotation("ip_pool"):
        return False
    namespace = model.object(Namespace, pod.namespace)
    if namespace is None or namespace.ovn_annotation("ip_pool"):
        return False
    return any(
        len(model.lookup(_REPLICA_ADDRESSES, owner.uid)) > 1 for owner in pod.metadata.owner_references
    )


@ObjectAddresses.check_kinds(Subnet, among=_with_odd_addresses)
def check_exclusions(model: Model, subject: ObjectSubject, subnet: Subnet) -> Iterator[Problem]:
    """Check whether ``excludeIps`` covers addresses of pods. Without a duplicate, that is usually intended."""
    own = odd_addresses_by_subnet(model).get(subnet.name, ())
    covered = [f"{odd.address} ({odd.claim.pod})" for odd in own if odd.why == "excluded" and odd.claim.pod]
    if covered and any(odd.why == "duplicate" and _is_lasting(model, odd) for odd in own):
        yield ExcludesUsed(subject, ", ".join(subnet.spec.exclude_ips), join_first(covered, ", "))
