"""Find why a kernel on the path drops packets, from how its counters grew while the packets passed."""

from __future__ import annotations

import math
from collections.abc import Collection, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.commands.follow.firewall import PacketHeaders, check_nft_is_missing
from ko_tui.backend.commands.follow.kernel import Kernel
from ko_tui.backend.commands.follow.kernel_counters import (
    DELIVERED,
    NOT_COUNTED,
    PROTOCOL_CAUSES,
    UNDELIVERED,
    KernelCounter,
    KernelCounts,
    parse_tx_dropped,
    read_kernel_counters,
    read_stack_counters,
    read_statistics,
    read_xfrm_errors,
)
from ko_tui.backend.commands.follow.model import ENOUGH_PER_ENDPOINT, CapturePoint, PathCapture, cause
from ko_tui.backend.commands.follow.unchecked import collecting_unchecked, failed_read, report_unchecked
from ko_tui.backend.model.facts.chassis import tunnel_address
from ko_tui.backend.model.facts.routes import parse_links
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.packets.errors import NoInterface
from ko_tui.backend.model.packets.targets import find_capture_target
from ko_tui.errors import KoError
from ko_tui.ovn.output.kernel_statistics import parse_qdiscs
from ko_tui.ovn.packet import Protocol
from ko_tui.util.regex import regex

MAX_RETRANSMISSIONS = 4  # of a lost packet, while its cause is searched
_SHARE_TOLERANCE = 0.15  # between the share of requests without a reply, and that of undelivered packets
_CHAIN = regex(r"^(?:-A )?(\S+)")
# Outer packets never belong to an established connection, since both directions have the same destination port.
# The members of a set are unknown, and Kube-OVN's own rules with sets count packets on every node.
_NOT_FOR_TUNNELS = regex(r"(?<!! )-i lo |state (?:RELATED,)?ESTABLISHED |state INVALID |--match-set ")
# What shows that a rule is only for incoming packets, or only for outgoing ones: its chain, or an interface.
_INCOMING = regex(r"(?i)^(?:-A )?\S*(?:input|prerouting)| -i ")
_OUTGOING = regex(r"(?i)^(?:-A )?\S*(?:output|postrouting)| -o ")
_DROPS_ALL = regex(r"-A INPUT -j (?:DROP|REJECT)")
_ACCEPTS_REPLIES = regex(r"(?i)-A \S*input -m \w+ --\w*state (?:RELATED,)?ESTABLISHED -j ACCEPT")


