"""``trace --probe`` looks up a name in the source pod, and tries the addresses that the pod gets."""

import socket
from collections.abc import Iterator
from pathlib import Path
from socketserver import BaseRequestHandler, UDPServer
from threading import Thread

import pytest

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.trace import probe_sources
from ko_tui.backend.commands.trace.resolver import look_up
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.paths.trace.model import TracePlan
from ko_tui.cli.entry import main
from tests.support.generated_faults.connections import REMOTE_HOST
from tests.support.generated_faults.network import ConnectedLab
from tests.support.generated_faults.states import run_json
from tests.support.lab.objects.made import new
from tests.support.lab.objects.services import endpoint, endpoint_slice, service_object
from tests.support.lab.running import RunningLab
from tests.support.lab.sockets import NETNS, inside
from tests.support.lab.topology import pod
from tests.support.lab_connections import CLIENT, SERVER, changed, read_outcome
from tests.support.moved_clock import MovedClock

pytestmark = pytest.mark.lab
NAME_SERVER = pod(SERVER).ips[0]
PEERS = (pod("default/web-0"), pod("default/web-1"))
RECORDS = {  # by the first label
    b"web": "10.96.0.100",
    b"example": REMOTE_HOST,
    b"alias": REMOTE_HOST,
    b"kubernetes": REMOTE_HOST,  # not the address of that Service
    b"peers": PEERS[1].ips[0],
}
CNAME_AND_A = bytes.fromhex("c00c 0005 0001 0000001e 0004 0178c00c  0178c00c 0001 0001 0000001e 0004")
queries: set[tuple[bytes, object]] = set()  # a retransmission has the same ID and source port


class NameServer(BaseRequestHandler):
    def handle(self) -> None:
        query, server = self.request
        queries.add((query, self.client_address))
        address = RECORDS.get(query[13 : 13 + query[12]])
        header = bytes.fromhex("8180 0001 0002" if address else "8183 0001 0000")
        records = CNAME_AND_A + socket.inet_aton(address) if address else b""
        server.sendto(query[:2] + header + query[8:] + records, self.client_address)


@pytest.fixture(scope="module")
def lab() -> Iterator[RunningLab]:
    ends = [endpoint(each.ips[:1], each.name, each.namespace, each.node) for each in PEERS]
    objects = (
        new(
            "v1", "Service", "alias", "default", spec={"type": "ExternalName", "externalName": "example.com"}
        ),
        service_object("peers", "default", ["None"], [], {}),
        endpoint_slice("peers", "default", "IPv4", [], ends),
    )
    spec = {"dnsPolicy": "None", "dnsConfig": {"nameservers": [NAME_SERVER]}}
    with ConnectedLab() as running:
        for item in objects:
            running.server.store.create(running.server.catalogue.of(item["kind"]), item)
        running.patch("Pod", pod(CLIENT).name, "default", lambda item: item["spec"].update(spec))
        with inside(
            NETNS / running.cluster.netns(SERVER), lambda: UDPServer((NAME_SERVER, 53), NameServer)
        ) as server:
            Thread(target=server.serve_forever).start()
            yield running
            server.shutdown()


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize(
    ("target", "outcome"),
    [
        ("web.default.svc.cluster.local:80", "delivered"),
        ("example.com:7070", "delivered"),
        ("svc/alias:7070", "delivered"),
        ("kubernetes.default:7070", "delivered"),
        ("peers.default:7070", "delivered"),
        ("peers.default", "delivered"),
        ("unknown.example.com:7070", "fails"),
        ("web-1.web.default:7070", "fails"),
    ],
)
def test_name_is_looked_up_once_in_the_pod(
    lab: RunningLab, monkeypatch: pytest.MonkeyPatch, target: str, outcome: str
) -> None:
    queries.clear()

    def after_slow_trace(cluster: Cluster, plan: TracePlan, cancel: Cancel) -> Finding:
        MovedClock(monkeypatch).advance(120)
        return look_up(cluster, plan, cancel)

    monkeypatch.setattr(probe_sources, "look_up", after_slow_trace)
    answer = run_json(lab, "trace", CLIENT, target, "--probe").document
    assert (answer.get("outcome"), len(queries)) == (outcome, 1), answer["headline"]


@pytest.mark.taped
@pytest.mark.sample(cases=2)
@pytest.mark.parametrize("options", [(), ("--probe",)])
@pytest.mark.parametrize("peer", [each.key for each in PEERS])
def test_each_endpoint_of_a_headless_service_counts(
    lab: RunningLab, peer: str, options: tuple[str, ...]
) -> None:
    with changed(lab, f"{peer}: iptables -A INPUT -p tcp -j REJECT", f"{peer}: iptables -F INPUT"):
        answer = run_json(lab, "trace", CLIENT, "peers.default:7070", *options)
    assert answer.status == 1 and "1 of 2" in answer.document["headline"]


@pytest.mark.taped
def test_pod_on_the_host_network_queries_from_its_node(lab: RunningLab) -> None:
    spec = {"hostNetwork": True, "dnsPolicy": "ClusterFirstWithHostNet", "nodeName": PEERS[0].node}
    agent = new("v1", "Pod", "agent", "default", spec=spec, status={"phase": "Running"})
    lab.server.store.create(lab.server.catalogue.of("Pod"), agent)
    assert read_outcome(run_json(lab, "trace", "default/agent", "web.default:80").document) == "passes"


def test_snapshot_replays_an_outside_name(lab: RunningLab, tmp_path: Path) -> None:
    file, line = str(tmp_path / "name.kosnap"), f"{CLIENT} example.com:7070"
    main(["--kubeconfig", str(lab.kubeconfig), "snapshot", "save", file, "--connection", line, "--probe"])
    assert main(["--snapshot", file, "trace", line, "--probe"]) == 0


@pytest.mark.taped
def test_probe_that_breaks_off_after_a_failure_is_not_checked(
    lab: RunningLab, monkeypatch: pytest.MonkeyPatch
) -> None:
    words = ("trace", CLIENT, "web.default.svc.cluster.local:80", "--probe")
    with lab.faults.active("http_status", command="tcp 10.96.0.100 80", code=403):
        assert read_outcome(run_json(lab, *words).document) == "passes"
        monkeypatch.delitem(RECORDS, b"web")
        assert run_json(lab, *words).document["outcome"] == "not_checked"
