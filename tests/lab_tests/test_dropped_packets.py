"""Dropped packets one by one: each with its sender, receiver and rule."""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Iterator
from dataclasses import dataclass, field

import pytest

from ko_tui.backend.cluster.options import SessionOptions
from ko_tui.backend.drops.packets import DroppedPacket
from ko_tui.backend.drops.sampling import SamplingSummary, sample_dropped_packets
from ko_tui.backend.operations.temporary.drop_sampling import plan_sampling
from ko_tui.backend.session import open_session
from ko_tui.backend.source import Cancel
from ko_tui.ovn.explain.objects import owner_label
from tests.lab.cluster import Lab
from tests.lab.places import until
from tests.lab.running import RunningLab
from tests.lab_tests.test_drops import KINDS, PACKETS, Kind, rules, send

pytestmark = pytest.mark.lab
SEND = """import socket, sys
host, port = sys.argv[1].split(":")
socket.socket(socket.AF_INET, socket.SOCK_DGRAM).sendto(sys.argv[2].encode(), (host, int(port)))"""
ENDS = {
    "NetworkPolicy ingress": ("default/server", "prod/api-6b9f7", "icmp"),
    "NetworkPolicy egress": ("default/web-0", "default/client", "icmp"),
    "security group": ("default/server", "prod/db-0:22", "tcp"),
    "subnet ACL": ("default/multi", "default/multi-peer", "icmp"),
    "port security": ("default/server (10.16.0.99)", "default/client", "icmp"),
    "no route": ("vpc2/tenant-a", "198.51.100.1", "icmp"),
    "TTL": ("vpc2/tenant-a", "198.51.100.1", "udp"),
    "unknown destination": ("default/server", "10.16.0.200", "icmp"),
    "Service without endpoints": ("default/server", "svc/default/empty:80", "tcp"),
    "default drop": ("0.0.0.0", "0.0.0.0", "ip proto 0"),
}


@dataclass
class Watching:
    """Packets as they come; ``result`` once it is over."""

    packets: list[DroppedPacket] = field(default_factory=list)
    texts: list[str] = field(default_factory=list)
    result: SamplingSummary | None = None
    foreign: int = 0  # datagrams that another process has sent to a listener

    def named(self, kind: Kind) -> int:
        """How many packets have the ends, the rule, the object and the node of their kind."""
        wanted = (*ENDS[kind.name], kind.reason, kind.object, kind.node)
        return sum(
            (p.source, p.destination, p.protocol, p.reason, owner_label(p.owner), p.node) == wanted
            for p in tuple(self.packets)
        )


@contextlib.contextmanager
def receiving(lab: RunningLab) -> Iterator[Watching]:
    """Have the packets that a lab drops received in a thread; at the end the configuration is as before."""
    seen, cancel = Watching(), Cancel()
    options = SessionOptions(kubeconfig=str(lab.kubeconfig), context="admin", mode="allow-write")
    session = open_session(options)
    plan = plan_sampling(session)

    def watch() -> None:
        seen.result = sample_dropped_packets(
            session, plan, cancel=cancel, on_packets=seen.packets.extend, on_text=seen.texts.append
        )

    thread = threading.Thread(target=watch)
    thread.start()
    try:
        until(lambda: "receiving from 3 of 3 nodes" in seen.texts or not thread.is_alive(), "the samples")
        yield seen
    finally:
        cancel.cancel()
        thread.join()
        session.close()


@pytest.fixture(scope="module")
def watching(running_lab: RunningLab, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Watching]:
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("XDG_STATE_HOME", str(tmp_path_factory.mktemp("state")))
        with rules(running_lab.cluster), receiving(running_lab) as seen:
            yield seen
    result = seen.result
    assert result is not None and not result.failed and not result.left and not result.lost
    # A record that comes before its template cannot be read either.
    ignored = sum(int(text.split()[0]) for text in seen.texts if text.endswith("other datagrams ignored"))
    assert ignored >= seen.foreign


def test_packets_that_leave_by_a_tunnel_are_no_drops(watching: Watching, lab_cluster: Lab) -> None:
    """OVN drops them behind the tunnel, in the table of the ports on their node."""
    watching.packets.clear()
    assert lab_cluster.ping("default/client", "10.16.0.12")
    send(lab_cluster, KINDS[0])
    until(lambda: any(packet.reason == "acl" for packet in watching.packets), "a drop behind them")
    assert not [packet for packet in watching.packets if packet.reason == "no_local_port"]


def test_another_process_sends_to_the_listener(watching: Watching, lab_cluster: Lab) -> None:
    place = lab_cluster.node_place(KINDS[0].node)
    target = place.run("ovs-vsctl", "--bare", "--columns=targets", "list", "IPFIX").stdout.strip().strip('"')
    for text in ("x", "GET / HTTP/1.1", "\n" * 40):
        place.run("python3", "-c", SEND, target, text)
        watching.foreign += 1
    watching.packets.clear()
    send(lab_cluster, KINDS[0])
    until(lambda: watching.named(KINDS[0]) >= PACKETS, "the packets behind them", 10)


@pytest.mark.sample(every=3)
@pytest.mark.parametrize("kind", KINDS, ids=lambda kind: kind.name)
def test_each_packet_is_named(watching: Watching, lab_cluster: Lab, kind: Kind) -> None:
    watching.packets.clear()
    send(lab_cluster, kind)
    until(lambda: watching.named(kind) >= PACKETS, f"the packets as {ENDS[kind.name]}")
