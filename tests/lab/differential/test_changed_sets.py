"""After random changes of random clusters, the updated sets end each connection as the simulator does.

``python -m tests.lab.differential.test_changed_sets [CLUSTERS] [SEED]`` runs more of them.
"""

import sys
from collections.abc import Iterator, Sequence
from contextlib import closing
from itertools import product
from random import Random

import pytest
from msgspec.structs import replace

from ko_tui.backend.access.cluster.endpoints import Endpoint, has_own_port
from ko_tui.ovn.addresses import EXAMPLE_ADDRESS
from ko_tui.ovn.packet import Protocol
from ko_tui.ovn.sets.connections import ConnectionSets
from ko_tui.ovn.simulate.simulator import Simulator
from tests.support.ovn_copy import OvnCopy
from tests.support.prerequisites import needs_ovn
from tests.support.saved import open_model
from tests.support.set_check import SetCheck, Tally
from tests.support.set_members import hosts_with_outside, is_hairpin

pytestmark = needs_ovn
SUBNETS = {"ovn-default": "10.16", "dhcp-net": "10.17"}
TRAFFIC = (
    (Protocol.ICMP, 0),
    *((Protocol.TCP, port) for port in (79, 80, 81, 8080)),
    *((Protocol.UDP, port) for port in (53, 54)),
)
PORT_MATCHES = (
    "ip",
    "ip",
    "tcp",
    "icmp4",
    "tcp.dst == 80",
    "80 <= tcp.dst <= 9000",
    "udp.dst == 53",
    "tcp.src == 80",
)
Commands = list[list[str]]


