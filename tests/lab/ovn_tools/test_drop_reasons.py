"""Why a packet was dropped: on flows that the real northd wrote, the reason and the nearest flow that lost."""

import shlex
from collections.abc import Iterator

import pytest

from ko_tui.backend.commands.trace.why_not import WhyNot, explain_drops
from ko_tui.ovn.explain.northbound import NbRows
from ko_tui.ovn.explain.objects import ObjectNames
from ko_tui.ovn.explain.trace.explain import explain_trace
from ko_tui.ovn.ovsdb.database import Database
from ko_tui.ovn.ovsdb.file import load, loads
from ko_tui.ovn.simulate.options import SimulationOptions
from ko_tui.ovn.simulate.simulator import Simulator
from tests.lab.differential.ovn import ScratchOvn
from tests.support.prerequisites import needs_ovn

pytestmark = needs_ovn

CLIENT, SERVER, FAR, DOWN = "0a:00:00:00:00:01", "0a:00:00:00:00:02", "0a:00:00:00:00:03", "0a:00:00:00:00:04"
LOOSE, ROUTER, ROUTER2 = "0a:00:00:00:00:05", "0e:00:00:00:00:01", "0e:00:00:00:00:02"

COMMANDS = f"""
ls-add sw
lsp-add sw client -- lsp-set-addresses client "{CLIENT} 10.0.0.10 fd00::10" -- lsp-set-port-security client "{CLIENT} 10.0.0.10 fd00::10"
lsp-add sw server -- lsp-set-addresses server "{SERVER} 10.0.0.20 fd00::20"
lsp-add sw down -- lsp-set-addresses down "{DOWN} 10.0.0.40" -- lsp-set-enabled down disabled
lsp-add sw loose -- lsp-set-addresses loose "{LOOSE} 10.0.0.50" -- lsp-set-port-security loose "{LOOSE}"
ls-add sw2
lsp-add sw2 far -- lsp-set-addresses far "{FAR} 10.0.1.10"
lr-add lr
lrp-add lr lr-sw {ROUTER} 10.0.0.1/24 fd00::1/64
lrp-add lr lr-sw2 {ROUTER2} 10.0.1.1/24
lsp-add sw sw-lr -- lsp-set-type sw-lr router -- lsp-set-addresses sw-lr router -- lsp-set-options sw-lr router-port=lr-sw
lsp-add sw2 sw2-lr -- lsp-set-type sw2-lr router -- lsp-set-addresses sw2-lr router -- lsp-set-options sw2-lr router-port=lr-sw2
lr-route-add lr 192.0.2.0/24 discard
lr-policy-add lr 100 "ip4.dst == 198.51.100.0/24" drop
lr-policy-add lr 90 "ip4.src == 10.0.0.50 && tcp" drop
pg-add prod server
create Address_Set name=clients addresses=10.0.0.10
create Address_Set name=empty
--name=np1 --type=port-group acl-add prod to-lport 1001 "outport == @prod && ip4 && ip4.src == $clients && tcp.dst == 8080" allow-related
--type=port-group acl-add prod to-lport 1002 "outport == @prod && ip4 && ip4.src == $empty && tcp.dst == 9090" allow-related
--type=port-group acl-add prod to-lport 1000 "outport == @prod && ip" drop
acl-add sw from-lport 900 "inport == \\"client\\" && icmp4 && ip4.dst == 10.0.1.0/24" drop
acl-add sw to-lport 2900 "ip4.src == 172.18.0.3 && ip4.dst == 10.0.0.99" allow-related
acl-add sw to-lport 900 "outport == \\"loose\\" && ip6" drop
acl-add sw2 to-lport 900 "ip4.src == 10.0.0.10 && udp" reject
lb-add sticky 10.96.0.2:80 10.0.0.20:80 tcp -- ls-lb-add sw sticky -- set Load_Balancer sticky options:affinity_timeout=60
lb-add nobody 10.96.0.1:80 "" tcp -- ls-lb-add sw nobody
"""


@pytest.fixture(scope="module")
def databases(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[Database, Database]]:
    with ScratchOvn() as ovn:
        for line in COMMANDS.strip().splitlines():
            assert ovn.nbctl(*shlex.split(line)) is not None, line
        ovn.settle()
        northbound = load(ovn.directory / "nb.db")
        yield loads(ovn.southbound(), "southbound"), northbound


