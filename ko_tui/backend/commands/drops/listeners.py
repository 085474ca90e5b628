"""Receive the samples of dropped packets on each node.

Open vSwitch sends each sample as an IPFIX record (RFC 7011) to a UDP port of its node. A listener in the node's Open
vSwitch container, which uses the node's network, copies the datagrams to its standard output.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from queue import Empty, SimpleQueue
from typing import Self

from ko_tui.backend.access.cluster.all_nodes import PARALLEL
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.long_running import describe_failure, long_command, run_long
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.drops.packets import DropSample
from ko_tui.errors import ClusterError, KoError
from ko_tui.i18n import tr
from ko_tui.ovn.output.ipfix import IpfixMessage, IpfixReader

# It prints its port, then each datagram after its length. The length is needed because any process on the node can send
# to the port. Datagrams are written in batches of 20 ms, since each write is one frame for the kubelet and API server.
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
START_SECONDS = 30.0  # for a listener to print its port
STRAGGLER_SECONDS = 5.0  # at least, for the remaining listeners once most have started
_POLL_SECONDS = 0.2
_LENGTH_BYTES = 2


class SampleStream:
    """An incremental parser of one listener's output."""

    def __init__(self, node: str) -> None:
        self.node = node
        self.port = 0  # until the listener has printed it
        self.received = 0  # records
        self.lost = 0  # records that never arrived
        self.ignored = 0  # datagrams that are not IPFIX
        self._buffer = b""
        self._next_sequence: int | None = None
        self._reader = (
            IpfixReader()
        )  # one for all domains: Open vSwitch 3.1 sends templates for only one of them

    def feed(self, chunk: bytes) -> Iterator[DropSample]:
        """Yield the samples that ``chunk`` completes."""
        self._buffer += chunk
        if not self.port:
            if b"\n" not in self._buffer:
                return
            line, _, self._buffer = self._buffer.partition(b"\n")
            self.port = int(line)
        while len(self._buffer) >= (end := _LENGTH_BYTES + int.from_bytes(self._buffer[:_LENGTH_BYTES])):
            datagram = self._buffer[_LENGTH_BYTES:end]
            self._buffer = self._buffer[end:]
            try:
                message = self._reader.read(datagram)
            except ValueError:
                self.ignored += 1
                continue
            yield from self._samples(message)

    def _samples(self, message: IpfixMessage) -> Iterator[DropSample]:
        if message.has_data:  # only these messages are numbered, across all domains
            if self._next_sequence is not None and message.sequence > self._next_sequence:
                self.lost += message.sequence - self._next_sequence
            self._next_sequence = message.sequence + 1
            self.received += len(message.records)
        for record in message.records:
            dropped_at = message.exported - record.get("started_ago", 0) / 1_000_000
            yield DropSample(self.node, dropped_at, message.domain & 0xFFFFFF, record)


class SampleListeners:
    """A context in which a listener runs on each node, for at most ``seconds``."""

    def __init__(self, cluster: Cluster, nodes: Sequence[str], seconds: int) -> None:
        self.streams = {node: SampleStream(node) for node in nodes}
        self.failed: dict[str, str] = {}  # node -> why it delivers no samples
        self._cluster = cluster
        self._seconds = seconds
        self._samples: SimpleQueue[DropSample] = SimpleQueue()
        self._stop = Cancel()
        self._pool = ThreadPoolExecutor(len(nodes), thread_name_prefix="ko-drops")
        self._starting = threading.Semaphore(PARALLEL)  # limits how many execs start at once

    def __enter__(self) -> Self:
        for stream in self.streams.values():
            self._pool.submit(self._listen, stream)
        return self

    def __exit__(self, *_: object) -> None:
        self._stop.cancel()
        self._pool.shutdown()

    @property
    def lost(self) -> int:
        """The number of records that never arrived."""
        return sum(stream.lost for stream in self.streams.values())

    @property
    def ignored(self) -> int:
        """The number of datagrams that were not IPFIX."""
        return sum(stream.ignored for stream in self.streams.values())

    def wait_for_ports(self, cancel: Cancel) -> dict[str, int]:
        """Return the UDP port of each node whose listener starts in time.

        Raises ClusterError if none does, unless the wait was cancelled.
        """
        limit = self._wait_until_started(cancel)
        ports = self._ports()
        if cancel.cancelled:
            return ports
        for node in self.streams.keys() - ports.keys():
            self.failed.setdefault(node, tr("no listener within {seconds:.0f} s", seconds=limit))
        if not ports:
            raise ClusterError(
                tr("Cannot listen on any node: {why}", why=next(iter(self.failed.values()))),
                tr("ko-tui drops counts packets without a listener."),
                title=tr("Dropped packets cannot be received"),
            )
        return ports

    def take(self) -> list[DropSample]:
        """Return the samples that have arrived, after waiting briefly for the first one."""
        samples = []
        with suppress(Empty):
            samples.append(self._samples.get(timeout=_POLL_SECONDS))
            while True:
                samples.append(self._samples.get_nowait())
        return samples

    def _wait_until_started(self, cancel: Cancel) -> float:
        """Wait for all listeners; once most have started, only as long again. Return the time limit in seconds."""
        start = time.monotonic()
        limit = START_SECONDS
        while self.streams.keys() - self._ports().keys() - self.failed.keys():
            elapsed = time.monotonic() - start
            if 2 * len(self._ports()) > len(self.streams):
                limit = min(limit, elapsed + max(STRAGGLER_SECONDS, elapsed))
            if elapsed >= limit or cancel.wait(_POLL_SECONDS / 4):
                break
        return limit

    def _ports(self) -> dict[str, int]:
        return {node: stream.port for node, stream in self.streams.items() if stream.port}

    def _listen(self, stream: SampleStream) -> None:
        def on_stdout(chunk: bytes) -> None:
            was_starting = not stream.port
            for sample in stream.feed(chunk):
                self._samples.put(sample)
            if was_starting and stream.port:
                self._starting.release()

        self._starting.acquire()
        try:
            pod = self._cluster.ovs(stream.node)
            command = long_command(LISTENER, self._seconds)
            run = run_long(self._cluster, pod, command, cancel=self._stop, on_stdout=on_stdout, writes=True)
            failure = describe_failure(run)
        except KoError as error:
            failure = error.what
        if not stream.port:
            self._starting.release()
        if failure:
            self.failed[stream.node] = failure
