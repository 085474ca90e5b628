"""Read a kernel's drop counters: those in /proc/net (proc_pid_net(5)), of queues, and of firewall rules.

The reads raise ClusterError.
"""

from collections import Counter
from collections.abc import Mapping
from functools import cache
from typing import Literal, NamedTuple

from msgspec.structs import replace

from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.model.facts.iptables import FILTERING_TABLES, list_iptables, read_iptables
from ko_tui.backend.model.facts.stack import Stack
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.unread import read_or
from ko_tui.ovn.output.kernel_statistics import parse_protocol_statistics, parse_qdiscs
from ko_tui.util.regex import regex

READ_COUNTERS = ("cat", "/proc/net/netstat", "/proc/net/snmp", "/proc/net/snmp6", "/proc/net/dev")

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
_IPTABLES_RULE = regex(r"(?m)^\[(\d+):\d+\] (-A .* -[jg] (?:DROP|REJECT)\b.*)$")
_IPTABLES_REDIRECT = regex(r"(?m)^\[(\d+):\d+\] (-A .* -j REDIRECT\b.*)$")
_IPTABLES_POLICY = regex(r"(?m)^:(\S+) DROP \[(\d+):")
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
        "iptables_redirect",
    ]
    name: str = ""
    interface: str = ""

    @property
    def is_firewall(self) -> bool:
        return self.kind in ("nft_rule", "iptables_rule", "iptables_policy")

    @property
    def rule(self) -> str:
        """The rule as a trace names it."""
        return f"-P {self.name} DROP" if self.kind == "iptables_policy" else self.name

    @property
    def may_refuse(self) -> bool:
        """Whether its target can make the client get an error."""
        return self.kind == "iptables_redirect" or (self.is_firewall and "reject" in self.name.lower())


KernelCounts = Mapping[KernelCounter, int]
DELIVERED = KernelCounter("delivery", "delivered")  # packets that IP passed to TCP, UDP or ICMP
UNDELIVERED = KernelCounter("delivery", "undelivered")  # packets that IP received and does not account for


def read_now(stack: Stack, *argv: str) -> str:
    """Return the current output of a command."""
    return require_success(stack.run_now(*argv)).stdout


def read_statistics(stack: Stack) -> KernelCounts:
    """Return the counters of protocols and devices. A kernel without IPv6 has no snmp6."""
    run = stack.run_now(*READ_COUNTERS)
    text = (run if run.stderr.strip() == _NO_IPV6 else require_success(run)).stdout
    return _parse_protocol_counters(text, stack.family) | _parse_tx_dropped(text)


def read_queue_counters(stack: Stack) -> KernelCounts:
    """Return the drops of each qdisc."""
    qdiscs = parse_qdiscs(read_now(stack, "tc", "-s", "qdisc", "show"))
    return {KernelCounter("qdisc", qdisc.kind, qdisc.device): qdisc.dropped for qdisc in qdiscs}


def read_iptables_counters(stack: Stack) -> KernelCounts:
    """Return the packets of each rule and policy that drops or redirects."""

    def run(*argv: str) -> CommandRun:
        return require_success(stack.run_now(*argv))

    if not stack.is_selective:
        return _parse_rules(read_iptables(run, stack.family, () if stack.netns else FILTERING_TABLES))
    run_once = cache(run)  # one command has all tables of the legacy variant
    return _parse_rules("".join(list_iptables(run_once, stack.family, table) for table in FILTERING_TABLES))


def read_nft_counters(stack: Stack) -> KernelCounts:
    """Return the packets of each rule of nftables that drops and counts."""
    current = replace(stack, model=Model(stack.model.cluster, is_narrow=True, is_fresh=True))
    counts = Counter[KernelCounter]()
    for table in current.firewall_nft_tables():
        for rule in table.counted_drops():
            counts[KernelCounter("nft_rule", rule.text)] += rule.packets
    return counts


def read_xfrm_errors(stack: Stack) -> dict[str, int]:
    """Return the packets that IPsec dropped, by counter; none if unreadable, as without CONFIG_XFRM_STATISTICS."""
    text = read_or("", read_now, stack, "cat", "/proc/net/xfrm_stat")
    return {name: int(count) for name, count in _XFRM_ERROR.findall(text)}


def _parse_tx_dropped(text: str) -> dict[KernelCounter, int]:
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
    for packets, rule in _IPTABLES_REDIRECT.findall(rules):
        counts[KernelCounter("iptables_redirect", rule)] += int(packets)
    for chain, packets in _IPTABLES_POLICY.findall(rules):
        counts[KernelCounter("iptables_policy", chain)] += int(packets)
    return dict(counts)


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