class KernelDrops(Struct):
    """The kernels on a path by the name of their node or pod, and their counters before the packets passed."""

    cluster: Cluster
    family: int = 4
    max_drops_per_loss: float = MAX_RETRANSMISSIONS  # how often a counter may count each missing packet
    kernels: dict[str, Kernel] = field(default_factory=dict)
    before: dict[str, KernelCounts] = field(default_factory=dict)
    unread: dict[str, list[Finding]] = field(default_factory=dict)  # the reads for ``before`` that failed
    xfrm_before: dict[str, dict[str, int]] = field(default_factory=dict)  # of nodes

    @classmethod
    def read(cls, cluster: Cluster, points: Collection[CapturePoint], family: int) -> KernelDrops:
        """Read the counters of the nodes and pods of all points at once. One that cannot be entered is left out."""
        owners = {(point.node, point.node) for point in points}
        owners |= {(point.name, point.node) for point in points if point.kind == "pod"}
        drops = cls(cluster, family)
        with ThreadPoolExecutor(8, thread_name_prefix="ko-kernel") as pool:
            list(pool.map(lambda owner: drops._read_before(*owner), owners))
        return drops

    def _read_before(self, name: str, node: str) -> None:
        with collecting_unchecked(self.unread.setdefault(name, [])):
            if kernel := _find_kernel(self.cluster, name, node):
                self.kernels[name] = kernel
                if not kernel.netns:
                    self.xfrm_before[name] = read_xfrm_errors(self.cluster, kernel)
                self.before[name] = self._read_counters(kernel)

    def _read_counters(self, kernel: Kernel) -> KernelCounts:
        tunnel_family = 0
        if not kernel.netns:
            with suppress(KoError):  # the address of a tunnel cannot be compared with rules then
                tunnel_family = _family_of(tunnel_address(self.cluster, kernel.node))
        return read_kernel_counters(self.cluster, kernel, self.family, tunnel_family)

    def _read_growth(self, name: str) -> tuple[KernelCounts, KernelCounts]:
        """Return the counters of a kernel, and how they grew. Report the reads that failed, now or before."""
        failures = self.unread.get(name, [])
        for finding in failures:
            report_unchecked(finding)
        if name not in self.before:
            return {}, {}
        before = self.before[name]
        now = self._read_counters(self.kernels[name])
        if failures:  # a counter without an earlier value may be old
            now = {counter: count for counter, count in now.items() if counter in before}
        return now, {counter: count - before.get(counter, 0) for counter, count in now.items()}

    def diagnose(
        self,
        name: str,
        lost: int,
        *,
        source: str = "",
        interface: str = "",
        sender: str = "",
        path: PathCapture | None = None,
        replies: PacketHeaders | None = None,
    ) -> Finding | None:
        """Return why the pod or node ``name`` drops packets; None if no counter of its kernel shows that it does.

        ``lost`` is the number of missing packets, or 0 if none was seen at all. ``source`` is their address,
        ``interface`` where they arrive, and ``sender`` the pod or node that sent them. With ``path``, a firewall rule
        counts only if it can match its packets. ``replies`` does the same for replies that are not known to be lost.
        """
        now, growth = self._read_growth(name)
        if name not in self.before:
            return None
        kernel = self.kernels[name]
        suspects = self._suspects(kernel, growth, lost, path)
        if replies is not None:
            suspects = [counter for counter in suspects if _may_drop_replies(counter, growth, lost, replies)]
        if finding := self._protocol_cause(kernel, suspects, source, interface, sender):
            return finding
        rule = _counted_rule(suspects, growth)
        if rule is None and path is not None:
            rule = _rule_by_match(now, growth, lost, PacketHeaders.of_path(path))
        if rule is None and path is not None and path.refused and kernel.netns:
            rule = _counted_redirect(growth, lost, path)
        return _rule_cause(name, rule) if rule else self._check_delivery(kernel, growth, lost, path)

    def grown_counters(self, node: str, lost: int) -> list[KernelCounter]:
        """Return the counters of a node's protocols and queues that grew by at least ``lost``.

        There is no upper limit, since they also count the node's other tunnel traffic.
        """
        if node not in self.before:
            return []
        before = self.before[node]
        now = read_stack_counters(self.cluster, self.kernels[node], self.family)
        if self.unread.get(node):  # a counter without an earlier value may be old
            now = {counter: count for counter, count in now.items() if counter in before}
        return [counter for counter, count in now.items() if 0 < lost <= count - before.get(counter, 0)]

    def xfrm_growth(self, node: str) -> dict[str, int]:
        """Return how each IPsec error counter of a node grew; none if they could not be read both times."""
        before = self.xfrm_before.get(node, {})
        now = read_xfrm_errors(self.cluster, self.kernels[node]) if before else {}
        return {name: count - before[name] for name, count in now.items() if name in before}

    def diagnose_tunnel(self, node: str, lost: int, *, source: str, target: str, port: int) -> Finding | None:
        """Return the firewall rule of a node that drops ``lost`` outer packets from ``source`` to ``target``."""
        now, growth = self._read_growth(node)
        if node not in self.before:
            return None
        flow = PacketHeaders.of_tunnel(source, target, port)
        is_sender = tunnel_address(self.cluster, node) == source
        candidates = [
            counter
            for counter, count in growth.items()
            if count >= lost > 0 and _may_count_tunnel(counter, flow, is_sender=is_sender)
        ]
        # The rule also counts the node's other tunnel traffic, so its count has no upper limit.
        drops = [counter for counter in candidates if counter.is_firewall]
        if any(counter.kind == "iptables_accept" for counter in candidates):
            drops = [counter for counter in drops if flow.fits(counter.name, has_counted=False)]
        rule = _counted_rule(drops, growth) or _rule_by_match(now, growth, lost, flow)
        if rule is None:
            self._report_missing_nft(self.kernels[node])
        return _rule_cause(node, rule) if rule else None

    def _report_missing_nft(self, kernel: Kernel) -> None:
        if finding := check_nft_is_missing(self.cluster, kernel):
            report_unchecked(finding)

    def _check_delivery(
        self, kernel: Kernel, growth: KernelCounts, lost: int, path: PathCapture | None
    ) -> Finding | None:
        """Return that a pod's kernel drops the packets by a rule that was not read, if IP did not deliver them."""
        count = growth.get(UNDELIVERED, 0)
        is_dropped = (
            kernel.netns and 0 < lost <= count and _are_undelivered(path, lost, count, growth[DELIVERED])
        )
        if is_dropped or not (kernel.netns and path and path.refused):
            self._report_missing_nft(kernel)
        return cause("undelivered", name=kernel.name, count=count) if is_dropped else None

    def check_pod_mtu(self, name: str, node_side_mtu: int) -> Finding | None:
        """Return a finding if a pod failed to send packets, and has a larger MTU than the node's end of its veth."""
        kernel = self.kernels.get(name)
        if kernel is None or not kernel.interface or not node_side_mtu:
            return None
        counter = KernelCounter("tx_dropped", interface=kernel.interface)
        now = parse_tx_dropped(read_statistics(self.cluster, kernel))
        if now.get(counter, 0) <= self.before[name].get(counter, math.inf):
            return None
        links = parse_links(kernel.read(self.cluster, "ip", "link", "show") or "")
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
        flow = PacketHeaders.of_path(path)
        return [
            counter
            for counter in suspects
            if (flow.fits(counter.name, has_counted=True) if counter.is_firewall else not path.refused)
        ]

    def _protocol_cause(
        self, kernel: Kernel, suspects: Sequence[KernelCounter], source: str, interface: str, sender: str
    ) -> Finding | None:
        keys = [PROTOCOL_CAUSES[counter.name] for counter in suspects if counter.kind == "protocol"]
        if source and "reverse_path" in keys:
            return self.reverse_path_cause(kernel, source, interface or kernel.interface)
        if "checksum" in keys:
            return self._checksum_cause(kernel, self.kernels.get(sender))
        return next((cause(key, name=kernel.name) for key in keys if key != "reverse_path"), None)

    def reverse_path_cause(self, kernel: Kernel, source: str, interface: str) -> Finding:
        """Return the kernel's route back to the source, and the rp_filter mode that drops packets from elsewhere."""
        route = kernel.route(self.cluster, source)
        if route is None:
            return cause("reverse_path_unknown", name=kernel.name, target=source)
        if not route.hop:
            return cause("no_route_back", name=kernel.name, target=source)
        where = interface or "all"
        files = [f"/proc/sys/net/ipv4/conf/{scope}/rp_filter" for scope in ("all", where)]
        mode = max(
            (kernel.read(self.cluster, "cat", *files) or "").split(), default="?"
        )  # the kernel uses the higher one
        where = where.replace(".", "/")  # as sysctl(8) writes the name of a VLAN
        return cause(
            "reverse_path", name=kernel.name, mode=mode, target=source, interface=route.interface, where=where
        )

    def _checksum_cause(self, receiver: Kernel, sender: Kernel | None) -> Finding:
        """Return that checksums are wrong, with the sending interface that corrupts or offloads them."""
        interfaces = self._sending_interfaces(sender, receiver)
        for kernel, interface in interfaces:
            if self._corrupts_packets(kernel, interface):
                return cause("checksum_netem", name=receiver.name, sender=kernel.name, interface=interface)
        for kernel, interface in interfaces:
            features = kernel.read(self.cluster, "ethtool", "-k", interface)
            driver = kernel.read(self.cluster, "ethtool", "-i", interface)
            # The tunnels of a userspace datapath do not pass the kernel's side of its tap devices.
            if features and driver and "tx-checksumming: on" in features and "driver: tun" not in driver:
                return cause("checksum_offload", name=receiver.name, sender=kernel.name, interface=interface)
        return cause("checksum", name=receiver.name)

    def corrupts_own_packets(self, name: str) -> bool:
        """Return whether netem corrupts what a pod sends."""
        kernel = self.kernels.get(name)
        return kernel is not None and self._corrupts_packets(kernel, kernel.interface)

    def _corrupts_packets(self, kernel: Kernel, interface: str) -> bool:
        if KernelCounter("qdisc", "netem", interface) not in self.before.get(kernel.name, {}):
            return False
        qdiscs = parse_qdiscs(kernel.read(self.cluster, "tc", "-s", "qdisc", "show") or "")
        return any(qdisc.device == interface and "corrupt" in qdisc.options for qdisc in qdiscs)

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
    except NoInterface:  # it has no network namespace on this node
        return None
    except KoError as error:
        report_unchecked(failed_read(name, error.what))
        return None
    if target is None or not target.netns:
        return None
    return Kernel(name, node, target.pod, target.netns, "" if attachment else target.interface)


