"""What is needed to explain a loss."""

from collections.abc import Iterable, Mapping, Sequence

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.backend.access.cluster.connection import Cluster
from ko_tui.backend.access.cluster.question import question
from ko_tui.backend.access.kinds.subnets import Subnet
from ko_tui.backend.access.source import Cancel
from ko_tui.backend.commands.drops.counters import DropReport
from ko_tui.backend.commands.follow.kernel_drops import KernelDrops
from ko_tui.backend.commands.follow.model import ENOUGH, ENOUGH_PER_ENDPOINT, CapturePoint, PathCapture, cause
from ko_tui.backend.commands.follow.stacks import Stacks
from ko_tui.backend.model.budget import Budget
from ko_tui.backend.model.checks import check_subjects
from ko_tui.backend.model.current import current_model
from ko_tui.backend.model.facts.routes import Link
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.findings import add_unread, finding_of
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Problem, Subject
from ko_tui.backend.model.severity import RANK
from ko_tui.backend.network.gateways.bfd import BfdSession
from ko_tui.backend.network.gateways.subnet_gateways import SubnetGateway
from ko_tui.backend.network.nodes.conditions import ConditionProblem
from ko_tui.backend.network.nodes.devices import JoinDeviceDown, NoJoinAddress
from ko_tui.backend.network.nodes.subject import NodeSubject
from ko_tui.backend.network.objects.subject import ObjectStatus
from ko_tui.backend.network.ports.subject import Nic, needs_port
from ko_tui.texts.i18n import join


class LossEvidence(Struct, frozen=True):
    """The cluster, and the drop counters of its switches and kernels from before the packets passed."""

    cluster: Cluster
    switches: DropReport
    kernels: KernelDrops
    cancel: Cancel = field(default_factory=Cancel)
    links: Mapping[tuple[str, str], Link] = field(default_factory=dict)  # by node and name

    @property
    def stacks(self) -> Stacks:
        return self.kernels.stacks

    def link(self, point: CapturePoint) -> Link | None:
        """Return the node's device at a point, as it was before the packets passed."""
        return None if point.netns else self.links.get((point.node, point.interface))


def diagnose_small_sample(cluster: Cluster, path: PathCapture) -> Finding | None:
    """Diagnose a loss from fewer than ENOUGH packets, using only the endpoints. Return None if there are enough."""
    count = len(path.sent)
    is_whole_probe = path.probe_packets and not path.other_endpoint_packets
    if is_whole_probe or (count + path.other_endpoint_packets >= ENOUGH and count >= ENOUGH_PER_ENDPOINT):
        return None
    return known_cause(cluster, path) or cause("few", count=count, enough=ENOUGH, line=path.line)


def known_cause(cluster: Cluster, path: PathCapture, *nodes: str) -> Finding | None:
    """Return the worst problem that can lose packets on one of ``nodes``, or at an end of the path."""
    ends = path.result.plan.source, path.result.plan.destination
    of_ends: list[Subject] = [Nic.of(end) for end in ends if needs_port(end)]
    of_ends += (
        part.named(Subnet, end.switch) for end in ends if end.switch for part in (ObjectStatus, SubnetGateway)
    )
    subjects = [*of_ends, *map(NodeSubject.named, filter(None, nodes))]
    for problem in check_for_path(cluster, path, subjects, BfdSession):
        is_on_nodes = not set(nodes).isdisjoint(problem.nodes) and _concerns_switch(problem, path)
        if is_on_nodes or problem.subject in of_ends:
            finding = finding_of(problem, cluster.namespace)
            title = join(". ", filter(None, (finding.title, finding.evidence)))
            return replace(finding, title=title, evidence="")
    return None


def _concerns_switch(problem: Problem, path: PathCapture) -> bool:
    """Return False for what the kubelet reports about a node, and for its own port unless packets pass that."""
    if isinstance(problem, (ConditionProblem, JoinDeviceDown)):
        return False
    return not isinstance(problem, NoJoinAddress) or any(point.kind == "node" for point in path.points)


@question()
def check_for_path(
    cluster: Cluster, path: PathCapture, subjects: Sequence[Subject], *types: type[Subject]
) -> list[Problem]:
    """Return the problems of subjects and of all of some ``types``, causes first. The path records failed reads."""
    key = (*subjects, *types)
    if key not in path.checked:
        nodes = frozenset(subject.node for subject in subjects if subject.node)
        path.checked[key] = check_subjects(
            Model(cluster, is_narrow=True, budget=Budget(nodes)), subjects, types=types
        )
    result = path.checked[key]
    for error in result.errors:
        if error.is_error and error.node not in path.unwatched:
            add_unread(path.unread, error)
    return sorted(result.problems, key=lambda problem: (problem in result.causes, RANK[problem.severity]))


def nodes_with(cluster: Cluster, problem_type: type[Problem], nodes: Iterable[str]) -> list[str]:
    """Return those of some nodes that have a type of problem."""
    result = check_subjects(current_model(cluster), map(NodeSubject.named, filter(None, nodes)))
    return [problem.subject.node for problem in result.problems if isinstance(problem, problem_type)]
