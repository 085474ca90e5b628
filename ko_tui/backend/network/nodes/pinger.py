"""Report the real packets that the kube-ovn-pinger of a node loses, whatever the databases predict."""

from collections.abc import Collection, Iterator, Sequence

from ko_tui.backend.access.cluster.label_selectors import selector_matches
from ko_tui.backend.access.cluster.pods import SYSTEM_NAMESPACE
from ko_tui.backend.access.kinds.nodes import Node
from ko_tui.backend.access.kinds.pods import Pod
from ko_tui.backend.access.kinds.policies import NetworkPolicy
from ko_tui.backend.access.kinds.services import Service
from ko_tui.backend.model.facts.pingers import PingerResults, PingTarget, PingTest, last_tests, pinger_results
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.path import PacketPath
from ko_tui.backend.model.problem import Capability, ObjectKey, ObservedLoss, Problem
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.unread import read_if_available, read_or
from ko_tui.backend.network.nodes.conditions import NotReady
from ko_tui.backend.network.nodes.subject import NodeSubject
from ko_tui.ovn.effects import Effect
from ko_tui.texts.i18n import N_, tr

API_SERVICE = "default/kubernetes"
DNS_SERVICE = f"{SYSTEM_NAMESPACE}/kube-dns"
PASSED_SECONDS = 60.0  # for which a reply shows that a tunnel works
_READ_LOG = N_("Read its log: kubectl logs -n {namespace} {pod_name} --tail=40")


class PingerProblem(ObservedLoss, frozen=True):
    """The pinger ``pod`` gets no reply from ``address``. ``involved`` names the subjects on that path."""

    requires = Capability.NODE
    packet_effect = Effect.MAY_STOP
    evidence = N_("last test {age} s ago")
    impact = N_("Other connections on this path probably fail too.")
    advice = N_("Find where they are lost: ko-tui trace {pod} {address} icmp")
    pod: str
    address: str
    involved: tuple[ObjectKey, ...]
    age: int  # of the last test, in seconds

    @property
    def connection(self) -> tuple[str, ...]:
        """The arguments of its trace."""
        return self.pod, self.address, "icmp"

    @property
    def waits_for(self) -> Sequence[ObjectKey]:
        return self.subject.object, ("Pod", self.pod), *self.involved

    def facts(self) -> dict[str, object]:
        pod_name = self.pod.partition("/")[2]
        return super().facts() | {"connection": " ".join(self.connection), "pod_name": pod_name}

    def follows_from(self, cause: Problem) -> bool:
        if isinstance(cause, PingerProblem):
            return isinstance(cause, Isolated) and not isinstance(self, Isolated)
        if isinstance(cause, NotReady):
            return Capability.NODE in cause.stops
        is_elsewhere = len(cause.nodes) > 1 and any(
            ("Node", node) not in self.waits_for for node in cause.nodes
        )
        return cause.packet_effect is not None and cause.severity is not Severity.INFO and not is_elsewhere


class Isolated(PingerProblem, frozen=True):
    key = "pinger.isolated"
    severity = Severity.CRITICAL
    title = N_("The pinger on {node} reaches no pod on another node")
    many = N_("The pingers on {count} nodes reach no pod on another node")
    brief = N_("the pinger of its node reaches no other node")

    def affects(self, path: PacketPath) -> bool:
        return self.subject.node in _nodes_on(path) and len(_nodes_on(path)) > 1

    def follows_from(self, cause: Problem) -> bool:
        return self.subject.node in cause.nodes and super().follows_from(cause)


class PodUnreached(PingerProblem, frozen=True):
    key = "pinger.pod"
    title = N_("The pinger on {node} cannot reach the one on {other}")
    many = N_("Pings between pods fail on {count} paths")
    other: str

    @property
    def label(self) -> str:
        return tr(
            "{node} to {other} ({address})", node=self.subject.node, other=self.other, address=self.address
        )

    @property
    def nodes(self) -> Sequence[str]:
        return self.subject.node, self.other

    def affects(self, path: PacketPath) -> bool:
        is_same_family = (":" in self.address) == (":" in path.destination)
        return is_same_family and _nodes_on(path).issuperset(self.nodes)


class NodeUnreached(PodUnreached, frozen=True):
    key = "pinger.node"
    title = N_("The pinger on {node} cannot reach node {other} ({address})")
    many = N_("Pings from pods to nodes fail on {count} paths")

    def follows_from(self, cause: Problem) -> bool:
        has_same_tunnel = type(cause) is PodUnreached and cause.nodes == self.nodes
        return has_same_tunnel or super().follows_from(cause)

    def affects(self, path: PacketPath) -> bool:
        return (path.end_nodes[0], path.destination) == (self.subject.node, self.address)


class ApiUnreached(PingerProblem, frozen=True):
    key = "pinger.api"
    title = N_("The pinger on {node} cannot reach the API server")
    many = N_("The pingers on {count} nodes cannot reach the API server")
    impact = N_("Other pods there probably have the same error.")
    advice = _READ_LOG

    @property
    def connection(self) -> tuple[str, ...]:
        return self.pod, f"svc/{API_SERVICE}", "tcp", "443"

    def affects(self, path: PacketPath) -> bool:
        return (path.end_nodes[0], path.destination) == (self.subject.node, self.address)


