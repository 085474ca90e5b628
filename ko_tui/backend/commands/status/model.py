"""The collected state of the control plane and the nodes."""

from collections.abc import Iterator, Mapping, Set

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.backend.commands.status.connections import PodConnections
from ko_tui.backend.commands.status.pingers import PingCount
from ko_tui.backend.commands.status.subnets import NetworkUse
from ko_tui.backend.model.checks import CheckResult
from ko_tui.backend.model.crashes import (
    Crash,
)
from ko_tui.backend.model.doubts import StaleData
from ko_tui.backend.model.facts.drop_counters import NodeCounters
from ko_tui.backend.model.facts.members import describe_unreached
from ko_tui.backend.model.facts.nodes import CONNECTED
from ko_tui.backend.model.facts.pinger_output import ProbeKind
from ko_tui.backend.model.fault import Fault, Note
from ko_tui.backend.model.finding import Finding, is_consequence
from ko_tui.backend.model.findings import join_first, omitted_finding
from ko_tui.backend.model.problem import Problem
from ko_tui.backend.model.row_subjects import UncomparedKind, uncompared
from ko_tui.backend.model.severity import NOTES, RANK, Severity
from ko_tui.backend.model.unread import UnreadError
from ko_tui.backend.network.control_plane.subject import PlaneSubject
from ko_tui.backend.network.control_plane.summary import ControlPlane
from ko_tui.backend.network.control_plane.translation import Untranslated
from ko_tui.backend.network.difference import Difference, differences_in
from ko_tui.backend.network.gateways.nat import GATEWAYS
from ko_tui.backend.network.gateways.pods import NAT_GATEWAY
from ko_tui.backend.network.messages.errors import KnownError
from ko_tui.backend.network.nodes.conditions import NotReady
from ko_tui.backend.network.nodes.foreign_flows import NodeDrops
from ko_tui.backend.network.nodes.subject import NodeSubject
from ko_tui.backend.network.services.endpoints import NoEndpoints
from ko_tui.texts.i18n import N_, english, join, plural, tr

# The parts of the state that other code looks up in Health.unread.
TUNNELS = "tunnels"
CHASSIS = "chassis"
NODE_CONDITIONS = "nodes"
PORTS = "ports"
CONNECTIONS = N_("connections")
DRIFT = N_("northbound rows")
LOAD_BALANCERS = N_("load balancers")

_EXIT_CODES = {Severity.CRITICAL: 2, Severity.WARNING: 1, Severity.UNKNOWN: 3}  # as Nagios plugins have them


class ChassisHealth(Struct, frozen=True):
    """A node as OVN sees it. ``controller``, ``flows`` and ``pod`` are empty if the node was not queried."""

    node: str
    registered: bool  # it has a Chassis row
    tunnel_ip: str = ""
    lag: int | None = None  # configurations (nb_cfg) that it is behind
    controller: str = ""  # the connection-status of ovn-controller, or why it did not respond
    flows: int | None = None  # in br-int
    problem: str = ""
    pod: str = ""  # where Open vSwitch and ovn-controller run
    unreached: str = ""  # the advice if no command reached the node, which may still be healthy

    @property
    def was_queried(self) -> bool:
        """Whether a command ran on the node, or failed to."""
        return bool(self.controller or self.problem)

    @property
    def is_disconnected(self) -> bool:
        """Whether ovn-controller was queried, and is not connected to the southbound database."""
        return self.controller not in ("", CONNECTED)

    @property
    def is_healthy(self) -> bool:
        """Whether the node is registered and, if it was queried, responds and is connected."""
        return self.registered and not self.problem and not self.is_disconnected


def _is_in_log_of_node(problem: Problem) -> bool:
    return isinstance(problem, KnownError) and bool(problem.subject.node) and not problem.named


class NotCompared(Fault, frozen=True):
    key = "comparison.unchecked"
    severity = Severity.SKIPPED
    title = N_("OVN rows of {kinds}")
    not_in_facts = ("kinds",)
    kinds: str
    evidence: str


class StillUpdating(Note, frozen=True):
    key = "comparison.in_progress"
    count: int
    objects: list[str]

    @property
    def title(self) -> str:
        return plural(
            self.count,
            "The OVN rows of 1 object may still be updating",
            "The OVN rows of {count:,} objects may still be updating",
        )

    @property
    def evidence(self) -> str:
        return join_first(self.objects, ", ")


