"""Running a command in a container over WebSocket (``v5.channel.k8s.io``, else ``v4``).

One thread owns one socket: it connects, shakes hands and then reads and writes without
blocking, so that input of any size, output, pings, the deadline and cancellation are served in one loop.

Ending the remote process: closing the stream does not end it reliably (the kubelet may leave it running until it
writes to its closed output), and one that waits for its output to be read ignores its own time limit and SIGTERM, as
the tools of OVN do. So every command starts with ``timeout -k 2 N``: it ends after N + 2 seconds at the latest.
"""

from __future__ import annotations

import base64
import contextlib
import math
import os
import re
import selectors
import ssl
import time
from collections.abc import Iterator, Sequence
from typing import Literal, NamedTuple
from urllib.parse import quote, urlencode

import msgspec
from msgspec import Struct, field

from ko_tui.backend import source
from ko_tui.backend.kube import http
from ko_tui.backend.kube.cancel import Abort
from ko_tui.backend.kube.credentials import Identity
from ko_tui.errors import KoError
from ko_tui.i18n import tr
from ko_tui.util.regex import regex

# -- Exit status and errors: from the status channel, or instead of the handshake --

# Words of kubelet, containerd, CRI-O and runc for "there is no such program".
CANNOT_START = regex(
    "executable file not found|no such file or directory|permission denied|exec failed|exec format error"
    "|unable to start container process",
    re.IGNORECASE,
)
NO_CONTAINER = regex(
    "container not found|unable to upgrade connection|is not valid for pod|not running|does not have a host assigned"
    "|cannot exec into a container in a completed pod|no such container|not created",
    re.IGNORECASE,
)
KUBELET = tr(
    "The API server does not reach the kubelet of the pod's node (TCP 10250): see kubectl "
    "get nodes, and the network between the two."
)


def exit_code(document: bytes) -> int:
    """Return the exit code in the status of a command.

    Raises ProgramStartError, ContainerNotFoundError or ExecError when the program never ran.
    """
    try:
        status = msgspec.json.decode(document, type=http.StatusBody)
    except http.UNREADABLE:
        shown = document[:200].decode("utf-8", "replace")
        raise source.ExecError(
            tr("The status of the command cannot be read: {shown!r}.", shown=shown)
        ) from None
    if status.status == "Success":
        return 0
    for cause in (status.details or {}).get("causes") or ():
        if cause.get("reason") == "ExitCode":
            text = str(cause.get("message", ""))
            if text.lstrip("-").isdigit():
                return int(text)
    raise not_run(status.message or status.reason or tr("no reason was given"))


def not_run(message: str) -> source.ExecError:
    """Return the typed error for a message of the container runtime."""
    if NO_CONTAINER.search(message):
        return source.ContainerNotFoundError(
            message, tr("The pod may have been replaced: refresh and try again.")
        )
    if CANNOT_START.search(message):
        return source.ProgramStartError(message, tr("The image of this container may not have the program."))
    return source.ExecError(message)


def handshake_refused(status: int, body: bytes, what: str) -> KoError:
    """Return the typed error for an HTTP error status in place of the handshake."""
    error = http.refusal(status, body, what)
    message = http.status_of(body).message
    if isinstance(error, source.NotFoundError):
        return source.ContainerNotFoundError(
            error.what, tr("The pod may have been replaced: refresh and try again.")
        )
    if isinstance(error, http.BadRequestError) or (status == 500 and message):
        failed = not_run(error.what if status != 500 else message)
        if isinstance(failed, (source.ContainerNotFoundError, source.ProgramStartError)) or status != 500:
            return failed
    if isinstance(error, source.ApiUnavailableError):
        # The API server's words when it cannot connect to a kubelet, or to the proxy before it.
        return source.PodUnreachableError(
            error.what, KUBELET if "dialing backend" in message else error.next_step
        )
    return error


V5 = "v5.channel.k8s.io"
V4 = "v4.channel.k8s.io"


class ExecTiming(Struct, frozen=True):
    """Seconds. ``silence`` counts only after a first pong: a server that is busy writing may never answer pings."""

    handshake: float = 15.0
    ping: float = 5.0
    silence: float = 61.0
    close_grace: float = 1.0


