"""The facts about nodes: their chassis, daemons, interfaces and routes. All functions raise UnreadError.

Sources: ovs-vswitchd(8), ovn-controller(8), ovs-vswitchd.conf.db(5).
"""

import re
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial, wraps
from ipaddress import ip_network
from math import inf

from msgspec import Struct

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.missed_reads import MissedReads, noting_missed
from ko_tui.backend.access.cluster.pods import OVS_LABELS, ComponentNotFoundError
from ko_tui.backend.access.cluster.runner import CommandRun
from ko_tui.backend.access.cluster.tool_errors import require_success
from ko_tui.backend.access.kinds.base import StatusCondition
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.source import NotInSnapshotError
from ko_tui.backend.model.budget import Budget
from ko_tui.backend.model.fact import SOURCES, fact
from ko_tui.backend.model.facts.chassis import Chassis, ChassisTable, read_chassis
from ko_tui.backend.model.facts.clock import cluster_now
from ko_tui.backend.model.facts.overload import read_load
from ko_tui.backend.model.facts.rejected_flows import rejected_flow
from ko_tui.backend.model.facts.routes import Link, route_to
from ko_tui.backend.model.facts.switch_ports import Bridge, read_bridge
from ko_tui.backend.model.facts.tunnel_devices import has_kernel_datapath, peers_without_route, read_links
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.slow_reads import SlowRead
from ko_tui.backend.model.unread import SkippedError, UnreadError, read_if_available, read_or, reading
from ko_tui.ovn.addresses import in_networks, split_addresses
from ko_tui.ovn.output.daemon_errors import silence_kind, why_silent
from ko_tui.texts.i18n import N_

OPEN_VSWITCH = "Open vSwitch"
LOGS = N_("logs")
CONNECTED = "connected"  # ovn-controller's connection-status while it has the southbound database
MAX_AGE = 10.0  # seconds
CHASSIS_AGE = 5.0  # seconds
TIMEOUT = 8.0  # seconds for one command
CONTROLLER_STATUS = ("ovn-appctl", "-T", "5", "-t", "ovn-controller", "connection-status")
COUNT_FLOWS = ("ovs-ofctl", "--timeout=5", "dump-aggregate", "br-int")
_DEBUG_STATUS = (*CONTROLLER_STATUS[:-1], "debug/status")
_VSWITCHD = ("ovs-appctl", "-T", "2", "-t", "ovs-vswitchd")
_VSWITCHD_VERSION = (*_VSWITCHD, "version")


class NoResponse(Struct, frozen=True):
    """Why a daemon did not respond to its control tool."""

    why: str
    is_stopped: bool = False
    is_stuck: bool = False

    @classmethod
    def of(cls, run: CommandRun) -> NoResponse:
        kind = silence_kind(run.stdout, run.stderr)
        return cls(why_silent(run.stdout, run.stderr), kind == "not_running", kind == "stuck")


class _NodeRead(Struct, frozen=True):
    """The cache key of a node's fact."""

    function: Callable[..., object]
    node: str
    arguments: tuple[object, ...]


def release_old_facts(model: Model) -> None:
    """Let the facts expire that were kept since the last query of their node, such as those of deleted pods."""
    kept = model.budget.kept if model.budget else ()
    model.cluster.cache.release(lambda key: isinstance(key, _NodeRead) and key.node not in kept)


def node_fact[*Ts, T](
    function: Callable[[Cluster, str, *Ts], T], source: str = OPEN_VSWITCH, *, is_basic: bool = False
) -> Callable[[Model, str, *Ts], T]:
    """Decorate a function that runs commands on a node. Outside of the model's budget, it raises SkippedError.

    A fact that ``is_basic`` is also read on the ``Budget.basic`` nodes; all of these share one exec.
    Errors are cached like results, so that an unreachable node delays only one question.
    """
    SOURCES.add(source)

    def fetch(cluster: Cluster, node: str, *arguments: *Ts) -> T | UnreadError:
        try:
            with reading(source, node):
                return function(cluster, node, *arguments)
        except UnreadError as error:
            if isinstance(error.cause, ComponentNotFoundError) and not _has_ovs_pods(cluster):
                return SkippedError()
            return error.detached()

    def read(model: Model, node: str, *arguments: *Ts) -> T:
        if not model.may_query(node, basic=is_basic):
            raise SkippedError
        key = _NodeRead(function, node, arguments)
        cached = model.cluster.cache.get(
            key, lambda: fetch(model.cluster, node, *arguments), max_age=model.node_max_age(node, MAX_AGE)
        )
        model.read_at[node] = min(cached.taken_at, model.read_at.get(node, inf))
        if isinstance(cached.value, UnreadError):
            raise cached.value.detached()
        return cached.value

    @wraps(function)
    def held(model: Model, node: str, *arguments: *Ts) -> T:
        if not model.may_query(node, basic=is_basic):
            raise SkippedError
        return model.read(read, node, *arguments)

    return held


