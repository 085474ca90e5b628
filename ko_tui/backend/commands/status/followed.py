"""Follow a few connections of pods through the kernels and the OpenFlow, which may differ from the logical flows.

These are a sample from each queried node, and those of the pods that the user or a problem names. Each result holds for
its own pod only. An open screen keeps the results, and renews them in turns.
"""

import threading
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import partial
from itertools import islice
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
from ko_tui.backend.commands.status.connections import (
    PodConnection,
    PodConnections,
    Target,
    TargetCheck,
)
from ko_tui.backend.commands.status.model import Health
from ko_tui.backend.commands.status.tracing import MAX_SERVERS, dns_servers
from ko_tui.backend.model.budget import has_own_netns
from ko_tui.backend.model.crashes import Crash, collecting_crashes, run_check
from ko_tui.backend.model.current import using_model
from ko_tui.backend.model.fault import Category
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.names.lookup import find_endpoint
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.model.session_state import state_since_refresh
from ko_tui.backend.model.simulator import update_southbound
from ko_tui.backend.model.unread import read_or
from ko_tui.backend.network.nodes.foreign_flows import ForeignDrop
from ko_tui.backend.paths.connection.round_trip import follow_connections
from ko_tui.backend.paths.connection.summary import ConnectionSummary, like_sample, summarize_connection
from ko_tui.backend.paths.diagnosis.endpoint_rules import PodEnded
from ko_tui.util.clock import now

TURN_SECONDS = 300.0  # between the samples that an open screen follows
FAILURE_SECONDS = 30.0  # after which it follows one that did not work again
POD_SECONDS = 60.0  # for which a connection counts as delivered
MAX_PODS = 3  # that are read at once, besides the samples
_TARGETS: tuple[Target, ...] = ("gateway", "dns")


class _Reading(NamedTuple):
    """A connection with its ``logical`` result. ``summary`` is the same until it has been followed."""

    pod: Endpoint
    target: Target
    logical: ConnectionSummary
    summary: ConnectionSummary
    time: float = 0.0

    @property
    def state(self) -> tuple[str, Target, Outcome, Category | None]:
        """A value that stays the same for as long as the result does."""
        return self.pod.key, self.target, self.summary.outcome, self.summary.category

    def holds_for(self, connections: PodConnections) -> bool:
        """Return whether the logical flows still have the result with which it was followed."""
        logical = connections.check(self.target).results.get(self.pod.key)
        return logical is not None and (logical.outcome, logical.category) == (
            self.logical.outcome,
            self.logical.category,
        )


