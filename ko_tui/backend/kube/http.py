"""HTTP/1.1 to the API server (RFC 9112): kept connections, typed errors, JSON straight into structs.

Requests are repeated in three cases only: once after a 401, with renewed credentials; once when a kept connection
turns out closed; and twice after a 429, when its ``Retry-After`` has passed.
"""

from __future__ import annotations

import os
import re
import socket
import ssl
import threading
import time
import weakref
import zlib
from collections.abc import Callable, Iterator, Mapping, Sequence
from datetime import UTC, datetime
from typing import Any, TypeVar
from urllib.parse import quote, urlencode

import h11
import msgspec

from ko_tui import __version__
from ko_tui.backend.kube.cancel import Abort
from ko_tui.backend.kube.connect import (
    PORTS,
    Dialler,
    Proxy,
    client_certificate_ended,
    proxy_for,
    split_url,
    tls_context,
)
from ko_tui.backend.kube.credentials import Credentials, Identity
from ko_tui.backend.kube.kubeconfig import ContextConfig, KubeconfigError
from ko_tui.backend.kube.stall import StallDetector
from ko_tui.backend.source import (
    ApiUnavailableError,
    Cancel,
    ForbiddenError,
    NotFoundError,
    RequestCancelledError,
    UnauthorizedError,
)
from ko_tui.catalog import text_for
from ko_tui.errors import ClusterError, KoError, hide_secrets
from ko_tui.i18n import N_, encode_phrase, tr
from ko_tui.util.clock import now
from ko_tui.util.regex import regex

USER_AGENT = f"ko-tui/{__version__}"
CONNECT_S = 10.0
READ_S = 60.0
KEPT = 16  # connections
KEPT_S = 5.0  # for which a connection is fit for a request that cannot be repeated
BUSY_TRIES = 3
BUSY_WAIT_MAX_S = 5.0
CHUNK = 64 * 1024
BODY_LIMIT = 256 * 1024 * 1024  # decompressed; a page of 500 pods has about 5 MiB
SAME_TIME_S = 5.0
MONTHS = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"]
HEAD_LIMIT = 64 * 1024


class HttpConnection:
    """A connection to the server, and what the protocol allows on it next."""

    def __init__(self, sock: socket.socket) -> None:
        self.sock = sock
        self.http = h11.Connection(h11.CLIENT, HEAD_LIMIT)
        self.until = 0.0  # by time.monotonic; 0 where each read has its own time-out
        self.used_at = 0.0

    def next_event(self) -> object:
        """Return the next event of h11: a part of the response.

        Raises BadResponseError when it is invalid or ends early.
        """
        in_body = self.http.their_state is h11.SEND_BODY
        try:
            while (event := self.http.next_event()) is h11.NEED_DATA:
                if self.until:
                    self.sock.settimeout(max(0.05, self.until - time.monotonic()))
                self.http.receive_data(self.sock.recv(CHUNK))
        except h11.RemoteProtocolError:
            ended = "kubernetes.response_cut" if in_body else "kubernetes.no_response"
            closed = self.http.trailing_data[1]
            raise BadResponseError(text_for(ended if closed else "kubernetes.not_http")) from None
        return event

    @property
    def is_open(self) -> bool:
        """Whether an idle connection can be used: the server has neither closed it nor sent anything."""
        try:
            self.sock.settimeout(0)
            socket.socket.recv(self.sock, 1, socket.MSG_PEEK)  # also of TLS the raw bytes
        except BlockingIOError:
            return True
        except OSError:
            pass
        self.sock.close()
        return False


class Response:
    """A response with its body unread. The names of ``headers`` are in title case."""

    def __init__(self, wire: HttpConnection, keep: Callable[[HttpConnection], None]) -> None:
        self.wire = wire
        self._keep = keep
        head = wire.next_event()
        while isinstance(head, h11.InformationalResponse) and head.status_code != 101:
            head = wire.next_event()
        assert isinstance(head, (h11.InformationalResponse, h11.Response))
        self.status = head.status_code
        self.headers = {
            name.decode().title(): value.decode("utf-8", "replace") for name, value in head.headers
        }

    def stream(self) -> Iterator[bytes]:
        """Yield the body as it arrives, still compressed. Raises BadResponseError when it ends early."""
        while isinstance(event := self.wire.next_event(), h11.Data):
            yield event.data
        self._keep(self.wire)

    def close(self) -> None:
        self.wire.sock.close()