class Request(Struct):
    """The parameters of one exec; see ExecOptions."""

    pod: source.PodRef
    argv: Sequence[str]
    stdin: bytes = b""
    timeout: float = 30.0
    cancel: source.Cancel | None = None
    on_stdout: source.OnBytes | None = None
    on_stderr: source.OnBytes | None = None
    max_output: int = 256 << 20


LATER = 2  # seconds for which timeout(1) waits after the deadline of the request


def limited(request: Request) -> list[str]:
    """Return the command with a time limit in the pod."""
    own = request.argv[0] == "timeout"
    return [*(() if own else ("timeout", "-k", "2", str(math.ceil(request.timeout) + LATER))), *request.argv]


def exec_path(request: Request) -> str:
    """Return the URL path and query of an exec."""
    pod = request.pod
    query: list[tuple[str, str]] = [("command", word) for word in limited(request)]
    if pod.container:
        query.append(("container", pod.container))
    query += [("stdin", "true" if request.stdin else "false"), ("stdout", "true"), ("stderr", "true")]
    return (
        f"/api/v1/namespaces/{quote(pod.namespace, safe='')}/pods/{quote(pod.name, safe='')}/exec?"
        + urlencode([*query, ("tty", "false")])
    )


def open_stream(
    rest: http.ApiClient, request: Request, abort: Abort, timing: ExecTiming, deadline: float
) -> tuple[http.HttpConnection, str]:
    """Return the connection after the handshake, and the protocol agreed on. Renews the credentials once on 401."""
    for last in (False, True):
        identity = rest.credentials.identity()
        response = _handshake(
            rest, identity, request, abort, min(timing.handshake, deadline - time.monotonic())
        )
        if response.status == 101:
            return response.wire, response.headers.get("Sec-Websocket-Protocol", V4)
        try:
            body = rest.body(response, what := f"exec in {request.pod}")
        except OSError as error:
            raise rest.failure(error, abort) from None
        if response.status != 401 or last or not rest.credentials.renew(identity):
            raise handshake_refused(response.status, body, what)
    raise AssertionError("unreachable")


def _handshake(
    rest: http.ApiClient, identity: Identity, request: Request, abort: Abort, seconds: float
) -> http.Response:
    """Return the response to the request for a WebSocket (RFC 6455, section 4.1)."""
    seconds = max(0.05, seconds)
    headers = {
        "Connection": "Upgrade",
        "Upgrade": "websocket",
        "Sec-WebSocket-Version": "13",
        "Sec-WebSocket-Key": base64.b64encode(os.urandom(16)).decode(),
        "Sec-WebSocket-Protocol": f"{V5}, {V4}",
    }
    until = time.monotonic() + seconds
    try:
        wire = rest.connect(identity, min(seconds, rest.connect_timeout), abort)
        wire.until = until  # of the whole response, also of one that drips
        return rest.request(wire, identity, "GET", exec_path(request), headers)
    except OSError as error:
        if abort.triggered:
            raise source.ExecCancelledError(tr("It was cancelled before it began.")) from None
        if isinstance(error.__cause__ or error, TimeoutError):
            what = tr(
                "The API server did not begin the command in {pod} within {seconds:.2g} s.",
                pod=request.pod,
                seconds=seconds,
            )
            raise not_begun(what) from None
        if isinstance(error, http.BadResponseError):
            raise source.ApiUnavailableError(
                tr(
                    "The API server aborted the handshake of an exec in {pod}: {error}.",
                    pod=request.pod,
                    error=error,
                ),
                tr("A proxy on the way may not let WebSocket through."),
            ) from None
        raise rest.failure(error, abort) from None


def not_begun(what: str) -> source.ExecTimeoutError:
    """Return the error for a command that never began."""
    next_step = tr("The kubelet of its node may not respond: kubectl get nodes, kubectl describe node NODE.")
    return source.ExecTimeoutError(what, next_step, begun=False)


# -- WebSocket frames (RFC 6455, section 5), with the channels of the Kubernetes exec protocol --

STDIN, STDOUT, STDERR, STATUS = range(4)
CLOSE_CHANNEL = 255  # v5: "no more on this channel", followed by the channel's number
CONTINUATION = 0
TEXT = 1
BINARY = 2
CLOSE = 8
PING = 9
PONG = 10
MAX_CONTROL = 125


