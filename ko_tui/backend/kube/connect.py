"""TCP to the API server, straight or through a proxy (CONNECT over HTTP or HTTPS, SOCKS5).

With a deadline and an abort. One dialler serves REST, watch and exec alike, so that a proxy works for all of
them or for none.
"""

from __future__ import annotations

import base64
import errno
import ipaddress
import os
import selectors
import socket
import ssl
import struct
import threading
import time
from collections.abc import Mapping
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from urllib.parse import SplitResult, unquote, urlsplit

from msgspec import Struct

from ko_tui.backend.kube.cancel import Abort
from ko_tui.backend.kube.credentials import Identity
from ko_tui.backend.kube.kubeconfig import ContextConfig, KubeconfigError
from ko_tui.backend.source import ApiUnavailableError, UnauthorizedError
from ko_tui.catalog import has_text, text_for
from ko_tui.errors import reason_of, register_secrets
from ko_tui.i18n import tr
from ko_tui.util.regex import regex

# -- A plain socket for a TLS connection: an HTTPS proxy carries TLS to the server inside its own --


def plain_end(secure: ssl.SSLSocket) -> socket.socket:
    """Return a socket whose bytes travel through ``secure``, which it owns from then on."""
    ours, theirs = socket.socketpair()
    threading.Thread(target=_carry, args=(secure, theirs), name="tls-relay", daemon=True).start()
    return ours


def _carry(secure: ssl.SSLSocket, plain: socket.socket) -> None:
    secure.setblocking(False)
    plain.setblocking(False)
    ways = ((secure, plain), (plain, secure))
    unsent = {secure: b"", plain: b""}  # read from the other side and not yet written to this one
    with secure, plain, suppress(OSError):
        while True:
            moved = False
            for source, target in ways:
                with suppress(ssl.SSLWantReadError, ssl.SSLWantWriteError, BlockingIOError):
                    # A side is read only when the other has taken what came before.
                    unsent[target] = unsent[target] or source.recv(64 * 1024)
                    if not unsent[target]:
                        return
                    unsent[target] = unsent[target][target.send(unsent[target]) :]
                    moved = True
            if moved:
                continue
            with selectors.DefaultSelector() as selector:
                # Any event that cannot be handled now would end each wait at once.
                for source, target in ways:
                    events = 0 if unsent[target] else selectors.EVENT_READ
                    events |= selectors.EVENT_WRITE if unsent[source] else 0
                    if events:
                        selector.register(source, events)
                selector.select()


PORTS = {"http": 80, "https": 443, "socks5": 1080, "socks5h": 1080}


def split_url(url: str, what: str, scheme: str) -> SplitResult:
    """Return the parts of the address of a server or proxy; ``scheme`` is the default.

    Raises KubeconfigError for one without a host, or with an invalid port or host name.
    """
    try:
        parts = urlsplit(url if "://" in url else f"{scheme}://{url}")
        if parts.port != 0 and (parts.hostname or "").encode("idna"):
            return parts
    except ValueError:  # UnicodeError is one too
        pass
    raise KubeconfigError(
        tr("Invalid {problem}: {value}.", problem=what, value=url.rpartition("@")[2]),
        tr("Expected: https://HOST:PORT."),
    )