class ApiClient:
    """Requests to one API server as one user."""

    def __init__(
        self, target: ContextConfig, credentials: Credentials, *, environment: Mapping[str, str] | None = None
    ) -> None:
        parts = split_url(target.server, "server", "https")
        if parts.scheme not in ("http", "https"):
            raise KubeconfigError(
                tr(
                    "Unsupported server address: {scheme}://{hostname}.",
                    scheme=parts.scheme,
                    hostname=parts.hostname,
                ),
                tr("Use https://."),
            )
        if target.tls_server_name:
            split_url(target.tls_server_name, "tls-server-name", "https")
        self.target = target
        self.credentials = credentials
        self.scheme = parts.scheme
        self.host = parts.hostname or ""
        self.port = parts.port or PORTS[parts.scheme]
        self.prefix = quote(parts.path.rstrip("/"), safe="/%:")
        self.connect_timeout = CONNECT_S
        self.read_timeout = READ_S
        env = os.environ if environment is None else environment
        url = f"{self.scheme}://{f'[{self.host}]' if ':' in self.host else self.host}:{self.port}"
        self.dialler = Dialler(self.host, self.port, proxy_for(url, target.proxy_url, env))
        self.silence = StallDetector(tr("The API server {url}", url=url))
        self.live: weakref.WeakSet[Abort] = weakref.WeakSet()
        self.closed = False
        self.clock_ahead = 0.0  # seconds, of the server's clock before ours
        self._lock = threading.Lock()
        self._idle: list[HttpConnection] = []
        self._context: ssl.SSLContext | None = None
        self._certificate: tuple[bytes, bytes] | None = None
        self._session: ssl.SSLSession | None = (
            None  # resumed by later connections: certificates are checked once
        )

    def headers(self, identity: Identity) -> list[tuple[str, str]]:
        """Return the headers that identify the user, the same for REST, watch and exec."""
        headers = [("User-Agent", USER_AGENT)]
        if identity.authorization:
            headers.append(("Authorization", identity.authorization))
        if (person := self.target.impersonate) is not None:
            headers.append(("Impersonate-User", person.user))
            headers += [("Impersonate-Group", group) for group in person.groups]
            if person.uid:
                headers.append(("Impersonate-Uid", person.uid))
            for key, values in person.extra.items():
                name = f"Impersonate-Extra-{quote(key, safe='')}"
                headers += [(name, value) for value in values]
        return headers

    def context(self, identity: Identity) -> ssl.SSLContext | None:
        """Return the TLS context for ``identity``, a new one when its certificate changed; None over plain HTTP."""
        if self.scheme != "https":
            return None
        with self._lock:
            certificate = (identity.certificate, identity.key)
            if self._context is None or self._certificate != certificate:
                self._context = tls_context(self.target, identity)
                self._certificate = certificate
                self._session = None
                self._idle.clear()
            return self._context

    def abort(self, cancel: Cancel | None = None) -> Abort:
        """Return a handle for one call, which ``cancel`` and :meth:`close` end."""
        handle = Abort(cancel, self.live)
        if self.closed:
            handle.trigger()
        return handle

    def call(
        self,
        method: str,
        path: str,
        query: Mapping[str, Any] | Sequence[tuple[str, Any]] = (),
        *,
        what: str = "",
        cancel: Cancel | None = None,
        **content: Any,
    ) -> bytes:
        """Return the body of a successful response; ``content`` as for :meth:`open`.

        Raises the typed errors of :mod:`ko_tui.backend.source`.
        """
        what = what or f"{method} {path}"
        with self.abort(cancel) as abort:
            for attempt in range(BUSY_TRIES):
                response = self.open(method, path, query, abort=abort, **content)
                try:
                    received = self.body(response, what)
                except OSError as error:
                    raise self.failure(error, abort) from None
                if response.status != 429 or attempt == BUSY_TRIES - 1:
                    break
                after = response.headers.get("Retry-After", "1")
                if abort.wait(min(BUSY_WAIT_MAX_S, float(after) if after.isdecimal() else 1.0)):
                    break
        if response.status >= 300:
            refused = refusal(response.status, received, what)
            if response.status == 401:
                refused.next_step = self._expired_certificate() or refused.next_step
            raise refused
        return received

    def body(self, response: Response, what: str) -> bytes:
        """Return the whole body. Raises ApiUnavailableError when it exceeds BODY_LIMIT.

        Each piece that arrives counts as a sign of life: a long response over a slow line is not silence.
        """
        pieces = []
        size = 0
        with self.silence.waiting():
            for piece in content(response):
                self.silence.heard()
                pieces.append(piece)
                size += len(piece)
                if size > BODY_LIMIT:
                    response.close()
                    raise too_large(what, BODY_LIMIT)
        return b"".join(pieces)

    def open(
        self,
        method: str,
        path: str,
        query: Mapping[str, Any] | Sequence[tuple[str, Any]] = (),
        *,
        body: Any = None,
        content_type: str = "application/json",
        accept: str = "application/json",
        read_timeout: float | None = None,
        abort: Abort,
    ) -> Response:
        """Return the response with its body unread. Renews the credentials once on 401."""
        payload = msgspec.json.encode(body, enc_hook=encode_phrase) if body is not None else b""
        headers = {"Accept": accept}
        if self.target.compression:
            headers["Accept-Encoding"] = "gzip"
        if payload:
            headers |= {"Content-Type": content_type, "Content-Length": str(len(payload))}
        path += f"?{urlencode(query)}" if query else ""
        for last in (False, True):
            identity = self.credentials.identity()
            response = self._send(identity, method, path, headers, payload, read_timeout, abort)
            if response.status != 401 or last or not self.credentials.renew(identity):
                return response
            response.close()
        raise AssertionError("unreachable")

    def _send(
        self,
        identity: Identity,
        method: str,
        path: str,
        headers: Mapping[str, str],
        payload: bytes,
        read_timeout: float | None,
        abort: Abort,
    ) -> Response:
        for last in (method != "GET", True):
            if abort.triggered:
                raise RequestCancelledError(tr("The API server had not responded yet."))
            try:
                with self.silence.waiting():
                    wire = self.connect(identity, self.connect_timeout, abort, repeats=not last)
                    wire.sock.settimeout(read_timeout or self.read_timeout)
                    response = self.request(wire, identity, method, path, headers, payload)
                    self.silence.heard()
                    self.clock_ahead = _clock_difference(response.headers.get("Date", ""))
                    return response
            except OSError as error:
                # A kept connection that the server has closed meanwhile: reading again does no harm.
                closed = isinstance(error, ConnectionError) and not isinstance(error, NotConnectedError)
                if last or abort.triggered or not (closed or cut_off(error)):
                    raise self.failure(error, abort) from None
        raise AssertionError("unreachable")

    def connect(
        self, identity: Identity, seconds: float, abort: Abort, *, repeats: bool = False
    ) -> HttpConnection:
        """Return a connection to the server, one that is kept if there is any.

        ``repeats`` is for a request that is sent again when that turns out closed. Raises NotConnectedError, and
        OSError
        when the server does not complete the TLS handshake.
        """
        context = self.context(identity)
        since = 0.0 if repeats else time.monotonic() - KEPT_S
        while self._idle:
            try:
                wire = self._idle.pop()
            except IndexError:  # another thread was faster
                break
            if wire.is_open and wire.used_at >= since:
                abort.attach(wire.sock)
                return wire
        try:
            sock = self.dialler.dial(seconds, abort)
        except OSError as error:
            raise NotConnectedError(str(error)) from error
        abort.attach(sock)
        if context is not None:
            name = self.target.tls_server_name or self.host
            sock = secure = context.wrap_socket(
                sock, server_hostname=name, do_handshake_on_connect=False, session=self._session
            )
            abort.attach(secure)
            try:
                secure.do_handshake()
            except OSError:
                secure.close()
                raise
        return HttpConnection(sock)

    def request(
        self,
        wire: HttpConnection,
        identity: Identity,
        method: str,
        path: str,
        headers: Mapping[str, str],
        payload: bytes = b"",
    ) -> Response:
        """Send a request and return the response with its body unread. Raises OSError."""
        host = f"[{self.host}]" if ":" in self.host else self.host
        fields = [("Host", f"{host}:{self.port}"), *self.headers(identity), *headers.items()]
        try:
            encoded = [(name.encode(), value.strip(" ").encode()) for name, value in fields]
            request = h11.Request(method=method, target=self.prefix + path, headers=encoded)
            parts = (request, h11.Data(data=payload), h11.EndOfMessage())
            wire.sock.sendall(b"".join(wire.http.send(part) or b"" for part in parts))
            return Response(wire, self._keep)
        except BaseException:
            wire.sock.close()
            raise

    def _keep(self, wire: HttpConnection) -> None:
        if isinstance(wire.sock, ssl.SSLSocket) and wire.sock.context is self._context:
            self._session = wire.sock.session
        if self.closed or len(self._idle) >= KEPT or wire.http.their_state is not h11.DONE:
            wire.sock.close()
        else:
            wire.http.start_next_cycle()
            wire.used_at = time.monotonic()
            wire.until = 0.0
            self._idle.append(wire)

    def failure(self, error: Exception, abort: Abort) -> KoError:
        """Return the typed error for a network failure."""
        if abort.triggered:
            return RequestCancelledError(tr("The API server had not responded yet."))
        failed = unreachable(error, f"{self.scheme}://{self.host}:{self.port}", self.dialler.proxy)
        if not isinstance(error, (NotConnectedError, TimeoutError)):
            # Some servers hang up on an expired certificate.
            failed.next_step = self._expired_certificate() or failed.next_step
        return failed

    def _expired_certificate(self) -> str:
        """Return what to do about the client certificate when it has expired; "" when it has not."""
        ended = client_certificate_ended(self._certificate[0]) if self._certificate else ""
        return (
            tr("The client certificate of this context ended {ended}: get a new kubeconfig.", ended=ended)
            if ended
            else ""
        )

    def close(self) -> None:
        """End all requests under way at once."""
        self.closed = True
        self.silence.close()
        for abort in list(self.live):
            abort.trigger()
        while self._idle:
            self._idle.pop().sock.close()


