"""Credentials from a kubeconfig: tokens, token files, passwords, client certificates and legacy auth providers."""

from __future__ import annotations

import base64
import math
import ssl
import threading
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any

from msgspec import Struct, field

from ko_tui.backend.access.kube.kubeconfig import ConfigEntry, ContextConfig, KubeconfigError
from ko_tui.backend.access.source import UnauthorizedError
from ko_tui.errors import reason_of, register_secrets
from ko_tui.i18n import tr

TOKEN_FILE_AGE_S = 60.0


class Identity(Struct, frozen=True):
    """The credentials of one request: its Authorization header, and a certificate and key in PEM format, if any."""

    authorization: str = ""
    certificate: bytes = b""
    key: bytes = b""

    def __post_init__(self) -> None:
        scheme, _, secret = self.authorization.partition(" ")
        password = base64.b64decode(secret).decode().partition(":")[2] if scheme == "Basic" else ""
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


class StaticCredentials(Credentials, eq=False):
    """A token, a token file, a user with a password, a client certificate, or none of these.

    A token file is rotated, so it is read again every minute. ``_reload_user`` reads the user from the kubeconfig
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
        token = self._user.text("token")
        expiry = math.inf
        if path := self._user.path("tokenFile"):
            expiry = self.clock() + TOKEN_FILE_AGE_S
            try:
                token = path.read_text(encoding="utf-8")
            except (OSError, UnicodeDecodeError) as error:
                raise UnauthorizedError(
                    tr("The token file {path} cannot be read: {error}.", path=path, error=reason_of(error))
                ) from None
        authorization = bearer(token)
        if not authorization and self._user.text("username"):
            login = f"{self._user.text('username')}:{self._user.text('password')}"
            authorization = "Basic " + base64.b64encode(login.encode()).decode()
        certificate = self._user.content("client-certificate")
        key = self._user.content("client-key")
        return Identity(authorization, certificate, key), expiry


class ProviderCredentials(Credentials, eq=False):
    """The deprecated ``auth-provider``, such as oidc. The official client obtains and renews its tokens."""

    _config: ContextConfig

    def _obtain(self) -> tuple[Identity, float]:
        config = self._config
        provider = _with_authority(config.user.values["auth-provider"])
        kubeconfig = {
            "current-context": config.context,
            "contexts": [{"name": config.context, "context": {"cluster": "cluster", "user": "user"}}],
            "clusters": [{"name": "cluster", "cluster": {"server": config.server}}],
            "users": [{"name": "user", "user": {**config.user.values, "auth-provider": provider}}],
        }
        try:
            # The official client is slow to import, and no other kind of user needs it.
            from kubernetes.client.configuration import Configuration
            from kubernetes.config.kube_config import KubeConfigLoader

            loader: Any = KubeConfigLoader(kubeconfig, config_base_path=str(config.user.base))  # type: ignore[no-untyped-call]
            loader.load_and_set(Configuration())
        except Exception as error:  # the client passes on any error of the provider's library
            raise UnauthorizedError(
                tr(
                    "The auth-provider of user {user_name!r} failed: {error}.",
                    user_name=config.user_name,
                    error=error,
                )
            ) from None
        token = str(getattr(loader, "token", "") or "").removeprefix("Bearer ")
        if not token:
            raise UnauthorizedError(
                tr(
                    "The auth-provider {name!r} of user {user_name!r} returned no token.",
                    name=provider.get("name"),
                    user_name=config.user_name,
                ),
                tr("Kubernetes has removed these providers. Use a credential plugin (exec) instead."),
            )
        return Identity(bearer(token)), self.clock() + TOKEN_FILE_AGE_S


def _with_authority(provider: Mapping[str, Any]) -> dict[str, Any]:
    """Add the system's authorities to a provider that has none: the official client would trust any issuer."""
    settings = dict(provider.get("config") or {})
    if not any(key.startswith("idp-certificate-authority") for key in settings):
        paths = ssl.get_default_verify_paths()
        settings["idp-certificate-authority"] = paths.cafile or paths.openssl_cafile
    return {**provider, "config": settings}
