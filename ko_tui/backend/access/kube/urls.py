"""The URLs of API servers, proxies and objects."""

from __future__ import annotations

from contextlib import suppress
from urllib.parse import SplitResult, quote, urlsplit

from ko_tui.backend.access.kube.kubeconfig_fields import KubeconfigError
from ko_tui.backend.access.source import Resource
from ko_tui.i18n import tr

DEFAULT_PORTS = {"http": 80, "https": 443, "socks5": 1080, "socks5h": 1080}


def split_url(url: str, setting: str, default_scheme: str) -> SplitResult:
    """Return the parts of a URL. ``setting`` is its name in errors.

    Raises KubeconfigError if it has no host, or an invalid port or host name.
    """
    with suppress(ValueError):  # includes UnicodeError
        parts = urlsplit(url if "://" in url else f"{default_scheme}://{url}")
        if parts.port != 0 and (parts.hostname or "").encode("idna"):
            return parts
    without_password = url.rpartition("@")[2]
    raise KubeconfigError(
        tr("Invalid {setting}: {value}.", setting=setting, value=without_password),
        tr("Expected: https://HOST:PORT."),
    )


def host_and_port(host: str, port: int) -> str:
    """Return ``HOST:PORT``, with an IPv6 address in brackets."""
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def collection_path(resource: Resource, namespace: str | None) -> str:
    """Return the path of the objects of a kind, in one namespace or in all."""
    scope = f"/namespaces/{quote(namespace, safe='')}" if resource.namespaced and namespace else ""
    return f"{resource.path}{scope}/{resource.plural}"


def object_path(resource: Resource, namespace: str, name: str) -> str:
    """Return the path of one object."""
    return f"{collection_path(resource, namespace)}/{quote(name, safe='')}"


def selector_query(label_selector: str, field_selector: str) -> dict[str, str]:
    """Return the query parameters for the selectors that are not empty."""
    selectors = {"labelSelector": label_selector, "fieldSelector": field_selector}
    return {name: value for name, value in selectors.items() if value}
