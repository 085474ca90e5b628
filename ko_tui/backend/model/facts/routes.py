"""The kernel routes and network devices of a node or pod, from ip(8)."""

import json
import re
from collections.abc import Iterable
from ipaddress import IPv4Address, IPv6Address
from typing import NamedTuple

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.access.source import PodRef
from ko_tui.errors import ClusterError
from ko_tui.ovn.addresses import parse_address
from ko_tui.ovn.ovsdb.database import DECODE_ERRORS
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex

# The errors of "ip route get". The last two stand for blackhole and prohibit routes.
NO_ROUTE = ("unreachable", "No route to host", "Invalid argument", "Permission denied")
_LINK = regex(r"(\d+): ([^:@\s]+)[:@].* mtu (\d+)")
_UP = regex(r"[^\n]*[<,]UP[,>]")
_MAC = regex(r"\blink/ether (\S+)")
_PEER = regex(r"@if(\d{1,10}):")
_MASTER = regex(r" master (\S+)")
_ADDRESS = regex(r"^ +inet6? ([0-9a-f.:]+)", re.MULTILINE)


class KernelRoute(NamedTuple):
    """``hop`` is the address that must reply to ARP or NDP, and ``source`` the sender's. All are "" without a route."""

    hop: str = ""
    interface: str = ""
    source: str = ""
    mtu: int = 0  # if the route has its own, set or learned from an ICMP error

    @property
    def is_local(self) -> bool:
        """Whether the destination is an address of the sender itself."""
        return self.interface == "lo"

    @property
    def leaves(self) -> bool:
        """Whether there is a route, and it leads out of the sender."""
        return bool(self.interface) and not self.is_local


class Link(NamedTuple):
    """A network device. It has ``addresses`` only if it is up and was printed by ``ip addr show``."""

    number: int
    name: str
    mtu: int
    addresses: tuple[str, ...] = ()
    is_up: bool = True  # by its administrative state
    has_carrier: bool = True
    master: str = ""
    mac: str = ""
    uses_arp: bool = True
    has_xdp: bool = False
    deprecated: tuple[str, ...] = ()  # the addresses that IPv6 avoids as a source
    peer_number: int = 0  # of its veth peer or parent, if that is in another network namespace


def parse_links(text: str) -> list[Link]:
    """Return the devices in the output of ``ip link show`` or ``ip addr show``."""
    links = []
    for section in re.split(r"^(?=\d+: )", text, flags=re.MULTILINE):
        if heading := _LINK.match(section):
            number, name, mtu = heading.groups()
            is_up = bool(_UP.match(section))
            addresses = tuple(_ADDRESS.findall(section)) if is_up else ()
            line = section.partition("\n")[0]
            master = "".join(_MASTER.findall(line))
            mac = "".join(_MAC.findall(section)[:1])
            links.append(
                Link(
                    int(number),
                    name,
                    int(mtu),
                    addresses,
                    is_up,
                    "NO-CARRIER" not in line,
                    master,
                    mac,
                    "NOARP" not in line,
                    f" mtu {mtu} xdp" in line,
                    tuple(re.findall(r"inet6 ([\da-f:]+).* deprecated", section)),
                    int("".join(_PEER.findall(line)[:1]) or 0),
                )
            )
    return links


def devices_by_address(links: Iterable[Link]) -> dict[IPv4Address | IPv6Address | None, Link]:
    """Return the device that has each address."""
    return {parse_address(address): link for link in links for address in link.addresses}


def in_netns(netns: str, *argv: str) -> tuple[str, ...]:
    """Return a command that runs in a network namespace, given by its path; "" is that of the container."""
    return ("nsenter", f"--net={netns}", *argv) if netns else argv


def route_to(
    cluster: Cluster,
    pod: PodRef,
    target: str,
    *,
    source: str = "",
    udp_port: int = 0,
    netns: str = "",
) -> KernelRoute:
    """Return the route to an address in the network of a container, or in ``netns``. Raises ClusterError.

    A routing rule can select another table by the sender's address ``source``, or by the destination ``udp_port``.
    """
    argv = ["ip", "-j", "route", "get", target]
    if source:
        argv += ["from", source]
    if udp_port:
        argv += ["ipproto", "udp", "dport", str(udp_port)]
    run = cluster.run(pod, in_netns(netns, *argv), timeout=15)
    if any(message in run.stderr for message in NO_ROUTE) or not require_success(run).stdout.strip():
        return KernelRoute()
    try:
        route = json.loads(run.stdout)[0]
        mtu = next((int(metrics["mtu"]) for metrics in route.get("metrics", ()) if "mtu" in metrics), 0)
    except DECODE_ERRORS:
        raise ClusterError(tr("The output of {program} has an unknown format.", program="ip")) from None
    return KernelRoute(
        str(route.get("gateway", target)), str(route.get("dev", "")), str(route.get("prefsrc", "")), mtu
    )
