"""Follow one whole connection from each node that a status has read: its OpenFlow may differ from the logical flows.

Each is a sample for the other pods of its node. An open screen keeps the results, and renews them in turns.
"""

from __future__ import annotations

import threading
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.backend.access.cluster.background import background_work
from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.endpoints import Endpoint
from ko_tui.backend.access.cluster.pods import PINGER
from ko_tui.backend.access.cluster.question import fresh_facts, question
from ko_tui.backend.access.guard.modes import STRICT
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.status.connection_summary import summarize_connection
from ko_tui.backend.commands.status.connections import (
    NodeConnection,
    PodConnections,
    PodPath,
    Target,
    TargetCheck,
)
from ko_tui.backend.commands.status.model import Health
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
from ko_tui.backend.paths.hops import PHYSICAL_ROUTE
from ko_tui.backend.paths.trace.request import TraceRequest
from ko_tui.texts.i18n import tr
from ko_tui.util.clock import now

TURN_SECONDS = 300.0  # between the connections that an open screen follows
FAILURE_SECONDS = 30.0  # after which it follows one that did not work again


class _Sample(NamedTuple):
    """A connection that the logical flows allow."""

    pod: Endpoint
    target: Target
    request: TraceRequest


class NodeSamples(Struct):
    """The last sample of each node. ``endpoints`` are the pods that they stand for; None before the first round."""

    connections: Mapping[str, NodeConnection] = {}
    times: Mapping[str, float] = {}
    crashes: Sequence[Crash] = ()
    endpoints: Sequence[Endpoint] | None = None
    lock: threading.Lock = field(default_factory=threading.Lock)

    @background_work()
    @question()
    def follow(
        self,
        cluster: Cluster,
        nodes: Sequence[str],
        endpoints: Sequence[Endpoint],
        connections: PodConnections,
        cancel: Cancel | None,
    ) -> None:
        """Follow a connection of each node; after the first time, only of those whose turn has come."""
        with self.lock:
            kept = {node: item for node, item in self.connections.items() if node in nodes}
            if (
                cluster.live
                and cluster.options.mode != STRICT
                and connections.checks
                and (due := self._due(nodes))
            ):
                samples = _choose_samples(endpoints, connections, nodes)
                with collecting_crashes() as self.crashes:
                    followed = run_check(_follow_samples, cluster, samples, due, kept, cancel)
                kept = kept if isinstance(followed, Crash) else followed
                self.times = {**self.times, **dict.fromkeys(due, now())}
            self.connections = kept
            self.endpoints = endpoints

    def _due(self, nodes: Sequence[str]) -> Sequence[str]:
        oldest_first = sorted(nodes, key=lambda node: self.times.get(node, 0.0))
        failed = [
            node for node in oldest_first if node in self.connections and not self.connections[node].works
        ]
        others = [node for node in oldest_first if node not in failed]
        due = [
            group[0]
            for group, seconds in ((failed, FAILURE_SECONDS), (others, TURN_SECONDS))
            if group and all(now() - self.times[node] > seconds for node in group if node in self.times)
        ]
        return due if self.times else nodes

    def applied_to(self, connections: PodConnections) -> PodConnections:
        """Return the connections with the result of each sample for all pods that it stands for. Nothing is read."""
        nodes = [item for _, item in sorted(self.connections.items())]
        checks = connections.checks
        for item in (item for item in nodes if not item.works):
            checks = [
                self._with_sample(check, item) if check.target == item.target else check for check in checks
            ]
        return replace(connections, checks=checks, nodes=nodes, crashes=[*connections.crashes, *self.crashes])

    def _with_sample(self, check: TargetCheck, sample: NodeConnection) -> TargetCheck:
        path = check.paths.get(sample.pod)
        if path is None:  # the pod has been deleted
            return check
        failed = {failure.pod for failure in check.failures}
        assumed = tr("{why} (sample: {pod})", why=sample.why, pod=sample.pod)
        reasons = {
            end.key: sample.why if end.key == sample.pod and sample.stands_for == "pod" else assumed
            for end in self.endpoints or ()
            if check.paths.get(end.key) == path and end.key not in failed and self._stands_for(sample, end)
        }
        if sample.failure:
            lost = (replace(sample.failure, pod=pod, why=why) for pod, why in reasons.items())
            return replace(check, failures=[*check.failures, *lost])
        unread = {
            pod: PodPath(path.packet, sample.outcome, why, is_unread=True) for pod, why in reasons.items()
        }
        return replace(check, paths={**check.paths, **unread})

    def _stands_for(self, sample: NodeConnection, end: Endpoint) -> bool:
        if sample.stands_for == "pod":
            return end.key == sample.pod
        return end.node == sample.node or (
            sample.stands_for == "cluster" and end.node not in self.connections
        )


def session_samples(cluster: Cluster) -> NodeSamples:
    """Return the samples of the whole cluster, which its screens share."""
    return state_since_refresh(cluster, NodeSamples)


def sound_nodes(health: Health) -> list[str]:
    """Return the nodes that were queried, and have no fault that would explain a loss."""
    queried = {row.node for row in health.chassis if row.was_queried}
    return sorted(queried & health.working_nodes())


