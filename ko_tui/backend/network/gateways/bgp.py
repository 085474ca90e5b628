"""Find the BGP sessions of kube-ovn-speaker that are not established.

The speaker has no metric for its sessions, and at its default log level a session that never comes up leaves no line.
But its image has the client ``gobgp``, which queries it on localhost (Kube-OVN 1.14 to 1.16, pkg/speaker).
"""

from collections.abc import Collection, Iterable, Iterator, Sequence
from functools import partial
from typing import NamedTuple, Self

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.runner import kubectl_line
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.source import PODS, PodRef
from ko_tui.backend.model.ages import is_being_applied
from ko_tui.backend.model.fact import fact
from ko_tui.backend.model.facts.nodes import TIMEOUT, node_fact
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Capability, Cost, ObjectKey, Problem, Subject
from ko_tui.backend.model.slow_reads import SlowRead
from ko_tui.backend.model.unread import UnreadError
from ko_tui.errors import KoError
from ko_tui.texts.i18n import N_, join, tr
from ko_tui.util.regex import regex

BGP_SPEAKERS = N_("BGP speakers")
LIST_NEIGHBORS = ("gobgp", "neighbor")  # its JSON would include the password of the session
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


class BgpSpeaker(Subject, frozen=True):
    """The ``container`` of a speaker in the pod ``name``."""

    container: str
    is_ready: bool
    namespace: str

    object_kinds = (Pod.kind, "Node")

    @property
    def object(self) -> ObjectKey:
        return Pod.kind, f"{self.namespace}/{self.name}"

    @classmethod
    def of_objects(cls, model: Model, keys: Collection[ObjectKey], cost: Cost) -> Iterable[Self]:
        if not any(kind == "Node" or key.startswith(f"{model.namespace}/") for kind, key in keys):
            return ()
        return [each for each in cls.all(model) if each.object in keys or ("Node", each.node) in keys]

    @classmethod
    def all(cls, model: Model) -> Iterator[Self]:
        """Yield the speakers in Kube-OVN's namespace, except those that may still be connecting."""
        for pod, container in _speakers(model):
            ready = pod.condition("Ready")
            if not is_being_applied(model, ready.since if ready else pod.metadata.creation_timestamp):
                is_ready = all(status.ready for status in pod.container_statuses if status.name == container)
                yield cls(pod.name, pod.node, container, is_ready, pod.namespace)

    def slow_reads(self, model: Model) -> Iterable[SlowRead]:
        return [SlowRead(partial(_neighbors, model, self.node, self))] if self.is_ready else ()


class NoBgpSession(Problem, frozen=True):
    key = "bgp.session"
    title = N_("BGP speaker {name} on {node} lacks a session")
    many = N_("{count} BGP speakers lack a session")
    evidence = "{seen}"
    impact = N_("Its routes are not announced, so external hosts may not reach these addresses.")
    advice = N_(
        "Compare the addresses, AS numbers and password with the router's, and check TCP port 179: {command}"
    )
    seen: str
    command: str


class FewerBgpSessions(NoBgpSession, frozen=True):
    impact = N_("Its routes are announced only to its other peers.")


class SpeakerStopped(Problem, frozen=True):
    key = "bgp.stopped"
    requires = Capability.READY
    title = N_("The BGP speaker of NAT gateway pod {name} is not running")
    many = N_("The BGP speakers of {count} NAT gateways are not running")
    evidence = N_("container {container} is not ready")
    impact = N_("The EIPs of the gateway are not announced.")
    advice = N_("kubectl logs -n {namespace} {name} -c {container} may show why.")
    container: str


@BgpSpeaker.check
def check_speaker(model: Model, speaker: BgpSpeaker) -> Iterator[Problem]:
    """Check that a speaker has a session with each peer."""
    if not speaker.is_ready:
        if speaker.container == _GATEWAY_CONTAINER:  # the DaemonSet is checked as a component
            yield SpeakerStopped(speaker, speaker.container)
        return
    neighbors = _neighbors(model, speaker.node, speaker)
    if down := [neighbor for neighbor in neighbors if neighbor.state != ESTABLISHED]:
        variant = FewerBgpSessions if len(down) < len(neighbors) else NoBgpSession
        command = kubectl_line(PodRef(model.namespace, speaker.name, speaker.container), LIST_NEIGHBORS)
        yield variant(speaker, join("; ", map(_describe, down)), command)


@fact(BGP_SPEAKERS)
def _speakers(model: Model) -> Sequence[tuple[Pod, str]]:
    pods = map(Pod, model.cluster.source.list(PODS, namespace=model.namespace).items)
    return [
        (pod, each.name)
        for pod in pods
        if pod.is_running
        for each in pod.containers
        if each.name in _CONTAINERS
    ]


@node_fact
def _neighbors(cluster: Cluster, node: str, speaker: BgpSpeaker) -> Sequence[Neighbor]:
    try:
        run = cluster.run(
            PodRef(cluster.namespace, speaker.name, speaker.container), LIST_NEIGHBORS, timeout=TIMEOUT
        )
    except KoError as error:
        raise UnreadError.of(error, BGP_SPEAKERS, node) from None
    if neighbors := parse_neighbors(run.stdout):
        return neighbors
    reason = (run.stderr or run.stdout).strip().partition("\n")[0]
    raise UnreadError(reason, is_error=True, source=BGP_SPEAKERS, node=node)


def parse_neighbors(output: str) -> list[Neighbor]:
    """Return the peers in the output of ``gobgp neighbor`` (GoBGP 3 and 4)."""
    return [Neighbor(*columns) for columns in _NEIGHBOR.findall(output)]


def _describe(neighbor: Neighbor) -> str:
    peer = f"{neighbor.address} (AS {neighbor.asn})"
    if neighbor.duration == "never":
        return tr("{peer} was never established", peer=peer)
    return tr("{peer} has been down for {duration}", peer=peer, duration=neighbor.duration)