class BadFrame(Exception):
    """The server sent a frame that violates the protocol."""


class Piece(NamedTuple):
    """``data``: bytes of a channel. ``close``, ``ping``, ``pong``: a control frame, ``channel`` is then -1."""

    kind: Literal["data", "close", "ping", "pong"]
    channel: int
    payload: bytes


_CONTROL: dict[int, Literal["close", "ping", "pong"]] = {CLOSE: "close", PING: "ping", PONG: "pong"}


class FrameReader:
    """Splits a stream of bytes into pieces; keeps only the beginning of an incomplete frame."""

    def __init__(self) -> None:
        self._held = b""
        self._left = 0  # payload bytes of the current data frame still to come
        self._final = True
        self._in_message = False
        self._channel = -1  # -1: the message's first byte has not come yet

    def feed(self, data: bytes) -> Iterator[Piece]:
        """Yield the pieces that ``data`` completes. Raises BadFrame."""
        view = memoryview(self._held + data)
        self._held = b""
        while view:
            if self._left:
                part = bytes(view[: self._left])
                view = view[self._left :]
                self._left -= len(part)
                if self._channel < 0:
                    self._channel = part[0]
                    part = part[1:]
                if part:
                    yield Piece("data", self._channel, part)
            else:
                opcode, start, length = _header(view)
                end = start + (length if opcode in _CONTROL else 0)
                if len(view) < end:
                    self._held = bytes(view)
                    return
                if opcode in _CONTROL:
                    yield Piece(_CONTROL[opcode], -1, bytes(view[start:end]))
                elif (
                    opcode not in (CONTINUATION, TEXT, BINARY) or (opcode == CONTINUATION) != self._in_message
                ):
                    raise BadFrame(tr("unexpected frame of type {opcode}", opcode=opcode))
                else:
                    self._final = bool(view[0] & 0x80)
                    self._left = length
                    self._in_message = True
                view = view[end:]
            if not self._left and self._final:
                self._in_message = False
                self._channel = -1


def _header(view: memoryview) -> tuple[int, int, int]:
    """Return a frame's type, where its payload begins (beyond an incomplete header), and the payload's length."""
    opcode = view[0] & 0x0F
    if len(view) < 2:
        return opcode, 2, 0
    length = view[1] & 0x7F
    if view[0] & 0x70 or view[1] & 0x80:
        raise BadFrame(tr("reserved bits or a mask are set in a frame from the server"))
    if opcode >= CLOSE and (opcode not in _CONTROL or length > MAX_CONTROL or not view[0] & 0x80):
        raise BadFrame(tr("malformed control frame of type {opcode}", opcode=opcode))
    start = 2 + {126: 2, 127: 8}.get(length, 0)
    return opcode, start, int.from_bytes(view[2:start], "big") if start > 2 else length


