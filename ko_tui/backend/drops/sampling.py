"""Dropped packets one by one, as OVN's drop sampling reports them: who sent what to whom, and which rule dropped it.

Open vSwitch sends each as an IPFIX record (RFC 7011). Its observation point is the cookie of the flow that dropped it:
the beginning of the UUID of a logical flow, or the number of a table when ovn-controller made the flow by itself.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from queue import Empty, SimpleQueue

from msgspec import Struct, field

from ko_tui.backend.cluster.all_nodes import PARALLEL
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.long_running import describe_failure, long_command, run_long
from ko_tui.backend.drops.counters import (
    RuleDrops,
    read_drop_counters,
)
from ko_tui.backend.drops.packets import (
    DroppedPacket,
    PacketNames,
    Sample,
)
from ko_tui.backend.finding import OnText, quiet
from ko_tui.backend.operations.temporary.drop_sampling import SamplingPlan, enable_sampling, wait_for_flows
from ko_tui.backend.operations.temporary.run import TemporaryObjects
from ko_tui.backend.source import Cancel
from ko_tui.errors import ClusterError, KoError
from ko_tui.i18n import plural, tr
from ko_tui.ovn.output.ipfix import IpfixMessage, IpfixReader

# In the node's Open vSwitch container, whose network is the node's. It has a socket, so that no record meets a closed
# port. First the port is printed, then each datagram behind its length, for any process there may send some: those of
# 20 ms together, since each write is a frame that the kubelet and the API server pass on.
LISTENER = (
    "python3",
    "-c",
    """import socket, sys, time
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 22)
s.bind(("127.0.0.1", 0))
out = sys.stdout.buffer
out.write(b"%d\\n" % s.getsockname()[1])
def put(data): out.write(len(data).to_bytes(2, "big") + data)
while True:
    out.flush()
    put(s.recv(65535))
    time.sleep(0.02)
    try:
        while True:
            put(s.recv(65535, socket.MSG_DONTWAIT))
    except BlockingIOError:
        pass""",
)
MAX_SECONDS = 3600
LISTEN_SECONDS = 30.0  # within which a listener must have its port
MORE_SECONDS = 5.0  # at least, for a few that are later than the others
TICK = 0.2
RETRY_SECONDS = 1.0
_LENGTH = 2  # bytes before each datagram


class SampleStream:
    """The output of a node's listener: feed bytes, get records. ``lost`` counts those that did not arrive, ``ignored``
    the datagrams that are no IPFIX."""

    def __init__(self, node: str) -> None:
        self.node = node
        self.port = 0
        self.received = self.lost = self.ignored = 0
        self._rest = b""
        self._next: int | None = None
        self._reader = IpfixReader()  # Open vSwitch 3.1 sends the templates for one observation domain only

    def feed(self, part: bytes) -> Iterator[Sample]:
        """Yield the records completed by ``part``."""
        self._rest += part
        if not self.port:
            line, end, rest = self._rest.partition(b"\n")
            if not end:
                return
            self.port = int(line)
            self._rest = rest
        while len(self._rest) >= (size := _LENGTH + int.from_bytes(self._rest[:_LENGTH])):
            datagram = self._rest[_LENGTH:size]
            self._rest = self._rest[size:]
            try:
                message = self._reader.read(datagram)
            except ValueError:
                self.ignored += 1
                continue
            yield from self._samples(message)

    def _samples(self, message: IpfixMessage) -> Iterator[Sample]:
        if message.has_data:  # only such messages have a number, those of all domains together
            if self._next is not None and message.sequence > self._next:
                self.lost += message.sequence - self._next
            self._next = message.sequence + 1
            self.received += len(message.records)
        for record in message.records:
            started = message.exported - record.get("started_ago", 0) / 1_000_000
            yield Sample(self.node, started, message.domain & 0xFFFFFF, record)


class SamplingSummary(Struct):
    """What became of it. ``failed``: node -> why its packets are missing; ``left``: what could not be put back.

    ``unsampled``: what was dropped meanwhile and is not sampled, such as packets that OVN answers with an ICMP error.
    """

    nodes: int
    packets: int = 0
    lost: int = 0
    unsampled: list[RuleDrops] = field(default_factory=list)
    failed: dict[str, str] = field(default_factory=dict)
    left: list[str] = field(default_factory=list)


class _Listeners:
    """One listener a node, each in a thread of its own."""

    def __init__(self, cluster: Cluster, nodes: Sequence[str], seconds: int) -> None:
        self._cluster = cluster
        self._seconds = seconds
        self._over = Cancel()
        self._pool = ThreadPoolExecutor(len(nodes), thread_name_prefix="ko-drops")
        # Held until there is a port: not all execs begin at once.
        self._starting = threading.Semaphore(PARALLEL)
        self.samples: SimpleQueue[Sample] = SimpleQueue()
        self.streams = {node: SampleStream(node) for node in nodes}
        self.failed: dict[str, str] = {}

    def __enter__(self) -> _Listeners:
        for stream in self.streams.values():
            self._pool.submit(self._listen, stream)
        return self

    def __exit__(self, *_: object) -> None:
        self._over.cancel()
        self._pool.shutdown()

    def _listen(self, stream: SampleStream) -> None:
        def take(part: bytes) -> None:
            before = stream.port
            for sample in stream.feed(part):
                self.samples.put(sample)
            if not before and stream.port:
                self._starting.release()

        why = ""
        self._starting.acquire()
        try:
            pod = self._cluster.ovs(stream.node)
            command = long_command(LISTENER, self._seconds)
            why = describe_failure(
                run_long(self._cluster, pod, command, cancel=self._over, on_stdout=take, writes=True)
            )
        except KoError as error:
            why = error.what
        if not stream.port:
            self._starting.release()
        if why:
            self.failed[stream.node] = why

    def ports(self) -> dict[str, int]:
        """Wait for the port of each node; once most have one, for the others as long again. Raises ClusterError."""
        began = time.monotonic()
        limit = LISTEN_SECONDS
        most = False
        while any(not stream.port and node not in self.failed for node, stream in self.streams.items()):
            passed = time.monotonic() - began
            if not most and 2 * len(self._ports()) > len(self.streams):
                most = True
                limit = min(limit, passed + max(MORE_SECONDS, passed))
            if passed >= limit:
                break
            time.sleep(TICK / 4)
        ports = self._ports()
        for node in self.streams.keys() - ports.keys():
            self.failed.setdefault(node, tr("no listener within {seconds:.0f} s", seconds=limit))
        if not ports:
            raise ClusterError(
                tr("No node could be listened on: {why}", why=next(iter(self.failed.values()))),
                tr("ko-tui drops counts packets without a listener."),
                title=tr("Dropped packets cannot be received"),
            )
        return ports

    def _ports(self) -> dict[str, int]:
        return {node: stream.port for node, stream in self.streams.items() if stream.port}

    def lost(self) -> int:
        """Return how many records did not arrive."""
        return sum(stream.lost for stream in self.streams.values())

    def take(self) -> list[Sample]:
        """Return the samples that have arrived; wait a moment for the first."""
        try:
            samples = [self.samples.get(timeout=TICK)]
        except Empty:
            return []
        while True:
            try:
                samples.append(self.samples.get_nowait())
            except Empty:
                return samples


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
    """Turn sampling on, give dropped packets to ``on_packets`` for ``seconds`` or until cancelled, put all back.

    ``on_lost`` gets the number of packets whose records were lost so far, whenever it grows.
    Raises ClusterError kinds; also then all is put back.
    """
    watched = SamplingSummary(len(plan.nodes))
    names = PacketNames(cluster)
    with _Listeners(cluster, plan.nodes, seconds + 60) as listeners:
        with TemporaryObjects(cluster, "drops --packets", seconds=seconds + 60, on_text=on_text) as run:
            ports = listeners.ports()
            failed = enable_sampling(run, plan, ports)
            ready = [node for node in ports if node not in failed]
            late = wait_for_flows(cluster, ready, plan.number, cancel)
            listeners.failed |= failed
            before = read_drop_counters(cluster, only=ready) if ready else None
            sampled: set[tuple[str, str]] = set()  # node and reason
            count = len(ready) - len(late)
            if not cancel.cancelled:
                on_text(tr("receiving from {count} of {all} nodes", count=count, all=len(plan.nodes)))
            over = threading.Timer(seconds, cancel.cancel)
            over.daemon = True
            over.start()
            told = set(listeners.failed)
            waiting: list[Sample] = []
            try:
                while not cancel.cancelled:
                    for node in listeners.failed.keys() - told:
                        on_text(tr("{node}: no packets: {why}", node=node, why=listeners.failed[node]))
                        told.add(node)
                    waiting += listeners.take()
                    if (lost := listeners.lost()) > watched.lost:
                        watched.lost = lost
                        on_lost(lost)
                    try:
                        packets = names.name(waiting)
                    except KoError as error:  # an election, or the API server is away
                        count = len(waiting)
                        on_text(
                            tr("{count} packets wait for their names: {why}", count=count, why=error.what)
                        )
                        cancel.wait(RETRY_SECONDS)
                        continue
                    watched.packets += len(packets)
                    sampled |= {(packet.node, packet.reason) for packet in packets}
                    waiting = []
                    if packets:
                        on_packets(packets)
            finally:
                over.cancel()
            for drop in read_drop_counters(cluster, before, only=ready).rows if before else ():
                if drop.new and not drop.routine and (drop.node, drop.reason) not in sampled:
                    watched.unsampled.append(drop)
                    about = f"{drop.where}, {drop.node}"
                    on_text(
                        plural(
                            drop.new,
                            "{count:,} more packet, not sampled by OVN: {rule} ({about})",
                            "{count:,} more packets, not sampled by OVN: {rule} ({about})",
                            rule=drop.rule,
                            about=about,
                        )
                    )
        if ignored := sum(stream.ignored for stream in listeners.streams.values()):
            on_text(plural(ignored, "{count:,} other datagram ignored", "{count:,} other datagrams ignored"))
        watched.left = run.left
        watched.lost = len(waiting) + listeners.lost()
        why_late = tr("its flows did not sample in time")
        if ready and len(late) == len(ready):
            why_late = tr("ovn-northd did not turn drop sampling on in time; see ko-tui status")
        silent = dict.fromkeys(late, why_late)
        silent = {node: why for node, why in silent.items() if not listeners.streams[node].received}
        watched.failed = dict(sorted({**silent, **listeners.failed}.items()))
    return watched
