"""TCP connections to the API server, direct or through a proxy, with a deadline and an abort.

REST, watch and exec share one dialer, so that a proxy works for all of them.
"""

from __future__ import annotations

import errno
import os
import selectors
import socket
import ssl
import threading
import time
from contextlib import suppress

from msgspec import Struct

from ko_tui.backend.access.kube.cancel import Abort
from ko_tui.backend.access.kube.proxy import Proxy, open_http_tunnel, open_socks_tunnel
from ko_tui.i18n import tr

MIN_TIMEOUT_S = 0.05  # a timeout of 0 would make a socket non-blocking


def seconds_until(deadline: float) -> float:
    """Return the socket timeout for a deadline of ``time.monotonic``."""
    return max(MIN_TIMEOUT_S, deadline - time.monotonic())


class Dialer(Struct, frozen=True):
    """Opens TCP connections to one server."""

    host: str
    port: int
    proxy: Proxy | None = None

    def dial(self, timeout: float, abort: Abort | None = None) -> socket.socket:
        """Return a connected, blocking socket with the rest of ``timeout`` as its timeout. Raises OSError."""
        deadline = time.monotonic() + timeout
        if self.proxy is None:
            return _connect(self.host, self.port, deadline, abort)
        sock = _connect(self.proxy.host, self.proxy.port, deadline, abort)
        try:
            if abort is not None:
                abort.attach(sock)
            return self._tunnel(sock, self.proxy)
        except BaseException:
            sock.close()
            raise

    def _tunnel(self, sock: socket.socket, proxy: Proxy) -> socket.socket:
        if proxy.scheme == "https":
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)  # the default context is stricter than kubectl
            context.load_default_certs()
            secure = context.wrap_socket(sock, server_hostname=proxy.host)
            open_http_tunnel(secure, proxy, self.host, self.port)
            return relay_through(secure)
        open_tunnel = open_http_tunnel if proxy.scheme == "http" else open_socks_tunnel
        open_tunnel(sock, proxy, self.host, self.port)
        return sock


def _connect(host: str, port: int, deadline: float, abort: Abort | None) -> socket.socket:
    """Return a connection to the first address of ``host`` that accepts one."""
    last_error = OSError(tr("{host} has no address", host=host))
    addresses = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)
    for index, (family, kind, protocol, _, address) in enumerate(addresses):
        # Divide the remaining time, so that an unreachable address does not use it up.
        share = (deadline - time.monotonic()) / (len(addresses) - index)
        sock = socket.socket(family, kind, protocol)
        try:
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
            _connect_within(sock, address, max(MIN_TIMEOUT_S, share), abort)
            sock.settimeout(seconds_until(deadline))
            return sock
        except OSError as error:
            sock.close()
            last_error = error
            if abort is not None and abort.triggered:
                break
    raise last_error


def _connect_within(
    sock: socket.socket, address: tuple[object, ...], seconds: float, abort: Abort | None
) -> None:
    sock.setblocking(False)
    code = sock.connect_ex(address)
    if code == errno.EINPROGRESS:
        with selectors.DefaultSelector() as selector:
            selector.register(sock, selectors.EVENT_WRITE)
            if abort is not None:
                selector.register(abort.wake, selectors.EVENT_READ)
            ready = {key.fileobj for key, _ in selector.select(seconds)}
        if abort is not None and abort.wake in ready:
            raise ConnectionAbortedError(errno.ECONNABORTED, "cancelled")
        if not ready:
            raise TimeoutError(errno.ETIMEDOUT, tr("no response to the connection request"))
        code = sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
    if code:
        raise OSError(code, os.strerror(code))


def relay_through(secure: ssl.SSLSocket) -> socket.socket:
    """Return a plain socket whose bytes a thread relays through ``secure``. That thread closes ``secure``.

    An HTTPS proxy carries TLS to the server inside its own TLS, and ``ssl`` can only wrap a plain socket.
    """
    callers_socket, relay_socket = socket.socketpair()
    threading.Thread(target=_relay, args=(secure, relay_socket), name="tls-relay", daemon=True).start()
    return callers_socket


def _relay(secure: ssl.SSLSocket, plain: socket.socket) -> None:
    secure.setblocking(False)
    plain.setblocking(False)
    directions = ((secure, plain), (plain, secure))
    unsent = {secure: b"", plain: b""}  # read from the other socket and not yet written to this one
    with secure, plain, suppress(OSError):
        while True:
            made_progress = False
            for source, target in directions:
                with suppress(ssl.SSLWantReadError, ssl.SSLWantWriteError, BlockingIOError):
                    # Read more only after the target has accepted the previous bytes.
                    unsent[target] = unsent[target] or source.recv(64 * 1024)
                    if not unsent[target]:
                        return
                    unsent[target] = unsent[target][target.send(unsent[target]) :]
                    made_progress = True
            if made_progress:
                continue
            with selectors.DefaultSelector() as selector:
                # Select only events that can be handled: any other would end each wait at once.
                for source, target in directions:
                    events = 0 if unsent[target] else selectors.EVENT_READ
                    events |= selectors.EVENT_WRITE if unsent[source] else 0
                    if events:
                        selector.register(source, events)
                selector.select()
