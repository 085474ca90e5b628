"""The nodes, subnets, pods, Services and policies of a large cluster. The same size gives the same names each time.

For every 50 pods there is a node and a namespace. A namespace has ten Deployments of five pods, a Service for each,
and two NetworkPolicies. Its pods are in one of four IPv4 subnets, and on nodes chosen at random.
"""

import hashlib
import uuid
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from random import Random

from tests.support.lab.big.rules import AdminPolicy, Group, NetworkPolicy, Port, Rule, SubnetAcl
from tests.support.lab.topology import Node, Subnet

APPS, REPLICAS = 10, 5
PODS_PER_NODE = APPS * REPLICAS
SERVICE_PORT, POD_PORT = 80, 8080
HTTP = Port("TCP", POD_PORT)
_SUBNETS = tuple(Subnet(f"net{n}", (f"10.{32 + n}.0.0/16",), (f"10.{32 + n}.0.1",)) for n in range(4))


def digest(*key: object) -> str:
    """Return 64 hexadecimal digits that depend only on the key."""
    return hashlib.sha256(repr(key).encode()).hexdigest()


def stable_uuid(*key: object) -> str:
    """Return a UUID that depends only on the key."""
    return str(uuid.UUID(digest(*key)[:32], version=4))


def ip_version(address: str) -> int:
    """Return 4 or 6 for an address or a CIDR."""
    return 6 if ":" in address else 4


@dataclass(frozen=True)
class Pod:
    """``ips`` starts with the IPv4 address. ``labels`` are in addition to those of its Deployment."""

    name: str
    namespace: str
    subnet: Subnet
    node: Node
    ips: tuple[str, ...]
    labels: Mapping[str, str] = field(default_factory=dict, compare=False)

    @property
    def ip(self) -> str:
        return self.ips[0]

    @property
    def key(self) -> str:
        return f"{self.namespace}/{self.name}"

    @property
    def lsp(self) -> str:
        return f"{self.name}.{self.namespace}"

    @property
    def mac(self) -> str:
        """An address with 40 random bits: the 24 of the small lab would collide."""
        return "0a:" + bytes.fromhex(digest(self.lsp)[:10]).hex(":")


@dataclass(frozen=True)
class App:
    """A Deployment, and the Service of the same name."""

    name: str
    namespace: str
    template_hash: str
    cluster_ips: tuple[str, ...]
    pods: tuple[Pod, ...]

    @property
    def cluster_ip(self) -> str:
        return self.cluster_ips[0]

    @property
    def group(self) -> Group:
        return Group({"app": self.name}, self.pods)


@dataclass(frozen=True)
class Policy:
    """A NetworkPolicy that admits only ``peer`` to POD_PORT of ``app``; without a peer, the whole namespace."""

    name: str
    namespace: Namespace
    app: App
    peer: App | None

    @property
    def spec(self) -> NetworkPolicy:
        peers = self.peer.group if self.peer else Group({}, self.namespace.pods)
        return NetworkPolicy(
            self.name, self.namespace.name, self.app.group, "ingress", [Rule([peers], [HTTP])]
        )


@dataclass(frozen=True)
class Namespace:
    name: str
    subnet: Subnet
    apps: tuple[App, ...]
    labels: Mapping[str, str] = field(default_factory=dict, compare=False)

    @property
    def pods(self) -> list[Pod]:
        return [pod for app in self.apps for pod in app.pods]

    @property
    def policies(self) -> tuple[Policy, ...]:
        return Policy("db", self, self.apps[0], self.apps[1]), Policy("inside", self, self.apps[2], None)


class Shape:
    """``Shape(5000)`` has that many pods, rounded down to a multiple of PODS_PER_NODE."""

    def __init__(self, pods: int) -> None:
        count = pods // PODS_PER_NODE
        self.nodes = tuple(map(_node, range(count)))
        places = list(self.nodes * PODS_PER_NODE)
        Random(0).shuffle(places)
        free_places = iter(places)
        self.namespaces = tuple(_namespace(number, free_places) for number in range(count))
        self.subnets = _SUBNETS
        self.subnet_acls: dict[str, list[SubnetAcl]] = {}
        self.extra_policies: list[NetworkPolicy] = []  # besides the two of each namespace
        self.admin_policies: list[AdminPolicy] = []

    @cached_property
    def pods(self) -> list[Pod]:
        return [pod for namespace in self.namespaces for pod in namespace.pods]

    @cached_property
    def _pods_by_node(self) -> dict[Node, list[Pod]]:
        pods: dict[Node, list[Pod]] = {}
        for pod in self.pods:
            pods.setdefault(pod.node, []).append(pod)
        return pods

    def pods_on(self, node: Node) -> Sequence[Pod]:
        return self._pods_by_node.get(node, ())

    @property
    def late_policy(self) -> Policy:
        """A policy that is added after all else, so that the logs of the databases have a change to find."""
        namespace = self.namespaces[-1]
        return Policy("late", namespace, namespace.apps[3], namespace.apps[1])


def _node(number: int) -> Node:
    high, low = divmod(number, 200)
    return Node(
        f"node-{number:04d}",
        ip=f"172.19.{high}.{low + 2}",
        join4=f"100.64.{high + 1}.{low + 2}",
        join6=f"fd00:100:64::{0x100 + number:x}",
        chassis=stable_uuid("id", number),
    )


def _namespace(number: int, places: Iterator[Node]) -> Namespace:
    name, subnet = f"team-{number:03d}", _SUBNETS[number % len(_SUBNETS)]
    prefix = subnet.gateways[0].removesuffix(".0.1")

    def pod(app: int, replica: int) -> Pod:
        high, low = divmod(number // len(_SUBNETS) * PODS_PER_NODE + app * REPLICAS + replica, 250)
        pod_name = f"app{app}-{digest(number, app)[:10]}-{digest(number, app, replica)[:5]}"
        return Pod(pod_name, name, subnet, next(places), (f"{prefix}.{high + 1}.{low + 2}",))

    def deployment(app: int) -> App:
        high, low = divmod(number * APPS + app, 250)
        pods = tuple(pod(app, replica) for replica in range(REPLICAS))
        return App(f"app{app}", name, digest(number, app)[:10], (f"10.100.{high}.{low + 1}",), pods)

    return Namespace(name, subnet, tuple(map(deployment, range(APPS))))
