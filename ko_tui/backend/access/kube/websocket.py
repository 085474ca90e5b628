"""WebSocket frames (RFC 6455, section 5). In the Kubernetes exec protocol, a message starts with its channel."""

from __future__ import annotations

import os
from collections.abc import Iterator
from typing import Literal, NamedTuple

from ko_tui.i18n import tr

# Opcodes.
CONTINUATION = 0
TEXT = 1
BINARY = 2
CLOSE = 8
PING = 9
PONG = 10

MAX_CONTROL_PAYLOAD = 125
NO_CHANNEL = -1
_FIN = 0x80
_MASKED = 0x80
_RESERVED_BITS = 0x70
_CONTROL_KINDS: dict[int, Literal["close", "ping", "pong"]] = {CLOSE: "close", PING: "ping", PONG: "pong"}


class BadFrameError(Exception):
    """The server sent a frame that violates the protocol."""


class FrameEvent(NamedTuple):
    """Some data of a channel, or a whole control frame, which has NO_CHANNEL."""

    kind: Literal["data", "close", "ping", "pong"]
    channel: int
    payload: bytes


class FrameReader:
    """Parses a stream of frames. It passes data on at once, and buffers only incomplete headers and control frames."""

    def __init__(self) -> None:
        self._buffer = b""
        self._payload_left = 0  # bytes of the current data frame
        self._is_final_frame = True
        self._in_message = False
        self._channel = NO_CHANNEL  # until the first byte of a message arrives

    def feed(self, data: bytes) -> Iterator[FrameEvent]:
        """Yield the events that ``data`` completes. Raises BadFrameError."""
        unread = memoryview(self._buffer + data)
        self._buffer = b""
        while unread:
            if self._payload_left:
                size = self._payload_left
                if payload := self._take_payload(bytes(unread[:size])):
                    yield FrameEvent("data", self._channel, payload)
            else:
                opcode, header_size, length = _parse_header(unread)
                size = header_size + (length if opcode in _CONTROL_KINDS else 0)
                if len(unread) < size:
                    self._buffer = bytes(unread)
                    return
                if opcode in _CONTROL_KINDS:
                    yield FrameEvent(_CONTROL_KINDS[opcode], NO_CHANNEL, bytes(unread[header_size:size]))
                else:
                    self._begin_data_frame(opcode, length, is_final=bool(unread[0] & _FIN))
            unread = unread[size:]
            if not self._payload_left and self._is_final_frame:
                self._in_message = False
                self._channel = NO_CHANNEL

    def _begin_data_frame(self, opcode: int, length: int, *, is_final: bool) -> None:
        expected = (CONTINUATION,) if self._in_message else (TEXT, BINARY)
        if opcode not in expected:
            raise BadFrameError(tr("unexpected frame of type {opcode}", opcode=opcode))
        self._is_final_frame = is_final
        self._payload_left = length
        self._in_message = True

    def _take_payload(self, payload: bytes) -> bytes:
        """Count bytes of the current data frame, and return them without the channel number."""
        self._payload_left -= len(payload)
        if self._channel != NO_CHANNEL:
            return payload
        self._channel = payload[0]
        return payload[1:]


def _parse_header(data: memoryview) -> tuple[int, int, int]:
    """Return the opcode, header size and payload length. The size exceeds ``data`` if the header is incomplete."""
    opcode = data[0] & 0x0F
    if len(data) < 2:
        return opcode, 2, 0
    length = data[1] & 0x7F
    if data[0] & _RESERVED_BITS or data[1] & _MASKED:
        raise BadFrameError(tr("reserved bits or a mask are set in a frame from the server"))
    if opcode >= CLOSE and (
        opcode not in _CONTROL_KINDS or length > MAX_CONTROL_PAYLOAD or not data[0] & _FIN
    ):
        raise BadFrameError(tr("malformed control frame of type {opcode}", opcode=opcode))
    if length < 126:
        return opcode, 2, length
    header_size = 4 if length == 126 else 10
    return opcode, header_size, int.from_bytes(data[2:header_size], "big")


def client_frame(opcode: int, payload: bytes) -> bytes:
    """Return a masked frame with a payload of less than 64 KiB."""
    size = len(payload)
    key = os.urandom(4)
    length = bytes([_MASKED | size]) if size < 126 else b"\xfe" + size.to_bytes(2, "big")
    mask = (key * (size // 4 + 1))[:size]
    masked = int.from_bytes(payload, "big") ^ int.from_bytes(mask, "big")
    return bytes([_FIN | opcode]) + length + key + masked.to_bytes(size, "big")
