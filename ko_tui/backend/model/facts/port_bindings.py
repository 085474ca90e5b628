"""The logical ports of a cluster, with their nodes and addresses (ovn-sb(5), Port_Binding)."""

from collections.abc import Iterable, Mapping, Sequence
from functools import cached_property
from math import inf
from sys import intern
from typing import cast

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.missed_reads import before_fallback
from ko_tui.backend.access.replicas.row_query import RowQuery
from ko_tui.backend.access.replicas.row_reader import is_local
from ko_tui.errors import KoError
from ko_tui.ovn.addresses import canonical_port_entry, canonical_text, in_networks, packed, split_addresses
from ko_tui.ovn.ovsdb.database import Database, Table
from ko_tui.ovn.ovsdb.rows import Row, many

_KEY = "port-bindings"  # in the cache
MAX_AGE = 30.0  # seconds, for all ports
TUNNEL_KEY_AGE = 600.0  # seconds; a port keeps its key
SINGLE_PORT_AGE = 5.0  # seconds
ON_A_NODE = frozenset({"", "l3gateway", "l2gateway", "chassisredirect", "virtual", "external"})
"""The types of port that carry packets only after a chassis has claimed them."""
_COLUMNS = ("logical_port", "type", "datapath", "chassis", "mac", "options", "virtual_parent", "tag", "up")
_ALL_PORTS = RowQuery("sb", "Port_Binding", _COLUMNS)


class PortBinding(Struct, frozen=True, gc=False):
    """A logical port. ``datapath`` and ``chassis`` are UUIDs of rows."""

    name: str
    type: str
    datapath: str
    bound: bool  # a chassis has claimed it
    addresses: tuple[str, ...]  # those of a router port have a prefix length
    mac: str = ""
    peer: str = ""
    parents: tuple[str, ...] = ()  # the ports that may claim a virtual port (a VIP)
    parent: str = ""  # the one that has claimed it
    hosts: tuple[str, ...] = ()  # requested-chassis: the nodes that may claim it, or () for all
    chassis: str = ""
    copied_to: tuple[str, ...] = ()  # additional chassis, while a VM migrates
    awaits: str = ""  # the packet that activates the port on a VM's new node: rarp, garp or na
    is_activated: bool = False  # a migrating VM has sent that packet, and its new node still has the port
    network: str = ""  # the physical network of a localnet port
    tag: int = 0  # its VLAN
    any_address: bool = False  # it also gets packets for unknown addresses
    is_down: bool = False  # up=false

    @property
    def needs_node(self) -> bool:
        """Whether the port is on no node although its type needs one."""
        return self.type in ON_A_NODE and not self.bound

    @property
    def is_router_port(self) -> bool:
        return any("/" in address for address in self.addresses)

    def other_requested_hosts(self, node: str) -> str:
        """Return the nodes that may claim the port if ``node`` may not, else ""."""
        return ", ".join(self.hosts) if node and node not in self.hosts else ""


