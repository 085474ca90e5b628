"""Every request ends, also if the server never stops sending."""

import select
import socket
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from typing import Any

import pytest

from ko_tui.backend.access.kube import watch
from ko_tui.backend.access.kube.client import LiveSource, open_live
from ko_tui.backend.access.kube.kubeconfig import ContextConfig
from ko_tui.backend.access.kube.kubeconfig_fields import ClusterEntry, UserEntry
from ko_tui.backend.access.source import PODS, ApiUnavailableError, ExecTimeoutError
from ko_tui.errors import ClusterError
from tests.integration.source_lab import CLIENT, lab, module_lab
from tests.support.lab.handle import ApiOnlyLab
from tests.support.proxies import server

__all__ = ["lab", "module_lab"]

STARTS = {
    "headers": b"HTTP/1.1 200 OK\r\nX: ",
    "body": b"HTTP/1.1 200 OK\r\nContent-Length: 99999\r\n\r\n",
    "body without a length": b"HTTP/1.1 200 OK\r\n\r\n",
    "error": b"HTTP/1.1 500 Error\r\n\r\n",
}
CALLS = {
    "logs": lambda source: source.logs(CLIENT),
    "exec": lambda source: source.exec(CLIENT, ["true"], timeout=8),
}


@contextmanager
def slow_source(start: bytes, *, is_proxy: bool = False, **options: Any) -> Iterator[LiveSource]:
    """Yield a source whose server sends ``start``, and then single spaces until the client closes the connection."""

    def send_slowly(connection: socket.socket) -> None:
        with connection, suppress(OSError):
            connection.recv(65536)
            connection.sendall(start)
            while not select.select([connection], [], [], 0.02)[0] and not source._closed:
                connection.sendall(b" ")

    with server(send_slowly) as port:
        url = f"http://127.0.0.1:{port}"
        cluster = ClusterEntry("https://127.0.0.1:1", proxy_url=url) if is_proxy else ClusterEntry(url)
        with closing(LiveSource(ContextConfig("x", "c", "u", "", cluster, UserEntry()), **options)) as source:
            yield source


@pytest.mark.parametrize("call", CALLS)
@pytest.mark.parametrize("part", STARTS)
def test_a_response_without_an_end_is_an_error_that_names_the_option(part: str, call: str) -> None:
    with slow_source(STARTS[part], request_timeout=0.3) as source, pytest.raises(ClusterError) as caught:
        CALLS[call](source)
    assert "--request-timeout" in str(caught.value)


def test_a_proxy_that_never_completes_the_tunnel_is_an_error() -> None:
    with (
        slow_source(STARTS["headers"], is_proxy=True, request_timeout=0.2) as source,
        pytest.raises(ApiUnavailableError),
    ):
        source.list(PODS)


def test_a_watch_that_outlasts_its_timeout_is_lost(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(watch.random, "randint", min)
    with slow_source(STARTS["body"], backoff=watch.Backoff(read_timeout=0.3, server_timeout=0)) as source:
        assert next(source.watch(PODS)).type == "LOST"


@pytest.mark.parametrize(
    ("option", "own", "expected"), [(0, 8, 8), (40, 8, 40), (5, 8, 5), (40, 15, 40), (40, 90, 90)]
)
def test_the_limit_of_a_command_follows_the_option(
    lab: ApiOnlyLab, option: int, own: int, expected: int
) -> None:
    with closing(open_live(str(lab.kubeconfig), environment={}, request_timeout=option)) as source:
        wrapper = source.exec(CLIENT, ["sh", "-c", "cat /proc/$PPID/cmdline"], timeout=own).stdout
    assert wrapper.split(b"\0")[3] == b"%d" % (expected + 2)


def test_the_error_of_a_slow_command_names_the_option(lab: ApiOnlyLab) -> None:
    source = open_live(str(lab.kubeconfig), environment={}, request_timeout=1)
    with closing(source), pytest.raises(ExecTimeoutError, match=r"within 1 s.*--request-timeout"):
        source.exec(CLIENT, ["sleep", "60"], timeout=8)
