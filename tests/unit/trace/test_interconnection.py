"""Traces that go on in another cluster, on the databases of two zones that a real ovn-ic joined."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import in_context, open_session
from ko_tui.backend.paths.trace.model import TraceResult
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.backend.paths.trace.whole import trace_request
from ko_tui.cli.entry import main
from ko_tui.render.trace.export import export
from tests.support.interconnection import CONFIG, FOLDER, zones

__all__ = ["zones"]


def traced(zones: Path, line: str, other: str | Path = "az2-sb.db") -> tuple[Cluster, TraceResult]:
    session = open_session(
        SessionOptions(snapshot=str(zones / "az1-sb.db"), continue_in=str(zones / other) if other else "")
    )
    result = trace_request(session, parse_line(line))
    session.close()
    return session, result


def test_the_headline_names_the_zone(zones: Path) -> None:
    _, result = traced(zones, "client 10.17.0.12 tcp 80", "")
    assert "for availability zone az2" in result.whole.headline
    assert any("--continue-in" in note for note in result.whole.notes)


def test_the_packet_goes_on_as_it_left(zones: Path) -> None:
    _, result = traced(zones, "web 10.17.0.11 udp 53")
    assert result.continued is not None
    packet = result.continued.result.plan.packet
    assert (packet.inport, packet.ttl, packet.eth_src) == ("ts1-az1", 63, "00:00:00:01:00:99")
    assert (packet.ip_src, packet.src_port, packet.dst_port) == ("169.254.100.11", 40000, 53)  # translated
    assert result.whole.verdict == "delivered"
    assert result.whole.nodes == ("az1-worker", "az2-sb.db: az2-worker")


def test_the_verdict_is_that_of_the_whole_way(zones: Path, capsys: pytest.CaptureFixture[str]) -> None:
    words = ["--snapshot", f"{zones}/az1-sb.db", "trace", "-v", "client", "10.17.0.12", "tcp"]
    there = ["--continue-in", f"{zones}/az2-sb.db"]
    assert main([*words, "80", *there]) == 0
    said = capsys.readouterr().out
    assert "In cluster az2-sb.db: OVN allows it to reach default/web" in said
    assert said.index("router ovn-cluster egress") < said.index("switch az2-sb.db: ts1 ingress")
    assert main([*words, "8080", *there, "--json"]) == 1
    made = json.loads(capsys.readouterr().out)
    assert made["verdict"] == "dropped" and "NetworkPolicy default/np1" in made["headline"]
    assert made["continued"]["cluster"] == made["stages"][-1]["cluster"] == "az2-sb.db"
    assert made["stages"][0]["cluster"] == ""
    assert main([*words, "8080", *there, "--why-not"]) == 1
    assert "tcp.dst == 80" in capsys.readouterr().out
    assert main([*words, "80", *there, "--raw"]) == 0
    assert 'ingress(dp="ts1", inport="ts1-az1")' in capsys.readouterr().out


def test_the_reply_comes_back_from_there(zones: Path, capsys: pytest.CaptureFixture[str]) -> None:
    words = ["--snapshot", f"{zones}/az1-sb.db", "--continue-in", f"{zones}/az2-sb.db", "trace", "-v"]
    assert main([*words, "client", "10.17.0.12", "tcp", "80"]) == 0
    assert "Return path OK" in capsys.readouterr().out
    assert main([*words, "client", "10.17.0.12", "tcp", "80", "--reply"]) == 0
    said = capsys.readouterr().out
    assert "In cluster az1-sb.db: OVN allows it to reach default/client" in said
    assert said.index("az2-sb.db: ts1 egress") < said.index("switch ts1 ingress")
    assert said.index("on az2-worker") < said.index("tunnel to az1-worker")
    # Its source was translated: without conntrack nobody can tell.
    assert main([*words, "web", "10.17.0.11", "icmp"]) == 0
    assert "Return path" not in capsys.readouterr().out


@pytest.mark.parametrize("form", ["text", "markdown"])
def test_exports_tell_the_whole_way(zones: Path, form: str) -> None:
    session, result = traced(zones, "client 10.17.0.12 tcp 80")
    text = export(result, form, session.info, 0.0)
    assert (
        "In cluster az2-sb.db: OVN allows it" in text.replace("\\", "") and "az2-sb.db: ovn-default" in text
    )


@pytest.mark.parametrize(
    ("other", "why", "step"),
    [
        ("az1-sb.db", "Port ts1-az2 is in another zone", "Specify the context of availability zone az2"),
        (
            FOLDER / "template.db",
            "It has no transit switch ts1",
            "Specify the context of availability zone az2",
        ),
    ],
)
def test_the_wrong_cluster_is_named(zones: Path, other: str | Path, why: str, step: str) -> None:
    _, result = traced(zones, "client 10.17.0.12 tcp 80", other)
    assert result.continued is None and result.whole.stages
    assert why in result.whole.notes[0] and step in result.whole.next_steps[0]


def test_a_packet_that_stays_is_not_traced_there(zones: Path) -> None:
    _, result = traced(zones, "client 10.16.0.12 tcp 80")
    assert result.continued is None and result.whole.verdict == "delivered"


def test_from_the_other_cluster_traces_go_on_in_the_first(tmp_path: Path) -> None:
    config = tmp_path / "config"
    config.write_text(json.dumps({**CONFIG, "current-context": "az1"}))
    options = SessionOptions(kubeconfig=str(config), continue_in="az2")
    assert in_context(options, "az2").continue_in == "az1"
    assert in_context(options, "az3").continue_in == "az2"