def content(response: Response) -> Iterator[bytes]:
    """Yield the body in pieces, decompressed.

    Raises BadResponseError when a compressed body ends early: gzip would return what came as if it were whole.
    """
    encoding = response.headers.get("Content-Encoding", "identity").lower()
    if encoding == "identity":
        yield from response.stream()
        return
    if encoding not in ("gzip", "x-gzip"):
        raise BadResponseError(tr("unsupported Content-Encoding {encoding}", encoding=encoding))
    inflate = zlib.decompressobj(wbits=16 + zlib.MAX_WBITS)
    try:
        for piece in response.stream():
            yield inflate.decompress(piece)
    except zlib.error as error:
        raise BadResponseError(tr("damaged gzip stream: {error}", error=error)) from None
    if not inflate.eof:
        raise BadResponseError(tr("the response ended in the middle of its gzip stream"))


def _clock_difference(date: str) -> float:
    """Return how many seconds the server's clock is ahead of ours, by its Date header; 0 within SAME_TIME_S."""
    try:  # "Tue, 22 Dec 2026 23:58:14 GMT" (RFC 9110, section 5.6.7); strptime takes the names of the locale
        _, day, month, year, clock, _ = date.split()
        hour, minute, second = map(int, clock.split(":"))
        sent = datetime(int(year), MONTHS.index(month) + 1, int(day), hour, minute, second, tzinfo=UTC)
    except ValueError:
        return 0.0
    seconds = sent.timestamp() - now()
    return seconds if abs(seconds) > SAME_TIME_S else 0.0