class Proxy(Struct, frozen=True):
    """A proxy. ``scheme`` is http, https, socks5 or socks5h (the proxy resolves names)."""

    scheme: str
    host: str
    port: int
    user: str = ""
    password: str = ""

    def __post_init__(self) -> None:
        pair = base64.b64encode(f"{self.user}:{self.password}".encode()).decode()
        register_secrets(self.password, *([pair] if self.password else []))

    @classmethod
    def parse(cls, url: str) -> Proxy:
        """Return the proxy at ``url``. Raises ApiUnavailableError for an unsupported scheme."""
        parts = split_url(url, "proxy", "http")
        if parts.scheme not in PORTS:
            raise ApiUnavailableError(
                tr(
                    "The proxy {scheme}://{hostname} is of a kind that ko-tui cannot use.",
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
            parts.port or PORTS[parts.scheme],
            unquote(parts.username or ""),
            unquote(parts.password or ""),
        )


def proxy_for(url: str, configured: str, environment: Mapping[str, str]) -> Proxy | None:
    """Return the proxy for the server at ``url``: the kubeconfig's ``proxy-url``, else the environment's."""
    if configured:
        return Proxy.parse(configured)
    parts = urlsplit(url)
    name = f"{parts.scheme}_proxy"
    proxy = environment.get(name.upper()) or environment.get(name) or ""
    no_proxy = environment.get("NO_PROXY") or environment.get("no_proxy") or ""
    if not proxy or bypassed(parts.hostname or "", parts.port or PORTS[parts.scheme], no_proxy):
        return None
    return Proxy.parse(proxy)


def bypassed(host: str, port: int, no_proxy: str) -> bool:
    """Return whether ``host`` is loopback or in NO_PROXY: names with their subdomains, addresses, networks, ``*``."""
    address = _address(host)
    host = host.lower()
    if host == "localhost" or (address is not None and address.is_loopback):
        return True
    for entry in filter(None, (e.strip().lower() for e in no_proxy.split(","))):
        try:
            network = ipaddress.ip_network(entry, strict=False)
            if address is not None and address in network:
                return True
        except ValueError:
            name, colon, entry_port = entry.rpartition(":")
            name = name if colon and entry_port == str(port) else entry
            bare = name.removeprefix("*").removeprefix(".")
            if entry == "*" or host.endswith("." + bare) or (host == bare and not name.startswith(".")):
                return True
    return False


def _address(host: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address | None:
    """Return ``host`` as an IP address, None for a name."""
    with suppress(ValueError):
        return ipaddress.ip_address(host)
    return None


class Dialler(Struct, frozen=True):
    """Opens connected TCP sockets to one server."""

    host: str
    port: int
    proxy: Proxy | None = None

    def dial(self, timeout: float, abort: Abort | None = None) -> socket.socket:
        """Return a connected socket, in blocking mode with the remaining time as its timeout. Raises OSError."""
        deadline = time.monotonic() + timeout
        if self.proxy is None:
            return _connect(self.host, self.port, deadline, abort)
        sock = _connect(self.proxy.host, self.proxy.port, deadline, abort)
        try:
            if abort is not None:
                abort.attach(sock)
            sock.settimeout(max(0.05, deadline - time.monotonic()))
            if self.proxy.scheme == "https":
                context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)  # the default one is stricter than kubectl
                context.load_default_certs()
                secure = context.wrap_socket(sock, server_hostname=self.proxy.host)
                _http_tunnel(secure, self.proxy, self.host, self.port)
                return plain_end(secure)
            if self.proxy.scheme == "http":
                _http_tunnel(sock, self.proxy, self.host, self.port)
            else:
                _socks_tunnel(sock, self.proxy, self.host, self.port)
        except BaseException:
            sock.close()
            raise
        return sock


def _connect(host: str, port: int, deadline: float, abort: Abort | None) -> socket.socket:
    last: OSError = OSError(tr("{host} has no address", host=host))
    addresses = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)
    for index, (family, kind, protocol, _, address) in enumerate(addresses):
        # Share what is left among the addresses still to try, so that a dead one does not eat it all.
        share = (deadline - time.monotonic()) / (len(addresses) - index)
        sock = socket.socket(family, kind, protocol)
        try:
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
            _wait_connected(sock, address, max(0.05, share), abort)
            sock.settimeout(max(0.05, deadline - time.monotonic()))
            return sock
        except OSError as error:
            sock.close()
            last = error
            if abort is not None and abort.triggered:
                break
    raise last


def _wait_connected(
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
            raise TimeoutError(errno.ETIMEDOUT, tr("no answer to the connection request"))
        code = sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
    if code:
        raise OSError(code, os.strerror(code))


def _http_tunnel(sock: socket.socket, proxy: Proxy, host: str, port: int) -> None:
    target = f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
    lines = [f"CONNECT {target} HTTP/1.1", f"Host: {target}"]
    if proxy.user:
        secret = base64.b64encode(f"{proxy.user}:{proxy.password}".encode()).decode()
        lines.append(f"Proxy-Authorization: Basic {secret}")
    sock.sendall(("\r\n".join(lines) + "\r\n\r\n").encode())
    answer = b""
    while not answer.endswith(b"\r\n\r\n"):
        # Byte by byte: what follows the header belongs to the TLS session.
        byte = sock.recv(1)
        if not byte or len(answer) > 65536:
            raise ConnectionError(
                tr(
                    "the proxy {host}:{port} sent an invalid response to CONNECT",
                    host=proxy.host,
                    port=proxy.port,
                )
            )
        answer += byte
    words = answer.split(b"\r\n", 1)[0].decode("latin-1").split(" ", 2)
    if len(words) < 2 or words[1] != "200":
        raise ConnectionError(
            tr(
                "the proxy {host}:{port} refused: {names}",
                host=proxy.host,
                port=proxy.port,
                names=" ".join(words[1:]),
            )
        )


def _socks_tunnel(sock: socket.socket, proxy: Proxy, host: str, port: int) -> None:
    """Open a tunnel by SOCKS 5 (RFC 1928), with user and password (RFC 1929) when the proxy requires them."""
    sock.sendall(b"\x05\x02\x00\x02" if proxy.user else b"\x05\x01\x00")
    version, method = _exactly(sock, 2)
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
        if _exactly(sock, 2)[1] != 0:
            raise ConnectionError(
                tr(
                    "the SOCKS proxy {host}:{port} does not accept this user",
                    host=proxy.host,
                    port=proxy.port,
                )
            )
    if proxy.scheme == "socks5" and _address(host) is None:
        host = str(socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)[0][4][0])
    name = host.encode("idna")
    target = bytes([3, len(name)]) + name
    if address := _address(host):
        target = bytes([1 if address.version == 4 else 4]) + address.packed
    sock.sendall(b"\x05\x01\x00" + target + struct.pack("!H", port))
    _, code, _, kind = _exactly(sock, 4)
    if code != 0:
        key = f"kubernetes.socks.{code}"
        reason = text_for(key if has_text(key) else "kubernetes.code", code=code)
        raise ConnectionError(
            tr(
                "the SOCKS proxy {host}:{port} could not connect: {reason}",
                host=proxy.host,
                port=proxy.port,
                reason=reason,
            )
        )
    length = {1: 4, 4: 16}.get(kind) or _exactly(sock, 1)[0]
    _exactly(sock, length + 2)