def _basic_fact[T](source: str) -> Callable[[Callable[[Cluster, str], T]], Callable[[Model, str], T]]:
    return partial(node_fact, source=source, is_basic=True)


def _has_ovs_pods(cluster: Cluster) -> bool:
    """Return False for a snapshot that was saved without the pods of Kube-OVN."""
    return cluster.live or bool(read_or((), cluster.app_pods, *OVS_LABELS))


@fact("Chassis")
def chassis_table(model: Model) -> ChassisTable:
    """Return all chassis."""
    return read_chassis(model.cluster, model.max_age(CHASSIS_AGE))


def current_chassis(cluster: Cluster) -> ChassisTable:
    """Return all chassis before a model is updated, to choose its budget. Raises ClusterError."""
    return read_chassis(cluster, CHASSIS_AGE)


def chassis_of(model: Model, node: str) -> Chassis | None:
    """Return the chassis of a node, or None."""
    return chassis_table(model).by_node.get(node)


def in_userspace(model: Model, node: str) -> bool:
    """Return whether ovs-vswitchd forwards the packets of a node (DPDK), and not the kernel."""
    chassis = chassis_of(model, node)
    return chassis is not None and chassis.in_userspace


@fact("Chassis")
def lag_seconds(model: Model) -> float:
    """Return for how long the first node has had the configuration that others lack; 0 if that is unknown."""
    table = chassis_table(model)
    is_behind = any(chassis.lag for chassis in table.rows)
    return max(0.0, cluster_now(model.cluster) - table.applied_at) if is_behind and table.applied_at else 0.0


@fact("Pod")
def ovs_pod_name(model: Model, node: str) -> str:
    """Return the pod in which Open vSwitch and ovn-controller of a node run."""
    return model.cluster.ovs(node).name


@_basic_fact(OPEN_VSWITCH)
def controller_status(cluster: Cluster, node: str) -> str | NoResponse:
    """Return the connection-status of ovn-controller."""
    run = cluster.run(cluster.ovs(node), CONTROLLER_STATUS, timeout=TIMEOUT)
    return NoResponse.of(run) if run.exit_code else run.stdout.strip()


@_basic_fact(N_("state of ovn-controller"))
def is_controller_paused(cluster: Cluster, node: str) -> bool:
    """Return whether ovn-controller was paused with debug/pause. It then still reports that it is connected."""
    run = cluster.run(cluster.ovs(node), _DEBUG_STATUS, timeout=TIMEOUT)
    is_silent = run.exit_code and silence_kind(run.stdout, run.stderr)  # controller_status reports that
    return not is_silent and require_success(run).stdout.strip() == "paused"


@_basic_fact(OPEN_VSWITCH)
def flow_count(cluster: Cluster, node: str) -> int | NoResponse:
    """Return the number of flows in br-int."""
    ovs = cluster.ovs(node)
    run = cluster.run(ovs, COUNT_FLOWS, timeout=TIMEOUT)
    if not run.exit_code and (flows := re.search(r"flow_count=(\d+)", require_success(run).stdout)):
        return int(flows[1])
    silence = NoResponse.of(run)
    if silence.is_stopped or silence.is_stuck:
        return silence
    # ovs-ofctl has the same error for a missing bridge and a missing daemon.
    with noting_missed(NotInSnapshotError):
        if (version := cluster.run(ovs, _VSWITCHD_VERSION, timeout=TIMEOUT)).exit_code:
            return NoResponse.of(version)
    return silence


@node_fact
def bridge(cluster: Cluster, node: str) -> Bridge:
    """Return the interfaces of Open vSwitch."""
    return read_bridge(cluster, node)


@node_fact
def links(cluster: Cluster, node: str) -> Sequence[Link]:
    """Return the devices of the kernel, with their addresses."""
    return read_links(cluster, node)


def unrouted_peers(model: Model, node: str) -> set[str]:
    """Return the nodes to whose tunnel addresses the kernel datapath has no route."""
    if not has_kernel_datapath(links(model, node)):
        return set()
    return read_if_available(set(), _unrouted_peers, model, node)


def _read_unrouted_peers(cluster: Cluster, node: str) -> set[str]:
    table = read_chassis(cluster)
    own = table.by_node.get(node)
    if own is None:
        return set()
    addresses = {peer.hostname: peer.addresses for peer in table.peers_of(own)}
    return peers_without_route(cluster, node, addresses | {node: own.addresses})


_unrouted_peers = node_fact(_read_unrouted_peers, N_("routes between nodes"))


