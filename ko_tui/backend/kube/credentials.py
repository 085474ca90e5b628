"""Credentials: bearer tokens, token files, client certificates, credential plugins, legacy auth providers.

Plugins are run here and not by the Kubernetes client, which lets them take the terminal of the screen, runs
several at once and goes on without credentials when they fail.
"""

from __future__ import annotations

import base64
import contextlib
import json
import math
import os
import re
import signal
import ssl
import threading
import time
from collections.abc import Callable, Mapping
from datetime import datetime
from pathlib import Path
from typing import IO, Any

from msgspec import Struct, field

from ko_tui.backend.kube.kubeconfig import ConfigEntry, ContextConfig, KubeconfigError, texts
from ko_tui.backend.source import UnauthorizedError
from ko_tui.errors import reason_of, register_secrets
from ko_tui.i18n import tr

TOKEN_FILE_AGE_S = 60.0


class Identity(Struct, frozen=True):
    """What one request carries. ``certificate`` and ``key`` are PEM, empty when none is used."""

    authorization: str = ""
    certificate: bytes = b""
    key: bytes = b""

    def __post_init__(self) -> None:
        scheme, _, secret = self.authorization.partition(" ")
        pair = base64.b64decode(secret).decode() if scheme == "Basic" else ""
        key = self.key.decode("ascii", "replace")
        lines = (line for line in key.splitlines() if not line.startswith("-"))
        register_secrets(secret, pair.partition(":")[2], *lines, base64.b64encode(self.key).decode())


def bearer(token: str) -> str:
    """Return the Authorization header for a token. Raises UnauthorizedError for one that no header can hold."""
    token = token.strip()
    if not all(33 <= ord(c) < 127 for c in token):
        raise UnauthorizedError(
            tr("The token contains blanks, control characters or characters outside ASCII."),
            tr("Check where the token comes from."),
        )
    return f"Bearer {token}" if token else ""


class Credentials(Struct, eq=False, kw_only=True):
    """A source of identities: each is kept until its time is over, by ``clock``. Safe to use from several threads."""

    clock: Callable[[], float] = time.time
    _lock: threading.Lock = field(default_factory=threading.Lock)
    _identity: Identity | None = None
    _until: float = math.inf

    def identity(self) -> Identity:
        """Return the current identity. Raises UnauthorizedError when there is none."""
        with self._lock:
            if self._identity is None or self.clock() >= self._until:
                self._identity, self._until = self._obtain()
            return self._identity

    def renew(self, refused: Identity) -> bool:
        """Get another identity after a 401 for ``refused``; return True when a retry makes sense."""
        with self._lock:
            # Another thread may have renewed it while this one waited.
            if self._identity is None or self._identity == refused:
                self._identity, self._until = self._obtain()
            return self._identity != refused

    def _obtain(self) -> tuple[Identity, float]:
        """Return a new identity, and until when it can be used. Raises UnauthorizedError."""
        raise NotImplementedError


class StaticCredentials(Credentials, eq=False):
    """A token, a file with one, a user with password, a client certificate, or none of them.

    A token file is rotated, so it is read again every minute. ``user_now`` reads the user anew: who logs in again gets
    another token into the same kubeconfig.
    """

    _user: ConfigEntry
    _user_now: Callable[[], ConfigEntry] | None = None

    def renew(self, refused: Identity) -> bool:
        """Read the user and its files again: they may have been rotated."""
        if self._user_now is not None:
            with contextlib.suppress(KubeconfigError):  # half written, or gone: what we have is as good
                self._user = self._user_now()
        return super().renew(refused)

    def _obtain(self) -> tuple[Identity, float]:
        token = self._user.text("token")
        until = math.inf
        if path := self._user.path("tokenFile"):
            until = self.clock() + TOKEN_FILE_AGE_S
            try:
                token = path.read_text(encoding="utf-8")
            except (OSError, UnicodeDecodeError) as error:
                raise UnauthorizedError(
                    tr("The token file {path} cannot be read: {error}.", path=path, error=reason_of(error))
                ) from None
        authorization = bearer(token)
        if not authorization and self._user.text("username"):
            pair = f"{self._user.text('username')}:{self._user.text('password')}"
            authorization = "Basic " + base64.b64encode(pair.encode()).decode()
        certificate = self._user.content("client-certificate")
        key = self._user.content("client-key")
        return Identity(authorization, certificate, key), until


