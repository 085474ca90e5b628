"""Read the routes, neighbours and settings of a node's or pod's kernel."""

from __future__ import annotations

from collections.abc import Collection

from msgspec import Struct

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.routes import KernelRoute, in_netns, route_to
from ko_tui.backend.finding import Finding
from ko_tui.backend.follow.model import cause
from ko_tui.backend.source import PodRef
from ko_tui.errors import KoError

_TIMEOUT_SECONDS = 10


class Neighbour(Struct, frozen=True):
    """An entry of the ARP or NDP table."""

    mac: str  # "" if it is not known
    is_unreachable: bool


class Kernel(Struct, frozen=True):
    """The network namespace of a node or pod, and the container that runs commands in it.

    What it reads only refines the cause of a loss, and tools such as nft may not be installed. So a command that
    cannot run yields no evidence, not an error.
    """

    name: str
    node: str
    pod: PodRef
    netns: str = ""  # to enter from ``pod``; "" for a node
    interface: str = ""  # where packets arrive; "" if it is not known

    @classmethod
    def of_node(cls, cluster: Cluster, node: str) -> Kernel:
        """Return the kernel of a node. Raises ClusterError if the node has no Open vSwitch pod."""
        return cls(node, node, cluster.ovs(node))

    def read(self, cluster: Cluster, *argv: str) -> str:
        """Return the output of a command, whatever its exit status; "" if it cannot run."""
        try:
            return cluster.run(self.pod, in_netns(self.netns, *argv), timeout=_TIMEOUT_SECONDS).stdout
        except KoError:
            return ""

    def sysctl(self, cluster: Cluster, name: str) -> str:
        """Return the value of a setting such as ``net.ipv4.ip_forward``; "" if it cannot be read."""
        return self.read(cluster, "cat", f"/proc/sys/{name.replace('.', '/')}").strip()

    def route(self, cluster: Cluster, target: str, source: str = "") -> KernelRoute | None:
        """Return the route to an address; None if it cannot be read. Without a route, its ``hop`` is empty."""
        try:
            return route_to(cluster, self.pod, target, source=source, netns=self.netns)
        except (KoError, ValueError):
            return None

    def neighbour(self, cluster: Cluster, route: KernelRoute) -> Neighbour:
        """Return the neighbour entry of a route's next hop."""
        entries = self.read(cluster, "ip", "-6" if ":" in route.hop else "-4", "neigh").splitlines()
        prefix = f"{route.hop} dev {route.interface} "
        words = next((entry.split() for entry in entries if entry.startswith(prefix)), [""])
        mac = words[words.index("lladdr") + 1] if "lladdr" in words else ""
        return Neighbour(mac, is_unreachable=words[-1] in ("FAILED", "INCOMPLETE"))

    def check_next_hop(self, cluster: Cluster, target: str, source: str = "") -> Finding | None:
        """Return a finding if ``target`` has no route, or its next hop does not reply to ARP or NDP."""
        route = self.route(cluster, target, source)
        if route is None:
            return None
        if not route.hop:
            return cause("no_route", name=self.name, target=target)
        if self.neighbour(cluster, route).is_unreachable:
            return cause("silent_hop", name=self.name, hop=route.hop, interface=route.interface)
        return None

    def check_neighbour_mac(
        self, cluster: Cluster, target: str, valid_macs: Collection[str]
    ) -> Finding | None:
        """Return a finding if packets to ``target`` are sent to a MAC address that is not among ``valid_macs``."""
        route = self.route(cluster, target)
        if route is None:
            return None
        mac = self.neighbour(cluster, route).mac
        if not mac or mac in valid_macs:
            return None
        return cause("old_neighbour", name=self.name, mac=mac, hop=route.hop, interface=route.interface)
