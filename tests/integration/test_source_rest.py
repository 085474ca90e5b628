"""Objects over HTTPS against the lab's API: lists in pages, typed errors, credentials, impersonation, TLS."""

import contextlib
import json
import os
import socket
import ssl
import sys
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import pytest

from ko_tui.backend.access.cluster.inventory import list_inventory
from ko_tui.backend.access.kube.api_errors import BadRequestError, ConflictError, status_error
from ko_tui.backend.access.kube.client import LiveSource
from ko_tui.backend.access.kube.kubeconfig import Impersonation
from ko_tui.backend.access.source import (
    CRDS,
    NODES,
    PODS,
    SERVICES,
    SUBNETS,
    ApiUnavailableError,
    Cancel,
    ExecCancelledError,
    ForbiddenError,
    NotFoundError,
    PodRef,
    RequestCancelledError,
    Resource,
    UnauthorizedError,
)
from tests.integration.source_lab import changed_config, lab, module_lab, opened, source
from tests.support.folders import ROOT
from tests.support.lab.handle import ApiOnlyLab
from tests.support.lab.places import until
from tests.support.proxies import http_proxy, relay, relay_through, server, socks_proxy

__all__ = ["lab", "module_lab", "source"]


def test_lists_and_objects(source: LiveSource) -> None:
    pods = source.list(PODS)
    assert pods.complete and pods.resource_version
    by_key = {p.key: p for p in pods.items}
    client = by_key["default/client"]
    assert client.status["phase"] == "Running" and client.spec["containers"][0]["name"] == "client"
    assert client.annotations and "env" not in client.spec["containers"][0]
    assert {p.namespace for p in source.list(PODS, namespace="default").items} == {"default"}
    central = source.list(PODS, label_selector="app=ovn-central").items
    assert len(central) == 3 and all(p.labels["app"] == "ovn-central" for p in central)
    there = source.list(PODS, field_selector="metadata.name=client,metadata.namespace=default").items
    assert [p.key for p in there] == ["default/client"]
    assert source.get(PODS, "default", "client").kind == "Pod"
    assert source.list(NODES).items and source.list(SUBNETS).items and source.list(SERVICES).items
    assert source.list(CRDS).items


def test_what_is_not_there(source: LiveSource) -> None:
    with pytest.raises(NotFoundError, match='pods "nobody" not found'):
        source.get(PODS, "default", "nobody")
    with pytest.raises(NotFoundError, match=r"does not have widgets of example\.com/v1"):
        source.list(Resource("example.com", "v1", "widgets"))


def test_create_patch_and_delete(source: LiveSource) -> None:
    body = {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {"name": "made", "labels": {"a": "1"}},
        "spec": {"ports": [{"port": 80}]},
    }
    made = source.create(SERVICES, "default", body)
    assert made.key == "default/made" and made.metadata.uid
    with pytest.raises(ConflictError):
        source.create(SERVICES, "default", body)
    patched = source.patch(SERVICES, "default", "made", {"metadata": {"labels": {"a": None, "b": "2"}}})
    assert patched.labels == {"b": "2"}
    with pytest.raises(BadRequestError):
        source.create(SERVICES, "default", {"kind": "Pod", "apiVersion": "v1", "metadata": {}})
    source.delete(SERVICES, "default", "made")
    with pytest.raises(NotFoundError):
        source.get(SERVICES, "default", "made")


def test_logs(lab: ApiOnlyLab, source: LiveSource) -> None:
    path = lab.directory / "logs" / "default" / "client.client.log"
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(b"".join(b"line %d \xff\n" % n for n in range(500)))
    said = source.logs(PodRef("default", "client", "client"), tail=2)
    assert said == b"line 498 \xff\nline 499 \xff\n"
    with pytest.raises((NotFoundError, BadRequestError)):
        source.logs(PodRef("default", "client", "nobody"))


# -- pages ---------------------------------------------------------------------------------------------------------


