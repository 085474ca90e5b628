"""Malformed addresses and responses of any size: bounded, and a typed error each."""

import contextlib
import json
import threading
from collections.abc import Callable, Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from itertools import count
from typing import Any
from urllib.parse import parse_qs, urlsplit

import pytest

from ko_tui.backend.access.kube import api_client, lists, watch
from ko_tui.backend.access.kube.client import LiveSource
from ko_tui.backend.access.kube.kubeconfig import Impersonation
from ko_tui.backend.access.kube.kubeconfig_fields import KubeconfigError
from ko_tui.backend.access.source import NODES, PODS, ApiUnavailableError, PodRef
from ko_tui.errors import KoError
from tests.integration.source_lab import changed_config, lab, module_lab, opened
from tests.support.lab.handle import ApiOnlyLab

__all__ = ["lab", "module_lab"]
TOKEN = "the-token-of-this-person"
DEEP = b"[" * 100_000
Respond = Callable[[BaseHTTPRequestHandler], None]


@contextlib.contextmanager
def served(lab: ApiOnlyLab, respond: Respond) -> Iterator[LiveSource]:
    """A source whose server answers every request with ``respond``."""

    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_GET(self) -> None:
            with contextlib.suppress(OSError):  # the client may stop reading
                respond(self)

        do_POST = do_GET

        def log_message(self, format: str, *args: object) -> None:
            pass

    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    server.daemon_threads = True
    threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()  # shutdown waits so long
    config = changed_config(lab, "served", {"token": TOKEN}, server=f"http://127.0.0.1:{server.server_port}")
    try:
        with opened(lab, "x", kubeconfig=config) as source:
            yield source
    finally:
        server.shutdown()
        server.server_close()


def reply(body: bytes, status: int = 200, **headers: str) -> Respond:
    def respond(request: BaseHTTPRequestHandler) -> None:
        request.send_response(status)
        for name, value in {"Content-Length": str(len(body)), **headers}.items():
            request.send_header(name.replace("_", "-"), value)
        request.end_headers()
        request.wfile.write(body)

    return respond


def endless(status: int = 200) -> Respond:
    def respond(request: BaseHTTPRequestHandler) -> None:
        request.send_response(status)
        request.send_header("Connection", "close")
        request.end_headers()
        while True:
            request.wfile.write(b"x" * 65536)

    return respond


CALLS: dict[str, Callable[[LiveSource], Any]] = {
    "list": lambda source: source.list(PODS),
    "get": lambda source: source.get(PODS, "default", "client"),
    "logs": lambda source: source.logs(PodRef("default", "client")),
    "may": lambda source: source.may("list", PODS),
}


@pytest.mark.parametrize("call", CALLS)
@pytest.mark.parametrize("status", [200, 401, 500])
def test_an_endless_response(
    lab: ApiOnlyLab, monkeypatch: pytest.MonkeyPatch, call: str, status: int
) -> None:
    monkeypatch.setattr(api_client, "BODY_LIMIT", 2 << 20)
    with (
        served(lab, endless(status)) as source,
        pytest.raises(ApiUnavailableError, match="larger than 2 MiB"),
    ):
        CALLS[call](source)


