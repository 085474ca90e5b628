"""Credentials from a kubeconfig: tokens, token files, passwords, client certificates and legacy auth providers."""

from __future__ import annotations

import base64
import math
import ssl
import threading
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from msgspec import Struct, field

from ko_tui.backend.access.kube.kubeconfig import ConfigEntry, KubeconfigError
from ko_tui.backend.access.source import UnauthorizedError
from ko_tui.errors import register_secrets
from ko_tui.i18n import tr

TOKEN_AGE_S = 60.0
# The settings of each way to log in, in the order of precedence. The official client has the opposite one for tokens.
_LOGINS = (("tokenFile",), ("token",), ("auth-provider",), ("username", "password"))


class Identity(Struct, frozen=True):
    """The credentials of one request: its Authorization header, and a certificate and key in PEM format, if any."""

    authorization: str = ""
    certificate: bytes = b""
    key: bytes = b""

    def __post_init__(self) -> None:
        scheme, _, secret = self.authorization.partition(" ")
        password = base64.b64decode(secret).decode("latin-1").partition(":")[2] if scheme == "Basic" else ""
        key_lines = [
            line for line in self.key.decode("ascii", "replace").splitlines() if not line.startswith("-")
        ]
        register_secrets(secret, password, *key_lines, base64.b64encode(self.key).decode())


def bearer(token: str) -> str:
    """Return the Authorization header for a token. Raises UnauthorizedError if a header cannot contain it."""
    token = token.strip()
    if not all(33 <= ord(character) < 127 for character in token):
        raise UnauthorizedError(
            tr("The token contains spaces, control characters or non-ASCII characters."),
            tr("Check where the token comes from."),
        )
    return f"Bearer {token}" if token else ""


class Credentials(Struct, eq=False, kw_only=True):
    """Provides an identity, and caches it until it expires by ``clock``. Thread-safe."""

    clock: Callable[[], float] = time.time
    _lock: threading.Lock = field(default_factory=threading.Lock)
    _identity: Identity | None = None
    _expiry: float = math.inf

    def identity(self) -> Identity:
        """Return the current identity. Raises UnauthorizedError."""
        with self._lock:
            if self._identity is None or self.clock() >= self._expiry:
                self._identity, self._expiry = self._obtain()
            return self._identity

    def renew(self, refused: Identity) -> bool:
        """Replace an identity that got a 401. Return whether the request should be retried."""
        with self._lock:
            # Another thread may have renewed it while this one waited for the lock.
            if self._identity is None or self._identity == refused:
                self._identity, self._expiry = self._obtain()
            return self._identity != refused

    def _obtain(self) -> tuple[Identity, float]:
        """Return a new identity and its expiry. Raises UnauthorizedError."""
        raise NotImplementedError


class KubeconfigCredentials(Credentials, eq=False):
    """A token, a token file, a user with a password, an auth provider, a client certificate, or none of these.

    Tokens are rotated, so they are read again every minute. ``_reload_user`` reads the user from the kubeconfig
    again, because a new login writes a new token there.
    """

    _user: ConfigEntry
    _reload_user: Callable[[], ConfigEntry] | None = None

    def renew(self, refused: Identity) -> bool:
        if self._reload_user is not None:
            with suppress(KubeconfigError):  # keep the old entry if the file is half written or gone
                self._user = self._reload_user()
        return super().renew(refused)

    def _obtain(self) -> tuple[Identity, float]:
        certificate = self._user.content("client-certificate")
        key = self._user.content("client-key")
        return Identity(_authorization(self._user), certificate, key), self.clock() + TOKEN_AGE_S


def _authorization(user: ConfigEntry) -> str:
    """Return the Authorization header of a user; "" if it has none. Raises UnauthorizedError."""
    keys = next((keys for keys in _LOGINS if user.values.get(keys[0])), None)
    if keys is None:
        return ""
    login: dict[str, Any] = {key: user.text(key) for key in keys}
    try:
        if "auth-provider" in login:
            login["auth-provider"] = _with_authority(user.values["auth-provider"])
        header = _load_header(login, user.base)
    except Exception as error:  # the client passes on any error of a provider's library
        raise UnauthorizedError(
            tr("The {setting} of this context cannot be read: {error}.", setting=keys[0], error=error)
        ) from None
    if not header and "auth-provider" in login:
        raise UnauthorizedError(
            tr("The auth-provider {name!r} returned no token.", name=login["auth-provider"].get("name")),
            tr("Kubernetes has removed these providers. Use a credential plugin (exec) instead."),
        )
    return header if "username" in login else bearer(header.removeprefix("Bearer "))


def _load_header(login: Mapping[str, Any], base: Path) -> str:
    """Return the header from ``kubernetes.config``. It gets no certificates, which it would write to disk."""
    from kubernetes.client.configuration import Configuration  # slow to import
    from kubernetes.config.kube_config import KubeConfigLoader

    kubeconfig = {
        "contexts": [{"name": "context", "context": {"cluster": "cluster", "user": "user"}}],
        "clusters": [{"name": "cluster", "cluster": {}}],
        "users": [{"name": "user", "user": login}],
    }
    configuration = Configuration()
    loader: Any = KubeConfigLoader(kubeconfig, "context", config_base_path=str(base))  # type: ignore[no-untyped-call]
    loader.load_and_set(configuration)
    return str(configuration.api_key.get("BearerToken", ""))


def _with_authority(provider: Mapping[str, Any]) -> dict[str, Any]:
    """Add the system's authorities to a provider that has none: the official client would trust any issuer."""
    settings = dict(provider.get("config") or {})
    if not any(key.startswith("idp-certificate-authority") for key in settings):
        paths = ssl.get_default_verify_paths()
        settings["idp-certificate-authority"] = paths.cafile or paths.openssl_cafile
    return {**provider, "config": settings}
