"""HTTP and SOCKS proxies on the loopback address."""

import contextlib
import ipaddress
import selectors
import socket
import ssl
import struct
import threading
from collections.abc import Callable, Iterator

Handler = Callable[[socket.socket], None]


@contextlib.contextmanager
def server(handler: Handler) -> Iterator[int]:
    """A TCP server on loopback; ``handler`` gets each connection in a thread."""
    listener = socket.create_server(("127.0.0.1", 0))

    def serve(connection: socket.socket) -> None:
        with contextlib.suppress(EOFError):
            handler(connection)

    def accept() -> None:
        while True:
            try:
                connection, _ = listener.accept()
            except OSError:
                return
            threading.Thread(target=serve, args=(connection,), daemon=True).start()

    threading.Thread(target=accept, daemon=True).start()
    try:
        yield listener.getsockname()[1]
    finally:
        listener.shutdown(socket.SHUT_RDWR)
        listener.close()


def exactly(connection: socket.socket, count: int) -> bytes:
    got = b""
    while len(got) < count:
        if not (part := connection.recv(count - len(got))):
            raise EOFError("the client has closed the connection")
        got += part
    return got


def relay(one: socket.socket, other: socket.socket) -> None:
    def copy() -> None:
        with contextlib.suppress(OSError):
            while data := other.recv(1000):
                one.sendall(data)

    threading.Thread(target=copy, daemon=True).start()
    with contextlib.suppress(OSError):
        while data := one.recv(1000):
            other.sendall(data)
    other.close()


def http_proxy(seen: list[str], answer: str = "HTTP/1.1 200 OK\r\nX: y\r\n\r\n") -> Handler:
    def handle(connection: socket.socket) -> None:
        request = b""
        while not request.endswith(b"\r\n\r\n"):
            request += connection.recv(1)
        seen.append(request.decode())
        host, _, port = request.split()[1].decode().rpartition(":")
        connection.sendall(answer.encode())
        if "200" in answer:
            relay(connection, socket.create_connection((host, int(port))))
        connection.close()

    return handle


def socks_proxy(seen: list[object], *, user: str = "", code: int = 0) -> Handler:
    def handle(connection: socket.socket) -> None:
        methods = exactly(connection, exactly(connection, 2)[1])
        if user:
            if 2 not in methods:
                connection.sendall(b"\x05\xff")
                return
            connection.sendall(b"\x05\x02")
            name = exactly(connection, exactly(connection, 2)[1])
            secret = exactly(connection, exactly(connection, 1)[0])
            seen.append((name, secret))
            connection.sendall(b"\x01\x00" if name.decode() == user else b"\x01\x01")
        else:
            connection.sendall(b"\x05\x00")
        kind = exactly(connection, 4)[3]
        host = (
            exactly(connection, exactly(connection, 1)[0]).decode()
            if kind == 3
            else str(ipaddress.ip_address(exactly(connection, 4 if kind == 1 else 16)))
        )
        (port,) = struct.unpack("!H", exactly(connection, 2))
        seen.append((kind, host))
        connection.sendall(bytes([5, code, 0, 1]) + b"\x00" * 6)
        if not code:
            relay(connection, socket.create_connection((host, port)))
        connection.close()

    return handle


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
    with secure, plain, contextlib.suppress(OSError):
        while True:
            made_progress = False
            for source, target in directions:
                with contextlib.suppress(ssl.SSLWantReadError, ssl.SSLWantWriteError, BlockingIOError):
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
