"""Collect the address prefixes that flows compare with, to find which of them separate two addresses."""

from __future__ import annotations

from collections.abc import Hashable

from ko_tui.ovn.simulate.southbound import parse_address, parse_mac
from ko_tui.util.regex import regex

_PREFIX = regex(r"([0-9a-fA-F]*[.:][0-9a-fA-F.:]+)/([0-9a-fA-F.:]+)")


class PrefixSet:
    """IP and MAC prefixes, each with a length or any mask."""

    def __init__(self) -> None:
        self._networks: dict[int, set[int]] = {}  # by mask
        self._macs: set[tuple[int, int]] = set()  # value and mask

    def add_from(self, text: str) -> None:
        """Add all prefixes in a text."""
        if "/" in text:
            for network, length in _PREFIX.findall(text):
                self._add(network, length)

    def containing_ip(self, text: str) -> Hashable:
        """Return a value that is equal for IP addresses in the same prefixes."""
        address = parse_address(text)
        if address is None:
            return None
        masks = (mask for mask, networks in self._networks.items() if address & mask in networks)
        return tuple((mask, address & mask) for mask in masks)

    def containing_mac(self, text: str) -> Hashable:
        """Return a value that is equal for MAC addresses in the same prefixes."""
        mac = parse_mac(text) if self._macs else None
        return None if mac is None else tuple(mac & mask == value for value, mask in self._macs)

    def _add(self, network: str, length: str) -> None:
        value = parse_address(network)
        if value is None:
            if (mac := parse_mac(network)) is not None and (bits := parse_mac(length)) is not None:
                self._macs.add((mac & bits, bits))
            return
        if length.isdecimal():
            host_bits = max(0, (128 if ":" in network else 32) - int(length))
            mask = (1 << 128) - (1 << host_bits)
        elif (number := parse_address(length)) is not None:
            mask = number if ":" in network else number | (1 << 128) - (1 << 32)
        else:
            return
        self._networks.setdefault(mask, set()).add(value & mask)
