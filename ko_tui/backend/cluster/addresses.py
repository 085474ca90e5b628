"""Comma-separated lists of addresses and networks, as Kube-OVN writes them for dual-stack."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from functools import lru_cache
from ipaddress import IPv4Network, IPv6Network, ip_address, ip_network


def split_addresses(text: str) -> tuple[str, ...]:
    """Return the addresses of a list such as ``10.16.0.5/16,fd00::5``, without prefix lengths."""
    if "," not in text:  # several times for each pod
        return (text.partition("/")[0],) if (text := text.strip()) else ()
    return tuple(part.strip().split("/")[0] for part in text.split(",") if part.strip())


@lru_cache(1000)
def parse_networks(cidrs: str) -> Sequence[IPv4Network | IPv6Network]:
    """Return the networks of a list. Malformed ones are skipped."""
    networks = []
    for cidr in cidrs.split(","):
        with suppress(ValueError):
            networks.append(ip_network(cidr.strip(), strict=False))
    return networks


def in_networks(address: str, cidrs: str) -> bool:
    """Return whether an address is in one of the networks of a list."""
    networks = parse_networks(cidrs)
    if not networks:
        return False
    parsed = ip_address(address)
    return any(parsed in network for network in networks)
