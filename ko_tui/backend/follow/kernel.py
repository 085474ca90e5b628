"""What the kernels on the way of packets do with them: their counters of drops, their routes and neighbours.

The counters are those of /proc/net (proc_pid_net(5)), and of the rules of iptables and nft.
"""

from __future__ import annotations

import math
import re
from collections.abc import Collection, Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from itertools import pairwise

from msgspec import Struct, field

from ko_tui.backend.capture.decode import decode
from ko_tui.backend.capture.pcap import LINKTYPE_ETHERNET, CapturedPacket
from ko_tui.backend.capture.tcpdump import CaptureRequest, CaptureTarget, find_capture_target, listen
from ko_tui.backend.cluster.addresses import in_networks
from ko_tui.backend.cluster.chassis import tunnel_address
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.routes import KernelRoute, in_netns, parse_links, route_to
from ko_tui.backend.follow.counts import addresses_of, server_ports
from ko_tui.backend.follow.model import CapturePoint, Cause, PathCapture, cause
from ko_tui.backend.source import Cancel, PodRef
from ko_tui.backend.trace.model import TracePlan
from ko_tui.errors import KoError
from ko_tui.ovn.output.conntrack import parse_connections
from ko_tui.ovn.packet import Packet, Protocol, split_port, with_port
from ko_tui.util.regex import regex

COUNTERS = ("cat", "/proc/net/netstat", "/proc/net/snmp", "/proc/net/snmp6", "/proc/net/dev")
REVERSE_PATH = "TcpExt.IPReversePathFilter"
QUEUE = "TcpExt.ListenOverflows"
UNSENT = "unsent"
CHECKSUM = regex(r"(Icmp|Tcp|Udp)\.InCsumErrors|(Icmp|Udp)6InCsumErrors")
# Counters that tell a cause by themselves.
CAUSES = {
    QUEUE: "listen_queue",
    "Udp.RcvbufErrors": "receive_buffer",
    "Udp6RcvbufErrors": "receive_buffer",
    "Ip.ReasmFails": "reassembly",
    "Ip6ReasmFails": "reassembly",
}
MOST_REPEATED = 4  # times that a lost packet is sent again while it is looked for
LEGACY = "iptables-legacy tables present"  # a warning of iptables-nft-save
OF_IPTABLES = {"raw", "mangle"}  # tables that nft lists, and iptables prints in its own words
OF_SERVICES = {"filter", "nat", "security", "kube-proxy"}  # read already, or large and without drops
RULES = ("-A", ":", "nft")  # how the counters of rules and policies begin
SECONDS = 10
_RULE = regex(r"^\[(\d+):\d+\] (-A .* -[jg] (?:DROP|REJECT)\b.*)$", re.MULTILINE)
_NFT = regex(r"^\t\t(.*?)(?:counter packets (\d+) bytes \d+ )?(drop|reject.*)$", re.MULTILINE)
_POLICY = regex(r"^:(\S+) DROP \[(\d+):", re.MULTILINE)
_UNSENT = regex(r"^ *(\S+):(?: +\d+){11} +(\d+)", re.MULTILINE)
_QUEUE = regex(r"^qdisc (\S+) \S+ dev (\S+) .*\n Sent .*\(dropped (\d+)", re.MULTILINE)
_TRANSLATED = regex(r" dst=(\S+) .* src=(\S+) dst=\S+ sport=(\d+)")
_SET = regex(r"[{@!]|\d+[-:,]\d+$")  # of addresses or ports
_ENDS = ("saddr", "s", "daddr", "d", "sport", "dport")  # words of iptables and nft
Counters = Mapping[str, int]


