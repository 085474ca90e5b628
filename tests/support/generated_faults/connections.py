"""Random connections of the lab, and whether they really work."""

import contextlib
import math
import selectors
import socket
import time
from dataclasses import dataclass, replace
from random import Random

from tests.support.lab import topology
from tests.support.lab.cluster import Lab
from tests.support.lab.places import NETNS
from tests.support.lab.sockets import inside
from tests.support.lab.topology import EXTERNAL_GATEWAY, NODES, SERVICES, Node, Pod, Service
from tests.support.tapes.handles import on_tape

ROUTER, REMOTE_HOST = "172.18.0.1", "198.51.100.7"
"""The default gateway of the nodes, and a host behind it. Both are in the lab's namespace ``wire``."""
PORT, NODE_PORT = 7070, 30080
DNS, WEB = SERVICES[:2]
PLAIN_PODS = tuple(
    topology.pod(f"default/{name}") for name in ("client", "server", "web-0", "web-1", "multi", "multi-peer")
)
ROUTED_POD = topology.pod("default/dhcp-pod")
TENANTS = (topology.pod("vpc2/tenant-a"), topology.pod("vpc2/tenant-b"))
POOL = tuple(
    Pod(f"member-{n}", "pool", NODES[n % 3].name, ips=(f"10.16.1.{n}", f"fd00:10:16::1{n:02x}"))
    for n in range(1, 27)
)
LARGE_SERVICES = tuple(
    Service(f"pool-{size}", "pool", (f"10.96.1.{size}",), WEB.ports, tuple(pod.key for pod in POOL[:size]))
    for size in (4, 9, 20, len(POOL))
)
VIRTUAL_IP = "10.16.0.250"
_PODS = {pod.key: pod for pod in (*topology.PODS, *POOL)}
_SOCKETS_FOR_A_SERVICE = 24  # all miss one of three endpoints once in 17,000 tries


@dataclass(frozen=True)
class End:
    """A pod, a node or a host outside. ``place`` names its network namespace."""

    place: str
    address: str
    pod: Pod | None = None
    node: Node | None = None

    @property
    def name(self) -> str:
        """Its name in a trace."""
        if self.pod:
            return self.pod.key
        return f"node/{self.node.name}" if self.node else self.address


@dataclass(frozen=True)
class Connection:
    """A client that calls ``address`` and ``port``, and the servers that may respond."""

    kind: str
    client: End
    servers: tuple[End, ...]
    target: str
    address: str
    protocol: str
    port: int
    service: Service | None = None
    entry: Node | None = None  # the node whose NodePort is called
    is_allowed: bool = True  # by the lab's own policies
    is_proxied: bool = False  # kube-proxy translates it on the node of its pod

    @property
    def words(self) -> list[str]:
        """The arguments of ``ko-tui trace``."""
        family = ["family=6"] if ":" in self.address else []
        return [self.client.name, self.target, self.protocol, str(self.port), *family]

    @property
    def server_port(self) -> int:
        return self.service.ports[0].target if self.service else self.port

    @property
    def ends(self) -> tuple[End, ...]:
        return (self.client, *self.servers)

    @property
    def router(self) -> Node | None:
        """The node whose kernel forwards the connection."""
        return self.client.node if self.address == REMOTE_HOST or self.is_proxied else self.entry

    @property
    def uses_node_stack(self) -> bool:
        return bool(self.router) or any(end.node and not end.pod for end in self.ends)


def pod_end(pod: Pod, family: int = 4) -> End:
    return End(pod.key, pod.ips[family == 6], pod, topology.node(pod.node))


def random_connection(random: Random) -> Connection:
    """Return a connection of a random kind."""
    protocol = random.choice(("tcp", "tcp", "udp"))
    first, second = random.sample(PLAIN_PODS, 2)
    node = random.choice(NODES)
    pod, host, remote = pod_end(first), End(node.name, node.ip, node=node), End("wire", REMOTE_HOST)
    family = random.choice((4, 4, 4, 6))
    local, host_ip = pod_end(first, family), node.ips[family == 6]
    dual_host = replace(host, address=host_ip)
    api = pod_end(topology.pod("prod/api-6b9f7"))

    def direct(kind: str, client: End, server: End) -> Connection:
        return Connection(kind, client, (server,), server.name, server.address, protocol, PORT)

    is_peer = first.labels.get("role") == "client"
    weighted = (
        (5, direct("pod to pod", pod_end(first, family), pod_end(second, family))),
        (2, direct("between subnets", *random.sample((pod, pod_end(ROUTED_POD)), 2))),
        (1, direct("in a VPC", *map(pod_end, random.sample(TENANTS, 2)))),
        (1, Connection("with a policy", pod, (api,), api.name, api.address, "tcp", 80, is_allowed=is_peer)),
        (3, _to_service("pod to Service", pod_end(first, family), WEB, family)),
        (3, to_dns(first)),
        (2, direct("node to pod", dual_host, local)),
        (2, Connection("pod to node", local, (dual_host,), host_ip, host_ip, protocol, PORT)),
        (2, direct("natOutgoing", pod, remote)),
        (1, direct("SNAT in OVN", pod_end(ROUTED_POD), End("gateway", EXTERNAL_GATEWAY))),
        (2, _to_service("node to Service", host, random.choice((WEB, DNS)))),
        (2, _to_node_port(random.choice((pod, remote)), node)),
    )
    weights, connections = zip(*weighted, strict=True)
    return random.choices(connections, weights)[0]