# -- Errors --


T = TypeVar("T")


UNREADABLE = (msgspec.DecodeError, UnicodeDecodeError, RecursionError)
"""What decoding JSON from outside may raise; RecursionError when it is nested too deeply."""


class NotConnectedError(ConnectionError):
    """No connection to the server could be opened; its ``__cause__`` says why."""


class BadResponseError(ConnectionError):
    """What the server sent is not HTTP, or ends early."""


class StatusBody(msgspec.Struct, frozen=True):
    """A ``v1.Status``: the reason of a refusal, or the end of a command."""

    status: str = ""
    message: str = ""
    reason: str = ""
    code: int = 0
    details: dict[str, Any] | None = None


class GoneError(ClusterError):
    """410: the resourceVersion or the ``continue`` token is too old."""

    title = N_("The server no longer has that history")


class ConflictError(ClusterError):
    """409: the object exists already, or was changed by somebody else."""

    title = N_("The object has changed meanwhile")


class BadRequestError(ClusterError):
    """400 or 422: the server does not accept the request as it is."""

    title = N_("The API server does not accept this request")


def decoded(decoder: msgspec.json.Decoder[T], content: bytes, what: str) -> T:
    """Return ``content`` as the decoder's type; ``null`` counts as absent.

    Raises ApiUnavailableError if it does not fit.
    """
    try:
        try:
            return decoder.decode(content)
        except msgspec.ValidationError:
            # Custom resources may hold null where the API's own kinds leave a field out.
            return msgspec.convert(_without_nulls(msgspec.json.decode(content)), decoder.type)
    except UNREADABLE as error:
        raise unreadable(what, str(error)) from None


