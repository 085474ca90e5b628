"""The southbound tables other than Logical_Flow, read in the same order as ovn-trace reads them.

Source: ovn-sb(5), utilities/ovn-trace.c.
"""

import re
from collections.abc import Callable, Collection, Mapping, Sequence
from functools import cache, cached_property, lru_cache
from sys import intern
from typing import Any, NamedTuple

import msgspec
from msgspec import Struct, field

from ko_tui.ovn.addresses import canonical_port_entry, is_plain_address, packed
from ko_tui.ovn.ovsdb.database import Database, Table
from ko_tui.ovn.ovsdb.notation import (
    NO_PAIRS,
    NO_REFERENCE,
    NO_STRINGS,
    Reference,
    StringMap,
    Strings,
    members,
    referenced,
)
from ko_tui.ovn.ovsdb.order import row_order, string_order
from ko_tui.ovn.ovsdb.rows import Row
from ko_tui.ovn.simulate.packet_state import NO_NODE
from ko_tui.ovn.versions import OvnVersion, nearest
from ko_tui.util.regex import regex

_UUID = regex(r"[0-9a-fA-F]{8}-[0-9a-fA-F]{4}-[0-9a-fA-F]{4}-[0-9a-fA-F]{4}-[0-9a-fA-F]{12}")
_MAC = regex(r"\s*([0-9a-fA-F]{1,2}(?::[0-9a-fA-F]{1,2}){5})")
V4_MAPPED = 0xFFFF << 32
TRACED_TABLES = frozenset(
    {
        "Address_Set",
        "Datapath_Binding",
        "FDB",
        "Load_Balancer",
        "Logical_DP_Group",
        "Logical_Flow",
        "MAC_Binding",
        "Multicast_Group",
        "Port_Binding",
        "Port_Group",
    }
)
"""The tables that a trace depends on. SB_Global is omitted: when its release changes, all flows do too."""


class AllowedAddresses(NamedTuple):
    """One entry of a port's port security: a MAC and the addresses allowed with it (none: all)."""

    mac: int
    ipv4: Collection[int]
    ipv6: Collection[int]


class Vip(NamedTuple):
    """An address of a load balancer; ``address`` is mapped into IPv6 when it is IPv4, ``port`` 0 when it has none."""

    text: str
    address: int
    port: int
    family: int


class Datapath(Struct, eq=False):
    """A logical switch or router."""

    uuid: str
    nb_uuid: str
    name: str
    name2: str
    tunnel_key: int
    friendly: str
    kind: str  # "switch" or "router"
    ports: dict[int, Port] = field(default_factory=dict)  # by tunnel key
    groups: list[MulticastGroup] = field(default_factory=list)
    neighbours: dict[tuple[int, int], list[int]] = field(default_factory=dict)  # (port key, address) -> MACs
    fdb: dict[int, int] = field(default_factory=dict)  # MAC -> port key
    has_l3gateway: bool = False

    def multicast_group(self, key: int) -> MulticastGroup | None:
        """Return the multicast group with this tunnel key."""
        for group in self.groups:
            if group.tunnel_key == key:
                return group
        return None


class Port(Struct, eq=False):
    """A logical port (Port_Binding)."""

    uuid: str
    name: str
    name2: str
    friendly: str
    type: str
    tunnel_key: int
    datapath: Datapath
    peer: Port | None = None
    distributed: Port | None = None
    allowed: tuple[str, ...] = ()  # port security, as it is written
    chassis: str = ""  # the UUID of the Chassis row that has claimed it

    @property
    def security(self) -> tuple[AllowedAddresses, ...]:
        """Return its port security as ovn-trace reads it."""
        return tuple(filter(None, map(parse_allowed, self.allowed)))


class MulticastGroup(Struct, eq=False):
    name: str
    tunnel_key: int
    ports: list[Port]


class _PortRow(msgspec.Struct, gc=False):
    """The needed columns of a Port_Binding, in file notation. Large clusters have many rows."""

    logical_port: str = ""
    type: str = ""
    tunnel_key: int = 0
    datapath: Reference = NO_REFERENCE
    chassis: Reference = NO_REFERENCE
    options: StringMap = NO_PAIRS
    external_ids: StringMap = NO_PAIRS
    port_security: Strings = NO_STRINGS


