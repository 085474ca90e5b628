"""The route that ko-tui finds in random rules and tables is the one that the kernel picks."""

import json
import subprocess
from random import Random

import pytest

from ko_tui.ovn.linux.packet import KernelPacket
from ko_tui.ovn.linux.routing import find_route, parse_routes

SET_UP = "ip link add v0 type veth peer name v1; ip link set v0 up; ip link set v1 up; ip addr add 10.0.0.1/24 dev v0"
NETWORKS = ("default", "10.1.0.0/16", "10.1.1.0/24", "10.1.1.1", "10.2.0.0/16")
SELECTORS = (
    "",
    "to 10.1.0.0/16",
    "not to 10.1.1.0/24",
    "from 10.0.0.1",
    "fwmark 1/1",
    "ipproto tcp",
    "dport 70-90",
    "iif v0",
)
ACTIONS = ("lookup 7", "lookup 8", "prohibit", "goto 32766", "lookup main suppress_prefixlength 16")
PACKETS = [
    KernelPacket("10.0.0.1", address, protocol, port, mark=mark)
    for address in ("10.1.1.1", "10.1.1.2", "10.1.2.1", "10.2.0.1", "10.3.0.1")
    for protocol, port, mark in (("tcp", 80, 0), ("udp", 53, 3))
]


@pytest.mark.parametrize("seed", range(10))
def test_route_is_that_of_the_kernel(seed: int) -> None:
    pick = Random(seed).choice
    commands = [SET_UP]
    for number in range(2, 12):
        network = pick(NETWORKS)
        route = pick((f"blackhole {network}", f"throw {network}", *[f"{network} via 10.0.0.{number}"] * 4))
        commands.append(f"ip route add {route} table {pick(('main', '7', '8'))} metric {20 - number}")
    commands += (f"ip rule add pref {number} {pick(SELECTORS)} {pick(ACTIONS)}" for number in range(1, 5))
    commands.append("ip -4 rule show; echo ==; ip -4 route show table all")
    commands += (
        f"echo ==; ip -j route get {packet.destination} from {packet.source} mark {packet.mark} "
        f"ipproto {packet.protocol} dport {packet.port} || true"
        for packet in PACKETS
    )
    run = subprocess.run(
        ["unshare", "-n", "sh", "-ec", "\n".join(commands)], capture_output=True, text=True, check=True
    )
    rules, routes, *answers = run.stdout.split("==\n")

    found = [find_route(rules, parse_routes(routes, 4), packet) for packet in PACKETS]
    assert [route.gateway for route in found] == [
        json.loads(answer)[0]["gateway"] if answer else "" for answer in answers
    ]
    assert all(route.type != "unknown" for route in found)
