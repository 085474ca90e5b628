"""Proxies in front of the API server: which one to use, and tunnels through it (HTTP CONNECT and SOCKS 5)."""

from __future__ import annotations

import base64
import ipaddress
import socket
import struct
from collections.abc import Mapping
from urllib.parse import unquote, urlsplit

from msgspec import Struct

from ko_tui.backend.access.kube.urls import DEFAULT_PORTS, host_and_port, split_url
from ko_tui.backend.access.source import ApiUnavailableError
from ko_tui.errors import register_secrets
from ko_tui.i18n import N_, tr
from ko_tui.ovn.addresses import parse_address

_MAX_HEADER_BYTES = 65536
# Reply codes and address types of RFC 1928.
_SOCKS_FAILURES = {
    1: N_("general failure"),
    2: N_("not allowed by its rules"),
    3: N_("network unreachable"),
    4: N_("host unreachable"),
    5: N_("connection refused"),
    6: N_("time to live exceeded"),
    7: N_("command not supported"),
    8: N_("address type not supported"),
}
_SOCKS_IPV4 = 1
_SOCKS_NAME = 3
_SOCKS_IPV6 = 4


class Proxy(Struct, frozen=True):
    """A proxy. ``scheme`` is http, https, socks5, or socks5h if the proxy resolves names."""

    scheme: str
    host: str
    port: int
    user: str = ""
    password: str = ""

    def __post_init__(self) -> None:
        if self.password:
            register_secrets(self.password, self.basic_credentials)

    @property
    def basic_credentials(self) -> str:
        return base64.b64encode(f"{self.user}:{self.password}".encode()).decode()

    @classmethod
    def parse(cls, url: str) -> Proxy:
        """Return the proxy at ``url``. Raises KubeconfigError, or ApiUnavailableError for an unsupported scheme."""
        parts = split_url(url, "proxy", "http")
        if parts.scheme not in DEFAULT_PORTS:
            raise ApiUnavailableError(
                tr(
                    "Unsupported proxy type: {scheme}://{hostname}.",
                    scheme=parts.scheme,
                    hostname=parts.hostname,
                ),
                tr(
                    "Use an http://, https:// or socks5:// proxy, or reach the API server through a port forward."
                ),
            )
        return cls(
            parts.scheme,
            parts.hostname or "",
            parts.port or DEFAULT_PORTS[parts.scheme],
            unquote(parts.username or ""),
            unquote(parts.password or ""),
        )


def proxy_for(url: str, configured: str, environment: Mapping[str, str]) -> Proxy | None:
    """Return the proxy for a server: the ``configured`` proxy-url of the kubeconfig, else that of the environment."""
    if configured:
        return Proxy.parse(configured)
    parts = urlsplit(url)
    proxy = _variable(environment, f"{parts.scheme}_proxy")
    port = parts.port or DEFAULT_PORTS[parts.scheme]
    if not proxy or bypasses_proxy(parts.hostname or "", port, _variable(environment, "no_proxy")):
        return None
    return Proxy.parse(proxy)


def _variable(environment: Mapping[str, str], name: str) -> str:
    return environment.get(name.upper()) or environment.get(name) or ""


def bypasses_proxy(host: str, port: int, no_proxy: str) -> bool:
    """Return whether ``host`` is loopback or in NO_PROXY: names with their subdomains, addresses, networks or ``*``."""
    address = parse_address(host)
    if host.lower() == "localhost" or (address is not None and address.is_loopback):
        return True
    entries = (entry.strip().lower() for entry in no_proxy.split(","))
    return any(_matches_entry(host.lower(), port, entry) for entry in entries if entry)


def _matches_entry(host: str, port: int, entry: str) -> bool:
    try:
        network = ipaddress.ip_network(entry, strict=False)
    except ValueError:
        name = entry.removesuffix(f":{port}")
        domain = name.removeprefix("*").removeprefix(".")
        return entry == "*" or host.endswith(f".{domain}") or (host == domain and not name.startswith("."))
    address = parse_address(host)
    return address is not None and address in network