class Kernel(Struct, frozen=True):
    """The network of a pod or node. ``netns``: where it is entered from ``pod``; "" for that pod's own network.

    ``interface``: where packets arrive, "" when unknown.
    """

    name: str
    node: str
    pod: PodRef
    netns: str = ""
    interface: str = ""

    def read(self, cluster: Cluster, *argv: str) -> str:
        """Return what a command prints in this network, even when it fails; "" when it cannot run."""
        try:
            return cluster.run(self.pod, in_netns(self.netns, *argv), timeout=SECONDS).stdout
        except KoError:
            return ""

    def route(self, cluster: Cluster, target: str, source: str = "") -> KernelRoute | None:
        """Return the route to an address; None when it cannot be read."""
        with suppress(KoError, ValueError):
            return route_to(cluster, self.pod, target, source=source, netns=self.netns)
        return None

    def no_way_to(self, cluster: Cluster, target: str, source: str = "") -> Cause | None:
        """Return why it cannot send to an address; None when it has a route and a next hop that replies."""
        route = self.route(cluster, target, source)
        if route is not None and not route.hop:
            return cause("no_route", name=self.name, target=target)
        if route is not None and not self.neighbour(cluster, route)[1]:
            return cause("silent_hop", name=self.name, hop=route.hop, interface=route.interface)
        return None

    def old_neighbour(self, cluster: Cluster, target: str, known: Collection[str]) -> Cause | None:
        """Return that it sends to a MAC address that is none of the ``known`` ones; None when it does not."""
        route = self.route(cluster, target)
        mac = self.neighbour(cluster, route)[0] if route is not None else ""
        if route is None or not mac or mac in known:
            return None
        return cause("old_neighbour", name=self.name, mac=mac, hop=route.hop, interface=route.interface)

    def neighbour(self, cluster: Cluster, route: KernelRoute) -> tuple[str, bool]:
        """Return the MAC address of a next hop, "" when unknown, and whether it replies to ARP or NDP requests."""
        lines = self.read(cluster, "ip", "-6" if ":" in route.hop else "-4", "neigh").splitlines()
        words = next((x for x in lines if x.startswith(f"{route.hop} dev {route.interface} ")), "").split()
        mac = words[words.index("lladdr") + 1] if "lladdr" in words else ""
        return mac, words[-1:] not in (["FAILED"], ["INCOMPLETE"])


