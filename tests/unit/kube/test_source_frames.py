"""The frame reader gives the same pieces however the bytes are cut."""

import itertools
import json

import pytest
from hypothesis import given
from hypothesis import strategies as st
from websocket import ABNF, WebSocketException

from ko_tui.backend.access.kube.exec_errors import exit_code, handshake_error
from ko_tui.backend.access.kube.websocket import MESSAGE_LIMIT, BufferedWebSocket
from ko_tui.backend.access.source import (
    ContainerNotFoundError,
    ExecError,
    PodUnreachableError,
    ProgramStartError,
    UnauthorizedError,
)


def server_frame(opcode: int, payload: bytes, *, final: bool = True) -> bytes:
    head = bytes([(0x80 if final else 0) | opcode])
    if len(payload) < 126:
        return head + bytes([len(payload)]) + payload
    if len(payload) < 65536:
        return head + b"\x7e" + len(payload).to_bytes(2, "big") + payload
    return head + b"\x7f" + len(payload).to_bytes(8, "big") + payload


messages = st.lists(
    st.tuples(st.integers(1, 3), st.binary(max_size=400), st.lists(st.integers(0, 400), max_size=3)),
    max_size=6,
)


@given(messages, st.lists(st.integers(1, 300), min_size=1, max_size=50), st.booleans())
def test_channels_are_whole_however_frames_and_reads_are_cut(
    sent: list[tuple[int, bytes, list[int]]], reads: list[int], pings: bool
) -> None:
    wire = bytearray()
    expected: dict[int, bytes] = {}
    for channel, payload, cuts in sent:
        whole = bytes([channel]) + payload
        places = sorted({0, *(min(c, len(whole)) for c in cuts), len(whole)})
        parts = [whole[a:b] for a, b in itertools.pairwise(places)]
        for index, part in enumerate(parts):
            opcode = ABNF.OPCODE_BINARY if index == 0 else ABNF.OPCODE_CONT
            wire += server_frame(opcode, part, final=index == len(parts) - 1)
            if pings:  # control frames may stand between the fragments of a message
                wire += server_frame(ABNF.OPCODE_PING, b"p")
        expected[channel] = expected.get(channel, b"") + payload
    reader, got, at = BufferedWebSocket(), {}, 0
    for size in itertools.cycle(reads):
        if at >= len(wire):
            break
        for opcode, message in reader.feed(bytes(wire[at : at + size])):
            if opcode == ABNF.OPCODE_BINARY:
                got[message[0]] = got.get(message[0], b"") + message[1:]
        at += size
    assert got == expected


def test_control_frames_and_empty_messages() -> None:
    wire = b"".join(
        [
            server_frame(ABNF.OPCODE_BINARY, b"\x01"),  # a real server's empty first frame
            server_frame(ABNF.OPCODE_BINARY, b""),
            server_frame(ABNF.OPCODE_PONG, b"x"),
            server_frame(ABNF.OPCODE_CLOSE, b"\x03\xe8"),
        ]
    )
    assert list(BufferedWebSocket().feed(wire)) == [
        (ABNF.OPCODE_BINARY, b"\x01"),
        (ABNF.OPCODE_BINARY, b""),
        (ABNF.OPCODE_PONG, b"x"),
        (ABNF.OPCODE_CLOSE, b"\x03\xe8"),
    ]


@pytest.mark.parametrize(
    "wire",
    [
        b"\x82\x81aaaab",  # masked
        b"\xc2\x01a",  # reserved bit
        b"\x80\x01a",  # continues nothing
        b"\x02\x01a\x82\x01a",  # a new message inside a message
        b"\x89\x7e\x00\x80" + b"p" * 128,  # a long ping
        b"\x09\x00",  # a ping in pieces
        b"\x83\x01a",  # an unknown type
    ],
)
def test_a_peer_that_does_not_speak_the_protocol(wire: bytes) -> None:
    with pytest.raises(WebSocketException):
        list(BufferedWebSocket().feed(wire))


def test_the_size_of_a_message_is_limited() -> None:
    with pytest.raises(WebSocketException, match="larger than"):
        list(BufferedWebSocket().feed(server_frame(ABNF.OPCODE_BINARY, bytes(MESSAGE_LIMIT))))


def status(**fields: object) -> bytes:
    return json.dumps(fields).encode()


def test_exit_codes_of_the_status_channel() -> None:
    causes = {"causes": [{"reason": "ExitCode", "message": "7"}]}
    assert exit_code(status(status="Success")) == 0
    assert exit_code(status(status="Failure", reason="NonZeroExitCode", details=causes)) == 7


@pytest.mark.parametrize(
    ("message", "kind"),
    [
        ('exec: "nope": executable file not found in $PATH: unknown', ProgramStartError),
        ("OCI runtime exec failed: exec failed: unable to start container process", ProgramStartError),
        ('container not found ("openvswitch")', ContainerNotFoundError),
        ("something else", ExecError),
        ("", ExecError),
    ],
)
def test_a_program_that_never_ran(message: str, kind: type[Exception]) -> None:
    with pytest.raises(kind):
        exit_code(status(status="Failure", message=message, reason="InternalError"))


def test_a_status_that_cannot_be_read() -> None:
    with pytest.raises(ExecError, match="cannot be read"):
        exit_code(b"\xff{")


def test_answers_where_the_stream_was_to_begin() -> None:
    assert isinstance(handshake_error(404, status(message='pods "x" not found'), "e"), ContainerNotFoundError)
    assert isinstance(handshake_error(401, b"", "e"), UnauthorizedError)
    # From 1.36 on the API server passes the kubelet's own refusal on, which is text.
    plain = handshake_error(500, b'container not found ("openvswitch")', "e")
    assert isinstance(plain, ContainerNotFoundError)
    page = handshake_error(500, b"<html><title>Server Error</title></html>", "e")
    assert isinstance(page, PodUnreachableError)
    bad = handshake_error(400, status(message="container x is not valid for pod y"), "e")
    assert isinstance(bad, ContainerNotFoundError)


def test_a_stopped_kubelet_is_named_without_the_url() -> None:
    message = (
        'Internal error occurred: error sending request: Post "https://172.18.0.13:10250/exec/a/b/c?command=timeout": '
        "dial tcp 172.18.0.13:10250: connect: connection refused"
    )
    with pytest.raises(PodUnreachableError, match="kubelet: dial tcp"):
        exit_code(status(status="Failure", message=message, reason="InternalError"))
