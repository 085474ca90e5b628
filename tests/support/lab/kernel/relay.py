"""Forward a port of 127.0.0.1 to an address in another network namespace."""

import contextlib
import socket
import threading
from collections.abc import Callable, Iterator
from pathlib import Path

from tests.support.lab.sockets import inside


@contextlib.contextmanager
def relay(namespace: Path, target: tuple[str, int]) -> Iterator[int]:
    """Forward each connection to ``target`` while the block runs. Yields the local port."""
    with socket.create_server(("127.0.0.1", 0), backlog=1024) as listener:
        _in_background(_accept, listener, namespace, target)
        try:
            yield listener.getsockname()[1]
        finally:
            listener.shutdown(socket.SHUT_RDWR)


def _accept(listener: socket.socket, namespace: Path, target: tuple[str, int]) -> None:
    with contextlib.suppress(OSError):  # the listener was closed
        while True:
            client, _ = listener.accept()
            _in_background(_forward, client, namespace, target)


def _forward(client: socket.socket, namespace: Path, target: tuple[str, int]) -> None:
    with contextlib.suppress(OSError), client, inside(namespace, socket.socket) as server:
        server.connect(target)
        replies = _in_background(_copy, server, client)
        _copy(client, server)
        replies.join()


def _copy(source: socket.socket, destination: socket.socket) -> None:
    with contextlib.suppress(OSError):
        destination.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while data := source.recv(1 << 16):
            destination.sendall(data)
    with contextlib.suppress(OSError):
        destination.shutdown(socket.SHUT_WR)


def _in_background(function: Callable[..., None], *arguments: object) -> threading.Thread:
    thread = threading.Thread(target=function, args=arguments, name="lab-relay", daemon=True)
    thread.start()
    return thread