@pytest.fixture(scope="module")
def many() -> Iterator[ApiOnlyLab]:
    """An API server with ten pages of pods."""
    pods = (
        {
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": {"name": f"p{n:06}", "namespace": "many"},
            "spec": {"nodeName": "n1", "containers": [{"name": "c"}]},
            "status": {"phase": "Running", "podIP": f"10.0.{n >> 8}.{n & 255}"},
        }
        for n in range(5000)
    )
    with ApiOnlyLab(populate=False) as crowded:
        crowded.server.store.load(crowded.server.catalogue.of("Pod"), pods)
        yield crowded


def test_a_list_comes_in_pages_and_starts_again_when_one_has_expired(many: ApiOnlyLab) -> None:
    many.faults.add("expired_continue", times=1)
    pages: list[int] = []
    with opened(many) as source:
        listed = source.list(PODS, on_page=lambda page: pages.append(len(page)))
    assert listed.complete and [pod.name for pod in listed.items] == [f"p{n:06}" for n in range(5000)]
    assert pages == [500, 0, *[500] * 10]  # an empty page announces the new start


def test_an_inventory_is_made_page_by_page_and_begun_again(many: ApiOnlyLab) -> None:
    many.faults.add("expired_continue", times=1)
    counts: list[int] = []
    with opened(many) as source, ThreadPoolExecutor(2) as pool:
        found = list_inventory(source, pool, on_progress=lambda rows: counts.append(len(rows)))
    pods = [e.key for e in found.endpoints if e.kind == "pod"]
    assert len(pods) == len(set(pods)) == 5000
    assert counts[:3] == [500, 0, 500] and counts[-1] == 5000


def test_a_list_that_keeps_expiring_is_an_error(many: ApiOnlyLab) -> None:
    with (
        many.faults.active("expired_continue") as fault,
        opened(many) as source,
        pytest.raises(ApiUnavailableError, match="expired before all pages were read"),
    ):
        source.list(PODS)
    assert fault.hits == 3


def test_a_list_can_be_cancelled(many: ApiOnlyLab) -> None:
    cancel = Cancel()
    with opened(many) as source, pytest.raises(RequestCancelledError):
        source.list(PODS, cancel=cancel, on_page=lambda page: cancel.cancel())


# -- errors --------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("code", "kind"),
    [(401, UnauthorizedError), (403, ForbiddenError), (404, NotFoundError), (500, ApiUnavailableError), (503,
    ApiUnavailableError),
     (400, BadRequestError), (409, ConflictError)],
)  # fmt: skip
def test_errors_have_kinds_and_the_server_s_words(
    lab: ApiOnlyLab, source: LiveSource, code: int, kind: type[Exception]
) -> None:
    lab.faults.add("http_status", code=code, message="the reason in words")
    with pytest.raises(kind, match="the reason in words"):
        source.get(PODS, "default", "client")


def test_characters_in_two_chunks(lab: ApiOnlyLab, source: LiveSource) -> None:
    note = "网络é" * 5000

    def annotate(pod: dict[str, Any]) -> None:
        pod["metadata"]["annotations"]["note"] = note

    lab.patch("Pod", "client", "default", annotate)
    listed = source.list(PODS, field_selector="metadata.name=client,metadata.namespace=default")
    assert listed.items[0].annotations["note"] == note
    assert source.get(PODS, "default", "client").annotations["note"] == note
    events = source.watch(PODS)
    seen = next(e.object for e in events if e.object is not None and e.object.name == "client")
    assert seen.annotations["note"] == note


def test_a_compressed_list_that_ends_early_is_an_error(lab: ApiOnlyLab, source: LiveSource) -> None:
    lab.faults.add("cut_gzip")
    with pytest.raises(ApiUnavailableError, match="middle of its gzip stream"):
        source.list(PODS)


@pytest.mark.parametrize("is_closed", [False, True], ids=["cancel", "close"])
def test_a_request_without_a_response_is_ended(lab: ApiOnlyLab, source: LiveSource, is_closed: bool) -> None:
    fault, cancel = lab.faults.add("hang"), Cancel()
    with ThreadPoolExecutor(1) as pool:
        request = pool.submit(source.list, PODS, cancel=cancel)
        until(lambda: fault.hits, "the request to arrive")
        (source.close if is_closed else cancel.cancel)()
        assert isinstance(request.exception(30), RequestCancelledError)
    with pytest.raises(RequestCancelledError):
        source.list(PODS, cancel=cancel)


