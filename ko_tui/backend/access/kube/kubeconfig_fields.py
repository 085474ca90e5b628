"""The fields of a kubeconfig (Kubernetes reference, "kubeconfig (v1)"), and the combinations that kubectl refuses."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, Literal

from msgspec import Struct, field

from ko_tui.errors import UsageError, reason_of
from ko_tui.i18n import N_, tr

PLUGIN_API = "client.authentication.k8s.io"
_PLUGIN_VERSIONS = (f"{PLUGIN_API}/v1", f"{PLUGIN_API}/v1beta1")


class KubeconfigError(UsageError):
    """The kubeconfig is missing, unreadable or invalid."""

    title = N_("The kubeconfig cannot be used")


class Base64(bytes):
    """The decoded value of a field ``*-data``."""


class Named(Struct, frozen=True):
    name: str = ""


class Extension(Named, frozen=True):
    extension: Any = None


class _Extensible(Struct, frozen=True, rename="kebab", kw_only=True):
    extensions: tuple[Extension, ...] = ()

    def __post_init__(self) -> None:
        _require_unique(self.extensions)


class ClusterEntry(_Extensible, frozen=True):
    """An API server, and how to connect to it."""

    server: str = ""
    tls_server_name: str = ""
    insecure_skip_tls_verify: bool = False
    certificate_authority: str = ""
    certificate_authority_data: Base64 | None = None
    proxy_url: str = ""
    disable_compression: bool = False

    @property
    def has_tls(self) -> bool:
        """Whether the server uses HTTPS. For kubectl, an address without a scheme does not."""
        return self.server.lower().startswith("https://")

    def authority(self) -> bytes:
        """Return the certificate authority in PEM format; b"" for those of the system. Raises KubeconfigError."""
        return self.certificate_authority_data or read_named_file(
            "certificate-authority", self.certificate_authority
        )

    def mistakes(self) -> Iterator[str]:
        """Yield why kubectl refuses this entry. Raises KubeconfigError for a file that cannot be read."""
        if self.certificate_authority and self.certificate_authority_data:
            yield _conflict("certificate-authority", "certificate-authority-data")
        if self.authority() and self.insecure_skip_tls_verify and self.has_tls:
            yield _conflict("certificate-authority", "insecure-skip-tls-verify")
        if self.proxy_url and not self.proxy_url.lower().startswith(("http://", "https://", "socks5://")):
            yield tr("proxy-url must start with http://, https:// or socks5://.")


class Variable(Named, frozen=True):
    value: str = ""


class Plugin(Struct, frozen=True, rename="camel"):
    """The field ``exec``: a program that prints credentials."""

    command: str = ""
    args: tuple[str, ...] = ()
    env: tuple[Variable, ...] = ()
    api_version: str = ""
    install_hint: str = ""
    provide_cluster_info: bool = False
    interactive_mode: str = ""  # may be left out in v1beta1, where it means IfAvailable

    def mistakes(self) -> Iterator[str]:
        """Yield why kubectl refuses this plugin."""
        if not self.command:
            yield _missing("exec.command")
        if not all(variable.name for variable in self.env):
            yield _missing("exec.env.name")
        yield from _check_choice("exec.apiVersion", self.api_version, _PLUGIN_VERSIONS)
        if self.interactive_mode or self.api_version.endswith("/v1"):
            yield from _check_choice(
                "exec.interactiveMode", self.interactive_mode, ("Never", "IfAvailable", "Always")
            )


class AuthProvider(Named, frozen=True):
    config: dict[str, str] = {}

    def mistakes(self) -> Iterator[str]:
        """Yield why kubectl refuses this provider. Those for gcp and azure were removed in 1.26."""
        if self.name != "oidc":
            yield tr(
                "The auth-provider {name!r} is not supported. Use a credential plugin (exec).", name=self.name
            )
        for key in ("idp-issuer-url", "client-id"):
            if not self.config.get(key):
                yield _missing(f"auth-provider.config.{key}")


class UserEntry(_Extensible, frozen=True):
    """The credentials of a user, and whom it impersonates."""

    client_certificate: str = ""
    client_certificate_data: Base64 | None = None
    client_key: str = ""
    client_key_data: Base64 | None = None
    token: str = ""
    token_file: str = field(default="", name="tokenFile")
    username: str = ""
    password: str = ""
    auth_provider: AuthProvider | None = None
    plugin: Plugin | None = field(default=None, name="exec")
    as_user: str = field(default="", name="as")
    as_uid: str = ""
    as_groups: tuple[str, ...] = ()
    as_user_extra: dict[str, tuple[str, ...]] = {}

    @property
    def has_certificate(self) -> bool:
        return bool(self.client_certificate or self.client_certificate_data)

    @property
    def has_token_or_password(self) -> bool:
        return bool(self.token or self.token_file or self.username)

    def certificate_and_key(self) -> tuple[bytes, bytes]:
        """Return both in PEM format; both are empty without a certificate. Raises KubeconfigError."""
        if not self.has_certificate:
            return b"", b""
        return (
            self.client_certificate_data or read_named_file("client-certificate", self.client_certificate),
            self.client_key_data or read_named_file("client-key", self.client_key),
        )

    def mistakes(self) -> Iterator[str]:
        """Yield why kubectl refuses this entry. Raises KubeconfigError for a file that cannot be read."""
        exclusive = {
            ("token", "username"): (self.token, self.username),
            ("token", "password"): (self.token, self.password),
            ("tokenFile", "username"): (self.token_file, self.username),
            ("exec", "auth-provider"): (self.plugin, self.auth_provider),
            ("client-certificate", "client-certificate-data"): (
                self.client_certificate,
                self.client_certificate_data,
            ),
            ("client-key", "client-key-data"): (self.has_certificate, self.client_key, self.client_key_data),
        }
        yield from (_conflict(*names) for names, values in exclusive.items() if all(values))
        if self.has_certificate and not all(self.certificate_and_key()):
            yield tr("client-certificate or client-key is missing or empty.")
        if login := self.plugin or self.auth_provider:
            yield from login.mistakes()


class ContextEntry(_Extensible, frozen=True):
    cluster: str = ""
    user: str = ""
    namespace: str = ""


class _NamedCluster(Named, frozen=True):
    cluster: ClusterEntry = field(default_factory=ClusterEntry)


class _NamedUser(Named, frozen=True):
    user: UserEntry = field(default_factory=UserEntry)


class _NamedContext(Named, frozen=True):
    context: ContextEntry = field(default_factory=ContextEntry)


class _Preferences(_Extensible, frozen=True):
    colors: bool = False


class ConfigFile(_Extensible, frozen=True):
    """One file."""

    kind: Literal["Config", ""] = ""
    api_version: Literal["v1", ""] = field(default="", name="apiVersion")
    preferences: _Preferences | None = None
    clusters: tuple[_NamedCluster, ...] = ()
    users: tuple[_NamedUser, ...] = ()
    contexts: tuple[_NamedContext, ...] = ()
    current_context: str = ""

    def __post_init__(self) -> None:
        for entries in (self.clusters, self.users, self.contexts, self.extensions):
            _require_unique(entries)


def read_named_file(key: str, path: str) -> bytes:
    """Return the content of the file that the field ``key`` names; b"" if it names none. Raises KubeconfigError."""
    try:
        return Path(path).read_bytes() if path else b""
    except (OSError, ValueError) as error:
        raise KubeconfigError(
            tr("{key} {path} cannot be read: {reason}.", key=key, path=path, reason=reason_of(error))
        ) from None


def _require_unique(entries: Sequence[Named]) -> None:
    for name, count in Counter(entry.name for entry in entries).items():
        if count > 1:
            raise ValueError(tr("two entries have the name {name!r}", name=name))


def _conflict(first: str, second: str) -> str:
    return tr("{first} and {second} are both set. Keep only one.", first=first, second=second)


def _missing(key: str) -> str:
    return tr("{key} is required.", key=key)


def _check_choice(key: str, value: str, choices: Sequence[str]) -> Iterator[str]:
    if value not in choices:
        yield tr("{key} is {value!r}. Use one of: {choices}.", key=key, value=value, choices=choices)
