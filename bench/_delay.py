"""A TCP proxy on the loopback that adds a round-trip time, and counts what passes. It does not limit bandwidth."""

import asyncio
import contextlib
import socket
import time
from collections.abc import Callable
from concurrent.futures import Future
from dataclasses import dataclass
from threading import Thread

_PIECE = 1 << 20
_BACKLOG = 1024


@dataclass
class Traffic:
    """``round_trips`` is the longest chain in which each request was sent after the reply before it had arrived.

    Handshakes count. It is exact only if the round-trip time is well above the work between two requests.
    """

    round_trip_time: float = 0.0  # seconds
    size: int = 0  # bytes in both directions
    round_trips: int = 0


class DelayProxy:
    """Forwards ``port`` to the target's. Set ``traffic`` to a new value to start a measurement."""

    def __init__(self, target_port: int) -> None:
        self.traffic = Traffic()
        self._target_port = target_port
        self._listener = socket.create_server(("127.0.0.1", 0), backlog=_BACKLOG)
        self.port: int = self._listener.getsockname()[1]
        self._closed: Future[None] = Future()
        self._thread = Thread(target=asyncio.run, args=(self._listen(),), name="delay", daemon=True)
        self._thread.start()

    def close(self) -> None:
        self._closed.set_result(None)
        self._thread.join()

    async def _listen(self) -> None:
        asyncio.get_running_loop().set_exception_handler(lambda *_: None)  # closing cancels open connections
        server = await asyncio.start_server(self._serve, sock=self._listener, backlog=_BACKLOG, limit=_PIECE)
        await asyncio.wrap_future(self._closed)
        server.close()

    async def _serve(self, from_client: asyncio.StreamReader, to_client: asyncio.StreamWriter) -> None:
        # asyncio does this only for sockets that it made. Small replies would wait for the client's ACK.
        to_client.get_extra_info("socket").setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        traffic = self.traffic
        chain = traffic.round_trips + 1  # of TCP's handshake
        await asyncio.sleep(traffic.round_trip_time)
        traffic.round_trips = max(traffic.round_trips, chain)
        from_server, to_server = await asyncio.open_connection("127.0.0.1", self._target_port, limit=_PIECE)

        def request_arrives(length: int) -> None:
            nonlocal chain
            chain = length

        def reply_arrives(length: int) -> None:
            traffic.round_trips = max(traffic.round_trips, length)

        await asyncio.gather(
            _forward(from_client, to_server, traffic, lambda: traffic.round_trips, request_arrives),
            _forward(from_server, to_client, traffic, lambda: chain + 1, reply_arrives),
        )


async def _forward(
    reader: asyncio.StreamReader,
    writer: asyncio.StreamWriter,
    traffic: Traffic,
    chain_length: Callable[[], int],
    on_arrival: Callable[[int], None],
) -> None:
    """Forward one direction with half the round-trip time. Each piece carries the chain length of its departure."""
    under_way: asyncio.Queue[tuple[float, bytes, int]] = asyncio.Queue()

    async def receive() -> None:
        with contextlib.suppress(OSError):
            while piece := await reader.read(_PIECE):
                traffic.size += len(piece)
                under_way.put_nowait((time.monotonic(), piece, chain_length()))
        under_way.put_nowait((time.monotonic(), b"", 0))

    receiving = asyncio.create_task(receive())
    with contextlib.suppress(OSError):
        while True:
            sent, piece, length = await under_way.get()
            await asyncio.sleep(sent + traffic.round_trip_time / 2 - time.monotonic())
            if not piece:
                break
            on_arrival(length)
            writer.write(piece)
            await writer.drain()
    receiving.cancel()
    writer.close()
