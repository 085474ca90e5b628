"""Check the fixed addresses that a NIC requests. Source: Kube-OVN 1.14 to 1.16, pkg/ipam."""

from collections.abc import Iterator, Sequence
from ipaddress import ip_address
from typing import NamedTuple

from ko_tui.backend.access.kinds.ips import IP
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.object_subject import ObjectSubject
from ko_tui.backend.network.objects.subject import describe_holder
from ko_tui.backend.network.subnets.claims import holders_of
from ko_tui.backend.network.subnets.ip_objects import is_kept_for_owner
from ko_tui.backend.network.subnets.refusals.subject import (
    CONFLICT,
    NO_ADDRESS,
    OUT_OF_RANGE,
    POOL_KEY,
    Refusal,
)
from ko_tui.ovn.addresses import in_networks, is_plain_address, parse_networks, split_addresses
from ko_tui.texts.i18n import N_, join, tr

_POINT_TO_POINT = 2  # a network with at most this many addresses has no network and broadcast address


class OutOfRange(Refusal, frozen=True):
    key = "pod.range"
    title = N_("Address {name} is outside the pod's subnet")
    evidence = N_("the pod requests it in the annotation {annotation}; it may use {subnets}")
    advice = N_(
        "Choose an address in that range, or set the correct subnet in the pod's logical_switch annotation."
    )
    errors = (OUT_OF_RANGE, NO_ADDRESS, "not in cidr")
    name: str
    subnets: str
    annotation: str


class NetworkOrBroadcast(Refusal, frozen=True):
    title = N_("Address {name} is the network or broadcast address of Subnet {subnet}")
    evidence = N_("the pod requests it in the annotation {annotation}")
    advice = N_("Choose another address.")
    key = "pod.range"
    errors = (OUT_OF_RANGE, NO_ADDRESS, " ip in cidr")
    name: str
    subnet: str
    annotation: str


class AddressTaken(Refusal, frozen=True):
    key = "pod.address"
    title = N_("Address {name} is assigned to {holder}")
    evidence = N_("the pod requests it in the annotation {annotation}")
    advice = N_("Choose another address.")
    errors = (CONFLICT, NO_ADDRESS, OUT_OF_RANGE)  # the controller reports that of the last subnet
    name: str
    holder: str
    ip: str
    annotation: str

    def facts(self) -> dict[str, object]:
        return super().facts() | {"owner": self.holder}


class AddressKept(AddressTaken, frozen=True):
    advice = N_(
        "Choose another address. A StatefulSet or VM keeps its addresses, even while its pod is gone."
    )


class AddressLeftOver(AddressTaken, frozen=True):
    title = N_("Address {name} is assigned to {holder}, which no longer exists")
    advice = N_(
        "Choose another address, or release this one ({interrupts_address}): kubectl"
        " delete ips.kubeovn.io {ip}"
    )


class ListUnavailable(Refusal, frozen=True):
    title = N_("No address in the annotation {annotation} is available")
    evidence = "{why}"
    advice = N_(
        "Add a free address of the subnet to the list. A rolling update needs more addresses than replicas."
    )
    key = POOL_KEY
    errors = (NO_ADDRESS,)
    why: str
    annotation: str


class ListTooShort(Refusal, frozen=True):
    title = N_("The annotation {annotation} has no address for this replica")
    evidence = N_("addresses listed: {listed}")
    advice = N_("List one address for each replica of the StatefulSet.")
    key = POOL_KEY
    errors = (NO_ADDRESS,)
    listed: int
    annotation: str


class AddressRequest(NamedTuple):
    """The ``annotation`` with which a pod requests addresses in some subnets."""

    model: Model
    subject: ObjectSubject
    pod: Pod
    subnets: Sequence[Subnet]
    annotation: str

    def check_addresses(self, addresses: str) -> Iterator[Refusal]:
        """Yield why the IP addresses of one NIC cannot be assigned."""
        for address in filter(is_plain_address, split_addresses(addresses)):
            subnet = self._subnet_of(address)
            if subnet is None:
                networks = join(", ", (f"{item.name} ({item.spec.cidr_block})" for item in self.subnets))
                yield OutOfRange(self.subject, address, networks, self.annotation)
            elif _is_network_or_broadcast(address, subnet):
                yield NetworkOrBroadcast(self.subject, address, subnet.name, self.annotation)
            else:
                yield from self.check_unused(address)

    def check_list(self, pool: str) -> Iterator[Refusal]:
        """Yield why none of the addresses in a list can be assigned."""
        entries = _pool_entries(pool)
        ordinal = self.pod.name.rpartition("-")[2]
        if ordinal.isdecimal() and self._owners("StatefulSet"):
            if int(ordinal) >= len(entries):
                yield ListTooShort(self.subject, len(entries), self.annotation)
                return
            entries = [entries[int(ordinal)]]  # each replica has its own entry
        if len(entries) == 1:
            yield from self.check_addresses(entries[0])
        elif all(reasons := list(map(self._why_unusable, entries))):
            problems = (problem for entry in entries for problem in self.check_addresses(entry))
            yield from (problem for problem in problems if isinstance(problem, AddressLeftOver))
            yield ListUnavailable(self.subject, join("; ", reasons), self.annotation)

    def check_unused(self, address: str) -> Iterator[AddressTaken]:
        """Yield the objects other than the pod's own that have an IP or MAC address."""
        own = (self.pod.key, *self._owners("VirtualMachineInstance"))
        for item in holders_of(self.model, address, [subnet.name for subnet in self.subnets]):
            if not (isinstance(item, IP) and item.pod):
                yield AddressTaken(self.subject, address, describe_holder(item), item.name, self.annotation)
            elif item.pod not in own:
                yield self._conflict_with(item)(self.subject, address, item.pod, item.name, self.annotation)

    def _conflict_with(self, ip: IP) -> type[AddressTaken]:
        if self.model.object(Pod, ip.pod):
            return AddressTaken
        return AddressKept if is_kept_for_owner(self.model, ip) else AddressLeftOver

    def _why_unusable(self, entry: str) -> str:
        for address in filter(is_plain_address, split_addresses(entry)):
            if self._subnet_of(address) is None:
                return tr("{address} is outside the subnet", address=address)
            if taken := next(self.check_unused(address), None):
                return tr("{address} is assigned to {owner}", address=address, owner=taken.holder)
        return ""

    def _subnet_of(self, address: str) -> Subnet | None:
        return next((subnet for subnet in self.subnets if in_networks(address, subnet.spec.cidr_block)), None)

    def _owners(self, kind: str) -> list[str]:
        owners = self.pod.metadata.owner_references
        return [f"{self.pod.namespace}/{owner.name}" for owner in owners if owner.kind == kind]


def _is_network_or_broadcast(address: str, subnet: Subnet) -> bool:
    return any(
        ip_address(address) in (network.network_address, network.broadcast_address)
        for network in parse_networks(subnet.spec.cidr_block)
        if network.num_addresses > _POINT_TO_POINT
    )


def _pool_entries(pool: str) -> list[str]:
    """Return the addresses for each pod. Commas separate pods, unless there are semicolons or one dual-stack pair."""
    if ";" in pool:
        return pool.split(";")
    addresses = pool.split(",")
    return (
        [pool] if [":" in address for address in addresses] in ([True, False], [False, True]) else addresses
    )
