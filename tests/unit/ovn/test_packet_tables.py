"""The simulator does with each packet of the tables what Open vSwitch does."""

import gzip

import pytest

from ko_tui.ovn.ovsdb.file import loads
from ko_tui.ovn.simulate.simulator import Simulator
from tests.support.packet_tables import DATABASE, EXCHANGES, simulated


@pytest.fixture(scope="module")
def simulator() -> Simulator:
    return Simulator(loads(gzip.decompress(DATABASE.read_bytes()), DATABASE.name))


@pytest.mark.parametrize("name", EXCHANGES)
def test_each_packet_arrives_as_the_real_one(name: str, simulator: Simulator) -> None:
    packets = EXCHANGES[name]
    assert simulated(simulator, packets) == [packet.arrives for packet in packets]
