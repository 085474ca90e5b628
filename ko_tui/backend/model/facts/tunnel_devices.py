"""Check what the tunnels of the kernel datapath need from a node: a device that is up, and a route to each peer.

The Interface rows of the tunnels show neither: they stay up while the device is down or deleted. The UDP socket exists
exactly while the device is up, and a listener on the port may be another program's (Linux 6.1, Open vSwitch 3.1).
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from ipaddress import IPv4Network, IPv6Network, ip_address, ip_network
from itertools import takewhile
from typing import Any, Literal, NamedTuple

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.access.guard.modes import STRICT
from ko_tui.backend.model.facts.routes import Link, parse_links, route_to
from ko_tui.backend.model.facts.switch_ports import SwitchPort, switch_ports
from ko_tui.backend.model.unread import omitted_by_strict_mode
from ko_tui.util.regex import regex

# The type of a tunnel, cut to five letters, and its port (Open vSwitch 3.5, lib/netdev-vport.c).
TUNNEL_DEVICE = regex(r"(genev|vxlan|stt)_sys_\d+")
TUNNEL_OVERHEAD = {"geneve": 58, "vxlan": 50, "stt": 72}  # bytes that a tunnel over IPv4 adds to a packet
# The kernel datapath has one device for all tunnels of a type. It shows their inner packets.
TUNNEL_DEVICES = {"geneve": "genev_sys_6081", "vxlan": "vxlan_sys_4789"}
_TIMEOUT = 5  # seconds
_MAX_CONFIRMED = 4  # routes of a node that are confirmed with the kernel
_ROUTE = regex(r"(?m)^(unreachable |blackhole |prohibit |local )?(default|[\da-f]*[.:][\da-f.:/]+) (.*)")


class BrokenDevice(NamedTuple):
    """A tunnel device that passes no packets. ``error`` is why Open vSwitch has ``failed`` to create it."""

    name: str
    state: Literal["down", "missing", "failed"]
    error: str = ""

    @property
    def port(self) -> str:
        """The UDP port on which it should listen."""
        return self.name.rpartition("_")[2]


class _Route(NamedTuple):
    network: IPv4Network | IPv6Network
    forwards: bool  # False if it rejects packets, or delivers them to the node itself
    is_main: bool  # whether it is in the main table


def read_links(cluster: Cluster, node: str) -> list[Link]:
    """Return the devices of a node with their addresses. Raises ClusterError."""
    run = cluster.run(cluster.ovs(node), ("ip", "addr", "show"), timeout=_TIMEOUT)
    return parse_links(require_success(run).stdout)


def has_kernel_datapath(links: Iterable[Link]) -> bool:
    """Return whether a node's devices include that of the kernel datapath, and not that of the userspace one."""
    names = {link.name for link in links}
    return "ovs-system" in names and "ovs-netdev" not in names


def check_tunnel_device(cluster: Cluster, node: str, links: Sequence[Link]) -> BrokenDevice | None:
    """Return a node's tunnel device if it is broken. Reads the ports only if none is up. Raises ClusterError."""
    if not has_kernel_datapath(links) or any(link.is_up for link in links if TUNNEL_DEVICE.match(link.name)):
        return None
    return broken_device(links, switch_ports(cluster, node, seconds=_TIMEOUT).ports)


def broken_device(links: Sequence[Link], ports: Sequence[SwitchPort]) -> BrokenDevice | None:
    """Return the kernel device that the tunnels among a node's ports need, if it is not up."""
    if not has_kernel_datapath(links):
        return None
    for kind, name in TUNNEL_DEVICES.items():
        devices = [link for link in links if link.name.startswith(f"{kind[:5]}_sys_")]
        if any(device.is_up for device in devices):
            continue
        tunnels = [port for port in ports if port.kind == kind]
        if any(tunnel.number > 0 for tunnel in tunnels):
            return BrokenDevice(devices[0].name, "down") if devices else BrokenDevice(name, "missing")
        # While Open vSwitch retries, the device comes and goes.
        if error := next((tunnel.error for tunnel in tunnels if tunnel.error), ""):
            return BrokenDevice(name, "failed", error)
    return None