def follow_nodes(
    cluster: Cluster, health: Health, connections: PodConnections, cancel: Cancel | None, *, in_turns: bool
) -> PodConnections:
    """Return the connections with new samples, or ``in_turns`` with those of the session. Raises KoError."""
    samples = session_samples(cluster) if in_turns else NodeSamples()
    endpoints = cluster.inventory().endpoints if connections.checks else ()
    samples.follow(cluster, sound_nodes(health), endpoints, connections, cancel)
    return samples.applied_to(connections)


def _follow_samples(
    cluster: Cluster,
    samples: Mapping[str, Sequence[_Sample]],
    due: Collection[str],
    earlier: Mapping[str, NodeConnection],
    cancel: Cancel | None,
) -> dict[str, NodeConnection]:
    """Return the results of all nodes. If one that is ``due`` has changed, all are followed again.

    A loss counts if it outlasts the delay of ovn-controller, and stands until the connection is seen to work.
    """
    known = {node: item for node, item in earlier.items() if node in samples}
    bad = {node: item for node, item in known.items() if not item.works}
    first = [own[0] for node, own in samples.items() if node in due]
    followed = _follow(cluster, first if bad else list(_to_one_server(cluster, first)), cancel)
    if all(
        (item.pod, item.why) == (bad[node].pod, bad[node].why) if node in bad else item.works
        for node, item in followed.items()
    ):
        return known | followed | bad
    (cancel or Cancel()).wait(cluster.options.timing.settle)
    with fresh_facts(), question(), using_model(Model(cluster, is_narrow=True, is_fresh=True)):
        read_or(None, update_southbound, cluster, cancel)
        followed = _with_extent(cluster, samples, cancel)
    unread = {node for node, item in followed.items() if item.outcome is Outcome.NOT_CHECKED}
    return followed | {node: item for node, item in bad.items() if item.failure and node in unread}


def _with_extent(
    cluster: Cluster, samples: Mapping[str, Sequence[_Sample]], cancel: Cancel | None
) -> dict[str, NodeConnection]:
    """Follow all servers from each node. A second pod shows whether a result is that of the first alone."""
    first = _follow(cluster, [own[0] for own in samples.values()], cancel)
    witnesses = [sample for node, item in first.items() if not item.works for sample in samples[node][1:2]]
    for node, witness in _follow(cluster, witnesses, cancel).items():
        if witness.outcome is not first[node].outcome:
            first[node] = witness if witness.failure else replace(first[node], stands_for="pod")
    if len(first) > 1 and all(item.failure and item.stands_for == "node" for item in first.values()):
        return {node: replace(item, stands_for="cluster") for node, item in first.items()}
    return first


def _to_one_server(cluster: Cluster, samples: Sequence[_Sample]) -> Iterator[_Sample]:
    """Yield the samples, each for one DNS server if together they cover all, or if the servers are many."""
    for number, sample in enumerate(samples):
        service = read_or(None, find_endpoint, cluster, sample.request.destination, "")
        servers = dns_servers(cluster, service, sample.pod) if service else []
        is_covered = len(samples) > 1 and len(samples) >= len(servers)  # a single pod can be a server itself
        needs_all = not servers or (not is_covered and len(servers) <= MAX_SERVERS)
        backend = "" if needs_all else servers[(number + 1) % min(len(servers), MAX_SERVERS)]
        yield sample._replace(request=replace(sample.request, backend=backend))


def _follow(cluster: Cluster, samples: Sequence[_Sample], cancel: Cancel | None) -> dict[str, NodeConnection]:
    results = follow_connections(cluster, [sample.request for sample in samples], cancel)
    followed = {}
    for (pod, target, request), result in zip(samples, results, strict=True):
        summary = summarize_connection(request, result)
        # A pod may have ended or been blocked since its logical trace. A router outside is not the node's fault.
        if summary.reason not in ("ended", PHYSICAL_ROUTE) and summary.outcome is not Outcome.BLOCKED:
            failure = summary.as_failure(pod.key, target) if summary.is_lost else None
            followed[pod.node] = NodeConnection(
                pod.node,
                pod.key,
                target,
                summary.outcome,
                summary.why,
                failure,
                "pod" if failure and summary.place == pod.display_key else "node",
            )
    return followed


def _choose_samples(
    endpoints: Iterable[Endpoint], connections: PodConnections, nodes: Collection[str]
) -> dict[str, list[_Sample]]:
    """Return the connections of the ready pods by node, the best first. DNS passes a load balancer and tunnels."""
    failed = {(failure.pod, failure.target) for failure in connections.failures()}
    pods = [end for end in endpoints if end.node in nodes and end.ready and end.phase == "Running"]
    # The pinger has no sidecar, and the guest of a VM cannot be read.
    pods.sort(key=lambda pod: (pod.workload != PINGER, not has_own_netns(pod), pod.key))
    samples: dict[str, list[_Sample]] = {}
    for check in (connections.check("gateway"), connections.check("dns")):
        of_target: dict[str, list[_Sample]] = {}
        for pod in (pod for pod in pods if (pod.key, check.target) not in failed):
            packet, outcome, remark, _ = check.paths.get(pod.key, PodPath(None))
            if packet and outcome is Outcome.ALLOWED and not (remark and pod.vlan):
                of_target.setdefault(pod.node, []).append(_Sample(pod, check.target, packet.request(pod)))
        samples |= of_target
    return samples
