"""Read a kernel's drop counters: those in /proc/net (proc_pid_net(5)), of queues, and of firewall rules."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from typing import Literal, NamedTuple

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.commands.follow.firewall import read_rules
from ko_tui.backend.commands.follow.kernel import Kernel
from ko_tui.backend.commands.follow.unchecked import report_unchecked
from ko_tui.backend.model.facts.routes import in_netns
from ko_tui.errors import KoError
from ko_tui.ovn.output.kernel_statistics import parse_protocol_statistics, parse_qdiscs
from ko_tui.util.regex import regex

READ_COUNTERS = ("cat", "/proc/net/netstat", "/proc/net/snmp", "/proc/net/snmp6", "/proc/net/dev")
NOT_COUNTED = -1  # the value of an nft rule without a counter

# The protocol counters that matter, each with the key of the cause that it indicates.
PROTOCOL_CAUSES = {
    "TcpExt.IPReversePathFilter": "reverse_path",
    "Icmp.InCsumErrors": "checksum",
    "Tcp.InCsumErrors": "checksum",
    "Udp.InCsumErrors": "checksum",
    "Icmp6InCsumErrors": "checksum",
    "Udp6InCsumErrors": "checksum",
    "TcpExt.ListenOverflows": "listen_queue",
    "Udp.RcvbufErrors": "receive_buffer",
    "Udp6RcvbufErrors": "receive_buffer",
    "Ip.ReasmFails": "reassembly",
    "Ip6ReasmFails": "reassembly",
}

# What IP did with the packets that it received (RFC 4293). Netfilter drops packets without counting them.
_ACCOUNTED = (
    *("InDelivers", "InHdrErrors", "InAddrErrors", "InUnknownProtos", "InDiscards", "InNoRoutes"),
    *("InTruncatedPkts", "ForwDatagrams", "OutForwDatagrams", "ReasmReqds"),
)
_NO_IPV6 = "cat: /proc/net/snmp6: No such file or directory"
_IPTABLES_ACCEPT = regex(r"(?m)^\[(\d+):\d+\] (-A .* -j ACCEPT)$")
_IPTABLES_RULE = regex(r"(?m)^\[(\d+):\d+\] (-A .* -[jg] (?:DROP|REJECT)\b.*)$")
_IPTABLES_REDIRECT = regex(r"(?m)^\[(\d+):\d+\] (-A .* -j REDIRECT\b.*)$")
_IPTABLES_POLICY = regex(r"(?m)^:(\S+) DROP \[(\d+):")
_NFT_RULE = regex(r"(?m)^\t\t(.*?)(?:counter packets (\d+) bytes \d+ )?(drop|reject.*)$")
_XFRM_ERROR = regex(r"(?m)^(Xfrm\w+)\s+(\d+)$")
_TX_DROPPED = regex(r"(?m)^ *(\S+):(?: +\d+){11} +(\d+)")


class KernelCounter(NamedTuple):
    """One counter of packets. ``name`` is the counter's name, the queue's kind, the rule, or the chain."""

    kind: Literal[
        "protocol",
        "delivery",
        "tx_dropped",
        "qdisc",
        "nft_rule",
        "iptables_rule",
        "iptables_policy",
        "iptables_accept",
        "iptables_redirect",
    ]
    name: str = ""
    interface: str = ""

    @property
    def is_firewall(self) -> bool:
        return self.kind in ("nft_rule", "iptables_rule", "iptables_policy")


KernelCounts = Mapping[KernelCounter, int]
DELIVERED = KernelCounter("delivery", "delivered")  # packets that IP passed to TCP, UDP or ICMP
UNDELIVERED = KernelCounter("delivery", "undelivered")  # packets that IP received and does not account for


def read_kernel_counters(
    cluster: Cluster, kernel: Kernel, family: int, tunnel_family: int = 0
) -> KernelCounts:
    """Return the counters of a kernel that could be read. The families select iptables or ip6tables."""
    counts = read_stack_counters(cluster, kernel, family)
    return counts | _parse_rules(read_rules(cluster, kernel, sorted({family, tunnel_family or family})))


def read_stack_counters(cluster: Cluster, kernel: Kernel, family: int) -> dict[KernelCounter, int]:
    """Return the counters of a kernel without those of its firewall."""
    statistics = read_statistics(cluster, kernel)
    counts = _parse_protocol_counters(statistics, family) | parse_tx_dropped(statistics)
    for qdisc in parse_qdiscs(kernel.read(cluster, "tc", "-s", "qdisc", "show") or ""):
        counts[KernelCounter("qdisc", qdisc.kind, qdisc.device)] = qdisc.dropped
    return counts


def read_statistics(cluster: Cluster, kernel: Kernel) -> str:
    """Return the files of READ_COUNTERS; "" after a reported failure. A kernel without IPv6 has no snmp6."""
    try:
        run = cluster.run(kernel.pod, in_netns(kernel.netns, *READ_COUNTERS), timeout=10)
        return (run if run.stderr.strip() == _NO_IPV6 else require_success(run)).stdout
    except KoError as error:
        report_unchecked(kernel.failure(error))
        return ""


def read_xfrm_errors(cluster: Cluster, kernel: Kernel) -> dict[str, int]:
    """Return the packets that IPsec dropped, by counter; none if unreadable, as without CONFIG_XFRM_STATISTICS."""
    text = kernel.read(cluster, "cat", "/proc/net/xfrm_stat", optional=True) or ""
    return {name: int(count) for name, count in _XFRM_ERROR.findall(text)}


def parse_tx_dropped(text: str) -> dict[KernelCounter, int]:
    """Return the packets that each interface in /proc/net/dev failed to send."""
    return {
        KernelCounter("tx_dropped", interface=name): int(packets)
        for name, packets in _TX_DROPPED.findall(text)
    }


def _parse_rules(rules: str) -> dict[KernelCounter, int]:
    """Return the packets of each rule. Rules with the same text in several tables are added up."""
    counts = Counter[KernelCounter]()
    for packets, rule in _IPTABLES_RULE.findall(rules):
        counts[KernelCounter("iptables_rule", rule)] += int(packets)
    for packets, rule in _IPTABLES_ACCEPT.findall(rules):
        counts[KernelCounter("iptables_accept", rule)] += int(packets)
    for packets, rule in _IPTABLES_REDIRECT.findall(rules):
        counts[KernelCounter("iptables_redirect", rule)] += int(packets)
    for chain, packets in _IPTABLES_POLICY.findall(rules):
        counts[KernelCounter("iptables_policy", chain)] += int(packets)
    nft_rules = {
        KernelCounter("nft_rule", f"{match}{verdict}"): int(packets or NOT_COUNTED)
        for match, packets, verdict in _NFT_RULE.findall(rules)
    }
    return nft_rules | dict(counts)


def _parse_protocol_counters(text: str, family: int) -> dict[KernelCounter, int]:
    """Return the counters in PROTOCOL_CAUSES, DELIVERED and UNDELIVERED."""
    numbers = parse_protocol_statistics(text)
    counts = {KernelCounter("protocol", name): numbers[name] for name in PROTOCOL_CAUSES if name in numbers}
    return counts | _delivery_counters(numbers, ("Ip6",) if family == 6 else ("Ip.", "IpExt."))


def _delivery_counters(numbers: Mapping[str, int], prefixes: tuple[str, ...]) -> dict[KernelCounter, int]:
    def total(*names: str) -> int:
        return sum(numbers.get(prefix + name, 0) for prefix in prefixes for name in names)

    if f"{prefixes[0]}InReceives" not in numbers:
        return {}
    return {DELIVERED: total("InDelivers"), UNDELIVERED: total("InReceives", "ReasmOKs") - total(*_ACCOUNTED)}
