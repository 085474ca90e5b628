"""Find and replace addresses in the ways in which they are written: dotted, in host names, reversed, and as numbers."""

import re
from collections.abc import Sequence
from contextlib import suppress
from ipaddress import IPv4Address, IPv6Address, ip_address, ip_network
from random import Random

from ko_tui.backend.commands.snapshot.redaction.addresses import AddressMap
from ko_tui.util.regex import any_of, regex

_GROUP = r"[0-9a-fA-F]{1,4}"


def _ipv6_pattern(colon: str) -> str:
    groups = rf"{_GROUP}(?:{colon}{_GROUP}){{0,6}}"
    return any_of(rf"{_GROUP}(?:{colon}{_GROUP}){{7}}", rf"(?:{groups})?{colon}{colon}(?:{groups})?")


_PLAIN_IPV6 = _ipv6_pattern(":") + r"(?![0-9]*\.[0-9]+\.[0-9])"  # without an IPv4 address at its end
_IPV6_IN_NAME = r"(?=[2f][0-9a-f]{3}[-._][0-9a-f])" + any_of(*map(_ipv6_pattern, ("-", r"\.", "_")))
IPV6 = any_of(_PLAIN_IPV6, _IPV6_IN_NAME)
MAC = any_of(r"[0-9a-fA-F]{1,2}(?::[0-9a-fA-F]{1,2}){5}", r"[0-9a-fA-F]{2}(?:-[0-9a-fA-F]{2}){5}")
IP = any_of(r"[0-9]{1,3}(?:\.[0-9]{1,3}){3}", _PLAIN_IPV6)
_NETWORK = regex(rf"(?<![0-9A-Za-z])({IP})/({IP}|[0-9]+)")
_RANGE = regex(rf"(?<![0-9A-Za-z])({IP})(?:\.\.|-)({IP})")
_NUMBERS = regex(r"(?<![0-9])[0-9]{1,3}(?:[-._][0-9]{1,3}){2,}(?![0-9])")
_EVENLY_SEPARATED = [regex(rf"[0-9]+(?:[{separator}][0-9]+){{3,}}") for separator in ".-_"]
_SEPARATOR = regex(r"([-._:])")
_REVERSE_ZONES = (".in-addr", ".bc.googleusercontent")
_SMALLEST_IPV4 = 1 << 24