def test_a_read_time_out(lab: ApiOnlyLab, source: LiveSource) -> None:
    lab.faults.add("hang")
    source._client.request_timeout = 0.3
    with pytest.raises(ApiUnavailableError, match="no complete response"):
        source.list(PODS)


def test_a_proxy_that_is_not_there_is_named(lab: ApiOnlyLab) -> None:
    config = changed_config(lab, "proxied", {"token": "t"}, **{"proxy-url": "http://127.0.0.1:9"})
    with opened(lab, "x", kubeconfig=config) as source, pytest.raises(ApiUnavailableError) as caught:
        source.list(PODS)
    assert "through the proxy 127.0.0.1:9" in caught.value.what
    assert "proxy-url" in caught.value.next_step


def test_a_kept_connection_that_has_died_is_replaced(lab: ApiOnlyLab, source: LiveSource) -> None:
    source.get(PODS, "default", "client")
    manager = source._credentials.identity().api.rest_client.pool_manager
    manager.connection_from_url(source.info.server).pool.queue[-1].sock.shutdown(2)
    assert source.get(PODS, "default", "client").name == "client"


# -- who asks ------------------------------------------------------------------------------------------------------


def test_impersonation_on_every_request(lab: ApiOnlyLab) -> None:
    with opened(lab, impersonate=Impersonation("reader")) as source:
        assert source.info.user == "reader"
        assert source.list(PODS).items
        with pytest.raises(ForbiddenError, match='User "reader"'):
            source.delete(PODS, "default", "client")
    assert (lab.audit[-1].user, lab.audit[-1].impersonated) == ("admin", "reader")


def test_may_asks_and_remembers(lab: ApiOnlyLab) -> None:
    with opened(lab, "noexec") as source:
        assert not source.may("get", PODS, namespace="kube-system", subresource="exec")
        assert source.may("list", PODS)
        before = len([a for a in lab.audit if "selfsubjectaccessreviews" in a.path])
        assert source.may("list", PODS)
        assert len([a for a in lab.audit if "selfsubjectaccessreviews" in a.path]) == before
    with opened(lab, "admin") as source:
        assert source.may("create", PODS, namespace="kube-system", subresource="exec")


def test_a_plugin_is_run_again_when_its_token_is_refused(lab: ApiOnlyLab) -> None:
    """Many threads, one expired token: one run of the plugin, and every request succeeds."""
    plugin = lab.directory / "plugin"
    runs = lab.directory / "runs"
    runs.write_text("")
    answer = {"kind": "ExecCredential", "apiVersion": "client.authentication.k8s.io/v1", "status": {}}
    plugin.write_text(
        f"#!{sys.executable}\nimport json\n"
        f"open({str(runs)!r}, 'a').write('x')\n"
        f"first = len(open({str(runs)!r}).read()) == 1\n"
        f"answer = {json.dumps(answer)}\n"
        "answer['status']['token'] = 'expired' if first else 'admin-token-of-the-lab'\n"
        "print(json.dumps(answer))\n"
    )
    plugin.chmod(0o700)
    spec = {"apiVersion": answer["apiVersion"], "command": str(plugin), "interactiveMode": "Never"}
    config = changed_config(lab, "plugin-config", {"exec": spec})
    found: list[int] = []
    with opened(lab, "x", kubeconfig=config) as source:
        threads = [
            threading.Thread(target=lambda: found.append(len(source.list(NODES).items))) for _ in range(6)
        ]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        assert source.exec(PodRef("default", "client"), ["echo", "x"]).stdout == b"x\n"
    assert len(found) == 6 and min(found) > 0
    assert runs.read_text() == "xx"


# -- TLS -----------------------------------------------------------------------------------------------------------