class ProviderCredentials(Credentials, eq=False):
    """``auth-provider`` (oidc and its kind, deprecated): left to the official client, which knows how to renew."""

    _target: ContextConfig

    def _obtain(self) -> tuple[Identity, float]:
        target = self._target
        user = {**target.user.values, "auth-provider": _trusting(target.user.values["auth-provider"])}
        document = {
            "current-context": target.context,
            "contexts": [{"name": target.context, "context": {"cluster": "cluster", "user": "user"}}],
            "clusters": [{"name": "cluster", "cluster": {"server": target.server}}],
            "users": [{"name": "user", "user": user}],
        }
        try:
            from kubernetes.client.configuration import Configuration
            from kubernetes.config.kube_config import KubeConfigLoader

            loader: Any = KubeConfigLoader(document, config_base_path=str(target.user.base))  # type: ignore[no-untyped-call]
            loader.load_and_set(Configuration())
        except Exception as error:  # the client raises whatever its provider's library raises
            raise UnauthorizedError(
                tr(
                    "The auth-provider of user {user_name!r} failed: {error}.",
                    user_name=target.user_name,
                    error=error,
                )
            ) from None
        token = str(getattr(loader, "token", "") or "").removeprefix("Bearer ")
        if not token:
            name = user["auth-provider"].get("name")
            raise UnauthorizedError(
                tr(
                    "The auth-provider {name!r} of user {user_name!r} returned no token.",
                    name=name,
                    user_name=target.user_name,
                ),
                tr("Such providers are gone from Kubernetes: a credential plugin (exec) takes their place."),
            )
        return Identity(bearer(token)), self.clock() + TOKEN_FILE_AGE_S


def _trusting(provider: Mapping[str, Any]) -> dict[str, Any]:
    """Return the provider with the system's authorities: the official client trusts any issuer when none is named."""
    config = dict(provider.get("config") or {})
    if not any(key.startswith("idp-certificate-authority") for key in config):
        paths = ssl.get_default_verify_paths()
        config["idp-certificate-authority"] = paths.cafile or paths.openssl_cafile
    return {**provider, "config": config}


def credentials_for(target: ContextConfig, user_now: Callable[[], ConfigEntry] | None = None) -> Credentials:
    """Return the credentials of a target's user, in kubectl's order of precedence; ``user_now`` reads them again."""
    user = target.user
    provider = user.values.get("auth-provider")
    if isinstance(provider, dict):
        config = provider.get("config") or {}
        register_secrets(*(str(value) for name, value in config.items() if re.search("token|secret", name)))
    if user.values.get("exec"):
        return PluginCredentials(target)
    if user.values.get("auth-provider") and not user.text("token") and not user.text("tokenFile"):
        return ProviderCredentials(target)
    return StaticCredentials(user, user_now)


# -- Credential plugins: ``users[].user.exec`` of a kubeconfig --

API = "client.authentication.k8s.io"
VERSIONS = (f"{API}/v1", f"{API}/v1beta1")
TIMEOUT_S = 30.0
EXPIRY_MARGIN_S = 10.0
STDERR_SHOWN = 2000
OUTPUT_LIMIT = 1024 * 1024


def _read_some(stream: IO[bytes], on_excess: Callable[[], None]) -> bytes:
    """Return what ``stream`` holds, at most one byte more than OUTPUT_LIMIT; call ``on_excess`` when there is more."""
    content = stream.read(OUTPUT_LIMIT + 1)
    if len(content) > OUTPUT_LIMIT:
        on_excess()
    return content


