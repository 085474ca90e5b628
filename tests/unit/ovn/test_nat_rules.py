"""The NAT rules of a gateway, as iptables-save(8) prints them with counters."""

from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace
from typing import Any

import pytest

from ko_tui.backend.access.cluster.cache import TtlCache
from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.access.objects import KubeObject, Metadata
from ko_tui.backend.access.source import PodRef, ProgramStartError
from ko_tui.backend.model.facts.iptables import read_iptables
from ko_tui.backend.network.gateways.pods import read_nat_rules
from ko_tui.ovn.linux.netfilter import translating_rule
from ko_tui.ovn.linux.packet import KernelPacket
from ko_tui.ovn.output.nat_rules import read_rules, read_shared_rules
from ko_tui.ovn.packet import split_port

HAIRPIN = "-o eth0 -m mark --mark 0x1/0x1 -m conntrack --ctstate DNAT --ctorigdst 203.0.113.7"
SAVED = f"""\
*nat
:PREROUTING ACCEPT [4:240]
[4:240] -A PREROUTING -j DNAT_FILTER
[4:240] -A POSTROUTING -s 10.0.9.0/24 -j RETURN
[9:540] -A POSTROUTING -j SNAT_FILTER
[4:240] -A DNAT_FILTER -j EXCLUSIVE_DNAT
[3:180] -A DNAT_FILTER -j SHARED_DNAT
[1:60] -A EXCLUSIVE_DNAT -d 203.0.113.7/32 -j DNAT --to-destination 10.0.1.7
[2:120] -A SHARED_DNAT -d 203.0.113.8/32 -p tcp -m tcp --dport 8022 -j DNAT --to-destination 10.0.1.8:22
[0:0] -A SNAT_FILTER -j EXCLUSIVE_SNAT
[9:540] -A SNAT_FILTER -j SHARED_SNAT
[5:300] -A EXCLUSIVE_SNAT -s 10.0.1.7/32 -j SNAT --to-source 203.0.113.7
[0:0] -A SHARED_SNAT -m statistic --mode random --probability 0.5 -j SNAT --to-source 203.0.113.99
[0:0] -A SHARED_SNAT ! -s 10.0.0.0/8 -o net1 -j SNAT --to-source 203.0.113.98
[4:240] -A SHARED_SNAT -s 10.0.1.0/24 -o net1 -j SNAT --to-source 203.0.113.8 --random-fully
[0:0] -A SNAT_FILTER -j HAIRPIN_SNAT
[0:0] -A HAIRPIN_SNAT {HAIRPIN} -j SNAT --to-source 203.0.113.7
COMMIT
"""


@pytest.mark.parametrize(
    ("chain", "flow", "to"),
    [
        ("PREROUTING", KernelPacket("192.0.2.1", "203.0.113.7", "icmp", 0), "10.0.1.7"),
        ("PREROUTING", KernelPacket("192.0.2.1", "203.0.113.8", "tcp", 8022), "10.0.1.8:22"),
        ("PREROUTING", KernelPacket("192.0.2.1", "203.0.113.8", "udp", 8022), ""),
        ("PREROUTING", KernelPacket("192.0.2.1", "203.0.113.8", "tcp", 80), ""),
        ("POSTROUTING", KernelPacket("10.0.1.7", "192.0.2.1", "tcp", 443, "net1"), "203.0.113.7"),
        ("POSTROUTING", KernelPacket("10.0.1.9", "192.0.2.1", "tcp", 443, "net1"), "203.0.113.8"),
        ("POSTROUTING", KernelPacket("10.0.1.9", "10.0.2.1", "tcp", 443, "eth0"), ""),
        ("POSTROUTING", KernelPacket("10.0.9.9", "192.0.2.1", "tcp", 443, "net1"), ""),
        ("POSTROUTING", KernelPacket("10.0.3.9", "192.0.2.1", "tcp", 443, "net1"), ""),
        (
            "POSTROUTING",
            KernelPacket("10.0.3.9", "10.0.1.7", "tcp", 443, "eth0", "203.0.113.7", 1),
            "203.0.113.7",
        ),
        ("POSTROUTING", KernelPacket("10.0.3.9", "10.0.1.7", "tcp", 443, "eth0", "203.0.113.7"), ""),
        ("POSTROUTING", KernelPacket("10.0.3.9", "10.0.1.7", "tcp", 443, "eth0", "203.0.113.8", 1), ""),
    ],
)
def test_the_rule_that_translates(chain: str, flow: KernelPacket, to: str) -> None:
    rule = translating_rule(read_rules(SAVED), chain, flow)
    assert (rule.to[0] if rule else "") == to


