"""Credentials from a kubeconfig: tokens, token files, passwords, client certificates and the OIDC provider."""

from __future__ import annotations

import math
import threading
import time
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

from msgspec import Struct, field

from ko_tui.backend.access.kube import oidc
from ko_tui.backend.access.kube.cancel import Abort
from ko_tui.backend.access.kube.identity import Identity, basic, bearer
from ko_tui.backend.access.kube.kubeconfig import ContextConfig
from ko_tui.backend.access.kube.kubeconfig_fields import KubeconfigError, UserEntry, read_named_file
from ko_tui.backend.access.source import Cancel, LoginError, RequestCancelledError
from ko_tui.i18n import tr
from ko_tui.util.login import LoginTerminal

TOKEN_AGE_S = 60.0
RETRY_S = 10.0  # after a failed login; it doubles with each further failure
MAX_RETRY_S = 120.0


class _Failure(Struct, frozen=True):
    """A failed login. It is not repeated before ``retry_at``, unless the user's count of ``retries`` changes."""

    error: LoginError
    retry_at: float
    retries: int


class Credentials(Struct, eq=False, kw_only=True):
    """Provides an identity, and caches it until it expires by ``clock``. Threads share one login, and its failure."""

    clock: Callable[[], float] = time.time
    accepted: Identity | None = None  # the last that the server did not refuse
    _lock: threading.RLock = field(default_factory=threading.RLock)
    _closed: Cancel = field(default_factory=Cancel)
    _identity: Identity | None = None
    _expiry: float = math.inf
    _failure: _Failure | None = None
    _delay: float = RETRY_S

    def identity(self) -> Identity:
        """Return the current identity. Raises LoginError."""
        with self._lock:
            if self._identity is None or self.clock() >= self._expiry:
                self._identity, self._expiry = self._log_in()
            return self._identity

    def renew(self, refused: Identity) -> bool:
        """Replace an identity that got a 401. Return whether the request should be retried. Raises LoginError."""
        with self._lock:
            if self._identity == refused:  # another thread may have renewed it meanwhile
                self._expiry = -math.inf
            return self.identity() != refused

    def close(self) -> None:
        """End a login that is in progress."""
        self._closed.cancel()
        if self._lock.acquire(timeout=1.0):  # by then a plugin has been stopped
            self._lock.release()

    def _log_in(self) -> tuple[Identity, float]:
        if self._closed.cancelled:
            raise RequestCancelledError(tr("Cancelled before it started."))
        failure = self._failure
        if failure and self.clock() < failure.retry_at and failure.retries == LoginTerminal.retries:
            raise failure.error.with_traceback(None)
        try:
            obtained = self._obtain()
        except KubeconfigError as error:  # reading the files again costs little
            raise LoginError(error.what, error.next_step) from None
        except LoginError as error:
            self._failure = _Failure(error, self.clock() + self._retry_delay(), LoginTerminal.retries)
            self._delay = min(2 * self._delay, MAX_RETRY_S)
            raise
        self._failure = None
        self._delay = RETRY_S
        return obtained

    def _retry_delay(self) -> float:
        return self._delay

    def _obtain(self) -> tuple[Identity, float]:
        """Return a new identity and its expiry. Raises LoginError and KubeconfigError."""
        return Identity(), math.inf


class KubeconfigCredentials(Credentials, eq=False):
    """A token, a token file, a user with a password, the OIDC provider, a client certificate, or none of these.

    Files are rotated, so they are read again every minute. ``_reload`` reads the kubeconfig again once its login has
    expired, because a new login writes a new token there.
    """

    _config: ContextConfig
    _reload: Callable[[], ContextConfig] | None = None
    _id_token: str = ""  # of the last refresh
    _refresher: ThreadPoolExecutor = field(default_factory=lambda: ThreadPoolExecutor(1, "ko-oidc"))
    _stop_refresh: Cancel = field(default_factory=Cancel)

    def renew(self, refused: Identity) -> bool:
        with self._lock:
            self._read_again()
            return super().renew(refused)

    def close(self) -> None:
        """Wait for a refresh: the old refresh token may be spent, so the new one must be saved."""
        self._closed.cancel()
        try:
            self._refresher.shutdown()
        finally:  # a second Ctrl-C ends the request
            self._stop_refresh.cancel()
            self._refresher.shutdown()

    def _read_again(self) -> None:
        """Take the user from the kubeconfig, unless that is half written, gone, or now names another server."""
        with suppress(KubeconfigError):
            if self._reload and (config := self._reload()).cluster.server == self._config.cluster.server:
                self._config = config
                self._id_token = ""

    def _obtain(self) -> tuple[Identity, float]:
        if self._needs_refresh():
            self._read_again()
        user = self._config.user
        expiry = self.clock() + TOKEN_AGE_S
        if not self._provider:
            return Identity(_authorization(user), *user.certificate_and_key()), expiry
        if self._needs_refresh():
            self._id_token = self._refresh()
        token = self._id_token or self._provider["id-token"]
        return Identity(bearer(token), *user.certificate_and_key()), min(expiry, oidc.refresh_time(token))

    @property
    def _provider(self) -> Mapping[str, str]:
        """The settings of the OIDC provider; none if a token or password takes precedence."""
        user = self._config.user
        return user.auth_provider.config if user.auth_provider and not user.has_token_or_password else {}

    def _needs_refresh(self) -> bool:
        token = self._id_token or self._provider.get("id-token")
        return bool(self._provider) and oidc.refresh_time(token) <= self.clock()

    def _refresh(self) -> str:
        """Return a new ID token. A thread of its own requests and saves it, so that Ctrl-C cannot come in between."""
        endpoint = oidc.find_token_endpoint(self._provider, Abort(self._closed))
        abort = Abort(self._stop_refresh)
        try:
            refresh = self._refresher.submit(
                oidc.refresh_id_token, self._config, endpoint, abort, self.clock()
            )
        except RuntimeError:  # closed meanwhile
            raise RequestCancelledError(tr("Cancelled before it started.")) from None
        try:
            return refresh.result()
        except KubeconfigError as error:
            raise LoginError(error.what, error.next_step, title=tr("The login has expired")) from None


def _authorization(user: UserEntry) -> str:
    """Return the Authorization header of a user, or "". A token file wins over a token, if it can be read."""
    if user.username:
        return basic(user.username, user.password)
    try:
        return bearer(_read_token(user.token_file) if user.token_file else user.token)
    except KubeconfigError:
        if not user.token:
            raise
        return bearer(user.token)


def _read_token(path: str) -> str:
    if token := read_named_file("tokenFile", path).decode("utf-8", "replace").strip():
        return token
    raise KubeconfigError(tr("tokenFile {path} is empty.", path=path))