def open_http_tunnel(sock: socket.socket, proxy: Proxy, host: str, port: int) -> None:
    """Turn a connection to a proxy into one to ``host``, with CONNECT. Raises OSError."""
    target = host_and_port(host, port)
    lines = [f"CONNECT {target} HTTP/1.1", f"Host: {target}"]
    if proxy.user:
        lines.append(f"Proxy-Authorization: Basic {proxy.basic_credentials}")
    sock.sendall(("\r\n".join(lines) + "\r\n\r\n").encode())
    header = b""
    while not header.endswith(b"\r\n\r\n"):
        byte = sock.recv(1)  # one at a time, because the bytes after the header belong to TLS
        if not byte or len(header) > _MAX_HEADER_BYTES:
            raise ConnectionError(
                tr(
                    "the proxy {host}:{port} sent an invalid response to CONNECT",
                    host=proxy.host,
                    port=proxy.port,
                )
            )
        header += byte
    status = header.partition(b"\r\n")[0].decode("latin-1").partition(" ")[2]
    if status.partition(" ")[0] != "200":
        raise ConnectionError(
            tr("the proxy {host}:{port} refused: {status}", host=proxy.host, port=proxy.port, status=status)
        )


def open_socks_tunnel(sock: socket.socket, proxy: Proxy, host: str, port: int) -> None:
    """Turn a connection to a proxy into one to ``host``, with SOCKS 5 (RFC 1928). Raises OSError."""
    _authenticate_socks(sock, proxy)
    if proxy.scheme == "socks5" and parse_address(host) is None:
        host = str(socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)[0][4][0])
    sock.sendall(b"\x05\x01\x00" + _socks_address(host) + struct.pack("!H", port))
    _, code, _, address_type = _receive_exactly(sock, 4)
    if code != 0:
        reason = tr(_SOCKS_FAILURES[code]) if code in _SOCKS_FAILURES else tr("code {code}", code=code)
        raise ConnectionError(
            tr(
                "the SOCKS proxy {host}:{port} could not connect: {reason}",
                host=proxy.host,
                port=proxy.port,
                reason=reason,
            )
        )
    # Skip the address and port that the proxy has bound.
    length = {_SOCKS_IPV4: 4, _SOCKS_IPV6: 16}.get(address_type) or _receive_exactly(sock, 1)[0]
    _receive_exactly(sock, length + 2)


def _authenticate_socks(sock: socket.socket, proxy: Proxy) -> None:
    """Negotiate the method, and send user and password (RFC 1929) if the proxy requires them."""
    sock.sendall(b"\x05\x02\x00\x02" if proxy.user else b"\x05\x01\x00")
    version, method = _receive_exactly(sock, 2)
    if version != 5 or method == 0xFF:
        raise ConnectionError(
            tr(
                "the SOCKS proxy {host}:{port} supports no usable authentication method",
                host=proxy.host,
                port=proxy.port,
            )
        )
    if method == 2:
        user = proxy.user.encode()
        password = proxy.password.encode()
        sock.sendall(bytes([1, len(user)]) + user + bytes([len(password)]) + password)
        if _receive_exactly(sock, 2)[1] != 0:
            raise ConnectionError(
                tr(
                    "the SOCKS proxy {host}:{port} does not accept this user",
                    host=proxy.host,
                    port=proxy.port,
                )
            )


def _socks_address(host: str) -> bytes:
    if address := parse_address(host):
        return bytes([_SOCKS_IPV4 if address.version == 4 else _SOCKS_IPV6]) + address.packed
    name = host.encode("idna")
    return bytes([_SOCKS_NAME, len(name)]) + name


def _receive_exactly(sock: socket.socket, count: int) -> bytes:
    received = b""
    while len(received) < count:
        chunk = sock.recv(count - len(received))
        if not chunk:
            raise ConnectionError(tr("the proxy closed the connection"))
        received += chunk
    return received