def to_dns(pod: Pod) -> Connection:
    return _to_service("DNS", pod_end(pod), DNS)


def through_proxy(random: Random) -> Connection:
    """Return a connection from a pod to a cluster IP, for a cluster without OVN's load balancers."""
    client, service = pod_end(random.choice(PLAIN_PODS)), random.choice((WEB, WEB, DNS, LARGE_SERVICES[0]))
    return replace(_to_service("Service by kube-proxy", client, service), is_proxied=True)


def to_large_service(random: Random) -> Connection:
    """Return a connection from a pod or a node to one of ``LARGE_SERVICES``."""
    node = random.choice(NODES)
    client = random.choice((*map(pod_end, PLAIN_PODS), *[End(node.name, node.ip, node=node)] * 2))
    return _to_service("many endpoints", client, random.choice(LARGE_SERVICES))


def to_virtual_ip(random: Random) -> Connection:
    """Return a connection to ``VIRTUAL_IP`` from its own subnet or another."""
    neighbour, holder = random.sample(PLAIN_PODS, 2)
    client, server = (
        pod_end(random.choice((neighbour, ROUTED_POD))),
        replace(pod_end(holder), address=VIRTUAL_IP),
    )
    return Connection("virtual IP", client, (server,), VIRTUAL_IP, VIRTUAL_IP, "tcp", PORT)


def endpoints_of(service: Service, family: int = 4) -> tuple[End, ...]:
    return tuple(pod_end(_PODS[key], family) for key in service.backends)


def _to_service(kind: str, client: End, service: Service, family: int = 4) -> Connection:
    port, target = service.ports[0], f"svc/{service.namespace}/{service.name}"
    servers, address = endpoints_of(service, family), service.ips[family == 6]
    return Connection(kind, client, servers, target, address, port.protocol.lower(), port.port, service)


def _to_node_port(client: End, node: Node) -> Connection:
    return Connection("NodePort", client, endpoints_of(WEB), node.ip, node.ip, "tcp", NODE_PORT, WEB, node)


@on_tape
def works(lab: Lab, connection: Connection, *timeouts: float) -> bool:
    """Return whether every request of one attempt gets a reply from one of the servers.

    There is an attempt for each timeout, in seconds: a switch drops packets while it resolves a neighbour.
    """
    rounds = range(math.ceil(len(connection.servers) / 3))
    return any(all(_attempt(lab, connection, seconds) for _ in rounds) for seconds in timeouts)


def _attempt(lab: Lab, connection: Connection, seconds: float) -> bool:
    family = socket.AF_INET6 if ":" in connection.address else socket.AF_INET
    kind = socket.SOCK_STREAM if connection.protocol == "tcp" else socket.SOCK_DGRAM
    namespace = NETNS / lab.netns(connection.client.place)
    with contextlib.ExitStack() as stack, selectors.DefaultSelector() as waiting:
        for _ in range(_SOCKETS_FOR_A_SERVICE if connection.service else 1):
            client = stack.enter_context(inside(namespace, lambda: socket.socket(family, kind)))
            client.setblocking(False)
            client.connect_ex((connection.address, connection.port))
            waiting.register(client, selectors.EVENT_WRITE, client)
        try:
            replies = _replies(waiting, time.monotonic() + seconds)
        except OSError:
            return False
    return all(any(f"{server.place} " in reply for server in connection.servers) for reply in replies)


def _replies(waiting: selectors.BaseSelector, deadline: float) -> list[str]:
    """Send a request on each socket and return the replies. Raises OSError if one is missing."""
    replies = []
    while waiting.get_map():
        ready = waiting.select(deadline - time.monotonic())
        if not ready:
            raise TimeoutError
        for key, _ in ready:
            if key.events == selectors.EVENT_WRITE:
                key.data.send(b"GET / HTTP/1.0\r\n\r\n")
                waiting.modify(key.data, selectors.EVENT_READ, key.data)
            else:
                replies.append(key.data.recv(4096).decode())
                waiting.unregister(key.data)
    return replies
