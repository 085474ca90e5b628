"""The types of the fields of a kubeconfig that decide who logs in, and where (reference "kubeconfig (v1)").

The package ``kubernetes`` checks no types, so it gets only entries that have passed these.
"""

from typing import Any

from msgspec import Struct, field

from ko_tui.errors import UsageError
from ko_tui.texts.i18n import N_, tr


class KubeconfigError(UsageError):
    """The kubeconfig is missing, unreadable or invalid."""

    title = N_("The kubeconfig cannot be used")


class Entry(Struct, frozen=True, rename="kebab", omit_defaults=True):
    """A part of a kubeconfig. Empty fields are not encoded, because the package would use their empty values."""


class Extension(Entry, frozen=True):
    name: str = ""
    extension: Any = None


class ClusterEntry(Entry, frozen=True):
    """An API server, and how to connect to it."""

    server: str = ""
    tls_server_name: str = ""
    insecure_skip_tls_verify: bool = False
    certificate_authority: str = ""
    certificate_authority_data: str = ""
    proxy_url: str = ""
    disable_compression: bool = False
    extensions: list[Extension] = []

    def __post_init__(self) -> None:
        if self.insecure_skip_tls_verify and (self.certificate_authority or self.certificate_authority_data):
            raise ValueError(tr("certificate-authority and insecure-skip-tls-verify are both set"))

    @property
    def has_tls(self) -> bool:
        """Whether the server uses HTTPS. As in kubectl, an address without a scheme does not."""
        return self.server.lower().startswith("https://")


class Variable(Struct, frozen=True):
    name: str
    value: str = ""


class Plugin(Entry, frozen=True, rename="camel"):
    """The field ``exec``: a program that prints credentials."""

    command: str
    api_version: str
    args: tuple[str, ...] = ()
    env: list[Variable] = []
    install_hint: str = ""
    provide_cluster_info: bool = False
    interactive_mode: str = ""  # may be left out in v1beta1, where it means IfAvailable


class AuthProvider(Entry, frozen=True):
    name: str
    config: dict[str, str] = {}

    def __post_init__(self) -> None:
        if self.name != "oidc":  # kubectl 1.26 removed gcp and azure
            raise ValueError(tr("{name!r} must be replaced by a credential plugin (exec)", name=self.name))


class UserEntry(Entry, frozen=True):
    """The credentials of a user, and whom it impersonates."""

    client_certificate: str = ""
    client_certificate_data: str = ""
    client_key: str = ""
    client_key_data: str = ""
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


class ContextEntry(Entry, frozen=True):
    cluster: str = ""
    user: str = ""
    namespace: str = ""
