"""Find why a kernel on the path drops packets, from how its counters grew while the packets passed."""

import math
from collections.abc import Sequence

from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.commands.follow.counter_growth import CounterGrowth
from ko_tui.backend.commands.follow.faults import NoNft
from ko_tui.backend.commands.follow.firewall import (
    choose_rule,
    connection_step,
    predict,
    rule_cause,
    uncounted_drop,
)
from ko_tui.backend.commands.follow.kernel_counters import (
    DELIVERED,
    PROTOCOL_CAUSES,
    UNDELIVERED,
    KernelCounter,
    KernelCounts,
)
from ko_tui.backend.commands.follow.model import ENOUGH_PER_ENDPOINT, PathCapture, cause
from ko_tui.backend.commands.follow.stacks import Stacks
from ko_tui.backend.model.facts.chassis import tunnel_address
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.paths.connection.hosts import JOIN_DEVICE
from ko_tui.backend.paths.connection.kernel import Kernel
from ko_tui.ovn.linux.packet import KernelPacket
from ko_tui.ovn.packet import Protocol
from ko_tui.texts.i18n import tr

MAX_RETRANSMISSIONS = 4  # of a lost packet, while its cause is searched
_SHARE_TOLERANCE = 0.15  # between the share of requests without a reply, and that of undelivered packets
_MIN_PROOF = 5  # packets; rarer traffic may be missed while other traffic is measured


