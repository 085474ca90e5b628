"""Addresses."""

from __future__ import annotations

import ipaddress
from collections.abc import Sequence
from contextlib import suppress
from functools import lru_cache
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    pass


def split_addresses(text: str) -> tuple[str, ...]:
    """``10.16.0.5,fd00::5`` -> both, without prefix lengths."""
    return tuple(part.strip().split("/")[0] for part in text.split(",") if part.strip())


@lru_cache(1000)
def parse_networks(cidrs: str) -> Sequence[ipaddress.IPv4Network | ipaddress.IPv6Network]:
    """Return the networks of a comma-separated list, without those that are malformed."""
    parsed = []
    for cidr in filter(None, cidrs.split(",")):
        with suppress(ValueError):
            parsed.append(ipaddress.ip_network(cidr.strip(), strict=False))
    return parsed


def in_networks(address: str, cidrs: str) -> bool:
    """Return whether an address is in one of the networks of a comma-separated list."""
    return any(ipaddress.ip_address(address) in network for network in parse_networks(cidrs))