class _AddressedPortRow(msgspec.Struct, gc=False):
    logical_port: str = ""
    mac: Strings = NO_STRINGS


class _NamedSetRow(msgspec.Struct, gc=False):
    """A row of Address_Set or Port_Group."""

    name: str = ""
    addresses: Strings = NO_STRINGS
    ports: Strings = NO_STRINGS


class Southbound:
    """The database as ovn-trace sees it."""

    def __init__(self, database: Database, *, version: str = "") -> None:
        self.database = database
        self.release = version or release_of(database)
        self.version: OvnVersion = nearest(self.release)
        self.datapaths: dict[str, Datapath] = {}
        self.ports: dict[str, Port] = {}
        self._read_datapaths()
        self._read_ports()
        self._read_groups()
        self._read_bindings()
        address_sets = database.table("Address_Set").structs(_NamedSetRow)
        self.address_sets = {row.name: _shared_members(row.addresses) for _, row in address_sets}
        port_groups = database.table("Port_Group").structs(_NamedSetRow)
        self.port_groups = {row.name: _shared_members(row.ports) for _, row in port_groups}
        self._derived: dict[str, tuple[Table, Any]] = {}

    def derived[T](self, table: str, make: Callable[[Table], T]) -> T:
        """Return ``make(table)``, cached until the table changes. Use only one ``make`` for each table."""
        rows = self.database.table(table)
        cached = self._derived.get(table)
        if cached is None or cached[0] is not rows:
            cached = self._derived[table] = (rows, make(rows))
        value: T = cached[1]
        return value

    def before(self, release: str) -> bool:
        """Return whether the database was written by a northd older than ``release`` (``22.12``, ``24.03.4``)."""
        return release_key(self.release) < release_key(release)

    def _friendly(self, name: str) -> str:
        """Return the name as ovn-trace prints it: a UUID at its end is cut to six characters."""
        if len(name) >= 36 and _UUID.fullmatch(name[-36:]):
            return name[:-30]
        return name

    def _read_datapaths(self) -> None:
        for row in rows_in_idl_order(self.database, "Datapath_Binding"):
            ids: Mapping[str, str] = row["external_ids"]
            switch = ids.get("logical-switch", "")
            router = ids.get("logical-router", "")
            nb_uuid = next((u for u in (switch, router) if _UUID.fullmatch(u)), row["_uuid"])
            name = ids.get("name", nb_uuid)
            name2 = ids.get("name2", "")
            friendly = self._friendly(name2 or name)
            kind = "router" if router and not switch else "switch"
            self.datapaths[row["_uuid"]] = Datapath(
                row["_uuid"], nb_uuid, name, name2, row["tunnel_key"], friendly, kind
            )

    def _read_ports(self) -> None:
        redirects: list[tuple[Port, dict[str, str]]] = []
        self._port_of: dict[str, Port] = {}  # by the row's UUID
        for uuid, row in self.database.table("Port_Binding").structs(_PortRow):
            name = intern(row.logical_port)
            datapath = self.datapaths.get(referenced(row.datapath))
            if datapath is None or name in self.ports:
                continue
            ids = dict(row.external_ids[1])
            # An empty name is a name too: ovn-trace then shows none.
            friendly = self._friendly(ids.get("name", name))
            port = Port(
                uuid, name, ids.get("name", ""), friendly, row.type, row.tunnel_key & 0xFFFF, datapath
            )
            port.allowed = members(row.port_security)
            port.chassis = intern(referenced(row.chassis))
            self.ports[name] = self._port_of[uuid] = port
            datapath.ports.setdefault(port.tunnel_key, port)
            if port.type in ("patch", "l3gateway"):
                datapath.has_l3gateway |= port.type == "l3gateway"
                if (peer := self.ports.get(dict(row.options[1]).get("peer", ""))) is not None:
                    port.peer = peer
                    peer.peer = port
            elif port.type == "chassisredirect":
                redirects.append((port, dict(row.options[1])))
        for port, options in redirects:
            distributed = self.ports.get(options.get("distributed-port", ""))
            if distributed is not None and distributed.datapath is port.datapath:
                port.distributed = distributed

    def _read_groups(self) -> None:
        for row in rows_in_idl_order(self.database, "Multicast_Group"):
            datapath = self.datapaths.get(row["datapath"])
            if datapath is None:
                continue
            ports = [
                port
                for uuid in row["ports"]
                if (port := self._port_of.get(uuid)) and port.datapath is datapath
            ]
            ports.sort(key=lambda port: port.name.encode())
            datapath.groups.append(MulticastGroup(row["name"], row["tunnel_key"] & 0xFFFF, ports))

    def _read_bindings(self) -> None:
        for row in rows_in_idl_order(self.database, "MAC_Binding"):
            port = self.ports.get(row["logical_port"])
            address = parse_address(row["ip"])
            mac = parse_mac(row["mac"])
            if port and address is not None and mac is not None and port.datapath.uuid == row["datapath"]:
                # The newest of equal keys is found first.
                port.datapath.neighbours.setdefault((port.tunnel_key, address), []).insert(0, mac)
        by_key = {d.tunnel_key: d for d in reversed(self.datapaths.values())}
        for row in rows_in_idl_order(self.database, "FDB"):
            datapath = by_key.get(row["dp_key"])
            mac = parse_mac(row["mac"])
            if datapath is not None and mac is not None:
                datapath.fdb[mac] = row["port_key"] & 0xFFFF

    @cached_property
    def vips(self) -> list[Vip]:
        """Every load balancer's addresses, in the order in which ovn-trace reads them."""
        rows = rows_in_idl_order(self.database, "Load_Balancer")
        return [v for row in rows for key in string_order(sorted(row["vips"])) if (v := parse_vip(key))]

    def datapath(self, name: str) -> Datapath | None:
        """Find a datapath by name, else by at least four characters of its or its NB row's UUID; None if ambiguous."""
        for datapath in self.datapaths.values():
            if name in (datapath.name, datapath.name2) and name:
                return datapath
        if len(name) < 4:
            return None
        matching = [
            datapath
            for datapath in self.datapaths.values()
            if datapath.uuid.startswith(name) or datapath.nb_uuid.startswith(name)
        ]
        return matching[0] if len(matching) == 1 else None

    def port(self, name: str) -> Port | None:
        """Find a port by its name, its CMS name, or four or more characters of its UUID; None if ambiguous."""
        exact = self.ports.get(name)
        if exact is not None or not name:
            return exact
        matching = {port for port in self.ports.values() if port.name2 == name}
        if re.fullmatch(r"[0-9a-fA-F-]{4,36}", name):
            matching.update(port for port in self.ports.values() if _has_uuid_prefix(port, name))
        return matching.pop() if len(matching) == 1 else None

    def port_number(self, datapath: Datapath, name: str) -> int | None:
        """Return the key of a port or multicast group in matches of ``datapath``; None when it has none."""
        if name in ("", "none"):
            return 0
        port = self.port(name)
        if port is not None:
            return port.tunnel_key if port.datapath is datapath else None
        for group in datapath.groups:
            if group.name == name:
                return group.tunnel_key
        return None

    def chassis_of(self, name: str) -> int:
        """Return the number of the node that has claimed a port; 0 when none has."""
        port = self.ports.get(name)
        return 0 if port is None else self._chassis.get(port.chassis, 0)

    @cached_property
    def _chassis(self) -> dict[str, int]:
        return {uuid: number for number, uuid in enumerate(self.database.table("Chassis"), 1)}

    @cached_property
    def ports_by_mac(self) -> Mapping[str, Sequence[str]]:
        """The names of the ports that have each MAC address."""
        ports: dict[str, list[str]] = {}
        for _, row in self.database.table("Port_Binding").structs(_AddressedPortRow):
            for addresses in members(row.mac):
                ports.setdefault(canonical_port_entry(addresses).partition(" ")[0], []).append(
                    row.logical_port
                )
        return ports

    def variables(self) -> dict[int, dict[str, str]]:
        """Return the template variables of each node, by its number. NO_NODE gets those of the first."""
        names = {row["name"]: number for number, row in enumerate(self.database.table("Chassis").rows(), 1)}
        rows = self.database.table("Chassis_Template_Var").rows()
        variables = {names.get(row["chassis"], NO_NODE): dict(row["variables"]) for row in rows}
        return variables and {NO_NODE: next(iter(variables.values())), **variables}

    def resident(self, name: str) -> bool:
        """Return ``is_chassis_resident`` as ovn-trace does: True for every port that exists."""
        return name == "" or name in self.ports

    def group_ports(self, key: int, group: str) -> tuple[str, ...] | None:
        """Return the members of a port group in the datapath of that key; None when there is no such group."""
        return self.port_groups.get(f"{key}_{group}", self.port_groups.get(group))


