"""The output forms of problems: for the cluster, for one pod, and for one packet."""

from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Self

from msgspec.structs import replace

from ko_tui.backend.access.cluster.inventory import Inventory, describe_incomplete
from ko_tui.backend.access.source import NotFoundError
from ko_tui.backend.model.fault import Fault
from ko_tui.backend.model.finding import Detail, Finding, NotRead, caused_by, plain_facts
from ko_tui.backend.model.problem import DaemonProblem, LoggedError, Problem
from ko_tui.backend.model.severity import SEVERITY_OF, Severity
from ko_tui.backend.model.traits import Trait
from ko_tui.backend.model.unread import SkippedError, UnreadError, omitted_by_strict_mode
from ko_tui.errors import KoError, PolicyRefusal
from ko_tui.ovn.effects import Effect
from ko_tui.texts.i18n import N_, english, join, tr

MAX_NAMES = 10  # objects that one finding lists
MAX_LOGS = 2  # that one finding quotes


class Merged(Detail, frozen=True):
    """The ``problems`` that a finding reports; the first is its fault. Each finding of a problem has this detail."""

    problems: tuple[Problem, ...]
    count: int  # of their labels
    objects: list[str]  # the names of their objects and nodes
    of_group: Mapping[str, object]

    def values(self, facts: dict[str, object]) -> dict[str, object]:
        """Return the values for the texts, given those of the first problem."""
        return {**facts, "count": self.count, "objects": self.objects, **self.of_group}

    def added_to(self, facts: dict[str, object]) -> dict[str, object]:
        return plain_facts(self.values(facts))


def finding_of(problem: Problem, namespace: str) -> Finding:
    """Return the finding of one problem. ``namespace`` is that of Kube-OVN, unless the problem has its own."""
    return _merged([problem], namespace)


def cluster_findings(
    problems: Iterable[Problem], causes: Mapping[Problem, Problem], namespace: str
) -> list[Finding]:
    """Return one finding for the problems of a group whose causes are of one group, marked as their consequence."""
    groups: dict[tuple[Hashable, Hashable], list[Problem]] = {}
    for problem in problems:
        cause = causes.get(problem)
        groups.setdefault((problem.group, cause.group if cause else None), []).append(problem)
    merged = {key: _merged(group, namespace) for key, group in groups.items()}
    for key, group in groups.items():
        if root := merged.get((key[1], None)):
            merged[key] = caused_by(_merged(group, namespace, root.evidence), root)
            if all(causes[each].resolves(each) and not each.outlasts_cause for each in group):
                merged[key] = replace(merged[key], next_step="")
    return list(merged.values())


def _merged(problems: Sequence[Problem], namespace: str, shown: str = "") -> Finding:
    """Log lines that are ``shown`` in the evidence of the cause are left out."""
    first = problems[0]
    by_label = {problem.label: problem for problem in problems}
    objects = sorted({name for problem in problems for name in (problem.about, *problem.nodes)})
    of_group = first.merged_facts(problems)
    merged = Merged(tuple(problems), len(by_label), objects, of_group)
    facts = merged.values(first.facts())
    is_many = len(by_label) > 1
    texts = (
        first.many if is_many and first.many else first.title,
        first.cause_text or first.evidence,
        first.impact_of_many if is_many and first.impact_of_many else first.impact,
        first.advice,
    )
    title, evidence, effect, advice = (_fill(text, facts, namespace) for text in texts)
    if is_many and not of_group:
        evidence = summarize(
            [
                (label, _fill(problem.evidence, problem.facts(), namespace))
                for label, problem in by_label.items()
            ]
        )
    finding = Finding(
        first, first.severity, title, evidence, effect, advice, first.about, first.owner, details=(merged,)
    )
    return with_logged(
        finding, [each for each in _logged(problems) if (each.line or each.evidence) not in shown]
    )


def _logged(problems: Iterable[Problem]) -> list[LoggedError]:
    """Return what the daemons of problems have logged: each message once, known causes first."""
    distinct: dict[tuple[str, bool], LoggedError] = {}
    for problem in problems:
        if isinstance(problem, DaemonProblem) and (logged := problem.logged):
            distinct.setdefault((logged.message, bool(logged.line)), logged)
    return sorted(distinct.values(), key=lambda logged: not logged.cause)[:MAX_LOGS]


def with_logged(finding: Finding, errors: Sequence[LoggedError]) -> Finding:
    """Return a finding with the evidence of logs after its own, and their advice before its own."""
    if not errors:
        return finding
    own = finding.evidence
    if own and not english(own).endswith("."):
        own = tr("{text}.", text=own)
    return replace(
        finding,
        evidence=join(" ", filter(None, (own, *(error.evidence for error in errors)))),
        next_step=join(" ", filter(None, (errors[0].advice, finding.next_step))),
    )


def _fill(template: str, facts: Mapping[str, object], namespace: str) -> str:
    return tr(template, **{"namespace": namespace, **facts}) if template else ""


class Brief(Detail, frozen=True):
    """The ``text`` that stands for a finding in the row of a pod."""

    text: str

    def added_to(self, facts: dict[str, object]) -> dict[str, object]:
        return facts


