"""The problems on the Status screen: the findings of ``status``."""

from __future__ import annotations

from collections.abc import Hashable, Iterator, Sequence
from typing import TYPE_CHECKING, NamedTuple

from msgspec.structs import replace

from ko_tui.backend.commands.status.consequences import UNREACHABLE, connection_findings
from ko_tui.backend.model.finding import Finding, Severity, is_consequence
from ko_tui.backend.model.findings import cluster_findings
from ko_tui.backend.network.messages.repeated import ObjectError
from ko_tui.backend.network.nodes.foreign_flows import ForeignDrop
from ko_tui.backend.network.objects.events import RepeatedWarning
from ko_tui.backend.network.objects.readiness import NatUnready, Unready
from ko_tui.i18n import tr
from ko_tui.render.status.banner import Headline
from ko_tui.render.status.observations import StatusObservations
from ko_tui.render.status.signs import RANKS, is_problem, worst
from ko_tui.render.status.times import age_text, clock_time

if TYPE_CHECKING:
    from ko_tui.backend.commands.status.model import Health
    from ko_tui.backend.commands.status.overview import Overview


class ListedProblem(NamedTuple):
    """A problem, when it appeared (0 if that was not observed), and the ``:`` command that shows more, if any."""

    check: Finding
    since: float = 0.0
    command: str = ""

    @property
    def subject(self) -> tuple[str, str]:
        """What identifies the problem from one query to the next."""
        return self.check.key, self.check.object


class Assessment(NamedTuple):
    """An overview with its problems, the worst first. ``dns_age`` is "" unless the trace to DNS is old."""

    overview: Overview
    entries: Sequence[ListedProblem]
    dns_age: str = ""

    @property
    def state(self) -> str:
        """The overall state: "critical", "warning", "unknown" or "ok"."""
        state = worst(entry.check.severity for entry in self.entries)
        health = self.overview.health
        if state != "critical" and (health is None or health.is_unknown):
            return "unknown"
        return "ok" if state == "info" else str(state)

    @property
    def problems(self) -> int:
        """The number of entries that are more than a note, and do not follow from another."""
        return sum(
            is_problem(entry.check.severity) and not is_consequence(entry.check) for entry in self.entries
        )


def assess(overview: Overview, observations: StatusObservations, dns_age: str = "") -> Assessment:
    """Return the problems of an overview, and add them to ``observations``."""
    health = overview.health
    entries: list[ListedProblem] = []
    if health is not None:
        entries += _status_problems(health)
    if health is None and overview.connections is not None:
        entries += map(_listed, connection_findings(overview.connections.value))
    entries = _worst_first([_with_age(entry, dns_age) for entry in entries])
    entries = [_with_onset(entry, observations, overview.time) for entry in entries]
    assessment = Assessment(overview, entries, dns_age)
    if health is not None:
        subjects: list[Hashable] = [entry.subject for entry in entries]
        observations.add(overview.time, assessment.state, subjects, is_complete=not health.unread)
    return assessment


def _with_onset(entry: ListedProblem, observations: StatusObservations, now: float) -> ListedProblem:
    if entry.check.key.startswith(UNREACHABLE):  # a trace finds these some time after they appear
        return entry
    return entry._replace(since=observations.onset(entry.subject, now))


def _worst_first(entries: Sequence[ListedProblem]) -> list[ListedProblem]:
    """Return the entries by their severity. Consequences stay below their root."""
    families: list[list[ListedProblem]] = []
    for entry in entries:
        if families and is_consequence(entry.check):
            families[-1].append(entry)
        else:
            families.append([entry])
    families.sort(key=lambda family: RANKS[family[0].check.severity])
    return [entry for family in families for entry in family]


def _with_age(entry: ListedProblem, age: str) -> ListedProblem:
    """Return a failed connection as unknown if its trace is old."""
    if not age or not entry.check.key.startswith(UNREACHABLE):
        return entry
    title = tr("{problem} (checked {age})", problem=entry.check.title, age=age)
    return entry._replace(check=replace(entry.check, title=title, severity=Severity.UNKNOWN))


def _listed(finding: Finding) -> ListedProblem:
    if finding.key.startswith(UNREACHABLE) and finding.facts["destination"]:
        words = (finding.facts[fact] for fact in ("pod", "destination", "protocol", "port"))
        return ListedProblem(finding, command=" ".join(["trace", *map(str, filter(None, words))]))
    if finding.key == ForeignDrop.key:
        return ListedProblem(
            finding, command=f"openflow {finding.facts['node']} table={finding.facts['table']}"
        )
    if finding.key.startswith("service."):
        return ListedProblem(finding, command=f"why svc/{finding.object}")
    if finding.key in (ObjectError.key, RepeatedWarning.key, Unready.key, NatUnready.key):
        return ListedProblem(finding, command=f"why {finding.facts['kind']}/{finding.object}")
    is_about_pod = finding.object and (
        finding.key.startswith(("port.", "pod.")) or finding.facts.get("kind") == "Pod"
    )
    return ListedProblem(finding, command=f"why {finding.object}" if is_about_pod else "")


def _status_problems(health: Health) -> Iterator[ListedProblem]:
    yield from map(_listed, health.findings)
    for names, why in health.not_read:
        yield ListedProblem(
            Finding(Severity.UNKNOWN, "unread", tr("Could not read: {names}", names=names), why)
        )
    if health.doubt and health.severity is None:
        yield ListedProblem(Finding(Severity.INFO, "database.stale", health.doubt))
    for note in health.comparison_notes:
        yield ListedProblem(replace(note, severity=Severity.INFO))
    yield from map(_listed, cluster_findings(health.empty_services, {}, health.namespace))
    if health.skipped:
        title = tr("Some nodes were not queried")
        yield ListedProblem(Finding(Severity.INFO, "node.not_asked", title, health.skipped))


def headline_of(assessment: Assessment, *, old: bool = False) -> Headline:
    """Return what the banner shows. If the result is ``old``, the state is unknown."""
    state = assessment.state
    first = next((entry for entry in assessment.entries if entry.check.severity == state), None)
    if state == "ok" or first is None:
        headline = _headline_without_problem(assessment)
    else:
        headline = Headline(state, first.check.title, _headline_note(first, assessment))
    if not old:
        return headline
    reason = tr("No new result since {time}", time=clock_time(assessment.overview.time))
    return Headline("unknown", reason, tr("last result: {text}", text=headline.reason))


def _headline_without_problem(assessment: Assessment) -> Headline:
    health = assessment.overview.health
    if assessment.state != "ok":
        return Headline("unknown", health.headline if health is not None else tr("not recorded"))
    connections = assessment.overview.connections
    is_dns_checked = (
        connections is not None and connections.value.check("dns").reached and not assessment.dns_age
    )
    return Headline("ok", tr("No problems found"), "" if is_dns_checked else tr("DNS not checked"))


def _headline_note(first: ListedProblem, assessment: Assessment) -> str:
    """Return since when the first problem exists, and how many more there are."""
    notes = []
    if first.since:
        seconds = assessment.overview.time - first.since
        time = clock_time(first.since)
        if seconds < 60:
            notes.append(tr("since {time}", time=time))
        else:
            notes.append(tr("since {time} ({age})", time=time, age=age_text(int(seconds * 1000))))
    if others := assessment.problems - 1:
        notes.append(tr("+{count} more", count=others))
    return ", ".join(notes)
