"""The problems on the Status screen: the findings of ``status``."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from ko_tui.backend.access.kinds.registry import KINDS
from ko_tui.backend.commands.status.unreached import Unreachable
from ko_tui.backend.model.fault import Category, Note
from ko_tui.backend.model.finding import Finding, New, NotRead, as_new, causes_first, is_consequence
from ko_tui.backend.model.findings import cluster_findings
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.network.difference import Difference
from ko_tui.backend.network.messages.errors import ObjectError
from ko_tui.backend.network.nodes.foreign_flows import ForeignDrop
from ko_tui.backend.network.objects.events import RepeatedWarning
from ko_tui.render.status.banner import Headline
from ko_tui.render.status.observations import StatusObservations
from ko_tui.render.status.signs import is_problem, worst
from ko_tui.render.status.times import clock_time
from ko_tui.texts.i18n import N_, join, plural, tr
lazy from ko_tui.backend.commands.status.overview import Overview


class PartsUnread(NotRead, frozen=True):
    title = N_("Could not read: {names}")
    not_in_facts = ("names",)
    names: str
    evidence: str


class NodesSkipped(Note, frozen=True):
    key = "node.not_asked"
    title = N_("Some nodes were not fully checked")
    evidence: str


class ListedProblem(NamedTuple):
    """A problem, when it appeared (0 if that was not observed), and the ``:`` command that shows more, if any."""

    check: Finding
    since: float = 0.0
    command: str = ""

    @property
    def subject(self) -> tuple[Category, str]:
        """What identifies the problem from one query to the next."""
        return _subject(self.check)


class Assessment(NamedTuple):
    """An overview with its problems, the worst first. ``dns_age`` is "" unless the trace to DNS is old."""

    overview: "Overview"
    entries: Sequence[ListedProblem]
    dns_age: str = ""

    @property
    def state(self) -> str:
        """The overall state: "critical", "warning", "unknown", "checking" or "ok"."""
        state = worst(entry.check.severity for entry in self.entries)
        if state != "critical" and self.overview.health.is_unknown:
            return "unknown"
        if is_problem(state):
            return str(state)
        return "checking" if self.overview.is_checking or self.dns_age else "ok"

    @property
    def problems(self) -> int:
        """The number of entries that are more than a note, and do not follow from another."""
        return sum(
            is_problem(entry.check.severity) and not is_consequence(entry.check) for entry in self.entries
        )


def assess(overview: Overview, observations: StatusObservations, dns_age: str = "") -> Assessment:
    """Return the problems of an overview, and add them to ``observations``."""
    findings = [_with_age(finding, dns_age) for finding in _findings(overview)]
    seen = {_subject(item): _observed_onset(item, observations, overview) for item in findings}
    findings = causes_first([as_new(item, seen[_subject(item)], overview.time) for item in findings])
    entries = [ListedProblem(item, seen[_subject(item)], _command(item)) for item in findings]
    observations.add(overview.time, seen, overview.collected.unread.keys())
    observations.has_traced = not overview.is_checking
    return Assessment(overview, entries, dns_age)


def _subject(finding: Finding) -> tuple[Category, str]:
    return finding.fault.category, finding.object


def _observed_onset(finding: Finding, observations: StatusObservations, overview: Overview) -> float:
    """The first traces end after the first query, so their findings are not new."""
    is_found_late = isinstance(finding.fault, Unreachable) and not observations.has_traced
    unread = overview.collected.unread.keys()
    return 0.0 if is_found_late else observations.onset(_subject(finding), overview.time, unread)


def _with_age(finding: Finding, age: str) -> Finding:
    """Return a failed connection as unknown if its trace is old."""
    if not age or not isinstance(finding.fault, Unreachable):
        return finding
    title = tr("{problem} (checked {age})", problem=finding.title, age=age)
    return replace(finding, title=title, severity=Severity.UNKNOWN)


def _command(finding: Finding) -> str:
    match finding.fault:
        case Unreachable(loss=loss) if loss.request.destination:
            return " ".join(["trace", *map(str, filter(None, loss.packet.values()))])
        case ForeignDrop(node=node, table=table):
            return f"openflow {node} table={table}"
        case ObjectError(kind=kind) | RepeatedWarning(kind=kind):  # their objects need not be their subjects
            return f"why {kind}/{finding.object}"
    return f"why {name}" if (name := _why_argument(finding)) else ""


def _why_argument(finding: Finding) -> str:
    """Return the object of a finding as ``why`` takes it; "" if it has none that exists and that ``why`` checks."""
    owner = finding.cause
    is_gone = isinstance(finding.fault, Difference) and finding.fault.type == "unowned"
    if owner is None or owner.kind not in KINDS or is_gone:
        return ""
    names = {
        "Pod": finding.object,  # with the network of an attached NIC
        "Service": f"svc/{owner.path}",
        "Node": f"node/{owner.name}",
        "Namespace": "",
    }
    return names.get(owner.kind, f"{owner.kind}/{owner.path}")


def _findings(overview: Overview) -> Iterator[Finding]:
    health = overview.health
    yield from health.findings
    for names, why in health.not_read:
        yield Finding.of(PartsUnread(names, why))
    yield from health.notes
    empty = cluster_findings(health.empty_services, {}, health.namespace)
    yield from (replace(note, next_step="") for note in empty)  # Enter runs it
    if health.skipped:
        yield Finding.of(NodesSkipped(join("; ", health.skipped)))


def headline_of(assessment: Assessment, *, old: bool = False) -> Headline:
    """Return the state and its reason. If the result is ``old``, the state is unknown."""
    state = assessment.state
    if state == "ok" or all(entry.check.severity != state for entry in assessment.entries):
        headline = _headline_without_problem(assessment)
    else:
        headline = _count_headline(assessment)
    if not old:
        return headline
    reason = tr("No new result since {time}", time=clock_time(assessment.overview.time))
    return Headline("unknown", reason, tr("last result: {text}", text=headline.reason))


def _count_headline(assessment: Assessment) -> Headline:
    """The first entry of the list states the worst problem, so the headline only counts them."""
    roots = (entry.check for entry in assessment.entries if not is_consequence(entry.check))
    new = sum(root.detail(New) is not None and is_problem(root.severity) for root in roots)
    count = plural(assessment.problems, "{count} problem", "{count} problems")
    return Headline(assessment.state, count, tr("{count} new", count=new) if new else "")


def _headline_without_problem(assessment: Assessment) -> Headline:
    if assessment.state == "checking":
        return Headline("checking", tr("No problems so far"), tr("checking DNS"))
    if assessment.state != "ok":
        return Headline("unknown", assessment.overview.health.headline)
    return Headline("ok", tr("No problems found"), assessment.overview.health.coverage)
