"""Real packets confirm the tables of port security, conntrack and NAT. Running this module records their database."""

import gzip
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from random import Random

from ko_tui.ovn.ovsdb.file import loads
from ko_tui.ovn.simulate.simulator import Simulator
from tests.lab.differential.dataplane import DataPlane
from tests.lab.differential.layout import lay_out
from tests.lab.differential.real import fate
from tests.support.packet_tables import CLUSTER, DATABASE, EXCHANGES, Packet, simulated
from tests.support.prerequisites import needs_dataplane

pytestmark = needs_dataplane


@contextmanager
def cluster() -> Iterator[DataPlane]:
    with DataPlane() as ovn:
        assert not lay_out(ovn, CLUSTER, Random(1))
        ovn.plug(loads(ovn.southbound(), "southbound").table("Port_Binding").rows())
        yield ovn


def sent(ovn: DataPlane, simulator: Simulator, packets: Sequence[Packet]) -> Iterator[str]:
    """Yield the arrival of each real packet. The simulator only turns its microflow into fields."""
    ovn.forget()
    for tag, packet in enumerate(packets, 1):
        state = simulator.run(None, packet.microflow).steps[0].state
        yield packet.arrival(fate(state, tag, ovn.send(packet.sender, state, tag), packet.sender).deliveries)


def test_real_packets_and_the_simulator_agree_with_the_tables() -> None:
    expected = {name: [packet.arrives for packet in packets] for name, packets in EXCHANGES.items()}
    with cluster() as ovn:
        simulator = Simulator(loads(ovn.southbound(), "southbound"))
        assert {name: list(sent(ovn, simulator, packets)) for name, packets in EXCHANGES.items()} == expected
    assert {name: simulated(simulator, packets) for name, packets in EXCHANGES.items()} == expected


if __name__ == "__main__":
    with cluster() as recorded:
        DATABASE.write_bytes(gzip.compress(recorded.southbound(), mtime=0))
