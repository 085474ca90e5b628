"""``whois --interfaces``: the network devices of a pod, VM or node, with their counters and peers."""

from collections.abc import Mapping, Sequence

from msgspec import Struct

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.tool_errors import lacks_file, require_success
from ko_tui.backend.commands.query import Frontend
from ko_tui.backend.commands.workloads import choose_pod
from ko_tui.backend.model.names.lookup import find_nic
from ko_tui.backend.model.packets.errors import NoInterface
from ko_tui.errors import UsageError
from ko_tui.texts.i18n import tr
lazy from ko_tui.backend.model.current import current_model
lazy from ko_tui.backend.model.facts.nodes import bridge
lazy from ko_tui.backend.model.facts.routes import Link
lazy from ko_tui.backend.model.facts.stack import Stack
lazy from ko_tui.ovn.linux.listings import parse_device_counters

_READ_COUNTERS = ("cat", *(f"/proc/net/{name}" for name in ("netstat", "snmp", "snmp6", "dev")))


class Interface(Struct, frozen=True):
    """A device. ``peer`` is its veth peer or parent on the node. ``counters`` are named as in /proc/net/dev."""

    index: int
    name: str
    state: str
    mtu: int
    mac: str
    addresses: Sequence[str]
    counters: Mapping[str, int]
    peer: Interface | None = None


class Interfaces(Struct, frozen=True):
    """The devices of an endpoint. ``netns`` is "" for the network namespace of its node."""

    endpoint: str
    node: str
    netns: str
    devices: Sequence[Interface]


def list_interfaces(cluster: Cluster, text: str, frontend: Frontend) -> Interfaces:
    """Return the devices in the network namespace of an endpoint. Raises UsageError and ClusterError."""
    endpoint = find_nic(cluster, choose_pod(cluster, text, frontend), cluster.default_namespace)
    if not endpoint.node:
        raise UsageError(
            tr("{key} is not on any node.", key=endpoint.key), tr("Choose a running pod, VM or node.")
        )
    model = current_model(cluster)
    netns = ""
    if endpoint.kind != "node" and not endpoint.host_network:
        port = bridge(model, endpoint.node).by_port.get(endpoint.lsp)
        netns = port.netns if port else ""
        if not netns:
            raise NoInterface(
                tr(
                    "No interface on node {node} carries the port {lsp}.",
                    node=endpoint.node,
                    lsp=endpoint.lsp,
                ),
                tr("Find the reason: ko-tui why {key}", key=endpoint.key),
            )
    on_node = _read(Stack(model, endpoint.node, "", 4), {})
    found = _read(Stack(model, endpoint.node, netns, 4), on_node) if netns else on_node
    return Interfaces(endpoint.key, endpoint.node, netns, list(found.values()))


def _read(stack: Stack, peers: Mapping[int, Interface]) -> dict[int, Interface]:
    """Return the devices of a network namespace by their index."""
    run = stack.run_now(*_READ_COUNTERS)
    counters = parse_device_counters(
        (run if lacks_file(run) else require_success(run)).stdout
    )  # snmp6 needs IPv6
    return {
        link.number: Interface(
            link.number,
            link.name,
            _state(link),
            link.mtu,
            link.mac,
            link.addresses,
            counters.get(link.name, {}),
            peers.get(link.peer_number),
        )
        for link in stack.links()
    }


def _state(link: Link) -> str:
    if not link.is_up:
        return "down"
    return "up" if link.has_carrier else "no-carrier"
