"""Make a client of the package ``kubernetes`` for one cluster and user.

Unlike in kubectl, certificate authorities with the same name need key identifiers to be distinguished.
"""

import base64
import os
import ssl
import threading
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from urllib.parse import unquote, urlsplit

import msgspec
from kubernetes.client import ApiClient, Configuration
from kubernetes.client.rest import should_bypass_proxies
from kubernetes.config import ConfigException, load_kube_config_from_dict
from kubernetes.utils import tcp_keepalive_socket_options
from msgspec.structs import replace

from ko_tui import __version__
from ko_tui.backend.access.kube.http import make_abortable
from ko_tui.backend.access.kube.kubeconfig_fields import ClusterEntry, KubeconfigError, UserEntry
from ko_tui.backend.access.kube.tls import tls_context, trusting_context
from ko_tui.backend.access.kube.urls import proxy_url, server_url
from ko_tui.errors import reason_of, register_secrets
from ko_tui.texts.i18n import tr
from ko_tui.util.input_limits import SETTINGS_BYTES, check_size

USER_AGENT = f"ko-tui/{__version__}"
MAX_IDLE_CONNECTIONS = 48  # those of an opening round
MEMORY_FOLDER = "/dev/shm"  # also writable if the disk is full or read-only
_LOOPBACK = "localhost,127.0.0.0/8,::1"
_loading = threading.Lock()  # the package shares its temporary files between threads


class Identity(msgspec.Struct, frozen=True, eq=False):
    """The package's client, with the Authorization header and the certificate (PEM) that it sends, if any."""

    api: ApiClient
    authorization: str
    certificate: bytes

    @property
    def proxy(self) -> str | None:
        """``HOST:PORT`` of the proxy, if the client uses one."""
        url = self.api.configuration.proxy
        return urlsplit(url).netloc.rpartition("@")[2] if url else None

    def has_same_credentials(self, other: Identity) -> bool:
        return (self.authorization, self.certificate) == (other.authorization, other.certificate)


def load_identity(cluster: ClusterEntry, user: UserEntry) -> Identity:
    """Return a client with the user's token, password or certificate. Raises KubeconfigError.

    It runs no program and sends no request.
    """
    configuration = Configuration(
        retries=False,  # also turns redirects off
        connection_pool_maxsize=MAX_IDLE_CONNECTIONS,
        socket_options=tcp_keepalive_socket_options(idle=5, interval=3, count=3),
    )
    tls, certificate = _load(configuration, cluster, user)
    authorization = _clean_authorization(configuration, user)
    _select_proxy(configuration, cluster)
    api = ApiClient(configuration)
    api.user_agent = USER_AGENT
    if cluster.has_tls:
        api.rest_client.pool_manager.connection_pool_kw["ssl_context"] = tls
    make_abortable(api.rest_client.pool_manager)
    return Identity(api, authorization, certificate)


def _load(
    configuration: Configuration, cluster: ClusterEntry, user: UserEntry
) -> tuple[ssl.SSLContext, bytes]:
    """Fill in the configuration, and return its TLS context and client certificate. Raises KubeconfigError.

    The package writes keys to files. Their private folder is removed as soon as OpenSSL has read them.
    """
    document = {
        "contexts": [{"name": "x", "context": {"cluster": "x", "user": "x"}}],
        "clusters": [
            {"name": "x", "cluster": replace(cluster, server=server_url(cluster).geturl(), extensions=[])}
        ],
        # The package would continue anonymously if one of these failed.
        "users": [{"name": "x", "user": replace(user, plugin=None, auth_provider=None)}],
    }
    parent = MEMORY_FOLDER if os.access(MEMORY_FOLDER, os.W_OK) else None
    try:
        for file in (
            cluster.certificate_authority,
            user.client_certificate,
            user.client_key,
            user.token_file,
        ):
            with suppress(OSError):  # the package reports a file that it needs
                check_size(file, Path(file).stat().st_size, SETTINGS_BYTES)
        with _loading, TemporaryDirectory(prefix="ko-tui-", dir=parent) as folder:
            load_kube_config_from_dict(
                msgspec.to_builtins(document), "x", configuration, persist_config=False, temp_file_path=folder
            )
            tls = tls_context(configuration)
            certificate = Path(configuration.cert_file).read_bytes() if configuration.cert_file else b""
    except (ConfigException, OSError, ValueError) as error:
        reason = (
            f"{error.filename}: {reason_of(error)}"
            if isinstance(error, OSError) and error.filename
            else reason_of(error)
        )
        raise KubeconfigError(
            tr("A certificate, key or token cannot be read: {reason}.", reason=reason),
            tr("Correct the file, and check it with kubectl config view."),
        ) from None
    configuration.ssl_ca_cert = configuration.cert_file = configuration.key_file = None
    configuration.refresh_api_key_hook = None  # it would restore the values that are changed here
    return tls, certificate


def _clean_authorization(configuration: Configuration, user: UserEntry) -> str:
    """Remove the line break of a token file from the header, and return the header. Raises KubeconfigError."""
    scheme, _, secret = configuration.api_key.pop("BearerToken", "").partition(" ")
    secret = secret.strip()
    register_secrets(secret, user.password, user.client_key_data)
    if user.has_token_or_password and not secret:  # the package would continue anonymously
        raise KubeconfigError(
            tr("The token, tokenFile or password of this user is empty."), tr("Log in again.")
        )
    if not secret.isprintable():  # the error of http.client would quote the token
        raise KubeconfigError(
            tr("The token contains a line break or a control character."),
            tr("Check where the token comes from."),
        )
    if secret:
        configuration.api_key["BearerToken"] = f"{scheme} {secret}"
    return configuration.api_key.get("BearerToken", "")


def _select_proxy(configuration: Configuration, cluster: ClusterEntry) -> None:
    """Set the proxy and its password. As in kubectl, NO_PROXY and loopback bypass only that of the environment."""
    configuration.no_proxy = "" if cluster.proxy_url else f"{configuration.no_proxy or ''},{_LOOPBACK}"
    if not configuration.proxy or should_bypass_proxies(configuration.host, configuration.no_proxy):
        configuration.proxy = None
        return
    url = proxy_url(configuration.proxy)
    configuration.proxy = url.geturl()
    if url.scheme == "https":
        configuration.proxy_ssl_context = trusting_context(None)
    if url.username:
        password = unquote(url.password or "")
        login = base64.b64encode(f"{unquote(url.username)}:{password}".encode()).decode()
        register_secrets(password, login)
        if url.scheme.startswith("http"):  # for SOCKS, urllib3 reads the URL itself
            configuration.proxy_headers = {"Proxy-Authorization": f"Basic {login}"}
