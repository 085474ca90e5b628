"""Requests through urllib3, with what it lacks: another thread can abort them, and they can switch to WebSocket."""

from __future__ import annotations

import http.client
import socket
import ssl
import time
import warnings
import zlib
from collections.abc import Iterator, Mapping
from contextvars import ContextVar
from functools import partial
from io import BufferedReader
from typing import Any

from msgspec import Struct
from urllib3 import BaseHTTPResponse, HTTPConnectionPool, PoolManager, Timeout
from urllib3.connection import HTTPConnection
from urllib3.exceptions import HTTPError, InsecureRequestWarning

from ko_tui.backend.access.kube.cancel import Abort
from ko_tui.backend.access.kube.proxy import Proxy
from ko_tui.i18n import tr

CHUNK = 64 * 1024
MAX_IDLE_CONNECTIONS = 16
MAX_IDLE_S = 5.0  # an older connection is used only for requests that can be repeated
NETWORK_ERRORS = (HTTPError, OSError)

# The kernel closes a connection within 14 s after its peer has gone (tcp(7)). macOS has TCP_KEEPALIVE.
_TCP_OPTIONS = {"TCP_NODELAY": 1, "TCP_KEEPIDLE": 5, "TCP_KEEPALIVE": 5, "TCP_KEEPINTVL": 3, "TCP_KEEPCNT": 3}


class NotConnectedError(HTTPError):
    """The connection failed before the request was sent. ``__cause__`` is the reason."""


class BadResponseError(HTTPError):
    """The body of a response is damaged."""


class Request(Struct, frozen=True):
    """``target`` is the path with its query. ``may_repeat`` means that sending it twice does no harm."""

    method: str
    target: str
    headers: Mapping[str, str]
    timeout: Timeout
    payload: bytes | None = None
    may_repeat: bool = False


class Exchange:
    """A request that was sent, and its response, whose body is not read yet."""

    response: BaseHTTPResponse
    sock: socket.socket
    reader: BufferedReader  # holds the bytes that arrived with the headers
    sent_at: float  # by ``time.monotonic``

    def __init__(self, request: Request, abort: Abort) -> None:
        self.request = request
        self.abort = abort

    def close(self) -> None:
        """Close the connection, unless the whole body was read: then it is back in the pool."""
        self.abort.attach(None)
        self.response.close()


_current: ContextVar[Exchange] = ContextVar("exchange")  # urllib3 passes no arguments on to a connection


class _AbortableConnection(HTTPConnection):
    _used_at = 0.0

    @property
    def is_connected(self) -> bool:
        is_recent = time.monotonic() - self._used_at < MAX_IDLE_S
        return (is_recent or _current.get().request.may_repeat) and super().is_connected

    def connect(self) -> None:
        try:
            _current.get().abort.run(super().connect, clean_up=self.close)
        except (*NETWORK_ERRORS, http.client.HTTPException) as error:
            raise NotConnectedError from error

    def request(self, *args: Any, **kwargs: Any) -> None:
        if self.is_closed:
            self.connect()
        exchange = _current.get()
        exchange.abort.attach(
            getattr(self.sock, "socket", self.sock)
        )  # below the inner TLS of an HTTPS proxy
        exchange.sent_at = self._used_at = time.monotonic()
        super().request(*args, **kwargs)

    def response_class(self, sock: socket.socket, **kwargs: Any) -> http.client.HTTPResponse:  # type: ignore[override]
        response = http.client.HTTPResponse(sock, **kwargs)
        exchange = _current.get()
        exchange.sock = sock
        exchange.reader = response.fp
        return response


def open_pool(
    origin: str, proxy: Proxy | None, tls: ssl.SSLContext | None, server_name: str
) -> HTTPConnectionPool:
    """Return an empty pool of connections to ``origin``. ``server_name`` replaces its host name in TLS."""
    options: dict[str, Any] = {"maxsize": MAX_IDLE_CONNECTIONS, "socket_options": list(_socket_options())}
    if tls is not None:
        options |= {"ssl_context": tls, "cert_reqs": tls.verify_mode, "server_hostname": server_name or None}
        if tls.verify_mode == ssl.CERT_NONE:  # as the kubeconfig requests
            warnings.simplefilter("ignore", InsecureRequestWarning)
    manager = proxy.pool_manager() if proxy else PoolManager()
    pool = manager.connection_from_url(origin, options)
    pool.ConnectionCls = type("Connection", (_AbortableConnection, pool.ConnectionCls), {})
    return pool


def _socket_options() -> Iterator[tuple[int, int, int]]:
    yield socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1
    for name, value in _TCP_OPTIONS.items():
        if hasattr(socket, name):
            yield socket.IPPROTO_TCP, getattr(socket, name), value


def send(pool: HTTPConnectionPool, request: Request, abort: Abort) -> Exchange:
    """Send a request once, and wait for the headers of the response. Follows no redirect. Raises NETWORK_ERRORS."""
    exchange = Exchange(request, abort)
    token = _current.set(exchange)
    try:
        exchange.response = pool.urlopen(
            request.method,
            request.target,
            request.payload,
            request.headers,
            timeout=request.timeout,
            retries=False,
            redirect=False,
            assert_same_host=False,  # for plain HTTP, the host of the pool is the proxy
            preload_content=False,
        )
    finally:
        _current.reset(token)
    return exchange


def root_cause(error: BaseException) -> BaseException:
    """Return the error that urllib3 has wrapped."""
    while isinstance(error, HTTPError) and not isinstance(error, BadResponseError):
        if (cause := error.__cause__ or error.__context__) is None:
            break
        error = cause
    return error


def body_chunks(response: BaseHTTPResponse) -> Iterator[bytes]:
    """Yield the body as it arrives, decompressed. Raises NETWORK_ERRORS if it is damaged or ends early.

    urllib3's own decoder takes a truncated gzip stream for a whole one.
    """
    chunks = iter(partial(response.read1, CHUNK, decode_content=False), b"")
    encoding = response.headers.get("Content-Encoding", "identity").lower()
    if encoding == "identity":
        yield from chunks
        return
    if encoding not in ("gzip", "x-gzip"):
        raise BadResponseError(tr("unsupported Content-Encoding {encoding}", encoding=encoding))
    decompressor = zlib.decompressobj(wbits=16 + zlib.MAX_WBITS)
    try:
        yield from map(decompressor.decompress, chunks)
    except zlib.error as error:
        raise BadResponseError(tr("damaged gzip stream: {error}", error=error)) from None
    if not decompressor.eof:
        raise BadResponseError(tr("the response ended in the middle of its gzip stream"))
