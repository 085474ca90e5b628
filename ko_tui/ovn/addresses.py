"""Addresses, networks, ranges and lists of them. Rows and annotations can hold any text, so nothing raises."""

import socket
from collections.abc import Iterable, Sequence
from functools import lru_cache
from ipaddress import IPv4Address, IPv4Network, IPv6Address, IPv6Network, ip_address, ip_network

from ko_tui.util.regex import regex

EXAMPLE_ADDRESS = {4: "198.51.100.1", 6: "2001:db8::1"}  # RFC 5737, RFC 3849

# These two match the most common canonical forms, which saves parsing the addresses of each pod.
_GROUP = "[1-9a-f][0-9a-f]{0,3}+"
_SHORT_IPV6 = rf"(?:{_GROUP}:){{1,4}}:(?:{_GROUP}(?::{_GROUP})?)?(?![\w:.])"
_USUAL_PORT_ENTRY = regex(
    rf"(?:[0-9a-f]{{2}}:){{5}}[0-9a-f]{{2}}(?:[ .](?:0|[1-9][0-9]*+)){{0,4}}(?: {_SHORT_IPV6})?"
)
_TWO_COLONS = regex(":[0-9a-fA-F]*+:")
_IPV6_OR_MAC = regex(
    rf"(?<![\w:])(?!{_SHORT_IPV6})(?>(?:[0-9a-fA-F]*+:){{2,}})[0-9a-fA-F]*+(?:(?:\.[0-9]+){{3}})?(?!\w)"
)
_IPV4_ZEROS = regex(r"(?<=\.)0+(?=[0-9])|(?<= )0+(?=[0-9]+\.)")
_MAC = regex("(?:[0-9a-fA-F]{1,2}:){5}[0-9a-fA-F]{1,2}")
_NETWORK = regex(r"(?<![\w:.])[0-9a-f:.]++/[0-9.]++")


def parse_address(text: str) -> IPv4Address | IPv6Address | None:
    """Return an address from a row or an object; None if the text is not exactly one address."""
    try:
        return ip_address(text)
    except ValueError:
        return None


@lru_cache(4096)
def parse_network(text: str) -> IPv4Network | IPv6Network | None:
    """Return the network of a CIDR or an address, without host bits; None if the text is not exactly one."""
    try:
        return ip_network(text, strict=False)
    except ValueError:
        return None


def split_list(text: str) -> list[str]:
    """Return the entries of a comma-separated list without empty ones. Addresses are canonical."""
    return [entry for entry in canonical_text(text).split(",") if entry]


def merge_lists(*texts: str) -> list[str]:
    """Return the distinct entries of several comma-separated lists, in order."""
    return list(dict.fromkeys(split_list(",".join(texts))))


def split_addresses(text: str) -> tuple[str, ...]:
    """Return the canonical addresses of a list such as ``10.16.0.5/16,fd00::5``, without prefix lengths."""
    text = canonical_text(text)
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


def is_subnet(inner: str, outer: str) -> bool:
    """Return whether the network ``inner`` lies within ``outer``. False if either cannot be parsed."""
    small = parse_network(inner)
    large = parse_network(outer)
    if small is None or large is None:
        return False
    return small.prefixlen >= large.prefixlen and small.network_address in large


def networks_overlap(first: str, second: str) -> bool:
    """Return whether two lists of networks have an address in common."""
    return any(one.overlaps(other) for one in parse_networks(first) for other in parse_networks(second))


def parse_range(text: str) -> tuple[IPv4Address | IPv6Address, IPv4Address | IPv6Address] | None:
    """Return both ends of an address, a CIDR, ``FIRST..LAST`` or ``FIRST-LAST``; None for any other text."""
    start, _, end = text.strip().replace("-", "..").partition("..")
    first = parse_network(start)
    last = parse_network(end or start)
    if first is None or last is None or first.version != last.version:
        return None
    return first.network_address, last.broadcast_address


def in_ranges(address: str, entries: Iterable[str]) -> bool:
    """Return whether an address is in one of some ranges; see :func:`parse_range`."""
    return packed(address) in AddressRanges(entries)


def packed(address: str) -> bytes:
    """Return the bytes of an IP address; b"" if it is malformed."""
    try:
        return socket.inet_pton(socket.AF_INET6 if ":" in address else socket.AF_INET, address.strip())
    except OSError, ValueError:
        return b""


def is_plain_address(text: str) -> bool:
    """Return whether a text is one IP address, without brackets, spaces or a prefix length."""
    return text == text.strip() and bool(packed(text))


def canonical_address(text: str) -> str:
    """Return an IP address in its canonical form; "" for any other text."""
    return str(parse_address(text) or "")


def canonical_text(text: str) -> str:
    """Return any text with its IPv6 addresses in their canonical form (RFC 5952), and its MACs in lower case.

    The model's rows, endpoints and requests already have that form. Pass any other text through this to compare it.
    """
    if ":" not in text or not _TWO_COLONS.search(text):
        return text
    return _IPV6_OR_MAC.sub(lambda match: _canonical_word(match[0]), text)


def _canonical_word(word: str) -> str:
    if address := packed(word):
        return socket.inet_ntop(socket.AF_INET6, address)
    return word.lower() if _MAC.fullmatch(word) else word


def canonical_port_entry(entry: str) -> str:
    """Return ``MAC IP IP ...`` in its canonical form. Unlike in a match, OVN ignores all leading zeros here."""
    if _USUAL_PORT_ENTRY.fullmatch(entry):
        return entry
    mac, *others = canonical_text(_IPV4_ZEROS.sub("", entry)).split() or [""]
    if _MAC.fullmatch(mac):
        mac = ":".join(part.zfill(2) for part in mac.split(":"))
    return " ".join((mac, *others))


def canonical_networks(text: str) -> str:
    """Return :func:`canonical_text` with each network as a CIDR without host bits, or as its only address."""
    text = canonical_text(text)
    return _NETWORK.sub(lambda match: _shortest_network(match[0]), text) if "/" in text else text


def _shortest_network(word: str) -> str:
    network = parse_network(word)
    if network is None or word.endswith(f"/{network.hostmask}"):  # OVN has no inverted masks
        return word
    return str(network if network.num_addresses > 1 else network.network_address)


class AddressRanges:
    """Ranges of addresses, without malformed ones. They are bytes, since ``ipaddress`` is too slow for all pods."""

    def __init__(self, entries: Iterable[str]) -> None:
        self._ranges = [
            (first.packed, last.packed) for first, last in filter(None, map(parse_range, entries))
        ]

    @property
    def numbers(self) -> list[tuple[int, int]]:
        """The first and the last address of each range, in ascending order."""
        return sorted((int.from_bytes(first), int.from_bytes(last)) for first, last in self._ranges)

    @property
    def size(self) -> int:
        """The number of addresses."""
        return sum(last - first + 1 for first, last in self.numbers)

    def __bool__(self) -> bool:
        return bool(self._ranges)

    def __contains__(self, address: bytes) -> bool:
        for first, last in self._ranges:  # noqa: SIM110 (any() takes three times as long)
            if first <= address <= last and len(first) == len(address):
                return True
        return False


def in_family(addresses: Iterable[str], family: int) -> tuple[str, ...]:
    """Return the addresses or CIDRs of one IP family, 4 or 6."""
    return tuple(address for address in addresses if (":" in address) == (family == 6))


def ip_field(address: str) -> str:
    """Return the prefix of the match fields for an address or CIDR: "ip4" or "ip6"."""
    return "ip6" if ":" in address else "ip4"
