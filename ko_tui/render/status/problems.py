"""The problems of a cluster: the findings of ``status``, and those of DNS, Services and network tests."""

from __future__ import annotations

import time
from collections.abc import Hashable, Iterator, Sequence
from typing import TYPE_CHECKING, NamedTuple

from rich.cells import cell_len

from ko_tui.backend.finding import Finding, Severity
from ko_tui.backend.reach.failures import MAX_NAMED
from ko_tui.i18n import plural, tr
from ko_tui.render.connectivity import failure_sentences, paths_summary
from ko_tui.render.finding import finding_parts
from ko_tui.render.lines import BLANK, Line, Piece, named, padded, wrapped
from ko_tui.render.status.banner import Headline
from ko_tui.render.status.health import since
from ko_tui.render.status.signs import RANKS, fitted, sign, worst
from ko_tui.render.status.watch import HOUR, Watch
from ko_tui.util.escaping import one_line

if TYPE_CHECKING:
    from ko_tui.backend.reach.connectivity import ConnectivityResult
    from ko_tui.backend.status.dns_check import DnsCheck
    from ko_tui.backend.status.model import Health
    from ko_tui.backend.status.overview import Overview
    from ko_tui.errors import KoError

DNS = "dns"
EMPTY = "service.empty"
TESTS = "tests"
UNREAD = "unread"


class ListedProblem(NamedTuple):
    """A problem, when it appeared (0: not observed), and the ``:`` command that shows more, if any."""

    check: Finding
    since: float = 0.0
    command: str = ""

    @property
    def subject(self) -> tuple[str, str]:
        """Return what stays the same from one query to the next."""
        return self.check.key, self.check.object


class Assessment(NamedTuple):
    """An overview with its problems, the worst first. ``dns_age`` is "" unless the trace to DNS is old."""

    overview: Overview
    entries: Sequence[ListedProblem]
    dns_age: str = ""

    @property
    def state(self) -> str:
        """Return "critical", "warning", "unknown" or "ok"."""
        state = worst(entry.check.severity for entry in self.entries)
        health = self.overview.health
        if state != "critical" and (health is None or health.unknown):
            return "unknown"
        return "ok" if state == "info" else str(state)

    @property
    def problems(self) -> int:
        """Return the number of entries that are more than a note."""
        return sum(RANKS[entry.check.severity] < RANKS["info"] for entry in self.entries)


def assess(overview: Overview, watch: Watch, tests: Finding | None = None, dns_age: str = "") -> Assessment:
    """Return the problems of an overview, and add it to what ``watch`` has observed."""
    entries = [ListedProblem(tests, command="check")] if tests is not None else []
    subjects: list[Hashable] = []
    if (health := overview.health) is not None:
        entries[:0] = [*_findings(health), *_empty_services(health, watch, overview.time)]
        subjects += [(EMPTY, name) for name in empty_services(health)]
    if overview.dns is not None:
        entries += _dns(overview.dns.value, dns_age)
    entries.sort(key=lambda entry: RANKS[entry.check.severity])
    entries = [entry._replace(since=_onset(entry, watch, overview.time)) for entry in entries]
    assessment = Assessment(overview, entries, dns_age)
    if health is not None:
        subjects += [entry.subject for entry in entries]
        watch.note(overview.time, assessment.state, subjects, is_complete=not health.unread)
    return assessment


def _onset(entry: ListedProblem, watch: Watch, now: float) -> float:
    """Return when a problem appeared; 0 for those that are found later than that, by a trace."""
    return 0.0 if entry.check.key in (DNS, TESTS) else watch.onset(entry.subject, now)


def _findings(health: Health) -> Iterator[ListedProblem]:
    for finding in health.findings:
        is_port = finding.key.startswith("port.") and finding.object
        yield ListedProblem(finding, command=f"why {finding.object}" if is_port else "")
    for names, why in health.not_read:
        yield ListedProblem(
            Finding(Severity.UNKNOWN, UNREAD, tr("Could not read: {names}", names=names), why)
        )
    if health.not_asked:
        title = tr("The nodes of a large cluster are not queried")
        yield ListedProblem(Finding(Severity.INFO, "node.not_asked", title, health.not_asked))


def empty_services(health: Health) -> list[str]:
    """Return the names of the Services without endpoints."""
    return [fault.name for fault in health.faults if fault.key == EMPTY]


def _empty_services(health: Health, watch: Watch, now: float) -> Iterator[ListedProblem]:
    """Yield a warning for Services that lost their endpoints within the hour, and a note for the others.

    Most clusters have Services that are scaled to zero.
    """
    groups: dict[Severity, list[str]] = {}
    for name in empty_services(health):
        is_new = watch.onset((EMPTY, name), now) > now - HOUR
        groups.setdefault(Severity.WARNING if is_new else Severity.INFO, []).append(name)
    for severity, names in groups.items():
        title = plural(
            len(names),
            "Service {name} has no endpoints",
            "{count:,} Services have no endpoints",
            name=names[0],
        )
        evidence = named(names, MAX_NAMED) if len(names) > 1 else ""
        yield ListedProblem(
            Finding(severity, EMPTY, title, evidence, object=names[0]), command=f"pods {names[0]}"
        )


def dns_state(dns: DnsCheck) -> Severity:
    """Return CRITICAL when most pods cannot reach DNS, WARNING when some cannot."""
    return Severity.CRITICAL if 2 * len(dns.failures) > dns.traced else Severity.WARNING