class FollowedConnections(Struct):
    """The last ``samples`` of the nodes, and the connections of the ``named`` pods.

    ``endpoints`` is None before the first round.
    """

    samples: Sequence[_Reading] = ()
    named: Sequence[_Reading] = ()
    times: Mapping[str, float] = {}  # of the last sample, by node
    crashes: Sequence[Crash] = ()
    endpoints: Sequence[Endpoint] | None = None
    lock: threading.Lock = field(default_factory=threading.Lock)

    def follow_nodes(
        self,
        cluster: Cluster,
        nodes: Sequence[str],
        endpoints: Sequence[Endpoint],
        connections: PodConnections,
        cancel: Cancel | None,
    ) -> None:
        """Follow a connection of each node; after the first time, only of those whose turn has come."""
        with self.lock:
            self.samples = [each for each in self.samples if each.pod.node in nodes]
            if cluster.live and connections.checks and (due := self._due(nodes)):
                candidates = _choose_samples(endpoints, connections, nodes)
                self.samples = self._run(
                    cluster, partial(_follow_samples, cluster, candidates, due, self.samples, cancel)
                )
                self.times = {**self.times, **dict.fromkeys(due, now())}
            self.endpoints = endpoints

    def follow_pods(
        self, cluster: Cluster, pods: Iterable[Endpoint], connections: PodConnections, cancel: Cancel | None
    ) -> None:
        """Follow the connections of the first few pods, unless their results are recent."""
        with self.lock:
            kept = [
                each
                for each in self.named
                if each.holds_for(connections) and now() - each.time < TURN_SECONDS
            ]
            recent = {each.pod.key for each in kept if now() - each.time < POD_SECONDS}
            due = {
                pod.key: pod for pod in islice(filter(has_own_netns, pods), MAX_PODS) if pod.key not in recent
            }
            if wanted := [
                each for target in _TARGETS for each in _candidates(due.values(), connections.check(target))
            ]:
                followed = self._run(cluster, partial(_follow_pods, cluster, wanted, kept, cancel))
                kept = [*(each for each in kept if each.pod.key not in due), *followed]
            self.named = kept

    def suspects(self, problems: Iterable[Problem]) -> Iterator[Endpoint]:
        """Yield the pods that a foreign flow names, and the last one whose connection did not work."""
        for flow in (problem for problem in problems if isinstance(problem, ForeignDrop)):
            yield from filter(flow.names, self.endpoints or ())
        yield from [each.pod for each in self.named if each.summary.is_bad][-1:]

    @background_work()
    @question()
    def _run(self, cluster: Cluster, follow: Callable[[], Sequence[_Reading]]) -> Sequence[_Reading]:
        with collecting_crashes() as self.crashes:
            readings = () if cluster.options.mode == STRICT else run_check(follow)
        return () if isinstance(readings, Crash) else readings

    def _due(self, nodes: Sequence[str]) -> Sequence[str]:
        oldest_first = sorted(nodes, key=lambda node: self.times.get(node, 0.0))
        troubled = {each.pod.node for each in self.samples if each.summary.is_bad}
        failed = [node for node in oldest_first if node in troubled]
        others = [node for node in oldest_first if node not in troubled]
        due = [
            group[0]
            for group, seconds in ((failed, FAILURE_SECONDS), (others, TURN_SECONDS))
            if group and all(now() - self.times[node] > seconds for node in group if node in self.times)
        ]
        return due if self.times else nodes

    def applied_to(self, connections: PodConnections) -> PodConnections:
        """Return the connections with the results of those that were followed. Nothing is read."""
        oldest_first = sorted((*self.samples, *self.named), key=lambda each: each.time)
        readings = {(each.pod.key, each.target): each for each in oldest_first if each.holds_for(connections)}
        followed = [PodConnection(pod, target, each.summary) for (pod, target), each in readings.items()]
        current = [
            connection
            for connection, each in zip(followed, readings.values(), strict=True)
            if not each.summary.works or (each in self.named and now() - each.time < POD_SECONDS)
        ]
        return replace(
            connections.with_results([*self._doubts(connections, readings.values()), *current]),
            followed=followed,
            crashes=[*connections.crashes, *self.crashes],
        )

    def _doubts(self, connections: PodConnections, readings: Collection[_Reading]) -> Iterator[PodConnection]:
        """Yield the other pods of a node whose samples all fail, and the API of a pod that cannot reach its gateway."""
        working = {(each.pod.node, each.target) for each in readings if each.summary.works}
        for each in (each for each in readings if each.summary.is_bad):
            if each in self.samples and (each.pod.node, each.target) not in working:
                neighbours = (end for end in self.endpoints or () if end.node == each.pod.node)
                yield from _in_doubt(neighbours, connections.check(each.target), each)
            if each.target == "gateway" and each.summary.is_lost:
                yield from _in_doubt([each.pod], connections.check("api"), each)


def _in_doubt(pods: Iterable[Endpoint], check: TargetCheck, sample: _Reading) -> Iterator[PodConnection]:
    for each in _candidates(pods, check):
        if each.logical.works:
            yield PodConnection(each.pod.key, check.target, like_sample(each.logical.request, sample.summary))


def session_connections(cluster: Cluster) -> FollowedConnections:
    """Return the followed connections that the screens of a cluster share."""
    return state_since_refresh(cluster, FollowedConnections)


def sound_nodes(health: Health) -> list[str]:
    """Return the nodes that were queried, and have no fault that would explain a loss."""
    queried = {row.node for row in health.chassis if row.was_queried}
    return sorted(queried.difference(health.basic_nodes) & health.working_nodes())


def follow_nodes(
    cluster: Cluster, health: Health, connections: PodConnections, cancel: Cancel | None, *, in_turns: bool
) -> PodConnections:
    """Return the connections with new samples, or ``in_turns`` with those of the session. Raises KoError."""
    followed = session_connections(cluster) if in_turns else FollowedConnections()
    endpoints = cluster.inventory().endpoints if connections.checks else ()
    followed.follow_nodes(cluster, sound_nodes(health), endpoints, connections, cancel)
    followed.follow_pods(cluster, followed.suspects(health.checked.problems), connections, cancel)
    return followed.applied_to(connections)


def _follow_samples(
    cluster: Cluster,
    candidates: Mapping[str, Sequence[_Reading]],
    due: Collection[str],
    earlier: Sequence[_Reading],
    cancel: Cancel | None,
) -> list[_Reading]:
    """Return the samples of all nodes. If one that is ``due`` has changed, all are followed again.

    A loss stands until the connection is seen to work.
    """
    bad = [each for each in earlier if each.summary.is_bad and each.pod.node in candidates]
    first = [own[0] for node, own in candidates.items() if node in due]
    followed = _follow(cluster, first, cancel, share=0 if bad else len(first))
    if _is_unchanged(followed, bad):
        renewed = set(due).difference(each.pod.node for each in bad)
        return [
            *(each for each in earlier if each.pod.node not in renewed),
            *(each for each in followed if not each.summary.is_bad),
        ]
    with _after_delay(cluster, cancel):
        followed = _follow_with_second_pods(cluster, candidates, cancel)
    lost = {each.pod.key: each for each in bad if each.summary.is_lost}
    return [lost.get(each.pod.key, each) if each.summary.works is None else each for each in followed]