def _shared_members(strings: Strings) -> tuple[str, ...]:
    """Return the members of a set as interned strings, since each port and address is in several sets."""
    return tuple(map(intern, members(strings)))


def _has_uuid_prefix(port: Port, prefix: str) -> bool:
    """Return whether the port's UUID starts with ``prefix``, or its name does and is a UUID."""
    return port.uuid.startswith(prefix) or bool(
        _UUID.fullmatch(port.name) and port.name.lower().startswith(prefix)
    )


def rows_in_idl_order(database: Database, table: str) -> list[Row]:
    """Return the rows of a small table in the IDL's own order."""
    rows = {str(row["_uuid"]): row for row in database.table(table).rows()}
    return [rows[uuid] for uuid in row_order(rows)]


def release_of(database: Database) -> str:
    """Return the OVN release that wrote the database (``22.03.8``), as northd recorded it; "" when it did not."""
    for row in database.table("SB_Global").rows():
        internal = row.get("options", {}).get("northd_internal_version", "")
        return str(internal).split("-", 1)[0]
    return ""


@cache
def release_key(text: str) -> tuple[int, int, int]:
    """Return a release as a sortable tuple. An unknown release sorts as the newest."""
    release = re.match(r"(\d{1,9})\.(\d{1,9})(?:\.(\d{1,9}))?", text)
    return (int(release[1]), int(release[2]), int(release[3] or 0)) if release else (99, 0, 0)