def frame(opcode: int, payload: bytes) -> bytes:
    """Return a whole frame of a client, which is masked."""
    size = len(payload)
    key = os.urandom(4)
    length = bytes([0x80 | size]) if size < 126 else b"\xfe" + size.to_bytes(2, "big")
    mask = (key * (size // 4 + 1))[:size]
    masked = int.from_bytes(payload, "big") ^ int.from_bytes(mask, "big")
    return bytes([0x80 | opcode]) + length + key + masked.to_bytes(size, "big")


# -- Commands --

READS_AT_ONCE = 32
WRITES_AT_ONCE = 32
STDIN_CHUNK = 32 * 1024
STATUS_LIMIT = 1024 * 1024
CANCELLED = tr("Cancelled. The output is incomplete.")


def run(rest: http.ApiClient, request: Request, abort: Abort, timing: ExecTiming) -> source.ExecResult:
    """Run one command to its end. Raises the errors of :mod:`ko_tui.backend.source`, with its output so far."""
    started = time.monotonic()
    deadline = started + request.timeout
    wire, protocol = open_stream(rest, request, abort, timing, deadline)
    try:
        stream = Stream(wire, protocol, request, abort, timing, deadline)
        code = stream.run()
    finally:
        abort.attach(None)
        with contextlib.suppress(OSError):
            wire.sock.close()
    stderr = b"".join(stream.stderr)
    if code in (126, 127) and stderr.startswith(b"timeout: "):
        raise not_run(stderr.decode("utf-8", "replace").removeprefix("timeout: ").strip())
    return source.ExecResult(b"".join(stream.stdout), stderr, code, (stream.ended_at - started) * 1000)


class Stream(Struct, eq=False, dict=True):
    """An exec stream after its handshake: reads and writes until the exit status arrives or the time is over."""

    _wire: http.HttpConnection
    _protocol: str
    _request: Request
    _abort: Abort
    _timing: ExecTiming
    _deadline: float
    stdout: list[bytes] = field(default_factory=list)
    stderr: list[bytes] = field(default_factory=list)
    ended_at: float = 0.0
    _reader: FrameReader = field(default_factory=FrameReader)
    _out: bytes = b""  # frames still to be written
    _status: bytearray = field(default_factory=bytearray)
    _received: int = 0
    _closed: bool = False
    _lost: str = ""
    _ponged: bool = False

    def __post_init__(self) -> None:
        self._input, self._input_open = memoryview(self._request.stdin), bool(self._request.stdin)
        self._sock = self._wire.sock
        self._heard = time.monotonic()
        self._next_ping = self._heard + self._timing.ping

    def run(self) -> int:
        """Return the exit code. Raises typed errors that hold the output so far."""
        self._sock.setblocking(False)
        try:
            with selectors.DefaultSelector() as selector:
                selector.register(self._sock, selectors.EVENT_READ)
                selector.register(self._abort.wake, selectors.EVENT_READ)
                self._loop(selector)
            self.ended_at = self.ended_at or time.monotonic()
            return self._result()
        except source.ExecError as failed:
            failed.stdout, failed.stderr = b"".join(self.stdout), b"".join(self.stderr)
            raise
        finally:
            self._send_close()

    # -- the loop -----------------------------------------------------------------------------------------

    def _loop(self, selector: selectors.BaseSelector) -> None:
        self._receive(self._wire.http.trailing_data[0])  # what has come with the handshake
        watched = selectors.EVENT_READ
        want_write = more = False
        while not self._closed:
            now = time.monotonic()
            self._check_time(now)
            if self.ended_at and now - self.ended_at >= self._timing.close_grace:
                return  # the status is known: an orderly close is not worth more waiting
            if not want_write:
                want_write = self._push()
            events = selectors.EVENT_READ | (selectors.EVENT_WRITE if want_write else 0)
            if events != watched:
                selector.modify(self._sock, events)
                watched = events
            ends = self.ended_at + self._timing.close_grace if self.ended_at else self._deadline
            wake = min(ends, self._next_ping, self._silent_at())
            ready = {key.fileobj: e for key, e in selector.select(0 if more else max(0.0, wake - now))}
            if self._abort.triggered:
                raise source.ExecCancelledError(CANCELLED, begun=True)
            event = ready.get(self._sock, 0)
            if event & selectors.EVENT_WRITE:
                want_write = False
            more = self._read() if more or event & selectors.EVENT_READ else False

    def _check_time(self, now: float) -> None:
        if self._abort.triggered:
            raise source.ExecCancelledError(CANCELLED, begun=True)
        if now >= self._deadline and not self.ended_at:
            hint = ""
            if self._protocol != V5 and self._request.stdin:
                hint = tr(
                    "This API server (before Kubernetes 1.30) cannot signal the end of input to a command."
                )
            raise source.ExecTimeoutError(
                tr(
                    "{argv} in {pod} did not end within {timeout:g} s.",
                    argv=source.program_name(self._request.argv),
                    pod=self._request.pod,
                    timeout=self._request.timeout,
                ),
                hint or tr("Try a narrower question, or a longer time limit."),
            )
        if now >= self._silent_at():
            raise source.ExecInterruptedError(
                tr(
                    "No data from {pod} for {silence:g} s, and no reply to a WebSocket ping.",
                    pod=self._request.pod,
                    silence=self._timing.silence,
                )
            )
        if now >= self._next_ping:
            self._next_ping = now + self._timing.ping
            self._queue(PING, b"")

    def _silent_at(self) -> float:
        return self._heard + self._timing.silence if self._ponged else math.inf

    def _push(self) -> bool:
        """Write what is queued and some of the input; return True when there is more, or the socket is full."""
        for _ in range(WRITES_AT_ONCE):
            if not self._out and self._input_open:
                self._queue_input()
            if not self._out:
                return False
            try:
                self._out = self._out[self._sock.send(self._out) :]
            except (ssl.SSLWantWriteError, ssl.SSLWantReadError, BlockingIOError):
                return True
            except OSError as error:
                # The peer may have ended with its status still unread: the read side tells.
                self._out = b""
                self._input_open = False
                self._lost = self._lost or (error.strerror or str(error))
                return False
        return bool(self._out) or self._input_open

    def _queue_input(self) -> None:
        """Queue the next piece of the input, or its end (v5 only)."""
        piece = self._input[:STDIN_CHUNK]
        self._input = self._input[STDIN_CHUNK:]
        self._input_open = bool(piece)
        if piece:
            self._queue(BINARY, bytes([STDIN]) + piece.tobytes())
        elif self._protocol == V5:
            self._queue(BINARY, bytes([CLOSE_CHANNEL, STDIN]))

    def _queue(self, opcode: int, payload: bytes) -> None:
        self._out += frame(opcode, payload)

    def _read(self) -> bool:
        """Read what has arrived; return True when there may be more.

        A bounded amount, so that time and input are looked at in between.
        """
        for _ in range(READS_AT_ONCE):
            try:
                data = self._sock.recv(http.CHUNK)
            except (ssl.SSLWantReadError, ssl.SSLWantWriteError, BlockingIOError):
                return False
            except OSError as error:
                self._closed = True
                self._lost = error.strerror or str(error)
                return False
            if not data:
                self._closed = True
                self._lost = self._lost or tr("the connection ended")
                return False
            self._receive(data)
            if self._closed:
                return False
        return True

    def _receive(self, data: bytes) -> None:
        self._heard = time.monotonic()
        try:
            for piece in self._reader.feed(data):
                self._take(piece)
        except BadFrame as error:
            self._closed = True
            self._lost = str(error)

    def _take(self, piece: Piece) -> None:
        if piece.kind == "close":
            self._closed = True
            self._lost = ""
        elif piece.kind == "ping":
            self._queue(PONG, piece.payload)
        elif piece.kind == "pong":
            self._ponged = True
        elif piece.channel == STDOUT:
            self._pass_on(piece.payload, self._request.on_stdout, self.stdout)
        elif piece.channel == STDERR:
            self._pass_on(piece.payload, self._request.on_stderr, self.stderr)
        elif piece.channel == STATUS and len(self._status) < STATUS_LIMIT:
            self._status += piece.payload
            self.ended_at = time.monotonic()

    def _pass_on(self, data: bytes, callback: source.OnBytes | None, kept: list[bytes]) -> None:
        room = self._request.max_output - self._received
        over = len(data) > room
        if over:
            data = data[:room]
        self._received += len(data)
        if callback is None:
            kept.append(data)
        elif data:
            callback(data)
        if over:
            raise source.ExecOutputLimitError(
                tr(
                    "{argv} in {pod} printed more than {max_output:,} bytes.",
                    argv=source.program_name(self._request.argv),
                    pod=self._request.pod,
                    max_output=self._request.max_output,
                ),
                tr("Reduce the output, for example with a filter."),
            )

    # -- the end ------------------------------------------------------------------------------------------

    def _result(self) -> int:
        if self._status:
            return exit_code(bytes(self._status))
        if self._abort.triggered:
            raise source.ExecCancelledError(CANCELLED, begun=True)
        where = tr("{argv} in {pod}", argv=source.program_name(self._request.argv), pod=self._request.pod)
        if self._lost:
            raise source.ExecInterruptedError(
                tr("The stream of {where} was cut: {lost}.", where=where, lost=self._lost),
                tr("The output is incomplete; run it again."),
            )
        raise source.ExecInterruptedError(
            tr("The stream of {where} was closed without the command's exit status.", where=where),
            tr("The output may be cut short; run it again."),
            title=tr("The command's outcome is unknown"),
        )

    def _send_close(self) -> None:
        """Send a close frame if the socket accepts it at once."""
        if not self._out:
            with contextlib.suppress(OSError):
                self._sock.send(frame(CLOSE, b"\x03\xe8"))
