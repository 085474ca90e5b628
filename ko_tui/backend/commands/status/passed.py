"""The checks of a status that have passed. Each has the key of the problem that it rules out."""

from collections.abc import Iterator

from ko_tui.backend.access.replicas.databases import SCHEMA
from ko_tui.backend.commands.status.connections import TARGET_PHRASES, TargetCheck, describe_counts
from ko_tui.backend.commands.status.model import CHASSIS, PORTS, Health
from ko_tui.backend.model.fault import Passed
from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.outcome import Outcome, WithOutcome
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.model.row_subjects import uncompared
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.control_plane.components import Unavailable
from ko_tui.backend.network.control_plane.leaders import SeveralEndpoints
from ko_tui.backend.network.control_plane.placement import OmitsNode
from ko_tui.backend.network.control_plane.raft_members import BadStatus
from ko_tui.backend.network.control_plane.startup import PodFails
from ko_tui.backend.network.nodes.conditions import NotReady
from ko_tui.backend.network.ports.binding import Unbound
from ko_tui.backend.network.ports.subject import PortProblem
from ko_tui.ovn.effects import Effect
from ko_tui.texts.i18n import N_, tr

_REACHED = {
    "gateway": N_("OVN allows pods to reach their gateway"),
    "dns": N_("OVN allows pods to reach DNS"),
    "api": N_("OVN allows pods to reach the API server"),
}


class ComponentReady(Passed, frozen=True):
    key = Unavailable.key  # type: ignore[for-output]
    title = "{name}"
    evidence = N_("{available} of {wanted} ready")
    name: str
    available: int
    wanted: int


class OneEndpoint(Passed, frozen=True):
    key = SeveralEndpoints.key  # type: ignore[for-output]
    title = N_("Service {services}")
    services: str
    evidence: str

    def facts(self) -> dict[str, object]:
        return super().facts() | {"evidence": self.evidence}


class MemberHealthy(Passed, frozen=True):
    key = BadStatus.key  # type: ignore[for-output]
    title = "{name}"
    evidence = "{role}"
    name: str
    role: str
    about: str


class RowsMatch(Passed, frozen=True):
    key = "comparison.equal"
    title = N_("OVN matches the Kubernetes objects")


class NodeReady(Passed, frozen=True):
    key = NotReady.key  # type: ignore[for-output]
    title = N_("Node {node}")
    evidence = N_("ready, registered with {address}")
    node: str
    address: str

    @property
    def about(self) -> str:
        return self.node


class PortsBound(Passed, frozen=True):
    key = Unbound.key  # type: ignore[for-output]
    title = N_("Pod ports")
    evidence = N_("all bound to a node")


class TargetReached(Passed, WithOutcome, frozen=True):
    """No pod fails in a ``check``. If it does not cover all pods, the evidence accounts for the others."""

    key_titles = tuple((f"unreachable.{target}", title) for target, title in _REACHED.items())
    outcome = Outcome.ALLOWED
    check: TargetCheck

    @property
    def key(self) -> str:
        return f"unreachable.{self.check.target}"

    @property
    def title(self) -> str:
        return tr(_REACHED[self.check.target])

    @property
    def evidence(self) -> str:
        if self.check.reached == self.check.traced:
            return tr("{reached:,} of {total:,}", **self.facts())
        return describe_counts(self.check)

    def facts(self) -> dict[str, object]:
        return {"reached": self.check.reached, "total": self.check.traced, "outcome": self.outcome}


class TargetPartlyChecked(TargetReached, frozen=True):
    severity = Severity.INFO

    @property
    def title(self) -> str:
        return tr(
            "The path to {name} is not checked for some pods", name=tr(TARGET_PHRASES[self.check.target])
        )


def passed_checks(health: Health) -> Iterator[Finding]:
    """Yield a finding of severity OK for each part that is healthy, for a list of all checks.

    After a crash there are none, since most of them only state that no check has found a fault.
    """
    if not health.crashes:
        yield from map(Finding.of, _of_control_plane(health))
        yield from health.comparison_notes or map(Finding.of, _of_comparison(health))
        yield from filter(None, [health.omitted_note])
        yield from map(Finding.of, _of_nodes_and_pods(health))


def _of_control_plane(health: Health) -> Iterator[Passed]:
    faulty = {each.name for each in health.checked.problems if isinstance(each, PodFails | OmitsNode)}
    for component in health.plane.components:
        if not component.lacks_pods and component.name not in faulty:
            yield ComponentReady(component.name, component.available, component.wanted)
    for endpoint in health.plane.endpoints:
        if len(endpoint.addresses) == 1:
            yield OneEndpoint(endpoint.service, endpoint.addresses[0])
    for database, members in health.plane.members.items():
        for member in members:
            if member.is_healthy:
                yield MemberHealthy(SCHEMA[database], member.status.role or member.status.kind, member.pod)


def _of_comparison(health: Health) -> Iterator[Passed]:
    is_read = health.unread.keys().isdisjoint((CHASSIS, PORTS)) and not uncompared(health.checked)
    if is_read and not any(item.is_fault for item in health.differences):
        yield RowsMatch()


def _of_nodes_and_pods(health: Health) -> Iterator[Passed]:
    working = health.working_nodes()
    for chassis in health.chassis:
        node = chassis.node
        if node in working and node not in health.not_ready and health.is_fully_checked(node):
            yield NodeReady(node, chassis.tunnel_ip)
    for check in health.connections.checks if health.connections else ():
        if check.reached and not (check.failed or check.partly):
            is_partial = check.reached != check.traced and check.unknown
            yield (TargetPartlyChecked if is_partial else TargetReached)(check)
    if PORTS not in health.unread and not any(map(_stops_a_port, health.checked.problems)):
        yield PortsBound()


def _stops_a_port(problem: Problem) -> bool:
    return isinstance(problem, Unbound) or (
        isinstance(problem, PortProblem) and problem.packet_effect is Effect.STOPS
    )