def _dns(dns: DnsCheck, age: str) -> Iterator[ListedProblem]:
    if not dns.failures:
        return
    pods = list(dns.failures)
    first = dns.failures[pods[0]]
    title = plural(len(pods), "{name} cannot reach DNS", "{count:,} pods cannot reach DNS", name=pods[0])
    if len(pods) == dns.traced:
        title = tr("No pod can reach DNS")
    evidence = tr("{name}: {text}", name=named(pods, 3), text=tr(first.title))
    check = Finding(dns_state(dns), DNS, title, evidence, next_step=first.next_step, object=pods[0])
    if age:
        title = tr("{problem} (checked {age})", problem=title, age=age)
        step = tr("Press 2: Pods checks it again.")
        check = Finding(Severity.UNKNOWN, DNS, title, evidence, next_step=step, object=pods[0])
    yield ListedProblem(check, command=f"trace {pods[0]} {dns.service} udp 53")


def network_tests_finding(results: Sequence[ConnectivityResult]) -> Finding:
    """Return the results of the network tests as one check."""
    severities = {False: Severity.WARNING, None: Severity.UNKNOWN, True: Severity.OK}
    severity = Severity(worst(severities[result.passed] for result in results))
    broken = [
        tr("{name}: {text}", name=tr(result.test.name), text=failure_sentences(result)[0])
        for result in results
        if result.passed is False
    ]
    title = tr("Network tests: {text}", text=paths_summary(results))
    return Finding(severity, TESTS, title, " ".join(broken[:MAX_NAMED]))


def network_tests_error(error: KoError) -> Finding:
    """Return the check of network tests that could not be run."""
    title = tr("Network tests: {text}", text=error.what)
    return Finding(Severity.UNKNOWN, TESTS, title, next_step=error.next_step)


def headline_of(assessment: Assessment, *, old: bool = False) -> Headline:
    """Return what the banner shows. After an ``old`` result the state is unknown."""
    state = assessment.state
    first = next((entry for entry in assessment.entries if entry.check.severity == state), None)
    if state == "ok" or first is None:
        headline = _without_problem(assessment)
    else:
        headline = Headline(state, first.check.title, _note(first, assessment))
    if old:
        reason = tr("No new result since {time}", time=clock(assessment.overview.time))
        return Headline("unknown", reason, tr("last result: {text}", text=headline.reason))
    return headline


def _without_problem(assessment: Assessment) -> Headline:
    health = assessment.overview.health
    if assessment.state != "ok":
        return Headline("unknown", health.headline if health is not None else tr("not recorded"))
    dns = assessment.overview.dns
    is_checked = dns is not None and dns.value.traced and not assessment.dns_age
    return Headline("ok", tr("No problems found"), "" if is_checked else tr("DNS not checked"))


def _note(first: ListedProblem, assessment: Assessment) -> str:
    notes = []
    seconds = assessment.overview.time - first.since
    if first.since:
        age = since(int(seconds * 1000))
        notes.append(
            tr("since {time}" if seconds < 60 else "since {time} ({age})", time=clock(first.since), age=age)
        )
    if more := assessment.problems - 1:
        notes.append(tr("+{count} more", count=more))
    return ", ".join(notes)


def clock(at: float) -> str:
    """Return a time as 06:18."""
    return time.strftime("%H:%M", time.localtime(at))


def entry_lines(entries: Sequence[ListedProblem], width: int, height: int) -> list[list[Line]]:
    """Return the lines of each entry: its title, and as many details as ``height`` has room for, the worst first."""
    spare = height - len(entries)
    details = [_details(entry.check, width) for entry in entries[: max(0, height)]]
    is_roomy = sum(len(rows) for parts in details for rows in parts) + len(entries) - 1 <= spare
    blocks = [[_title(entry, width)] for entry in entries]
    for block, parts in zip(blocks, details, strict=False):
        shown = _shortened(parts, max(0, spare), width)
        spare -= len(shown)
        block += [*shown, BLANK] if is_roomy and block is not blocks[-1] else shown
    return blocks


def _title(entry: ListedProblem, width: int) -> Line:
    onset: Piece = (f" {clock(entry.since)}  " if entry.since else " ", "dim")
    is_note = RANKS[entry.check.severity] >= RANKS["info"]
    title: Piece = (one_line(tr(entry.check.title)), "" if is_note else "strong")
    return fitted([sign(entry.check.severity), onset, title], width)


def _details(check: Finding, width: int) -> list[list[Line]]:
    """Return the rows of each part of a check."""
    parts = []
    for name, text in finding_parts(check):
        label = f"  {padded(tr(name), 8)}"
        rows = wrapped(text, max(10, width - cell_len(label)))
        labels = [label, *[" " * cell_len(label)] * (len(rows) - 1)]
        lines: list[Line] = [[(left, "dim"), (row, "")] for left, row in zip(labels, rows, strict=True)]
        parts.append(lines)
    return parts


def _shortened(parts: Sequence[Sequence[Line]], height: int, width: int) -> list[Line]:
    """Return at most ``height`` rows: one of each part, then more of the last ones, since the next step is last."""
    shown = parts[:height]
    if 1 < height < len(parts):
        shown = [*parts[: height - 1], parts[-1]]
    spare = height - len(shown)
    lines: list[Line] = []
    for rows in reversed(shown):
        kept = list(rows[: 1 + spare])
        spare -= len(kept) - 1
        if len(kept) < len(rows):
            kept[-1] = fitted([*kept[-1], (f" {rows[len(kept)][-1][0]}".ljust(width), "")], width)
        lines[:0] = kept
    return lines
