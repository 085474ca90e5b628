"""Draw a state of the lab: a connection, a healthy setup, and changes that may break it.

- any-layer: one or two changes in any of LAYERS. dns: the same, on the path from a pod to DNS.
- wire: the network between the nodes drops tunnel packets.
- refused-read: one change, and 403 for some execs.
- healthy-nodes: the rules of Kube-OVN and kube-proxy, with Docker, ufw or firewalld.
- changed-nodes, stale-proxy: the same, with one change in a kernel or in kube-proxy's nftables table.
- large-service: a Service with many endpoints, and at most one change.
- virtual-ip: a virtual IP, and one change.
- meter: a QoS rule with a harmless rate, or with one that the traffic exceeds.
- mirror: a GRE or ERSPAN mirror of a pod, and at most one change.
- kube-proxy: a pod calls a Service with ``--enable-lb=false``, and there is at most one change.
- one-pod, service-port, dns-wire: a change in one client of DNS, in one port of that Service, or on the wire.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from random import Random

from tests.support.generated_faults import (
    databases,
    extensions,
    kernels,
    meters,
    nftables,
    objects,
    refusals,
    switches,
)
from tests.support.generated_faults.change import Change, Draw
from tests.support.generated_faults.connections import (
    PLAIN_PODS,
    Connection,
    random_connection,
    through_proxy,
    to_dns,
    to_large_service,
    to_virtual_ip,
)
from tests.support.generated_faults.usual_nodes import FIREWALLS, STALE_IPTABLES, STALE_NFTABLES, usual_nodes
from tests.support.generated_faults.virtual_ips import VIRTUAL_IPS, virtual_ip

# With their weights, and in the order of application: a change may wait for daemons that a later one pauses.
# A layer without a weight is drawn only by its scenario.
LAYERS = {
    "virtual IP": (0, VIRTUAL_IPS),
    "objects": (3, objects.OBJECTS),
    "Service port": (0, objects.SERVICE_PORTS),
    "northbound": (4, databases.NORTHBOUND),
    "ACL": (0, databases.ACLS),
    "meter": (0, meters.METERS),
    "tunnels": (2, switches.TUNNELS),
    "southbound": (1, databases.SOUTHBOUND),
    "OpenFlow": (3, switches.OPENFLOW),
    "kube-proxy nftables": (0, STALE_NFTABLES),
    "kube-proxy iptables": (0, STALE_IPTABLES),
    "node": (4, kernels.NODE),
    "pod": (5, kernels.POD),
    "extensions": (11, extensions.EXTENSIONS),
    "ipset": (3, extensions.IPSETS),
    "marks": (3, extensions.MARKS),
    "nftables": (6, nftables.NFTABLES),
    "wire": (2, nftables.WIRE),
    "refusal": (0, refusals.REFUSALS),
}
_MAY_BE_UNCHECKED = {"virtual IP", "extensions", "ipset", "marks", "nftables", "wire", "refusal"}
_KERNEL = ("node", "pod", "extensions", "ipset", "marks", "nftables")
_ELSEWHERE = 0.1  # the share of changes that aim at another connection
_HEALTHY = 0.4  # the share of states without a change, among those with a meter, a mirror or kube-proxy
_MAX_ENDPOINTS = 20  # for a definite answer


@dataclass(frozen=True)
class State:
    """With ``setup`` alone, the connection is healthy."""

    connection: Connection
    changes: tuple[Change, ...]
    setup: tuple[Change, ...] = ()
    number: int = 0
    ping_rounds: int = 0  # that the pingers have logged since the changes

    @property
    def layers(self) -> set[str]:
        return {change.layer for change in self.changes}

    @property
    def is_readable(self) -> bool:
        """Whether a trace should be definite without a probe."""
        return len(self.connection.servers) <= _MAX_ENDPOINTS and not self.layers & _MAY_BE_UNCHECKED


def generate(seed: int, number: int, scenario: str = "") -> State:
    """Return a state, by default of a random scenario. It does not depend on the states before it."""
    random = Random(f"{seed}/{number}")
    (drawn,) = random.choices(list(SCENARIOS), [weight for weight, _ in SCENARIOS.values()])
    _, make = SCENARIOS[scenario or drawn]
    return replace(make(random), number=number, ping_rounds=random.choice((0, 0, 1, 2)))


def _change(random: Random, connection: Connection, layer: str) -> Change:
    _, generators = LAYERS[layer]
    return replace(random.choice(generators)(Draw(random, connection)), layer=layer)


def _changes(
    random: Random, connection: Connection, count: int, layers: Sequence[str] = tuple(LAYERS)
) -> tuple[Change, ...]:
    drawn = random.choices(layers, [LAYERS[layer][0] for layer in layers], k=count)
    return tuple(
        _change(random, random_connection(random) if random.random() < _ELSEWHERE else connection, layer)
        for layer in sorted(drawn, key=list(LAYERS).index)
    )


def _connection(random: Random, is_wanted: Callable[[Connection], bool]) -> Connection:
    return next(filter(is_wanted, iter(lambda: random_connection(random), None)))


def _nodes(random: Random, mode: str = "") -> tuple[Change]:
    return (usual_nodes(mode or random.choice(("iptables", "nftables")), random.choice(FIREWALLS)),)


def _any_layer(random: Random) -> State:
    connection = random_connection(random)
    return State(connection, _changes(random, connection, random.randint(1, 2)))


def _dns(random: Random) -> State:
    connection = to_dns(random.choice(PLAIN_PODS))
    return State(connection, _changes(random, connection, random.randint(1, 2)))


def _one_pod(random: Random) -> State:
    """Return a change inside the client of DNS, or in the OpenFlow of its node."""
    connection = to_dns(random.choice(PLAIN_PODS))
    only_client = replace(connection, servers=(connection.client,))
    return State(connection, (_change(random, only_client, random.choice(("pod", "OpenFlow"))),))


def _dns_with(layer: str, random: Random) -> State:
    connection = to_dns(random.choice(PLAIN_PODS))
    return State(connection, (_change(random, connection, layer),))


def _wire(random: Random) -> State:
    connection = _connection(random, lambda each: len({end.node for end in each.ends if end.node}) > 1)
    return State(connection, (_change(random, connection, "wire"),))


def _refused_read(random: Random) -> State:
    connection = random_connection(random)
    changes = _changes(random, connection, 1, ("OpenFlow", *_KERNEL))
    return State(connection, (*changes, _change(random, connection, "refusal")))


def _healthy_nodes(random: Random) -> State:
    connection = _connection(random, lambda each: each.uses_node_stack or random.random() < 0.15)
    return State(connection, (), _nodes(random))


def _changed_nodes(random: Random) -> State:
    state = _healthy_nodes(random)
    return replace(state, changes=_changes(random, state.connection, 1, _KERNEL))


def _stale_proxy(random: Random) -> State:
    connection = _connection(random, lambda each: each.uses_node_stack and each.service is not None)
    return State(
        connection, (_change(random, connection, "kube-proxy nftables"),), _nodes(random, "nftables")
    )


def _large_service(random: Random) -> State:
    connection = to_large_service(random)
    changes = _changes(random, connection, random.choice((0, 1, 1, 1)), ("northbound", "OpenFlow", "pod"))
    return State(connection, changes, _nodes(random) if connection.uses_node_stack else ())


def _virtual_ip(random: Random) -> State:
    connection = to_virtual_ip(random)
    layer = random.choice(("virtual IP", "virtual IP", "pod"))
    return State(connection, (_change(random, connection, layer),), (virtual_ip(connection),))


def _healthy_or_changed(
    random: Random, connection: Connection, layers: Sequence[str], *setup: Change
) -> State:
    is_healthy = random.random() < _HEALTHY
    return State(
        connection, () if is_healthy else (_change(random, connection, random.choice(layers)),), setup
    )


def _meter(random: Random) -> State:
    connection = random_connection(random)
    if random.random() < _HEALTHY:
        return State(connection, (), (meters.harmless_meter(Draw(random, connection)),))
    return State(connection, (_change(random, connection, "meter"),))


def _mirror(random: Random) -> State:
    connection = random_connection(random)
    mirror = databases.mirror(Draw(random, connection))
    return _healthy_or_changed(random, connection, ("ACL", "ACL", "OpenFlow", "pod"), mirror)


def _kube_proxy(random: Random) -> State:
    mode = random.choice(("iptables", "nftables"))
    layers = (*[f"kube-proxy {mode}"] * 3, "ACL", "node", "pod")
    setup = (*_nodes(random, mode), objects.without_load_balancers())
    return _healthy_or_changed(random, through_proxy(random), layers, *setup)


SCENARIOS = {
    "any-layer": (54, _any_layer),
    "wire": (4, _wire),
    "refused-read": (8, _refused_read),
    "healthy-nodes": (12, _healthy_nodes),
    "changed-nodes": (5, _changed_nodes),
    "stale-proxy": (4, _stale_proxy),
    "large-service": (8, _large_service),
    "virtual-ip": (5, _virtual_ip),
    "dns": (15, _dns),
    "meter": (7, _meter),
    "mirror": (5, _mirror),
    "kube-proxy": (10, _kube_proxy),
    "one-pod": (25, _one_pod),
    "service-port": (5, partial(_dns_with, "Service port")),
    "dns-wire": (8, partial(_dns_with, "wire")),
}
