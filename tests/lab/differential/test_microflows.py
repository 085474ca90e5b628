"""Microflows that are wrong, or just allowed: the simulator traces the same packet as the real ovn-trace, or none."""

from collections.abc import Iterator
from itertools import product

import pytest

from ko_tui.ovn.ovsdb.file import loads
from ko_tui.ovn.simulate.simulator import Simulator
from tests.lab.differential.ovn import ScratchOvn
from tests.lab.differential.ties import ties_as_in
from tests.support.prerequisites import needs_ovn

pytestmark = needs_ovn

MICROFLOWS = [
    "",
    "inport",
    'inport == "p"',
    'inport == "p" &&',
    'inport == "p" && ip4 ip6',
    'inport == "p" && (ip4',
    'inport == "p" && ip4)',
    'inport == "p" & ip4',
    'inport == "p" | ip4',
    'inport == "p',
    "inport == p",
    "inport == 5",
    'inport == "p" && tcp.dst == "x"',
    'inport == "p" && tcp.dst == 70000',
    'inport == "p" && tcp.dst[16] == 1',
    'inport == "p" && tcp.dst[3..1] == 1',
    'inport == "p" && ip.ttl[0] == 1',
    'inport == "p" && tcp.dst',
    'inport == "p" && !tcp.dst && ip4',
    'inport == "p" && !ip4',
    'inport == "p" && ip4 == 0',
    'inport == "p" && ip.proto != 6',
    'inport == "p" && ip.proto < 6',
    'inport == "p" && eth.src < {1, 2}',
    'inport == "p" && ip4.src == 10.0.0.0/24',
    'inport == "p" && ip4.src == 10.0.0.1/33',
    'inport == "p" && ip4.src == 10.0.0',
    'inport == "p" && ip4.src == 0x10.5',
    'inport == "p" && ip6.src == fd00::1::2',
    'inport == "p" && eth.src == 00:11:22:33:44',
    'inport == "p" && tcp.dst == 080',
    'inport == "p" && tcp.dst == 0x',
    'inport == "p" && tcp.dst == 99999999999999999999999',
    'inport == "p" && 1 < tcp.dst > 2',
    'inport == "p" && 1 < tcp.dst < 3 && ip4',
    'inport == "p" && ip4 && tcp && tcp.src > 79 && tcp.src < 81',
    'inport == "p" && ip4 && tcp || udp',
    'inport == "p" && ip4 && (tcp || udp)',
    'inport == "p" && ip4 && icmp',
    'inport == "p" && icmp',
    'inport == "p" && ip4 && ip6',
    'inport == "p" && arp && ip4',
    'inport == "p" && tcp.dst == {80, 443} && ip4',
    'inport == "p" && ip4.src == $nothing',
    'inport == "p" && ip4.src == $set',
    'inport == "p" && ip4.src == $',
    "inport == @nothing",
    'inport == "p" && inport == @group',
    'ip4.src == 10.0.0.1 && inport == @group && ip.ttl < 5',
    'inport == "p" && tcp.dst < 0x10/0xf0',
    'inport == "p" && ip4.src >= 10.0.0.0/24',
    'inport == "p" && $set == arp.spa[1..2]',
    'inport == "p" && pkt.mark[1..2] == 0x10/0xf0',
    'inport == "p" && icmp4.type == 0x10/0xf0',
    'inport == "p" && ct_state == 0x8121 && ip4',
    'inport == "p" && !is_chassis_resident("p")',
    'inport == "p" && (ct.trk || rarp || inport == "" || inport == "p")',
    'inport == "p" && ((tcp.dst == 64 || icmp || reg1 == 8) && rarp)',
    'inport == "p" && (ip4 || ip6) && ip6.dst == fd00::1 && (udp || tcp) && tcp.dst == 80',
    'inport == "p" && igmp && ct_mark >= 70000 && nd.target != fe80::/64',
    'inport == "p" && arp.tpa != 255.255.255.255 && 0 < arp.sha < 0a:00:00:00:00:01',
    'inport == "p" && tcp.dst != {80, 443} && ip4',
    'inport == "p" || inport == "p"',
    'inport == "p" && {10.0.0.0/24, 10.0.0.1} == arp.spa',
    'inport == "p" && ip.later_frag && nd_na',
    'inport == "p" && ip.later_frag && icmp4',
    'inport == "p" && ip.later_frag && ip6 && udp',
    'inport == {"p", "q"}',
    'inport == "p" && inport == "q"',
    'inport == "p" && is_chassis_resident("p")',
    'inport == "p" && is_something("p")',
    'inport == "p" && ip4.src == 1.2.3.4 && ip4.src == 1.2.3.5',
    'inport == "p" && ip4.src != 1.2.3.4 && ip4.src == 1.2.3.5',
    'inport == "p" && vlan.vid == 5 && ip4',
    'inport == "p" && ip.is_frag && ip4 && udp',
    'inport == "p" && ip.first_frag && ip4 && udp',
    'inport == "p" && nd && icmp6.type == 135',
    'inport == "p" && nd',
    'inport == "p" && ct.new && ip4',
    'inport == "p" && ct_state == 0x21 && ip4',
    'inport == "p" && reg0[3..4] == 2 && xxreg1 == 5 && ip4',
    'inport == "p" && ip.dscp == 10 && ip.ecn == 1 && ip4 && ip.ttl == 3',
    'inport == "p" && pkt.mark == 7 && ct_mark == 3 && ct_label == 9 && ip4',
    'inport == "p" && ip6.label == 5 && ip6 && sctp.dst == 80',
    'inport == "p" && eth.type == 0x8847',
    'inport == "p" && outport == "q" && ip4',
    'inport == "p" && flags.loopback && ip4',
    'inport == "p" && 0',
    'inport == "p" && 1',
    'inport == "p" && 2',
    'inport == "p" && ip4 // comment',
    'inport == "p" && ip4 /* comment */',
    'inport == "p" && ip4 /* comment',
    'inport == "p" # ip4',
    "inport = p",
    'inport == "p" && tcp = 1',
    'inport == "p" && !ip4.src == 1.2.3.4',
    'inport == "p" && !(ip4.src == 1.2.3.4)',
    'inport == "p" && eth.type == 0x8848 && eth.src == 00:11:22:33:44:55',
    'inport == "p" && eth.type == 0x8035',
    'inport == "p" && rarp && arp.op == 3',
    'inport == "p" && vlan.tci == 0xf00a && arp.op == 2 && arp.spa == 1.2.3.4',
    'inport == "p" && vlan.tci == 5 && ip6',
    'inport == "p" && ip4 && ip.proto == 2',
    'inport == "p" && ip6 && ip.proto == 1',
    'inport == "p" && ip4 && ip.proto == 58 && ip.frag == 3',
    'inport == "p" && ip4 && tcp.flags == 0xfff',
    'inport == "p" && ip4 && tcp.flags == 0x112',
    'inport == "p" && ct_state == 0xff && ip6 && udp',
    'inport == "p" && nd_ns && nd.target == fd00::1 && nd.sll == 00:00:00:00:00:09',
    'inport == "p" && nd_na && nd.target == fd00::1 && nd.tll == 00:00:00:00:00:09',
]  # fmt: skip


