"""Find why a kernel on the path drops packets, from how its counters grew while the packets passed."""

from __future__ import annotations

import math
from collections.abc import Collection, Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from itertools import pairwise

from msgspec import Struct, field

from ko_tui.backend.capture.targets import find_capture_target
from ko_tui.backend.cluster.addresses import in_networks
from ko_tui.backend.cluster.chassis import tunnel_address
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.routes import parse_links
from ko_tui.backend.finding import Finding
from ko_tui.backend.follow.kernel import Kernel
from ko_tui.backend.follow.kernel_counters import (
    NOT_COUNTED,
    PROTOCOL_CAUSES,
    READ_COUNTERS,
    KernelCounter,
    KernelCounts,
    parse_tx_dropped,
    read_kernel_counters,
)
from ko_tui.backend.follow.model import CapturePoint, PathCapture, cause
from ko_tui.errors import KoError
from ko_tui.util.regex import regex

MAX_RETRANSMISSIONS = 4  # of a lost packet, while its cause is searched
_SET_OR_RANGE = regex(r"[{@!]|\d+[-:,]\d+$")
_ADDRESS_AND_PORT_KEYWORDS = ("saddr", "s", "daddr", "d", "sport", "dport")  # of iptables and nft


class KernelDrops(Struct):
    """The kernels on a path by the name of their node or pod, and their counters before the packets passed."""

    cluster: Cluster
    family: int = 4
    max_drops_per_loss: float = MAX_RETRANSMISSIONS  # how often a counter may count each missing packet
    kernels: dict[str, Kernel] = field(default_factory=dict)
    before: dict[str, KernelCounts] = field(default_factory=dict)

    @classmethod
    def read(cls, cluster: Cluster, points: Collection[CapturePoint], family: int) -> KernelDrops:
        """Read the counters of the nodes and pods of all points at once. One that cannot be entered is left out."""
        owners = {(point.node, point.node) for point in points}
        owners |= {(point.name, point.node) for point in points if point.kind == "pod"}
        with ThreadPoolExecutor(8, thread_name_prefix="ko-kernel") as pool:
            candidates = pool.map(lambda owner: _find_kernel(cluster, *owner), owners)
            kernels = {kernel.name: kernel for kernel in candidates if kernel}
            counts = pool.map(partial(read_kernel_counters, cluster, family=family), kernels.values())
            return cls(cluster, family, kernels=kernels, before=dict(zip(kernels, counts, strict=True)))

    def diagnose(
        self,
        name: str,
        lost: int,
        *,
        source: str = "",
        interface: str = "",
        sender: str = "",
        path: PathCapture | None = None,
        queues_at: Iterable[CapturePoint] = (),
    ) -> Finding | None:
        """Return why the pod or node ``name`` drops packets; None if no counter of its kernel shows that it does.

        ``lost`` is the number of missing packets, or 0 if none was seen at all. ``source`` is their address,
        ``interface`` where they arrive, and ``sender`` the pod or node that sent them. With ``path``, a firewall rule
        counts only if it can match its packets. The queues of the points ``queues_at`` are considered too.
        """
        if name not in self.before:
            return None
        kernel = self.kernels[name]
        now = read_kernel_counters(self.cluster, kernel, self.family)
        growth = {counter: count - self.before[name].get(counter, 0) for counter, count in now.items()}
        suspects = self._suspects(kernel, growth, lost, path)
        if finding := self._protocol_cause(kernel, suspects, source, interface, sender):
            return finding
        if finding := _queue_cause(name, suspects, queues_at):
            return finding
        rule = _counted_rule(suspects, growth)
        if rule is None and path is not None:
            rule = _rule_by_match(now, growth, lost, path)
        return _rule_cause(name, rule) if rule else None

    def check_pod_mtu(self, name: str, node_side_mtu: int) -> Finding | None:
        """Return a finding if a pod failed to send packets, and has a larger MTU than the node's end of its veth."""
        kernel = self.kernels.get(name)
        if kernel is None or not kernel.interface or not node_side_mtu:
            return None
        counter = KernelCounter("tx_dropped", interface=kernel.interface)
        now = parse_tx_dropped(kernel.read(self.cluster, *READ_COUNTERS))
        if now.get(counter, 0) <= self.before[name].get(counter, 0):
            return None
        links = parse_links(kernel.read(self.cluster, "ip", "link", "show"))
        pod_mtu = next((link.mtu for link in links if link.name == kernel.interface), 0)
        if pod_mtu <= node_side_mtu:
            return None
        return cause("unsent", name=name, interface=kernel.interface, own=pod_mtu, mtu=node_side_mtu)

    def _suspects(
        self, kernel: Kernel, growth: KernelCounts, lost: int, path: PathCapture | None
    ) -> list[KernelCounter]:
        """Return the counters that grew by about the number of lost packets, and may have counted them."""
        # A node also drops packets of other connections, so a counter that grew by far more proves nothing.
        most = math.inf if kernel.netns else self.max_drops_per_loss * lost
        suspects = [counter for counter, count in growth.items() if 0 < lost <= count <= most]
        if path is None:
            return suspects
        return [
            counter
            for counter in suspects
            if (_rule_matches(counter, path, has_counted=True) if counter.is_firewall else not path.refused)
        ]

    def _protocol_cause(
        self, kernel: Kernel, suspects: Sequence[KernelCounter], source: str, interface: str, sender: str
    ) -> Finding | None:
        keys = [PROTOCOL_CAUSES[counter.name] for counter in suspects if counter.kind == "protocol"]
        if source and "reverse_path" in keys:
            return self._reverse_path_cause(kernel, source, interface or kernel.interface)
        if "checksum" in keys:
            return self._checksum_cause(kernel, self.kernels.get(sender))
        return next((cause(key, name=kernel.name) for key in keys if key != "reverse_path"), None)

    def _reverse_path_cause(self, kernel: Kernel, source: str, interface: str) -> Finding:
        """Return the kernel's route back to the source, and the rp_filter mode that drops packets from elsewhere."""
        route = kernel.route(self.cluster, source)
        if not route or not route.hop:
            return cause("no_route_back", name=kernel.name, target=source)
        where = interface or "all"
        files = (f"/proc/sys/net/ipv4/conf/{scope}/rp_filter" for scope in ("all", where))
        mode = max(
            kernel.read(self.cluster, "cat", *files).split(), default=""
        )  # the kernel uses the higher one
        return cause(
            "reverse_path", name=kernel.name, mode=mode, target=source, interface=route.interface, where=where
        )

    def _checksum_cause(self, receiver: Kernel, sender: Kernel | None) -> Finding:
        """Return that checksums are wrong, with the sending interface that offloads them if there is one."""
        for kernel, interface in self._sending_interfaces(sender, receiver):
            features = kernel.read(self.cluster, "ethtool", "-k", interface)
            driver = kernel.read(self.cluster, "ethtool", "-i", interface)
            # The tunnels of a userspace datapath do not pass the kernel's side of its tap devices.
            if "tx-checksumming: on" in features and "driver: tun" not in driver:
                return cause("checksum_offload", name=receiver.name, sender=kernel.name, interface=interface)
        return cause("checksum", name=receiver.name)

    def _sending_interfaces(self, sender: Kernel | None, receiver: Kernel) -> list[tuple[Kernel, str]]:
        """Return the interface that carries the tunnel out of the sender's node, then the sender's own."""
        if sender is None:
            return []
        interfaces = [(sender, sender.interface)]
        node = self.kernels.get(sender.node)
        if node is not None and sender.node != receiver.node:
            route = node.route(self.cluster, tunnel_address(self.cluster, receiver.node))
            interfaces.insert(0, (node, route.interface if route else ""))
        return [(kernel, interface) for kernel, interface in interfaces if interface]


