"""websocket-client on buffers instead of a socket, so that the exec loop decides when to read and write."""

import socket
from collections import deque
from collections.abc import Iterator
from contextlib import suppress
from io import BytesIO
from typing import cast

from websocket import ABNF, WebSocket, WebSocketProtocolException

from ko_tui.texts.i18n import tr

MESSAGE_LIMIT = 16 * 1024 * 1024  # bytes; a kubelet's messages have 32 KiB


class _Buffers:
    """The part of a non-blocking socket that websocket-client uses."""

    def __init__(self) -> None:
        self.unread = BytesIO()
        self.unsent: deque[bytes] = deque()

    def gettimeout(self) -> float:
        return 0

    def recv(self, size: int) -> bytes:
        if data := self.unread.read(size):
            return data
        raise BlockingIOError

    def send(self, frame: bytes) -> int:
        self.unsent.append(frame)
        return len(frame)


class BufferedWebSocket(WebSocket):
    """A WebSocket after its handshake. The frames that it sends, including replies to pings, wait in ``unsent``."""

    def __init__(self) -> None:
        super().__init__(enable_multithread=False, skip_utf8_validation=True)
        self._buffers = _Buffers()
        self._message_bytes = 0
        self.sock = cast(socket.socket, self._buffers)
        self.unsent = self._buffers.unsent

    def feed(self, data: bytes) -> Iterator[tuple[int, bytes]]:
        """Yield the opcode and payload of each message that ``data`` completes. Raises WebSocketException."""
        self._buffers.unread = BytesIO(data)
        self._message_bytes += len(data)
        if self._message_bytes > MESSAGE_LIMIT:
            raise WebSocketProtocolException(
                tr("a message is larger than {limit} MiB", limit=MESSAGE_LIMIT >> 20)
            )
        with suppress(BlockingIOError):
            while True:
                opcode, frame = self.recv_data_frame(control_frame=True)
                if frame.mask_value:
                    raise WebSocketProtocolException(tr("a frame from the server is masked"))
                if opcode in (ABNF.OPCODE_BINARY, ABNF.OPCODE_TEXT):
                    self._message_bytes = 0
                yield opcode, frame.data
