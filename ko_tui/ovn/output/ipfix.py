"""IPFIX messages (RFC 7011) of Open vSwitch, as far as its samples of packets need: templates and data records."""

from __future__ import annotations

import struct
from collections.abc import Callable, Iterator
from ipaddress import IPv4Address, IPv6Address
from typing import Any

from msgspec import Struct, field

VERSION = 10
TEMPLATES = 2
OPTIONS = 3
FIRST_DATA = 256
VARIABLE = 0xFFFF
ENTERPRISE = 0x8000  # the bit of a field that no standard defines; the number of its enterprise follows
# Version, length, export time in seconds, sequence number, observation domain.
_HEADER = struct.Struct("!HHIII")
_PAIR = struct.Struct("!HH")
_READ: dict[int, tuple[str, Callable[[bytes], Any]]] = {  # elements of the IANA registry
    4: ("proto", int.from_bytes),
    7: ("src_port", int.from_bytes),
    8: ("src_addr", lambda raw: str(IPv4Address(raw))),
    11: ("dst_port", int.from_bytes),
    12: ("dst_addr", lambda raw: str(IPv4Address(raw))),
    27: ("src_addr", lambda raw: str(IPv6Address(raw))),
    28: ("dst_addr", lambda raw: str(IPv6Address(raw))),
    56: ("src_mac", lambda raw: raw.hex(":")),
    80: ("dst_mac", lambda raw: raw.hex(":")),
    138: ("observation_point_id", int.from_bytes),
    158: ("started_ago", int.from_bytes),  # flowStartDeltaMicroseconds
    256: ("ethertype", int.from_bytes),
}


class IpfixMessage(Struct, frozen=True):
    """``exported`` is in seconds since the epoch. ``sequence`` counts the messages with data, also those about the
    exporter itself, whose records are left out."""

    exported: int
    sequence: int
    domain: int
    has_data: bool = False
    records: tuple[dict[str, Any], ...] = ()


class IpfixReader(Struct):
    """Reads the messages of one exporter, whose templates come before the records."""

    # ID -> (element, length), ...
    templates: dict[int, tuple[tuple[int, int], ...]] = field(default_factory=dict)

    def read(self, message: bytes) -> IpfixMessage:
        """Return the records of a message. Raises ValueError if it is invalid or a template is missing."""
        try:
            version, length, exported, sequence, domain = _HEADER.unpack_from(message)
            if version != VERSION or length != len(message):
                raise ValueError("no IPFIX message")
            records: list[dict[str, Any]] = []
            has_data = False
            for kind, content in _sets(message):
                if kind in (TEMPLATES, OPTIONS):
                    self.templates |= _templates(content, kind)
                elif kind >= FIRST_DATA:
                    has_data = True
                    records += _records(content, self.templates[kind])
        except (struct.error, LookupError) as error:
            raise ValueError("malformed IPFIX message") from error
        return IpfixMessage(exported, sequence, domain, has_data, tuple(records))


def _sets(message: bytes) -> Iterator[tuple[int, bytes]]:
    offset = _HEADER.size
    while offset < len(message):
        kind, length = _PAIR.unpack_from(message, offset)
        if length < _PAIR.size or offset + length > len(message):
            raise ValueError("malformed set")
        yield kind, message[offset + _PAIR.size : offset + length]
        offset += length


def _templates(content: bytes, kind: int) -> dict[int, tuple[tuple[int, int], ...]]:
    """Return the fields of each template by its number; none for records about the exporter itself."""
    templates = {}
    offset = 0
    while offset + _PAIR.size <= len(content):
        number, count = _PAIR.unpack_from(content, offset)
        offset += _PAIR.size + (2 if kind == OPTIONS else 0)  # the number of fields that are its scope
        fields = []
        for _ in range(count):
            element, length = _PAIR.unpack_from(content, offset)
            offset += 2 * _PAIR.size if element & ENTERPRISE else _PAIR.size
            fields.append((element, length))
        if number < FIRST_DATA or not sum(length for _, length in fields):
            raise ValueError("malformed template")  # its records would have no end
        templates[number] = () if kind == OPTIONS else tuple(fields)
    return templates


def _records(content: bytes, template: tuple[tuple[int, int], ...]) -> Iterator[dict[str, Any]]:
    min_length = sum(1 if length == VARIABLE else length for _, length in template)
    offset = 0
    while template and offset + min_length <= len(content):  # A shorter rest is padding.
        record: dict[str, Any] = {}
        for element, length in template:
            if length == VARIABLE:
                length = content[offset]
                offset += 1
                if length == 255:
                    length = int.from_bytes(content[offset : offset + 2])
                    offset += 2
            if offset + length > len(content):
                raise ValueError("malformed record")
            if element in _READ:
                name, read = _READ[element]
                record[name] = read(content[offset : offset + length])
            offset += length
        yield record
