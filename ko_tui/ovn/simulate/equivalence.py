"""Group ports that the flows without port groups and address sets treat alike.

Two ports are equivalent if these flows name them in the same way once names and addresses are replaced by
placeholders, and if the same prefixes contain their addresses. Whether a set, or a flow that names a port only in its
actions, separates two ports depends on the packet's path: see ``footprint``.
"""

from __future__ import annotations

import re
import socket
import sys
from collections.abc import Callable, Container, Hashable, Iterable, Iterator, Mapping
from typing import Any

import msgspec
from msgspec import Struct, field

from ko_tui.ovn.simulate.flow_index import FlowIndex, is_arp_or_nd
from ko_tui.ovn.simulate.prefixes import PrefixSet
from ko_tui.ovn.simulate.set_flows import names_set
from ko_tui.util.regex import regex

_TOKEN = regex(
    r'("(?:[^"\\]|\\.)*"|(?:[0-9a-fA-F]{2}:){5}[0-9a-fA-F]{2}|\d+(?:\.\d+){3}|[0-9a-fA-F]*[.:][0-9a-fA-F.:]+)'
)
_SET = regex(r"\{[^{}]*\}")
BACKENDS = regex(r"\bbackends=[^;)]+")
# Compares an address other than by equality, a prefix or a set, or with a plain number.
_UNSUPPORTED_COMPARISON = regex(
    r"\b(?:ip[46]|arp|nd|eth)\.(?:\w+(?:\[(?!40\])| *[<>])|(?:src|dst) *[!=]= *\{? *(?:0x|[1-9]\d*\b(?![.:])))"
)
_PORT_COLUMNS = ("tag", "parent_port", "chassis", "options", "port_security", "mac")
_IGNORED_OPTIONS = frozenset({"iface-id-ver", "requested-chassis", "vif-plug-type"})


class FlowRow(msgspec.Struct, frozen=True, gc=False):
    """A Logical_Flow in OVSDB's JSON notation."""

    match: str = ""
    actions: str = ""
    pipeline: str = ""
    table_id: int = 0
    priority: int = 0
    logical_datapath: Any = None
    logical_dp_group: Any = None

    @property
    def place(self) -> tuple[str, int, int, str]:
        """The pipeline, the table, the priority and the datapaths."""
        return (
            self.pipeline,
            self.table_id,
            self.priority,
            repr((self.logical_datapath, self.logical_dp_group)),
        )


class _PortProfile(Struct, eq=False):
    """Everything that refers to one port, with its name and addresses replaced by placeholders.

    ``references`` has the numbers of the flows and rows that name the port; equivalent ports have the same numbers.
    """

    name: str
    placeholders: dict[str, str]  # a name or address -> its placeholder
    references: list[int] = field(default_factory=list)


