"""Read the routes, neighbours and settings of a node's or pod's kernel."""

from __future__ import annotations

from collections.abc import Collection

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.access.source import PodRef
from ko_tui.backend.commands.follow.model import cause
from ko_tui.backend.commands.follow.unchecked import failed_read, report_unchecked
from ko_tui.backend.model.facts.routes import KernelRoute, in_netns, route_to
from ko_tui.backend.model.finding import Finding
from ko_tui.errors import KoError
from ko_tui.ovn.linux.listings import Neighbour, find_neighbour

_TIMEOUT_SECONDS = 10
_SYSCTL_TO_PATH = str.maketrans("./", "/.")  # sysctl(8) writes the VLAN eth0.100 as eth0/100


class Kernel(Struct, frozen=True):
    """The network namespace of a node or pod, and the container that runs commands in it.

    A read that fails returns None, and is reported as not checked; see :mod:`ko_tui.backend.commands.follow.unchecked`.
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

    def as_root(self, cluster: Cluster) -> Kernel:
        """Return the same kernel as seen from kube-ovn-cni. Raises ClusterError.

        ovs-ovn runs as uid 65534 since Kube-OVN 1.13.
        """
        return self if self.netns else replace(self, pod=cluster.cni(self.node))

    def run(self, cluster: Cluster, *argv: str) -> CommandRun:
        """Run a command. Raises ProgramStartError if its program is missing, and another KoError if it fails."""
        return require_success(cluster.run(self.pod, in_netns(self.netns, *argv), timeout=_TIMEOUT_SECONDS))

    def read(self, cluster: Cluster, *argv: str, optional: bool = False) -> str | None:
        """Return the output of a command; None if it failed.

        The failure is reported, unless the read is ``optional``: it often fails, and cannot reveal a loss.
        """
        try:
            return self.run(cluster, *argv).stdout
        except KoError as error:
            if not optional:
                report_unchecked(self.failure(error))
            return None

    def read_as_root(self, cluster: Cluster, *argv: str) -> str | None:
        """Like :meth:`read`, for what only root may read, such as ``ip xfrm`` and /proc/net/nf_conntrack."""
        try:
            return self.as_root(cluster).read(cluster, *argv)
        except KoError as error:
            report_unchecked(self.failure(error))
            return None

    def failure(self, error: KoError) -> Finding:
        """Return the finding for a read of this kernel that failed."""
        return failed_read(self.name, error.what)

    def sysctl(self, cluster: Cluster, name: str) -> str | None:
        """Return the value of a setting such as ``net.ipv4.ip_forward``; None if it cannot be read."""
        value = self.read(cluster, "cat", f"/proc/sys/{name.translate(_SYSCTL_TO_PATH)}")
        return None if value is None else value.strip()

    def route(self, cluster: Cluster, target: str, source: str = "", udp_port: int = 0) -> KernelRoute | None:
        """Return the route to an address; None if it cannot be read. Without a route, its ``hop`` is empty."""
        try:
            return route_to(cluster, self.pod, target, source=source, udp_port=udp_port, netns=self.netns)
        except KoError as error:
            report_unchecked(self.failure(error))
        except ValueError as error:
            report_unchecked(failed_read(self.name, f"ip route get: {error}"))
        return None

    def neighbour(self, cluster: Cluster, route: KernelRoute) -> Neighbour | None:
        """Return the neighbour entry of a route's next hop; None if the table cannot be read."""
        table = self.read(cluster, "ip", "-6" if ":" in route.hop else "-4", "neigh")
        return None if table is None else find_neighbour(table, route.hop, route.interface)

    def check_next_hop(self, cluster: Cluster, target: str, source: str = "") -> Finding | None:
        """Return a finding if ``target`` has no route, or its next hop does not reply to ARP or NDP."""
        route = self.route(cluster, target, source)
        if route is None:
            return None
        if not route.hop:
            return cause("no_route", name=self.name, target=target)
        neighbour = self.neighbour(cluster, route)
        if neighbour and neighbour.is_unreachable:
            return cause("silent_hop", name=self.name, hop=route.hop, interface=route.interface)
        return None

    def check_neighbour_mac(
        self, cluster: Cluster, target: str, valid_macs: Collection[str]
    ) -> Finding | None:
        """Return a finding if packets to ``target`` are sent to a MAC address that is not among ``valid_macs``."""
        route = self.route(cluster, target)
        if route is None:
            return None
        neighbour = self.neighbour(cluster, route)
        mac = neighbour.mac if neighbour else ""
        if not mac or mac in valid_macs:
            return None
        return cause("old_neighbour", name=self.name, mac=mac, hop=route.hop, interface=route.interface)
