"""A proxy in front of the lab's API that delays each request on a simulated clock.

The clock advances with the CPU time of the measured program, and jumps when the program and the lab are both idle.
So the figures depend little on the load of the machine, and leave out the lab's own work.
"""

import asyncio
import re
import socket
import ssl
from contextlib import suppress
from dataclasses import dataclass, field
from math import inf
from pathlib import Path
from typing import NamedTuple
from urllib.parse import parse_qs, unquote, urlsplit

from tests.support.lab.running import RunningLab

_PIECE = 1 << 18
_END_OF_HEAD = b"\r\n\r\n"
_ENDLESS = re.compile("watch=|command=monitor|command=-[fF]&")


class Delays(NamedTuple):
    """The seconds that a new connection, a request and an exec take. Without ``counts_cpu``, the program takes none."""

    connection: float
    request: float
    exec: float
    counts_cpu: bool = True

    @classmethod
    def of_network(cls, round_trip: float, exec_start: float) -> Delays:
        """Return the delays of a network. TCP and TLS 1.3 take one round trip each."""
        return cls(2 * round_trip, round_trip, round_trip + exec_start)


ROUNDS = Delays(0, 1, 1, counts_cpu=False)
"""The clock then counts the requests that wait for each other."""


@dataclass
class Request:
    """A request at simulated times. ``size`` counts the bytes of its response so far."""

    target: str
    start: float
    end: float
    size: int = 0
    _missing: float | None = None  # bytes of the response, once its head has come

    @property
    def is_exec(self) -> bool:
        return "/exec?" in self.target

    @property
    def label(self) -> str:
        """The resource, or the pod and its command without the usual options."""
        url = urlsplit(self.target)
        if not self.is_exec:
            return re.sub(r"^/apis?/([\w.-]+/)?v1\w*/|[?&]limit=\d+", "", unquote(self.target))
        words = parse_qs(url.query)["command"][4:]
        if words[3:4] == ["batch"]:
            words = [f"[{words.count(';')}]", *words[5:]]
        command = " ".join(word[:40] for word in words).replace("\n", " ")
        command = re.sub(r"(?<= )--?(timeout|T|t)[= ]\d+ |--net=\S+/|/var/run/\w+/", "", command)
        return f"exec {url.path.split('/')[-2]}: {command}"

    def receive(self, piece: bytes) -> bool:
        """Count a piece of the response, and return whether the lab has nothing more to send at once."""
        self.size += len(piece)
        if self._missing is None:
            head, _, piece = piece.partition(_END_OF_HEAD)
            self._missing = 0 if _ENDLESS.search(self.target) else _content_length(head, inf)
        self._missing -= len(piece)
        return self._missing <= 0 or (not self.is_exec and piece.endswith(b"0" + _END_OF_HEAD))


def _content_length(head: bytes, default: float) -> float:
    length = re.search(rb"(?i)content-length: (\d+)", head)
    return int(length[1]) if length else default


@dataclass
class Clock:
    """The time and the requests of one run. ``working`` has the connections on which the lab is at work."""

    delays: Delays
    cpu: float = 0.0  # of the program so far
    requests: list[Request] = field(default_factory=list)
    working: set[object] = field(default_factory=set)
    _waited: float = 0.0
    _held: dict[object, tuple[float, asyncio.Event]] = field(default_factory=dict)

    @property
    def now(self) -> float:
        return self._waited + (self.cpu if self.delays.counts_cpu else 0.0)

    async def hold(self, connection: object, seconds: float) -> None:
        """Wait for some simulated seconds. After that, the connection is ``working``."""
        if not seconds:
            self.working.add(connection)
            return
        self.working.discard(connection)
        released = asyncio.Event()
        self._held[connection] = self.now + seconds, released
        await released.wait()

    def tick(self, *, is_idle: bool) -> None:
        """Release what is due. If nothing else ``is_idle``, first jump to the next such moment."""
        if is_idle and self._held:
            self._waited += max(0.0, min(due for due, _ in self._held.values()) - self.now)
        for connection, (due, released) in list(self._held.items()):
            if due <= self.now + 1e-9:
                del self._held[connection]
                self.working.add(connection)
                released.set()