class PluginCredentials(Credentials, eq=False):
    """Credentials from a plugin, kept until ten seconds before they expire; one run at a time."""

    _target: ContextConfig
    timeout: float = TIMEOUT_S

    def renew(self, refused: Identity) -> bool:
        super().renew(refused)
        return True

    def _obtain(self) -> tuple[Identity, float]:
        spec = self._target.user.values["exec"]
        if not isinstance(spec, dict) or not spec.get("command"):
            raise self._failure(tr("names no command."))
        version = str(spec.get("apiVersion") or "")
        if version not in VERSIONS:
            raise self._failure(
                tr(
                    "asks for apiVersion {version!r}; known are {names}.",
                    version=version,
                    names=" and ".join(VERSIONS),
                )
            )
        mode = str(spec.get("interactiveMode") or "IfAvailable")
        if mode not in ("Never", "IfAvailable", "Always"):
            raise self._failure(
                tr(
                    "has the interactiveMode {mode!r}, which is none of Never, IfAvailable, Always.",
                    mode=mode,
                )
            )
        if mode == "Always":
            raise self._failure(
                tr("needs a terminal to ask a person (interactiveMode: Always), and none is free."),
                tr("Log in with kubectl first, or use a kubeconfig whose plugin can run unattended."),
            )
        return self._read(self._run(spec, version), version)

    def _run(self, spec: Mapping[str, Any], version: str) -> bytes:
        command = str(spec["command"])
        if os.sep in command:
            command = str(self._target.user.base / command)
        argv = [command, *texts(spec.get("args"), "exec.args")]
        environment = dict(os.environ)
        for pair in spec.get("env") or ():
            if not isinstance(pair, dict):
                raise self._failure(tr("has an env that is not a list of names and values."))
            environment[str(pair.get("name"))] = str(pair.get("value"))
        environment["KUBERNETES_EXEC_INFO"] = self._exec_info(spec, version)
        code, output, errors = self._call(argv, environment, spec)
        if code != 0:
            message = errors.decode("utf-8", "replace").strip()[-STDERR_SHOWN:]
            raise self._failure(
                tr("ended with status {code}", code=code) + (f": {message}" if message else ".")
            )
        return output

    def _call(
        self, argv: list[str], environment: Mapping[str, str], spec: Mapping[str, Any]
    ) -> tuple[int, bytes, bytes]:
        import subprocess  # most contexts have no plugin

        try:
            process = subprocess.Popen(
                argv,
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=subprocess.PIPE,
                env=environment,
                start_new_session=True,
            )
        except OSError as error:
            hint = str(spec.get("installHint") or "").strip()
            raise self._failure(
                tr("cannot be started: {strerror} ({argv}).", strerror=error.strerror, argv=argv[0]), hint
            ) from None
        except ValueError as error:  # a null character in an argument or a variable
            raise self._failure(tr("cannot be started: {error}.", error=error)) from None

        def kill() -> None:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)

        from concurrent.futures import ThreadPoolExecutor, wait  # only plugins need them

        end = time.monotonic() + self.timeout
        late = False
        with ThreadPoolExecutor(2) as readers:
            reading = [readers.submit(_read_some, s, kill) for s in (process.stdout, process.stderr) if s]
            try:
                late = bool(wait(reading, self.timeout).not_done)
                if not late:
                    process.wait(max(0.1, end - time.monotonic()))
            except subprocess.TimeoutExpired:
                late = True
            except BaseException:  # Ctrl-C
                kill()
                raise
            if late:
                kill()
        process.wait()
        if late:
            raise self._failure(tr("gave no answer within {limit:g} s.", limit=self.timeout))
        output, errors = (each.result() for each in reading)
        if max(len(output), len(errors)) > OUTPUT_LIMIT:
            raise self._failure(tr("printed more than {limit} MiB.", limit=OUTPUT_LIMIT >> 20))
        return process.returncode, output, errors

    def _exec_info(self, spec: Mapping[str, Any], version: str) -> str:
        info: dict[str, Any] = {"interactive": False}
        if spec.get("provideClusterInfo"):
            target = self._target
            extensions = [
                one for one in target.cluster.values.get("extensions") or () if isinstance(one, dict)
            ]
            authority = base64.b64encode(target.cluster.content("certificate-authority")).decode()
            described = {
                "server": target.server,
                "tls-server-name": target.tls_server_name,
                "insecure-skip-tls-verify": target.insecure,
                "certificate-authority-data": authority,
                "proxy-url": target.proxy_url,
                "disable-compression": not target.compression,
                "config": next(
                    (e.get("extension") for e in extensions if e.get("name") == f"{API}/exec"), None
                ),
            }
            info["cluster"] = {name: value for name, value in described.items() if value}
        return json.dumps({"kind": "ExecCredential", "apiVersion": version, "spec": info})

    def _read(self, output: bytes, version: str) -> tuple[Identity, float]:
        try:
            answer = json.loads(output)
            kind = answer["kind"]
            api_version = answer["apiVersion"]
            status = answer.get("status") or {}
        except (ValueError, KeyError, TypeError, RecursionError):
            raise self._failure(tr("did not print an ExecCredential.")) from None
        if kind != "ExecCredential" or api_version != version or not isinstance(status, dict):
            raise self._failure(
                tr(
                    "printed {kind} of {api_version} where ExecCredential of {version} was asked for.",
                    kind=kind,
                    api_version=api_version,
                    version=version,
                )
            )
        certificate = str(status.get("clientCertificateData") or "").encode()
        key = str(status.get("clientKeyData") or "").encode()
        token = str(status.get("token") or "")
        if not token and not (certificate and key):
            raise self._failure(tr("printed neither a token nor a certificate with its key."))
        until = math.inf
        if stamp := status.get("expirationTimestamp"):
            try:
                until = datetime.fromisoformat(str(stamp)).timestamp() - EXPIRY_MARGIN_S
            except ValueError:
                raise self._failure(tr("printed an invalid expiry: {stamp!r}.", stamp=stamp)) from None
        return Identity(bearer(token), certificate, key), until

    def _failure(self, what: str, next_step: str = "") -> UnauthorizedError:
        spec = self._target.user.values.get("exec")
        name = Path(str(spec.get("command") or "?")).name if isinstance(spec, dict) else "?"
        return UnauthorizedError(
            tr(
                "The credential plugin {name} of user {user_name!r} {problem}",
                name=name,
                user_name=self._target.user_name,
                problem=what,
            ),
            next_step or tr("Run kubectl get --raw /version with the same kubeconfig to see its error."),
            title=tr("The credential plugin failed"),
        )
