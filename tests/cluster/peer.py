"""Both ends of the test connections. Runs with the Python of Kube-OVN's image, or of the machine outside."""

import socket
import sys
import threading

TIMEOUT_SECONDS = 3
# Any reply counts, so one request fits the echo servers and DNS: a query for the address of "localhost".
REQUEST = b"\0\1\1\0\0\1\0\0\0\0\0\0\x09localhost\0\0\1\0\1"


def accept(server: socket.socket) -> None:
    """Accept and close TCP connections."""
    while True:
        server.accept()[0].close()


def echo(server: socket.socket) -> None:
    """Send each UDP datagram back."""
    while True:
        server.sendto(*server.recvfrom(512))


def family_of(address: str) -> socket.AddressFamily:
    """Return the family of an IP address."""
    return socket.AF_INET6 if ":" in address else socket.AF_INET


def listen(address: str, port: int) -> None:
    """Accept TCP connections in the background."""
    server = socket.create_server((address, port), family=family_of(address))
    threading.Thread(target=accept, args=[server], daemon=True).start()


def serve(pod_ips: str) -> None:
    """Listen on UDP 8053, and on TCP 8080 (all addresses), 8081 (the pod's addresses) and 8082 (loopback)."""
    for address in pod_ips.split(","):
        listen("::1" if ":" in address else "127.0.0.1", 8082)
        listen(address, 8081)
        listen("::" if ":" in address else "", 8080)
    server = socket.socket(family_of(pod_ips), socket.SOCK_DGRAM)  # one of IPv6 also receives IPv4
    server.bind(("", 8053))
    echo(server)


def serve_outside(*addresses: str) -> None:
    """Listen on TCP 8080 until the standard input is closed."""
    for address in addresses:
        listen(address, 8080)
    sys.stdin.read()


def source(destination: str) -> str:
    """Return this machine's address for a destination, or "" without a route. Sends no packet."""
    with socket.socket(family_of(destination), socket.SOCK_DGRAM) as client:
        return "" if client.connect_ex((destination, 9)) else str(client.getsockname()[0])


def connect(version: str, host: str, protocol: str, port: str) -> str:
    """Return "ok" after a TCP handshake or a UDP reply, and otherwise the error."""
    kind = socket.SOCK_STREAM if protocol == "tcp" else socket.SOCK_DGRAM
    family = socket.AF_INET6 if version == "6" else socket.AF_INET
    try:
        address = socket.getaddrinfo(host, port, family, kind)[0][-1]
        with socket.socket(family, kind) as client:
            client.settimeout(TIMEOUT_SECONDS)
            client.connect(address)
            if protocol == "udp":
                client.send(REQUEST)
                client.recv(512)
    except OSError as error:
        return str(error)
    return "ok"


if __name__ == "__main__":
    sys.stdout.write(globals()[sys.argv[1]](*sys.argv[2:]) or "")