def _counted_rule(suspects: Sequence[KernelCounter], growth: KernelCounts) -> KernelCounter | None:
    """Return the firewall rule whose count is closest to the number of lost packets."""
    return min((counter for counter in suspects if counter.is_firewall), key=growth.__getitem__, default=None)


def _counted_redirect(growth: KernelCounts, refused: int, path: PathCapture) -> KernelCounter | None:
    """Return a NAT rule of a pod that redirected the refused connections to another port, as those of a sidecar do."""
    headers = replace(PacketHeaders.of_path(path), is_refused=False)
    for counter, count in growth.items():
        is_inbound = counter.kind == "iptables_redirect" and not _OUTGOING.search(counter.name)
        if is_inbound and 0 < refused <= count and headers.fits(counter.name, has_counted=True):
            return counter
    return None


def _rule_by_match(
    now: KernelCounts, growth: KernelCounts, lost: int, flow: PacketHeaders
) -> KernelCounter | None:
    """Return a firewall rule that names the packets, where there are no numbers to compare."""
    for counter, count in now.items():
        may_have_dropped = count == NOT_COUNTED or (not lost and growth[counter] > 0)
        if counter.is_firewall and may_have_dropped and flow.fits(counter.name, has_counted=False):
            return counter
    return None


def _rule_cause(name: str, rule: KernelCounter) -> Finding:
    if rule.kind == "iptables_policy":
        return cause("iptables_policy", name=name, chain=rule.name)
    return cause(rule.kind, name=name, rule=rule.name)