class AddressNotations:
    """Replaces written addresses. All ``add`` methods must have seen the whole snapshot first.

    ``replaced`` collects the addresses that were changed, in their usual notation.
    """

    def __init__(self, random: Random) -> None:
        self.replaced: dict[str, str] = {}
        self.map = AddressMap(random)
        self._macs: set[int] = set()
        self._ipv6: set[int] = set()
        self._ipv4_blocks: set[int] = set()  # the first three octets of each address

    def add_mac(self, text: str) -> None:
        """Record an address that matches MAC."""
        self._macs.add(_parse_mac(text))
        self.map.add_mac(_parse_mac(text))

    def add_ipv6(self, text: str) -> None:
        """Record an address that matches IPV6."""
        if (address := _parse_ipv6(text)) is not None:
            self._ipv6.add(int(address))
            self.map.add_ipv6(int(address))

    def add_ipv4(self, text: str) -> None:
        """Record the IPv4 addresses in a text whose start and end are certain."""
        for numbers in _NUMBERS.finditer(text):
            for _, octets in _evenly_separated(_forwards(numbers, numbers[0])):
                if len(octets) == 4 and (block := _block(octets)) is not None:
                    self._ipv4_blocks.add(block)

    def add_ranges(self, text: str) -> None:
        """Record the networks and ranges in a text."""
        for address, mask in _NETWORK.findall(text):
            with suppress(ValueError):
                network = ip_network(f"{address}/{mask}", strict=False)
                self._keep_range(network[0], network[-1])
        for first, last in _RANGE.findall(text):
            with suppress(ValueError):
                self._keep_range(ip_address(first), ip_address(last))

    def _keep_range(self, first: IPv4Address | IPv6Address, last: IPv4Address | IPv6Address) -> None:
        if first.version == last.version:
            family = self.map.ipv4 if first.version == 4 else self.map.ipv6
            family.keep_range(int(first), int(last))

    def mac(self, text: str) -> str:
        """Return the replacement of an address that matches MAC."""
        return self._written_like(text, self.map.replace_mac(_parse_mac(text)).to_bytes(6).hex(":"))

    def ipv6(self, text: str) -> str | None:
        """Return the replacement of a text that matches IPV6; None if it is not an address."""
        address = _parse_ipv6(text)
        if address is None:
            return None
        replacement = IPv6Address(self.map.replace_ipv6(int(address)))
        if replacement == address:
            return text
        is_canonical = len(text) == len(address.compressed)
        return self._written_like(text, replacement.compressed if is_canonical else replacement.exploded)

    def _written_like(self, original: str, replacement: str) -> str:
        replacement = replacement.replace(":", _SEPARATOR.findall(original)[0])
        if original != original.lower():
            replacement = replacement.upper()
        if replacement != original:
            self.replaced[original] = replacement
        return replacement

    def number(self, value: int) -> int | None:
        """Return the replacement of a number that is one of the cluster's addresses, and None for any other."""
        if value > 0xFFFF and value in self._macs:
            return self.map.replace_mac(value)
        if value >= _SMALLEST_IPV4 and value >> 8 in self._ipv4_blocks:
            return self.map.ipv4.replace(value)
        return self.map.replace_ipv6(value) if value in self._ipv6 else None

    def with_ipv4_replaced(self, text: str) -> str:
        """Return a text with its IPv4 addresses replaced, also those within names such as ``ip-10-0-1-5``."""
        return _NUMBERS.sub(self._replace_numbers, text)

    def _replace_numbers(self, match: re.Match[str]) -> str:
        text = _forwards(match, match[0])
        parts = _SEPARATOR.split(text)
        numbers = parts[::2]
        is_reverse_zone = text != match[0]
        starts = [0] if is_reverse_zone else self._address_starts(text, numbers)
        for start in starts:
            numbers[start : start + 4] = self._replace_octets(numbers[start : start + 4])
        parts[::2] = numbers
        return _forwards(match, "".join(parts))

    def _address_starts(self, text: str, numbers: Sequence[str]) -> list[int]:
        """Return the index of the first octet of each address. A port group can have other numbers next to one."""
        starts: list[int] = []
        for index in range(len(numbers)):
            is_free = not starts or index >= starts[-1] + 4
            if is_free and _block(numbers[index : index + 3]) in self._ipv4_blocks:
                starts.append(index)
        return starts or [start for start, _ in _evenly_separated(text)]

    def _replace_octets(self, octets: Sequence[str]) -> Sequence[str]:
        block = _block(octets)
        if block is None:
            return octets
        new_block = self.map.ipv4.replace(block << 8) >> 8
        if new_block == block:
            return octets
        replacement = [*map(str, new_block.to_bytes(3)), *octets[3:]]
        self.replaced[".".join(octets)] = ".".join(replacement)
        return replacement


def _forwards(match: re.Match[str], numbers: str) -> str:
    """Return numbers in reverse order if ``match`` is in a name of reverse DNS."""
    is_reversed = match.string.startswith(_REVERSE_ZONES, match.end())
    return "".join(reversed(_SEPARATOR.split(numbers))) if is_reversed else numbers


def _evenly_separated(numbers: str) -> list[tuple[int, list[str]]]:
    """Return each run of four or more numbers with one kind of separator, after the index of its first number."""
    runs = [run for pattern in _EVENLY_SEPARATED for run in pattern.finditer(numbers)]
    return [(len(_SEPARATOR.findall(numbers, 0, run.start())), _SEPARATOR.split(run[0])[::2]) for run in runs]


def _block(octets: Sequence[str]) -> int | None:
    """Return the first three octets as one number; None if they cannot start an address."""
    values = [int(octet) for octet in octets[:3]]
    return int.from_bytes(values) if len(values) == 3 and max(values) <= 0xFF else None


def _parse_mac(text: str) -> int:
    return int.from_bytes(int(octet, 16) for octet in _SEPARATOR.split(text)[::2])


def _parse_ipv6(text: str) -> IPv6Address | None:
    try:
        return IPv6Address(_SEPARATOR.sub(":", text))
    except ValueError:
        return None