def _find_kernel(cluster: Cluster, name: str, node: str) -> Kernel | None:
    """Return the kernel of a node or pod; None if its network namespace cannot be entered."""
    pod, _, attachment = name.partition("@")
    try:
        if name == node:
            return Kernel.of_node(cluster, node)
        endpoint = next((endpoint for endpoint in cluster.inventory().endpoints if endpoint.key == pod), None)
        target = find_capture_target(cluster, endpoint) if endpoint else None
    except KoError:  # its counters would only refine a cause
        return None
    if target is None or not target.netns:
        return None
    return Kernel(name, node, target.pod, target.netns, "" if attachment else target.interface)


def _queue_cause(
    name: str, suspects: Sequence[KernelCounter], points: Iterable[CapturePoint]
) -> Finding | None:
    interfaces = {point.interface for point in points}
    for counter in suspects:
        if counter.kind == "qdisc" and counter.interface in interfaces:
            return cause("queue", name=name, interface=counter.interface, kind=counter.name)
    return None


def _counted_rule(suspects: Sequence[KernelCounter], growth: KernelCounts) -> KernelCounter | None:
    """Return the firewall rule whose count is closest to the number of lost packets."""
    return min((counter for counter in suspects if counter.is_firewall), key=growth.__getitem__, default=None)


def _rule_by_match(
    now: KernelCounts, growth: KernelCounts, lost: int, path: PathCapture
) -> KernelCounter | None:
    """Return a firewall rule that names the packets, where there are no numbers to compare."""
    for counter, count in now.items():
        may_have_dropped = count == NOT_COUNTED or (not lost and growth[counter] > 0)
        if counter.is_firewall and may_have_dropped and _rule_matches(counter, path, has_counted=False):
            return counter
    return None


def _rule_cause(name: str, rule: KernelCounter) -> Finding:
    if rule.kind == "iptables_policy":
        return cause("iptables_policy", name=name, chain=rule.name)
    return cause(rule.kind, name=name, rule=rule.name)


def _rule_matches(counter: KernelCounter, path: PathCapture, *, has_counted: bool) -> bool:
    """Return whether all addresses and ports in a firewall rule fit the requests of a path, or all fit its replies.

    A rule that ``has_counted`` the right number of packets may also name none, or name sets of them.
    """
    rule = counter.name
    protocols = {"tcp", "udp", "icmp"}.intersection(rule.partition("reject with")[0].split())
    if protocols - {path.packet.protocol} or (path.refused and "reject" not in rule.lower()):
        return False
    conditions = _conditions(rule)
    if has_counted:
        conditions = [(keyword, value) for keyword, value in conditions if not _SET_OR_RANGE.match(value)]
    elif not conditions:
        return False
    clients = path.source_addresses()
    servers = path.target_addresses()
    ports = set(map(str, path.server_ports()))
    request = {"saddr": clients, "s": clients, "daddr": servers, "d": servers, "dport": ports}
    reply = {"saddr": servers, "s": servers, "daddr": clients, "d": clients, "sport": ports}
    return _all_fit(conditions, request) or _all_fit(conditions, reply)


def _conditions(rule: str) -> list[tuple[str, str]]:
    """Return the address and port conditions of a rule, such as ``("dport", "80")``."""
    pairs = ((keyword.lstrip("-"), value) for keyword, value in pairwise(rule.split()))
    return [(keyword, value) for keyword, value in pairs if keyword in _ADDRESS_AND_PORT_KEYWORDS]


def _all_fit(conditions: Iterable[tuple[str, str]], packet: Mapping[str, Collection[str]]) -> bool:
    return all(
        any(actual == value or in_networks(actual, value) for actual in packet.get(keyword, ()))
        for keyword, value in conditions
    )