def test_a_server_under_another_name(lab: ApiOnlyLab) -> None:
    token = {"token": "admin-token-of-the-lab"}
    wrong = changed_config(lab, "wrong", token, server=lab.url, **{"tls-server-name": "other"})
    right = changed_config(lab, "right", token, server=lab.url, **{"tls-server-name": "kubernetes.default"})
    with opened(lab, "x", kubeconfig=right) as source:
        assert source.list(NODES).items
        assert source.exec(PodRef("default", "client"), ["echo", "x"]).stdout == b"x\n"
    with opened(lab, "x", kubeconfig=wrong) as source:
        for call in (lambda: source.list(NODES), lambda: source.exec(PodRef("default", "client"), ["true"])):
            with pytest.raises(ApiUnavailableError) as caught:
                call()
            assert "certificate" in caught.value.title


def test_insecure_only_when_told(lab: ApiOnlyLab, recwarn: pytest.WarningsRecorder) -> None:
    token = {"token": "admin-token-of-the-lab"}
    none = {"certificate-authority-data": None}
    config = changed_config(lab, "no-ca", token, **none)
    with opened(lab, "x", kubeconfig=config) as source, pytest.raises(ApiUnavailableError):
        source.list(NODES)
    config = changed_config(lab, "insecure", token, **none, **{"insecure-skip-tls-verify": True})
    with opened(lab, "x", kubeconfig=config) as source:
        assert source.list(NODES).items
        assert source.exec(PodRef("default", "client"), ["echo", "x"]).stdout == b"x\n"
    assert [w for w in recwarn if "Unverified" in str(w.message)] == []


def test_through_a_proxy_all_three_ways(lab: ApiOnlyLab) -> None:
    said: list[str] = []
    asked: list[object] = []
    token = {"token": "admin-token-of-the-lab"}
    with server(http_proxy(said)) as http, server(socks_proxy(asked)) as socks:
        for name, url, log in (
            ("http", f"http://127.0.0.1:{http}", said),
            ("socks", f"socks5://127.0.0.1:{socks}", asked),
        ):
            config = changed_config(lab, name, token, **{"proxy-url": url})
            with opened(lab, "x", kubeconfig=config) as source:
                listed = source.list(NODES)
                assert listed.items
                assert source.exec(PodRef("default", "client"), ["echo", "x"]).stdout == b"x\n"
                assert next(source.watch(NODES)).type == "ADDED"
            assert len(log) == 2  # one kept for requests and the watch, one for the exec


def test_through_a_proxy_that_speaks_tls(
    lab: ApiOnlyLab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """TLS to the proxy, TLS to the server inside it, and megabytes both ways."""
    certificate, key = lab.server.authority.server()
    (tmp_path / "proxy.pem").write_bytes(certificate + key)
    (tmp_path / "ca.pem").write_bytes(lab.server.authority.certificate)
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "ca.pem"))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / "proxy.pem")
    said: list[str] = []
    inner = http_proxy(said)

    def handle(connection: socket.socket) -> None:
        with contextlib.suppress(ssl.SSLError):
            inner(relay_through(context.wrap_socket(connection, server_side=True)))

    token = {"token": "admin-token-of-the-lab"}
    blob = os.urandom(3_000_000)
    with server(handle) as port:
        config = changed_config(lab, "https-proxy", token, **{"proxy-url": f"https://127.0.0.1:{port}"})
        with opened(lab, "x", kubeconfig=config) as source:
            assert source.list(NODES).items
            assert (
                source.exec(PodRef("default", "client"), ["head", f"-c{len(blob)}"], stdin=blob).stdout
                == blob
            )
            cancel = Cancel()
            with pytest.raises(ExecCancelledError):
                source.exec(
                    PodRef("default", "client"),
                    ["sh", "-c", "echo x; exec sleep 60"],
                    cancel=cancel,
                    on_stdout=lambda part: cancel.cancel(),
                )
    assert len(said) == 2  # the first command takes the connection of the list
    monkeypatch.delenv("SSL_CERT_FILE")
    with server(handle) as port:
        config = changed_config(lab, "https-proxy", token, **{"proxy-url": f"https://127.0.0.1:{port}"})
        with opened(lab, "x", kubeconfig=config) as source, pytest.raises(ApiUnavailableError):
            source.list(NODES)


