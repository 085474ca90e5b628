"""Choose addresses that stand for the networks outside the cluster."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from ipaddress import IPv4Address, IPv4Network, IPv6Address, IPv6Network, ip_address, ip_network

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.ovn.addresses import parse_address, parse_networks

_Network = IPv4Network | IPv6Network
_Address = IPv4Address | IPv6Address

_ANY_CIDR = {4: "0.0.0.0/0", 6: "::/0"}
_EXAMPLE_ADDRESS = {4: ip_address("198.51.100.1"), 6: ip_address("2001:db8::1")}  # RFC 5737, RFC 3849
_SHORTEST_SERVICE_PREFIX = 12  # Kubernetes allows no larger network for Services


def outside_client(family: int) -> Endpoint:
    """Return an endpoint that stands for any client outside the cluster."""
    return Endpoint("address", _ANY_CIDR[family], ips=(str(_EXAMPLE_ADDRESS[family]),))


def outside_destinations(prefixes: Iterable[str], endpoints: Sequence[Endpoint]) -> Iterator[Endpoint]:
    """Yield an endpoint for each prefix outside the cluster, and one for all other addresses of each family.

    Its address is in no longer prefix and in no subnet of the ``endpoints``. The network of Services is not outside.
    """
    subnets = {network for endpoint in endpoints for network in parse_networks(endpoint.cidr)}
    service_ips = [
        ip
        for endpoint in endpoints
        if endpoint.kind == "service"
        for ip in map(parse_address, endpoint.ips)
        if ip
    ]
    networks = {ip_network(prefix, strict=False) for prefix in (*prefixes, *_ANY_CIDR.values())}
    for network in sorted(networks - subnets, key=str):
        if _is_service_network(network, service_ips):
            continue
        if address := _free_address(network, subnets | _longer_prefixes(network, networks)):
            yield Endpoint("address", str(network), ips=(str(address),))


def _is_service_network(network: _Network, service_ips: Iterable[_Address]) -> bool:
    return network.prefixlen >= _SHORTEST_SERVICE_PREFIX and any(ip in network for ip in service_ips)


def _longer_prefixes(network: _Network, candidates: Iterable[_Network]) -> set[_Network]:
    return {
        other
        for other in candidates
        if other.prefixlen > network.prefixlen and other.network_address in network
    }


def _free_address(network: _Network, taken: Collection[_Network]) -> _Address | None:
    """Return an address of a network that is in none of the ``taken`` ones, or None if there is none."""
    address = _EXAMPLE_ADDRESS[network.version]
    if address not in network:
        address = network[min(1, network.num_addresses - 1)]
    while address in network:
        holder = next((other for other in taken if address in other), None)
        if holder is None:
            return address
        address = holder[-1] + 1
    return None