class Health(Struct, frozen=True):
    """The state of a cluster at ``taken_at`` (Unix time). ``findings`` are its problems, the most serious first."""

    taken_at: float
    namespace: str = "kube-system"  # of Kube-OVN
    plane: ControlPlane = ControlPlane()
    chassis: list[ChassisHealth] = field(default_factory=list)
    checked: CheckResult = field(default_factory=CheckResult)
    entered_pods: set[str] = field(default_factory=set)  # those that the checks have looked into
    findings: list[Finding] = field(default_factory=list)
    unread: dict[str, str] = field(default_factory=dict)  # the English name of a part -> why it was not read
    crashes: list[Crash] = field(default_factory=list)  # a part that crashed is also ``unread``
    partly_read: Set[str] = frozenset()  # the nodes on which a check lacks a read
    basic_nodes: Set[str] = frozenset()  # see ``Budget.basic``
    skips_kernels: bool = (
        False  # the cluster is too large for the checks of routes, forwarding and NAT chains
    )
    not_queried: int = 0  # nodes on which no command ran, because the cluster is large
    doubt: str = ""  # why the copy of a database, which an open screen reads, may be stale
    oldest_seconds: float = (
        0.0  # the age of the oldest result of a command; an open screen renews them in turns
    )
    pings: Mapping[ProbeKind, PingCount] = {}
    drop_counters: Mapping[str, NodeCounters] = {}  # of the nodes that have any reading
    network: NetworkUse | None = None  # None if the subnets were not listed
    started_at: float = 0.0  # by ``clock.now``
    databases_unknown: bool = False
    connections: PodConnections | None = None  # once they are traced

    @property
    def not_ready(self) -> dict[str, str]:
        """The message of each node that is not ready."""
        return {
            problem.subject.name: problem.message
            for problem in self.checked.problems
            if isinstance(problem, NotReady)
        }

    @property
    def differences(self) -> list[Difference]:
        return differences_in(self.checked.problems)

    @property
    def node_problems(self) -> list[Problem]:
        return [
            problem
            for problem in self.checked.without_explained_losses
            if isinstance(problem.subject, NodeSubject | NodeDrops) or _is_in_log_of_node(problem)
            if problem.severity is not Severity.INFO
        ]

    @property
    def severity(self) -> Severity | None:
        """The highest severity of the findings; None if there are only notes."""
        severities = {finding.severity for finding in self.findings}.difference(NOTES)
        return min(severities, key=RANK.__getitem__, default=None)

    @property
    def is_plane_down(self) -> bool:
        """Whether the control plane has a critical problem, such as lost quorum."""
        return any(
            isinstance(problem.subject, PlaneSubject) and problem.severity is Severity.CRITICAL
            for problem in self.checked.problems
        )

    @property
    def stale_reasons(self) -> list[str]:
        return [finding.title for finding in self.findings if isinstance(finding.fault, StaleData)]

    @property
    def is_unknown(self) -> bool:
        """Whether something that could not be read may be worse than the findings."""
        if self.severity is Severity.CRITICAL:
            return False
        return self.databases_unknown or (
            bool(self.unread or self.crashes or self.stale_reasons) and self.severity is not Severity.WARNING
        )

    @property
    def not_read(self) -> list[tuple[str, str]]:
        """The names of the parts that could not be read, joined for each distinct reason, with that reason."""
        parts_by_reason: dict[str, list[str]] = {}
        in_findings = {crash.title for crash in self.crashes}
        for part, reason in sorted(self.unread.items()):
            if reason not in in_findings:
                parts_by_reason.setdefault(reason, []).append(tr(part))
        pairs = [(join(", ", parts), reason) for reason, parts in parts_by_reason.items()]
        return sorted(pairs, key=lambda pair: english(pair[0]))

    @property
    def uncompared_kinds(self) -> list[UncomparedKind]:
        """The kinds that were not compared with their rows."""
        kinds = uncompared(self.checked)
        for error in self.checked.errors:
            if error.source == GATEWAYS and not error.is_error:
                kinds.append(UncomparedKind(NAT_GATEWAY, error.reason))
        if reason := self.plane.translation.unchecked:
            kinds.append(UncomparedKind("OVN_Southbound", reason))
        return kinds

    @property
    def not_checked(self) -> list[tuple[str, str]]:
        """Those of these kinds that are not in ``unread``, joined for each distinct reason, with that reason."""
        kinds_by_reason: dict[str, list[str]] = {}
        for item in self.uncompared_kinds:
            if not item.is_error:
                kinds_by_reason.setdefault(item.reason, []).append(item.kind)
        return [(join(", ", dict.fromkeys(kinds)), reason) for reason, kinds in kinds_by_reason.items()]

    @property
    def _omissions(self) -> list[UnreadError]:
        """The reads that a snapshot or the mode leaves out, except those that ``unread`` or ``not_checked`` name."""
        named = {*self.unread.values(), *(item.reason for item in self.uncompared_kinds)}
        return [error for error in self.checked.left_out if error.reason not in named]

    @property
    def omitted(self) -> dict[str, str]:
        """The reason for each of these by its English name. They do not change the verdict, but remove its tick."""
        return dict(sorted({error.source: error.reason for error in self._omissions}.items()))

    @property
    def omitted_note(self) -> Finding | None:
        return omitted_finding(self._omissions)

    @property
    def is_complete(self) -> bool:
        """Whether every check has run on every node."""
        return not (self.unread or self.not_checked or self.omitted or self.skipped)

    @property
    def in_progress(self) -> list[str]:
        """The objects whose rows kube-ovn-controller or ovn-northd may still be writing, each with its kind."""
        owners = (
            difference.owner for difference in differences_in((*self.checked.passing, *self.checked.expected))
        )
        overdue = {problem.label for problem in self.checked.problems if isinstance(problem, Untranslated)}
        return [
            *dict.fromkeys(f"{owner.kind} {owner.path}" for owner in owners),
            *sorted(set(self.plane.translation.differing) - overdue),
        ]

    @property
    def comparison_notes(self) -> list[Finding]:
        """What was not compared, and what is in progress. Neither changes the verdict."""
        notes = [Finding.of(NotCompared(kinds, reason)) for kinds, reason in self.not_checked]
        objects = self.in_progress
        return [*notes, Finding.of(StillUpdating(len(objects), objects))] if objects else notes

    @property
    def notes(self) -> Iterator[Finding]:
        """The :attr:`comparison_notes` and the :attr:`omitted_note`, as they are listed below the problems."""
        for note in filter(None, (*self.comparison_notes, self.omitted_note)):
            if note.severity is Severity.SKIPPED:
                note = replace(
                    note, severity=Severity.INFO, title=tr("Not checked: {names}", names=note.title)
                )
            yield note

    @property
    def empty_services(self) -> list[Problem]:
        """Most clusters have Services that are scaled to zero, so these are not among the findings."""
        return [problem for problem in self.checked.problems if isinstance(problem, NoEndpoints)]

    @property
    def skipped(self) -> list[str]:
        """A sentence for each part that was left out because the cluster is large."""
        parts = []
        if self.skips_kernels:
            parts.append(tr("routes, forwarding and NAT chains of the nodes. For one: ko-tui why node/NAME"))
        if self.basic_nodes:
            text = N_(
                "interfaces, logs and flows of {count:,} of {total:,} nodes. To query all: ko-tui status --all-nodes"
            )
            parts.append(tr(text, count=len(self.basic_nodes) + self.not_queried, total=len(self.chassis)))
        elif self.not_queried:
            text = N_(
                "{count:,} of {total:,} nodes; only their objects and database rows were checked. "
                "To query all: ko-tui status --all-nodes"
            )
            parts.append(tr(text, count=self.not_queried, total=len(self.chassis)))
        return parts

    @property
    def partial(self) -> list[str]:
        """A sentence for everything that could not be read or was skipped."""
        sentences = [join(": ", pair) for pair in self.not_read]
        return sorted([*sentences, *self.skipped], key=english)

    @property
    def exit_code(self) -> int:
        """0 for healthy, 1 for a warning, 2 for critical, 3 for unknown or if no command has run on some nodes."""
        return (
            3
            if self.is_unknown
            else _EXIT_CODES.get(self.severity or Severity.OK, 3 if self.not_queried else 0)
        )

    @property
    def coverage(self) -> str:
        """How many pods were read inside, and how many nodes were queried if not all."""
        pods = (self.connections or PodConnections()).coverage
        queried = sum(chassis.was_queried for chassis in self.chassis)
        if queried == len(self.chassis):
            return pods
        return tr(
            "{count:,} of {total:,} nodes queried, {pods}", count=queried, total=len(self.chassis), pods=pods
        )

    @property
    def headline(self) -> str:
        """The state in one line: why it is unknown, the first finding, or what is healthy."""
        if self.is_unknown:
            reasons = [
                *map(describe_unreached, self.plane.members.values()),
                *(join(": ", pair) for pair in self.not_read),
                *(crash.title for crash in self.crashes),
                *self.stale_reasons,
            ]
            why = next(filter(None, reasons), tr("the databases could not be read"))
            return tr("unknown: {why}", why=why)
        problems = [finding for finding in self.findings if finding.severity not in NOTES]
        if not problems:
            return tr("control plane healthy; {coverage}", coverage=self.coverage)
        worst, *rest = problems
        others = [finding for finding in rest if not is_consequence(finding)]
        first = tr("{severity}: {finding}", severity=tr(worst.severity), finding=worst.title)
        return tr("{first} (and {count} more)", first=first, count=len(others)) if others else first

    def is_fully_checked(self, node: str) -> bool:
        """Return whether a node that was queried has had all its checks."""
        return node not in self.partly_read and node not in self.basic_nodes

    def working_nodes(self) -> set[str]:
        """Return the nodes whose chassis is healthy, and has no fault that loses packets."""
        impaired = {problem.subject.name for problem in self.node_problems if problem.packet_effect}
        return {chassis.node for chassis in self.chassis if chassis.is_healthy} - impaired