class KernelDrops(Struct):
    """The kernels on a way by name, and their counters before the packets passed.

    ``repeated``: how many packets may have been counted for each that is missing.
    """

    cluster: Cluster
    six: bool = False
    repeated: float = MOST_REPEATED
    kernels: dict[str, Kernel] = field(default_factory=dict)
    before: dict[str, Counters] = field(default_factory=dict)

    @classmethod
    def read(cls, cluster: Cluster, places: Collection[CapturePoint], family: int) -> KernelDrops:
        """Read the counters of all nodes and pods at once. One that cannot be read is left out."""
        drops = cls(cluster, family == 6)
        names = {(place.node, place.node) for place in places}
        names |= {(place.name, place.node) for place in places if place.kind == "pod"}
        with ThreadPoolExecutor(8, thread_name_prefix="ko-kernel") as pool:
            found = [kernel for kernel in pool.map(drops._find, names) if kernel]
            drops.kernels = {kernel.name: kernel for kernel in found}
            drops.before = dict(zip(drops.kernels, pool.map(drops._count, found), strict=True))
        return drops

    def _find(self, name_and_node: tuple[str, str]) -> Kernel | None:
        name, node = name_and_node
        try:
            if name == node:
                return Kernel(node, node, self.cluster.ovs(node))
            pod, _, attachment = name.partition("@")
            endpoint = next(e for e in self.cluster.inventory().endpoints if e.key == pod)
            found = find_capture_target(self.cluster, endpoint)
        except (KoError, StopIteration):
            return None
        interface = "" if attachment else found.interface
        return Kernel(name, node, found.pod, found.netns, interface) if found.netns else None

    def _count(self, kernel: Kernel) -> Counters:
        """Return name -> packets dropped, -1 of a rule that does not count.

        In pods nft reads the rules: iptables may create tables there.
        """
        printed = kernel.read(self.cluster, *COUNTERS)
        if kernel.netns:
            rules = kernel.read(self.cluster, "nft", "list", "ruleset")
        else:
            printed += kernel.read(self.cluster, "tc", "-s", "qdisc", "show")
            tool, family = ("ip6tables", "ip6") if self.six else ("iptables", "ip")
            rules = kernel.read(self.cluster, f"{tool}-save", "-c", "-t", "filter")
            if LEGACY in rules:
                rules += kernel.read(self.cluster, f"{tool}-legacy-save", "-c", "-t", "filter")
            for _, *table in map(str.split, kernel.read(self.cluster, "nft", "list", "tables").splitlines()):
                if table[0] == family and table[1] in OF_IPTABLES:
                    rules += kernel.read(self.cluster, f"{tool}-save", "-c", "-t", table[1])
                elif table[1] not in OF_IPTABLES | OF_SERVICES:
                    rules += kernel.read(self.cluster, "nft", "list", "table", *table)
        return (
            _protocol_counters(printed)
            | {f"{UNSENT} {interface}": int(packets) for interface, packets in _UNSENT.findall(printed)}
            | {f"qdisc {interface} {kind}": int(n) for kind, interface, n in _QUEUE.findall(printed)}
            | {f"nft {match}{verdict}": int(n or -1) for match, n, verdict in _NFT.findall(rules)}
            | {rule: int(packets) for packets, rule in _RULE.findall(rules)}
            | {f":{chain}": int(packets) for chain, packets in _POLICY.findall(rules)}
        )

    def cause(
        self,
        name: str,
        lost: int,
        *,
        source: str = "",
        interface: str = "",
        sender: str = "",
        way: PathCapture | None = None,
        passed: Iterable[CapturePoint] = (),
    ) -> Cause | None:
        """Return why a pod or node drops packets; None when no counter of its kernel shows that it does.

        ``lost``: how many, 0 when none was seen. ``source``: their address, for the route back. ``interface``: where
        they arrive. ``sender``: a pod or node. ``way``: theirs, which a rule must name that does not count, or any rule
        when none was seen. ``passed``: the places whose queues may have dropped them.
        """
        if name not in self.before:
            return None
        kernel = self.kernels[name]
        before = self.before[name]
        now = self._count(kernel)
        risen = {key: count - before.get(key, 0) for key, count in now.items()}
        # A node drops packets of other connections too: a counter that rose by far more shows nothing.
        most = math.inf if kernel.netns else self.repeated * lost
        own = [key for key, count in risen.items() if 0 < lost <= count <= most]
        if way is not None:
            own = [
                k
                for k in own
                if (_concerns(k, way, counted=True) if k.startswith(RULES) else not way.refusal)
            ]
        if source and REVERSE_PATH in own:
            return self._reverse_path(kernel, source, interface or kernel.interface)
        if any(map(CHECKSUM.fullmatch, own)):
            return self._checksum(kernel, self.kernels.get(sender))
        if known_cause := next((CAUSES[key] for key in own if key in CAUSES), ""):
            return cause(known_cause, name=name)
        queues = tuple(f"qdisc {place.interface} " for place in passed)
        if queue := next((key.split() for key in own if key.startswith(queues)), None):
            return cause("queue", name=name, interface=queue[1], kind=queue[2])
        rule = min((key for key in own if key.startswith(RULES)), key=risen.__getitem__, default="")
        known = (key for key in now if now[key] < 0 or (not lost and risen[key] > 0))
        rule = rule or next((key for key in known if way is not None and _concerns(key, way)), "")
        if rule.startswith("nft"):
            return cause("nft_rule", name=name, rule=rule.removeprefix("nft "))
        if rule.startswith(":"):
            return cause("iptables_policy", name=name, chain=rule[1:])
        return cause("iptables_rule", name=name, rule=rule) if rule else None

    def refused(self, name: str, mtu: int) -> Cause | None:
        """Return that a pod has sent packets larger than ``mtu``, that of its interface's end on the node."""
        kernel = self.kernels.get(name)
        if kernel is None or not kernel.interface or not mtu:
            return None
        now = dict(_UNSENT.findall(kernel.read(self.cluster, *COUNTERS)))
        count = int(now.get(kernel.interface, 0)) - self.before[name].get(f"{UNSENT} {kernel.interface}", 0)
        links = parse_links(kernel.read(self.cluster, "ip", "link", "show")) if count > 0 else []
        own = next((link.mtu for link in links if link.name == kernel.interface), 0)
        facts = {"name": name, "interface": kernel.interface, "own": own, "mtu": mtu}
        return cause("unsent", **facts) if own > mtu else None

    def _reverse_path(self, kernel: Kernel, source: str, interface: str) -> Cause:
        """Return the route by which the kernel would answer, and the setting that drops packets from elsewhere."""
        back = kernel.route(self.cluster, source)
        if not back or not back.hop:
            return cause("no_route_back", name=kernel.name, target=source)
        where = interface or "all"
        files = (f"/proc/sys/net/ipv4/conf/{one}/rp_filter" for one in ("all", where))
        mode = max(kernel.read(self.cluster, "cat", *files).split(), default="")  # the higher one counts
        return cause(
            "reverse_path", name=kernel.name, mode=mode, target=source, interface=back.interface, where=where
        )

    def _checksum(self, kernel: Kernel, sender: Kernel | None) -> Cause:
        """Return that checksums are wrong, and the interface of the sender that leaves them to its hardware."""
        passed = [(sender, sender.interface)] if sender is not None else []
        if sender is not None and sender.node != kernel.node and sender.node in self.kernels:
            node = self.kernels[sender.node]
            route = node.route(self.cluster, tunnel_address(self.cluster, kernel.node))
            passed.insert(0, (node, route.interface if route else ""))
        for place, interface in passed:
            if not interface:
                continue
            features, driver = (
                place.read(self.cluster, "ethtool", option, interface) for option in ("-k", "-i")
            )
            # Tunnels of a switch in userspace do not pass the kernel's side of its tap devices.
            if "tx-checksumming: on" in features and "driver: tun" not in driver:
                return cause("checksum_offload", name=kernel.name, sender=place.name, interface=interface)
        return cause("checksum", name=kernel.name)


