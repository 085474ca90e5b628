"""The routes and devices that the kernel of a node or pod has, as ip(8) prints them."""

from __future__ import annotations

import json
import re
from typing import NamedTuple

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.tool_errors import require_success
from ko_tui.backend.source import Cancel, PodRef
from ko_tui.util.regex import regex

# Also for blackhole and prohibit.
NO_ROUTE = ("unreachable", "No route to host", "Invalid argument", "Permission denied")


class KernelRoute(NamedTuple):
    """``hop``: the address that must reply to ARP or NDP requests. ``source``: its own. All are "" without a route."""

    hop: str = ""
    interface: str = ""
    source: str = ""


class Link(NamedTuple):
    """A network device with its addresses: none when it is down, nor from ``ip link show``."""

    number: int
    name: str
    mtu: int
    addresses: tuple[str, ...] = ()


_LINK = regex(r"(\d+): ([^:@\s]+)[:@].* mtu (\d+)")
_UP = regex(r"[^\n]*[<,]UP[,>]")
_ADDRESS = regex(r"^ +inet6? ([0-9a-f.:]+)", re.MULTILINE)


def parse_links(text: str) -> list[Link]:
    """Return the devices that ``ip link show`` or ``ip addr show`` printed."""
    parts = re.split(r"^(?=\d+: )", text, flags=re.MULTILINE)
    found = ((_LINK.match(part), part) for part in parts)
    return [
        Link(int(m[1]), m[2], int(m[3]), tuple(_ADDRESS.findall(part)) if _UP.match(part) else ())
        for m, part in found
        if m
    ]


def in_netns(netns: str, *argv: str) -> tuple[str, ...]:
    """Return a command as it runs in a network namespace; "" is that of the container."""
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
    """Return the route to an address in the network of a container, or in ``netns``. Raises ClusterError kinds.

    ``source``: the address of its own from which packets are sent, by which a rule may choose another table.
    """
    argv = in_netns(netns, "ip", "-j", "route", "get", target, *(("from", source) if source else ()))
    run = cluster.run(pod, argv, timeout=15, cancel=cancel)
    if any(words in run.stderr for words in NO_ROUTE) or not require_success(run).stdout.strip():
        return KernelRoute()
    route = json.loads(run.stdout)[0]
    return KernelRoute(
        str(route.get("gateway", target)), str(route.get("dev", "")), str(route.get("prefsrc", ""))
    )
