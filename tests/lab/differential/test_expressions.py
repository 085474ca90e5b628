"""Random expressions, right and wrong ones: as microflows, and as the matches of logical flows."""

import json
import re
from random import Random

from ko_tui.ovn.ovsdb.file import loads
from ko_tui.ovn.simulate.simulator import Simulator
from tests.lab.differential.ovn import ScratchOvn
from tests.support.prerequisites import needs_ovn

# ruff: noqa: SIM905 (words are easier to read than a list of strings)
pytestmark = needs_ovn

_NUMBERS = (
    "ip.proto ip.ttl ip.dscp tcp.src tcp.dst udp.dst sctp.dst icmp4.type icmp6.code arp.op eth.type vlan.vid vlan.tci "
    "tcp.flags reg0 xreg0 xxreg0 ct_mark ct_label ct_state pkt.mark ip.frag ip6.label"
).split()
_PREDICATES = (
    "ip ip4 ip6 tcp udp sctp icmp icmp4 icmp6 arp rarp nd nd_ns nd_na nd_rs eth.bcast eth.mcast ip4.mcast ip6.mcast "
    "ip.is_frag ip.later_frag vlan.present ct.new ct.trk igmp flags.loopback 1 0"
).split()
_ADDRESSES = {
    "ip4.src": ("10.0.0.1", "10.0.0.0/24", "0", "$set", "255.255.255.255"),
    "arp.tpa": ("10.0.0.2", "1.2.3.4/255.0.255.0", "$set"),
    "ip6.dst": ("fd00::1", "fe80::/64", "::", "ff02::1"),
    "nd.target": ("fd00::1", "fd00::2"),
    "eth.dst": ("0a:00:00:00:00:01", "ff:ff:ff:ff:ff:ff", "01:00:00:00:00:00/01:00:00:00:00:00", "0"),
    "arp.sha": ("0a:00:00:00:00:01", "0"),
}
_PORTS = (
    'inport == "p"',
    'inport == "q"',
    'inport == {"p", "q"}',
    'outport == "q"',
    "inport == @group",
    'inport == ""',
)
_VALUES = "0 1 2 6 17 58 64 80 443 0x800 0x86dd 255 4095 65535 1/1 0x10/0xf0 70000".split()


def expression(random: Random, depth: int = 0) -> str:
    """Some terms joined, now and then with parentheses, negation and what OVN does not take."""
    joint = random.choice((" && ", " && ", " && ", " || "))
    terms = []
    for _ in range(random.choice((1, 2, 2, 3, 4))):
        if depth < 3 and random.random() < 0.15:
            terms.append(f"{'!' if random.random() < 0.15 else ''}({expression(random, depth + 1)})")
        else:
            terms.append(_term(random))
    return joint.join(terms)


def _term(random: Random) -> str:
    kind = random.random()
    if kind < 0.35:
        return ("!" if random.random() < 0.1 else "") + random.choice(_PREDICATES)
    if kind < 0.42:
        return random.choice(_PORTS)
    field, values = random.choice([*_ADDRESSES.items(), *((n, _VALUES) for n in random.sample(_NUMBERS, 12))])
    value = random.choice(values)
    if random.random() < 0.15:
        value = "{" + ", ".join(random.choice(values) for _ in range(random.randint(1, 3))) + "}"
    if random.random() < 0.12:
        field += random.choice(("[0]", "[0..3]", "[1..2]", "[4..2]", "[40]"))
    if random.random() < 0.06:
        return f"{random.choice(values)} {random.choice(('<', '<='))} {field} < {random.choice(values)}"
    return f"{field} {random.choice(('==',) * 8 + ('!=', '<', '>='))} {value}"


def test_random_microflows_are_read_alike() -> None:
    random = Random(7)
    with ScratchOvn() as ovn:
        _switch(ovn)
        simulator = Simulator(loads(ovn.southbound(), "southbound"))
        read = 0
        for _ in range(150):
            text = expression(random)
            microflow = f'inport == "p" && ({text})' if " || " in text else f'inport == "p" && {text}'
            real = ovn.trace(["s", microflow], seconds=5)
            if real.returncode == 0:
                made = simulator.run("s", microflow)
                if made.failed:
                    # ovn-trace takes a comparison that leaves one value: ip4.src >= 255.255.255.255.
                    assert real.stdout.startswith("error") or re.search("[<>!]", microflow), microflow
                elif "ambiguous" in real.stdout:
                    assert " || " in microflow  # what the rest of the packet decides
                else:
                    assert made.text == real.stdout, microflow
                read += not made.failed
        assert read > 10


def test_random_matches_are_hit_alike() -> None:
    """Twenty tables of flows that anybody may have written: the same one is hit in each."""
    random = Random(3)
    with ScratchOvn() as ovn:
        _switch(ovn)
        ovn.stop_northd()
        datapath = (ovn.sbctl("--bare", "--columns=_uuid", "find", "Datapath_Binding") or "").strip()
        ovn.sbctl("--all", "destroy", "Logical_Flow")
        for table in range(20):
            words: list[str] = []
            for priority, match in enumerate(["1", *(expression(random) for _ in range(15))]):
                words += ["--", "create", "Logical_Flow", f"logical_datapath={datapath}", "pipeline=ingress",
                          f"table_id={table}", f"priority={priority}", f"match={json.dumps(match)}",
                          'actions="next;"']  # fmt: skip
            assert ovn.sbctl(*words) is not None
        simulator = Simulator(loads(ovn.southbound(), "southbound"))
        for rest in (
            "ip4.src == 10.0.0.1 && ip4.dst == 10.0.0.2 && ip.ttl == 64 && tcp.dst == 80 && tcp.flags == 2",
            "ip4.src == 10.0.0.9 && udp.dst == 443 && ct_state == 0x21",
            "ip6.src == fe80::1 && ip6.dst == fd00::1 && nd_ns && nd.target == fd00::1",
            "arp.op == 1 && arp.tpa == 10.0.0.2 && eth.dst == ff:ff:ff:ff:ff:ff",
            "vlan.vid == 2 && ip4 && sctp.dst == 64 && reg0 == 80",
        ):
            microflow = f'inport == "p" && {rest}'
            real = ovn.trace(["s", microflow], seconds=5)
            assert real.returncode == 0, real.stderr[-500:]
            assert simulator.run("s", microflow).text == real.stdout


def _switch(ovn: ScratchOvn) -> None:
    ovn.nbctl(
        "ls-add", "s", "--", "lsp-add", "s", "p", "--", "lsp-add", "s", "q", "--", "pg-add", "group", "p", "q"
    )
    ovn.nbctl("create", "Address_Set", "name=set", "addresses=10.0.0.1,10.0.0.2")
    ovn.settle()