def parse_mac(text: str) -> int | None:
    """Return the MAC address at the start of a text as a number, or None."""
    mac = _MAC.match(text)
    return int("".join(p.zfill(2) for p in mac[1].split(":")), 16) if mac else None


def parse_address(text: str) -> int | None:
    """Return an IP address as a 128-bit number, with IPv4 mapped into IPv6; None if it is invalid."""
    if not is_plain_address(text):
        return None
    return int.from_bytes(packed(text)) | (0 if ":" in text else V4_MAPPED)


@lru_cache(maxsize=256)
def parse_allowed(text: str) -> AllowedAddresses | None:
    """Parse one string of Port_Binding.port_security, up to the first invalid address."""
    text = canonical_port_entry(text)
    entry = _MAC.match(text)
    if not entry:
        return None
    mac = parse_mac(entry[1])
    assert mac is not None
    ipv4: set[int] = set()
    ipv6: set[int] = set()
    for address in text[entry.end() :].split():
        number = parse_address(address.split("/", 1)[0])
        if number is None:
            break
        if number >> 32 == 0xFFFF and ":" not in address:
            ipv4.add(number & 0xFFFFFFFF)
        else:
            ipv6.add(number)
    return AllowedAddresses(mac, tuple(ipv4), tuple(ipv6))


def parse_vip(key: str) -> Vip | None:
    """Parse ``10.96.0.10:53``, ``[fd00::a]:53`` or a bare address."""
    parts = re.fullmatch(r"\[([^\]]+)\](?::(\d+))?", key) or re.fullmatch(r"([0-9.]+)(?::(\d+))?", key)
    host, port = (parts[1], int(parts[2] or 0)) if parts else (key, 0)
    address = parse_address(host)
    if address is None:
        return None
    return Vip(host, address, port, 6 if ":" in host else 4)
