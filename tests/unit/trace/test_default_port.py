"""The shell and the form give the same packet for the same words."""

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import has_own_port
from ko_tui.backend.commands.workloads import with_whole_names
from ko_tui.backend.paths.trace.plan import prepare_trace
from ko_tui.backend.paths.trace.request import parse_line, parse_words
from ko_tui.backend.paths.trace.targets import usual_targets, with_named_target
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


@pytest.mark.parametrize(
    ("given", "whole"),
    [
        ("cli prod/api", "default/client prod/api-6b9f7"),
        ("client tenant-b", "client vpc2/tenant-b"),
        ("worker2 svc/web", "node/kube-ovn-worker2 svc/web"),
        ("multi@net1 10.16.0.11", "multi@net1 10.16.0.11"),
    ],
)
def test_an_end_with_another_name_is_named(model: Cluster, given: str, whole: str) -> None:
    request = with_whole_names(prepare_trace(model, parse_line(given)))
    assert f"{request.source} {request.destination}" == whole


@pytest.mark.parametrize("name", ["gateway", "dns", "api"])
def test_the_form_and_the_shell_have_the_same_targets(model: Cluster, name: str) -> None:
    endpoints = model.inventory().endpoints
    for source in (end for end in endpoints if end.kind == "pod" and has_own_port(end)):
        offered = dict(usual_targets(source, endpoints)).get(name)
        in_shell = with_named_target(model, parse_line(f"{source.key} {name.replace('api', 'api-server')}"))
        assert offered is None or offered.destination == in_shell.destination


def test_a_pod_beside_the_sender_comes_before_the_api_server(model: Cluster) -> None:
    assert with_named_target(model, parse_line("prod/db-0 api tcp 80")).destination == "prod/api-6b9f7"
    assert with_named_target(model, parse_line("client api")).destination == "svc/default/kubernetes"
