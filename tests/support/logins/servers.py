"""A server that records the credentials of each request, and is also an OIDC issuer that rotates its refresh tokens."""

import base64
import json
import re
import socket
import ssl
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from typing import Any
from urllib.parse import parse_qsl

from tests.support.lab.api.certificates import Authority
from tests.support.proxies import http_proxy, server, socks_proxy


def encoded(content: bytes) -> str:
    return base64.b64encode(content).decode()


def id_token(expiry: float) -> str:
    return "e30." + encoded(json.dumps({"exp": expiry}).encode()).rstrip("=") + ".c2ln"


EXPIRED, VALID, REFRESHED = id_token(1000), id_token(4_000_000_000), id_token(4_000_000_001)
_RECORDED_HEADERS = ("authorization", "impersonate-", "accept-encoding")


class Servers:
    """What the servers have seen. ``values`` has their ports and certificates, for the ``$NAME`` in a kubeconfig."""

    def __init__(self) -> None:
        self.values: dict[str, str] = {}
        self.requests: set[tuple[object, ...]] = set()
        self.refreshes: list[object] = []
        self.proxied: list[Any] = []
        self.refresh_token = "refresh-1"

    def reset(self) -> None:
        self.requests.clear()
        self.refreshes.clear()
        self.proxied.clear()
        self.refresh_token = "refresh-1"

    def before_refresh(self) -> None:
        """Called when a refresh token has arrived."""


class _Handler(BaseHTTPRequestHandler):
    server: Any

    def log_message(self, *_: object) -> None:
        pass

    def do_GET(self) -> None:
        issuer, is_discovery, _ = self.path.partition("/.well-known/openid-configuration")
        if issuer == "/moved":
            self._respond(302, {}, Location=self.path.removeprefix(issuer))
        elif is_discovery:
            self._respond(200, {"token_endpoint": f"https://{self.headers['Host']}{issuer}/token"})
        else:
            self.server.requests.add(
                (re.split("/api|/version", self.path)[0], self._client_name(), *self._credentials())
            )
            self._respond(403, {"kind": "Status", "apiVersion": "v1", "code": 403, "message": "recorded"})

    def do_POST(self) -> None:
        form = dict(parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        self.server.refreshes.append((self.headers["Authorization"], form))
        self.server.before_refresh()
        if self.path == "/form-only/token" and "client_id" not in form:
            self._respond(401, {"error": "invalid_client"})
        elif form.get("refresh_token") != self.server.refresh_token:
            self._respond(400, {"error": "invalid_grant"})
        elif self.path == "/no-rotation/token":
            self._respond(200, {"access_token": "a", "id_token": REFRESHED})
        else:
            self.server.refresh_token += "1"
            self._respond(
                200, {"access_token": "a", "id_token": REFRESHED, "refresh_token": self.server.refresh_token}
            )

    def _client_name(self) -> object:
        certificate = self.connection.getpeercert() if isinstance(self.connection, ssl.SSLSocket) else None
        return certificate and certificate["subject"]

    def _credentials(self) -> list[tuple[str, str]]:
        headers = ((name.lower(), value) for name, value in self.headers.items() if value != "identity")
        return sorted(header for header in headers if header[0].startswith(_RECORDED_HEADERS))

    def _respond(self, status: int, content: object, **headers: str) -> None:
        body = json.dumps(content).encode()
        self.send_response(status)
        for name, value in {
            "Content-Type": "application/json",
            "Content-Length": len(body),
            **headers,
        }.items():
            self.send_header(name, str(value))
        self.end_headers()
        self.wfile.write(body)


def _serve(servers: Servers, tls: ssl.SSLContext | None, plain: socket.socket) -> None:
    with suppress(OSError), tls.wrap_socket(plain, server_side=True) if tls else plain as connection:
        _Handler(connection, ("", 0), servers)


@contextmanager
def running_servers(folder: Path) -> Iterator[Servers]:
    """Start the servers and two proxies, and write the files that the kubeconfigs name."""
    authority = Authority()
    files = {
        "ca": authority.certificate,
        "other_ca": Authority().certificate,
        "token": b"from-file\n",
        "empty": b"",
    }
    files["crt"], files["key"] = authority.client("alice")
    files["server_crt"], files["server_key"] = authority.server()
    files["bundle"] = "# Zertifikat für die Prüfung\n".encode() + files["other_ca"] + files["ca"]
    servers = Servers()
    for name, content in files.items():
        (folder / name).write_bytes(content)
        servers.values[name.upper()] = encoded(content)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(folder / "server_crt", folder / "server_key")
    tls.load_verify_locations(folder / "ca")
    tls.verify_mode = ssl.CERT_OPTIONAL
    handlers = {
        "PORT": partial(_serve, servers, tls),
        "PLAIN_PORT": partial(_serve, servers, None),
        "PROXY_PORT": http_proxy(servers.proxied),
        "SOCKS_PORT": socks_proxy(servers.proxied),
    }
    with ExitStack() as stack:
        servers.values |= {
            name: str(stack.enter_context(server(handler))) for name, handler in handlers.items()
        }
        yield servers
