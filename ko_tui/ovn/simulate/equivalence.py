"""Group ports that the flows treat alike, so that one trace stands for all ports of a group.

Two ports are equivalent if the flows that name them are equal once names and addresses are replaced by placeholders,
the same prefixes contain their addresses, and they are in the same groups and sets, of those that a trace depended on.
"""

from __future__ import annotations

import re
import sys
from collections.abc import Container, Hashable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from copy import copy
from typing import Any

import msgspec
from msgspec import Struct, field

from ko_tui.ovn.language.match_parser import parse_or_none
from ko_tui.ovn.ovsdb.database import Table
from ko_tui.ovn.simulate.flow_index import CompiledFlow, FlowIndex, FlowTable, Step, is_arp_or_nd
from ko_tui.ovn.simulate.matching import Test, UnknownName, compile_match
from ko_tui.ovn.simulate.southbound import V4_MAPPED, parse_address, parse_mac
from ko_tui.util.regex import regex

_TOKEN = regex(
    r'("(?:[^"\\]|\\.)*"|(?:[0-9a-fA-F]{2}:){5}[0-9a-fA-F]{2}|\d+(?:\.\d+){3}|[0-9a-fA-F]*[.:][0-9a-fA-F.:]+)'
)
_DATAPATH_KEY = regex(r"^\d+_")  # of the datapath, in the name of a southbound port group
_GROUP = regex(r"[@$]([A-Za-z_][\w.]*)")
_SET = regex(r"\{[^{}]*\}")
# Several endpoints of a load balancer: 10.0.0.1:80,10.0.0.2:80 or [fd00::1]:80,[fd00::2]:80.
_ENDPOINTS = regex(r"(?:[\d.]+|\[[0-9a-fA-F:.]+\]):\d+(?:,(?:[\d.]+|\[[0-9a-fA-F:.]+\]):\d+)+")
_PREFIX = regex(r"([0-9a-fA-F]*[.:][0-9a-fA-F.:]+)/([0-9a-fA-F.:]+)")
# Compares an address other than by equality, a prefix or a set.
_UNSUPPORTED_COMPARISON = regex(r"\b(?:ip[46]|arp|nd|eth)\.\w+(?:\[(?!40\])| *[<>])")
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


class _PortProfile(Struct, eq=False):
    """Everything that refers to one port, with its name and addresses replaced by placeholders.

    ``references`` has the numbers of the flows and rows that name the port; equivalent ports have the same numbers.
    ``memberships`` matter only to packets that reach them: groups, sets, and flows that name the port only in actions.
    """

    name: str
    placeholders: dict[str, str]  # a name or address -> its placeholder
    references: list[int] = field(default_factory=list)
    memberships: dict[str, str] = field(default_factory=dict)