def _concerns(rule: str, way: PathCapture, *, counted: bool = False) -> bool:
    """Return whether a rule of iptables or nft is for the packets or their replies by all ends that it names.

    ``counted``: it has counted as many packets, so it may also name none, or a set of them.
    """
    (sources, targets) = addresses_of(way)
    words = rule.split()
    ports = {*map(str, server_ports(way))}
    protocols = {"tcp", "udp", "icmp"}.intersection(rule.partition("reject with")[0].split())
    if protocols - {way.result.plan.packet.protocol} or (way.refusal and "reject" not in rule.lower()):
        return False
    named = [(name.lstrip("-"), value) for name, value in pairwise(words) if name.lstrip("-") in _ENDS]
    for near, far, port in ((sources, targets, "dport"), (targets, sources, "sport")):
        known = {"saddr": near, "s": near, "daddr": far, "d": far, port: ports}
        own = [(known.get(name, ()), value) for name, value in named if not (counted and _SET.match(value))]
        if (own or counted) and all(
            value in ends or any(in_networks(end, value) for end in ends) for ends, value in own
        ):
            return True
    return False


def _protocol_counters(text: str) -> dict[str, int]:
    """Return Protocol.Name -> count, from a line of names and one of values for each; snmp6 has "name value"."""
    counters: dict[str, int] = {}
    for names, values in pairwise([*map(str.split, text.splitlines()), []]):
        if len(names) == 2 and names[1].isdigit():
            counters[names[0]] = int(names[1])
        elif names[:1] == values[:1]:
            pairs = zip(names[1:], values[1:], strict=False)
            counters |= {f"{names[0][:-1]}.{name}": int(value) for name, value in pairs if value.isdigit()}
    return {
        name: n for name, n in counters.items() if name in (REVERSE_PATH, *CAUSES) or CHECKSUM.fullmatch(name)
    }


def receivers(cluster: Cluster, plan: TracePlan) -> dict[int, str]:
    """Return client port -> endpoint of the connections by a load balancer, whatever OVN would choose for new ones.

    Conntrack of the sender's node has them. The sender's own endpoint is left out.
    """
    packet = plan.packet
    source = plan.source
    if not source.lsp or plan.destination.kind not in ("service", "address"):
        return {}
    with suppress(KoError):
        node = Kernel(source.node, source.node, cluster.ovs(source.node))
        zones = node.read(cluster, "ovn-appctl", "--timeout=5", "-t", "ovn-controller", "ct-zone-list")
        if zone := re.search(rf"^{re.escape(source.lsp)} (\d+)$", zones, re.MULTILINE):
            tracked = node.read(
                cluster, "ovs-appctl", "--timeout=5", "dpctl/dump-conntrack", f"zone={zone[1]}"
            )
            served = (packet.protocol, packet.ip_dst, packet.dst_port)
            return {
                one.original.source_port or 0: with_port(one.reply.source, one.reply.source_port or 0)
                for one in parse_connections(tracked)
                if (one.protocol, one.original.destination, one.original.destination_port) == served
                and one.reply.source not in (packet.ip_src, packet.ip_dst)
            }
    return {}


def wrong_inside(kernels: KernelDrops, name: str, own: str, target: str, interface: str = "") -> Cause | None:
    """Return why a pod or node cannot send from its ``own`` address, to ``target`` if given; None when it can."""
    cluster = kernels.cluster
    kernel = kernels.kernels.get(name)
    if kernel is None or not (interface := kernel.interface or interface):
        return None
    ends = cluster.inventory().endpoints
    end = next((end for end in ends if end.key in (name, f"node//{name}") and own in end.ips), None)
    printed = kernel.read(cluster, "ip", "addr", "show")
    if printed and end is not None and not end.vm:
        if own not in {address for link in parse_links(printed) for address in link.addresses}:
            return cause("no_address", name=name, address=own)
        if state := re.search(rf" {re.escape(own)}/.* (tentative|dadfailed)\b", printed):
            return cause("unusable_address", name=name, address=own, state=state[1])
        if end.mac not in printed:
            return cause("other_mac" if kernel.netns else "node_mac", name=name, mac=end.mac)
    if not target:
        return None
    route = kernel.route(cluster, target, own)
    if route is not None and route.interface not in ("", interface):
        return cause("other_interface", name=name, interface=route.interface)
    return kernel.no_way_to(cluster, target, own)