class DnsFails(ApiUnreached, frozen=True):
    key = "pinger.dns"
    title = N_("DNS lookups of the pinger on {node} fail")
    many = N_("DNS lookups of the pingers on {count} nodes fail")

    @property
    def connection(self) -> tuple[str, ...]:
        return self.pod, f"svc/{DNS_SERVICE}", "udp", "53"


class Filtered(Problem, frozen=True):
    key = "pinger.filtered"
    severity = Severity.INFO
    title = N_("Tests of kube-ovn-pinger fail, and NetworkPolicy {policy} selects it")
    impact = N_("Its results may not apply to other pods, so they are not used.")
    policy: str


def _nodes_on(path: PacketPath) -> set[str]:
    return {*path.end_nodes, *path.tunnel_nodes} - {""}


@NodeSubject.check
def check_pinger(model: Model, node: NodeSubject) -> Iterator[Problem]:
    """Check that the pinger of a node reaches the other pingers, the nodes, DNS and the API server."""
    results = read_if_available(PingerResults(), pinger_results, model, node.name)
    if not (results.failed or results.suspect):
        return
    tests = sorted(last_tests(model, node.name), key=lambda test: test.target)
    failed = [
        test for test in tests if test.target in results.failed or _is_unrefuted_loss(model, node.name, test)
    ]
    if not failed:
        return
    if policy := _selecting_policy(model, results.pod):
        yield Filtered(node, policy)
        return
    if _is_isolated(results):
        peers = [test for test in failed if test.target.kind == "pod"]
        nodes = tuple(("Node", peer.target.node) for peer in peers)
        yield Isolated(node, results.pod, peers[0].target.address, nodes, round(min(peers).age))
        failed = [test for test in failed if test not in peers]
    yield from filter(None, (_problem_of(model, node, results.pod, test) for test in failed))


def _is_unrefuted_loss(model: Model, node: str, test: PingTest) -> bool:
    """Return whether a ping to another pinger was lost, and none has passed since in the other direction.

    That counts at once: a round then waits 30 s for each node that it cannot reach.
    """
    if not test.failures or test.target.kind != "pod":
        return False
    return all(other.failures or other.age >= test.age for other in _pings(model, test.target.node, node))


def tunnel_ping(model: Model, near: str, far: str, family: int) -> PingTest | None:
    """Return the last ping through the tunnel between two nodes, in an IP family if possible; None if none counts."""
    tests = [test for ends in ((near, far), (far, near)) for test in _pings(model, *ends)]
    last = min(
        tests, key=lambda test: ((":" in test.target.address) != (family == 6), test.age), default=None
    )
    if last is None or not read_or(False, _is_on_overlay, model, last.target.pod):
        return None
    if last.failures:
        return None if read_or("", _selecting_policy, model, last.target.pod) else last
    return last if last.age <= PASSED_SECONDS else None


def _pings(model: Model, node: str, peer: str) -> list[PingTest]:
    tests = read_or((), last_tests, model, node)  # the check of the node reports an error
    return [test for test in tests if (test.target.kind, test.target.node) == ("pod", peer)]


def _is_on_overlay(model: Model, key: str) -> bool:
    pod = model.object(Pod, key)
    return pod is not None and not pod.spec.host_network and not pod.raw.ovn_annotation("vlan_id")


def _is_isolated(results: PingerResults) -> bool:
    return len(_peer_nodes(results.failed)) > 1 and not _peer_nodes(results.passed)


def _peer_nodes(targets: Collection[PingTarget]) -> set[str]:
    return {target.node for target in targets if target.kind == "pod"}


def _selecting_policy(model: Model, key: str) -> str:
    pod = model.object(Pod, key)
    if pod is None:
        return ""
    policies = model.objects(NetworkPolicy, pod.namespace)
    selecting = (
        policy.key
        for policy in policies
        if selector_matches(policy.raw.spec.get("podSelector") or {}, pod.labels)
    )
    return min(selecting, default="")


def _problem_of(model: Model, node: NodeSubject, pod: str, test: PingTest) -> Problem | None:
    target = test.target
    age = round(test.age)
    if target.kind == "pod":
        return PodUnreached(
            node, pod, target.address, (("Node", target.node), ("Pod", target.pod)), age, target.node
        )
    if target.kind == "api":
        return ApiUnreached(node, pod, _cluster_ip(model, API_SERVICE), (("Service", API_SERVICE),), age)
    if target.kind == "dns":
        return DnsFails(
            node, pod, _cluster_ip(model, DNS_SERVICE), (*_dns_servers(model), ("Service", DNS_SERVICE)), age
        )
    if model.object(Node, target.node) is None:
        return None
    return NodeUnreached(node, pod, target.address, (("Node", target.node),), age, target.node)


def _cluster_ip(model: Model, key: str) -> str:
    service = model.object(Service, key)
    return service.spec.cluster_ip if service else ""


def _dns_servers(model: Model) -> Iterator[ObjectKey]:
    """Yield the DNS pods and their nodes."""
    for pod in model.objects(Pod, SYSTEM_NAMESPACE):
        if pod.labels.get("k8s-app") == "kube-dns":
            yield from (("Node", pod.node), ("Pod", pod.key))
