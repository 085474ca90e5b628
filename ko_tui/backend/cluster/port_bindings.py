"""Where the logical ports of a cluster are bound, and which addresses they have (ovn-sb(5), Port_Binding)."""

from __future__ import annotations

import socket
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cached_property, lru_cache

from msgspec import Struct

from ko_tui.backend.cluster.addresses import in_networks
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.errors import KoError
from ko_tui.ovn.ovsdb.file import Database
from ko_tui.ovn.ovsdb.rows import Row, many

MAX_AGE = 30.0  # seconds for which the bindings are used again
ON_A_NODE = frozenset({"", "l3gateway", "l2gateway", "chassisredirect", "virtual", "external"})
"""Port types that carry packets only where a chassis has claimed them."""
_CURRENT = 5.0  # seconds for which single ports are used again
_COLUMNS = ("logical_port", "type", "datapath", "chassis", "mac", "options", "virtual_parent", "tag")


class PortBinding(Struct, frozen=True):
    """A logical port. ``bound`` says whether a chassis has claimed it, ``datapath`` is the row's UUID.

    A virtual port (a VIP) has an address that one of its ``parents`` claims: ``parent``, "" when none has.
    ``hosts`` are the nodes that may claim it (requested-chassis), two while a VM is migrated; () stands for all.
    """

    name: str
    type: str
    datapath: str
    bound: bool
    addresses: tuple[str, ...]
    mac: str = ""
    peer: str = ""
    parents: tuple[str, ...] = ()
    parent: str = ""
    hosts: tuple[str, ...] = ()
    chassis: str = ""  # UUID of the row
    copied_to: tuple[str, ...] = ()  # further chassis, while a VM is migrated
    awaits: str = ""  # the packet that must come from the VM's new node before it gets any: rarp, garp or na
    network: str = ""  # the physical network of a localnet port
    tag: int = 0  # its VLAN
    any_address: bool = False  # it also gets packets for addresses that no port has

    @property
    def needs_node(self) -> bool:
        """Whether the port is on no node although its type needs one."""
        return self.type in ON_A_NODE and not self.bound

    def other_requested_hosts(self, node: str) -> str:
        """Return the nodes that may claim the port where its own ``node`` may not; "" when it may."""
        return ", ".join(self.hosts) if node and node not in self.hosts else ""