def unreadable(what: str, reason: str) -> ApiUnavailableError:
    """Return the error for a successful response whose body is not what the API server sends."""
    return ApiUnavailableError(
        tr("The response to {problem} cannot be parsed: {why}.", problem=what, why=reason),
        tr("Is this the API server itself, or a login page in front of it?"),
    )


def too_large(what: str, limit: int) -> ApiUnavailableError:
    """Return the error for a response of more than ``limit`` bytes."""
    return ApiUnavailableError(
        tr("The response to {problem} is larger than {limit} MiB.", problem=what, limit=limit >> 20),
        tr("ko-tui reads no more of it."),
        title=tr("The response is too large"),
        exit_code=2,
    )


def status_of(body: bytes) -> StatusBody:
    """Return the ``v1.Status`` in the body of a refusal. Plain text, which a kubelet sends, becomes its message."""
    text = hide_secrets(body.decode("utf-8", "replace"))
    try:
        return msgspec.json.decode(text, type=StatusBody)
    except UNREADABLE:
        return StatusBody(message=text[:500].strip())


def _without_nulls(value: Any) -> Any:
    if isinstance(value, dict):
        return {name: _without_nulls(each) for name, each in value.items() if each is not None}
    if isinstance(value, list):
        return [_without_nulls(each) for each in value if each is not None]
    return value


# A ValidatingAdmissionPolicy, a webhook, Pod Security.
_ADMISSION = regex(r"\bdenied (?:the )?request|violates PodSecurity")
# The API server checks a command at a cost that grows with its length (Kubernetes, "Resource constraints" of CEL).
_COST = regex(r"ValidatingAdmissionPolicy '([^']*)'.*\bcost (?:limit|budget)", re.DOTALL)
_TITLE = regex(r"<title>(.*?)</title>", re.IGNORECASE | re.DOTALL)
_TAG = regex(r"<[^>]*>")


def _page(text: str) -> str:
    """Return the text of a web page; "" for anything else. The API server itself never sends one."""
    if not text.lstrip().startswith("<"):
        return ""
    title = _TITLE.search(text)
    return " ".join(_TAG.sub(" ", title[1] if title else text).split()).rstrip(" .") or tr("a web page")


