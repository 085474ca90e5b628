"""Which addresses of a Subnet are taken, and which one Kube-OVN hands out next. Source: Kube-OVN 1.16, pkg/ipam."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from ipaddress import ip_address, ip_network

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.kinds.base import AddressHolder, ObjectT
from ko_tui.backend.access.kinds.ips import IPPool
from ko_tui.backend.access.kinds.registry import kinds_of
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.writers.manifest_fields import InvalidFieldError, ManifestField
from ko_tui.backend.network.writers.topology_rows import of_family
from ko_tui.ovn.addresses import AddressRanges, in_networks, in_ranges, split_addresses
from ko_tui.texts.i18n import tr


def objects_of(cluster: Cluster, kind: type[ObjectT]) -> Sequence[ObjectT]:
    """Return the objects of a kind; none if they cannot be listed. Raises UndecodableError."""
    return [kind(item) for item in read_or((), cluster.objects, kind.resource)]


def holders_in(cluster: Cluster, subnet: Subnet) -> Iterator[AddressHolder]:
    """Yield the objects that have got an address in a Subnet."""
    for kind in kinds_of(AddressHolder).values():
        for holder in objects_of(cluster, kind):
            if holder.subnet == subnet.name and holder.is_assigned:
                yield holder


def allocate(
    cluster: Cluster, subnet: Subnet, wanted: Sequence[ManifestField] = (), reserved: Iterable[str] = ()
) -> list[str]:
    """Return an address for each CIDR of a Subnet: the ``wanted`` one, or else the lowest free one.

    Raises InvalidFieldError if a wanted address is taken or outside the Subnet, or if none is free.
    """
    holders = {
        address: f"{holder.kind} {holder.name}"
        for holder in holders_in(cluster, subnet)
        for address in holder.addresses
    }
    requests = [field for field in wanted if field.is_set]
    for field in requests:
        _check_available(field, subnet, holders)
    pools = [pool for pool in objects_of(cluster, IPPool) if pool.spec.subnet == subnet.name]
    unavailable = [*holders, *reserved, *subnet.spec.exclude_ips, *subnet.spec.gateway.split(",")]
    unavailable += [entry for pool in pools for entry in pool.spec.ips]
    addresses = [
        of_family((field.value for field in requests), cidr) or lowest_free_address(cidr, unavailable)
        for cidr in subnet.cidrs
    ]
    if not all(addresses):
        raise InvalidFieldError(tr("Subnet {name} has no free address", name=subnet.name))
    return addresses


def _check_available(field: ManifestField, subnet: Subnet, holders: dict[str, str]) -> None:
    field.check_address()
    field.check_lower_case()
    check_in_subnet(field, subnet)
    if holder := holders.get(str(ip_address(field.value))):
        raise InvalidFieldError(
            tr(
                "{path} is {value}, which {owner} already uses",
                path=field.path,
                value=field.shown,
                owner=holder,
            )
        )


def check_in_subnet(field: ManifestField, subnet: Subnet) -> None:
    """Raise InvalidFieldError unless all addresses of a field are host addresses of a Subnet."""
    field.check_addresses()
    for address in split_addresses(field.value or ""):
        cidr = of_family(subnet.cidrs, address)
        if not in_networks(address, cidr) or int(ip_address(address)) not in _host_range(cidr):
            raise InvalidFieldError(
                tr(
                    "{path} is {value}, which is not within {cidr}",
                    path=field.path,
                    value=field.shown,
                    cidr=subnet.spec.cidr_block,
                )
            )


def lowest_free_address(cidr: str, unavailable: Iterable[str], start: int = 0) -> str:
    """Return the lowest host address that is in none of the addresses, CIDRs and ranges; "" if there is none."""
    hosts = _host_range(cidr)
    number = max(hosts.start, start)
    for first, last in _ranges_in_family(unavailable, cidr):
        if first <= number <= last:
            number = last + 1
    return str(type(ip_network(cidr, strict=False).network_address)(number)) if number in hosts else ""


def lowest_pool_address(cidr: str, unavailable: Sequence[str], pool: Sequence[str]) -> str:
    """Return the lowest free host address among the entries of an IPPool; "" if there is none."""
    starts = [first for first, _ in _ranges_in_family(pool, cidr)]
    addresses = (lowest_free_address(cidr, unavailable, start) for start in starts)
    return next((address for address in addresses if address and in_ranges(address, pool)), "")


def _ranges_in_family(entries: Iterable[str], cidr: str) -> list[tuple[int, int]]:
    return AddressRanges(entry for entry in entries if of_family([entry], cidr)).numbers


def _host_range(cidr: str) -> range:
    network = ip_network(cidr, strict=False)
    margin = 1 if network.num_addresses > 2 else 0
    return range(int(network[0]) + margin, int(network[-1]) + 1 - margin)


def chosen_address_note(owner: str, addresses: Sequence[str]) -> str:
    """Return the note that the cluster may choose other addresses than the prediction uses."""
    return tr(
        "The cluster chooses the address of {name}. This prediction uses {addresses}.",
        name=owner,
        addresses=addresses,
    )
