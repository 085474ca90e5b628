"""pods/exec over SPDY/3.1, as API servers before 1.36 speak to every kubelet, and later ones to older kubelets.

Only what an exec needs: the client opens its streams in a known order, so their compressed headers are not read.
"""

import asyncio
import struct
import zlib
from collections.abc import AsyncIterator
from dataclasses import dataclass
from typing import cast

from aiohttp import WSMsgType, web

from tests.support.lab.api.execution import CLOSE_CHANNEL, RESIZE, STATUS, STDERR, STDIN, STDOUT

PROTOCOL = "v4.channel.k8s.io"
_SYN_STREAM, _SYN_REPLY, _PING, _GOAWAY = 1, 2, 6, 7
_VERSION, _CONTROL, _END = 0x8003, 0x80, 0x01


@dataclass(frozen=True, slots=True)
class Message:
    """What the client sent on a channel, in the form of aiohttp's WebSocket messages."""

    data: bytes
    type: WSMsgType = WSMsgType.BINARY


class SpdySocket(asyncio.Protocol):
    """Stands in for aiohttp's WebSocketResponse: messages begin with the number of their channel."""

    def __init__(self, transport: asyncio.Transport, channels: list[int]) -> None:
        self._transport = transport
        self._opening = channels  # those that the client has still to open, in its order
        self._streams: dict[int, int] = {}  # channel -> stream
        self._opened = asyncio.Event()
        self._writable = asyncio.Event()
        self._writable.set()
        self._received = b""
        self._messages: asyncio.Queue[Message | None] = asyncio.Queue()
        self._headers = zlib.compressobj()

    @classmethod
    async def accept(cls, request: web.Request) -> SpdySocket:
        """Take the connection of an exec request over, and wait until the client has opened its streams."""
        asked = request.query
        channels = [STATUS]
        channels += [n for n, name in ((STDIN, "stdin"), (STDOUT, "stdout")) if asked.get(name) == "true"]
        if asked.get("tty") in ("1", "true"):
            channels.append(RESIZE)
        elif asked.get("stderr") == "true":
            channels.append(STDERR)
        transport = cast(asyncio.Transport, request.transport)
        socket = cls(transport, channels)
        transport.set_protocol(socket)
        transport.write(
            b"HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: SPDY/3.1\r\n"
            b"X-Stream-Protocol-Version: " + PROTOCOL.encode() + b"\r\n\r\n"
        )
        await asyncio.wait_for(socket._opened.wait(), 30)
        return socket

    # -- what an exec uses --------------------------------------------------------------------------------

    async def send_bytes(self, message: bytes) -> None:
        stream = self._streams.get(message[0])
        if stream is None:
            return
        if self._transport.is_closing():
            raise ConnectionResetError("the client has gone")
        if len(message) > 1:
            self._data(stream, message[1:])
        await self._writable.wait()

    def pause_writing(self) -> None:
        self._writable.clear()

    def resume_writing(self) -> None:
        self._writable.set()

    async def close(self) -> None:
        for stream in self._streams.values():
            self._data(stream, b"", _END)
        self._transport.close()

    async def __aiter__(self) -> AsyncIterator[Message]:
        while (message := await self._messages.get()) is not None:
            yield message

    # -- frames -------------------------------------------------------------------------------------------

    def data_received(self, data: bytes) -> None:
        self._received += data
        while len(self._received) >= 8:
            first, flags_and_length = struct.unpack_from(">II", self._received)
            flags, length = flags_and_length >> 24, flags_and_length & 0xFFFFFF
            if len(self._received) < 8 + length:
                return
            payload, self._received = self._received[8 : 8 + length], self._received[8 + length :]
            if first >> 24 & _CONTROL:
                self._control(first & 0xFFFF, payload)
            else:
                self._take(first, flags, payload)

    def connection_lost(self, error: Exception | None) -> None:
        self._writable.set()
        self._messages.put_nowait(None)

    def _control(self, kind: int, payload: bytes) -> None:
        if kind == _SYN_STREAM and self._opening:
            stream = struct.unpack_from(">I", payload)[0]
            self._streams[self._opening.pop(0)] = stream
            no_headers = self._headers.compress(struct.pack(">I", 0)) + self._headers.flush(zlib.Z_SYNC_FLUSH)
            self._frame(_SYN_REPLY, struct.pack(">I", stream) + no_headers)
            if not self._opening:
                self._opened.set()
        elif kind == _PING:
            self._frame(_PING, payload)
        elif kind == _GOAWAY:
            self._messages.put_nowait(None)

    def _take(self, stream: int, flags: int, payload: bytes) -> None:
        channel = next((n for n, known in self._streams.items() if known == stream), None)
        if channel is not None and payload:
            self._messages.put_nowait(Message(bytes([channel]) + payload))
        if channel == STDIN and flags & _END:
            self._messages.put_nowait(Message(bytes([CLOSE_CHANNEL, STDIN])))

    def _frame(self, kind: int, payload: bytes) -> None:
        self._transport.write(struct.pack(">HHI", _VERSION, kind, len(payload)) + payload)

    def _data(self, stream: int, payload: bytes, flags: int = 0) -> None:
        if not self._transport.is_closing():
            self._transport.write(struct.pack(">II", stream, flags << 24 | len(payload)) + payload)