def refusal(status: int, body: bytes, what: str) -> KoError:
    """Return the typed error for an HTTP error status; its ``what`` has the server's own message."""
    detail = status_of(body)
    if page := _page(detail.message):
        return ApiUnavailableError(
            tr("A proxy in front of the API server returned {status}: {page}.", status=status, page=page),
            tr("See the load balancer or proxy there, and whether the API servers behind it are up.")
            if status >= 500
            else tr("Is it a login page? Check the address of the server in the kubeconfig."),
            title=tr("The API server cannot be reached"),
        )
    message = detail.message.rstrip(".") or tr(
        "HTTP status {status} for {problem}", status=status, problem=what
    )
    if status == 401:
        return UnauthorizedError(
            tr("{message} ({problem}).", message=message, problem=what),
            tr("Log in again, or check the user of this context in the kubeconfig."),
        )
    if status in (403, 422) and _ADMISSION.search(message):
        if too_costly := _COST.search(message):
            return ForbiddenError(
                tr(
                    "The command is too long for the admission policy {policy}: its cost limit is exceeded.",
                    policy=too_costly[1],
                ),
                tr("Shorten the command, for example with fewer rows or columns at once."),
                title=tr("Denied by an admission policy"),
            )
        return ForbiddenError(
            message,
            tr(
                "If an older ko-tui made the policy, renew it: ko-tui rbac --read-only | kubectl apply "
                "-f - (or --capture, as before)."
            )
            if "ko-tui: this is not a known" in message
            else tr("The message names the policy or webhook."),
            title=tr("Denied by an admission policy"),
        )
    if status == 403:
        return ForbiddenError(message, tr("ko-tui rbac prints the permissions that ko-tui needs."))
    if status in (404, 409, 410):
        return {404: NotFoundError, 409: ConflictError, 410: GoneError}[status](message)
    if status == 429 or status >= 500:
        return ApiUnavailableError(
            tr("The API server returned {status}: {message}.", status=status, message=message)
            if detail.message
            else tr(
                "The API server returned {status} for {problem}, without a message.",
                status=status,
                problem=what,
            ),
            tr(
                "Try again in a moment. If it stays so, kubectl get --raw '/readyz?verbose' names what fails."
            ),
            title=tr("The API server cannot serve this now"),
        )
    return BadRequestError(message)


def unreachable(error: Exception, server: str, proxy: Proxy | None) -> KoError:
    """Return the typed error for a failed connection to ``server``, a URL."""
    step = tr("Check the network, the VPN and the address of the server.")
    if proxy is not None:
        server += tr(" (through the proxy {host}:{port})", host=proxy.host, port=proxy.port)
        step = tr(
            "Check proxy-url in the kubeconfig, or HTTPS_PROXY; NO_PROXY lists the hosts that need none."
        )
    if isinstance(error, ssl.SSLError) and not cut_off(error):
        return _untrusted(error, server)
    if isinstance(error, NotConnectedError) and not isinstance(error.__cause__, TimeoutError):
        what = tr("{server}: {cause}.", server=server, cause=_plain(error.__cause__ or error))
    elif isinstance(error, NotConnectedError):
        what = tr("{server} did not respond in time.", server=server)
    elif isinstance(error, TimeoutError):
        return ApiUnavailableError(
            tr("{server} accepts connections, but did not respond in time.", server=server),
            tr(
                "See kube-apiserver and etcd on the control plane nodes, and the load balancer or VPN on "
                "the way. kubectl get --raw '/readyz?verbose' names what fails, if it responds."
            ),
            title=tr("The API server does not respond"),
        )
    elif cut_off(error):
        what = tr("{server} closed the connection during the TLS handshake.", server=server)
    else:
        what = tr("The connection to {server} failed: {error}.", server=server, error=_plain(error))
    return ApiUnavailableError(what, step)


def _untrusted(error: Exception, server: str) -> KoError:
    reason = str(getattr(error, "verify_message", "") or error)
    step = tr("Check certificate-authority and tls-server-name of this cluster in the kubeconfig.")
    if "expired" in reason or "not yet valid" in reason:
        now = time.strftime("%Y-%m-%d %H:%M UTC", time.gmtime())
        step = tr(
            "It is {now} by this machine's clock. If that is right, renew the certificate on the "
            "control plane nodes: kubeadm certs check-expiration lists them.",
            now=now,
        )
    return ApiUnavailableError(
        tr("The TLS connection to {server} failed: {why}.", server=server, why=reason),
        step,
        title=tr("The API server's certificate is not accepted"),
    )


def cut_off(error: BaseException) -> bool:
    """Return whether the server closed the connection during the TLS handshake, as one that starts or is busy does."""
    return isinstance(error, (ssl.SSLEOFError, ssl.SSLZeroReturnError))


def _plain(error: BaseException) -> str:
    return str((isinstance(error, OSError) and error.strerror) or error)
