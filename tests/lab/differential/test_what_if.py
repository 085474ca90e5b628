"""The quick comparison of a change against one of every pair, protocol and port by itself."""

from __future__ import annotations

import re
from random import Random

import pytest

from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.commands.what_if.ovn_copy import OvnCopy
from ko_tui.backend.paths.reach.comparison import comparable_endpoints, compare
from ko_tui.backend.paths.reach.network_state import NetworkState, Traffic
from ko_tui.ovn.packet import IP_PROTOCOLS, Protocol
from tests.support.prerequisites import needs_ovn
from tests.support.saved import open_model

pytestmark = needs_ovn
CHANGES = (
    ("acl-add", "ovn-default", "to-lport", "2500", "ip4.src == 10.16.0.0/28 && tcp.dst == 80", "drop"),
    ("acl-add", "ovn-default", "from-lport", "3500", "udp.dst >= 8000 && ip4.dst != 10.16.0.11", "drop"),
    ("lr-policy-add", "ovn-cluster", "31500", "ip4.dst == 10.17.0.0/16 && icmp4", "drop"),
    ("pg-set-ports", "np1.prod", "server.default", "db-0.prod"),
    ("lsp-set-port-security", "client.default", "00:00:00:00:00:01"),
    ("lrp-del", "ovn-cluster-dhcp-net"),
    ("lr-policy-del", "ovn-cluster", "30000"),
    ("--policy=src-ip", "lr-route-del", "ovn-cluster", "10.16.0.12"),
)


def check(command: tuple[str, ...], ends: int, seed: int) -> int:
    """Compare both ways for some endpoints of the saved model; return how many connections change."""
    session = open_model()
    inventory = session.inventory()
    with OvnCopy(session) as copy:
        unchanged = copy.databases()
        copy.nbctl(command)
        changed = copy.databases()
    before, after = (NetworkState(session, inventory, each) for each in (unchanged, changed))
    random = Random(seed)
    everybody = [end for end in comparable_endpoints(inventory.endpoints) if end.kind != "node"]
    chosen = random.sample(everybody, ends)
    found = set()
    for effect in compare(before, after, everybody).effects:
        for source in effect.sources:
            for end in effect.destinations:
                found |= {
                    (source.key, end.key, ports, effect.before, effect.after) for ports in effect.traffic
                }
    texts = {row["match"] for each in (unchanged, changed) for row in each["sb"].table("Logical_Flow").rows()}
    named = (
        int(port) for text in texts if "p.dst" in text for port in re.findall(r"= (\d+)\b(?![.:])", text)
    )
    ports = sorted({port + step for port in named for step in (-1, 0, 1)} & {*range(1, 65536)})
    count = 0
    services = [end for end in inventory.endpoints if end.kind == "service" and end.ips]
    for source in chosen:
        for end in [*chosen, *services]:
            for family in (4, 6):
                if end is source or not source.ip(family) or not end.ip(family):
                    continue
                for protocol in IP_PROTOCOLS:
                    numbers = {80, random.choice(ports)} if protocol is not Protocol.ICMP else {0}
                    for port in numbers if end.kind != "service" else _served(end, protocol):
                        service = Traffic(family, protocol, port)
                        was, will = (state.outcome(source, end, service).text for state in (before, after))
                        told = [
                            one[3:]
                            for one in found
                            if one[:2] == (source.key, end.key)
                            and (one[2].family, one[2].protocol) == (family, protocol)
                            and one[2].low <= port <= one[2].high
                        ]
                        assert told == ([(was, will)] if was != will else []), (
                            command,
                            source.key,
                            end.key,
                            service,
                            (told, was, will),
                        )
                        count += was != will
    session.close()
    return count


def _served(service: Endpoint, protocol: Protocol) -> set[int]:
    """Return the ports that a Service has."""
    ports = (text.split(" ")[0].split("/") for text in service.ports)
    return {int(number) for number, name in ports if name == protocol.upper()}


@pytest.mark.slow
def test_the_quick_comparison_finds_the_same() -> None:
    assert check(CHANGES[0], 4, 31)


if __name__ == "__main__":
    for number, command in enumerate(CHANGES):
        print(check(command, 9, number), *command, flush=True)
