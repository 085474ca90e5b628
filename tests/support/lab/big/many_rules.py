"""The cluster "many rules": the workloads of the usual one, but few of its pods are treated alike.

- Each namespace has its own dual-stack subnet with ACLs, up to 100 subnets. Services are dual-stack too.
- Subnets, pods and Services have random addresses, and the IPv6 address is unrelated to the IPv4 address.
- Half of the Deployments have ingress rules and a quarter have egress rules, with random peers and ports.
- The labels ``shard`` and ``track`` differ among replicas. Peers select by them across namespaces.
- Ten AdminNetworkPolicies allow and deny traffic between such groups.

OVN 23.03 has no ACL tiers. So there is no Pass rule and no baseline policy, and priorities alone give the right order.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from ipaddress import ip_network
from random import Random

from tests.support.lab.big.rules import (
    AdminPolicy,
    Block,
    Direction,
    Group,
    NetworkPolicy,
    Port,
    Rule,
    SubnetAcl,
)
from tests.support.lab.big.shape import HTTP, App, Namespace, Pod, Shape
from tests.support.lab.topology import Subnet

_MAX_SUBNETS = 100
_ADMIN_POLICIES = 10
_DIVISIONS = 7
_SHARDS = "abcdefgh"
_TRACKS = ("stable", "stable", "stable", "canary")
_SERVICE_CIDRS = ("10.100.0.0/16", "fd00:10:96::/112")
_FIRST_HOST = 512  # above the gateways and the lab's own Services
# Benchmarks need app1, app3 and app5 without NetworkPolicies. The usual policies select app0 and app2.
_INGRESS_APPS = (4, 6, 8)
_EGRESS_APPS = (0, 2, 4, 6, 7, 8, 9)
_DNS = Rule(ports=(Port("UDP", 53), Port("TCP", 53)))


class ManyRules(Shape):
    """``ManyRules(5000)`` has the names and nodes of ``Shape(5000)``, and is the same each time."""

    def __init__(self, pods: int) -> None:
        super().__init__(pods)
        self._random = Random(1)
        self._used_addresses: set[str] = set()
        networks = self._random.sample(range(128, 256), min(len(self.namespaces), _MAX_SUBNETS))
        self.subnets = tuple(_subnet(number, network) for number, network in enumerate(networks))
        self.namespaces = tuple(
            self._namespace(number, usual) for number, usual in enumerate(self.namespaces)
        )
        self.subnet_acls = {subnet.name: list(self._acls(subnet)) for subnet in self.subnets}
        self.admin_policies = [self._admin_policy(number) for number in range(_ADMIN_POLICIES)]
        for number, namespace in enumerate(self.namespaces):
            self.extra_policies += self._ingress_policies(namespace)
            for index in self._random.sample(_EGRESS_APPS, 2 + number % 2):
                self.extra_policies.append(self._egress_policy(namespace, namespace.apps[index]))

    def _namespace(self, number: int, usual: Namespace) -> Namespace:
        subnet = self.subnets[number % len(self.subnets)]
        apps = tuple(
            replace(
                app,
                cluster_ips=tuple(map(self._free_address, _SERVICE_CIDRS)),
                pods=tuple(self._pod(pod, subnet) for pod in app.pods),
            )
            for app in usual.apps
        )
        return Namespace(usual.name, subnet, apps, {"division": f"d{number % _DIVISIONS}"})

    def _pod(self, usual: Pod, subnet: Subnet) -> Pod:
        labels = {"shard": self._random.choice(_SHARDS), "track": self._random.choice(_TRACKS)}
        return replace(usual, subnet=subnet, ips=tuple(map(self._free_address, subnet.cidrs)), labels=labels)

    def _free_address(self, cidr: str) -> str:
        network = ip_network(cidr)
        while True:
            address = str(network[self._random.randrange(_FIRST_HOST, network.num_addresses - 1)])
            if address not in self._used_addresses:
                self._used_addresses.add(address)
                return address

    def _acls(self, subnet: Subnet) -> Iterator[SubnetAcl]:
        """Yield ACLs below and above the priorities of NetworkPolicies, for both IP families."""
        others = [other for other in self.subnets if other != subnet] or [subnet]
        source, destination = self._random.choices(others, k=2)
        port = self._port().first
        for ip, sources, destinations in zip(("ip4", "ip6"), source.cidrs, destination.cidrs, strict=True):
            yield SubnetAcl("to-lport", 1501, f"{ip}.src == {self._part(sources)} && tcp", "allow-related")
            yield SubnetAcl("to-lport", 1500, f"{ip}.src == {sources}", "drop")
            yield SubnetAcl("from-lport", 2500, f"{ip}.dst == {destinations} && tcp.dst >= {port}", "drop")

    def _ingress_policies(self, namespace: Namespace) -> Iterator[NetworkPolicy]:
        for index in _INGRESS_APPS:
            app = namespace.apps[index]
            yield NetworkPolicy(
                f"to-{app.name}", namespace.name, app.group, "ingress", self._rules(namespace)
            )
        app = namespace.apps[self._random.choice(_INGRESS_APPS)]
        rule = Rule([self._wide_group()], [HTTP])
        yield NetworkPolicy("shard", namespace.name, _first_shard(app), "ingress", [rule])

    def _egress_policy(self, namespace: Namespace, app: App) -> NetworkPolicy:
        return NetworkPolicy(
            f"from-{app.name}", namespace.name, app.group, "egress", [*self._rules(namespace), _DNS]
        )

    def _rules(self, namespace: Namespace) -> list[Rule]:
        """Return rules for two Deployments, for a group across namespaces, and for a network inside or outside."""
        local, remote = self._random.choice(namespace.apps), self._random.choice(self.namespaces)
        remote_group = self._random.choice(remote.apps).group._replace(
            namespace_labels={"kubernetes.io/metadata.name": remote.name}
        )
        cidrs = self._random.choice(
            (self._random.choice(self.subnets).cidrs, ("198.18.0.0/15", "2001:db8::/32"))
        )
        return [
            Rule([local.group, remote_group], self._random.choice(([HTTP], [HTTP], []))),
            Rule([self._wide_group()], [HTTP, self._port()]),
            Rule(blocks=[Block(cidr, self._part(cidr)) for cidr in cidrs], ports=[self._port()]),
        ]

    def _admin_policy(self, number: int) -> AdminPolicy:
        direction: Direction = "egress" if number % 2 else "ingress"
        rules = [
            Rule([self._wide_group()], [self._port()]),
            Rule([self._wide_group()], [HTTP, self._port()], action="Deny"),
            Rule([self._wide_group()], action="Deny"),
        ]
        return AdminPolicy(f"admin{number}", 10 + number, self._wide_group(), direction, rules)

    def _wide_group(self) -> Group:
        """Return the pods of a division that share one or two labels with a random pod."""
        home = self._random.choice(self.namespaces)
        example = self._random.choice(home.pods)
        keys: Sequence[str] = self._random.choice((["shard"], ["track"], ["shard", "track"]))
        labels = {key: example.labels[key] for key in keys}
        division = (
            pod for namespace in self.namespaces if namespace.labels == home.labels for pod in namespace.pods
        )
        return Group(labels, [pod for pod in division if labels.items() <= pod.labels.items()], home.labels)

    def _port(self) -> Port:
        """Return a port or a range, other than HTTP."""
        first = self._random.randrange(1025, 20_000, 2)
        last = self._random.choice((0, 0, first + self._random.randrange(1, 1000)))
        return Port(self._random.choice(("TCP", "TCP", "UDP")), first, last)

    def _part(self, cidr: str) -> str:
        """Return a quarter of a network."""
        return self._random.choice([str(part) for part in ip_network(cidr).subnets(2)])


def _subnet(number: int, network: int) -> Subnet:
    cidrs = (f"10.{network}.0.0/16", f"fd00:10:{network}::/112")
    return Subnet(f"net{number}", cidrs, tuple(str(ip_network(cidr)[1]) for cidr in cidrs))


def _first_shard(app: App) -> Group:
    """Return the replicas in the shard of the first one."""
    shard = app.pods[0].labels["shard"]
    return Group({"app": app.name, "shard": shard}, [pod for pod in app.pods if pod.labels["shard"] == shard])