def tcp(port: int, *, src: str = "10.0.0.10", dst: str = "10.0.0.20", to: str = SERVER, ttl: int = 64) -> str:
    return (
        f'inport == "client" && eth.src == {CLIENT} && eth.dst == {to} && ip4.src == {src} && ip4.dst == {dst} && '
        f"ip.ttl == {ttl} && tcp && tcp.src == 4000 && tcp.dst == {port} && tcp.flags == 2"
    )


def loose(rest: str, *, to: str = SERVER, src: str = "10.0.0.50", dst: str = "10.0.0.20") -> str:
    return (
        f'inport == "loose" && eth.src == {LOOSE} && eth.dst == {to} && ip4.src == {src} && ip4.dst == {dst} && '
        f"ip.ttl == 64 && {rest}"
    )


# ruff: noqa: E501
CASES: dict[str, tuple[str, tuple[str, ...], str]] = {
    "wrong port": (tcp(80), ("new",) * 4, "acl"),
    "wrong protocol": (loose("udp && udp.dst == 8080"), ("new",) * 4, "acl"),
    "wrong family": (f'inport == "client" && eth.src == {CLIENT} && eth.dst == {SERVER} && ip6.src == fd00::10 && '
        "ip6.dst == fd00::20 && ip.ttl == 64 && tcp && tcp.dst == 8080", ("new",) * 4, "acl"),
    "stale address set": (loose("tcp && tcp.dst == 8080"), ("new",) * 4, "acl"),
    "empty address set": (loose("tcp && tcp.dst == 9090"), ("new",) * 4, "acl"),
    "spoofed MAC": (tcp(8080).replace(f"eth.src == {CLIENT}", "eth.src == 0a:00:00:00:00:99"), (), "port_security"),
    "spoofed address": (tcp(8080, src="10.0.0.11"), (), "port_security"),
    "spoofed IPv6 address": (f'inport == "client" && eth.src == {CLIENT} && eth.dst == {SERVER} && ip6.src == fd00::66 && ip6.dst == fd00::20', (), "port_security"),
    "spoofed ARP": (f'inport == "client" && eth.src == {CLIENT} && eth.dst == ff:ff:ff:ff:ff:ff && arp.op == 1 && '
        f"arp.sha == {CLIENT} && arp.spa == 10.0.0.11 && arp.tpa == 10.0.0.20", (), "port_security"),
    "VLAN tag": (loose("vlan.tci == 0x100a && udp"), (), "vlan_tag"),
    "multicast source MAC": (f'inport == "server" && eth.src == 01:00:5e:00:00:01 && eth.dst == {CLIENT} && ip4', (), "multicast_source"),
    "unknown MAC": (loose("udp", to="0a:00:00:00:00:77"), ("est",) * 4, "unknown_mac"),
    "no route": (tcp(80, dst="203.0.113.9", to=ROUTER), ("est",) * 4, "no_route"),
    "discard route": (tcp(80, dst="192.0.2.9", to=ROUTER), ("est",) * 4, "route"),
    "router policy": (tcp(80, dst="198.51.100.9", to=ROUTER), ("est",) * 4, "no_route"),
    "policy for a source": (loose("tcp && tcp.dst == 1", to=ROUTER, dst="10.0.1.10"), ("est",) * 4, "policy"),
    "TTL 1": (tcp(80, dst="10.0.1.10", to=ROUTER, ttl=1), ("est",) * 4, "ttl"),
    "TTL 0": (tcp(80, dst="10.0.1.10", to=ROUTER, ttl=0), ("est",) * 4, "ttl"),
    "load balancer without backends": (tcp(80, dst="10.96.0.1", to=ROUTER), ("new",) * 4, "no_backend"),
    "port that is disabled": (loose("udp", to=DOWN, dst="10.0.0.40"), ("est",) * 4, "receiver_disabled"),
    "from a port that is disabled": (f'inport == "down" && eth.src == {DOWN} && eth.dst == {SERVER} && ip4', (), "port_disabled"),
    "invalid for conntrack": (loose("udp"), ("inv",) * 4, "acl"),
    "the router's own address": (loose("tcp && tcp.dst == 22", to=ROUTER, dst="10.0.0.1"), ("est",) * 4, "only_ping"),
    "router's address as source": (loose("udp", to=ROUTER, src="10.0.0.1", dst="10.0.1.10"), ("est",) * 4, "own_source"),
    "loopback source": (loose("udp", to=ROUTER, src="127.0.0.1", dst="10.0.1.10"), ("est",) * 4, "invalid_address"),
    "not for the router's MAC": (f'inport == "lr-sw" && eth.src == {CLIENT} && eth.dst == {SERVER} && ip4.src == 10.0.0.10 && ip4.dst == 10.0.1.10', (), "other_mac"),
    "back to where it came from": (tcp(8080, to=CLIENT), ("est",) * 4, "loopback"),
    "nobody else to flood to": (f'inport == "far" && eth.src == {FAR} && eth.dst == ff:ff:ff:ff:ff:ff && ip4.src == 10.0.1.10 && ip4.dst == 10.0.1.255 && udp', ("est",) * 4, "broadcast"),
    "a broadcast's source": (loose("udp", to=ROUTER, src="255.255.255.255", dst="10.0.1.10"), ("est",) * 4, "invalid_address"),
    "ARP for another one's address": (f'inport == "lr-sw" && eth.src == {LOOSE} && eth.dst == ff:ff:ff:ff:ff:ff && arp.op == 1 && arp.sha == {LOOSE} && '
        "arp.spa == 10.0.0.50 && arp.tpa == 10.0.1.1", (), "neighbour"),
    "affinity": (tcp(80, dst="10.96.0.2", to=ROUTER), ("new",) * 4, "affinity"),
    "denied on the way out": (f'inport == "client" && eth.src == {CLIENT} && eth.dst == {ROUTER} && ip4.src == 10.0.0.10 && '
        "ip4.dst == 10.0.1.10 && ip.ttl == 64 && icmp4.type == 8", ("new",) * 6, "acl"),
}  # fmt: skip


