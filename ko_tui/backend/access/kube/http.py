"""HTTP/1.1 connections and responses (RFC 9112), parsed with h11."""

from __future__ import annotations

import socket
import zlib
from collections.abc import Callable, Iterator

import h11

from ko_tui.backend.access.kube.connect import seconds_until
from ko_tui.i18n import tr

CHUNK = 64 * 1024
HEAD_LIMIT = 64 * 1024


class NotConnectedError(ConnectionError):
    """No connection to the server could be opened. ``__cause__`` is the reason."""


class BadResponseError(ConnectionError):
    """The response is not valid HTTP, or ends early."""


class HttpConnection:
    """A socket with its protocol state. Times are those of ``time.monotonic``."""

    def __init__(self, sock: socket.socket) -> None:
        self.sock = sock
        self.http = h11.Connection(h11.CLIENT, HEAD_LIMIT)
        self.deadline = 0.0  # for the whole response; 0 if each read has its own timeout
        self.idle_since = 0.0

    def next_event(self) -> object:
        """Return the next part of the response, as an event of h11. Raises OSError."""
        in_body = self.http.their_state is h11.SEND_BODY
        try:
            while (event := self.http.next_event()) is h11.NEED_DATA:
                if self.deadline:
                    self.sock.settimeout(seconds_until(self.deadline))
                self.http.receive_data(self.sock.recv(CHUNK))
        except h11.RemoteProtocolError:
            raise BadResponseError(self._protocol_problem(in_body)) from None
        return event

    def _protocol_problem(self, in_body: bool) -> str:
        _, is_closed = self.http.trailing_data
        if not is_closed:
            return tr("the response is not valid HTTP")
        if in_body:
            return tr("the response ended early")
        return tr("the server closed the connection without a response")

    def check_reusable(self) -> bool:
        """Return whether an idle connection can be used. Close it if the server has closed it or sent data."""
        try:
            self.sock.settimeout(0)
            socket.socket.recv(self.sock, 1, socket.MSG_PEEK)  # below TLS
        except BlockingIOError:
            return True
        except OSError:
            pass
        self.sock.close()
        return False


class HttpResponse:
    """A response whose body is not read yet. The names of ``headers`` are in title case.

    ``release`` gets the connection after the whole body was read.
    """

    def __init__(self, connection: HttpConnection, release: Callable[[HttpConnection], None]) -> None:
        self.connection = connection
        self._release = release
        head = connection.next_event()
        while isinstance(head, h11.InformationalResponse) and head.status_code != 101:
            head = connection.next_event()
        assert isinstance(head, (h11.InformationalResponse, h11.Response))
        self.status = head.status_code
        self.headers = {
            name.decode().title(): value.decode("utf-8", "replace") for name, value in head.headers
        }

    def raw_chunks(self) -> Iterator[bytes]:
        """Yield the body as it arrives, still compressed. Raises BadResponseError if it ends early."""
        while isinstance(event := self.connection.next_event(), h11.Data):
            yield event.data
        self._release(self.connection)

    def close(self) -> None:
        self.connection.sock.close()


def body_chunks(response: HttpResponse) -> Iterator[bytes]:
    """Yield the body as it arrives, decompressed. Raises BadResponseError if it is damaged or ends early."""
    encoding = response.headers.get("Content-Encoding", "identity").lower()
    if encoding == "identity":
        yield from response.raw_chunks()
        return
    if encoding not in ("gzip", "x-gzip"):
        raise BadResponseError(tr("unsupported Content-Encoding {encoding}", encoding=encoding))
    decompressor = zlib.decompressobj(wbits=16 + zlib.MAX_WBITS)
    try:
        for chunk in response.raw_chunks():
            yield decompressor.decompress(chunk)
    except zlib.error as error:
        raise BadResponseError(tr("damaged gzip stream: {error}", error=error)) from None
    if not decompressor.eof:  # zlib does not report a truncated stream
        raise BadResponseError(tr("the response ended in the middle of its gzip stream"))
