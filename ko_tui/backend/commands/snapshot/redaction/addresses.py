"""Replace IP and MAC addresses, given as integers, and keep the relations between them.

Whether a bit of an IP address is flipped depends only on the bits before it, so addresses that share a prefix still
share one (Xu, Fan, Ammar and Moon, "Prefix-Preserving IP Address Anonymization", 2002).
"""

from collections.abc import Container, Iterable
from ipaddress import ip_network
from random import Random

# 8.8.8.8 stands for any address outside, for people and for ko-tui.
_PUBLIC_IPV4 = ("0.0.0.0/8", "127.0.0.0/8", "169.254.0.0/16", "224.0.0.0/3", "8.8.8.0/24")
_PUBLIC_IPV6 = ("::/104", "fe80::/104", "ff00::/8")
_PREFIXES_OF_IPV4 = (0xFFFF, 0x0064_FF9B << 64)  # ::ffff:0:0/96 and 64:ff9b::/96
_GROUPS_WITH_PREFIX = (0xFF3, 0xFF7)  # multicast addresses that contain a unicast /64 (RFC 3306)
_SOLICITED_NODE = 0xFF02 << 88 | 0x1FF  # ff02::1:ff00:0/104
_SOLICITED_NODE_MAC = 0x3333FF
_PUBLIC_MAC_HEADS = (0x010000, 0x01005E, 0x0180C2, 0x333300, 0xFFFFFF)  # multicast groups and masks
_LOCAL_BIT = 0x020000  # in the head of a MAC address
_MAC_FLAGS = 0x030000  # local and multicast
_HALF = 0xFFFFFF  # of a MAC address


class PrefixMap:
    """A random permutation of one family's addresses. ``replaced`` are the bits that can change, from the left."""

    def __init__(self, random: Random, width: int, replaced: range, public: Iterable[str]) -> None:
        self.width = width
        self._random = random
        self._replaced = replaced
        self._public = [(int(network[0]), int(network[-1])) for network in map(ip_network, public)]
        self._pinned: set[tuple[int, int]] = set()  # the bits that are not flipped, each with its prefix
        self._flips: dict[tuple[int, int], bool] = {}
        for first, _ in self._public:
            self._pin(first, 0)

    def keep_range(self, first: int, last: int) -> None:
        """Make the addresses of a range or network map to exactly those between its new ends.

        Call it before any address is replaced.
        """
        common_bits = self.width - (first ^ last).bit_length()
        self._pin(first, common_bits)
        self._pin(last, common_bits)

    def replace(self, address: int) -> int:
        """Return the replacement of an address. The first bit that may be flipped always is, so that it differs."""
        if any(first <= address <= last for first, last in self._public):
            return address
        flipped = 0
        for bit in self._replaced:
            position = self._position(address, bit)
            if position not in self._pinned and (not flipped or self._is_flipped(position)):
                flipped |= 1 << (self.width - bit - 1)
        return address ^ flipped

    def _is_flipped(self, position: tuple[int, int]) -> bool:
        if position not in self._flips:
            self._flips[position] = bool(self._random.getrandbits(1))
        return self._flips[position]

    def _pin(self, address: int, first_bit: int) -> None:
        self._pinned.update(self._position(address, bit) for bit in range(first_bit, self._replaced.stop))

    def _position(self, address: int, bit: int) -> tuple[int, int]:
        return bit, address >> (self.width - bit)


class _MacHalves:
    """Gives each 24-bit value its own replacement, with the same ``kept`` bits and not among the ``reserved`` ones."""

    def __init__(self, random: Random, reserved: Container[int], kept: int = 0) -> None:
        self._reserved = reserved
        self._random = random
        self._kept = kept
        self._replacements: dict[int, int] = {}
        self._used: set[int] = set()

    def replace(self, half: int) -> int:
        while half not in self._replacements:
            candidate = self._random.getrandbits(24) & ~self._kept | half & self._kept
            if candidate not in self._used and candidate not in self._reserved:
                self._used.add(candidate)
                self._replacements[half] = candidate
        return self._replacements[half]


class AddressMap:
    """The replacements of all addresses of a cluster.

    The last octet of an IPv4 address stays. So do the last three of an IPv6 address, which its solicited-node address
    repeats. An address that is derived from a MAC address is derived from the replacement (RFC 4291).
    """

    def __init__(self, random: Random) -> None:
        self.ipv4 = PrefixMap(random, 32, range(24), _PUBLIC_IPV4)
        self.ipv6 = PrefixMap(random, 128, range(8, 104), _PUBLIC_IPV6)
        self._mac_tails: set[int] = set()
        self._ipv6_tails: set[int] = set()
        self._heads = _MacHalves(random, (0, _SOLICITED_NODE_MAC, *_PUBLIC_MAC_HEADS), _MAC_FLAGS)
        self._tails = _MacHalves(random, self._mac_tails)

    def add_mac(self, address: int) -> None:
        """Record that the cluster has a MAC address."""
        if address >> 24 != _SOLICITED_NODE_MAC:
            self._mac_tails.add(address & _HALF)

    def add_ipv6(self, address: int) -> None:
        """Record that the cluster has an IPv6 address."""
        if address >> 24 != _SOLICITED_NODE:
            tails = self._mac_tails if _is_eui64(address) else self._ipv6_tails
            tails.add(address & _HALF)

    def replace_mac(self, address: int) -> int:
        """Return the replacement of a MAC address."""
        head = address >> 24
        if not address or head in _PUBLIC_MAC_HEADS:
            return address
        if head == _SOLICITED_NODE_MAC:
            return self._replace_solicited_node(address)
        return self._heads.replace(head) << 24 | self._tails.replace(address & _HALF)

    def replace_ipv6(self, address: int) -> int:
        """Return the replacement of an IPv6 address."""
        if address >> 24 == _SOLICITED_NODE:
            return self._replace_solicited_node(address)
        if address >> 32 in _PREFIXES_OF_IPV4:
            return address >> 32 << 32 | self.ipv4.replace(address & 0xFFFF_FFFF)
        if address >> 116 in _GROUPS_WITH_PREFIX:
            prefix = address >> 32 & (1 << 64) - 1
            return address ^ (prefix ^ self._replace_prefix(prefix)) << 32
        if not _is_eui64(address):
            return self.ipv6.replace(address)
        network = self._replace_prefix(address >> 64)
        head = self._heads.replace(address >> 40 & _HALF ^ _LOCAL_BIT) ^ _LOCAL_BIT
        return network << 64 | head << 40 | 0xFFFE << 24 | self._tails.replace(address & _HALF)

    def _replace_prefix(self, first_half: int) -> int:
        return self.ipv6.replace(first_half << 64) >> 64

    def _replace_solicited_node(self, address: int) -> int:
        tail = address & _HALF
        if tail in self._mac_tails and tail not in self._ipv6_tails:
            return address - tail + self._tails.replace(tail)
        return address


def _is_eui64(address: int) -> bool:
    return address >> 24 & 0xFFFF == 0xFFFE