class PortBindings:
    """All logical ports of a cluster by name."""

    def __init__(self, ports: Mapping[str, PortBinding]) -> None:
        self.ports = ports
        # Where no node runs ovn-controller, as in a database made for a test, no port can be bound.
        self._any_bound = any(port.bound for port in ports.values())
        self._outward = {port.datapath: port.name for port in ports.values() if port.type == "localnet"}
        self.networks = {port.name: port.network for port in ports.values() if port.network}

    def is_unbound(self, name: str) -> bool:
        """Return whether a port is on no node although it needs one; False for an unknown port."""
        port = self.ports.get(name)
        return (
            port is not None and port.needs_node and self._any_bound and not self.localnet_of_external(name)
        )

    def gateway(self, port: str, name: str) -> PortBinding | None:
        """Return the router's port on the switch of ``port``: the one called ``name``, else the first."""
        here = self.ports.get(port)
        serving = (
            one
            for one in self.ports.values()
            if any("/" in address for address in one.addresses)
            and (peer := self.ports.get(one.peer)) is not None
            and here is not None
            and peer.datapath == here.datapath
        )
        return self.ports.get(name) or next(serving, None)

    def localnet_of(self, name: str) -> str:
        """Return the port by which the switch of a port, or behind a router's, is connected to the physical network.

        Returns "" when it is not.
        """
        port = self.ports.get(name)
        return self._outward.get(self.ports.get(port.peer, port).datapath, "") if port is not None else ""

    def localnet_of_external(self, name: str) -> str:
        """Return the localnet port by which packets go to an external port without a node; "" for other ports."""
        port = self.ports.get(name)
        outside = port is not None and port.type == "external" and not port.bound
        return self._outward.get(port.datapath, "") if outside and port else ""

    def networks_needed(self) -> dict[str, set[str]]:
        """Return UUID of a chassis -> the physical networks on which it has a port or a gateway."""
        networks = {port.datapath: port.network for port in self.ports.values() if port.network}
        found: dict[str, set[str]] = {}
        for port in self.ports.values():
            router = self.ports.get(port.name.removeprefix("cr-"), port)
            switch = self.ports.get(router.peer, port).datapath
            if port.chassis and switch in networks:
                found.setdefault(port.chassis, set()).add(networks[switch])
        return found

    def unbound(self) -> list[PortBinding]:
        """Return every port that is on no node although it needs one."""
        return [port for port in self.ports.values() if self.is_unbound(port.name)]

    def dead_end_port(self, port: str, address: str) -> str:
        """Return the router port behind which nothing can have ``address``: no port there does, and none is open.

        ``port`` is any port of that router. Returns "" where something may have it, or where that is unknown.
        """
        router = self.ports[port].datapath if port in self.ports else ""
        for one in self.ports.values():
            if one.datapath != router or not any(
                "/" in own and in_networks(address, own) for own in one.addresses
            ):
                continue
            peer = self.ports.get(one.peer)
            here = [other for other in self.ports.values() if peer and other.datapath == peer.datapath]
            is_open = any(other.any_address or other.type not in ("", "patch") for other in here)
            return "" if is_open or not here or self.owners(one.peer, address) else one.name
        return ""

    def owners(self, port: str, address: str) -> Sequence[str]:
        """Return the ports that have ``address`` on the switch of ``port``."""
        found = self.ports.get(port)
        return self.claimed.get((found.datapath, _canonical(address) or address), ()) if found else ()

    def routed(self, port: str, address: str) -> Sequence[str]:
        """Return the ports that have ``address`` on a switch whose router also serves the switch of ``port``."""
        found = self.ports.get(port)
        switches = self._neighbours.get(found.datapath, ()) if found else ()
        return [name for one in switches for name in self.claimed.get((one, _canonical(address)), ())]

    @cached_property
    def _neighbours(self) -> Mapping[str, set[str]]:
        """Switch -> the switches that share a router with it."""
        behind: dict[str, set[str]] = {}  # router -> its switches
        for port in self.ports.values():
            peer = self.ports.get(port.peer)
            if peer is not None and any("/" in address for address in peer.addresses):
                behind.setdefault(peer.datapath, set()).add(port.datapath)
        neighbours: dict[str, set[str]] = {}
        for switches in behind.values():
            for switch in switches:
                neighbours.setdefault(switch, set()).update(switches)
        return neighbours

    def virtual(self, port: str, address: str) -> PortBinding | None:
        """Return the virtual port that has ``address`` on the switch of ``port``, or on another of its router."""
        found = self.ports.get(port)
        wanted = _canonical(address)
        switches = {found.datapath, *self._neighbours.get(found.datapath, ())} if found else ()
        virtual = (one for one in self.ports.values() if one.type == "virtual" and wanted in one.addresses)
        return next((one for one in virtual if one.datapath in switches), None)

    def shared(self) -> dict[str, list[tuple[str, ...]]]:
        """Return address -> the groups of ports that have it on one switch, for every address with several ports."""
        groups: dict[str, list[tuple[str, ...]]] = {}
        for (_, address), names in self.claimed.items():
            if len(names) > 1:
                groups.setdefault(address, []).append(tuple(names))
        return groups

    @cached_property
    def claimed(self) -> Mapping[tuple[str, str], list[str]]:
        """Switch and address -> the ports that have it."""
        owners: dict[tuple[str, str], list[str]] = {}
        for port in self.ports.values():
            for place in self._claims(port):
                names = owners.setdefault(place, [])
                if port.name not in names:
                    names.append(port.name)
        return owners

    def _claims(self, port: PortBinding) -> Iterator[tuple[str, str]]:
        """Yield switch and address of everything that answers ARP as this port. A virtual port's parents share its."""
        if port.type == "":
            yield from ((port.datapath, address) for address in (*port.addresses, port.mac) if address)
        peer = self.ports.get(port.peer)
        # A router's port answers on its switch.
        if peer is not None and any("/" in address for address in port.addresses):
            yield from ((peer.datapath, address.partition("/")[0]) for address in (port.mac, *port.addresses))


