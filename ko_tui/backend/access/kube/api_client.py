"""Requests to the API server, over a pool of connections.

A request is repeated in only three cases: once after a 401, with renewed credentials; once if it is a GET and its
pooled connection was closed; and twice after a 429, if its ``Retry-After`` is short and has passed.
"""

from __future__ import annotations

import os
import ssl
import threading
import time
import weakref
from collections.abc import Mapping
from datetime import UTC, datetime
from itertools import count
from typing import Any
from urllib.parse import quote, urlencode

import h11
import msgspec

from ko_tui import __version__
from ko_tui.backend.access.kube.api_errors import (
    connection_error,
    is_tls_closed,
    response_too_large,
    status_error,
)
from ko_tui.backend.access.kube.cancel import Abort
from ko_tui.backend.access.kube.connect import Dialer
from ko_tui.backend.access.kube.credentials import Credentials, Identity
from ko_tui.backend.access.kube.http import HttpConnection, HttpResponse, NotConnectedError, body_chunks
from ko_tui.backend.access.kube.kubeconfig import ContextConfig, KubeconfigError
from ko_tui.backend.access.kube.proxy import proxy_for
from ko_tui.backend.access.kube.stall import StallDetector
from ko_tui.backend.access.kube.throttle import Throttle, retry_delay
from ko_tui.backend.access.kube.tls import expired_at, tls_context
from ko_tui.backend.access.kube.urls import DEFAULT_PORTS, host_and_port, split_url
from ko_tui.backend.access.source import Cancel, RequestCancelledError
from ko_tui.errors import KoError
from ko_tui.i18n import encode_phrase, tr
from ko_tui.util.clock import now

USER_AGENT = f"ko-tui/{__version__}"
CONNECT_S = 10.0
READ_S = 60.0
MAX_IDLE_CONNECTIONS = 16
MAX_IDLE_S = 5.0  # an older connection is used only for requests that can be repeated
BODY_LIMIT = 256 * 1024 * 1024  # bytes after decompression; a page of 500 pods has about 5 MiB
CLOCK_TOLERANCE_S = 5.0
_MONTHS = ("Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec")


class HttpRequest(msgspec.Struct, frozen=True):
    """``target`` is the path with its query. The client adds the headers that identify the user."""

    method: str
    target: str
    headers: Mapping[str, str]
    payload: bytes = b""


