"""Findings: the one type for everything that a check, a rule or a trace finds."""

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from typing import Any, ClassVar, Self

from msgspec import Struct, field
from msgspec.structs import asdict, replace

from ko_tui.backend.model.fault import Category, Fault
from ko_tui.backend.model.severity import NOTES, PASSED, RANK, Severity
from ko_tui.backend.model.traits import Trait
from ko_tui.ovn.effects import Effect
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.texts.i18n import Phrase, ShellCommand, join, plural, tr
from ko_tui.util.escaping import utc_time

NEW_SECONDS = 900


class Detail(Struct, frozen=True):
    """What a later step has learnt about a finding, and is no part of its fault. Its fields are facts in JSON."""

    def added_to(self, facts: dict[str, object]) -> dict[str, object]:
        """Return the facts of a finding with its own."""
        return facts | asdict(self)


class Finding(Struct, frozen=True):
    """A fault in words: what was seen, what effect it has, and what to do next. Make one with :meth:`of`.

    Code decides by ``fault``, ``details``, ``severity`` and ``verdict``, and never by the texts. Two findings report
    the same if their faults are equal. ``object`` is the name of the node, pod or other object that the finding is
    about, or "". ``cause`` is the object that a person would change. ``verdict`` is the effect of the hop, if the
    finding decides what happens to a packet.
    """

    fault: Fault
    severity: Severity
    title: str
    evidence: str = ""
    effect: str = ""
    next_step: str = ""
    object: str = ""
    cause: ObjectRef | None = None
    verdict: Effect | None = None
    details: tuple[Detail, ...] = ()

    not_in_json: ClassVar[tuple[str, ...]] = ("fault", "details")
    also_in_json: ClassVar = (
        "severity",
        "key",
        "title",
        "evidence",
        "effect",
        "next_step",
        "object",
        "facts",
    )

    @classmethod
    def of(cls, fault: Fault, *details: Detail) -> Self:
        """Return the finding of a fault. That of a problem is made in ``findings.py``."""
        title, evidence, effect, advice = map(fault.text, ("title", "evidence", "impact", "advice"))
        return cls(
            fault,
            fault.severity,
            title,
            evidence,
            effect,
            advice,
            fault.about,
            fault.owner,
            fault.packet_effect,
            details,
        )

    @property
    def key(self) -> str:
        """The key of its fault, for output."""
        return self.fault.key

    @property
    def facts(self) -> Mapping[str, Any]:
        """The values of its fault and its details, for output."""
        facts = self.fault.facts()
        for detail in self.details:
            facts = detail.added_to(facts)
        return facts

    def has(self, trait: Trait) -> bool:
        """Return whether its fault has one of these traits."""
        return bool(self.fault.traits & trait)

    def detail[D: Detail](self, kind: type[D]) -> D | None:
        """Return its last detail of a class, if it has one."""
        return next((detail for detail in reversed(self.details) if isinstance(detail, kind)), None)

    def having(self, *details: Detail) -> Self:
        """Return it with more details."""
        return replace(self, details=(*self.details, *details))

    def __hash__(self) -> int:
        """Hash without the fields of the fault and ``cause``, which need not be hashable."""
        return hash((self.key, self.object, self.title, self.evidence))


class NotRead(Fault, frozen=True):
    """Something could not be read. Each variant has this key."""

    key = "unread"
    severity = Severity.UNKNOWN


class _NamedUnread(NotRead, frozen=True):
    title: str
    evidence: str
    advice: str
    about: str

    def facts(self) -> dict[str, object]:
        return plain_facts({"name": self.title, "why": self.evidence, "advice": self.advice})


def unread(name: str, why: str, advice: str = "", *, about: str = "") -> Finding:
    """Return the finding, of severity UNKNOWN, that ``name`` could not be read."""
    return Finding.of(_NamedUnread(name, why, advice, about))


class CausedBy(Detail, frozen=True):
    """The finding follows from another. The first cause has this ``category``, and is ``about`` this object."""

    category: Category
    about: str

    @classmethod
    def root(cls, finding: Finding) -> Self:
        """Return the detail that the consequences of a finding have."""
        return finding.detail(cls) or cls(finding.fault.category, finding.object)

    def added_to(self, facts: dict[str, object]) -> dict[str, object]:
        return facts | {"caused_by": self.category.name, "caused_by_object": self.about}


class New(Detail, frozen=True):
    """The finding is recent. This is the earliest time at which it began, in RFC 3339."""

    new_since: str


def caused_by(finding: Finding, root: Finding) -> Finding:
    """Return a finding as a consequence of another."""
    return finding.having(CausedBy.root(root))


def is_consequence(finding: Finding) -> bool:
    """Return whether a finding follows from another; see :func:`caused_by`."""
    return finding.detail(CausedBy) is not None


def as_new(finding: Finding, since: float, now: float) -> Finding:
    """Return a finding as :class:`New` if it began less than NEW_SECONDS ago. Times are Unix times."""
    return finding.having(New(utc_time(since))) if since and now - since < NEW_SECONDS else finding


def causes_first(findings: Sequence[Finding], order: Callable[[Finding], Any] | None = None) -> list[Finding]:
    """Return the findings, each followed by its consequences: by severity, the new ones first, then by ``order``.

    A root is as serious as the worst of them.
    """
    families = [[finding] for finding in findings if not is_consequence(finding)]
    by_root = {CausedBy.root(family[0]): family for family in reversed(families)}
    for finding in sorted(filter(is_consequence, findings), key=lambda finding: RANK[finding.severity]):
        family = by_root.get(CausedBy.root(finding))
        if family is None:
            families.append([finding])
            continue
        family.append(finding)
        if RANK[finding.severity] < RANK[family[0].severity]:
            family[0] = replace(family[0], severity=finding.severity)
    families.sort(key=lambda family: order(family[0]) if order else 0)
    families.sort(key=lambda family: (RANK[family[0].severity], family[0].detail(New) is None))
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
    def findings(self) -> list[Finding]:
        """The checks that did not pass."""
        return [check for check in self.checks if check.severity not in PASSED]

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