def test_a_rule_has_its_counter() -> None:
    rule = translating_rule(
        read_rules(SAVED), "PREROUTING", KernelPacket("192.0.2.1", "203.0.113.8", "tcp", 8022)
    )
    assert rule is not None and rule.packets == 2


SHARED = """\
{"nftables": [{"metainfo": {"version": "1.0.6", "release_name": "Lester Gooch #5", "json_schema_version": 1}},
{"table": {"family": "ip", "name": "kube-ovn", "handle": 1}},
{"map": {"family": "ip", "name": "service-ips", "table": "kube-ovn",
 "type": ["ipv4_addr", "inet_proto", "inet_service"], "handle": 2, "map": "verdict",
 "elem": [[{"concat": ["203.0.113.20", "udp", 53]}, {"goto": {"target": "dnat-1"}}],
  [{"concat": ["203.0.113.20", "tcp", 8023]}, {"goto": {"target": "dnat-2"}}]]}},
{"chain": {"family": "ip", "table": "kube-ovn", "name": "dnat-2", "handle": 4}},
{"rule": {"family": "ip", "table": "kube-ovn", "chain": "dnat-2", "handle": 6, "expr": [
 {"match": {"op": "==", "left": {"meta": {"key": "l4proto"}}, "right": "tcp"}},
 {"dnat": {"family": "ip", "addr": {"map": {"key": {"numgen": {"mode": "random", "mod": 2, "offset": 0}},
  "data": {"set": [[0, {"concat": ["10.16.0.10", 8080]}], [1, {"concat": ["10.16.0.11", 8081]}]]}}}}}]}}]}
"""


def test_a_port_with_several_backends() -> None:
    rules = read_shared_rules(SHARED)
    rule = translating_rule(rules, "PREROUTING", KernelPacket("192.0.2.1", "203.0.113.20", "tcp", 8023))
    assert rule is not None and rule.to == ("10.16.0.10:8080", "10.16.0.11:8081")
    assert (
        translating_rule(rules, "PREROUTING", KernelPacket("192.0.2.1", "203.0.113.20", "udp", 8023)) is None
    )


@pytest.mark.parametrize("shared", ["", "absent", SHARED], ids=["no nft", "no table", "table"])
def test_the_rules_of_a_gateway(shared: str) -> None:
    """Both kinds of rules are read; an older gateway has no nft, or no table of shared rules."""

    def run(pod: PodRef, argv: tuple[str, ...], **_: Any) -> CommandRun:
        if argv[0] == "nft" and not shared:
            raise ProgramStartError("executable file not found", "")
        if argv[0] == "nft":
            missing = shared == "absent"
            error = "Error: No such file or directory" if missing else ""
            return CommandRun(argv, pod, "" if missing else shared, error, exit_code=int(missing))
        return CommandRun(argv, pod, SAVED if argv[0] == "iptables-nft-save" else "", exit_code=0)

    with ThreadPoolExecutor(2) as pool:
        cluster: Any = SimpleNamespace(live=True, pool=pool, run=run, cache=TtlCache())
        rules = read_nat_rules(cluster, KubeObject(Metadata(name="gateway")))
    own = len(read_rules(SAVED))
    assert len(rules) == (own + (shared == SHARED))


@pytest.mark.parametrize(
    ("message", "status", "is_root"),
    [
        ("# Warning: iptables-legacy tables present", 0, True),
        ("Could not fetch rule set generation id: Invalid argument", 4, True),
        ("", 0, False),
    ],
)
def test_a_legacy_table_is_read_without_naming_it(message: str, status: int, is_root: bool) -> None:
    nat = "*nat\n[0:0] -A POSTROUTING -j MASQUERADE\nCOMMIT\n"
    pod = PodRef("kube-system", "gateway", "")

    def run(*argv: str) -> CommandRun:
        if argv == ("iptables-legacy-save", "-c"):
            return CommandRun(argv, pod, f"*mangle\n[0:0] -A POSTROUTING -j ACCEPT\nCOMMIT\n{nat}")
        return require_success(CommandRun(argv, pod, "", message, status))

    assert read_iptables(run, 4, ("nat",), is_root=is_root) == nat


def test_an_address_with_its_port() -> None:
    texts = ("10.0.1.8:22", "10.0.1.8", "[fd00::8]:22", "fd00::8")
    assert [split_port(text) for text in texts] == [
        ("10.0.1.8", "22"),
        ("10.0.1.8", ""),
        ("fd00::8", "22"),
        ("fd00::8", ""),
    ]
