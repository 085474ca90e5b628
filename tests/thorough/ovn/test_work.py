"""Rules that need too many steps get no result, and those of a large cluster stay below the limits."""

import json
from collections.abc import Iterable
from typing import Any

import pytest

from ko_tui.ovn.linux import hooks, traversal
from ko_tui.ovn.linux.netfilter import parse_tables
from ko_tui.ovn.linux.nftables import NftTable
from ko_tui.ovn.linux.packet import KernelPacket
from ko_tui.ovn.linux.routing import find_route, parse_routes
from ko_tui.ovn.linux.rules import UNKNOWN, BaseChain, Context
from ko_tui.ovn.work import WorkLimitError

PACKET = KernelPacket("10.16.0.8", "10.96.0.1", "tcp", 80)


def send(chains: Iterable[BaseChain]) -> list[traversal.Way]:
    return hooks.pass_hook(traversal.Traversal(Context()), hooks.Hook("OUTPUT"), chains, PACKET)


def iptables(table: str, rules: list[str]) -> list[BaseChain]:
    chains = (f":{rule.split()[1]} ACCEPT" for rule in rules)
    return list(parse_tables("\n".join((f"*{table}", *chains, *rules)))[0].base_chains())


def nftables(statements: Any, *items: Any) -> list[BaseChain]:
    table = {"table": {"family": "ip", "name": "t"}}
    chain = {"chain": {"name": "out", "hook": "output"}}
    rule = {"rule": {"chain": "out", "expr": statements}}
    return list(NftTable(json.dumps({"nftables": [table, chain, rule, *items]})).base_chains())


def verdict_map(data: Any) -> Any:
    return {"vmap": {"key": {"meta": {"key": "cpu"}}, "data": data}}


JUMPS = ["-A OUTPUT -j C0", *[f"-A C{depth} -j C{depth + 1}" for depth in range(5)] * 6, "-A C5 -j RETURN"]
BRANCHING = {
    "jumps": iptables("filter", JUMPS),
    "maps in one rule": nftables([verdict_map({"set": [[cpu, {"continue": None}] for cpu in (0, 1)]})] * 14),
    "equal priorities": [BaseChain(str(number), lambda *_: (), "OUTPUT") for number in range(200)],
}


@pytest.mark.parametrize("name", BRANCHING)
def test_branching_rules_are_stopped(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(traversal, "MAX_CHAIN_STEPS", 10_000)
    monkeypatch.setattr(hooks, "MAX_HOOK_STEPS", 40_000)
    with pytest.raises(WorkLimitError):
        send(BRANCHING[name])


@pytest.mark.parametrize(
    "statements",
    [
        5,
        [{"match": {"op": "==", "left": 1, "right": 1}}],
        [{"reject": 5}],
        [{"jump": {"target": []}}],
        [verdict_map("@m")],
    ],
)
def test_an_invalid_rule_of_nftables_is_unknown(statements: Any) -> None:
    cycle = {"map": {"name": "m", "map": "verdict", "elem": [[0, verdict_map("@m")]]}}
    assert [way.target for way in send(nftables(statements, cycle))] == [UNKNOWN]


def test_many_routing_rules_with_many_routes_are_stopped() -> None:
    routes = parse_routes("192.0.2.0/24 dev eth0", 4) * 20_000
    with pytest.raises(WorkLimitError, match="ip rule"):
        find_route("1:\tfrom all lookup 7\n" * 2000, routes, PACKET)


def test_many_services_and_endpoints_stay_below_the_limits() -> None:
    comment = '-m comment --comment "some-namespace/some-service:http -> 10.16.100.100:8080"'
    rules = [f"-A OUTPUT -d 10.97.{n // 256}.{n % 256}/32 {comment} -j OTHER" for n in range(30_000)]
    rules += [f"-A OUTPUT -p tcp {comment} -m tcp --dport {port} -j OTHER" for port in range(30_000, 32_768)]
    for number in range(5000):
        address = f"10.17.{number // 256}.{number % 256}"
        rules += [
            f"-A OUTPUT {comment} -m statistic --mode random --probability 0.001 -j KUBE-SEP-{number}",
            f"-A KUBE-SEP-{number} -s {address}/32 {comment} -j KUBE-MARK-MASQ",
            f"-A KUBE-SEP-{number} -p tcp {comment} -m tcp -j DNAT --to-destination {address}:80",
        ]
    filters = [f"-A OUTPUT -p udp {comment} -j DROP"] * 20
    ways = send(iptables("nat", rules) + iptables("filter", filters))
    assert sum(bool(way.translation) for way in ways) == 5000