class EquivalenceClasses:
    """Compares ports, for IP packets only.

    ``ports`` has the IP and MAC addresses of each port, by name. ``flows`` are the flows to consider, by default all.
    After a trace from one port, every port with the same ``signature`` and the same ``membership`` in the trace's
    ``dependencies`` would get the same trace.
    """

    def __init__(
        self, index: FlowIndex, ports: Mapping[str, Iterable[str]], flows: Table | None = None
    ) -> None:
        southbound = index.southbound
        self._index = index
        self._southbound = southbound
        self._profiles: dict[str, _PortProfile] = {}
        self._owners: dict[str, list[_PortProfile]] = {}
        self._prefixes: dict[int, set[int]] = {}  # mask -> networks
        self.comparable = True
        for name, addresses in ports.items():
            self._add(name, addresses)
        self._class_numbers: dict[str, int | None] = {}  # port -> the number of its class
        self._numbers: dict[Hashable, int] = {}
        self._reference_numbers: dict[Hashable, int] = {}
        self._tests: dict[FlowTable, list[tuple[CompiledFlow, Test, set[str]]]] = {}
        # The addresses and tunnel key of the port that ``dependencies`` is examining.
        self._traced: tuple[set[int], int] = (set(), -1)
        self._backends: dict[str, set[str]] | None = None  # a load balancer's address -> its backends
        self._by_node = bool(southbound.variables())  # templates may differ between nodes
        gateways = (
            port for port in southbound.ports.values() if port.type in ("chassisredirect", "l3gateway")
        )
        self._gateways = frozenset(southbound.chassis_of(port.name) for port in gateways)
        self._read_flows(index.rows if flows is None else flows)
        self._read_sets()
        self._read_multicast_groups()
        self._read_learned_addresses()

    def signature(self, port: str, nodes: Container[int] = (), *, strict: bool = False) -> Hashable | None:
        """Return a value that equivalent ports share; None if the port is unknown or ports cannot be compared.

        ``nodes`` are the destinations' nodes (see ``nodes_of``); ports on them differ from ports elsewhere.
        With ``strict``, all memberships must be equal, whatever a trace depends on.
        """
        if port not in self._class_numbers:
            self._class_numbers[port] = self._class_number(port)
        number = self._class_numbers[port]
        if number is None:
            return None
        node = self._southbound.chassis_of(port)
        node_matters = self._by_node or node in nodes or node in self._gateways
        memberships = frozenset(self._profiles[port].memberships.items()) if strict else None
        return number, memberships, node if node_matters else None

    def dependencies(self, port: str, steps: Sequence[Step]) -> frozenset[str]:
        """Return what decided the path of a packet from or to ``port``.

        These are the UUIDs of the flows that it hit, and the groups and sets that could have changed the path.
        """
        profile = self._profiles.get(port)
        if profile is None:
            return frozenset()
        binding = self._southbound.ports.get(port)
        self._traced = _address_values(profile), binding.tunnel_key if binding is not None else -1
        dependencies: set[str] = set()
        previous: Step | None = None
        for step in steps:
            if step.flow is not None:
                dependencies.add(step.flow.uuid)
            dependencies |= self._deciding_groups(step, _first_table(previous, step))
            previous = step
        return frozenset(dependencies)

    def _deciding_groups(self, step: Step, first_table: int) -> set[str]:
        """Return the groups and sets of the flows that could have won, from ``first_table`` to the step's table."""
        names: set[str] = set()
        for table in range(first_table, step.table + 1):
            lowest = step.flow.priority if table == step.table and step.flow is not None else -1
            stage = self._index.stage(step.datapath, step.pipeline, table)
            for flow, may_match, groups in self._tests_of(stage):
                if flow.priority >= lowest and may_match(step.state):
                    names |= groups
        return names

    def membership(self, port: str, dependencies: Iterable[str]) -> Hashable:
        """Return which of a trace's groups and sets contain the port, and what the trace's flows do to it."""
        profile = self._profiles.get(port)
        if profile is None:
            return ()
        return frozenset(
            (name, profile.memberships[name]) for name in dependencies if name in profile.memberships
        )

    def _tests_of(self, stage: FlowTable) -> list[tuple[CompiledFlow, Test, set[str]]]:
        """Return the flows of a table that name groups or sets, each with a test and those names (``@pg``, ``$set``).

        The test is whether a packet would match if the traced port were a member of them.
        """
        tests = self._tests.get(stage)
        if tests is None:
            tests = self._tests[stage] = []
            scope = copy(stage.scope)
            scope.may_contain = self._is_traced_port
            for flow in stage.flows:
                groups = {name[0] for name in _GROUP.finditer(flow.match)}
                if groups and (match := parse_or_none(flow.match, scope.version)) is not None:
                    with suppress(UnknownName):
                        tests.append((flow, compile_match(match, scope), groups))
        return tests

    def _is_traced_port(self, key: str, value: int) -> bool:
        addresses, port = self._traced
        return value == port if key in ("inport", "outport") else value in addresses

    def _class_number(self, port: str) -> int | None:
        profile = self._profiles.get(port)
        if profile is None or not self.comparable:
            return None
        shared = *sorted(profile.references), *self._binding_traits(port, profile)
        return self._numbers.setdefault(shared, len(self._numbers))

    def _add(self, name: str, addresses: Iterable[str]) -> None:
        placeholders = {f'"{name.lower()}"': "<port>"}
        for address in addresses:
            placeholders[address.lower()] = _placeholder(address)
        profile = self._profiles[name] = _PortProfile(name, placeholders)
        for token in placeholders:
            self._owners.setdefault(token, []).append(profile)

    def nodes_of(self, addresses: Iterable[str]) -> frozenset[int]:
        """Return the nodes of the ports that have these addresses, or are behind a load balancer that has them."""
        if self._backends is None:
            self._backends = {}
            for row in self._southbound.database.table("Load_Balancer").rows():
                for vip, endpoints in row["vips"].items():
                    for token in _tokens(vip):
                        self._backends.setdefault(token, set()).update(_tokens(endpoints))
        wanted = {address.lower() for address in addresses}
        wanted = wanted.union(*(self._backends.get(address, ()) for address in wanted))
        return frozenset(
            self._southbound.chassis_of(profile.name) for profile in self._ports_named_in(wanted)
        )

    def _ports_named_in(self, placeholders: Iterable[str]) -> set[_PortProfile]:
        return {profile for token in placeholders for profile in self._owners.get(token, ())}

    def _read_flows(self, flows: Table) -> None:
        for uuid, row in flows.structs(FlowRow):
            if is_arp_or_nd(row.match):
                continue
            if _UNSUPPORTED_COMPARISON.search(row.match):
                self.comparable = False
                return
            for network, length in _PREFIX.findall(row.match):
                self._add_prefix(network, length)
            in_match = self._ports_named_in(_tokens(row.match))
            in_actions = self._ports_named_in(_tokens(row.actions))
            if not in_match and not in_actions:
                continue
            head = row.pipeline, row.table_id, row.priority
            where = *head, repr(row.logical_datapath), repr(row.logical_dp_group)
            for profile in in_match | in_actions:
                actions = _with_placeholders(
                    _keep_port_members(_ENDPOINTS, row.actions, profile.placeholders), profile.placeholders
                )
                if profile in in_match:
                    match = _with_placeholders(
                        _keep_port_members(_SET, row.match, profile.placeholders), profile.placeholders
                    )
                    self._add_reference(profile, *where, match, actions)
                else:
                    profile.memberships[uuid] = actions

    def _add_reference(self, profile: _PortProfile, *reference: Hashable) -> None:
        """Record a flow or row that names a port. Equal references get the same number."""
        profile.references.append(self._reference_numbers.setdefault(reference, len(self._reference_numbers)))

    def _read_sets(self) -> None:
        """Record the port groups and address sets that each port is in."""
        for group, members in self._southbound.port_groups.items():
            name_in_flows = f"@{_DATAPATH_KEY.sub('', group)}"
            for name in members:
                if name in self._profiles:
                    self._profiles[name].memberships[name_in_flows] = ""
        for address_set, addresses in self._southbound.address_sets.items():
            for address in addresses:
                if "/" in address:
                    self._add_prefix(*address.split("/", 1))
                for profile in self._owners.get(address.lower(), ()):
                    profile.memberships[f"${address_set}"] = ""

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
                for profile in self._ports_named_in(_tokens(text)):
                    self._add_reference(profile, table, _with_placeholders(text, profile.placeholders))

    def _add_prefix(self, network: str, length: str) -> None:
        value = parse_address(network)
        if value is None:
            return  # a masked MAC address, which tests bits such as the multicast bit
        if length.isdecimal():
            host = (1 << (128 if ":" in network else 32) - int(length)) - 1
            mask = (1 << 128) - 1 ^ host
        elif (number := parse_address(length)) is not None:
            mask = number if ":" in network else number | (1 << 128) - (1 << 32)
        else:
            return
        self._prefixes.setdefault(mask, set()).add(value & mask)

    def _binding_traits(self, name: str, profile: _PortProfile) -> Iterator[Hashable]:
        """Yield the relevant columns of the port's Port_Binding, and the prefixes that contain its addresses."""
        port = self._southbound.ports.get(name)
        table = self._southbound.database.table("Port_Binding")
        columns = [column for column in _PORT_COLUMNS if column in table.columns]
        row = table.get(port.uuid, columns) if port is not None else None
        if port is None or row is None:
            yield None
            return
        options = sorted((key, value) for key, value in row["options"].items() if key not in _IGNORED_OPTIONS)
        yield port.datapath.uuid, port.type, row.get("tag"), row.get("parent_port"), bool(row["chassis"])
        addresses = repr((options, sorted(row["port_security"]), sorted(row["mac"])))
        yield _with_placeholders(addresses, profile.placeholders)
        yield from self._containing_prefixes(profile)

    def _containing_prefixes(self, profile: _PortProfile) -> Iterator[Hashable]:
        """Yield the family of each IP address of a port, with the (mask, network) pairs that contain it."""
        for token, placeholder in profile.placeholders.items():
            if placeholder in ("<ip4>", "<ip6>") and (address := parse_address(token)) is not None:
                masks = (mask for mask, networks in self._prefixes.items() if address & mask in networks)
                yield placeholder, tuple((mask, address & mask) for mask in masks)