class SimulatedNetwork:
    """Ends TLS, and forwards each request when its time on ``clock`` has come. Programs use ``kubeconfig``."""

    def __init__(self, lab: RunningLab, folder: Path) -> None:
        self.clock = Clock(ROUNDS)
        self._lab_port = lab.server.port
        self._tasks: set[asyncio.Task[None]] = set()
        self._listener = socket.create_server(("127.0.0.1", 0), backlog=256)
        self._listener.setblocking(False)
        certificate = folder / "proxy.pem"
        certificate.write_bytes(b"".join(lab.server.authority.server()))
        self._server_tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self._server_tls.load_cert_chain(certificate)
        self._client_tls = ssl.create_default_context(cadata=lab.server.authority.certificate.decode())
        url = f"https://127.0.0.1:{self._listener.getsockname()[1]}"
        config = lab.kubeconfig.read_text().replace(lab.url, url)
        self.kubeconfig = folder / "kubeconfig"
        self.kubeconfig.touch(0o600)
        # A client certificate would end at the proxy.
        self.kubeconfig.write_text(re.sub("current-context: .*", "current-context: admin-token", config))

    async def listen(self) -> None:
        """Serve connections until cancelled."""
        loop = asyncio.get_running_loop()
        loop.set_exception_handler(lambda *_: None)  # a program that ends breaks its connections
        while True:
            client, _ = await loop.sock_accept(self._listener)
            self.clock.working.add(client)
            task = asyncio.create_task(self._serve(self.clock, client))
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)

    def disconnect(self) -> None:
        for task in self._tasks:
            task.cancel()

    async def _serve(self, clock: Clock, client: socket.socket) -> None:
        writers = []
        try:
            with suppress(OSError, EOFError):
                await clock.hold(client, clock.delays.connection)
                from_client, to_client = await self._accept_tls(client)
                writers.append(to_client)
                from_lab, to_lab = await asyncio.open_connection(
                    "127.0.0.1", self._lab_port, ssl=self._client_tls, limit=_PIECE
                )
                writers.append(to_lab)
                await _Connection(clock, client).forward(from_client, to_lab, from_lab, to_client)
        finally:
            clock.working.discard(client)
            for writer in writers:
                writer.close()

    async def _accept_tls(self, client: socket.socket) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        loop = asyncio.get_running_loop()
        client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        reader = asyncio.StreamReader(_PIECE)
        protocol = asyncio.StreamReaderProtocol(reader)
        transport, _ = await loop.connect_accepted_socket(lambda: protocol, client, ssl=self._server_tls)
        return reader, asyncio.StreamWriter(transport, protocol, reader, loop)


class _Connection:
    """The requests of one connection, one at a time. An exec is the last."""

    def __init__(self, clock: Clock, key: object) -> None:
        self._clock = clock
        self._key = key
        self._request = Request("", 0.0, 0.0)

    async def forward(
        self,
        from_client: asyncio.StreamReader,
        to_lab: asyncio.StreamWriter,
        from_lab: asyncio.StreamReader,
        to_client: asyncio.StreamWriter,
    ) -> None:
        responses = asyncio.create_task(self._forward_responses(from_lab, to_client))
        self._clock.working.discard(self._key)
        try:
            while not self._request.is_exec:
                to_lab.write(await self._next_request(from_client))
            while piece := await from_client.read(_PIECE):
                to_lab.write(piece)
        finally:
            responses.cancel()

    async def _next_request(self, reader: asyncio.StreamReader) -> bytes:
        clock = self._clock
        head = await reader.readuntil(_END_OF_HEAD)
        clock.working.add(self._key)
        request = self._request = Request(head.split()[1].decode(), clock.now, clock.now)
        clock.requests.append(request)
        body = await reader.readexactly(int(_content_length(head, 0)))
        await clock.hold(self._key, clock.delays.exec if request.is_exec else clock.delays.request)
        return head + body

    async def _forward_responses(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with suppress(OSError):
            while piece := await reader.read(_PIECE):
                request = self._request
                request.end = self._clock.now
                is_complete = request.receive(piece)
                writer.write(piece)
                await writer.drain()
                if is_complete and request is self._request:
                    self._clock.working.discard(self._key)
        self._clock.working.discard(self._key)
        writer.close()