@node_fact
def bridge_nics(cluster: Cluster, node: str, name: str) -> Sequence[str]:
    """Return the NICs of the bridge to a physical network."""
    run = cluster.run(cluster.ovs(node), ("ovs-vsctl", "--timeout=2", "list-ifaces", name), timeout=TIMEOUT)
    return [nic for nic in require_success(run).stdout.split() if not nic.startswith("patch-")]


@node_fact
def is_plain_switch(cluster: Cluster, node: str, name: str) -> bool:
    """Return whether a bridge has only its default flow."""
    run = cluster.run(
        cluster.ovs(node), ("ovs-ofctl", "--timeout=5", "--no-stats", "dump-flows", name), timeout=TIMEOUT
    )
    return require_success(run).stdout.strip() == "priority=0 actions=NORMAL"


def device_to(model: Model, node: str, address: str) -> str:
    """Return the device through which a node sends to an address; "" without a route.

    Open vSwitch 3.5 omits routes whose source address is on another device, so the kernel confirms any result but ovn0.
    """
    matching = [
        (ip_network(prefix, strict=False).prefixlen, device)
        for prefix, device in _copied_routes(model, node)
        if in_networks(address, prefix)
    ]
    return "ovn0" if matching and max(matching)[1] == "ovn0" else _kernel_device_to(model, node, address)


@node_fact
def _copied_routes(cluster: Cluster, node: str) -> Sequence[tuple[str, str]]:
    """Return the prefix and the device of each route that ovs-vswitchd has copied from the kernel."""
    run = cluster.run(cluster.ovs(node), (*_VSWITCHD, "ovs/route/show"), timeout=TIMEOUT)
    return re.findall(r"(?m)^\w+: (\S+) dev (\S+)", run.stdout)


@node_fact
def _kernel_device_to(cluster: Cluster, node: str, address: str) -> str:
    return route_to(cluster, cluster.ovs(node), address).interface


@node_fact
def ovs_release(cluster: Cluster, node: str) -> tuple[int, int] | None:
    """Return the release of ovs-vswitchd, such as (3, 5); None if it does not respond."""
    output = cluster.run(cluster.ovs(node), _VSWITCHD_VERSION, timeout=TIMEOUT).stdout
    version = re.search(r"\(Open vSwitch\) (\d+)\.(\d+)", output)
    return (int(version[1]), int(version[2])) if version else None


last_rejected_flow = node_fact(rejected_flow, LOGS)
node_load = node_fact(read_load, N_("conntrack tables"), is_basic=True)


def node_reads(model: Model, node: str) -> list[SlowRead]:
    """Return the reads of the facts that are checked on every node."""
    facts = (controller_status, is_controller_paused, flow_count, bridge, unrouted_peers, node_load)
    return [SlowRead(partial(read, model, node), node) for read in facts]


@fact(OPEN_VSWITCH)
def ports_on_several_nodes(model: Model) -> Mapping[str, Sequence[str]]:
    """Return the nodes of each logical port that has a working interface on more than one node of the budget."""
    nodes_of: dict[str, list[str]] = {}
    budget = model.budget or Budget()
    model.read_ahead(read for node in budget.nodes for read in node_reads(model, node))
    for node in sorted(budget.nodes | budget.kept):
        # The checks of that node report it. One lost node must not put the ports of all others in doubt.
        with suppress(UnreadError), MissedReads():
            for port, interface in bridge(model, node).by_port.items():
                if interface.works:
                    nodes_of.setdefault(port, []).append(node)
    return {port: nodes for port, nodes in nodes_of.items() if len(nodes) > 1}


class NodeState(Struct, frozen=True):
    """What a Node reports, without its heartbeats."""

    conditions: Sequence[StatusCondition]
    port: str  # in the join subnet
    join_addresses: Sequence[str]
    tunnel_interface: str


@fact("Node")
def all_node_names(model: Model) -> Sequence[str]:
    """Return the names of the Kubernetes nodes."""
    return [node.name for node in model.objects(Node)]


@fact("Node")
def node_state(model: Model, name: str) -> NodeState | None:
    """Return the state of a Kubernetes node; None if it does not exist."""
    node = model.object(Node, name)
    if node is None:
        return None
    return NodeState(
        node.conditions,
        node.ovn_annotation("port_name"),
        split_addresses(node.ovn_annotation("ip_address")),
        node.ovn_annotation("tunnel_interface"),
    )


@fact("Node")
def unready_nodes(model: Model) -> Mapping[str, str]:
    """Return "False" or "Unknown" for each node that is not ready. The kubelet of an unknown one does not report."""
    conditions = {node.name: node.condition("Ready") for node in model.objects(Node)}
    return {name: ready.status for name, ready in conditions.items() if ready and not ready.is_true}
