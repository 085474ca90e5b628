"""Select the proxy in front of the API server, as kubectl does. urllib3 opens the tunnel.

The official client's exec supports no SOCKS, no TLS to the proxy, and no password in its URL.
"""

from __future__ import annotations

import base64
import ipaddress
import ssl
from collections.abc import Mapping
from urllib.parse import unquote, urlsplit

from msgspec import Struct
from urllib3 import PoolManager, ProxyManager
from urllib3.contrib.socks import SOCKSProxyManager

from ko_tui.backend.access.kube.urls import DEFAULT_PORTS, host_and_port, split_url
from ko_tui.backend.access.source import ApiUnavailableError
from ko_tui.errors import register_secrets
from ko_tui.i18n import tr
from ko_tui.ovn.addresses import parse_address


class Proxy(Struct, frozen=True):
    """A proxy. ``scheme`` is http, https, socks5 or socks5h. The proxy always resolves the names."""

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

    def pool_manager(self) -> PoolManager:
        """Return a manager whose connections go through this proxy."""
        address = host_and_port(self.host, self.port)
        if self.scheme.startswith("socks"):
            return SOCKSProxyManager(f"socks5h://{address}", self.user, self.password)
        tls = None
        if self.scheme == "https":
            tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)  # the default context is stricter than kubectl
            tls.load_default_certs()
        headers = {"Proxy-Authorization": f"Basic {self.basic_credentials}"} if self.user else {}
        return ProxyManager(f"{self.scheme}://{address}", proxy_headers=headers, proxy_ssl_context=tls)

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
