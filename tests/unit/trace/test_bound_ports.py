"""A southbound database alone: its ports are found, and a trace is the one that the whole snapshot gives."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import service_endpoint
from ko_tui.backend.access.cluster.options import SessionOptions
from ko_tui.backend.access.objects import KubeObject, Metadata
from ko_tui.backend.access.session import open_session
from ko_tui.backend.access.snapshot.source import open_snapshot
from ko_tui.backend.access.source import NotInSnapshotError
from ko_tui.backend.model.names.lookup import find_endpoint, find_source
from ko_tui.backend.paths.connection.tracing import trace_request
from ko_tui.backend.paths.trace.plan import prepare_trace
from ko_tui.backend.paths.trace.request import parse_line
from ko_tui.errors import KoError, UsageError
from tests.support.saved import MODEL_FILE, open_model

# What only Kubernetes knows: a node's own addresses, and the gateway of a subnet that no router serves.
LEFT_OUT = {"tenant-b": {"node"}, "node": {"ips"}, "underlay": {"vpc", "gateway", "cidr"}}
COMPARED = ("ips", "mac", "switch", "vpc", "node", "lsp", "provider", "gateway", "cidr", "why_untraceable")


def archive_member(name: str) -> bytes:
    archive = open_snapshot(MODEL_FILE).archive
    assert archive is not None
    return archive.read(name)


@pytest.fixture(scope="module")
def whole() -> Iterator[Cluster]:
    opened = open_model()
    yield opened
    opened.close()


@pytest.fixture(scope="module")
def alone(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    file = tmp_path_factory.mktemp("southbound") / "ovnsb.db"
    file.write_bytes(archive_member("db/sb.db"))
    opened = open_session(SessionOptions(snapshot=str(file)))
    yield opened
    opened.close()


def test_the_ports_are_those_that_kubernetes_names(whole: Cluster, alone: Cluster) -> None:
    theirs = {e.key: e for e in whole.inventory().endpoints if e.lsp}
    found = alone.inventory()
    assert not found.complete and "no Kubernetes objects" in found.problems[0]
    ours = {e.key: e for e in found.endpoints}
    assert set(ours) == {key for key, e in theirs.items() if not e.why_untraceable} and len(ours) > 15
    for key, mine in ours.items():
        left_out = LEFT_OUT.get(mine.kind, set()) | LEFT_OUT.get(mine.name, set())
        for name in set(COMPARED) - left_out:
            assert getattr(mine, name) == getattr(theirs[key], name), (key, name)


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    "line",
    [
        "default/client default/server tcp 80",
        "default/server prod/api-6b9f7 tcp 80",
        "default/client 8.8.8.8 icmp",
        "default/client 10.96.0.10 udp 53",
        "vpc2/tenant-a vpc2/tenant-b tcp 80",
        "default/multi@net1.default.ovn default/multi-peer@net1.default.ovn icmp",
        "default/client node//kube-ovn-worker icmp",
        "prod/db-0 default/web-0 tcp 5432",
    ],
)
def test_a_trace_is_the_same(whole: Cluster, alone: Cluster, line: str) -> None:
    made = [trace_request(session, parse_line(line)) for session in (whole, alone)]
    if "node//" in line:  # a node has other addresses here: those of its port
        assert {m.explained.effect for m in made} == {made[0].explained.effect}
        return
    packets = [m.plan.packet for m in made]
    assert packets[0] == packets[1]
    assert made[0].works == made[1].works  # only the objects show that a drop is intended
    stages = [[stage.name for _, stage in m.explained.trace.stages()] for m in made]
    assert stages[0] == stages[1]


def test_a_port_goes_by_its_own_name_too(alone: Cluster) -> None:
    assert find_endpoint(alone, "server.default", "default").key == "default/server"
    assert find_endpoint(alone, "client", "default").key == "default/client"


def test_what_is_not_there_is_said(alone: Cluster, tmp_path: Path) -> None:
    with pytest.raises(KoError, match="No port of this database belongs to 'default/nobody'"):
        prepare_trace(alone, parse_line("default/nobody 8.8.8.8 icmp"))
    with pytest.raises(NotInSnapshotError) as met:
        prepare_trace(alone, parse_line("default/client svc/kube-system/kube-dns udp 53"))
    assert "address and port" in met.value.next_step
    northbound = tmp_path / "ovnnb.db"
    northbound.write_bytes(archive_member("db/nb.db"))
    opened = open_session(SessionOptions(snapshot=northbound))
    with pytest.raises(NotInSnapshotError):
        opened.inventory()
    opened.close()


@pytest.mark.parametrize("note", ["switch_lb_vip", "router_lb_vip"])
def test_a_load_balancer_rule_is_a_service_with_the_addresses_of_the_rule(note: str) -> None:
    """Kube-OVN makes a headless Service for it (pkg/controller/switch_lb_rule.go, router_lb_rule.go)."""
    annotations = {f"ovn.kubernetes.io/{note}": "10.96.7.7,fd00::7"}
    metadata = Metadata(name="slr-db", namespace="prod", annotations=annotations)
    port = {"port": 5432, "protocol": "TCP"}
    service = KubeObject(metadata, spec={"clusterIP": "None", "ports": [port]})
    assert service_endpoint(service).ips == ("10.96.7.7", "fd00::7")


@pytest.mark.parametrize(
    "name", ["10.16.0.12", "node/kube-ovn-worker", "kube-ovn-worker", "prod/api", "serv"]
)
def test_a_source_has_the_same_names(whole: Cluster, alone: Cluster, name: str) -> None:
    assert find_source(alone, name, "default").key == find_source(whole, name, "default").key


def test_an_ambiguous_prefix_is_refused(alone: Cluster) -> None:
    with pytest.raises(UsageError) as raised:
        find_source(alone, "web", "default")
    assert "default/web-1" in raised.value.next_step
