"""List dropped packets one by one, by turning OVN's drop sampling on for a limited time."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable, Mapping, Sequence

from msgspec import Struct, field

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.drops.counters import DropReport, RuleDrops, read_drop_counters
from ko_tui.backend.commands.drops.listeners import SampleListeners
from ko_tui.backend.commands.drops.packets import DroppedPacket, DropSample, SampleResolver
from ko_tui.backend.commands.operations.temporary.drop_sampling import (
    SamplingPlan,
    enable_sampling,
    wait_for_flows,
)
from ko_tui.backend.commands.operations.temporary.run import TemporaryObjects
from ko_tui.backend.model.finding import OnText, quiet
from ko_tui.errors import KoError
from ko_tui.i18n import plural, tr

MAX_SECONDS = 3600
RETRY_SECONDS = 1.0
_SPARE_SECONDS = 60  # for setting up and restoring


class SamplingSummary(Struct, frozen=True):
    """The outcome of sampling dropped packets."""

    nodes: int
    packets: int = 0
    lost: int = 0  # packets whose records did not arrive, or could not be resolved
    unsampled: Sequence[RuleDrops] = ()  # drops that OVN does not sample, such as those with an ICMP error
    failed: Mapping[str, str] = field(default_factory=dict)  # node -> why its packets are missing
    left: Sequence[str] = ()  # changes that could not be undone


def sample_dropped_packets(
    cluster: Cluster,
    plan: SamplingPlan,
    *,
    cancel: Cancel,
    on_packets: Callable[[Iterable[DroppedPacket]], None],
    on_lost: Callable[[int], None] = quiet,
    on_text: OnText = quiet,
    seconds: int = MAX_SECONDS,
) -> SamplingSummary:
    """Turn sampling on, and pass dropped packets to ``on_packets`` for ``seconds`` or until cancelled.

    ``on_lost`` gets the number of lost records whenever it grows. The configuration is restored at the end, also when
    this raises ClusterError.
    """
    lifetime = seconds + _SPARE_SECONDS
    with (
        SampleListeners(cluster, plan.nodes, lifetime) as listeners,
        TemporaryObjects(cluster, "drops --packets", seconds=lifetime, on_text=on_text) as changes,
    ):
        ports = listeners.wait_for_ports(cancel)
        if cancel.cancelled:
            return SamplingSummary(len(plan.nodes))
        failed = enable_sampling(changes, plan, ports)
        ready = [node for node in ports if node not in failed]
        late = wait_for_flows(cluster, ready, plan.number, cancel)
        listeners.failed |= failed
        before = read_drop_counters(cluster, only=ready) if ready else None
        if not cancel.cancelled:
            on_text(
                tr("receiving from {count} of {all} nodes", count=len(ready) - len(late), all=len(plan.nodes))
            )
        receiver = _Receiver(cluster, listeners, on_packets, on_lost, on_text)
        receiver.run(seconds, cancel)
        unsampled = _unsampled_drops(cluster, before, ready, receiver.sampled) if before else []
        for drops in unsampled:
            on_text(_unsampled_note(drops))
    if listeners.ignored:
        on_text(
            plural(listeners.ignored, "{count:,} other datagram ignored", "{count:,} other datagrams ignored")
        )
    return SamplingSummary(
        nodes=len(plan.nodes),
        packets=receiver.packets,
        lost=len(receiver.unresolved) + listeners.lost,
        unsampled=unsampled,
        failed=_failed_nodes(listeners, ready, late),
        left=changes.left,
    )


class _Receiver:
    """Resolves the samples of the listeners, and passes them on."""

    def __init__(
        self,
        cluster: Cluster,
        listeners: SampleListeners,
        on_packets: Callable[[Iterable[DroppedPacket]], None],
        on_lost: Callable[[int], None],
        on_text: OnText,
    ) -> None:
        self.packets = 0
        self.sampled: set[tuple[str, str]] = set()  # node and reason
        self.unresolved: list[DropSample] = []
        self._resolver = SampleResolver(cluster)
        self._listeners = listeners
        self._on_packets = on_packets
        self._on_lost = on_lost
        self._on_text = on_text
        self._reported_nodes = set(listeners.failed)
        self._reported_lost = 0

    def run(self, seconds: int, cancel: Cancel) -> None:
        """Receive until ``cancel`` is set, which a timer does after ``seconds``."""
        timer = threading.Timer(seconds, cancel.cancel)
        timer.daemon = True
        timer.start()
        try:
            while not cancel.cancelled:
                self.unresolved += self._listeners.take()
                self._report_problems()
                self._deliver(cancel)
        finally:
            timer.cancel()

    def _report_problems(self) -> None:
        for node in self._listeners.failed.keys() - self._reported_nodes:
            self._on_text(tr("{node}: no packets: {why}", node=node, why=self._listeners.failed[node]))
            self._reported_nodes.add(node)
        if (lost := self._listeners.lost) > self._reported_lost:
            self._reported_lost = lost
            self._on_lost(lost)

    def _deliver(self, cancel: Cancel) -> None:
        try:
            packets = self._resolver.resolve(self.unresolved)
        except KoError as error:  # a leader election, or the API server is unavailable
            self._on_text(
                tr(
                    "{count} packets are waiting for name lookup: {why}",
                    count=len(self.unresolved),
                    why=error.what,
                )
            )
            cancel.wait(RETRY_SECONDS)
            return
        self.unresolved = []
        self.packets += len(packets)
        self.sampled |= {(packet.node, packet.reason) for packet in packets}
        if packets:
            self._on_packets(packets)


def _unsampled_drops(
    cluster: Cluster, before: DropReport, nodes: Sequence[str], sampled: set[tuple[str, str]]
) -> list[RuleDrops]:
    """Return the rules whose counters grew although no sample of their node and reason arrived."""
    rows = read_drop_counters(cluster, before, only=nodes).rows
    return [row for row in rows if row.new and not row.routine and (row.node, row.reason) not in sampled]


def _unsampled_note(drops: RuleDrops) -> str:
    return plural(
        drops.new or 0,
        "{count:,} more packet, not sampled by OVN: {rule} ({about})",
        "{count:,} more packets, not sampled by OVN: {rule} ({about})",
        rule=drops.rule,
        about=f"{drops.where}, {drops.node}",
    )


def _failed_nodes(listeners: SampleListeners, ready: Sequence[str], late: Sequence[str]) -> dict[str, str]:
    """Return why each node delivered no samples. A node whose flows were ``late`` may still have delivered some."""
    if len(late) == len(ready):
        reason = tr("ovn-northd did not turn drop sampling on in time; see ko-tui status")
    else:
        reason = tr("its flows did not start sampling in time")
    silent = {node: reason for node in late if not listeners.streams[node].received}
    return dict(sorted((silent | listeners.failed).items()))