class PortBindings:
    """All logical ports of a cluster by name."""

    def __init__(self, ports: Mapping[str, PortBinding], origin: object = None) -> None:
        self.ports = ports
        self.origin = origin  # the table or the rows that they were made from
        self.networks = {port.name: port.network for port in ports.values() if port.network}
        # No port is bound if no node runs ovn-controller, as in a database that was made for a test.
        self._any_bound = any(port.bound for port in ports.values())
        self._localnets = {port.datapath: port.name for port in ports.values() if port.type == "localnet"}

    def is_unbound(self, name: str) -> bool:
        """Return whether a port is on no node although it needs one; False for an unknown port."""
        port = self.ports.get(name)
        return (
            port is not None and port.needs_node and self._any_bound and not self.localnet_of_external(name)
        )

    def unbound(self) -> list[PortBinding]:
        """Return every port that is on no node although it needs one."""
        return [port for port in self.ports.values() if not port.bound and self.is_unbound(port.name)]

    def gateway(self, port: str, name: str) -> PortBinding | None:
        """Return the router port ``name``, or else the first router port on the switch of ``port``."""
        if name in self.ports:
            return self.ports[name]
        switch = self._datapath_of(port)
        router_ports = (other for other in self.ports.values() if other.peer and other.is_router_port)
        return next(
            (gateway for gateway in router_ports if switch and self._datapath_of(gateway.peer) == switch),
            None,
        )

    def localnet_of(self, name: str) -> str:
        """Return the localnet port on the switch of a port, or of its peer if it has one; "" if there is none."""
        port = self.ports.get(name)
        if port is None:
            return ""
        return self._localnets.get(self.ports.get(port.peer, port).datapath, "")

    def localnet_of_external(self, name: str) -> str:
        """Return the localnet port that leads to an unbound external port; "" for any other port."""
        port = self.ports.get(name)
        if port is None or port.type != "external" or port.bound:
            return ""
        return self._localnets.get(port.datapath, "")

    @cached_property
    def activated(self) -> Sequence[str]:
        """The ports of the migrating VMs that have run on their new nodes."""
        return [port.name for port in self.ports.values() if port.is_activated]

    @cached_property
    def has_other_zone(self) -> bool:
        """Whether ovn-ic has added a port of another availability zone."""
        return any(port.type == "remote" for port in self.ports.values())

    @cached_property
    def networks_needed(self) -> Mapping[str, set[str]]:
        """The physical networks on which each chassis has a port or a gateway, by the UUID of the chassis."""
        network_of = {port.datapath: port.network for port in self.ports.values() if port.network}
        needed: dict[str, set[str]] = {}
        for port in self.ports.values():
            router_port = self.ports.get(port.name.removeprefix("cr-"), port)
            switch = self.ports.get(router_port.peer, port).datapath
            if port.chassis and switch in network_of:
                needed.setdefault(port.chassis, set()).add(network_of[switch])
        return needed

    def dead_end_port(self, port: str, address: str) -> str:
        """Return the router port whose network contains ``address``, if nothing behind it can have that address.

        ``port`` is any port of the router. Returns "" if something may have the address, or if that is unknown.
        """
        router = self._datapath_of(port)
        for candidate in self.ports.values():
            if candidate.datapath == router and _has_network_of(candidate, address):
                is_dead_end = self._has_only_known_addresses(candidate.peer) and not self.owners(
                    candidate.peer, address
                )
                return candidate.name if is_dead_end else ""
        return ""

    def _has_only_known_addresses(self, port: str) -> bool:
        """Return whether the switch of a port delivers packets only to the addresses of its ports."""
        switch = self._datapath_of(port)
        return bool(switch) and all(
            other.type in ("", "patch") and not other.any_address
            for other in self.ports.values()
            if other.datapath == switch
        )

    def owners(self, port: str, address: str) -> Sequence[str]:
        """Return the ports that have ``address`` on the switch of ``port``."""
        return self._claimed.get(self._datapath_of(port), {}).get(_canonical(address) or address, ())

    def routed(self, port: str, address: str) -> Sequence[str]:
        """Return the ports that have ``address`` on a switch that shares a router with the switch of ``port``."""
        switches = self._neighbours.get(self._datapath_of(port), ())
        return [
            name for switch in switches for name in self._claimed.get(switch, {}).get(_canonical(address), ())
        ]

    def virtual(self, port: str, address: str) -> PortBinding | None:
        """Return the virtual port with ``address`` on the switch of ``port``, or on another of its router."""
        switch = self._datapath_of(port)
        switches = {switch, *self._neighbours.get(switch, ())}
        address = _canonical(address)
        for candidate in self.ports.values():
            if (
                candidate.type == "virtual"
                and address in candidate.addresses
                and candidate.datapath in switches
            ):
                return candidate
        return None

    @cached_property
    def conflicts(self) -> Mapping[tuple[str, str], tuple[str, ...]]:
        """The ports that have the same IP or MAC address, by switch and address."""
        return {
            (switch, address): names
            for switch, owners in self._claimed.items()
            for address, names in owners.items()
            if len(names) > 1
        }

    @cached_property
    def _claimed(self) -> Mapping[str, Mapping[str, tuple[str, ...]]]:
        """The ports that have an IP or MAC address, by switch and then by address."""
        by_switch: dict[str, dict[str, tuple[str, ...]]] = {}
        for port in self.ports.values():
            alone = (port.name,)
            for switch, address in self._claims(port):
                owners = by_switch.setdefault(switch, {})
                if port.name not in owners.setdefault(address, alone):
                    owners[address] += alone
        return by_switch

    def _claims(self, port: PortBinding) -> list[tuple[str, str]]:
        """Return the switch and each address for which a port replies to ARP. For a virtual port, a parent does."""
        claims = []
        if port.type == "":
            claims = [(port.datapath, address) for address in (*port.addresses, port.mac) if address]
        if port.peer and (switch := self._datapath_of(port.peer)) and port.is_router_port:
            claims += [(switch, address.partition("/")[0]) for address in (port.mac, *port.addresses)]
        return claims

    @cached_property
    def _neighbours(self) -> Mapping[str, set[str]]:
        """The switches that share a router with each switch."""
        switches_of_router: dict[str, set[str]] = {}
        for port in self.ports.values():
            peer = self.ports.get(port.peer)
            if peer is not None and peer.is_router_port:
                switches_of_router.setdefault(peer.datapath, set()).add(port.datapath)
        neighbours: dict[str, set[str]] = {}
        for switches in switches_of_router.values():
            for switch in switches:
                neighbours.setdefault(switch, set()).update(switches)
        return neighbours

    def _datapath_of(self, name: str) -> str:
        """Return the switch or router of a port; "" for an unknown port."""
        port = self.ports.get(name)
        return "" if port is None else port.datapath


