"""With Kube-OVN's own tables of nftables, a connection gets the source address that the kernel gives it.

The tables were listed by nft 1.1.7, after it loaded the output of Kube-OVN's renderer (commit 098a22cf).
"""

import json
from collections.abc import Iterator
from itertools import product

import pytest

from ko_tui.backend.model.facts.stack import Stack
from ko_tui.backend.model.model import Model
from ko_tui.backend.network.nodes.kernel import NodeKernel, _forwarding_problems, _nat_problems
from tests.support.folders import FIXTURES
from tests.support.linux_node import Flow, Network, linux_network, outcome

ADDRESSES = {
    "outside": ("172.18.0.1", "fc00:18::1"),
    "node": ("172.18.0.12", "fc00:18::12"),
    "other node": ("172.18.0.13", "fc00:18::13"),
    "ovn0": ("100.64.0.2", "fd00:100:64::2"),
    "egress": ("172.18.0.20", "fc00:18::20"),
    "service": ("10.96.0.10", "fd00:10:96::10"),
    "pod": ("10.16.0.8", "fd00:10:16::8"),
    "policy forward": ("10.16.0.9", "fd00:10:16::9"),
    "centralized": ("10.16.1.8", "fd00:10:16::1:8"),
    "policy nat": ("10.16.1.9", "fd00:10:16::1:9"),
    "tproxy": ("10.16.2.8", "fd00:10:16::2:8"),
}
PODS = ("pod", "policy forward", "centralized", "policy nat")
SERVICES = (("service", 80), ("service", 81), ("node", 30080), ("node", 30081), ("node", 30082))
CONNECTIONS = [
    *product(("outside", "other node", "node", "ovn0", "policy forward"), SERVICES),
    *product(PODS, [("outside", 8080), ("outside", 0)]),
    *product(("outside", "node"), [("pod", 8080), ("pod", 0)]),
]
_ONLY_TCP = {"match": {"op": "==", "left": {"meta": {"key": "l4proto"}}, "right": "tcp"}}


@pytest.fixture
def network() -> Iterator[Network]:
    with linux_network() as made:
        is_old = " v1.0." in made.change("nft -v")  # it needs a protocol before a port of conntrack
        for family in ("ip", "ip6"):
            listing = json.loads((FIXTURES / f"node_rules/kube-ovn.{family}.json").read_text())
            for item in listing["nftables"]:
                if is_old and "proto-dst" in str(item):
                    item["rule"]["expr"].insert(0, _ONLY_TCP)
            made.change(f"nft -j -f - <<'END'\n{json.dumps(listing)}\nEND")
        yield made


def add_services(network: Network, family: str, address: dict[str, str]) -> None:
    rules = "".join(
        f"tcp dport {{ {ports} }} dnat to {f'[{address[pod]}]' if family == 'ip6' else address[pod]}:8080;"
        for ports, pod in (("80, 81, 30080, 30082", "pod"), ("30081", "centralized"))
    )
    for hook in ("prerouting", "output"):
        network.change(
            f"nft 'table {family} kube-proxy {{ chain {hook} {{ type nat hook {hook} priority -100; {rules} }}; }}'"
        )
    for host, name in (("node", "egress"), ("client", "other node")):
        network.change(f"ip addr add {address[name]} dev eth0 nodad preferred_lft 0", host)
    network.change("sysctl net.ipv6.ip_nonlocal_bind=1", "server")


@pytest.mark.sample(cases=1)
@pytest.mark.parametrize("family", ["ip", "ip6"])
def test_the_source_is_that_of_real_packets(network: Network, family: str) -> None:
    address = {name: both[family == "ip6"] for name, both in ADDRESSES.items()}
    add_services(network, family, address)
    wrong = []
    for source, (destination, port) in CONNECTIONS:
        host = "server" if source in PODS else "node" if source in ("node", "ovn0") else "client"
        flow = Flow(host, address[destination], port, "tcp" if port else "icmp", address[source])
        record = network.predict(flow, "")
        assert network.connects(flow), flow
        translated = [step.text.split()[-1] for step in record.request if step.text.startswith("SNAT")]
        is_same = not port or network.peer == (translated or [flow.source])[0]
        if outcome(record) != "works" or not is_same or record.detour:
            wrong.append((flow, outcome(record), translated, network.peer, bool(record.detour)))
    assert not wrong, "\n".join(map(str, wrong))
    assert outcome(network.predict(Flow("client", address["tproxy"]), "")) == "unread"


@pytest.mark.parametrize(
    ("change", "keys"),
    [
        ("true", []),
        ("iptables -t nat -N OVN-POSTROUTING", []),
        ("nft flush table ip kube-ovn", ["node.no_nat_rules"]),
        ("sysctl net.ipv6.conf.all.forwarding=0", ["kernel.no_forwarding"]),
    ],
)
def test_the_checks_of_a_node(network: Network, change: str, keys: list[str]) -> None:
    network.change(change)
    node = Stack(Model(None), "node", "", 4), NodeKernel("node", "node")
    assert [problem.key for problem in (*_nat_problems(*node), *_forwarding_problems((4, 6), *node))] == keys