def test_a_server_that_hangs_up_amid_the_handshake(lab: ApiOnlyLab) -> None:
    """As one does that starts, or is too busy: asked once more, and never told as a certificate that is bad."""
    hang_up = [True]
    address = urlsplit(lab.url)

    def handle(connection: socket.socket) -> None:
        connection.recv(1 << 16)  # all of it, else the end is a reset
        with connection:
            if hang_up and hang_up.pop(0):
                return

    def handle_or_relay(connection: socket.socket) -> None:
        if hang_up:
            handle(connection)
            return
        with connection, socket.create_connection((address.hostname, address.port)) as inner:
            relay(connection, inner)

    token = {"token": "admin-token-of-the-lab"}
    with server(handle_or_relay) as port:
        config = changed_config(lab, "hang-up", token, server=f"https://127.0.0.1:{port}")
        with opened(lab, "x", kubeconfig=config) as source:
            assert source.list(NODES).items and hang_up == []
            hang_up += [True] * 9
        with opened(lab, "x", kubeconfig=config) as source, pytest.raises(ApiUnavailableError) as caught:
            source.list(NODES)
    assert "during the TLS handshake" in caught.value.what and "certificate" not in caught.value.title


@pytest.mark.parametrize(
    ("status", "page", "said", "step"),
    [
        (502, "<html>\r\n<head><title>502 Bad Gateway</title></head><body><hr>nginx</body></html>", "502 Bad Gateway.",
         "load balancer"),
        (302, '<a href="https://login.example">Found</a>.', "Found.", "login page"),
    ],
)  # fmt: skip
def test_a_page_of_what_stands_before_the_server(status: int, page: str, said: str, step: str) -> None:
    error = status_error(status, page.encode(), "list pods")
    assert isinstance(error, ApiUnavailableError) and said in error.what and "<" not in error.what
    assert step in error.next_step


@pytest.mark.parametrize(
    ("status", "message", "title"),
    [
        (403, 'User "u" cannot create resource "pods/exec"', "Not allowed by the cluster's RBAC"),
        (422, "ValidatingAdmissionPolicy 'ko-tui' denied request: no", "Denied by an admission policy"),
        (403, 'admission webhook "w" denied the request: no', "Denied by an admission policy"),
        (403, 'pods "p" is forbidden: violates PodSecurity "restricted"', "Denied by an admission policy"),
    ],
)  # fmt: skip
def test_an_admission_policy_is_not_called_rbac(status: int, message: str, title: str) -> None:
    error = status_error(status, json.dumps({"kind": "Status", "message": message}).encode(), "exec")
    assert isinstance(error, ForbiddenError) and error.title == title


def test_an_admission_policy_of_an_older_release_is_named() -> None:
    said = (ROOT / "deploy" / "rbac-read-only.yaml").read_text().split("message: '")[-1]
    message = f"ValidatingAdmissionPolicy 'ko-tui' denied request: {said.splitlines()[0]}"
    error = status_error(422, json.dumps({"kind": "Status", "message": message}).encode(), "exec")
    assert "older ko-tui" in error.next_step and "ko-tui rbac" in error.next_step


def test_a_command_beyond_the_cost_limit_of_an_admission_policy() -> None:
    message = (
        "pods \"p\" is forbidden: ValidatingAdmissionPolicy 'ko-tui' with binding 'ko-tui' denied request: "
        "expression 'variables.line.matches(...)' resulted in error: operation cancelled: actual cost limit exceeded"
    )
    error = status_error(422, json.dumps({"kind": "Status", "message": message}).encode(), "exec")
    assert isinstance(error, ForbiddenError) and error.title == "Denied by an admission policy"
    assert error.what.startswith("The command is too long for the admission policy ko-tui")
    assert "Shorten the command" in error.next_step
