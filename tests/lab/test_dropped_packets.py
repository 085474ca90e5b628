"""Dropped packets one by one: each with its sender, receiver and rule."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.support.drop_samples import ENDS, Watching, receiving
from tests.support.drop_traffic import KINDS, PACKETS, Kind, rules, send
from tests.support.lab.cluster import Lab
from tests.support.lab.places import until
from tests.support.lab.running import RunningLab

pytestmark = pytest.mark.lab
SEND = """import socket, sys
host, port = sys.argv[1].split(":")
socket.socket(socket.AF_INET, socket.SOCK_DGRAM).sendto(sys.argv[2].encode(), (host, int(port)))"""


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