def test_an_endless_event(lab: ApiOnlyLab, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(watch, "LINE_LIMIT", 2 << 20)
    with served(lab, endless()) as source:
        event = next(source.watch(PODS))
    assert event.type == "LOST" and "larger than 2 MiB" in str(event.error)


def test_endless_pages(lab: ApiOnlyLab, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(lists, "LIST_LIMIT", 2 << 20)
    pages = count()

    def respond(request: BaseHTTPRequestHandler) -> None:
        page = {"kind": "PodList", "metadata": {"continue": str(next(pages))}, "items": []}
        reply(json.dumps(page).encode())(request)

    with served(lab, respond) as source, pytest.raises(ApiUnavailableError, match="larger than 2 MiB"):
        source.list(PODS)
    assert next(pages) < 30


@pytest.mark.parametrize("call", [*CALLS, "exec"])
@pytest.mark.parametrize("form", ["<pre>{}", "{}", '{{"message":"not for {}"}}', "x" * 480 + "{}"])
def test_an_error_that_repeats_the_request(lab: ApiOnlyLab, call: str, form: str) -> None:
    def respond(request: BaseHTTPRequestHandler) -> None:
        reply(form.format(request.headers["Authorization"]).encode(), 502)(request)

    with served(lab, respond) as source, pytest.raises(KoError) as raised:
        {**CALLS, "exec": lambda source: source.exec(PodRef("default", "client"), ["true"])}[call](source)
    assert "502" in str(raised.value) and TOKEN[:9] not in str(raised.value)


@pytest.mark.parametrize("call", [name for name in CALLS if name != "logs"])
@pytest.mark.parametrize(
    "body", [DEEP, b'{"kind":"Pod","x":' + DEEP, b"{}", b'{"error":"log in"}', b"null", b"\xff"]
)
def test_a_response_that_is_no_kubernetes_object(lab: ApiOnlyLab, call: str, body: bytes) -> None:
    with served(lab, reply(body)) as source, pytest.raises(ApiUnavailableError, match="cannot be parsed"):
        CALLS[call](source)


@pytest.mark.parametrize("call", CALLS)
def test_a_deeply_nested_refusal(lab: ApiOnlyLab, call: str) -> None:
    with served(lab, reply(DEEP, 500)) as source, pytest.raises(ApiUnavailableError):
        CALLS[call](source)


def test_a_deeply_nested_event(lab: ApiOnlyLab) -> None:
    line = b'{"type":"ADDED","object":' + DEEP + b"\n"
    with served(lab, reply(line)) as source:
        assert next(source.watch(PODS)).type == "LOST"


def cut(respond: Respond) -> Respond:
    """Close the connection after the response, whatever its length says."""

    def both(request: BaseHTTPRequestHandler) -> None:
        respond(request)
        request.close_connection = True

    return both


@pytest.mark.parametrize("length", ["many", "-1", "99999999999999999999"])
def test_an_exec_refused_with_an_invalid_length(lab: ApiOnlyLab, length: str) -> None:
    refused = cut(reply(b"no", 500, Content_Length=length))
    with served(lab, refused) as source, pytest.raises(KoError):
        source.exec(PodRef("default", "client"), ["true"])


@pytest.mark.parametrize("call", CALLS)
def test_a_body_that_ends_early(lab: ApiOnlyLab, call: str) -> None:
    body = json.dumps({"kind": "PodList", "metadata": {}, "items": []}).encode()
    early = cut(reply(body, Content_Length=str(len(body) + 1), Connection="close"))
    with served(lab, early) as source, pytest.raises(ApiUnavailableError):
        CALLS[call](source)


def test_a_busy_server_says_when_to_come_back(lab: ApiOnlyLab) -> None:
    """kube-apiserver refuses with plain text when its queues are full."""
    asked = count()

    def respond(request: BaseHTTPRequestHandler) -> None:
        assert urlsplit(request.path).path == "/api/v1/pods" and parse_qs(urlsplit(request.path).query)
        if next(asked):
            reply(b'{"kind":"PodList","metadata":{},"items":[]}', Warning='299 - "deprecated"')(request)
        else:
            reply(b"Too many requests, please try again later.\n", 429, Retry_After="0")(request)

    with served(lab, respond) as source:
        assert source.list(PODS).items == []
    assert next(asked) == 2


@pytest.mark.parametrize(
    "server",
    ["https://127.0.0.1:port", "https://127.0.0.1:99999", "https:///api", "https://[::1", "ftp://a", ":"],
)  # fmt: skip
def test_an_invalid_server_address(lab: ApiOnlyLab, server: str) -> None:
    config = changed_config(lab, "address", {"token": "t"}, server=server)
    with (
        opened(lab, "x", kubeconfig=config) as source,
        pytest.raises(KubeconfigError, match="server"),
    ):
        source.list(PODS)


def test_an_invalid_address_is_shown_without_its_password(lab: ApiOnlyLab) -> None:
    config = changed_config(lab, "address", {"token": "t"}, server="https://me:secret@127.0.0.1:port")
    with opened(lab, "x", kubeconfig=config) as source, pytest.raises(KubeconfigError) as caught:
        source.list(PODS)
    assert "127.0.0.1:port" in str(caught.value) and "secret" not in str(caught.value)


@pytest.mark.parametrize(
    ("user", "cluster"),
    [
        ({"token": "t"}, {"proxy-url": "http://127.0.0.1:port"}),
        ({"token": "t"}, {"tls-server-name": ".a"}),
        ({"token": "t"}, {"certificate-authority-data": "é"}),
        ({"token": "t"}, {"certificate-authority-data": None, "certificate-authority": "a\0b"}),
        ({"token": "tökén"}, {}),
        ({"client-certificate-data": "eA==", "client-key-data": "é"}, {}),
        ({"token": "t", "as": "a", "as-groups": "admins"}, {}),
        ({"token": "t", "as": "a", "as-user-extra": ["x"]}, {}),
    ],
)
def test_an_invalid_kubeconfig_value(lab: ApiOnlyLab, user: dict[str, Any], cluster: dict[str, Any]) -> None:
    with pytest.raises(KoError):  # noqa: SIM117
        with opened(lab, "x", kubeconfig=changed_config(lab, "value", user, **cluster)) as source:
            source.list(PODS)


def test_a_user_name_outside_latin_1(lab: ApiOnlyLab) -> None:
    """Names are UTF-8 in the headers of REST requests and of exec alike."""
    with opened(lab, impersonate=Impersonation("管理员", ("system:masters",))) as source:
        assert source.list(NODES).items
        assert lab.audit[-1].impersonated == "管理员"
        assert source.exec(PodRef("default", "client"), ["echo", "x"]).stdout == b"x\n"
        assert lab.audit[-1].impersonated == "管理员"


def test_a_path_and_a_name_that_no_request_can_hold_as_they_are(lab: ApiOnlyLab) -> None:
    """The path of the server is encoded, blanks around a name are left out."""
    seen: list[tuple[str, str | None]] = []

    def respond(request: BaseHTTPRequestHandler) -> None:
        seen.append((urlsplit(request.path).path, request.headers["Impersonate-User"]))
        reply(b'{"kind":"PodList","metadata":{},"items":[]}')(request)

    with served(lab, respond) as source:
        server = f"{source._client.origin}/clusters/é a%2Fb:1/"
        config = changed_config(lab, "path", {"token": "t", "as": " a b "}, server=server)
        with opened(lab, "x", kubeconfig=config) as other:
            assert other.list(PODS).items == []
    assert seen == [("/clusters/%C3%A9%20a%2Fb:1/api/v1/pods", "a b")]


@pytest.mark.parametrize(
    "call", [CALLS["list"], lambda source: source.exec(PodRef("default", "client"), ["true"])]
)
def test_a_redirect_is_not_followed(lab: ApiOnlyLab, call: Callable[[LiveSource], Any]) -> None:
    paths = []

    def respond(request: BaseHTTPRequestHandler) -> None:
        paths.append(request.path)
        reply(b"", 307, Location="/elsewhere")(request)

    with served(lab, respond) as source, pytest.raises(KoError):
        call(source)
    assert len(paths) == 1


def test_a_proxy_forwards_plain_http(lab: ApiOnlyLab) -> None:
    paths = []

    def respond(request: BaseHTTPRequestHandler) -> None:
        paths.append(request.path)
        reply(b'{"kind":"PodList","metadata":{},"items":[]}')(request)

    with served(lab, respond) as proxy:
        config = changed_config(
            lab, "plain", {}, server="http://127.0.0.2:9", **{"proxy-url": proxy._client.origin}
        )
        with opened(lab, "x", kubeconfig=config) as source:
            source.list(PODS)
    assert paths == ["http://127.0.0.2:9/api/v1/pods?limit=500"]