class KernelDrops:
    """The kernels on a path, by the name of their node or pod."""

    def __init__(self, cluster: Cluster, family: int = 4) -> None:
        self.cluster = cluster
        self.stacks = Stacks(cluster, family)
        self.growth = CounterGrowth(self.stacks)
        self.max_drops_per_loss: float = (
            MAX_RETRANSMISSIONS  # how often a counter may count each missing packet
        )

    def diagnose(
        self,
        name: str,
        lost: int,
        *,
        source: str = "",
        interface: str = "",
        sender: str = "",
        path: PathCapture | None = None,
        is_certain: bool = True,
    ) -> Finding | None:
        """Return why the pod or node ``name`` drops packets; None if no counter of its kernel shows that it does.

        ``lost`` is the number of missing packets, or 0 if none was seen at all. ``source`` is their address,
        ``interface`` where they arrive, and ``sender`` the pod or node that sent them. Unless the loss ``is_certain``,
        the packets may just need no reply: a rule that may have dropped them then only sets ``path.doubt``.
        """
        growth = self.growth.of_all(name)
        if name not in self.growth.before:
            return None
        suspects = self._suspects(name, growth, lost, is_refused=bool(path and path.refused))
        if lost and (finding := self._protocol_cause(name, suspects, source, interface, sender)):
            return finding
        rules = {rule: growth[rule] for rule in suspects if rule.is_firewall or rule.may_refuse}
        if path is None:
            return (
                self._proved_rule(name, rules)
                or choose_rule(name, rules, self.growth.busy_rules(name), None)
                or self._check_delivery(name, growth, lost, None)
            )
        finding = self._check_rules(name, rules, growth, lost, path, is_certain=is_certain)
        is_in_client = name == path.points[0].owner and not is_certain
        return finding or self._check_delivery(name, growth, lost, None if is_in_client else path)

    def diagnose_tunnel(
        self, node: str, lost: int, packet: KernelPacket, *, is_receiver: bool
    ) -> Finding | None:
        """Return the firewall rule of a node that drops ``lost`` outer packets like ``packet``."""

        def step(kernel: Kernel) -> object:
            return (
                kernel.receive_from_network(packet, packet.destination)
                if is_receiver
                else kernel.send(packet)
            )

        growth = self.growth.of_all(node)
        if node not in self.growth.before:
            return None
        # The rule also counts the node's other tunnel traffic, so its count has no upper limit.
        rules = {rule: count for rule, count in growth.items() if rule.is_firewall and 0 < lost <= count}
        if finding := self._proved_rule(node, rules):
            return finding
        predicted = predict(self.stacks, node, self.stacks.of_node(node, packet.destination), step)
        finding = choose_rule(node, rules, self.growth.busy_rules(node), predicted) or uncounted_drop(
            predicted, growth
        )
        if finding is None:
            self._report_missing_nft(node)
        return finding

    def _suspects(
        self, name: str, growth: KernelCounts, lost: int, *, is_refused: bool
    ) -> list[KernelCounter]:
        """Return the counters that grew by about the number of lost packets, and have the effect that was seen."""
        # A node also drops packets of other connections, so a counter that grew by far more proves nothing.
        most = math.inf if self.stacks[name].netns or not lost else self.max_drops_per_loss * lost
        grown = [counter for counter, count in growth.items() if max(lost, 1) <= count <= most]
        if is_refused:
            return [counter for counter in grown if counter.may_refuse]
        return [counter for counter in grown if counter.kind != "iptables_redirect"]

    def _proved_rule(self, name: str, rules: KernelCounts) -> Finding | None:
        """Return the rule that counts while ko-tui sends packets, and hardly otherwise."""
        proved = [
            rule
            for rule, count in rules.items()
            if count >= _MIN_PROOF and self.growth.is_beyond_other_traffic(name, rule, count)
        ]
        # A redirect also counts the connections that another rule rejects.
        best = min(proved, key=lambda rule: (not rule.is_firewall, rules[rule]), default=None)
        return rule_cause(name, best) if best else None

    def _check_rules(
        self,
        name: str,
        rules: KernelCounts,
        growth: KernelCounts,
        lost: int,
        path: PathCapture,
        *,
        is_certain: bool,
    ) -> Finding | None:
        # Injected packets skip the kernel of their source, so its rules count the replies as invalid.
        is_skipped = path.probe_packets and name == path.points[0].owner
        if not is_skipped and (finding := self._proved_rule(name, rules)):
            return finding
        stack = self.stacks[name]
        is_undelivered = stack.netns and growth.get(DELIVERED, 0) < lost <= growth.get(UNDELIVERED, 0)
        is_lost = is_certain or is_undelivered
        if lost and not (rules or is_lost):
            return None
        interface = self.stacks.interfaces[name] if stack.netns else JOIN_DEVICE
        predicted = predict(self.stacks, name, stack, connection_step(path, name, interface))
        if is_undelivered and predicted and predicted.is_whole:  # the counters of IP refute the prediction
            predicted = None
        finding = choose_rule(name, rules, self.growth.busy_rules(name), predicted) or uncounted_drop(
            predicted, growth
        )
        if finding is None or is_lost or finding.severity is not Severity.UNKNOWN:
            return finding
        path.doubt = possible_loss(finding)
        return None

    def _report_missing_nft(self, name: str) -> None:
        if error := self.growth.unread_nft.get(name):
            self.stacks.unread.append(Finding.of(NoNft(name, error.reason, error.advice)))

    def _check_delivery(
        self, name: str, growth: KernelCounts, lost: int, path: PathCapture | None
    ) -> Finding | None:
        """Return that a pod's kernel drops the packets by a rule that was not read, if IP did not deliver them."""
        count = growth.get(UNDELIVERED, 0)
        is_pod = bool(self.stacks[name].netns)
        finding = cause("undelivered", name=name, count=count) if is_pod and 0 < lost <= count else None
        if finding and not _are_undelivered(path, lost, count, growth[DELIVERED]):
            if path and _lacks_some_udp_replies(path):
                path.doubt = possible_loss(finding)
            finding = None
        if finding or not (is_pod and path and path.refused):
            self._report_missing_nft(name)
        return finding

    def check_pod_mtu(self, name: str, node_side_mtu: int) -> Finding | None:
        """Return a finding if a pod failed to send packets, and has a larger MTU than the node's end of its veth."""
        interface = self.stacks.interfaces.get(name)
        if not (interface and node_side_mtu and self.growth.has_failed_to_send(name, interface)):
            return None
        pod_mtu = self.stacks.pod_mtu(name)
        if pod_mtu <= node_side_mtu:
            return None
        return cause("unsent", name=name, interface=interface, own=pod_mtu, mtu=node_side_mtu)

    def _protocol_cause(
        self, name: str, suspects: Sequence[KernelCounter], source: str, interface: str, sender: str
    ) -> Finding | None:
        keys = [PROTOCOL_CAUSES[counter.name] for counter in suspects if counter.kind == "protocol"]
        if source and "reverse_path" in keys:
            return self.reverse_path_cause(name, source, interface or self.stacks.interfaces[name])
        if "checksum" in keys:
            return self._checksum_cause(name, sender)
        return next((cause(key, name=name) for key in keys if key != "reverse_path"), None)

    def reverse_path_cause(self, name: str, source: str, interface: str) -> Finding:
        """Return that rp_filter has counted the packets, with the kernel's route back to their source."""
        with self.stacks.reading(name):
            route = self.stacks[name].route_now(source)
            if not route.hop:
                return cause("no_route_back", name=name, target=source)
            where = interface.replace(".", "/") or "all"  # as sysctl(8) writes the name of a VLAN
            return cause("reverse_path", name=name, target=source, interface=route.interface, where=where)
        return cause("reverse_path_unknown", name=name, target=source)

    def _checksum_cause(self, receiver: str, sender: str) -> Finding:
        """Return that checksums are wrong, with the sending interface that corrupts or offloads them."""
        interfaces = self._sending_interfaces(sender, receiver)
        for name, interface in interfaces:
            if self._corrupts_packets(name, interface):
                return cause("checksum_netem", name=receiver, sender=name, interface=interface)
        for name, interface in interfaces:
            with self.stacks.reading(name):
                features = self.stacks[name].run("ethtool", "-k", interface).stdout
                driver = self.stacks[name].run("ethtool", "-i", interface).stdout
                # The tunnels of a userspace datapath do not pass the kernel's side of its tap devices.
                if "tx-checksumming: on" in features and "driver: tun" not in driver:
                    return cause("checksum_offload", name=receiver, sender=name, interface=interface)
        return cause("checksum", name=receiver)

    def corrupts_own_packets(self, name: str) -> bool:
        """Return whether netem corrupts what a pod sends."""
        return self._corrupts_packets(name, self.stacks.interfaces.get(name, ""))

    def _corrupts_packets(self, name: str, interface: str) -> bool:
        if KernelCounter("qdisc", "netem", interface) in self.growth.before.get(name, {}):
            with self.stacks.reading(name):
                return any(
                    f" dev {interface} " in line and " corrupt " in line
                    for line in self.stacks[name].qdiscs()
                )
        return False

    def _sending_interfaces(self, sender: str, receiver: str) -> list[tuple[str, str]]:
        """Return the interface that carries the tunnel out of the sender's node, then the sender's own."""
        stacks = self.stacks
        if sender not in stacks:
            return []
        interfaces = [(sender, stacks.interfaces[sender])]
        near = stacks[sender].node
        far = stacks[receiver].node
        if near in stacks and near != far:
            with stacks.reading(near):
                interfaces.insert(
                    0, (near, stacks[near].route_now(tunnel_address(self.cluster, far)).interface)
                )
        return [(name, interface) for name, interface in interfaces if interface]


def possible_loss(finding: Finding) -> Finding:
    """Return a cause as a doubt, since its counter may have counted other packets."""
    return replace(
        finding, severity=Severity.UNKNOWN, title=tr("Some packets may be lost. {why}", why=finding.title)
    )


def _lacks_some_udp_replies(path: PathCapture) -> bool:
    return path.packet.protocol is Protocol.UDP and not path.refused and any(path.replies)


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
