"""Findings: the one type for everything that a check, a rule or a trace finds."""

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from enum import StrEnum
from typing import Any

from msgspec import Struct, field
from msgspec.structs import replace

from ko_tui.ovn.effects import Effect
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.texts.i18n import Phrase, ShellCommand, join, plural, tr
from ko_tui.util.escaping import utc_time


class Severity(StrEnum):
    """How serious a finding is, from the most to the least."""

    CRITICAL = "critical"
    WARNING = "warning"
    UNKNOWN = "unknown"  # the check ran, but its facts could not be read
    INFO = "info"
    SKIPPED = "skipped"  # the check did not run; the evidence gives the reason
    OK = "ok"


RANK = {severity: rank for rank, severity in enumerate(Severity)}
NOTES = (Severity.INFO, Severity.SKIPPED)
PASSED = frozenset({Severity.OK, Severity.SKIPPED})
NEW_SINCE = "new_since"  # the fact of a new finding: the earliest time at which it began, in RFC 3339
NEW_SECONDS = 900


class Finding(Struct, frozen=True):
    """One result of a check or rule: what was seen, what effect it has, and what to do next.

    Code decides by ``key``, ``severity``, ``facts`` and ``verdict``, and never by the texts. ``key`` is stable and
    appears in JSON. ``object`` is the name of the node, pod or other object that the finding is about, or "".
    ``facts`` holds plain values only, since they appear in JSON. ``cause`` is the object that a person would change.
    ``verdict`` is the effect of the hop, if the finding decides what happens to a packet.
    """

    severity: Severity
    key: str
    title: str
    evidence: str = ""
    effect: str = ""
    next_step: str = ""
    object: str = ""
    facts: Mapping[str, Any] = field(default_factory=dict)
    cause: ObjectRef | None = None
    verdict: Effect | None = None

    def __hash__(self) -> int:
        """Hash without ``facts`` and ``cause``, which are not hashable."""
        return hash((self.key, self.object, self.title, self.evidence))


def unread(name: str, why: str, advice: str = "", *, about: str = "") -> Finding:
    """Return the finding, of severity UNKNOWN, that ``name`` could not be read."""
    facts = plain_facts({"name": name, "why": why, "advice": advice})
    return Finding(Severity.UNKNOWN, "unread", name, why, next_step=advice, object=about, facts=facts)


def caused_by(finding: Finding, root: Finding) -> Finding:
    """Return a finding as a consequence of another. Its facts then have the key and the object of the first cause."""
    first_cause = {
        "caused_by": root.facts.get("caused_by", root.key),
        "caused_by_object": root.facts.get("caused_by_object", root.object),
    }
    return replace(finding, facts={**finding.facts, **first_cause})


def is_consequence(finding: Finding) -> bool:
    """Return whether a finding follows from another; see :func:`caused_by`."""
    return "caused_by" in finding.facts


def as_new(finding: Finding, since: float, now: float) -> Finding:
    """Return a finding with the fact NEW_SINCE if it began less than NEW_SECONDS ago. Times are Unix times."""
    is_new = since and now - since < NEW_SECONDS
    return replace(finding, facts={**finding.facts, NEW_SINCE: utc_time(since)}) if is_new else finding


def causes_first(findings: Sequence[Finding], order: Callable[[Finding], Any] | None = None) -> list[Finding]:
    """Return the findings, each followed by its consequences: by severity, the new ones first, then by ``order``.

    A root is as serious as the worst of them.
    """
    families = [[finding] for finding in findings if not is_consequence(finding)]
    by_root = {(family[0].key, family[0].object): family for family in reversed(families)}
    for finding in sorted(filter(is_consequence, findings), key=lambda finding: RANK[finding.severity]):
        family = by_root.get((finding.facts["caused_by"], finding.facts["caused_by_object"]))
        if family is None:
            families.append([finding])
            continue
        family.append(finding)
        if RANK[finding.severity] < RANK[family[0].severity]:
            family[0] = replace(family[0], severity=finding.severity)
    families.sort(key=lambda family: order(family[0]) if order else 0)
    families.sort(key=lambda family: (RANK[family[0].severity], NEW_SINCE not in family[0].facts))
    return [finding for family in families for finding in family]


def plain_facts(facts: Mapping[str, object]) -> dict[str, object]:
    """Return the facts without the translated texts."""
    return {name: value for name, value in facts.items() if _is_plain(value)}


def _is_plain(value: object) -> bool:
    """Return whether a value can be written as JSON and is the same in every language."""
    if isinstance(value, (list, tuple)):
        return all(map(_is_plain, value))
    if isinstance(value, Phrase):
        return isinstance(value, ShellCommand)
    return value is None or isinstance(value, (str, int, float))


class Report(Struct):
    """The findings of one run of checks, including those that passed."""

    title: str
    checks: list[Finding] = field(default_factory=list)

    @property
    def partial(self) -> list[str]:
        """What could not be read, each with the reason."""
        unknown = (check for check in self.checks if check.severity is Severity.UNKNOWN)
        return [join(": ", filter(None, (check.object or check.title, check.evidence))) for check in unknown]

    @property
    def worst(self) -> Severity:
        """The highest severity among the checks; UNKNOWN if there are none."""
        return min((check.severity for check in self.checks), key=RANK.__getitem__, default=Severity.UNKNOWN)

    @property
    def summary(self) -> str:
        """The number of checks by severity, the most serious first: ``1 critical, 12 ok``.

        A consequence counts with its cause, and the same note on several objects counts once.
        """
        causes = [check for check in self.checks if not is_consequence(check)]
        notes = {(check.severity, check.title, check.evidence) for check in causes if check.severity in NOTES}
        counts = Counter(check.severity for check in causes if check.severity not in NOTES)
        counts.update(severity for severity, _, _ in notes)
        if skipped := counts.pop(Severity.SKIPPED, 0):
            counts[Severity.UNKNOWN] += skipped
        levels = sorted(counts, key=RANK.__getitem__)
        return join(", ", (_count_text(level, counts[level]) for level in levels))


def _count_text(level: Severity, count: int) -> str:
    if level is Severity.WARNING:
        return plural(count, "{count} warning", "{count} warnings")
    if level is Severity.UNKNOWN:
        return tr("{count:,} not checked", count=count)
    return tr("{count} {level}", count=count, level=tr(str(level)))


OnFindings = Callable[[list[Finding]], None]
OnText = Callable[[str], None]


def quiet(_: object) -> None:
    """Ignore progress."""