def _may_drop_replies(counter: KernelCounter, growth: KernelCounts, count: int, flow: PacketHeaders) -> bool:
    """Return False for a rule of other packets, and for the default of a firewall that has accepted the replies."""
    if not counter.is_firewall:
        return True
    if counter.kind == "iptables_policy" or _DROPS_ALL.match(counter.name):
        return not any(grown >= count and _ACCEPTS_REPLIES.match(rule.name) for rule, grown in growth.items())
    return flow.fits(counter.name, has_counted=True)


def _may_count_tunnel(counter: KernelCounter, flow: PacketHeaders, *, is_sender: bool) -> bool:
    """Return whether a rule may see the outer packets on their sender, or on their receiver."""
    if not (counter.is_firewall or counter.kind == "iptables_accept"):
        return False
    chain = _CHAIN.findall(counter.name)[0]
    other_direction = _INCOMING if is_sender else _OUTGOING
    if (
        other_direction.search(counter.name)
        or "FORWARD" in chain.upper()
        or _NOT_FOR_TUNNELS.search(counter.name)
    ):
        return False
    return flow.fits(counter.name, has_counted=True)


def _are_undelivered(path: PathCapture | None, lost: int, undelivered: int, delivered: int) -> bool:
    """Return whether the packets that a pod did not deliver are those of the path, and not other traffic."""
    if delivered < lost:
        return True
    if path is None or path.refused:
        return False
    if path.packet.protocol is Protocol.UDP:  # it needs no reply, so the shares must agree
        replies = max(map(len, path.replies))
        difference = undelivered / (undelivered + delivered) - lost / (lost + replies)
        return replies >= ENOUGH_PER_ENDPOINT and abs(difference) <= _SHARE_TOLERANCE
    return path.packet.protocol is Protocol.ICMP or path.only_repeats_syn or not any(path.replies)


def _family_of(address: str) -> int:
    """Return 4 or 6; 0 without an address."""
    if not address:
        return 0
    return 6 if ":" in address else 4
