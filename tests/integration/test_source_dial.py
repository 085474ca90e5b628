"""Dialling: straight, through an HTTP proxy, through SOCKS 5; deadlines and aborts. The proxies here are small but
real."""

import contextlib
import os
import socket
import threading
from unittest.mock import patch

import pytest
from urllib3 import PoolManager

from ko_tui.backend.access.kube.cancel import Abort
from ko_tui.backend.access.kube.identity import load_identity
from ko_tui.backend.access.kube.kubeconfig_fields import ClusterEntry, UserEntry
from ko_tui.backend.access.kube.limiter import ConcurrencyLimiter
from ko_tui.backend.access.source import NODES, ApiUnavailableError, Cancel, RequestCancelledError
from tests.integration.source_lab import changed_config, lab, module_lab, opened
from tests.support.lab.handle import ApiOnlyLab
from tests.support.lab.places import until
from tests.support.proxies import http_proxy, server, socks_proxy

__all__ = ["lab", "module_lab"]


def list_nodes(
    lab: ApiOnlyLab, proxy: str = "", url: str = "", timeout: float = 30, cancel: Cancel | None = None
) -> bool:
    """Return whether the API server at ``url``, by default the lab's, lists any nodes."""
    cluster = {"server": url or lab.url, "proxy-url": proxy, "tls-server-name": "kubernetes.default"}
    config = changed_config(lab, "dial", {"token": "admin-token-of-the-lab"}, **cluster)
    with opened(lab, "x", kubeconfig=config) as source:
        source._client.connect_timeout = timeout
        return bool(source.list(NODES, cancel=cancel).items)


def test_straight_and_through_each_kind_of_proxy(lab: ApiOnlyLab) -> None:
    requests: list[str] = []
    targets: list[object] = []
    with server(http_proxy(requests)) as http, server(socks_proxy(targets)) as socks:
        assert list_nodes(lab)
        assert list_nodes(lab, f"http://me:secret@127.0.0.1:{http}")
        assert list_nodes(lab, f"socks5://127.0.0.1:{socks}")
        assert list_nodes(lab, f"socks5://127.0.0.1:{socks}", lab.url.replace("127.0.0.1", "localhost"))
    assert requests[0].startswith(f"CONNECT {lab.url.removeprefix('https://')} HTTP/1.")
    assert "Proxy-Authorization: Basic bWU6c2VjcmV0" in requests[0]
    assert "admin-token" not in requests[0]
    assert targets == [(1, "127.0.0.1"), (3, "localhost")]


def test_socks_with_a_password(lab: ApiOnlyLab) -> None:
    logins: list[object] = []
    with server(socks_proxy(logins, user="me")) as socks:
        assert list_nodes(lab, f"socks5://me:s%40cret@127.0.0.1:{socks}")
        with pytest.raises(ApiUnavailableError, match="authentication failed"):
            list_nodes(lab, f"socks5://you:wrong@127.0.0.1:{socks}")
        with pytest.raises(ApiUnavailableError, match="authentication methods were rejected"):
            list_nodes(lab, f"socks5://127.0.0.1:{socks}")
    assert logins[0] == (b"me", b"s@cret")


def test_the_reason_of_a_refusing_proxy_is_shown(lab: ApiOnlyLab) -> None:
    refusing = http_proxy([], "HTTP/1.1 407 Proxy Authentication Required\r\n\r\n")
    with server(refusing) as http, pytest.raises(ApiUnavailableError, match="407 Proxy Authentication"):
        list_nodes(lab, f"http://127.0.0.1:{http}")
    with server(socks_proxy([], code=2)) as socks, pytest.raises(ApiUnavailableError, match="not allowed"):
        list_nodes(lab, f"socks5://127.0.0.1:{socks}")


def test_a_silent_proxy_times_out(lab: ApiOnlyLab) -> None:
    with (
        socket.create_server(("127.0.0.1", 0)) as silent,
        pytest.raises(ApiUnavailableError, match="in time") as caught,
    ):
        list_nodes(lab, f"http://127.0.0.1:{silent.getsockname()[1]}", timeout=0.2)
    assert "proxy-url" in caught.value.next_step