def port_bindings(
    cluster: Cluster, *, max_age: float = MAX_AGE, contents: Database | None = None
) -> PortBindings:
    """Return the logical ports of a cluster, or of its southbound ``contents``. Raises ClusterError kinds."""

    def ask() -> PortBindings:
        if contents is not None or not cluster.live:
            rows = (contents or cluster.saved_southbound()).find("Port_Binding", _COLUMNS)
        else:
            rows = cluster.rows("sb", "Port_Binding", _COLUMNS, max_age=max_age).value
        newer = {} if cluster.live else _northbound_addresses(cluster)
        ports = (_binding(_with_chassis(cluster, row), newer) for row in rows)
        return PortBindings({port.name: port for port in ports})

    age = 0.0 if contents is not None else max_age if cluster.live else float("inf")
    return cluster.cache.get("port-bindings", ask, max_age=age).value


def current_bindings(cluster: Cluster, names: Iterable[str]) -> PortBindings:
    """Return the logical ports of a cluster, those called ``names`` as they are now. Raises ClusterError kinds."""
    known = port_bindings(cluster)
    answer = cluster.cache.peek("port-bindings")
    if not cluster.live or answer is None or answer.age < _CURRENT:
        return known
    ports = dict(known.ports)
    for name in filter(None, names):
        where = (f'logical_port="{name}"',)
        rows = cluster.rows("sb", "Port_Binding", _COLUMNS, where=where, max_age=_CURRENT).value
        ports.pop(name, None)
        ports |= {port.name: port for port in (_binding(_with_chassis(cluster, row), {}) for row in rows)}
    return PortBindings(ports)


def _with_chassis(cluster: Cluster, row: Row) -> Row:
    """Return the row of a port; of a VM that is migrated, with all nodes that have its interface, the old one first.

    ``additional_chassis`` exists since OVN 22.06, so only the few rows that need it are read with all columns.
    """
    if "," not in str((row["options"] or {}).get("requested-chassis", "")):
        return row
    where = (f'logical_port="{row["logical_port"]}"',)
    whole = cluster.rows("sb", "Port_Binding", where=where, max_age=_CURRENT).value
    further = [one for found in whole for one in many(found.get("additional_chassis"))]
    options = row["options"] or {}
    is_active = many(row["chassis"]) or options.get("additional-chassis-activated")
    awaits = options.get("activation-strategy", "") if further and not is_active else ""
    return row | {"chassis": (*many(row["chassis"]), *further), "awaits": awaits}


def _binding(row: Row, newer: Mapping[str, tuple[str, ...]]) -> PortBinding:
    name = str(row["logical_port"])
    options = row["options"] or {}
    texts = [str(text) for text in many(row["mac"])]
    wanted = str(options.get("requested-chassis", ""))
    chassis = [str(one) for one in many(row["chassis"])]
    virtual = tuple(filter(None, map(_canonical, str(options.get("virtual-ip", "")).split(","))))
    return PortBinding(
        name,
        str(row["type"] or ""),
        str(row["datapath"]),
        bool(chassis),
        virtual or newer.get(name) or _addresses(texts),
        next((text.split()[0] for text in texts if text.count(":") >= 5), ""),
        str(options.get("peer", "")),
        tuple(filter(None, str(options.get("virtual-parents", "")).split(","))),
        next((str(parent) for parent in many(row["virtual_parent"])), ""),
        tuple(filter(None, wanted.split(","))),
        chassis=next(iter(chassis), ""),
        copied_to=tuple(chassis[1:]),
        awaits=str(row.get("awaits", "")),
        network=str(options.get("network_name", "")),
        tag=next(map(int, many(row["tag"])), 0),
        any_address="unknown" in texts,
    )


def _northbound_addresses(cluster: Cluster) -> dict[str, tuple[str, ...]]:
    """Return port -> addresses as a saved northbound database has them: ovn-northd may not have copied them yet."""
    try:
        rows = cluster.rows("nb", "Logical_Switch_Port", ("name", "addresses", "dynamic_addresses")).value
    except KoError:
        return {}
    return {
        str(row["name"]): _addresses((*many(row["addresses"]), *many(row["dynamic_addresses"])))
        for row in rows
    }


def _addresses(texts: Sequence[object]) -> tuple[str, ...]:
    """Return the IP addresses of ``MAC IP IP ...``, with their prefix lengths where they have some."""
    words = [word for text in texts for word in str(text).split()[1:]]
    return tuple(address for word in words if (address := _canonical(word)))


@lru_cache(10_000)
def _canonical(text: str) -> str:
    address, slash, length = text.partition("/")
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    with suppress(OSError, ValueError):
        return f"{socket.inet_ntop(family, socket.inet_pton(family, address))}{slash}{length}"
    return ""
