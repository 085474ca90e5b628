"""Indexes of the assigned addresses. Source: Kube-OVN 1.14 to 1.16, pkg/ipam.

They are split into shards by the last bits of an address, so that a changed pod repeats only the work for its shard.
"""

from collections.abc import Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from itertools import chain
from operator import attrgetter
from sys import intern
from typing import Literal, NamedTuple

from msgspec import Struct

from ko_tui.backend.access.cluster.endpoints import has_port
from ko_tui.backend.access.kinds.base import AddressHolder, TypedObject
from ko_tui.backend.access.kinds.ips import IP
from ko_tui.backend.access.kinds.registry import HOLDER_KINDS
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.fact import derived
from ko_tui.backend.model.model import Index, Model
from ko_tui.backend.network.objects.subject import describe_holder
from ko_tui.ovn.addresses import AddressRanges, packed, split_list
from ko_tui.texts.i18n import tr

SHARDS = range(64)
RESERVED_LABEL = "ovn.kubernetes.io/ip_reserved"
Oddity = Literal["duplicate", "outside", "gateway", "excluded"]


class Claim(Struct, frozen=True, gc=False):
    """The comma-separated ``addresses`` that an object has in a subnet. ``pod`` is the pod or VM that uses them."""

    kind: str
    key: str
    subnet: str
    addresses: str
    pod: str

    @property
    def holder(self) -> str:
        return f"{self.kind} {self.key} ({self.pod})" if self.pod else f"{self.kind} {self.key}"


class SubnetLayout(Struct, frozen=True, dict=True):
    """The addresses in the spec of a subnet. Unlike its status, they do not change with each pod."""

    cidr_block: str
    gateway: str
    excluded_ips: tuple[str, ...]
    has_router_port: bool
    is_underlay: bool

    @cached_property
    def networks(self) -> AddressRanges:
        return AddressRanges(split_list(self.cidr_block))

    @cached_property
    def router_addresses(self) -> set[bytes]:
        return {packed(address) for address in self.gateway.split(",") if self.has_router_port}

    @cached_property
    def excluded(self) -> AddressRanges:
        """Its ``excludeIps``, without its gateways."""
        return AddressRanges(set(self.excluded_ips).difference(self.gateway.split(",")))


def _layout_entries(subnet: Subnet) -> Iterator[tuple[str, SubnetLayout]]:
    if not subnet.is_rejected:
        has_router_port = has_port(subnet.provider) and (not subnet.spec.vlan or subnet.spec.logical_gateway)
        excluded = tuple(subnet.spec.exclude_ips)
        yield (
            subnet.name,
            SubnetLayout(
                subnet.spec.cidr_block, subnet.spec.gateway, excluded, has_router_port, bool(subnet.spec.vlan)
            ),
        )


def shards_of(addresses: Iterable[str]) -> set[int]:
    """Return the shards of the valid addresses."""
    return {address[-1] % len(SHARDS) for address in map(packed, addresses) if address}


def _holder_entries(item: AddressHolder) -> list[tuple[int, Claim]]:
    """Return the addresses that the controller has assigned. A Vip that a pod has taken over is left out."""
    pod = ""
    if isinstance(item, IP):
        pod = item.pod
        is_assigned = bool(item.labels)  # the controller labels one that was made by hand
    else:
        is_assigned = item.is_assigned and not item.labels.get(RESERVED_LABEL)
    if not is_assigned or item.is_terminating:
        return []
    addresses = item.addresses
    claim = Claim(item.kind, item.name, item.subnet, ",".join(addresses), intern(pod))
    return [(shard, claim) for shard in shards_of(addresses)]


_LAYOUTS = Index("Subnet", _layout_entries)
_CLAIMS = [Index(kind, _holder_entries) for kind in HOLDER_KINDS]


def layout_of(model: Model, subnet: str) -> SubnetLayout | None:
    """Return the addresses of a subnet; None if it does not exist or was rejected."""
    return next(iter(model.lookup(_LAYOUTS, subnet)), None)


@derived
def claims_in(model: Model, shard: int) -> list[Claim]:
    """Return the Vips, EIPs and IP objects with an address in a shard, in a fixed order."""
    return [claim for index in _CLAIMS for claim in sorted(model.lookup(index, shard), key=attrgetter("key"))]


class OddAddress(NamedTuple):
    """An ``address`` that the controller would not choose, and why. ``first`` is the first claim to it."""

    claim: Claim
    address: str
    why: Oddity
    first: Claim
    layout: SubnetLayout


@derived
def odd_addresses(model: Model, shard: int) -> Mapping[Hashable, Sequence[OddAddress]]:
    """Return the odd addresses of a shard, by the kind and the key of their object."""
    claims = claims_in(model, shard)
    layouts = {name: layout_of(model, name) for name in {claim.subnet for claim in claims}}
    owners: dict[tuple[str, bytes], Claim] = {}
    by_object: dict[Hashable, list[OddAddress]] = {}
    for claim in claims:
        layout = layouts[claim.subnet]
        for text in claim.addresses.split(","):
            address = packed(text)
            if layout and address and address[-1] % len(SHARDS) == shard:
                first = owners.setdefault((claim.subnet, address), claim)
                if why := why_odd(address, layout, is_first=first is claim):
                    odd = OddAddress(claim, text, why, first, layout)
                    by_object.setdefault((claim.kind, claim.key), []).append(odd)
    return by_object


def why_odd(address: bytes, layout: SubnetLayout, *, is_first: bool) -> Oddity | None:
    """Return why the controller would not choose an address in a subnet, or None."""
    if not is_first:
        return "duplicate"
    if address not in layout.networks:
        return "outside" if layout.networks else None
    if address in layout.router_addresses:
        return "gateway"
    return "excluded" if address in layout.excluded else None


@derived
def odd_addresses_by_subnet(model: Model) -> Mapping[str, Sequence[OddAddress]]:
    """Return the odd addresses of all shards."""
    by_subnet: dict[str, list[OddAddress]] = {}
    for shard in SHARDS:
        for odd in chain.from_iterable(odd_addresses(model, shard).values()):
            by_subnet.setdefault(odd.claim.subnet, []).append(odd)
    return by_subnet


def _held_addresses(item: AddressHolder) -> list[tuple[Hashable, str]]:
    addresses = (*item.addresses, *item.macs) if isinstance(item, IP) or item.is_assigned else ()
    return [(packed(address) or address.lower(), item.key) for address in addresses]


_HOLDERS = {kind: Index(name, _held_addresses) for name, kind in HOLDER_KINDS.items()}


def holders_of(model: Model, address: str, subnets: Collection[str]) -> Iterator[AddressHolder]:
    """Yield the objects that have an IP or MAC address in some subnets, including those that are being deleted."""
    for kind, index in _HOLDERS.items():
        for key in sorted(model.lookup(index, packed(address) or address.lower())):
            if (item := model.object(kind, key)) and item.subnet in subnets:
                yield item


def why_unassignable(model: Model, item: TypedObject) -> str:
    """Return why a Vip or an EIP cannot get the address that it asks for; "" if the addresses do not show it."""
    if not isinstance(item, AddressHolder):
        return ""
    layout = layout_of(model, item.subnet)
    for address in filter(packed, item.addresses):
        if layout and layout.networks and packed(address) not in layout.networks:
            return tr("{address} is outside Subnet {name}", address=address, name=item.subnet)
        for other in holders_of(model, address, [item.subnet]):
            if (other.kind, other.key) != (item.kind, item.key):
                return tr("{address} is assigned to {owner}", address=address, owner=describe_holder(other))
    return ""
