"""Plans and replies made from the saved model."""

import pytest
from msgspec import structs

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import PODS
from ko_tui.backend.paths.connection.reply import reply_request
from ko_tui.backend.paths.connection.tracing import trace_request, trace_whole_path
from ko_tui.backend.paths.trace.plan import prepare_trace
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.cli.entry import main
from ko_tui.errors import UsageError
from ko_tui.ovn.effects import Effect
from tests.support.saved import ON_MODEL


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("end", "backend"),
    [("svc/default/web", "10.16.0.12"), ("10.96.0.100", "10.16.0.12"), ("svc/default/web", "web-0")],
)
def test_an_endpoint_without_a_port_has_the_service_s(model: Cluster, end: str, backend: str) -> None:
    plan = prepare_trace(model, parse_line(f"default/client {end} tcp 80 backend={backend}"))
    assert plan.lb_dst == "10.16.0.12:8080"
    assert "10.16.0.12:8080" in trace_whole_path(model, plan).explained.hops[1].note


def test_a_service_of_another_protocol_says_what_it_serves(model: Cluster) -> None:
    with pytest.raises(UsageError) as met:
        prepare_trace(model, parse_line("default/client svc/default/web udp"))
    assert "80/TCP" in met.value.next_step


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("address", "mac"),
    [
        ("255.255.255.255", "ff:ff:ff:ff:ff:ff"),
        ("10.16.255.255", "ff:ff:ff:ff:ff:ff"),
        ("224.0.0.251", "01:00:5e:00:00:fb"),
        ("ff02::fb", "33:33:00:00:00:fb"),
    ],
)
def test_broadcast_and_multicast_do_not_go_to_the_router(model: Cluster, address: str, mac: str) -> None:
    plan = prepare_trace(model, parse_line(f"default/client {address} udp 5353"))
    assert plan.packet.eth_dst == mac
    assert len(trace_whole_path(model, plan).explained.trace.outputs) > 5


def test_the_select_id_reaches_ovn_trace(capsys: pytest.CaptureFixture[str]) -> None:
    assert main([ON_MODEL, "trace", "default/client", "8.8.8.8", "icmp", "--select-id", "3", "--plan"]) == 0
    assert "--select-id=3" in capsys.readouterr().out
    assert main([ON_MODEL, "trace", "default/client", "8.8.8.8", "icmp", "--select-id", "70000"]) == 2


def test_the_reply(model: Cluster, capsys: pytest.CaptureFixture[str]) -> None:
    assert main([ON_MODEL, "trace", "default/client", "default/server", "tcp", "80", "--reply", "--raw"]) == 0
    assert "tcp.src == 80" in (raw := capsys.readouterr().out) or "tp_src=80" in raw
    there = trace_request(model, parse_line("default/client default/server tcp 80"))
    back = trace_request(model, reply_request(model, there.leg))
    assert back.explained.effect is Effect.PASSES
    assert back.explained.trace.outputs == ["client.default"]


def test_the_reply_of_a_hairpin_is_not_made_up(model: Cluster) -> None:
    there = trace_request(model, parse_line("default/client svc/default/hairpin tcp 80"))
    assert there.explained.trace.outputs == ["client.default"]
    with pytest.raises(UsageError, match="returned to its sender") as raised:
        reply_request(model, there.leg)
    assert raised.value.title == "Cannot trace the reply"


@pytest.mark.parametrize(
    ("line", "source", "port"),
    [
        ("default/dhcp-pod 255.255.255.255 udp 67", "0.0.0.0", 68),
        ("default/dhcp-pod ff02::1:2 udp 547", "fe80::200:ff:fe25:7d32", 546),
        ("default/dhcp-pod 169.254.0.254 udp 67", "10.17.0.5", 68),
        ("default/dhcp-pod 255.255.255.255 udp 67 src-ip=10.17.0.5 src-port=9", "10.17.0.5", 9),
        ("default/dhcp-pod 255.255.255.255 udp 68", "10.17.0.5", 40000),
    ],
)
def test_a_request_to_a_dhcp_server_comes_from_where_a_client_sends_it(
    model: Cluster, line: str, source: str, port: int
) -> None:
    packet = prepare_trace(model, parse_line(line)).packet
    assert (packet.ip_src, packet.src_port) == (source, port)


def test_ovn_answers_a_dhcp_request_without_a_word_about_its_source(model: Cluster) -> None:
    result = trace_request(model, parse_line("default/dhcp-pod 255.255.255.255 udp 67"))
    assert result.explained.is_answered
    assert not result.explained.notes and not result.explained.next_steps


@pytest.mark.parametrize("address", ["10.16.0.13", "fd00:10:16::d"])
def test_a_pod_has_its_ipv6_address_too(model: Cluster, address: str) -> None:
    assert (
        prepare_trace(model, parse_line(f"default/client {address} tcp 80")).destination.key
        == "default/web-1"
    )


def test_a_pod_of_another_cni_is_traced_by_its_kube_ovn_nic(
    model: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Kube-OVN as a secondary CNI (Harvester): its annotations are those of the attachment alone."""
    real = model.source.get(PODS, "default", "multi")
    notes = {name: value for name, value in real.annotations.items() if not name.startswith("ovn.")}
    pod = structs.replace(real, metadata=structs.replace(real.metadata, annotations=notes))
    monkeypatch.setattr(model.source, "get", lambda *_: pod)
    assert (
        prepare_trace(model, parse_line("default/multi 10.20.0.6 icmp")).packet.inport
        == "multi.default.net1.default.ovn"
    )
