"""Parse what the kernel reports about the tables of nftables. Source: linux/netfilter/nf_tables.h.

iptables-nft-save leaves out or misprints conditions that only nft writes, without a warning. So its text counts
only if each field that the rules of a table load and compare is one that iptables itself uses.
"""

import struct
from collections.abc import Callable, Iterable, Iterator
from typing import NamedTuple

_FAMILIES = {1: "inet", 2: "ip", 3: "arp", 5: "netdev", 7: "bridge", 10: "ip6"}  # NFPROTO_*
_FAMILY_NUMBERS = {name: number for number, name in _FAMILIES.items()}
_MAX_NAME_BYTES = 255
_NEW_TABLE = 0x0A00
_ERROR = 2
_HEADER = struct.Struct("<IH10xB3x")  # nlmsghdr (length, type) and nfgenmsg (family)
_DORMANT = struct.pack("<HH", 8, 2) + (1).to_bytes(4)  # NFTA_TABLE_FLAGS
_META_KEYS = {3, 6, 7, 16, 19}  # mark, iifname, oifname, l4proto, pkttype
_NETWORK_OFFSETS = {"ip": {6, 8, 9, 12, 16}, "ip6": {6, 7, 8, 24}}  # fragment, TTL, protocol, addresses
_TRANSPORT_FIELDS = {(0, 2), (0, 4), (2, 2), (13, 1)}  # the offset and length of ports and TCP flags


class ListedTable(NamedTuple):
    """A table. It ``needs_nft`` if it has a rule that iptables has not written."""

    family: str
    name: str
    needs_nft: bool = False


def parse_nft_tables(text: str) -> list[ListedTable]:
    """Return the active tables in the output of the script LIST_NFT_TABLES. Raises ValueError."""
    reply, _, rest = text.partition("\n")
    foreign = set()
    for number, name, *loads in map(str.split, rest.splitlines()):
        family = _FAMILIES.get(int(number), "ip")
        if not are_of_iptables(family, loads):
            foreign.add((family, name))
    return [ListedTable(*table, table in foreign) for table in _tables(bytes.fromhex(reply))]


def parse_dormant_tables(text: str) -> list[tuple[str, str]]:
    """Return the family and name of the other tables, which see no packets. Raises ValueError."""
    return list(_tables(bytes.fromhex(text.partition("\n")[0]), is_dormant=True))


def with_only_names(line: str, rename: Callable[[str], str]) -> str:
    """Return a line of that output with its tables renamed, and without any other data. Raises ValueError."""
    if " " not in line:
        return b"".join(
            _table_message(family, rename(name), is_dormant=is_dormant)
            for is_dormant in (False, True)
            for family, name in _tables(bytes.fromhex(line), is_dormant=is_dormant)
        ).hex()
    number, name, *loads = line.split()
    family = _FAMILIES.get(int(number), "ip")
    return f"{_FAMILY_NUMBERS[family]} {rename(name)}" + ("" if are_of_iptables(family, loads) else " 00")


def are_of_iptables(family: str, loads: Iterable[str]) -> bool:
    """Return whether iptables itself writes all these expressions, which are in hex. Raises ValueError."""
    return all(_is_of_iptables(family, bytes.fromhex(load)) for load in loads)


def _table_message(family: str, name: str, *, is_dormant: bool) -> bytes:
    value = name.encode()[:_MAX_NAME_BYTES]
    attribute = (_DORMANT if is_dormant else b"") + struct.pack("<HH", 4 + len(value), 1) + value
    number = _FAMILY_NUMBERS.get(family) or int(family)
    return _HEADER.pack(_HEADER.size + len(attribute), _NEW_TABLE, number) + attribute


def _tables(reply: bytes, *, is_dormant: bool = False) -> Iterator[tuple[str, str]]:
    while len(reply) >= _HEADER.size:
        length, kind, family = _HEADER.unpack_from(reply)
        if kind == _ERROR or not _HEADER.size <= length <= len(reply):
            raise ValueError("NFT_MSG_GETTABLE")
        attributes = _attributes(reply[_HEADER.size : length])
        if kind == _NEW_TABLE and bool(int.from_bytes(attributes.get(2, b"")) & 1) is is_dormant:
            if 1 not in attributes:
                raise ValueError("NFTA_TABLE_NAME")
            yield _FAMILIES.get(family, str(family)), attributes[1].rstrip(b"\0").decode(errors="replace")
        reply = reply[length:]
    if reply:
        raise ValueError("NFT_MSG_GETTABLE")


def _attributes(data: bytes) -> dict[int, bytes]:
    attributes = {}
    while len(data) >= 4:
        length, kind = struct.unpack_from("<HH", data)
        attributes[kind] = data[4:length]
        data = data[max(length + 3 & ~3, 4) :]
    return attributes


def _is_of_iptables(family: str, load: bytes) -> bool:
    """``load`` is an expression from its name on, and the first 32 bytes of the next one."""
    values = {kind: int.from_bytes(value) for kind, value in _attributes(load[12:-32]).items()}
    following = load[-24:]
    is_equality = following.startswith(b"bitwise") or (following.startswith(b"cmp") and following[-1] <= 1)
    if load.startswith(b"meta"):
        return values.get(2) == 12 or (
            1 in values and values.get(2) in _META_KEYS and is_equality
        )  # 12: TRACE
    if 1 not in values:  # it has no destination register
        return False
    if values.get(2) == 2:
        return (values.get(3), values.get(4)) in _TRANSPORT_FIELDS
    return values.get(2) == 1 and values.get(3) in _NETWORK_OFFSETS[family] and is_equality
