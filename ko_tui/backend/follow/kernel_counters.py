"""Read a kernel's drop counters: those in /proc/net (proc_pid_net(5)), of queues, and of firewall rules."""

from __future__ import annotations

from collections.abc import Mapping
from itertools import pairwise
from typing import Literal, NamedTuple

from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.follow.kernel import Kernel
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

_LEGACY_WARNING = "iptables-legacy tables present"  # printed by iptables-nft-save
_IPTABLES_TABLES = {"raw", "mangle"}  # nft lists them, but only iptables prints them as they were written
_SKIPPED_TABLES = {"filter", "nat", "security", "kube-proxy"}  # already read, or large and without drops
_IPTABLES_RULE = regex(r"(?m)^\[(\d+):\d+\] (-A .* -[jg] (?:DROP|REJECT)\b.*)$")
_IPTABLES_POLICY = regex(r"(?m)^:(\S+) DROP \[(\d+):")
_NFT_RULE = regex(r"(?m)^\t\t(.*?)(?:counter packets (\d+) bytes \d+ )?(drop|reject.*)$")
_TX_DROPPED = regex(r"(?m)^ *(\S+):(?: +\d+){11} +(\d+)")
_QDISC = regex(r"(?m)^qdisc (\S+) \S+ dev (\S+) .*\n Sent .*\(dropped (\d+)")


class KernelCounter(NamedTuple):
    """One counter of dropped packets. ``name`` is the counter's name, the queue's kind, the rule, or the chain."""

    kind: Literal["protocol", "tx_dropped", "qdisc", "nft_rule", "iptables_rule", "iptables_policy"]
    name: str = ""
    interface: str = ""

    @property
    def is_firewall(self) -> bool:
        return self.kind in ("nft_rule", "iptables_rule", "iptables_policy")


KernelCounts = Mapping[KernelCounter, int]


def read_kernel_counters(cluster: Cluster, kernel: Kernel, family: int) -> KernelCounts:
    """Return how many packets each counter of a kernel has dropped. ``family`` selects iptables or ip6tables."""
    statistics = kernel.read(cluster, *READ_COUNTERS)
    if kernel.netns:
        rules = kernel.read(cluster, "nft", "list", "ruleset")  # iptables could create tables in the pod
    else:
        statistics += kernel.read(cluster, "tc", "-s", "qdisc", "show")
        rules = _read_node_rules(cluster, kernel, family)
    counts = _parse_protocol_counters(statistics) | parse_tx_dropped(statistics)
    for kind, interface, packets in _QDISC.findall(statistics):
        counts[KernelCounter("qdisc", kind, interface)] = int(packets)
    for match, packets, verdict in _NFT_RULE.findall(rules):
        counts[KernelCounter("nft_rule", f"{match}{verdict}")] = int(packets or NOT_COUNTED)
    for packets, rule in _IPTABLES_RULE.findall(rules):
        counts[KernelCounter("iptables_rule", rule)] = int(packets)
    for chain, packets in _IPTABLES_POLICY.findall(rules):
        counts[KernelCounter("iptables_policy", chain)] = int(packets)
    return counts


def parse_tx_dropped(text: str) -> dict[KernelCounter, int]:
    """Return the packets that each interface in /proc/net/dev failed to send."""
    return {
        KernelCounter("tx_dropped", interface=name): int(packets)
        for name, packets in _TX_DROPPED.findall(text)
    }


def _read_node_rules(cluster: Cluster, kernel: Kernel, family: int) -> str:
    """Return the firewall rules of a node that may drop packets, as iptables-save and nft print them."""
    iptables, nft_family = ("ip6tables", "ip6") if family == 6 else ("iptables", "ip")
    rules = kernel.read(cluster, f"{iptables}-save", "-c", "-t", "filter")
    if _LEGACY_WARNING in rules:
        rules += kernel.read(cluster, f"{iptables}-legacy-save", "-c", "-t", "filter")
    for line in kernel.read(cluster, "nft", "list", "tables").splitlines():
        _, table_family, table = line.split()[:3]
        if table_family == nft_family and table in _IPTABLES_TABLES:
            rules += kernel.read(cluster, f"{iptables}-save", "-c", "-t", table)
        elif table not in _IPTABLES_TABLES | _SKIPPED_TABLES:
            rules += kernel.read(cluster, "nft", "list", "table", table_family, table)
    return rules


def _parse_protocol_counters(text: str) -> dict[KernelCounter, int]:
    """Return the counters in PROTOCOL_CAUSES.

    netstat and snmp have a line of names and a line of values for each protocol. snmp6 has lines of "name value".
    """
    values: dict[str, str] = {}
    for line, next_line in pairwise([*map(str.split, text.splitlines()), []]):
        if len(line) == 2 and line[1].isdigit():
            values[line[0]] = line[1]
        elif line[:1] == next_line[:1]:
            for name, value in zip(line[1:], next_line[1:], strict=False):
                values[f"{line[0].removesuffix(':')}.{name}"] = value
    return {
        KernelCounter("protocol", name): int(value)
        for name, value in values.items()
        if name in PROTOCOL_CAUSES and value.isdigit()
    }
