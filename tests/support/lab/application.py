"""A small client or server for a pod of the lab: ``python3 application.py KIND ADDRESS PORT [NUMBER...]``.

It prints a line for each event, and runs until it is ended. It imports only the standard library.
"""

import os
import socket
import struct
import sys
import threading
import time

REQUEST = b"GET / HTTP/1.0\r\n\r\n"
LARGE = 50_000  # bytes


def report(event: str) -> None:
    os.write(1, f"{event}\n".encode())


def retry(address: str, port: int, interval: float, timeout: float, size: float = len(REQUEST)) -> None:
    """Make a short request on a new connection at each interval."""

    def attempt() -> None:
        try:
            with socket.create_connection((address, port), timeout) as own:
                own.sendall(REQUEST.ljust(int(size)))
                report("ok" if b"".join(iter(lambda: own.recv(LARGE), b"")) else "failed")
        except OSError:
            report("failed")

    while True:
        threading.Thread(target=attempt).start()
        time.sleep(interval)


def stream(address: str, port: int, size: float = 100) -> None:
    """Keep sending on one connection."""
    own = socket.create_connection((address, port))
    while True:
        report("sent")
        own.sendall(bytes(int(size)))
        time.sleep(0.5)


def poll(address: str, port: int) -> None:
    """Send one request, and wait for its answer."""
    own = socket.create_connection((address, port))
    own.sendall(REQUEST)
    while True:
        report("waiting")
        time.sleep(0.5)


def hold(address: str, port: int, count: float) -> None:
    """Open many connections, and keep them."""
    held = [socket.create_connection((address, port)) for _ in range(int(count))]
    report(f"holding-{len(held)}")
    threading.Event().wait()


def drain(address: str, port: int, count: float, interval: float) -> None:
    """Open many connections, and end one at each interval, as a pool does."""
    for own in [socket.create_connection((address, port)) for _ in range(int(count))]:
        with own:
            own.shutdown(socket.SHUT_WR)
            report("failed" if own.recv(LARGE) else "ok")
        time.sleep(interval)
    threading.Event().wait()


def reset(address: str, port: int) -> None:
    """Connect and reset, as some health checks do."""
    while True:
        with socket.create_connection((address, port)) as own:
            own.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        report("ok")
        time.sleep(0.5)


def datagrams(address: str, port: int, is_new_each_time: float = 0) -> None:
    """Keep sending over UDP, and read no reply."""
    own = None
    while True:
        if own is None or is_new_each_time:
            own = socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, socket.SOCK_DGRAM)
        own.sendto(REQUEST, (address, port))
        report("sent")
        time.sleep(0.5)


def serve(address: str, port: int, accepts: float = 1, reads: float = 1, reply_size: float = 0) -> None:
    """Listen. Without a ``reply_size``, the connections stay open and get no reply."""

    def handle(own: socket.socket) -> None:
        while own.recv(LARGE) and not reply_size:
            pass
        own.sendall(bytes(int(reply_size)))
        own.close()

    listener = socket.create_server(
        (address, port), family=socket.AF_INET6 if ":" in address else socket.AF_INET
    )
    report("listening")
    unread = []
    while accepts:
        own, _ = listener.accept()
        if reads:
            threading.Thread(target=handle, args=(own,)).start()
        else:
            unread.append(own)
    threading.Event().wait()


if __name__ == "__main__":
    globals()[sys.argv[1]](sys.argv[2], int(sys.argv[3]), *map(float, sys.argv[4:]))
