"""The shell and the form give the same packet for the same words."""

from __future__ import annotations

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.paths.trace.plan import prepare_trace
from ko_tui.backend.paths.trace.request import parse_line, parse_words
from ko_tui.errors import UsageError
from ko_tui.screens.trace.fields import request_of, values_of


@pytest.mark.sample(cases=4)
@pytest.mark.parametrize(
    ("words", "protocol", "port"),
    [
        ("svc/web", "tcp", 80),
        ("web", "tcp", 80),
        ("web tcp", "tcp", 80),
        ("web icmp", "icmp", 0),
        ("http://web.default", "tcp", 80),
        ("10.96.0.10 udp", "udp", 53),
        ("kube-dns.kube-system:dns", "udp", 53),
        ("8.8.8.8:dns", "udp", 53),
        ("8.8.8.8 tcp dns", "tcp", 53),
        ("server", "icmp", 0),
    ],
)
def test_every_way_to_enter_a_connection(model: Cluster, words: str, protocol: str, port: int) -> None:
    args = ["client", *words.split()]
    in_shell = parse_words(args)
    in_form = request_of(dict(zip(("source", "destination", "protocol", "port"), args, strict=False)))
    for request in (in_shell, in_form, request_of(values_of(in_shell)), parse_words([in_shell.line()])):
        packet = prepare_trace(model, request).packet
        assert (packet.protocol, packet.dst_port) == (protocol, port)


@pytest.mark.parametrize(
    "words", ["8.8.8.8 udp", "server tcp", "web udp", "web:ssh", "server:httpx", "web tcp 0"]
)
def test_a_port_is_not_guessed(model: Cluster, words: str) -> None:
    with pytest.raises(UsageError, match="port"):
        prepare_trace(model, parse_line(f"client {words}"))
