"""Addresses, networks and their comma-separated lists. Rows and annotations can hold any text, so nothing raises."""

from __future__ import annotations

from collections.abc import Sequence
from functools import lru_cache
from ipaddress import IPv4Address, IPv4Network, IPv6Address, IPv6Network, ip_address, ip_network


def parse_address(text: str) -> IPv4Address | IPv6Address | None:
    """Return an address from a row or an object; None if the text is not exactly one address."""
    try:
        return ip_address(text)
    except ValueError:
        return None


@lru_cache(1000)
def parse_network(text: str) -> IPv4Network | IPv6Network | None:
    """Return the network of a CIDR or an address, without host bits; None if the text is not exactly one."""
    try:
        return ip_network(text, strict=False)
    except ValueError:
        return None


def split_addresses(text: str) -> tuple[str, ...]:
    """Return the addresses of a list such as ``10.16.0.5/16,fd00::5``, without prefix lengths."""
    if "," not in text:  # several times for each pod
        return (text.partition("/")[0],) if (text := text.strip()) else ()
    return tuple(part.strip().split("/")[0] for part in text.split(",") if part.strip())


@lru_cache(1000)
def parse_networks(cidrs: str) -> Sequence[IPv4Network | IPv6Network]:
    """Return the networks of a list. Malformed ones are skipped."""
    return [network for cidr in cidrs.split(",") if (network := parse_network(cidr.strip())) is not None]


def in_networks(address: str, cidrs: str) -> bool:
    """Return whether an address is in one of the networks of a list. A malformed address is in none."""
    networks = parse_networks(cidrs)
    parsed = parse_address(address) if networks else None
    return parsed is not None and any(parsed in network for network in networks)


def ip_field(address: str) -> str:
    """Return the prefix of the match fields for an address or CIDR: "ip4" or "ip6"."""
    return "ip6" if ":" in address else "ip4"


def host_cidr(address: str) -> str:
    """Return the CIDR that contains only this address."""
    return f"{address}/{128 if ':' in address else 32}"
