"""Ports that a cluster's flows treat alike: how a packet of one ends tells how it ends for the others.

Two ports are alike when the flows that name them are the same after their names and addresses are exchanged, the same
prefixes contain their addresses, and they are in the same groups and sets, of those that a trace depended on.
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
_KEY = regex(r"^\d+_")  # of the datapath, in the name of a southbound port group
_SET = regex(r"\{[^{}]*\}")
# Several endpoints of a load balancer: 10.0.0.1:80,10.0.0.2:80 or [fd00::1]:80,[fd00::2]:80.
_ENDPOINTS = regex(r"(?:[\d.]+|\[[0-9a-fA-F:.]+\]):\d+(?:,(?:[\d.]+|\[[0-9a-fA-F:.]+\]):\d+)+")
_PREFIX = regex(r"([0-9a-fA-F]*[.:][0-9a-fA-F.:]+)/([0-9a-fA-F.:]+)")
# What tells addresses apart in another way than by equality, a prefix or a set.
_OTHERWISE = regex(r"\b(?:ip[46]|arp|nd|eth)\.\w+(?:\[(?!40\])| *[<>])")
_OF_PORT = ("tag", "parent_port", "chassis", "options", "port_security", "mac")
_EACH_ITS_OWN = frozenset({"iface-id-ver", "requested-chassis", "vif-plug-type"})


class FlowRow(msgspec.Struct, frozen=True, gc=False):
    """A Logical_Flow as the file spells it."""

    match: str = ""
    actions: str = ""
    pipeline: str = ""
    table_id: int = 0
    priority: int = 0
    logical_datapath: Any = None
    logical_dp_group: Any = None


class _PortProfile(Struct, eq=False):
    """What is known of one port: its own words, and every place that names it, in a spelling that others share.

    ``things`` are those that count only for a packet that meets them: groups and sets, and flows whose actions alone
    name the port.
    """

    name: str
    words: dict[str, str]  # a name or address -> what stands for it
    places: list[int] = field(default_factory=list)
    things: dict[str, str] = field(default_factory=dict)


class EquivalenceClasses:
    """Compares ports. ``ports`` gives the addresses of each, IP and MAC, by the port's name.

    It is about IP packets. It reads ``flows``, by default all. After a trace from one port, those with the
    same ``signature`` and the same ``stance`` to what the trace ``depended_on`` would be traced alike.
    """

    def __init__(
        self, index: FlowIndex, ports: Mapping[str, Iterable[str]], flows: Table | None = None
    ) -> None:
        southbound = index.southbound
        self._index = index
        self._southbound = southbound
        self._known: dict[str, _PortProfile] = {}
        self._owners: dict[str, list[_PortProfile]] = {}
        self._prefixes: dict[int, set[int]] = {}  # mask -> networks
        self.comparable = True
        for name, addresses in ports.items():
            self._add(name, addresses)
        self._common: dict[str, int | None] = {}  # port -> the number of what it shares with others
        self._numbers: dict[Hashable, int] = {}
        self._places: dict[Hashable, int] = {}
        self._tests: dict[FlowTable, list[tuple[CompiledFlow, Test, set[str]]]] = {}
        # Addresses and key of the port whose packet is looked at.
        self._traced: tuple[set[int], int] = (set(), -1)
        self._behind: dict[str, set[str]] | None = None  # a load balancer's address -> those behind it
        self._by_node = bool(southbound.variables())  # then each node may send otherwise
        gateways = (
            port for port in southbound.ports.values() if port.type in ("chassisredirect", "l3gateway")
        )
        self._gateways = frozenset(southbound.chassis_of(port.name) for port in gateways)
        self._read_flows(index.rows if flows is None else flows)
        self._read_groups()

    def signature(self, port: str, nodes: Container[int] = (), *, strict: bool = False) -> Hashable | None:
        """Return what alike ports have in common; None for a port that is like no other, or is not known.

        ``nodes`` are those where the packets go (see ``nodes_of``): ports there count as different from others.
        With ``strict`` the ports have the same stance to everything, whatever a trace depends on.
        """
        if port not in self._common:
            self._common[port] = self._number(port)
        common = self._common[port]
        if common is None:
            return None
        node = self._southbound.chassis_of(port)
        stance = frozenset(self._known[port].things.items()) if strict else None
        return common, stance, node if self._by_node or node in nodes or node in self._gateways else None

    def depended_on(self, port: str, steps: Sequence[Step]) -> frozenset[str]:
        """Return what decided the way of a packet from or to ``port``: groups that it might be in, and flows hit."""
        known = self._known.get(port)
        if known is None:
            return frozenset()
        numbers = {parse_mac(word) or parse_address(word) or 0 for word in known.words} - {0}
        numbers |= {number & 0xFFFFFFFF for number in numbers if number >> 32 == V4_MAPPED >> 32}
        binding = self._southbound.ports.get(port)
        self._traced = numbers, binding.tunnel_key if binding is not None else -1
        found: set[str] = set()
        before: Step | None = None
        for step in steps:
            if step.flow is not None:
                found.add(step.flow.uuid)
            stages = [self._stage_of(step, step.table)]
            # Tables that only pass a packet on are no steps.
            same = before is not None and (before.datapath, before.pipeline) == (step.datapath, step.pipeline)
            first = before.table + 1 if before is not None and same and before.table < step.table else 0
            stages += [self._stage_of(step, table) for table in range(first, step.table)]
            for stage in stages:
                lowest = step.flow.priority if stage.table == step.table and step.flow is not None else -1
                for flow, may_match, groups in self._tests_of(stage):
                    if flow.priority >= lowest and may_match(step.state):
                        found |= groups
            before = step
        return frozenset(found)

    def stance(self, port: str, things: Iterable[str]) -> Hashable:
        """Return how a port stands to what a trace depended on: the groups that it is in, and what flows do to it."""
        known = self._known.get(port)
        return () if known is None else frozenset((t, known.things[t]) for t in things if t in known.things)

    def _stage_of(self, step: Step, table: int) -> FlowTable:
        return self._index.stage(step.datapath, step.pipeline, table)

    def _tests_of(self, stage: FlowTable) -> list[tuple[CompiledFlow, Test, set[str]]]:
        """Return the flows of a stage that name groups or sets, with these names and their signs.

        The test is whether a packet would match if the port were in other groups.
        """
        tests = self._tests.get(stage)
        if tests is None:
            tests = self._tests[stage] = []
            scope = copy(stage.scope)
            scope.doubts = self._is_own
            for flow in stage.flows:
                groups = {found[0] for found in _GROUP.finditer(flow.match)}
                if groups and (match := parse_or_none(flow.match, scope.version)) is not None:
                    with suppress(UnknownName):
                        tests.append((flow, compile_match(match, scope), groups))
        return tests

    def _is_own(self, key: str, value: int) -> bool:
        addresses, port = self._traced
        return value == port if key in ("inport", "outport") else value in addresses

    def _number(self, port: str) -> int | None:
        known = self._known.get(port)
        if known is None or not self.comparable:
            return None
        shared = *sorted(known.places), *self._own(port, known)
        return self._numbers.setdefault(shared, len(self._numbers))

    def _add(self, name: str, addresses: Iterable[str]) -> None:
        words = {f'"{name.lower()}"': "<port>"}
        for address in addresses:
            form = "<mac>" if parse_mac(address) is not None else "<ip6>" if ":" in address else "<ip4>"
            words[address.lower()] = form
        known = self._known[name] = _PortProfile(name, words)
        for word in words:
            self._owners.setdefault(word, []).append(known)

    def nodes_of(self, addresses: Iterable[str]) -> frozenset[int]:
        """Return the nodes of the ports that have these addresses, or are behind a load balancer that has them."""
        if self._behind is None:
            self._behind = {}
            for row in self._southbound.database.table("Load_Balancer").rows():
                for vip, endpoints in row["vips"].items():
                    for word in _words(vip):
                        self._behind.setdefault(word, set()).update(_words(endpoints))
        wanted = {address.lower() for address in addresses}
        wanted = wanted.union(*(self._behind.get(address, ()) for address in wanted))
        return frozenset(self._southbound.chassis_of(known.name) for known in self._named_in(wanted))

    def _named_in(self, words: Iterable[str]) -> set[_PortProfile]:
        return {known for word in words for known in self._owners.get(word, ())}

    def _read_flows(self, flows: Table) -> None:
        for uuid, row in flows.structs(FlowRow):
            if is_arp_or_nd(row.match):
                continue
            if _OTHERWISE.search(row.match):
                self.comparable = False
                return
            for network, length in _PREFIX.findall(row.match):
                self._note_prefix(network, length)
            in_match = self._named_in(_words(row.match))
            in_actions = self._named_in(_words(row.actions))
            if not in_match and not in_actions:
                continue
            head = row.pipeline, row.table_id, row.priority
            where = *head, repr(row.logical_datapath), repr(row.logical_dp_group)
            for known in in_match | in_actions:
                actions = _renamed(_own_members(_ENDPOINTS, row.actions, known.words), known.words)
                if known in in_match:
                    match = _renamed(_own_members(_SET, row.match, known.words), known.words)
                    self._place(known, *where, match, actions)
                else:
                    known.things[uuid] = actions

    def _place(self, known: _PortProfile, *place: Hashable) -> None:
        """Note a place that names a port, by its number: ports that are alike share it."""
        known.places.append(self._places.setdefault(place, len(self._places)))

    def _read_groups(self) -> None:
        """Note the port groups, address sets and multicast groups that each port is in, and what is learned of it."""
        sb = self._southbound
        for group, members in sb.port_groups.items():
            sign = f"@{_KEY.sub('', group)}"  # as flows name it
            for name in members:
                if name in self._known:
                    self._known[name].things[sign] = ""
        for group, addresses in sb.address_sets.items():
            for address in addresses:
                if "/" in address:
                    self._note_prefix(*address.split("/", 1))
                for known in self._owners.get(address.lower(), ()):
                    known.things[f"${group}"] = ""
        for datapath in sb.datapaths.values():
            for multicast in datapath.groups:
                for port in multicast.ports:
                    if port.name in self._known:
                        self._place(self._known[port.name], "multicast", datapath.uuid, multicast.name)
        for table in ("MAC_Binding", "Static_MAC_Binding", "FDB"):
            for row in sb.database.table(table).rows():
                text = repr(
                    [value for name, value in sorted(row.items()) if name not in ("_uuid", "timestamp")]
                )
                for known in self._named_in(_words(text)):
                    self._place(known, table, _renamed(text, known.words))

    def _note_prefix(self, network: str, length: str) -> None:
        value = parse_address(network)
        if value is None:
            return  # a MAC address's: it asks for the bits of multicast and the like
        if length.isdecimal():
            host = (1 << (128 if ":" in network else 32) - int(length)) - 1
            mask = (1 << 128) - 1 ^ host
        elif (number := parse_address(length)) is not None:
            mask = number if ":" in network else number | (1 << 128) - (1 << 32)
        else:
            return
        self._prefixes.setdefault(mask, set()).add(value & mask)

    def _own(self, name: str, known: _PortProfile) -> Iterator[Hashable]:
        """Yield what the port's own row says, and the prefixes that contain its addresses."""
        sb = self._southbound
        port = sb.ports.get(name)
        table = sb.database.table("Port_Binding")
        columns = [name for name in _OF_PORT if name in table.columns]
        row = table.get(port.uuid, columns) if port is not None else None
        if port is None or row is None:
            yield None
            return
        options = sorted((k, v) for k, v in row["options"].items() if k not in _EACH_ITS_OWN)
        yield port.datapath.uuid, port.type, row.get("tag"), row.get("parent_port"), bool(row["chassis"])
        yield _renamed(repr((options, sorted(row["port_security"]), sorted(row["mac"]))), known.words)
        for word, form in known.words.items():
            if form in ("<ip4>", "<ip6>") and (number := parse_address(word)) is not None:
                yield (
                    form,
                    tuple((m, number & m) for m, found in self._prefixes.items() if number & m in found),
                )


_GROUP = regex(r"[@$]([A-Za-z_][\w.]*)")


def _words(text: str) -> list[str]:
    """Return the names, in their quotes, and the addresses in a text, all in lower case."""
    return _TOKEN.findall(text.lower())


def _own_members(lists: re.Pattern[str], text: str, words: Mapping[str, str]) -> str:
    """Return a text in which lists keep only the port's own members: which others there are is the same."""

    def own(found: re.Match[str]) -> str:
        parts = [
            part for part in found[0].strip("{}").split(",") if not words.keys().isdisjoint(_words(part))
        ]
        return f"{{{','.join(parts)}, ...}}" if parts else found[0]

    return lists.sub(own, text) if "," in text else text


def _renamed(text: str, words: Mapping[str, str]) -> str:
    parts = _TOKEN.split(text.lower())
    parts[1::2] = [words.get(word, word) for word in parts[1::2]]
    return sys.intern("".join(parts))  # the same for all ports that are alike
