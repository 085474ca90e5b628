"""The kernel routes and network devices of a node or pod, from ip(8)."""

from __future__ import annotations

import json
import re
from typing import NamedTuple

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.tool_errors import require_success
from ko_tui.backend.source import Cancel, PodRef
from ko_tui.util.regex import regex

# The errors of "ip route get". The last two stand for blackhole and prohibit routes.
NO_ROUTE = ("unreachable", "No route to host", "Invalid argument", "Permission denied")
_LINK = regex(r"(\d+): ([^:@\s]+)[:@].* mtu (\d+)")
_UP = regex(r"[^\n]*[<,]UP[,>]")
_ADDRESS = regex(r"^ +inet6? ([0-9a-f.:]+)", re.MULTILINE)


class KernelRoute(NamedTuple):
    """``hop`` is the address that must reply to ARP or NDP, and ``source`` the sender's. All are "" without a route."""

    hop: str = ""
    interface: str = ""
    source: str = ""


class Link(NamedTuple):
    """A network device. It has ``addresses`` only if it is up and was printed by ``ip addr show``."""

    number: int
    name: str
    mtu: int
    addresses: tuple[str, ...] = ()


def parse_links(text: str) -> list[Link]:
    """Return the devices in the output of ``ip link show`` or ``ip addr show``."""
    links = []
    for section in re.split(r"^(?=\d+: )", text, flags=re.MULTILINE):
        if heading := _LINK.match(section):
            number, name, mtu = heading.groups()
            addresses = tuple(_ADDRESS.findall(section)) if _UP.match(section) else ()
            links.append(Link(int(number), name, int(mtu), addresses))
    return links


def in_netns(netns: str, *argv: str) -> tuple[str, ...]:
    """Return a command that runs in a network namespace, given by its path; "" is that of the container."""
    return ("nsenter", f"--net={netns}", *argv) if netns else argv


def route_to(
    cluster: Cluster,
    pod: PodRef,
    target: str,
    *,
    source: str = "",
    netns: str = "",
    cancel: Cancel | None = None,
) -> KernelRoute:
    """Return the route to an address in the network of a container, or in ``netns``. Raises ClusterError.

    ``source`` is the sender's address, by which a routing rule can select another table.
    """
    argv = ["ip", "-j", "route", "get", target]
    if source:
        argv += ["from", source]
    run = cluster.run(pod, in_netns(netns, *argv), timeout=15, cancel=cancel)
    if any(message in run.stderr for message in NO_ROUTE) or not require_success(run).stdout.strip():
        return KernelRoute()
    route = json.loads(run.stdout)[0]
    return KernelRoute(
        str(route.get("gateway", target)), str(route.get("dev", "")), str(route.get("prefsrc", ""))
    )