class RandomCluster:
    """Pods, Services and rules of Kube-OVN's shape that are added to the saved model, and changes to them."""

    def __init__(self, random: Random, model: Sequence[Endpoint], size: int) -> None:
        self.random = random
        self.nodes = [end for end in model if end.kind == "node"]
        patterns = [
            next(end for end in model if end.kind == "pod" and end.switch == name) for name in SUBNETS
        ]
        self.pods = [self._pod(number, random.choice(patterns)) for number in range(size)]
        self.services = [
            Endpoint("service", f"s{number}", "random", (f"10.96.7.{number + 1}",), ports=("80/TCP -> 8080",))
            for number in range(2)
        ]
        self._groups: list[str] = []
        self._sets: list[str] = []

    def _pod(self, number: int, pattern: Endpoint) -> Endpoint:
        return replace(
            pattern,
            name=f"p{number}",
            namespace="random",
            lsp=f"p{number}.random",
            ips=(f"{SUBNETS[pattern.switch]}.7.{number + 1}",),
            mac=f"0a:00:00:00:07:{number:02x}",
            node=self.random.choice(self.nodes).name,
        )

    def rows(self) -> Iterator[list[str]]:
        """Yield the commands of ovn-nbctl that build the cluster."""
        for pod in self.pods:
            yield ["lsp-add", pod.switch, pod.lsp]
            yield ["lsp-set-addresses", pod.lsp, f"{pod.mac} {pod.ips[0]}"]
        for number, node in enumerate(self.nodes):
            group, address = f"on{number}", node.ip(4)
            yield ["pg-add", group, *(pod.lsp for pod in self.pods if pod.node == node.name)]
            yield [
                "acl-add",
                group,
                "to-lport",
                "3000",
                f"ip4.src == {address} && ip4.dst == ${group}_ip4",
                "allow-related",
            ]
            yield ["lr-policy-add", "ovn-cluster", "29001", f"ip4.src == ${group}_ip4", "reroute", address]
        for service in self.services:
            yield self._backends(service)
        for _ in range(self.random.randint(1, 3)):
            yield from self._policy()
        yield from self.change()

    def change(self) -> Commands:
        random = self.random
        pod = random.choice(self.pods)
        priority = str(random.randint(31001, 32000))
        return random.choice(
            [
                self._policy,
                self._policy,
                self._switch_acl,
                lambda: [["pg-set-ports", random.choice(self._groups), *(pod.lsp for pod in self._some())]],
                lambda: [["acl-del", random.choice(self._groups)]],
                lambda: [["set", "Address_Set", random.choice(self._sets), f"addresses={self._addresses()}"]],
                lambda: [self._backends(random.choice(self.services))],
                lambda: [["lr-policy-add", "ovn-cluster", priority, self._match(), "drop"]],
                lambda: [["lr-policy-add", "ovn-cluster", priority, self._match(), "reroute", pod.ips[0]]],
                lambda: [["lsp-set-enabled", pod.lsp, "disabled"]],
                lambda: [["lsp-set-port-security", pod.lsp, f"{pod.mac} 10.9.9.9"]],
            ]
        )()

    def _some(self) -> list[Endpoint]:
        return self.random.sample(self.pods, self.random.randint(1, len(self.pods) // 2))

    def _addresses(self) -> str:
        prefixes = self.random.choice([[], [], ["10.16.7.0/30"], ["100.64.0.0/16"]])
        return ",".join(f'"{address}"' for address in [*(pod.ips[0] for pod in self._some()), *prefixes])

    def _backends(self, service: Endpoint) -> list[str]:
        backends = ",".join(f"{pod.ips[0]}:8080" for pod in self._some())
        return [
            "set",
            "Load_Balancer",
            "cluster-tcp-loadbalancer",
            f'vips:"{service.ips[0]}:80"="{backends}"',
        ]

    def _peer(self, field: str) -> str:
        values = [f"${name}" for name in self._sets] + [f"${name}_ip4" for name in self._groups]
        literals = [self.random.choice(self.pods).ips[0], "10.16.7.4/30", "10.17.0.0/16"]
        operator = self.random.choice(["==", "==", "==", "!="])
        return f"ip4.{field} {operator} {self.random.choice(self.random.choice([values, values, literals]))}"

    def _match(self) -> str:
        ends = self.random.choice(["{src}", "{dst}", "{src} && {dst}", "({src} || {dst})"])
        return f"{ends.format(src=self._peer('src'), dst=self._peer('dst'))} && {self.random.choice(PORT_MATCHES)}"

    def _switch_acl(self) -> Commands:
        random = self.random
        direction = random.choice(["to-lport", "from-lport"])
        action = random.choice(["drop", "drop", "reject", "allow-stateless"])
        priority = str(random.randint(2100, 2900))
        return [
            [
                "--type=switch",
                "acl-add",
                random.choice(list(SUBNETS)),
                direction,
                priority,
                self._match(),
                action,
            ]
        ]

    def _policy(self) -> Commands:
        group, addresses = f"np{len(self._groups)}", f"allowed{len(self._sets)}"
        self._groups.append(group)
        self._sets.append(addresses)
        options, direction, port, peer = self.random.choice(
            [([], "to-lport", "outport", "src"), (["--apply-after-lb"], "from-lport", "inport", "dst")]
        )
        allowed = f"ip4.{peer} == ${addresses} && {self._peer(peer)} && {self.random.choice(PORT_MATCHES)}"
        add = [*options, "acl-add", group, direction]
        return [
            ["create", "Address_Set", f"name={addresses}", f"addresses={self._addresses()}"],
            ["pg-add", group, *(pod.lsp for pod in self._some())],
            [*add, "2000", f"{port} == @{group} && ip", "drop"],
            [*add, "2001", f"{port} == @{group} && {allowed}", "allow-related"],
        ]


def check(seed: int, size: int, changes: int) -> tuple[int, int]:
    """Compare all connections of one cluster after each change. Return how many were compared, and changed."""
    tally = Tally()
    changed = 0
    with closing(open_model()) as session, OvnCopy(session) as copy:
        model = [end for end in session.inventory().endpoints if has_own_port(end)]
        cluster = RandomCluster(Random(seed), model, size)
        _run(copy, list(cluster.rows()))
        simulator = Simulator(copy.databases()["sb"])
        sets = ConnectionSets(simulator, hosts_with_outside(simulator.southbound, 4))
        endings = _endings(SetCheck(simulator, sets), cluster, tally)
        for _ in range(changes):
            _run(copy, commands := cluster.change())
            simulator = Simulator(copy.databases()["sb"])
            sets = sets.updated(simulator)
            before, endings = endings, _endings(SetCheck(simulator, sets), cluster, tally)
            assert not tally.wrong, (seed, commands, tally.wrong[0])
            changed += sum(old != new for old, new in zip(before, endings, strict=True))
    return tally.compared, changed


def _endings(check: SetCheck, cluster: RandomCluster, tally: Tally) -> list[str]:
    """Compare each connection with the simulator, and return how each ends."""
    sets = check.sets
    sources = [*cluster.nodes, *cluster.pods]
    addresses = [*(end.ip(4) for end in (*sources, *cluster.services)), EXAMPLE_ADDRESS[4]]
    endings = []
    for source, address, (protocol, port) in product(sources, addresses, TRAFFIC):
        if address != source.ip(4):
            member = sets.example(sets.from_ports(source.lsp) & sets.to(address) & sets.on(protocol, port))
            if not is_hairpin(member):
                check.against_simulator(member, tally)
            endings.append(check.kind(member))
    return endings


def _run(copy: OvnCopy, commands: Commands) -> None:
    copy.nbctl([word for command in commands for word in ("--", *command)][1:])


@pytest.mark.parametrize(
    ("seed", "size", "changes"),
    [(1, 5, 1), *(pytest.param(seed, 10, 3, marks=pytest.mark.long) for seed in (2, 3, 4))],
)
def test_updated_sets_agree_with_the_simulator(seed: int, size: int, changes: int) -> None:
    _, changed = check(seed, size, changes)
    assert changed


if __name__ == "__main__":
    clusters, first_seed = (int(word) for word in (*sys.argv[1:], *("20", "1")[len(sys.argv) - 1 :]))
    for number in range(first_seed, first_seed + clusters):
        print(
            "seed {}: {} connections, {} changed".format(number, *check(number, 10, 4)),
            flush=True,
        )
