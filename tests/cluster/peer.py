"""Both ends of the test connections. Runs in the pods, with the Python of Kube-OVN's image."""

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


def serve(pod_ip: str) -> None:
    """Listen on UDP 8053, and on TCP 8080 (all addresses), 8081 (the pod's address) and 8082 (loopback)."""
    family, loopback = (socket.AF_INET6, "::1") if ":" in pod_ip else (socket.AF_INET, "127.0.0.1")
    echo = socket.socket(family, socket.SOCK_DGRAM)
    echo.bind(("", 8053))
    for address in ((loopback, 8082), (pod_ip, 8081), ("", 8080)):
        threading.Thread(target=accept, args=[socket.create_server(address, family=family)]).start()
    while True:
        echo.sendto(*echo.recvfrom(512))


def connect(host: str, protocol: str, port: str) -> str:
    """Return "ok" after a TCP handshake or a UDP reply, and otherwise the error."""
    kind = socket.SOCK_STREAM if protocol == "tcp" else socket.SOCK_DGRAM
    try:
        family, *_, address = socket.getaddrinfo(host, port, type=kind)[0]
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
    if sys.argv[1] == "serve":
        serve(*sys.argv[2:])
    else:
        sys.stdout.write(connect(*sys.argv[2:]))