@pytest.fixture(scope="module")
def cluster() -> Iterator[tuple[ScratchOvn, Simulator]]:
    with ScratchOvn() as ovn:
        ovn.nbctl("ls-add", "s", "--", "lsp-add", "s", "p", "--", "lsp-add", "s", "q")
        ovn.nbctl("create", "Address_Set", "name=set", "addresses=10.0.0.1,10.0.0.2", "--",
                  "pg-add", "group", "p", "q")  # fmt: skip
        ovn.settle()
        yield ovn, Simulator(loads(ovn.southbound(), "southbound"))


# The rest of the packet decides, which ovn-trace does not see. Since 24.03 it drops an address that a network beside it
# holds.
TAKEN = {
    'inport == "p" && {10.0.0.0/24, 10.0.0.1} == arp.spa',
    'inport == "p" && (ct.trk || rarp || inport == "" || inport == "p")',
    'inport == "p" || inport == "p"',
}


@pytest.mark.sample(cases=75)
@pytest.mark.parametrize(
    ("datapath", "microflow"),
    [*product(["s", None], MICROFLOWS), (None, 'inport == "nobody" && ip4'), (None, "ip4")],
)
def test_the_same_packet(datapath: str | None, microflow: str, cluster: tuple[ScratchOvn, Simulator]) -> None:
    ovn, simulator = cluster
    real = ovn.trace([*([datapath] if datapath else []), microflow])
    with ties_as_in(real.stdout, simulator):
        made = simulator.run(datapath, microflow)
    if made.failed:
        assert made.text.startswith(("error parsing flow: ", "unknown "))
        assert not real.stdout.startswith("# ")
    elif microflow not in TAKEN:
        assert made.text == real.stdout
