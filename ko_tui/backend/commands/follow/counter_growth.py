"""Measure how the counters of the kernels on a path grow while its packets pass."""

import time
from collections import Counter
from collections.abc import Callable, Collection, Iterable
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.follow.kernel_counters import (
    KernelCounter,
    KernelCounts,
    read_iptables_counters,
    read_nft_counters,
    read_queue_counters,
    read_statistics,
    read_xfrm_errors,
)
from ko_tui.backend.commands.follow.model import CapturePoint
from ko_tui.backend.commands.follow.stacks import Stacks
from ko_tui.backend.model.facts.chassis import tunnel_address
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.unread import UnreadError, read_or

QUIET_SECONDS = 1.0  # in which other traffic is measured
_NOISE_MARGIN = 2  # by which the rate of other traffic may vary

_Read = Callable[[], KernelCounts]


class CounterGrowth:
    """The counters of each pod and node from before the packets passed. Failed reads are added to ``stacks``."""

    def __init__(self, stacks: Stacks) -> None:
        self.stacks = stacks
        self.before: dict[str, KernelCounts] = {}
        self.unread_before: dict[str, list[Finding]] = {}  # reported only if the counters are needed
        self.unread_nft: dict[str, UnreadError] = {}  # that is usual, since Kube-OVN's image has no nft
        self._xfrm_before: dict[str, dict[str, int]] = {}
        self._read_at: dict[str, float] = {}
        self._other_rates: dict[str, dict[KernelCounter, float]] = {}  # packets a second

    def start(self, points: Collection[CapturePoint]) -> None:
        """Read the counters of the nodes and pods of all points at once. One that cannot be entered is left out."""
        owners = {point.node: point.node for point in points}
        owners |= {point.name: point.node for point in points if point.kind == "pod"}
        with ThreadPoolExecutor(8, thread_name_prefix="ko-kernel") as pool:
            list(pool.map(self._read_before, owners, owners.values()))

    def measure_other_traffic(self, cancel: Cancel) -> None:
        """Measure what the rules count without the packets. Call it if ko-tui sends those itself, and before that."""
        with ThreadPoolExecutor(8, thread_name_prefix="ko-kernel") as pool:
            list(pool.map(partial(self._measure_rates, cancel), self.before))

    def has_measured(self, name: str) -> bool:
        """Return whether the other traffic of a pod or node is known."""
        return name in self._other_rates

    def busy_rules(self, name: str) -> set[KernelCounter]:
        """Return the rules that were seen to count without the packets."""
        return {rule for rule, rate in self._other_rates.get(name, {}).items() if rate}

    def is_beyond_other_traffic(self, name: str, rule: KernelCounter, count: int) -> bool:
        """Return whether other traffic was measured, and explains at most half of the growth ``count`` of a rule."""
        if not self.has_measured(name):
            return False
        seconds = time.monotonic() - self._read_at[name]
        return self._other_rates[name].get(rule, 0) * seconds * _NOISE_MARGIN <= count / 2

    def of_all(self, name: str) -> KernelCounts:
        """Return how all counters of a pod or node grew."""
        self.stacks.unread += self.unread_before.get(name, [])
        if name not in self.before:
            return {}
        return self._growth(name, [*self._stack_reads(name), *self._rule_reads(name)])

    def at_least(self, node: str, lost: int) -> list[KernelCounter]:
        """Return the counters of a node's protocols and queues that grew by at least ``lost``.

        There is no upper limit, since they also count the node's other tunnel traffic.
        """
        growth = self._growth(node, self._stack_reads(node)) if node in self.before else {}
        return [counter for counter, count in growth.items() if 0 < lost <= count]

    def has_failed_to_send(self, name: str, interface: str) -> bool:
        """Return whether an interface of a pod or node has dropped outgoing packets."""
        counter = KernelCounter("tx_dropped", interface=interface)
        if counter not in self.before.get(name, {}):
            self.stacks.unread += self.unread_before.get(name, [])
            return False
        return self._growth(name, [partial(read_statistics, self.stacks[name])]).get(counter, 0) > 0

    def of_xfrm(self, node: str) -> dict[str, int]:
        """Return how each IPsec error counter of a node grew; none if they could not be read both times."""
        before = self._xfrm_before.get(node, {})
        now = read_xfrm_errors(self.stacks[node]) if before else {}
        return {name: count - before[name] for name, count in now.items() if name in before}

    def _read_before(self, name: str, node: str) -> None:
        unread = self.unread_before.setdefault(name, [])
        with self.stacks.reading(name, unread):
            if stack := self.stacks.find(name, node):
                if not stack.netns:
                    self._xfrm_before[name] = read_xfrm_errors(stack)
                self.before[name] = self._read(
                    name, [*self._stack_reads(name), *self._rule_reads(name)], unread
                )
                self._read_at[name] = time.monotonic()

    def _measure_rates(self, cancel: Cancel, name: str) -> None:
        before = self.before[name]
        used = [rule for rule, count in before.items() if count and (rule.is_firewall or rule.may_refuse)]
        if not used:
            self._other_rates[name] = {}
            return
        cancel.wait(max(self._read_at[name] + QUIET_SECONDS - time.monotonic(), 0))
        now = self._read(name, self._rule_reads(name))
        seconds = time.monotonic() - self._read_at[name]
        if all(rule in now for rule in used):
            self._other_rates[name] = {rule: (now[rule] - before[rule]) / seconds for rule in used}

    def _growth(self, name: str, reads: Iterable[_Read]) -> KernelCounts:
        before = self.before[name]
        now = self._read(name, reads)
        if self.unread_before.get(name):  # a counter without an earlier value may be old
            now = {counter: count for counter, count in now.items() if counter in before}
        return {counter: count - before.get(counter, 0) for counter, count in now.items()}

    def _read(self, name: str, reads: Iterable[_Read], unread: list[Finding] | None = None) -> KernelCounts:
        counts = Counter[KernelCounter]()
        for read in reads:
            with self.stacks.reading(name, unread):
                counts.update(read())
        return dict(counts)

    def _stack_reads(self, name: str) -> list[_Read]:
        return [partial(read, self.stacks[name]) for read in (read_statistics, read_queue_counters)]

    def _rule_reads(self, name: str) -> list[_Read]:
        """Return the reads of a firewall. A node's tunnels may have the other IP family."""
        stack = self.stacks[name]
        by_family = {stack.family: stack}
        if not stack.netns and (address := read_or("", tunnel_address, self.stacks.cluster, name)):
            of_tunnel = self.stacks.of_node(name, address)
            by_family[of_tunnel.family] = of_tunnel
        iptables = (partial(read_iptables_counters, each) for each in by_family.values())
        return [*iptables, partial(self._read_nft, name)]

    def _read_nft(self, name: str) -> KernelCounts:
        try:
            return {} if name in self.unread_nft else read_nft_counters(self.stacks[name])
        except UnreadError as error:
            self.unread_nft[name] = error
            return {}