def peers_without_route(cluster: Cluster, node: str, addresses: Mapping[str, Collection[str]]) -> set[str]:
    """Return the nodes to whose tunnel addresses a node has no route. Raises KoError, also in strict mode.

    ``addresses`` has those of the node itself and of its peers. This takes one exec, and more only if a table does not
    forward an address, since routing rules decide which table applies. Only the few addresses that the kernel has
    confirmed are reported. A rule that rejects packets by itself is not seen.
    """
    peers = {peer: ips for peer, ips in addresses.items() if peer != node and ips}
    if cluster.options.mode == STRICT:
        raise omitted_by_strict_mode()
    targets = {address for ips in peers.values() for address in ips}
    lacks_route = partial(_lacks_route, cluster, node, sorted(addresses.get(node, ())))
    unrouted = {
        address
        for group in _suspect_groups(cluster, node, targets)[:_MAX_CONFIRMED]
        for address in takewhile(lacks_route, group[:_MAX_CONFIRMED])
    }
    return {peer for peer, ips in peers.items() if unrouted.issuperset(ips)}


def _suspect_groups(cluster: Cluster, node: str, targets: Iterable[str]) -> list[list[str]]:
    """Return the addresses that some table does not forward, grouped by route. Those of the main table come first."""
    tables: dict[int, list[_Route]] = {}
    groups: dict[_Route, list[str]] = {}
    for target in sorted(targets):
        with suppress(ValueError):  # ovn-controller makes no tunnel to what is not an address
            address = ip_address(target)
            if address.version not in tables:
                tables[address.version] = _read_routes(cluster, node, address.version)
            for route in _refusing_routes(
                [route for route in tables[address.version] if address in route.network]
            ):
                groups.setdefault(route, []).append(str(address))
    return [
        groups[route]
        for route in sorted(groups, key=lambda route: (not route.is_main, -route.network.prefixlen))
    ]


def _refusing_routes(matching: Sequence[_Route]) -> list[_Route]:
    """Return those routes to an address that may keep packets from it. ``matching`` has the most specific first.

    VRFs and transparent proxies end their tables with such a default route on purpose.
    """
    main = next(route for route in matching if route.is_main)
    others = (route for route in matching if not route.is_main and route.network.prefixlen)
    return [route for route in (main, *others) if not route.forwards]


def _read_routes(cluster: Cluster, node: str, family: int) -> list[_Route]:
    """Return the routes of all tables, most specific first. The last one stands for "no route" in the main table."""
    argv = ("ip", f"-{family}", "route", "show", "table", "all")
    run = cluster.run(cluster.ovs(node), argv, timeout=_TIMEOUT)
    default = "::/0" if family == 6 else "0.0.0.0/0"
    routes = (
        _Route(
            ip_network(prefix.replace("default", default), strict=False),
            forwards=not kind,
            is_main="table" not in options.split(),
        )
        for kind, prefix, options in _ROUTE.findall(require_success(run).stdout)
    )
    no_route = _Route(ip_network(default), forwards=False, is_main=True)
    return sorted((*routes, no_route), key=lambda route: -route.network.prefixlen)


def _lacks_route(cluster: Cluster, node: str, own_addresses: Iterable[str], target: str) -> bool:
    """Return whether the kernel finds no route out, with or without a source address: a tunnel may have a local_ip."""
    pod = cluster.ovs(node)
    sources = ["", *(address for address in own_addresses if (":" in address) == (":" in target))]
    return not any(route_to(cluster, pod, target, source=source).leaves for source in sources)


def mtu_facts(links: Iterable[Link], nic: str, tunnel_type: str = "geneve") -> dict[str, Any]:
    """Return the facts of the finding ``mtu.ovn0``.

    ``inner`` is the MTU of pods and ``outer`` that of the tunnel device ``nic``, each 0 if the device is missing.
    ``highest`` is the largest MTU that pods may have.
    """
    mtus = {link.name: link.mtu for link in links}
    outer = mtus.get(nic, 0)
    return {
        "inner": mtus.get("ovn0", 0),
        "nic": nic,
        "outer": outer,
        "highest": outer - TUNNEL_OVERHEAD.get(tunnel_type, 0),
    }
