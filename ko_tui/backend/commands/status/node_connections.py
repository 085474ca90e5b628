"""Follow one whole connection from each node that a status has read: its OpenFlow may differ from the logical flows.

An open screen keeps the results, and renews them in turns.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import partial
from typing import NamedTuple

from msgspec import Struct
from msgspec.structs import replace

from ko_tui.backend.access.cluster.background import background_work
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.pods import PINGER
from ko_tui.backend.access.cluster.question import fresh_facts, question
from ko_tui.backend.access.guard.modes import STRICT
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.status.connection_summary import ConnectionSummary, summarize_connection
from ko_tui.backend.commands.status.connections import NodeConnection, PodConnections, Target
from ko_tui.backend.commands.status.model import Health
from ko_tui.backend.commands.status.suspects import faulty_nodes
from ko_tui.backend.commands.status.tracing import MAX_SERVERS, dns_servers
from ko_tui.backend.model.budget import has_own_netns
from ko_tui.backend.model.crashes import Crash, collecting_crashes, run_check
from ko_tui.backend.model.current import using_model
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.names.lookup import find_endpoint
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.model.session_state import state_since_refresh
from ko_tui.backend.model.simulator import update_southbound
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.paths.connection.round_trip import follow_connections
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.i18n import tr
from ko_tui.ovn.packet import Protocol
from ko_tui.util.clock import now

TURN_SECONDS = 300.0  # between the connections that an open screen follows
FAILURE_SECONDS = 30.0  # after which it follows one that has failed again
MAX_REPEATED = 2  # of those, at one time


class _Sample(NamedTuple):
    """A connection that the logical flows allow."""

    pod: Endpoint
    target: Target
    request: TraceRequest


class _Followed(Struct):
    connections: Mapping[str, NodeConnection] = {}
    times: Mapping[str, float] = {}
    crashes: Sequence[Crash] = ()

    def due(self, nodes: Sequence[str]) -> list[str]:
        """Return the nodes whose turn has come."""
        oldest_first = sorted(nodes, key=lambda node: self.times.get(node, 0.0))
        failed = [
            node for node in oldest_first if node in self.connections and self.connections[node].failure
        ]
        due = [node for node in failed if now() - self.times[node] > FAILURE_SECONDS][:MAX_REPEATED]
        others = [node for node in oldest_first if node not in failed]
        if all(now() - self.times[node] > TURN_SECONDS for node in others if node in self.times):
            due += others[:1]
        return due


@background_work()
@question()
def follow_nodes(
    cluster: Cluster, health: Health, connections: PodConnections, cancel: Cancel | None, *, in_turns: bool
) -> None:
    """Follow a connection of each node without a known fault, for :func:`with_node_connections`."""
    if not cluster.live or cluster.options.mode == STRICT:
        return
    state = state_since_refresh(cluster, _Followed)
    faulty = faulty_nodes(health)
    nodes = [
        row.node for row in health.chassis if row.was_queried and row.is_healthy and row.node not in faulty
    ]
    due = state.due(nodes) if in_turns and state.times else nodes
    kept = {node: item for node, item in state.connections.items() if node in nodes}
    if due and connections.checks:
        with collecting_crashes() as crashes:
            followed = run_check(
                partial(read_or, None, _follow_samples, cluster, connections, due, kept, cancel)
            )
        if isinstance(followed, dict):  # otherwise the earlier results stand
            kept = {node: item for node, item in kept.items() if node not in due} | followed
        state.crashes = crashes
        state.times = {**state.times, **dict.fromkeys(due, now())}
    state.connections = kept


def with_node_connections(cluster: Cluster, connections: PodConnections) -> PodConnections:
    """Return the connections with the last results of :func:`follow_nodes`. Nothing is read."""
    state = state_since_refresh(cluster, _Followed)
    if not (state.connections or state.crashes):
        return connections
    known = {failure.pod for failure in connections.failures()}
    lost = [item.failure for item in state.connections.values() if item.failure and item.pod not in known]
    checks = []
    for check in connections.checks:
        own = [failure for failure in lost if failure.target == check.target and failure.pod in check.packets]
        checks.append(replace(check, failures=[*check.failures, *own]))
    nodes = [item for _, item in sorted(state.connections.items())]
    return replace(connections, checks=checks, nodes=nodes, crashes=[*connections.crashes, *state.crashes])


def _follow_samples(
    cluster: Cluster,
    connections: PodConnections,
    nodes: Sequence[str],
    earlier: Mapping[str, NodeConnection],
    cancel: Cancel | None,
) -> dict[str, NodeConnection]:
    """Follow a connection of each node. A loss counts if it outlasts the delay of ovn-controller.

    An ``earlier`` loss stands until the connection is seen to work with all servers. Raises KoError.
    """
    samples = _choose_samples(cluster, connections, nodes)
    known = {item.pod: item for item in earlier.values() if item.failure}
    others = [sample for sample in samples if sample.pod.key not in known]
    followed = _follow(cluster, list(_to_one_server(cluster, others)), cancel)
    lost = [sample for sample in others if followed[sample.pod.node].failure]
    if lost:
        (cancel or Cancel()).wait(cluster.options.timing.settle)
    if repeated := [sample for sample in samples if sample in lost or sample not in others]:
        with fresh_facts(), question(), using_model(Model(cluster, is_narrow=True, is_fresh=True)):
            read_or(None, update_southbound, cluster, cancel)
            followed |= _follow(cluster, repeated, cancel)
    return {
        node: known.get(item.pod, item) if item.outcome is Outcome.NOT_CHECKED else item
        for node, item in followed.items()
    }


def _to_one_server(cluster: Cluster, samples: Sequence[_Sample]) -> Iterator[_Sample]:
    """Yield the samples, each for one of a few DNS servers, so that their cost does not grow with those."""
    for number, sample in enumerate(samples):
        service = read_or(None, find_endpoint, cluster, sample.request.destination, "")
        servers = dns_servers(cluster, service, sample.pod) if service else []
        backend = servers[(number + 1) % min(len(servers), MAX_SERVERS)] if servers else ""
        yield sample._replace(request=replace(sample.request, backend=backend))


def _follow(cluster: Cluster, samples: Sequence[_Sample], cancel: Cancel | None) -> dict[str, NodeConnection]:
    results = follow_connections(cluster, [sample.request for sample in samples], cancel)
    return {
        sample.pod.node: _node_connection(sample, summarize_connection(sample.request, result))
        for sample, result in zip(samples, results, strict=True)
    }


def _node_connection(sample: _Sample, summary: ConnectionSummary) -> NodeConnection:
    pod = sample.pod
    connection = NodeConnection(pod.node, pod.key, sample.target, summary.outcome, summary.why)
    if not summary.is_lost:
        return connection
    # The pod's own firewall is not a fault of the cluster, and the pod may have been deleted meanwhile.
    if summary.place == pod.display_key or summary.reason == "ended" or summary.outcome is Outcome.BLOCKED:
        return replace(connection, outcome=Outcome.NOT_CHECKED)
    why = tr("{why} (one pod on each node was tested)", why=summary.why)
    return replace(connection, failure=replace(summary.as_failure(pod.key, sample.target), why=why))


def _choose_samples(cluster: Cluster, connections: PodConnections, nodes: Iterable[str]) -> list[_Sample]:
    """Return a connection for each node with a ready pod. That to DNS passes a load balancer and tunnels."""
    remaining = set(nodes)
    excluded = {failure.pod for failure in connections.failures()}
    excluded.update(
        pod for check in connections.checks for pod in check.unknown_pods if check.target != "api"
    )
    pods = [
        end
        for end in cluster.inventory().endpoints
        if end.node in remaining and end.ready and end.phase == "Running" and end.key not in excluded
    ]
    # The pinger has no sidecar, and the guest of a VM cannot be read.
    pods.sort(key=lambda pod: (pod.workload != PINGER, not has_own_netns(pod), pod.key))
    samples = []
    for check in (connections.check("dns"), connections.check("gateway")):
        for pod in pods:
            if pod.node in remaining and (packet := check.packets.get(pod.key)):
                remaining.remove(pod.node)
                protocol = Protocol(packet.protocol)
                request = TraceRequest(pod.key, packet.destination, protocol, packet.port, engine="local")
                samples.append(_Sample(pod, check.target, request))
    return samples
