"""Ports that count as alike must send alike: random clusters, and every packet from both ports of a pair."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import pairwise
from random import Random

import pytest

from ko_tui.ovn.ovsdb.file import loads
from ko_tui.ovn.simulate.equivalence import EquivalenceClasses
from ko_tui.ovn.simulate.flow_index import Step
from ko_tui.ovn.simulate.options import SimulationOptions
from ko_tui.ovn.simulate.simulator import Simulator, simulate_in_network
from tests.differential.cluster import Maker
from tests.differential.model import Cluster, Nic
from tests.differential.ovn import ScratchOvn

PORTS = 5  # more on each switch, of few kinds
SERVICES = ("tcp.dst == 80", "tcp.dst == 22", "udp.dst == 53", "icmp4.type == 8")


def add_ports(ovn: ScratchOvn, cluster: Cluster, maker: Maker) -> None:
    for index, switch in enumerate(name for name in cluster.switches if name != "ext"):
        for number in range(PORTS):
            nic = Nic(f"{switch}-q{number}", switch, maker.next_mac(), f"10.{index + 1}.0.{number + 40}", "")
            text = f"{nic.mac} {nic.v4}"
            ovn.nbctl("lsp-add", switch, nic.name, "--", "lsp-set-addresses", nic.name, text)
            if number % 2:
                ovn.nbctl("lsp-set-port-security", nic.name, text)
            ovn.sbctl("lsp-bind", nic.name, maker.random.choice(("ch1", "ch2")))
            cluster.nics.append(nic)
    ovn.settle()


def pairs(likeness: EquivalenceClasses, cluster: Cluster, towards: str) -> Iterator[tuple[Nic, Nic]]:
    nodes = likeness.nodes_of([towards])
    alike: dict[object, list[Nic]] = {}
    for nic in cluster.nics:
        if (common := likeness.signature(nic.name, nodes)) is not None and towards != nic.v4:
            alike.setdefault(common, []).append(nic)
    for group in alike.values():
        yield from pairwise(group)


def ends(
    simulator: Simulator, cluster: Cluster, nic: Nic, to: str, service: str
) -> tuple[list[object], list[Step]]:
    """How the packet ends: as ovn-trace has it and in the network, the sender called so; and the tables visited."""
    near = next((n for n in cluster.nics if n.v4 == to and n.switch == nic.switch), None)
    mac = near.mac if near else next(iter(cluster.router_macs.get(nic.switch, ())), "0a:00:00:00:00:ff")
    packet = (
        f'inport == "{nic.name}" && eth.src == {nic.mac} && eth.dst == {mac} && ip4.src == {nic.v4} && '
        f"ip4.dst == {to} && ip.ttl == 64 && {service}"
    )
    plain = simulator.run(None, packet, SimulationOptions(("new",) * 6))
    found: list[object] = []
    steps: list[Step] = []
    for made in (plain, simulate_in_network(simulator, plain, begins=True)):
        if made is not None:
            steps += made.steps
            trace = made.trace()
            outputs = sorted("sender" if port == nic.name else port for port in trace.outputs)
            found.append((trace.verdict, outputs, [end.stage and end.stage.name for end in trace.outcomes]))
    return found, steps


@pytest.mark.sample(every=3)
@pytest.mark.parametrize("seed", range(4))
def test_alike_ports_send_alike(seed: int) -> None:
    random = Random(seed)
    with ScratchOvn() as ovn:
        maker = Maker(ovn, random)
        cluster = maker.make()
        add_ports(ovn, cluster, maker)
        simulator = Simulator(loads(ovn.southbound(), "southbound"))
    places = [nic.v4 for nic in cluster.nics] + cluster.addresses + [vip for vip, _, _ in cluster.vips]
    addresses = {nic.name: [a for a in (nic.v4, nic.v6, nic.mac) if a] for nic in cluster.nics}
    likeness = EquivalenceClasses(simulator.index, addresses)
    compared = 0
    for to in random.sample([place for place in places if ":" not in place], 8):
        for one, other in pairs(likeness, cluster, to):
            for service in SERVICES:
                told, steps = ends(simulator, cluster, one, to, service)
                met = likeness.dependencies(one.name, steps)
                if likeness.membership(one.name, met) == likeness.membership(other.name, met):
                    there, _ = ends(simulator, cluster, other, to, service)
                    assert told == there, (one.name, other.name, to, service)
                    compared += 1
    assert compared
