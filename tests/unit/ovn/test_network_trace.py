"""Where ovn-trace is known to be wrong, the verdict is that of the network, with a line that says so."""

import gzip
import json
from pathlib import Path

import pytest

from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.cli.entry import main
from ko_tui.ovn.verdict import Verdict
from tests.support.folders import FIXTURES
from tests.support.saved import ON_MODEL, open_model

DATABASES = FIXTURES / "southbound"
PACKET = (
    'inport == "a" && eth.src == 0a:00:00:00:00:01 && eth.dst == 0a:00:00:00:00:02 && ip4.src == 10.0.0.1 && '
    "ip4.dst == 10.0.0.2 && ip.ttl == 64 && tcp.dst == 80"
)


def trace(name: str, capsys: pytest.CaptureFixture[str], *options: str) -> str:
    """What is printed for PACKET on a database."""
    database = ["--snapshot", str(DATABASES / f"{name}.db"), "--datapath", "net"]
    main(["trace", *database, "--ct", "new", "--ct", "new", "--microflow", PACKET, *options])
    return capsys.readouterr().out


@pytest.mark.parametrize(
    ("name", "verdict", "note"),
    [
        ("port-security", "OVN forwards the packet to b.", "ignores subnets in port security"),
        ("template", "Dropped on net in ls_in_acl_eval", "skips flows with template variables"),
        (
            "missing-set",
            "OVN forwards the packet to b.",
            "its address set does not exist: (ip4.src == $typo)",
        ),
    ],
)
def test_the_verdict_is_that_of_the_network(
    name: str, verdict: str, note: str, capsys: pytest.CaptureFixture[str]
) -> None:
    printed = trace(name, capsys)
    assert verdict in printed.splitlines()[0]
    assert note in printed


def test_raw_output_stays_that_of_ovn_trace(capsys: pytest.CaptureFixture[str]) -> None:
    assert "drop;" in trace("port-security", capsys, "--raw")
    assert 'output to "b"' in trace("template", capsys, "--raw")


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("port", ["tcp 53", "udp 53", "tcp 9153"])
def test_a_pod_reaches_itself_by_each_port_of_its_service(port: str) -> None:
    pod = "kube-system/coredns-7d9c4-abcde"
    session = open_model()
    try:
        result = trace_request(session, parse_line(f"{pod} 10.96.0.10 {port} backend=10.16.0.4"))
        explained = result.explained
        assert explained.verdict is Verdict.DELIVERED
        assert explained.trace.outputs == ["coredns-7d9c4-abcde.kube-system"]
    finally:
        session.close()


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("packet", "reached", "note"),
    [
        ("10.96.0.10 tcp 9154", "node-kube-ovn-worker", "svc/kube-system/kube-dns has no port tcp 9154"),
        ("10.16.0.11 tcp 80", "server.default", "default/server is not a Service"),
        ("192.0.2.9 tcp 80", "node-kube-ovn-worker", "the given endpoint, which no load balancer"),
        ("default/server tcp 80", "server.default", "default/server is not a Service"),
        ("svc/kube-system/kube-dns tcp 9154", "node-kube-ovn-worker", "has no port tcp 9154"),
    ],
)
def test_a_given_endpoint_makes_no_service(packet: str, reached: str, note: str) -> None:
    session = open_model()
    try:
        explained = trace_request(session, parse_line(f"default/client {packet} backend=10.16.0.4")).explained
        assert explained.trace.outputs == [reached]
        assert note in "\n".join([explained.headline, *explained.notes])
        assert not any("10.16.0.4" in hop.note for hop in explained.hops)
    finally:
        session.close()


@pytest.mark.parametrize(
    ("packet", "why"),
    [
        ("172.18.0.3 tcp 30080", "No Service has NodePort 30080 for TCP"),
        ("203.0.113.99 icmp", "from outside to 203.0.113.99."),
        ("default/client icmp", "only if the physical network routes 10.16.0.0/16"),
    ],
)
def test_there_is_no_way_in(packet: str, why: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main([ON_MODEL, "trace", "203.0.113.1", *packet.split()]) != 0
    assert why in capsys.readouterr().err


def test_two_ecmp_routes_with_one_group_are_named(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    database = tmp_path / "sb.db"
    database.write_bytes(gzip.decompress((DATABASES / "shared-ecmp-id-26.09.db.gz").read_bytes()))
    packet = (
        'inport == "a2" && eth.src == 0a:00:00:00:01:02 && eth.dst == 0a:00:00:00:01:01 && '
        "ip4.src == 10.0.1.2 && ip4.dst == 203.0.113.9 && ip.ttl == 64 && tcp.dst == 80"
    )
    line = ["trace", "--snapshot", str(database), "--microflow", packet]
    assert main([*line, "--json"]) == 3
    verdict = json.loads(capsys.readouterr().out)["findings"][0]
    assert verdict["facts"]["routes"] == ["198.51.100.0/24", "203.0.113.0/24"]
    main(line)
    assert "inc-engine/recompute" in capsys.readouterr().out
