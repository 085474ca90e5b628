"""What ko-tui adds to the logins of the package ``kubernetes``, judged by what a server receives.

The guards of OIDC are in test_source_oidc.py, and that of a plugin's prompt in e2e/test_login.py.
"""

import os
import ssl
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from ko_tui.backend.access.kube.client import LiveSource, open_live
from ko_tui.backend.access.kube.kubeconfig import in_cluster
from ko_tui.backend.access.kube.kubeconfig_fields import KubeconfigError
from ko_tui.backend.access.source import NODES, PODS, ForbiddenError, LoginError, NotFoundError, PodRef
from ko_tui.errors import KoError
from tests.support.logins.kubeconfigs import ACCEPTED, REFUSED, SERVER, Case
from tests.support.logins.servers import Servers, running_servers


@pytest.fixture
def servers(tmp_path: Path) -> Iterator[Servers]:
    with running_servers(tmp_path) as running:
        yield running


def list_nodes(case: Case, servers: Servers, folder: Path) -> KoError:
    """Return the error of one request. The server responds with 403 to each that it gets."""
    path = case.write(folder, servers.values)
    with pytest.raises(KoError) as caught, closing(open_live(str(path))) as source:
        source.list(NODES)
    return caught.value


def received(servers: Servers, header: str) -> list[str]:
    """Return the values of a header in each distinct request."""
    return [value for _, _, *headers in servers.requests for name, value in headers if name == header]


@pytest.mark.parametrize(
    "name", ["insecure as a string", "insecure as a number", "insecure and an authority"]
)
def test_a_doubtful_field_does_not_turn_verification_off(servers: Servers, tmp_path: Path, name: str) -> None:
    error = list_nodes(REFUSED[name], servers, tmp_path)
    assert isinstance(error, KubeconfigError) and "insecure-skip-tls-verify" in error.what
    assert not servers.requests


def test_the_authority_is_used_for_a_scheme_in_capitals(servers: Servers, tmp_path: Path) -> None:
    list_nodes(
        Case(cluster=f"{SERVER.replace('https', 'HTTPS')}, certificate-authority: ca"), servers, tmp_path
    )
    assert received(servers, "authorization") == ["Bearer static"]


@pytest.mark.parametrize("name", ["server with http", "server with http and a plugin"])
def test_plain_http_gets_no_token(servers: Servers, tmp_path: Path, name: str) -> None:
    list_nodes(ACCEPTED[name], servers, tmp_path)
    assert servers.requests and not received(servers, "authorization")


@pytest.mark.parametrize("kind", ["list", "watch", "exec"])
def test_the_package_sends_each_kind_of_request_with_impersonation(
    servers: Servers, tmp_path: Path, kind: str
) -> None:
    path = ACCEPTED["impersonation"].write(tmp_path, servers.values)
    with closing(open_live(str(path))) as source, pytest.raises(ForbiddenError):
        source._credentials.identity().api.set_default_header("Impersonate-Extra-Sender", "the package")
        requests = {
            "list": lambda: source.list(NODES),
            "watch": lambda: next(source.watch(NODES)),
            "exec": lambda: source.exec(PodRef("default", "client"), ["true"]),
        }
        requests[kind]()
    assert received(servers, "impersonate-user") == ["bob"]
    assert received(servers, "impersonate-group") == ["a", "b"]
    assert received(servers, "impersonate-extra-sender") == ["the package"]


@pytest.mark.parametrize("name", ["plugin that fails", "plugin without a token", "plugin of another version"])
def test_a_failed_plugin_leads_to_no_anonymous_request(servers: Servers, tmp_path: Path, name: str) -> None:
    assert isinstance(list_nodes(REFUSED[name], servers, tmp_path), LoginError)
    assert not servers.requests


@pytest.mark.parametrize("user", ["tokenFile: empty", "tokenFile: missing", "username: alice"])
def test_incomplete_credentials_lead_to_no_anonymous_request(
    servers: Servers, tmp_path: Path, user: str
) -> None:
    assert isinstance(list_nodes(Case(user), servers, tmp_path), LoginError)
    assert not servers.requests


@pytest.mark.parametrize(
    "case",
    [
        Case('token: "hunter2\\nX: y"'),
        Case("token: [hunter2]"),
        Case(more_users="[{token: hunter2}]"),
    ],
    ids=["line break", "type", "entry"],
)
def test_no_error_quotes_a_token(servers: Servers, tmp_path: Path, case: Case) -> None:
    assert "hunter2" not in str(list_nodes(case, servers, tmp_path))
    assert not servers.requests


@pytest.mark.parametrize("key", ["$KEY", "$SERVER_KEY"], ids=["valid", "of another certificate"])
def test_a_key_is_in_a_private_folder_only_while_it_is_loaded(
    servers: Servers, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, key: str
) -> None:
    folders = {}
    load = ssl.SSLContext.load_cert_chain

    def record(context: ssl.SSLContext, certificate: str, key_file: str, password: str) -> None:
        folder = Path(key_file).parent
        folders[folder] = folder.stat().st_mode & 0o777
        load(context, certificate, key_file, password)

    monkeypatch.setattr(ssl.SSLContext, "load_cert_chain", record)
    list_nodes(Case(f"client-certificate-data: $CRT, client-key-data: {key}"), servers, tmp_path)
    assert [(folder.exists(), mode) for folder, mode in folders.items()] == [(False, 0o700)]
    assert bool(servers.requests) == (key == "$KEY")


def test_a_pod_logs_in_with_its_service_account(servers: Servers, tmp_path: Path) -> None:
    (tmp_path / "ca").rename(tmp_path / "ca.crt")
    environment = {"KUBERNETES_SERVICE_HOST": "127.0.0.1", "KUBERNETES_SERVICE_PORT": servers.values["PORT"]}
    with (
        closing(LiveSource(in_cluster(environment, tmp_path).target())) as source,
        pytest.raises(ForbiddenError),
    ):
        source.list(NODES)
    assert received(servers, "authorization") == ["Bearer from-file"]


def test_a_kubeconfig_can_come_from_a_pipe(servers: Servers, tmp_path: Path) -> None:
    case = Case(cluster=f"{SERVER}, certificate-authority-data: $CA")
    reading, writing = os.pipe()
    os.write(writing, case.write(tmp_path, servers.values).read_bytes())
    os.close(writing)
    with (
        os.fdopen(reading),
        closing(open_live(f"/dev/fd/{reading}")) as source,
        pytest.raises(ForbiddenError),
    ):
        source.list(NODES)


@pytest.mark.parametrize(("namespace", "name"), [("default", "."), ("..", "client")])
def test_a_name_cannot_select_another_path(
    servers: Servers, tmp_path: Path, namespace: str, name: str
) -> None:
    with (
        closing(open_live(str(Case().write(tmp_path, servers.values)))) as source,
        pytest.raises(NotFoundError),
    ):
        source.get(PODS, namespace, name)
    assert not servers.requests