def explained(databases: tuple[Database, Database], name: str) -> WhyNot:
    southbound, northbound = databases
    microflow, ct, _ = CASES[name]
    simulation = Simulator(southbound).run(None, microflow, SimulationOptions(ct))
    rows = NbRows(lambda table: northbound.table(table).rows())
    return explain_drops(simulation, explain_trace(simulation.trace()), ObjectNames(), rows)


@pytest.mark.parametrize("name", CASES)
def test_drop_has_its_reason(name: str, databases: tuple[Database, Database]) -> None:
    assert explained(databases, name).drops[-1].reason == CASES[name][2]


@pytest.mark.parametrize(
    ("name", "reason"),
    [
        ("wrong port", "needs tcp.dst == 8080, not 80"),
        ("wrong family", "needs ip4 (the packet is IPv6 TCP)"),
        ("stale address set", "needs ip4.src in {10.0.0.10}, not 10.0.0.50"),
        ("empty address set", "needs ip4.src == $empty (empty), not 10.0.0.50"),
        ("not for the router's MAC", f"needs eth.dst == {ROUTER}, not {SERVER}"),
    ],
)
def test_nearest_rival_names_the_failed_clause(
    name: str, reason: str, databases: tuple[Database, Database]
) -> None:
    assert explained(databases, name).tables[-1].flows[1].reasons == [reason]


def test_invalid_connection_is_not_blamed_on_a_rule(databases: tuple[Database, Database]) -> None:
    assert "invalid" in explained(databases, "invalid for conntrack").drops[-1].sentence


def test_rival_has_its_owner_and_every_clause(databases: tuple[Database, Database]) -> None:
    nearest = explained(databases, "wrong port").drops[0].nearest[0]
    judged = {clause["text"]: (clause["value"], clause["packet"]) for clause in nearest.clauses}
    assert nearest.object == "ACL np1"
    assert judged["tcp.dst == 8080"] == (False, "80")
    assert judged["ip4.src == $clients"] == (True, "10.0.0.10")
    assert judged["outport == @prod"] == (True, "server")