class ApiClient:
    """Sends requests to one API server as one user. Thread-safe."""

    def __init__(
        self, config: ContextConfig, credentials: Credentials, *, environment: Mapping[str, str] | None = None
    ) -> None:
        url = split_url(config.server, "server", "https")
        if url.scheme not in ("http", "https"):
            raise KubeconfigError(
                tr(
                    "Unsupported server address: {scheme}://{hostname}.",
                    scheme=url.scheme,
                    hostname=url.hostname,
                ),
                tr("Use https://."),
            )
        if config.tls_server_name:
            split_url(config.tls_server_name, "tls-server-name", "https")  # raises if it is invalid
        self.config = config
        self.credentials = credentials
        self.scheme = url.scheme
        self.host = url.hostname or ""
        self.port = url.port or DEFAULT_PORTS[url.scheme]
        self.connect_timeout = CONNECT_S
        self.read_timeout = READ_S
        self.clock_ahead = 0.0  # seconds by which the server's clock is ahead of the local one
        origin = f"{self.scheme}://{host_and_port(self.host, self.port)}"
        self.stall = StallDetector(tr("The API server {url}", url=origin))
        self.throttle = Throttle()
        proxy = proxy_for(origin, config.proxy_url, os.environ if environment is None else environment)
        self._dialer = Dialer(self.host, self.port, proxy)
        self._path_prefix = quote(url.path.rstrip("/"), safe="/%:")
        self._aborts: weakref.WeakSet[Abort] = weakref.WeakSet()
        self._closed = False
        self._lock = threading.Lock()
        self._idle: list[HttpConnection] = []
        self._tls_context: ssl.SSLContext | None = None
        self._certificate_and_key = (b"", b"")
        self._tls_session: ssl.SSLSession | None = (
            None  # resumed, so that certificates are verified only once
        )

    def new_abort(self, cancel: Cancel | None = None) -> Abort:
        """Return the abort for one call, which ``cancel`` and :meth:`close` trigger."""
        abort = Abort(cancel)
        with self._lock:
            self._aborts.add(abort)
        if self._closed:
            abort.trigger()
        return abort

    def close(self) -> None:
        """End all requests in progress. Later ones fail."""
        self._closed = True
        self.stall.close()
        with self._lock:
            aborts = list(self._aborts)
        for abort in aborts:
            abort.trigger()
        while connection := self._pop_idle():
            connection.sock.close()

    def call(
        self,
        method: str,
        path: str,
        query: Mapping[str, str] | None = None,
        *,
        action: str = "",
        cancel: Cancel | None = None,
        **options: Any,
    ) -> bytes:
        """Return the body of a successful response. Raises the errors of :mod:`ko_tui.backend.access.source`.

        ``action`` names the request in errors. ``options`` are those of :meth:`open`.
        """
        action = action or f"{method} {path}"
        with self.new_abort(cancel) as abort:
            for retries in count():
                response = self.open(method, path, query, abort=abort, **options)
                body = self.read_body(response, action, abort)
                if (delay := retry_delay(response, retries)) is None or abort.wait(delay):
                    break
        if response.status < 300:
            return body
        error = status_error(response.status, body, action)
        if response.status == 401:
            error.next_step = self._certificate_advice() or error.next_step
        raise error

    def open(
        self,
        method: str,
        path: str,
        query: Mapping[str, str] | None = None,
        *,
        body: Any = None,
        content_type: str = "application/json",
        accept: str = "application/json",
        read_timeout: float | None = None,
        abort: Abort,
    ) -> HttpResponse:
        """Send a request with ``body`` as JSON, and return the response unread. Renews the credentials once on 401."""
        payload = b"" if body is None else msgspec.json.encode(body, enc_hook=encode_phrase)
        headers = {"Accept": accept}
        if self.config.compression:
            headers["Accept-Encoding"] = "gzip"
        if payload:
            headers |= {"Content-Type": content_type, "Content-Length": str(len(payload))}
        request = HttpRequest(method, f"{path}?{urlencode(query)}" if query else path, headers, payload)
        timeout = read_timeout or self.read_timeout
        identity = self.credentials.identity()
        response = self._exchange(identity, request, timeout, abort, may_repeat=method == "GET")
        if response.status != 401 or not self.credentials.renew(identity):
            return response
        response.close()
        return self._exchange(
            self.credentials.identity(), request, timeout, abort, may_repeat=method == "GET"
        )

    def read_body(self, response: HttpResponse, action: str, abort: Abort) -> bytes:
        """Return the whole body. Raises ApiUnavailableError if the connection fails or the body exceeds BODY_LIMIT."""
        chunks = []
        size = 0
        try:
            with self.stall.waiting():
                for chunk in body_chunks(response):
                    self.stall.on_data()
                    chunks.append(chunk)
                    size += len(chunk)
                    if size > BODY_LIMIT:
                        response.close()
                        raise response_too_large(action, BODY_LIMIT)
        except OSError as error:
            raise self.network_error(error, abort) from None
        return b"".join(chunks)

    def _exchange(
        self, identity: Identity, request: HttpRequest, timeout: float, abort: Abort, *, may_repeat: bool
    ) -> HttpResponse:
        """Connect, send a request and return the response. With ``may_repeat``, retry once if the server hangs up."""
        if abort.triggered:
            raise RequestCancelledError(tr("The API server had not responded yet."))
        try:
            with self.stall.waiting():
                connection = self.connect(identity, self.connect_timeout, abort, may_repeat=may_repeat)
                connection.sock.settimeout(timeout)
                response = self.send(connection, identity, request)
                self.stall.on_data()
                self.clock_ahead = _clock_difference(response.headers.get("Date", ""))
                return response
        except OSError as error:
            if not (may_repeat and _is_hang_up(error)):
                raise self.network_error(error, abort) from None
        return self._exchange(identity, request, timeout, abort, may_repeat=False)

    def connect(
        self, identity: Identity, seconds: float, abort: Abort, *, may_repeat: bool = False
    ) -> HttpConnection:
        """Return a connection from the pool, or a new one.

        A request that ``may_repeat`` can use older connections. Raises NotConnectedError, or another OSError if the
        TLS handshake fails.
        """
        context = self._context_for(identity)
        if connection := self._take_idle(0.0 if may_repeat else time.monotonic() - MAX_IDLE_S):
            abort.attach(connection.sock)
            return connection
        try:
            sock = self._dialer.dial(seconds, abort)
        except OSError as error:
            raise NotConnectedError(str(error)) from error
        abort.attach(sock)
        if context is None:
            return HttpConnection(sock)
        secure = context.wrap_socket(
            sock,
            server_hostname=self.config.tls_server_name or self.host,
            do_handshake_on_connect=False,
            session=self._tls_session,
        )
        abort.attach(secure)
        try:
            secure.do_handshake()
        except OSError:
            secure.close()
            raise
        return HttpConnection(secure)

    def _context_for(self, identity: Identity) -> ssl.SSLContext | None:
        """Return the TLS context, a new one if the client certificate has changed; None for plain HTTP."""
        if self.scheme != "https":
            return None
        with self._lock:
            certificate_and_key = (identity.certificate, identity.key)
            if self._tls_context is None or self._certificate_and_key != certificate_and_key:
                self._tls_context = tls_context(self.config, identity)
                self._certificate_and_key = certificate_and_key
                self._tls_session = None
                self._idle.clear()
            return self._tls_context

    def _take_idle(self, used_since: float) -> HttpConnection | None:
        while connection := self._pop_idle():
            if connection.check_reusable() and connection.idle_since >= used_since:
                return connection
        return None

    def _pop_idle(self) -> HttpConnection | None:
        try:
            return self._idle.pop()
        except IndexError:  # checking first would race with other threads
            return None

    def _release(self, connection: HttpConnection) -> None:
        """Return a connection to the pool, or close it."""
        sock = connection.sock
        if isinstance(sock, ssl.SSLSocket) and sock.context is self._tls_context:
            self._tls_session = sock.session
        if (
            self._closed
            or len(self._idle) >= MAX_IDLE_CONNECTIONS
            or connection.http.their_state is not h11.DONE
        ):
            sock.close()
            return
        connection.http.start_next_cycle()
        connection.idle_since = time.monotonic()
        connection.deadline = 0.0
        self._idle.append(connection)

    def send(self, connection: HttpConnection, identity: Identity, request: HttpRequest) -> HttpResponse:
        """Send a request on a connection, and return the response unread. Raises OSError."""
        headers = [
            ("Host", host_and_port(self.host, self.port)),
            *self._identity_headers(identity),
            *request.headers.items(),
        ]
        try:
            encoded = [(name.encode(), value.strip(" ").encode()) for name, value in headers]
            head = h11.Request(
                method=request.method, target=self._path_prefix + request.target, headers=encoded
            )
            events = (head, h11.Data(data=request.payload), h11.EndOfMessage())
            connection.sock.sendall(b"".join(connection.http.send(event) or b"" for event in events))
            response = HttpResponse(connection, self._release)
        except BaseException:
            connection.sock.close()
            raise
        self.throttle.observe(response)
        return response

    def _identity_headers(self, identity: Identity) -> list[tuple[str, str]]:
        headers = [("User-Agent", USER_AGENT)]
        if identity.authorization:
            headers.append(("Authorization", identity.authorization))
        if (impersonation := self.config.impersonate) is not None:
            headers.append(("Impersonate-User", impersonation.user))
            headers += [("Impersonate-Group", group) for group in impersonation.groups]
            if impersonation.uid:
                headers.append(("Impersonate-Uid", impersonation.uid))
            for key, values in impersonation.extra.items():
                headers += [(f"Impersonate-Extra-{quote(key, safe='')}", value) for value in values]
        return headers

    def network_error(self, error: Exception, abort: Abort) -> KoError:
        """Return the error to raise for a network failure."""
        if abort.triggered:
            return RequestCancelledError(tr("The API server had not responded yet."))
        failure = connection_error(error, f"{self.scheme}://{self.host}:{self.port}", self._dialer.proxy)
        if not isinstance(error, (NotConnectedError, TimeoutError)):
            # Some servers hang up on an expired certificate.
            failure.next_step = self._certificate_advice() or failure.next_step
        return failure

    def _certificate_advice(self) -> str:
        """Return the next step if the client certificate has expired, else ""."""
        certificate, _ = self._certificate_and_key
        if expiry := expired_at(certificate):
            return tr(
                "The client certificate of this context expired {ended}: get a new kubeconfig.", ended=expiry
            )
        return ""


def _is_hang_up(error: OSError) -> bool:
    """Return whether the server closed a connection that it had accepted."""
    if isinstance(error, NotConnectedError):
        return False
    return isinstance(error, ConnectionError) or is_tls_closed(error)


def _clock_difference(date: str) -> float:
    """Return how many seconds a Date header is ahead of the local clock; 0 within CLOCK_TOLERANCE_S."""
    # The format is "Tue, 22 Dec 2026 23:58:14 GMT" (RFC 9110, 5.6.7). strptime would expect the locale's month names.
    try:
        _, day, month, year, clock, _ = date.split()
        hour, minute, second = map(int, clock.split(":"))
        sent = datetime(int(year), _MONTHS.index(month) + 1, int(day), hour, minute, second, tzinfo=UTC)
    except ValueError:
        return 0.0
    seconds = sent.timestamp() - now()
    return seconds if abs(seconds) > CLOCK_TOLERANCE_S else 0.0