def _follow_with_second_pods(
    cluster: Cluster, candidates: Mapping[str, Sequence[_Reading]], cancel: Cancel | None
) -> list[_Reading]:
    """Follow a sample of each node. If it does not work, a second pod shows whether that is the first one's fault."""
    first = _follow(cluster, [own[0] for own in candidates.values()], cancel)
    second = [other for each in first if each.summary.is_bad for other in candidates[each.pod.node][1:2]]
    return first + _follow(cluster, second, cancel)


def _follow_pods(
    cluster: Cluster, wanted: Sequence[_Reading], earlier: Sequence[_Reading], cancel: Cancel | None
) -> list[_Reading]:
    followed = _follow(cluster, wanted, cancel, share=1)
    known = {each.state for each in earlier}
    lost = (each for each in followed if not (each.summary.works or each.summary.is_intended))
    if all(each.state in known and not each.summary.request.backend for each in lost):
        return followed
    with _after_delay(cluster, cancel):
        return _follow(cluster, wanted, cancel)


def _is_unchanged(followed: Iterable[_Reading], bad: Sequence[_Reading]) -> bool:
    states = {each.pod.node: each.state for each in reversed(bad)}
    return all(
        each.state == states[each.pod.node] if each.pod.node in states else not each.summary.is_bad
        for each in followed
    )


@contextmanager
def _after_delay(cluster: Cluster, cancel: Cancel | None) -> Iterator[None]:
    """Wait, and read everything again in the block: a loss counts only if it outlasts the delay of ovn-controller."""
    (cancel or Cancel()).wait(cluster.options.timing.settle if cluster.live else 0)
    with fresh_facts(), question(), using_model(Model(cluster, is_narrow=True, is_fresh=True)):
        read_or(None, update_southbound, cluster, cancel)
        yield


def _follow(
    cluster: Cluster, wanted: Sequence[_Reading], cancel: Cancel | None, *, share: int = 0
) -> list[_Reading]:
    """Return the connections with their results. ``share`` pods divide the DNS servers; with 0, each takes all."""
    requests = [
        replace(each.logical.request, source=each.pod.key, backend=_server(cluster, each, number, share))
        for number, each in enumerate(wanted)
    ]
    summaries = map(
        summarize_connection, requests, follow_connections(cluster, requests, cancel), strict=True
    )
    # A pod may have ended since its logical trace.
    return [
        each._replace(summary=each.logical if _are_blocked(each.logical, summary) else summary, time=now())
        for each, summary in zip(wanted, summaries, strict=True)
        if not isinstance(summary.fault, PodEnded)
    ]


def _are_blocked(*summaries: ConnectionSummary) -> bool:
    return all(summary.outcome is Outcome.BLOCKED for summary in summaries)


def _server(cluster: Cluster, wanted: _Reading, number: int, share: int) -> str:
    """Return one DNS server if the pods together cover all, or if the servers are many; "" for all."""
    if not share or wanted.target != "dns":
        return ""
    service = read_or(None, find_endpoint, cluster, wanted.logical.request.destination, "")
    servers = dns_servers(cluster, service, wanted.pod) if service else []
    is_covered = share > 1 and share >= len(servers)  # a single pod can be a server itself
    needs_all = not servers or (not is_covered and len(servers) <= MAX_SERVERS)
    return "" if needs_all else servers[(number + 1) % min(len(servers), MAX_SERVERS)]


def _candidates(pods: Iterable[Endpoint], check: TargetCheck) -> Iterator[_Reading]:
    """Yield the traced connections of some pods, unless they are known to fail. A fault may precede a policy."""
    for pod in pods:
        logical = check.results.get(pod.key)
        if (
            logical
            and logical.request.destination
            and not (logical.outcome is Outcome.FAILS or logical.problem)
        ):
            yield _Reading(pod, check.target, logical, logical)


def _choose_samples(
    endpoints: Iterable[Endpoint], connections: PodConnections, nodes: Collection[str]
) -> dict[str, list[_Reading]]:
    """Return the connections of the ready pods by node, the best first. DNS passes a load balancer and tunnels."""
    pods = [end for end in endpoints if end.node in nodes and end.ready and end.phase == "Running"]
    # The pinger has no sidecar, and the guest of a VM cannot be read.
    pods.sort(key=lambda pod: (pod.workload != PINGER, not has_own_netns(pod), pod.key))
    samples: dict[str, list[_Reading]] = {}
    for target in _TARGETS:
        of_target: dict[str, list[_Reading]] = {}
        for each in _candidates(pods, connections.check(target)):
            if each.logical.works and not (each.logical.fault and each.pod.vlan):
                of_target.setdefault(each.pod.node, []).append(each)
        samples |= of_target
    return samples