def _has_network_of(port: PortBinding, address: str) -> bool:
    return any("/" in network and in_networks(address, network) for network in port.addresses)


def port_bindings(
    cluster: Cluster, *, max_age: float = MAX_AGE, contents: Database | None = None
) -> PortBindings:
    """Return the logical ports of a cluster, or of its southbound ``contents``. Raises ClusterError."""

    def fetch() -> PortBindings:
        origin = _read_table(cluster, max_age) if contents is None else contents.table(_ALL_PORTS.table)
        if (previous := cluster.cache.peek(_KEY)) is not None and previous.value.origin is origin:
            return cast("PortBindings", previous.value)
        if (
            cluster.live
            and previous
            and isinstance(origin, Table)
            and isinstance(previous.value.origin, Table)
        ):
            return _updated(cluster, previous.value.ports, previous.value.origin, origin)
        rows = origin.rows(_COLUMNS) if isinstance(origin, Table) else origin
        newer_addresses = {} if cluster.live else _northbound_addresses(cluster)
        return PortBindings(_bindings(cluster, rows, newer_addresses), origin)

    cached_age = max_age if cluster.live else inf
    return cluster.cache.get(_KEY, fetch, max_age=cached_age if contents is None else 0.0).value


def _updated(cluster: Cluster, earlier: Mapping[str, PortBinding], old: Table, new: Table) -> PortBindings:
    """Return the ports of a table, given those of an older one. Only the rows that differ are decoded."""
    ports = dict(earlier)
    for row in old.without(new).rows(("logical_port",)):
        ports.pop(row["logical_port"], None)
    return PortBindings(ports | _bindings(cluster, new.without(old).rows(), {}), new)


def _read_table(cluster: Cluster, max_age: float) -> Table | list[Row]:
    """Return the table of the copy if that is here, so that no decoded rows are kept; else a server's rows."""
    if not cluster.live or (cluster.replicators["sb"].replica and is_local(cluster, [_ALL_PORTS], max_age)):
        return cluster.database("sb", max_age=max_age).table(_ALL_PORTS.table)
    return cluster.select([_ALL_PORTS], max_age=max_age)[0].value


def current_bindings(cluster: Cluster, names: Iterable[str]) -> PortBindings:
    """Return the logical ports of a cluster, with the ports ``names`` up to date. Raises ClusterError."""
    bindings = port_bindings(cluster)
    cached = cluster.cache.peek(_KEY)
    if not cluster.live or cached is None or cached.age < SINGLE_PORT_AGE:
        return bindings
    ports = dict(bindings.ports)
    for name in filter(None, names):
        ports.pop(name, None)
        ports |= _bindings(cluster, _rows_of_port(cluster, name, _COLUMNS), {})
    return PortBindings(ports)


def _rows_of_port(cluster: Cluster, name: str, columns: Sequence[str]) -> list[Row]:
    where = (f'logical_port="{name}"',)
    return cluster.rows("sb", "Port_Binding", columns, where=where, max_age=SINGLE_PORT_AGE).value


def _bindings(
    cluster: Cluster, rows: Iterable[Row], newer_addresses: Mapping[str, tuple[str, ...]]
) -> dict[str, PortBinding]:
    ports = (_binding(_with_migration(cluster, row), newer_addresses) for row in rows)
    return {port.name: port for port in ports}