def wrong_settings(kernels: KernelDrops, name: str, packet: Packet) -> Cause | None:
    """Return why a kernel that gets packets does not reply itself: it ignores pings, or has sent them elsewhere."""
    cluster = kernels.cluster
    kernel = kernels.kernels.get(name)
    if kernel is None:
        return None
    if packet.protocol is Protocol.ICMP:
        setting = f"net.ipv{packet.family}.icmp{'.' if packet.family == 6 else '_'}echo_ignore_all"
        value = kernel.read(cluster, "cat", f"/proc/sys/{setting.replace('.', '/')}").strip()
        return cause("ignores_pings", name=kernel.name, setting=setting) if value == "1" else None
    ends = f"src={packet.ip_src} dst={packet.ip_dst} .*dport={packet.dst_port} "
    tracked = "" if kernel.netns else kernel.read(cluster, "grep", "-m", "20", ends, "/proc/net/nf_conntrack")
    for target, address, port in _TRANSLATED.findall(tracked):
        if address != target:
            return cause("translated", name=kernel.name, endpoint=with_port(address, port))
    return None


def explain_silence(way: PathCapture, kernels: KernelDrops) -> Cause | None:
    """Return why a pod or node sends no packets of its own this way; None when nothing in its network prevents it."""
    source = way.result.plan.source
    packet = way.result.plan.packet
    kernel = kernels.kernels.get(way.places[0].owner)
    target = way.result.plan.destination
    by_ovn0 = (
        source.kind == "node" and target.kind in ("pod", "vm") and not (target.vlan or target.host_network)
    )
    if kernel is None or not (source.kind == "pod" or by_ovn0) or packet.ip_src not in source.ips:
        return None
    route = kernel.route(kernels.cluster, packet.ip_dst)
    own = "ovn0" if by_ovn0 else kernel.interface
    facts = {"name": kernel.name, "target": packet.ip_dst}
    if route is not None and route.hop and own not in ("", route.interface):
        return cause("by_another_interface", interface=route.interface, **facts)
    if route is not None and not by_ovn0 and route.source not in ("", packet.ip_src):
        return cause("from_another_address", address=route.source, **facts)
    found = wrong_inside(kernels, kernel.name, packet.ip_src, packet.ip_dst, own)
    found = found or kernels.cause(kernel.name, 0, way=way)
    if way.probed and not found:
        found = kernel.old_neighbour(kernels.cluster, packet.ip_dst, {packet.eth_dst})
    return found


# -- The MAC address to which the physical network sends replies --


def stale_mac(
    cluster: Cluster, outside: CapturePoint, interface: str, own: Collection[str], target: str
) -> Cause | None:
    """Return that replies from ``target`` have another MAC address than requests to it come from, and what to do.

    A router keeps the address of an earlier gateway until its ARP entry expires: the gateway then sees the replies and
    drops them. ``own``: the addresses with which requests leave. Returns None when it is the same, or unknown.
    """
    if not interface or not own:
        return None
    pod = cluster.cni(outside.node) if outside.netns else cluster.ovs(outside.node)
    hosts = " or ".join(f"host {address}" for address in sorted(own))
    request = CaptureRequest((), (f"host {target} and ({hosts})",), count=8, seconds=2)
    packets: list[CapturedPacket] = []
    with suppress(KoError):
        command = CaptureTarget(pod, interface, outside.netns, "").command(request)
        listen(cluster, pod, command, cancel=Cancel(), on_packets=packets.extend)
    return read_stale_mac(packets, outside, interface, target)


def read_stale_mac(
    packets: Iterable[CapturedPacket], outside: CapturePoint, interface: str, target: str
) -> Cause | None:
    """Return the same from captured requests and replies."""
    senders = dict[str, str]()  # own address -> MAC address
    receivers = dict[str, str]()
    for packet in packets:
        if packet.linktype == LINKTYPE_ETHERNET:
            decoded = decode(packet)
            source, destination = (split_port(end)[0] for end in (decoded.source, decoded.destination))
            if source == target:
                receivers[destination] = packet.content[:6].hex(":")
            else:
                senders[source] = packet.content[6:12].hex(":")
    for address, mac in receivers.items():
        if senders.get(address, mac) != mac:
            key = "old_mac_of_gateway" if outside.netns else "old_mac"
            facts = {"old": mac, "new": senders[address], "interface": interface, "name": outside.name}
            return cause(key, address=address, **facts)
    return None