def test_a_closed_port(lab: ApiOnlyLab) -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
    with pytest.raises(ApiUnavailableError, match="Connection refused"):
        list_nodes(lab, url=f"https://127.0.0.1:{port}")


def test_cancel_ends_a_connection_attempt(lab: ApiOnlyLab) -> None:
    # A listener whose queue is full leaves further attempts unanswered.
    with contextlib.ExitStack() as stack:
        full = stack.enter_context(socket.create_server(("127.0.0.1", 0), backlog=0))
        for _ in range(4):
            waiting = stack.enter_context(socket.socket())
            waiting.setblocking(False)
            waiting.connect_ex(full.getsockname())
        cancel = Cancel()

        def is_connecting() -> bool:
            return any(thread.name == "ko-connect" for thread in threading.enumerate())

        threading.Thread(target=lambda: (until(is_connecting, "the attempt"), cancel.cancel())).start()
        with pytest.raises(RequestCancelledError):
            list_nodes(lab, url=f"https://127.0.0.1:{full.getsockname()[1]}", cancel=cancel)
        assert is_connecting()  # so the call did not wait for its end


@pytest.mark.parametrize(
    ("server_url", "proxy_url", "used"),
    [
        ("https://10.1.1.1:6443", "", "proxy:3128"),
        ("https://10.9.1.1:6443", "", None),
        ("https://api.example.com", "", None),
        ("https://127.0.0.5", "", None),
        ("https://[::1]", "", None),
        ("https://localhost", "", None),
        ("http://10.1.1.1:8080", "", None),
        ("https://10.9.1.1:6443", "socks5://u:p@10.0.0.2:1080", "10.0.0.2:1080"),
    ],
)
def test_which_proxy_is_used(server_url: str, proxy_url: str, used: str | None) -> None:
    environment = {"HTTPS_PROXY": "proxy:3128", "NO_PROXY": "10.9.0.0/16, example.com"}
    with patch.dict(os.environ, environment, clear=True):
        identity = load_identity(ClusterEntry(server_url, proxy_url=proxy_url), UserEntry())
    assert identity.proxy == used
    assert (type(identity.api.rest_client.pool_manager) is PoolManager) == (used is None)


def test_an_abort_follows_its_cancel_and_shuts_the_socket() -> None:
    cancel = Cancel()
    ours, theirs = socket.socketpair()
    with ours, theirs, Abort(cancel) as abort:
        abort.attach(ours)
        cancel.cancel()
        assert abort.triggered and abort.wait(0)
        assert theirs.recv(1) == b""
    with Abort(cancel) as later:
        assert later.triggered
    later.trigger()  # after its end: nothing to do, nothing to break


def test_the_gate_lets_through_so_many_and_no_more() -> None:
    gate = ConcurrencyLimiter(total=3, per_key=2)
    entered: list[str] = []

    def wait_for(key: str) -> threading.Thread:
        def work() -> None:
            with Abort() as abort:
                assert gate.enter(key, abort)
            entered.append(key)

        thread = threading.Thread(target=work)
        thread.start()
        return thread

    with Abort() as abort:
        assert gate.enter("a", abort) and gate.enter("a", abort)
        third = wait_for("a")  # its key is full, though the gate is not
        assert gate.enter("b", abort)
        other = wait_for("c")  # the gate is full, though its key is not
        assert entered == []
        gate.leave("b")
        other.join(30)
        assert entered == ["c"]
        gate.leave("a")
        third.join(30)
        assert entered == ["c", "a"]


def test_a_waiting_call_that_is_aborted_takes_no_place() -> None:
    gate = ConcurrencyLimiter(total=1, per_key=1)
    with Abort() as first, Abort() as second:
        assert gate.enter("a", first)
        second.trigger()
        assert not gate.enter("b", second)
        gate.leave("a")
        with Abort() as third:
            assert gate.enter("b", third)