def _with_migration(cluster: Cluster, row: Row) -> Row:
    """Return the row of a port. For a migrating VM, add its new chassis after the old one, and its activation.

    The column ``additional_chassis`` exists only since OVN 22.06, so just these few rows are read with all columns.
    """
    options = row["options"]
    if not options or "," not in options.get("requested-chassis", ""):
        return row
    full_rows = [row] if "additional_chassis" in row else _rows_of_port(cluster, row["logical_port"], ())
    additional = [chassis for full_row in full_rows for chassis in many(full_row.get("additional_chassis"))]
    is_activated = bool(additional and options.get("additional-chassis-activated"))
    is_blocked = additional and not is_activated and not many(row["chassis"])
    return row | {
        "chassis": (*many(row["chassis"]), *additional),
        "awaits": options.get("activation-strategy", "") if is_blocked else "",
        "is_activated": is_activated,
    }


def _binding(row: Row, newer_addresses: Mapping[str, tuple[str, ...]]) -> PortBinding:
    name = intern(row["logical_port"])
    entries = list(map(canonical_port_entry, many(row["mac"])))
    chassis = many(row["chassis"])
    macs = [entry.split()[0] for entry in entries if entry.count(":") >= 5]
    addresses = newer_addresses.get(name) or _ip_addresses(entries)
    if not row["type"] and "/" in "".join(addresses):  # only a router's port has networks
        addresses = split_addresses(",".join(addresses))
    binding = PortBinding(
        name=name,
        type=row["type"] or "",
        datapath=intern(row["datapath"] or ""),
        bound=bool(chassis),
        addresses=addresses,
        mac=intern(macs[0]) if macs else "",
        parent=row["virtual_parent"] or "",
        chassis=intern(chassis[0]) if chassis else "",
        copied_to=chassis[1:],
        awaits=row.get("awaits", ""),
        is_activated=row.get("is_activated", False),
        tag=row["tag"] or 0,
        any_address="unknown" in entries,
        is_down=row.get("up") is False,
    )
    return _with_options(binding, row["options"]) if row["options"] else binding


def _with_options(binding: PortBinding, options: Mapping[str, str]) -> PortBinding:
    virtual_ips = tuple(filter(None, map(_canonical, _list_option(options, "virtual-ip"))))
    return replace(
        binding,
        addresses=virtual_ips or binding.addresses,
        peer=options.get("peer", ""),
        parents=_list_option(options, "virtual-parents"),
        hosts=_list_option(options, "requested-chassis"),
        network=options.get("network_name", ""),
    )


def _list_option(options: Mapping[str, str], name: str) -> tuple[str, ...]:
    return tuple(filter(None, options[name].split(","))) if name in options else ()


def _northbound_addresses(cluster: Cluster) -> dict[str, tuple[str, ...]]:
    """Return the addresses of each port in a saved northbound database, which ovn-northd may not have copied yet."""
    with before_fallback(KoError):  # the ports keep their southbound addresses
        table = cluster.database("nb").table("Logical_Switch_Port")
        return {
            str(row["name"]): _ip_addresses(
                map(canonical_port_entry, (*many(row["addresses"]), *many(row["dynamic_addresses"])))
            )
            for row in table.rows(("name", "addresses", "dynamic_addresses"))
        }
    return {}


def _ip_addresses(entries: Iterable[str]) -> tuple[str, ...]:
    """Return the IP addresses in canonical entries of the form ``MAC IP IP ...``, with any prefix lengths."""
    words = [word for entry in entries for word in entry.split()[1:]]
    return tuple([intern(word) for word in words if packed(word.partition("/")[0])])


def _canonical(text: str) -> str:
    """Return an IP address in its canonical form, with any prefix length; "" for other text."""
    return canonical_text(text) if packed(text.partition("/")[0]) else ""


def last_bindings(cluster: Cluster) -> PortBindings | None:
    """Return the last result of :func:`port_bindings`, or None. Nothing is read."""
    cached = cluster.cache.peek(_KEY)
    return cached.value if cached else None


def forget_bindings(cluster: Cluster) -> None:
    """Make :func:`port_bindings` read the table again."""
    cluster.cache.forget(_KEY)


def port_with_key(cluster: Cluster, datapath: str, tunnel_key: int) -> str:
    """Return the port with a tunnel key in the datapath with a UUID, or "". Raises ClusterError."""
    where = (f"tunnel_key={tunnel_key}", f"datapath={datapath}")
    rows = cluster.rows("sb", "Port_Binding", ("logical_port",), where=where, max_age=TUNNEL_KEY_AGE).value
    return str(rows[0]["logical_port"]) if rows else ""
