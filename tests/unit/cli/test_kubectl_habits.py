"""What a kubectl user types works, or gets its correction."""

import json
from collections.abc import Iterator
from contextlib import closing

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.source import UnknownNameError
from ko_tui.backend.commands.pods.query import Pods
from ko_tui.backend.commands.query import Frontend
from ko_tui.backend.commands.snapshot.query import SnapshotQuery
from ko_tui.backend.commands.workloads import with_chosen_pods
from ko_tui.backend.model.names.lookup import find_destination, find_subject
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.cli.entry import main
from ko_tui.errors import UsageError
from ko_tui.ovn.explain.trace.symbolic_packet import apply_text, packet_from_flow


@pytest.fixture(scope="module")
def demo() -> Iterator[Cluster]:
    with closing(open_session(SessionOptions(demo=True))) as session:
        yield session


@pytest.mark.parametrize(
    ("line", "values"),
    [
        ("a b:443 tcp 80", "443.*80"),
        ("a https://b 80", "443.*80"),
        ("a b:http 80/TCP", "http.*80"),
        ("a b:443 icmp", "443.*icmp"),
        ("a b:53/UDP tcp", "udp.*tcp"),
    ],
)
def test_conflicting_values_are_both_named(line: str, values: str) -> None:
    with pytest.raises(UsageError, match=values):
        parse_line(line)


@pytest.mark.parametrize("line", ["a b:80 tcp 80", "a->b:80", "'a -> b' 80", "a tcp://b 80"])
def test_ways_to_write_one_connection(line: str) -> None:
    request = parse_line(line)
    assert (request.source, request.dst_port, request.protocol) == ("a", 80, "tcp")


def test_a_reply_gets_the_port_of_the_service() -> None:
    packet = packet_from_flow("tcp,nw_src=10.16.0.12,nw_dst=10.16.0.10,tp_src=8080,tp_dst=40000")
    apply_text(packet, "ct_lb_mark(ip4.src=10.96.0.100, tcp.src=80)")
    assert packet.endpoint("src") == "10.96.0.100:80"


def test_a_port_name_names_a_pod_but_not_a_destination(demo: Cluster) -> None:
    assert find_subject(demo, "web-0.default", "default").key == "default/web-0"
    with pytest.raises(UnknownNameError, match="Did you mean default/web-0"):
        find_destination(demo, "web-0.default", "default")


def test_two_wrong_names_are_corrected_at_once(demo: Cluster) -> None:
    request = parse_line("server deploy/prod/api:80", namespace="prod")
    with pytest.raises(UnknownNameError, match=r"default/server.*prod/api-6b9f7"):
        with_chosen_pods(demo, request, Frontend())


def test_a_selector_without_pods_is_not_an_error(demo: Cluster) -> None:
    result = Pods(selector="app=nosuch").run(demo)
    assert (result.exit_status, result.pods) == (0, ())


@pytest.mark.parametrize("args", ["x.kosnap", "-o x.kosnap", "save -o x.kosnap"])
def test_snapshot_suggests_save(args: str) -> None:
    with pytest.raises(UsageError, match=r"ko-tui snapshot save x\.kosnap"):
        SnapshotQuery.rewrite_args(args.split(), Frontend())


def test_version_as_json(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["version", "-o", "json"]) == 0
    assert json.loads(capsys.readouterr().out).keys() == {"schema", "ok", "findings", "version"}