def _placeholder(address: str) -> str:
    if parse_mac(address) is not None:
        return "<mac>"
    return "<ip6>" if ":" in address else "<ip4>"


def _address_values(profile: _PortProfile) -> set[int]:
    """Return a port's addresses as numbers; IPv4 addresses both mapped into IPv6 and plain."""
    values = {parse_mac(token) or parse_address(token) or 0 for token in profile.placeholders} - {0}
    return values | {value & 0xFFFFFFFF for value in values if value >> 32 == V4_MAPPED >> 32}


def _first_table(previous: Step | None, step: Step) -> int:
    """Return the first table that the packet passed on its way to ``step``. Tables with only ``next;`` have no step."""
    if previous is None or (previous.datapath, previous.pipeline) != (step.datapath, step.pipeline):
        return 0
    return previous.table + 1 if previous.table < step.table else 0


def _tokens(text: str) -> list[str]:
    """Return the names, in their quotes, and the addresses in a text, all in lower case."""
    return _TOKEN.findall(text.lower())


def _keep_port_members(lists: re.Pattern[str], text: str, placeholders: Mapping[str, str]) -> str:
    """Return a text in which each list that names the port keeps only the port's own entries."""

    def shorten(listing: re.Match[str]) -> str:
        parts = [
            part
            for part in listing[0].strip("{}").split(",")
            if not placeholders.keys().isdisjoint(_tokens(part))
        ]
        return f"{{{','.join(parts)}, ...}}" if parts else listing[0]

    return lists.sub(shorten, text) if "," in text else text


def _with_placeholders(text: str, placeholders: Mapping[str, str]) -> str:
    parts = _TOKEN.split(text.lower())
    parts[1::2] = [placeholders.get(token, token) for token in parts[1::2]]
    return sys.intern("".join(parts))  # the same for all ports that are alike
