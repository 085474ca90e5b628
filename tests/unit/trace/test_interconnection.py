"""Traces that leave for another cluster, on the databases of two zones that a real ovn-ic joined."""

import json
import shlex
import tarfile
from pathlib import Path

import pytest

from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.cli.entry import main
from ko_tui.ovn.effects import Effect
from tests.support.folders import FIXTURES


@pytest.fixture(scope="module")
def zones(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("zones")
    with tarfile.open(FIXTURES / "southbound/interconnection.tar.xz") as archive:
        archive.extractall(folder)
    return folder


def traced(zones: Path, line: str) -> Connection:
    session = open_session(SessionOptions(snapshot=str(zones / "az1-sb.db")))
    result = trace_request(session, parse_line(line))
    session.close()
    return result


def test_the_headline_names_the_zone(zones: Path) -> None:
    result = traced(zones, "client 10.17.0.12 tcp 80")
    assert result.works is None
    assert "for availability zone az2" in result.explained.headline


def test_a_packet_that_stays_is_delivered(zones: Path) -> None:
    assert traced(zones, "client 10.16.0.12 tcp 80").explained.effect is Effect.PASSES


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("line", "field", "verdict"),
    [
        ("client 10.17.0.12 tcp 80", "ip.ttl==63", "delivered"),
        ("client 10.17.0.12 tcp 8080", "tcp.dst==8080", "dropped"),
        ("web 10.17.0.11 udp 53", "ip4.src==169.254.100.11", "delivered"),  # translated
        ("client 10.17.0.11 icmp", "icmp4.type==8", "delivered"),
    ],
)
def test_the_advised_command_traces_the_packet_as_it_left(
    zones: Path, line: str, field: str, verdict: str, capsys: pytest.CaptureFixture[str]
) -> None:
    (note,) = (note for note in traced(zones, line).explained.notes if "CONTEXT" in note)
    assert field in note
    main(["--snapshot", str(zones / "az2-sb.db"), *shlex.split(note.partition("CONTEXT")[2]), "--json"])
    assert json.loads(capsys.readouterr().out)["verdict"] == verdict
