"""What ``show`` and the list commands of OVN's and Open vSwitch's tools print for people, as rows.

Sources: ovn-nbctl(8), ovn-sbctl(8), ovs-vsctl(8), and recorded output of OVN 22.03 to 26.03. The parsers never raise:
an unknown line is skipped.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import TypeVar

from msgspec import Struct, field

from ko_tui.util.regex import regex

T = TypeVar("T")
_NUMBERS = ("priority", "tier")


def _rows(kind: Callable[..., T], pattern: re.Pattern[str], text: str, **more: str) -> list[T]:
    """Return one object for each line that fits. The groups are its fields; those that a line lacks are ""."""
    return [
        kind(**{k: int(v or 0) if k in _NUMBERS else v for k, v in row.groupdict("").items()}, **more)
        for row in map(pattern.match, text.splitlines())
        if row is not None
    ]


_LEVELS = {
    **dict.fromkeys(("switch", "router", "Chassis", "Manager", "Bridge"), 0),
    **dict.fromkeys(("port", "nat", "Encap", "Port_Binding", "Port", "Controller"), 1),
    "Interface": 2,
}
"""The depth of each kind of object. The indentation cannot be used, since chat tools collapse spaces."""
_ENTITY = regex(rf"^(?P<kind>{'|'.join(_LEVELS)}) (?P<name>.+)$")
_NAMED = regex(r"^[0-9a-f-]{36} \((?P<name>.*?)\)(?: \(aka .*\))?$")
_QUOTED = regex(r'"((?:[^"\\]|\\.)*)"')


class Entity(Struct):
    """One object of a ``show`` tree, such as a switch, its port, or a chassis. ``fields`` are as printed."""

    kind: str
    name: str
    fields: dict[str, str] = field(default_factory=dict)
    children: list[Entity] = field(default_factory=list)

    def of(self, kind: str) -> list[Entity]:
        """Return the direct children of one kind."""
        return [child for child in self.children if child.kind == kind]

    def strings(self, name: str) -> list[str]:
        """Return the quoted strings in a field: ``addresses: ["mac ip", "unknown"]``."""
        return _QUOTED.findall(self.fields.get(name, ""))

    def option(self, name: str) -> str:
        """Return one value of the ``options`` or ``bfd_status`` map, without quotation marks; "" if absent."""
        for text in (self.fields.get("options", ""), self.fields.get("bfd_status", "")):
            if value := re.search(rf'\b{name}=(?:"([^"]*)"|([^,}}]*))', text):
                return value[1] or value[2] or ""
        return ""


def parse_show(text: str) -> list[Entity]:
    """Return the top-level objects of ``ovn-nbctl show``, ``ovn-sbctl show`` or ``ovs-vsctl show``."""
    top: list[Entity] = []
    ancestors: list[Entity] = []
    for line in map(str.strip, text.splitlines()):
        if (heading := _ENTITY.match(line)) is not None:
            named = _NAMED.match(heading["name"])
            entity = Entity(heading["kind"], named["name"] if named else heading["name"].strip('"'))
            while ancestors and _LEVELS[ancestors[-1].kind] >= _LEVELS[entity.kind]:
                ancestors.pop()
            (ancestors[-1].children if ancestors else top).append(entity)
            ancestors.append(entity)
        elif ancestors and ":" in line:
            name, _, value = line.partition(":")
            ancestors[-1].fields[name] = value.strip()
    return top


class Policy(Struct, frozen=True):
    """A row of ``lr-policy-list``. ``action`` is allow, drop, reroute or jump; ``mark`` is what pkt.mark becomes."""

    priority: int
    match: str
    action: str
    rest: str
    mark: str

    @property
    def next_hops(self) -> list[str]:
        return _ADDRESS.findall(self.rest)


_ADDRESS = regex(r"(?<![^\s,])[\da-fA-F]*[.:][\da-fA-F.:]+(?![^\s,])")
_POLICY = regex(
    r"^\s*(?P<priority>\d+)\s+(?P<match>\S.*?)\s+(?P<action>allow|drop|reroute|jump)(?!\S)(?P<rest>.*?)"
    r"(?:pkt_mark=(?P<mark>\w*).*)?$"
)


def parse_policies(text: str) -> list[Policy]:
    """Return the rows of ``ovn-nbctl lr-policy-list``."""
    return _rows(Policy, _POLICY, text)


class Route(Struct, frozen=True):
    """A row of ``lr-route-list``. ``table`` is "" for the main one; ``by`` is dst-ip or src-ip."""

    prefix: str
    next_hop: str
    by: str
    port: str
    learned: str
    ecmp: str
    bfd: str
    table: str


_ROUTE = regex(
    r"^\s*(?P<prefix>[0-9a-fA-F.:]+(?:/\d+)?)\s+(?P<next_hop>\S+)\s+(?P<by>(?:dst|src)-ip)"
    r"(?:\s+(?!(?:ecmp|ecmp-symmetric-reply|bfd|learned)(?!\S)|\()(?P<port>\S+))?"
    r"(?P<learned>\s+\(learned\))?(?P<ecmp>.*\secmp)?(?P<bfd>.*\sbfd)?"
)
_ROUTE_TABLE = regex(r"^Route Table (?P<name>.+):$")


def parse_routes(text: str) -> list[Route]:
    """Return the rows of ``ovn-nbctl lr-route-list``."""
    routes = []
    table = ""
    for line in text.splitlines():
        if header := _ROUTE_TABLE.match(line.strip()):
            table = "" if header["name"] == "<main>" else header["name"]
        else:
            routes += _rows(Route, _ROUTE, line, table=table)
    return routes


class Nat(Struct, frozen=True):
    """A row of ``lr-nat-list``. ``type`` is snat, dnat or dnat_and_snat; ``only`` the gateway port and the match."""

    type: str
    only: str
    external_ip: str
    external_port: str
    logical_ip: str
    logical_port: str


# By form, not by column: releases have other columns, and blanks may be collapsed. A match may stand before them.
_NAT = regex(
    r"^\s*(?P<type>dnat_and_snat|dnat|snat)\s+(?P<only>\S.*\s)?(?P<external_ip>[\da-fA-F]*[.:][\da-fA-F.:]+)"
    r"(?:\s+(?P<external_port>\d+(?:-\d+)?))?\s+(?P<logical_ip>[\da-fA-F]*[.:][\da-fA-F.:]+(?:/\S+)?)"
    r"(?:\s+(?:[\da-fA-F]{2}:){5}[\da-fA-F]{2}\s+(?P<logical_port>\S+))?\s*$"
)


def parse_nat(text: str) -> list[Nat]:
    """Return the rows of ``ovn-nbctl lr-nat-list``."""
    return _rows(Nat, _NAT, text)


class ListedVip(Struct, frozen=True):
    """A row of ``lb-list``: one address of a load balancer, whose name is cut to 16 characters."""

    balancer: str
    protocol: str
    vip: str
    backends: tuple[str, ...]


_VIP = regex(
    r"^\s*(?:(?P<uuid>[0-9a-f-]{36})\s+)?(?:(?P<name>\S.*?)\s+)??(?:(?P<protocol>tcp|udp|sctp)\s+)?"
    r"(?P<vip>\^\S+|\d+(?:\.\d+){3}\S*|\[?[\da-fA-F]*:\S+)(?P<backends>.*)$"
)


def parse_vips(text: str) -> list[ListedVip]:
    """Return the rows of ``ovn-nbctl lb-list``, ``ls-lb-list`` or ``lr-lb-list``."""
    vips = []
    balancer = ""
    for row in filter(None, map(_VIP.match, text.splitlines())):
        if row["uuid"]:
            balancer = row["name"] or row["uuid"]
        vips.append(
            ListedVip(
                balancer, row["protocol"] or "", row["vip"], tuple(re.findall(r"[^\s,]+", row["backends"]))
            )
        )
    return vips


class Acl(Struct, frozen=True):
    """A row of ``acl-list``."""

    direction: str
    priority: int
    match: str
    action: str
    logged: str
    log_name: str
    after_lb: str
    tier: int


_ACL = regex(
    r"^\s*(?P<direction>from-lport|to-lport)\s+(?P<priority>\d+) \((?P<match>.*)\) "
    r"(?P<action>allow-related|allow-stateless|allow|drop|reject|pass)\b"
    r"(?=.*\[tier (?P<tier>\d+)\]|)(?=(?:.*(?P<after_lb>\[after-lb\]))?)"
    r"(?P<logged>.*log\((?:[^)]*?name=(?P<log_name>[^,)]*))?)?"
)


def parse_acls(text: str) -> list[Acl]:
    """Return the rows of ``ovn-nbctl acl-list``."""
    return _rows(Acl, _ACL, text)


class Qos(Struct, frozen=True):
    """A row of ``qos-list``. ``sets`` are its values: dscp, mark, rate (kbit/s) and burst (kbit)."""

    direction: str
    priority: int
    match: str
    sets: dict[str, int]


_QOS = regex(
    r"^\s*(?P<direction>from-lport|to-lport)\s+(?P<priority>\d+) \((?P<match>.*)\)"
    r"(?P<sets>(?: (?:dscp|mark|rate|burst)=\d+)+)\s*$"
)


def parse_qos(text: str) -> list[Qos]:
    """Return the rows of ``ovn-nbctl qos-list``."""
    return [
        Qos(
            row["direction"],
            int(row["priority"]),
            row["match"],
            {name: int(value) for name, value in re.findall(r"(\w+)=(\d+)", row["sets"])},
        )
        for row in map(_QOS.match, text.splitlines())
        if row is not None
    ]


class OpenFlowGroup(Struct, frozen=True):
    """An OpenFlow group. ``buckets`` are the actions of each. It has ``hash_fields`` only with the method "hash"."""

    id: int
    type: str
    buckets: tuple[str, ...]
    hash_fields: tuple[str, ...] = ()

    @property
    def backends(self) -> list[str]:
        """The destinations to which its buckets translate."""
        return [nat[1] for bucket in self.buckets if (nat := _BACKEND.search(bucket))]


_BACKEND = regex(r"\bnat\(dst=([^,)]+)\)")
_HASH_FIELDS = regex(r"selection_method=hash,(?:selection_method_param=\w+,)?fields(?:=(\w+)|\(([^)]+)\))")
# ``group-table-list`` prints the number at the end.
_GROUP = regex(r"^\s*(?:group_id=(?P<id>\d+),)?type=(?P<type>\w+)(?P<rest>.*?)(?:: (?P<behind>\d+))?\s*$")


def _hash_fields(properties: str) -> tuple[str, ...]:
    fields = _HASH_FIELDS.search(properties)
    return tuple((fields[1] or fields[2]).split(",")) if fields else ()


def parse_groups(text: str) -> list[OpenFlowGroup]:
    """Return the rows of ``ovs-ofctl dump-groups`` or ``ovn-appctl group-table-list``."""
    return [
        OpenFlowGroup(
            int(row["id"] or row["behind"]),
            row["type"],
            tuple(
                bucket.partition("actions=")[2].strip() for bucket in re.split(r",bucket=", row["rest"])[1:]
            ),
            _hash_fields(row["rest"]),
        )
        for row in map(_GROUP.match, text.splitlines())
        if row is not None and (row["id"] or row["behind"])
    ]