def pod_finding(problem: Problem, namespace: str) -> Finding:
    """Return the finding for a pod that a problem concerns."""
    return finding_of(problem, namespace).having(Brief(_fill(problem.brief, problem.facts(), namespace)))


def in_brief(finding: Finding) -> Finding:
    """Return a :func:`pod_finding` with a title that fits into a row, and any other as it is."""
    brief = finding.detail(Brief)
    return replace(finding, title=brief.text) if brief and brief.text else finding


def path_finding(problem: Problem, verdict: Effect | None, namespace: str) -> Finding:
    """Return the finding for a packet that a problem affects. Its title is whole sentences."""
    finding = finding_of(problem, namespace)
    title = tr("{text}.", text=finding.title)
    if problem.cause_text:
        title = join(" ", (title, _fill(problem.cause_text, problem.facts(), namespace)))
    for logged in _logged([problem]):
        if logged.cause or logged.line:
            title = join(" ", (title, logged.cause or logged.evidence))
    if verdict is not Effect.STOPS and finding.effect:
        title = join(" ", (title, finding.effect))
    return replace(finding, severity=SEVERITY_OF[verdict], title=title, verdict=verdict)


def is_of_problem(finding: Finding) -> bool:
    """Return whether a finding is about a subject, and not about a packet itself."""
    return isinstance(finding.fault, Problem) or finding.has(Trait.OF_PROBLEM)


def is_up_to_guest(finding: Finding) -> bool:
    """Return whether the effect of a problem depends on the guest of a VM. A certain loss outranks it."""
    merged = finding.detail(Merged)
    return merged is not None and merged.problems[0].is_up_to_guest


class SourceUnread(NotRead, frozen=True):
    """``name`` is the source of a fact, with its ``node`` if it has one."""

    title = N_("{name} could not be read: {why}")
    name: str
    node: str
    why: str
    advice: str

    @classmethod
    def of(cls, error: UnreadError) -> Self:
        name = (
            tr("{name} ({node})", name=tr(error.source), node=error.node) if error.node else tr(error.source)
        )
        return cls(name, error.node, error.reason, error.advice)

    def facts(self) -> dict[str, object]:
        return {"name": english(self.name), "node": self.node}


def unread_finding(error: UnreadError) -> Finding:
    """Return the finding that a fact could not be read."""
    return Finding.of(SourceUnread.of(error))


class Omitted(Fault, frozen=True):
    """The sources that a snapshot or the mode leaves out, and why."""

    key = "read.omitted"
    severity = Severity.SKIPPED
    title: str
    evidence: str


def omitted_finding(errors: Iterable[UnreadError]) -> Finding | None:
    """Return the note that names what a snapshot or the mode leaves out; None if there is nothing."""
    reasons = {error.source: omission_reason(error) for error in errors}
    if not reasons:
        return None
    names = join(", ", map(tr, sorted(reasons)))
    return Finding.of(Omitted(names, join(" ", sorted(set(reasons.values()), key=english))))


def omission_reason(error: UnreadError) -> str:
    """Return a sentence that is the same for all reads that are left out for one reason."""
    if error.is_not_saved:
        return tr("Not in the snapshot.")
    return omitted_by_strict_mode().what if isinstance(error.cause, PolicyRefusal) else error.reason


def add_unread(findings: list[Finding], error: UnreadError) -> None:
    """Add the finding of a failed read, once for each source. What was skipped or not saved gets none."""
    if not isinstance(error, SkippedError) and not error.is_not_saved:
        fault = SourceUnread.of(error)
        if not any(
            isinstance(each.fault, SourceUnread) and each.fault.name == fault.name for each in findings
        ):
            findings.append(Finding.of(fault))


@contextmanager
def noting_unread(findings: list[Finding], source: str = "") -> Iterator[None]:
    """End the block if a read fails, with :func:`add_unread`. An object that has just gone ends it silently."""
    try:
        yield
    except NotFoundError:
        pass
    except KoError as error:
        add_unread(findings, UnreadError.of(error, source))


def summarize(observations: Sequence[tuple[str, str]]) -> str:
    """Return pairs of a name and what was seen there as one text. What is the same for all is written once."""
    names = [name for name, _ in observations]
    distinct = {seen for _, seen in observations}
    if distinct == {""}:
        return join_first(names, ", ")
    if len(observations) == 1:
        return distinct.pop()
    if len(distinct) == 1:
        return tr("{seen}: {names}", seen=distinct.pop(), names=join_first(names, ", "))
    return join_first([join(": ", (name, seen)) if seen else name for name, seen in observations])


def join_first(texts: Sequence[str], separator: str = "; ") -> str:
    """Join the first MAX_NAMES texts, with an ellipsis if there are more."""
    joined = join(separator, texts[:MAX_NAMES])
    return f"{joined} ..." if len(texts) > MAX_NAMES else joined


class IncompleteInventory(Fault, frozen=True):
    """Some endpoints could not be listed."""

    key = "inventory.incomplete"
    severity = Severity.UNKNOWN
    title: str


def inventory_findings(inventory: Inventory) -> list[Finding]:
    """Return a finding if endpoints are missing, since their connections are then not tested."""
    return [] if inventory.complete else [Finding.of(IncompleteInventory(describe_incomplete(inventory)))]