def _exactly(sock: socket.socket, count: int) -> bytes:
    content = b""
    while len(content) < count:
        more = sock.recv(count - len(content))
        if not more:
            raise ConnectionError(tr("the proxy closed the connection"))
        content += more
    return content


# -- TLS to the API server --


def tls_context(target: ContextConfig, identity: Identity) -> ssl.SSLContext:
    """Return a client context with the cluster's certificate authority and the identity's certificate.

    Raises KubeconfigError for an authority that cannot be used, UnauthorizedError for a certificate without a
    fitting key.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    if target.insecure:
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
    elif authority := target.cluster.content("certificate-authority"):
        try:
            context.load_verify_locations(cadata=authority.decode("ascii"))
        except (ssl.SSLError, ValueError) as error:
            raise KubeconfigError(
                tr(
                    "The certificate authority of cluster {cluster_name!r} cannot be used: {error}.",
                    cluster_name=target.cluster_name,
                    error=reason_of(error),
                )
            ) from None
    else:
        context.load_default_certs()
    if identity.certificate:
        try:
            _load_certificate(context, identity)
        except (ssl.SSLError, OSError, ValueError) as error:
            raise UnauthorizedError(
                tr(
                    "The client certificate of user {user_name!r} cannot be used: {error}.",
                    user_name=target.user_name,
                    error=reason_of(error),
                )
            ) from None
    return context


# Validity (RFC 5280, 4.1.2.5) in DER: two UTCTimes, of which the second is the end.
_VALIDITY = regex(rb"\x30\x1e\x17\x0d\d{12}Z\x17\x0d(\d{12})Z")


def client_certificate_ended(certificate: bytes) -> str:
    """Return when ``certificate`` (PEM) expired, as a date; "" while it is valid, or when that is unknown."""
    begin = b"-----BEGIN CERTIFICATE-----"
    end = b"-----END CERTIFICATE-----"
    first = certificate.partition(begin)[2].partition(end)[0]
    try:
        validity = _VALIDITY.search(base64.b64decode(first))
    except ValueError:
        return ""
    if validity is None:
        return ""
    ends = datetime.strptime(validity[1].decode(), "%y%m%d%H%M%S").replace(tzinfo=UTC)
    return f"{ends:%Y-%m-%d %H:%M} UTC" if ends < datetime.now(UTC) else ""


def _load_certificate(context: ssl.SSLContext, identity: Identity) -> None:
    """Load the client certificate. OpenSSL takes files only: one in memory where the system has that, else one that
    lives for this call. The empty password keeps OpenSSL from asking for one on the terminal."""
    pem = identity.certificate.rstrip() + b"\n" + identity.key
    if hasattr(os, "memfd_create") and Path("/proc/self/fd").is_dir():
        descriptor = os.memfd_create("ko-tui-certificate", os.MFD_CLOEXEC)
        try:
            os.write(descriptor, pem)
            context.load_cert_chain(f"/proc/self/fd/{descriptor}", password="")
        finally:
            os.close(descriptor)
        return
    import tempfile  # seldom needed

    with tempfile.TemporaryDirectory(prefix="ko-tui-") as private:  # made with mode 0700
        path = Path(private) / "certificate.pem"
        path.touch(mode=0o600)
        path.write_bytes(pem)
        context.load_cert_chain(path, password="")