class EquivalenceClasses:
    """Compares ports, for IP packets only.

    ``ports`` has the IP and MAC addresses of each port, by name. ``flows`` are the flows to consider, by default all.
    ``on_flow`` is called for each of them, and may raise to stop.
    """

    def __init__(
        self,
        index: FlowIndex,
        ports: Mapping[str, Iterable[str]],
        flows: Iterable[tuple[str, FlowRow]] | None = None,
        on_flow: Callable[[], None] = lambda: None,
    ) -> None:
        southbound = index.southbound
        self._southbound = southbound
        self._profiles: dict[str, _PortProfile] = {}
        self._owners: dict[str, list[_PortProfile]] = {}
        self._prefixes = PrefixSet()
        self.comparable = True
        for name, addresses in ports.items():
            self._add(name, addresses)
        self._class_numbers: dict[str, int | None] = {}  # port -> the number of its class
        self._numbers: dict[Hashable, int] = {}
        self._reference_numbers: dict[Hashable, int] = {}
        self._by_node = bool(southbound.variables())  # templates may differ between nodes
        gateways = (
            port for port in southbound.ports.values() if port.type in ("chassisredirect", "l3gateway")
        )
        self._gateways = frozenset(southbound.chassis_of(port.name) for port in gateways)
        if flows is None:
            flows = index.rows.structs(FlowRow)
        for uuid, row in flows:
            on_flow()
            if not is_arp_or_nd(row.match):
                self._read_flow(uuid, row)
        self._read_multicast_groups()
        self._read_learned_addresses()

    def class_of(self, port: str) -> int | None:
        """Return a number that equivalent ports share; None if the port is unknown or ports cannot be compared."""
        if port not in self._class_numbers:
            self._class_numbers[port] = self._class_number(port)
        return self._class_numbers[port]

    def signature(self, port: str, nodes: Container[int] = ()) -> Hashable | None:
        """Return the class of a port with its node, if that is a gateway or among ``nodes``."""
        number = self.class_of(port)
        if number is None:
            return None
        node = self._southbound.chassis_of(port)
        return number, node if node in nodes or node in self._gateways else None

    def _class_number(self, port: str) -> int | None:
        profile = self._profiles.get(port)
        if profile is None or not self.comparable:
            return None
        node = self._southbound.chassis_of(port) if self._by_node else None
        shared = node, *sorted(profile.references), *self._binding_traits(port, profile)
        return self._numbers.setdefault(shared, len(self._numbers))

    def _add(self, name: str, addresses: Iterable[str]) -> None:
        placeholders = {f'"{name}"': "<port>"}
        for position, address in enumerate(addresses):
            placeholders[canonical(address)] = sys.intern(f"<{_kind_of(address)} {position}>")
        profile = self._profiles[name] = _PortProfile(name, placeholders)
        for token in placeholders:
            self._owners.setdefault(token, []).append(profile)

    def _ports_named_in(self, placeholders: Iterable[str]) -> set[_PortProfile]:
        return {profile for token in placeholders for profile in self._owners.get(token, ())}

    def _read_flow(self, uuid: str, row: FlowRow) -> None:
        if not is_comparable(row.match):
            self.comparable = False
        if names_set(row.match):
            return
        self._prefixes.add_from(row.match)
        named = {token for token in tokens(row.match) if token in self._owners}
        if not named:
            return
        for profile in self._ports_named_in(named):
            match = _keep_port_members(row.match, profile.placeholders)
            texts = (with_placeholders(text, profile.placeholders) for text in (match, row.actions))
            # A flow for several ports relates them to each other, so no other flow is like it.
            self._add_reference(profile, *row.place, *texts, named <= profile.placeholders.keys() or uuid)

    def _add_reference(self, profile: _PortProfile, *reference: Hashable) -> None:
        """Record a flow or row that names a port. Equal references get the same number."""
        profile.references.append(self._reference_numbers.setdefault(reference, len(self._reference_numbers)))

    def _read_multicast_groups(self) -> None:
        for datapath in self._southbound.datapaths.values():
            for group in datapath.groups:
                for port in group.ports:
                    if port.name in self._profiles:
                        self._add_reference(self._profiles[port.name], "multicast", datapath.uuid, group.name)

    def _read_learned_addresses(self) -> None:
        for table in ("MAC_Binding", "Static_MAC_Binding", "FDB"):
            for row in self._southbound.database.table(table).rows():
                text = repr(
                    [value for name, value in sorted(row.items()) if name not in ("_uuid", "timestamp")]
                )
                for profile in self._ports_named_in(tokens(text)):
                    self._add_reference(profile, table, with_placeholders(text, profile.placeholders))
        for datapath in self._southbound.datapaths.values():
            for mac, key in datapath.fdb.items():
                if (port := datapath.ports.get(key)) and port.name in self._profiles:
                    self._add_reference(self._profiles[port.name], "FDB", mac)

    def _binding_traits(self, name: str, profile: _PortProfile) -> Iterator[Hashable]:
        """Yield the relevant columns of the port's Port_Binding, and the prefixes that contain its addresses."""
        port = self._southbound.ports.get(name)
        table = self._southbound.database.table("Port_Binding")
        columns = [column for column in _PORT_COLUMNS if column in table.columns]
        row = table.get(port.uuid, columns) if port is not None else None
        if port is None or row is None:
            yield None
            return
        ignored = _IGNORED_OPTIONS if row["chassis"] else _IGNORED_OPTIONS - {"requested-chassis"}
        options = sorted((key, value) for key, value in row["options"].items() if key not in ignored)
        yield port.datapath.uuid, port.type, row.get("tag"), row.get("parent_port"), bool(row["chassis"])
        addresses = repr((options, sorted(row["port_security"]), sorted(row["mac"])))
        yield with_placeholders(addresses, profile.placeholders)
        yield from self._containing_prefixes(profile)

    def _containing_prefixes(self, profile: _PortProfile) -> Iterator[Hashable]:
        """Yield the kind of each address of a port, with the prefixes that contain it."""
        for token, placeholder in profile.placeholders.items():
            if placeholder.startswith("<ip"):
                yield placeholder, self._prefixes.containing_ip(token)
            elif placeholder.startswith("<mac"):
                yield self._prefixes.containing_mac(token)


def is_comparable(match: str) -> bool:
    """Return whether the addresses that a match treats alike follow from its text and its sets."""
    return not (_UNSUPPORTED_COMPARISON.search(match) or (names_set(match) and "^" in match))


def _kind_of(address: str) -> str:
    if _is_mac(address):
        return "mac"
    return "ip6" if ":" in address else "ip4"


def _is_mac(token: str) -> bool:
    return token.count(":") == 5 and "::" not in token


def canonical(token: str) -> str:
    """Return an address in its usual spelling, and a quoted name unchanged."""
    if ":" not in token or token[0] == '"':
        return token
    if _is_mac(token):
        return token.lower()
    try:
        return socket.inet_ntop(socket.AF_INET6, socket.inet_pton(socket.AF_INET6, token))
    except OSError:
        return token


def tokens(text: str) -> list[str]:
    """Return the names, in their quotes, and the addresses in a text."""
    return [canonical(token) for token in _TOKEN.findall(text)]


def _keep_port_members(text: str, placeholders: Mapping[str, str]) -> str:
    """Return a text in which each list that names the port keeps only the port's own entries."""

    def shorten(listing: re.Match[str]) -> str:
        parts = [
            part
            for part in listing[0].strip("{}").split(",")
            if not placeholders.keys().isdisjoint(tokens(part))
        ]
        return f"{{{','.join(parts)}, ...}}" if parts else listing[0]

    return _SET.sub(shorten, text) if "," in text else text


def with_placeholders(text: str, placeholders: Mapping[str, str]) -> str:
    """Return a text with placeholders for some names and addresses."""
    parts = _TOKEN.split(text)
    parts[1::2] = [placeholders.get(canonical(token), token) for token in parts[1::2]]
    return sys.intern("".join(parts))  # the same for all ports that are alike
