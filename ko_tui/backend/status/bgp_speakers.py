"""Find the BGP sessions of kube-ovn-speaker that are not established.

The speaker has no metric for its sessions, and at its default log level a session that never comes up leaves no line.
But its image has the client ``gobgp``, which queries it on localhost (Kube-OVN 1.14 to 1.16, pkg/speaker).
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import partial
from typing import NamedTuple

from ko_tui.backend.cluster.all_nodes import map_parallel
from ko_tui.backend.cluster.clock import is_recent
from ko_tui.backend.cluster.connection import Cluster
from ko_tui.backend.cluster.runner import kubectl_line
from ko_tui.backend.finding import Finding
from ko_tui.backend.kinds.pods import Pod
from ko_tui.backend.model.nodes import TIMEOUT
from ko_tui.backend.source import PODS, Cancel, PodRef
from ko_tui.backend.status.faults import make_fault
from ko_tui.backend.status.model import Health
from ko_tui.backend.status.nodes import NODE_MAX_AGE
from ko_tui.backend.status.schedule import NodeChoice
from ko_tui.errors import KoError
from ko_tui.i18n import join, tr
from ko_tui.util.regex import regex

LIST_NEIGHBORS = ("gobgp", "neighbor")  # its JSON would include the password of the session
RETRY_SECONDS = 30.0  # for each speaker: an open screen queries two a minute to see them recover
ESTABLISHED = "Establ"
_GATEWAY_CONTAINER = "vpc-nat-gw-speaker"
_CONTAINERS = ("kube-ovn-speaker", "ovn-speaker", _GATEWAY_CONTAINER)
_NEIGHBOR = regex(r"(?m)^(\S+) +(\S+) +(never|(?:\d+d )?[\d:]+) (\S+) *\|")


class Neighbor(NamedTuple):
    """A BGP peer. ``duration`` is for how long its session has been up or down, or "never" if it never was up."""

    address: str
    asn: str
    duration: str
    state: str


class _Speaker(NamedTuple):
    pod: Pod
    container: str

    @property
    def ref(self) -> PodRef:
        return PodRef(self.pod.namespace, self.pod.name, self.container)


def parse_neighbors(output: str) -> list[Neighbor]:
    """Return the peers in the output of ``gobgp neighbor`` (GoBGP 3 and 4)."""
    return [Neighbor(*columns) for columns in _NEIGHBOR.findall(output)]


def add_speaker_faults(cluster: Cluster, health: Health, choice: NodeChoice, cancel: Cancel | None) -> None:
    """Add the speakers on the chosen nodes that lack a session, or could not be queried. Raises KoError."""
    running = []
    for speaker in _speakers(cluster):
        status = next(
            (item for item in speaker.pod.container_statuses if item.name == speaker.container), None
        )
        if status is None or status.ready:
            running.append(speaker)
        elif speaker.container == _GATEWAY_CONTAINER:  # the DaemonSet is checked as a component
            health.faults.append(_fault("bgp.stopped", speaker, speaker.container))
    chosen = [speaker for speaker in running if speaker.pod.node in choice.nodes]
    read = partial(_read_neighbors, cluster, choice, max(NODE_MAX_AGE, RETRY_SECONDS * len(chosen)))
    for speaker, outcome in map_parallel(chosen, read, cancel=cancel):
        if isinstance(outcome, list):
            health.faults += _session_faults(speaker, outcome)
        else:
            health.faults.append(_fault("bgp.unchecked", speaker, str(outcome)))


def _session_faults(speaker: _Speaker, neighbors: Sequence[Neighbor]) -> Iterator[Finding]:
    """Yield a fault if a speaker has a peer without a session. Its case is "some" if another peer has one."""
    down = [neighbor for neighbor in neighbors if neighbor.state != ESTABLISHED]
    if down:
        seen = join("; ", map(_describe, down))
        case = "some" if len(down) < len(neighbors) else ""
        yield _fault("bgp.session", speaker, seen, case)


def _speakers(cluster: Cluster) -> Iterator[_Speaker]:
    """Yield the speakers in Kube-OVN's namespace, except those that may still be connecting."""
    for pod in map(Pod, cluster.source.list(PODS, namespace=cluster.namespace).items):
        for container in pod.containers:
            if container.name in _CONTAINERS and pod.is_running:
                ready = pod.condition("Ready")
                if not is_recent(cluster, ready.since if ready else pod.metadata.creation_timestamp):
                    yield _Speaker(pod, container.name)


def _read_neighbors(
    cluster: Cluster, choice: NodeChoice, retry_seconds: float, speaker: _Speaker
) -> list[Neighbor] | str:
    """Return the peers of a speaker, or why they are unknown. After a problem, it does not wait for its node's turn."""

    def read() -> list[Neighbor] | str:
        try:
            run = cluster.run(speaker.ref, LIST_NEIGHBORS, timeout=TIMEOUT)
        except KoError as error:
            return error.what
        return parse_neighbors(run.stdout) or (run.stderr or run.stdout).strip().partition("\n")[0]

    key = ("bgp", speaker.pod.uid, speaker.pod.name)
    neighbors = cluster.cache.get(key, read, max_age=choice.max_age(speaker.pod.node, NODE_MAX_AGE)).value
    if isinstance(neighbors, list) and all(neighbor.state == ESTABLISHED for neighbor in neighbors):
        return neighbors
    return cluster.cache.get(key, read, max_age=retry_seconds).value


def _describe(neighbor: Neighbor) -> str:
    peer = f"{neighbor.address} (AS {neighbor.asn})"
    if neighbor.duration == "never":
        return tr("{peer} was never established", peer=peer)
    return tr("{peer} has been down for {duration}", peer=peer, duration=neighbor.duration)


def _fault(key: str, speaker: _Speaker, seen: str, case: str = "") -> Finding:
    pod = speaker.pod
    return make_fault(
        key,
        pod.name,
        seen,
        case=case,
        node=pod.node,
        namespace=pod.namespace,
        container=speaker.container,
        command=kubectl_line(speaker.ref, LIST_NEIGHBORS),
    )
