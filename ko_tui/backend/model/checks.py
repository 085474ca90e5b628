"""Run the checks of subjects. Every command gets its problems from here."""

from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cached_property
from math import inf
from typing import Any

from msgspec import Struct

from ko_tui.backend.access.cluster.missed_reads import MissedReads
from ko_tui.backend.access.progress import check_cancelled, counted, current_cancel
from ko_tui.backend.model.budget import Budget
from ko_tui.backend.model.causes import first_causes
from ko_tui.backend.model.crashes import Crash, report_crashes, run_check
from ko_tui.backend.model.model import Model
from ko_tui.backend.model.problem import Check, ObservedLoss, Problem, Subject
from ko_tui.backend.model.reviews import reviewed
from ko_tui.backend.model.settling import OVERDUE_DELAYS, WAITS, lasting
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.model.unread import SkippedError, UnreadError
from ko_tui.errors import KoError
from ko_tui.texts.i18n import N_
from ko_tui.util.clock import now
from ko_tui.util.garbage import gc_paused

CONFIRMED_SECONDS = 30.0  # for which a difference that has lasted needs no second reading
SNAPSHOT_SECONDS = 10.0  # a subject that is younger may be missing in a part of a snapshot
MAX_KEPT_NODES = 12  # whose earlier results one confirmation reads again

OTHER_READS = N_("other facts")  # the source of a read that is part of no fact
_CHECKED = N_("{done:,} of {count:,} checks done")
_Outcomes = dict[Hashable, bool | UnreadError]


class CheckResult(Struct, dict=True):
    """What the checks of some subjects have found. Callers must not change it.

    ``expected`` are the problems of subjects in transition: they affect packets, but are not faults. ``causes`` has the
    first cause of each consequence. A subject that is in ``unread`` may have further problems; its key is None if not
    all subjects are known. After a crash, any subject may. ``omitted`` are the reads that a snapshot or the mode leaves
    out, and without which a check has found no fault.
    """

    problems: list[Problem] = []
    expected: list[Problem] = []
    passing: list[Problem] = []  # differences that the model has, but that are in progress or did not last
    causes: dict[Problem, Problem] = {}
    unread: dict[Subject | None, list[UnreadError]] = {}
    omitted: list[UnreadError] = []
    crashes: list[Crash] = []

    @cached_property
    def by_subject(self) -> Mapping[Subject, Sequence[Problem]]:
        """The ``problems`` and the ``expected`` ones of each subject that has any."""
        problems: dict[Subject, list[Problem]] = {}
        for problem in (*self.problems, *self.expected):
            problems.setdefault(problem.subject, []).append(problem)
        return problems

    @property
    def without_explained_losses(self) -> list[Problem]:
        """The ``problems`` without observed losses that have a cause: the node that observed them may be healthy."""
        return [
            item for item in self.problems if not (isinstance(item, ObservedLoss) and item in self.causes)
        ]

    @property
    def errors(self) -> list[UnreadError]:
        """The reads that failed, one for each source and node."""
        distinct = {
            (error.source, error.node, error.is_error): error
            for errors in self.unread.values()
            for error in errors
        }
        return list(distinct.values())

    @property
    def left_out(self) -> list[UnreadError]:
        """The ``omitted`` reads, and the ``errors`` that a snapshot or the mode has caused."""
        return [
            *self.omitted,
            *(error for error in self.errors if error.cause and not error.withholds_verdict),
        ]


def check_subjects(
    model: Model,
    subjects: Iterable[Subject],
    *,
    types: Sequence[type[Subject]] = (),
    waits: bool = True,
    reviews: bool = True,
) -> CheckResult:
    """Check subjects, every subject of some ``types``, and all that they depend on. Raises only when cancelled.

    On a live cluster, it ``waits`` to confirm new differences between two sources. Otherwise a difference counts
    unless one of its objects has just changed. Only a caller with a packet of its own may omit the ``reviews``.
    """
    return _judge(model, _find_all(model, types, subjects), waits=waits, reviews=reviews)


def check_all(model: Model, *types: type[Subject]) -> CheckResult:
    """Return :func:`check_subjects` for every subject of some types. It repeats only what an update affects."""
    result = model.shared(_find_all, types)
    model.discard_unused(_check_group)
    if model.reading.time < model.updated_at:
        slow = (problem for problem in result.problems if _is_slow(problem))
        model.reading = model.reading.followed_by(slow, model.updated_at)
    return _judge(model, result)


def check_at_once(
    model: Model, types: Sequence[type[Subject]], single: Mapping[Check[Any], Iterable[Subject]]
) -> CheckResult:
    """Return the result for some types and for ``single`` checks, without the problems that need a second reading."""
    first = _find_all(model, types)
    for function, subjects in single.items():
        _apply(model, function, iter(subjects), first)
    first.problems = [problem for problem in first.problems if not problem.delay]
    return _judge(model, first)


def prefetch(model: Model, subjects: Iterable[Subject]) -> None:
    """Run the slow reads of subjects in parallel. The model keeps their results and errors."""
    if model.cluster.live:
        reads = [read for subject in subjects for read in subject.slow_reads(model)]
        model.read_ahead(reads)


def with_dependencies(model: Model, subjects: Iterable[Subject]) -> list[Subject]:
    """Return the subjects, followed by all that they depend on, each once."""
    ordered = list(dict.fromkeys(subjects))
    seen = set(ordered)
    for subject in ordered:  # which grows meanwhile
        for dependency in subject.depends_on(model):
            if dependency not in seen:
                seen.add(dependency)
                ordered.append(dependency)
    return ordered


def _find_all(model: Model, types: Sequence[type[Subject]], named: Iterable[Subject] = ()) -> CheckResult:
    subjects: list[Subject] = []
    errors = []
    crashes = []
    try:
        subjects.extend(named)
    except UnreadError as error:  # the subjects so far are checked
        errors.append(error.detached())
    for subject_type in counted(types, N_("Reading the objects")):
        check_cancelled()
        try:
            crashes.append(run_check(lambda each: subjects.extend(each.all(model)), subject_type))
        except KoError as error:
            errors.append(UnreadError.of(error, subject_type.__name__))
    result = _find(model, with_dependencies(model, subjects))
    result.crashes += filter(None, crashes)
    if errors:
        result.unread[None] = errors
    return result


def _find(model: Model, subjects: Iterable[Subject]) -> CheckResult:
    """Run the checks. A group of subjects is checked again as a whole."""
    by_group: dict[Hashable, list[Subject]] = {}
    for subject in subjects:
        by_group.setdefault(subject.group, []).append(subject)
    groups = list(map(tuple, by_group.values()))
    prefetch(
        model, (subject for group in groups if not model.has_shared(_check_group, group) for subject in group)
    )
    result = CheckResult()
    with gc_paused():
        parts = [model.shared(_check_group, group) for group in counted(groups, _CHECKED)]
    for part in parts:
        result.problems += part.problems
        result.unread |= part.unread
        result.omitted += part.omitted
        result.crashes += part.crashes
    return result


def _check_group(model: Model, subjects: Sequence[Subject]) -> CheckResult:
    result = CheckResult()
    try:
        members = [member for subject in subjects for member in subject.members(model)]
    except UnreadError as error:
        return CheckResult(unread={subjects[0]: [error.detached()]})
    for function in members[0].checks():
        check_cancelled()
        remaining = iter(members)
        while crash := run_check(_apply, model, function, remaining, result):
            result.crashes.append(crash)
    return result


def _apply(model: Model, function: Check[Subject], subjects: Iterator[Subject], result: CheckResult) -> None:
    """Run a check. If it finds no fault, each read that it went on without is a gap in the result."""
    with MissedReads() as missed:
        for subject in subjects:
            count = len(result.problems)
            try:
                result.problems.extend(function(model, subject))
            except SkippedError:
                pass
            except KoError as error:  # also a field that does not decode
                result.unread.setdefault(subject, []).append(UnreadError.of(error, subject.name))
                missed.clear()
            if missed and all(problem.severity is Severity.INFO for problem in result.problems[count:]):
                _add_missed(result, subject, missed.values())
            missed.clear()


def _add_missed(result: CheckResult, subject: Subject, missed: Iterable[KoError]) -> None:
    for error in (UnreadError.of(error, OTHER_READS, subject.node) for error in missed):
        if error.withholds_verdict:
            result.unread.setdefault(subject, []).append(error)
        else:
            result.omitted.append(error)


def _judge(model: Model, first: CheckResult, *, waits: bool = True, reviews: bool = True) -> CheckResult:
    """Return a first reading with only the differences that last, and with the causes."""
    report_crashes(first.crashes)
    if not first.problems:
        return first
    result = CheckResult(unread=dict(first.unread), omitted=first.omitted, crashes=first.crashes)
    current = []
    for problem in first.problems:
        try:
            if problem.subject.is_in_transition(model):
                result.expected.append(problem)
            elif _is_in_progress(model, problem, waits=waits):
                result.passing.append(problem)
            else:
                current.append(problem)
        except UnreadError as error:
            _add_unread(result, problem.subject, error)
    current = _review(model, current, result) if reviews else current
    result.problems += (problem for problem in current if not (problem.delay and waits))
    _add_lasting(model, [problem for problem in current if problem.delay and waits], result)
    result.problems.sort(key=lambda problem: (problem.key, problem.about, problem.subject.name))
    result.causes = first_causes(model, [*result.problems, *result.expected])
    return result


def _review(model: Model, problems: Sequence[Problem], result: CheckResult) -> list[Problem]:
    """Return the reviewed problems, and add what could not be weighed to the result."""
    review = reviewed(model, problems)
    report_crashes(review.crashes)
    result.crashes = result.crashes + review.crashes
    for subject, error in review.unread.items():
        _add_unread(result, subject, error)
    return review.problems


def _is_slow(problem: Problem) -> bool:
    """Return whether a difference can take its daemon so long that an open screen must not wait for it."""
    return problem.delay > WAITS[0]


def _is_in_progress(model: Model, problem: Problem, *, waits: bool) -> bool:
    """Return whether the daemon has just got, or is just doing, the work that would end a difference."""
    is_live = model.cluster.live
    overdue = OVERDUE_DELAYS * problem.delay
    if not problem.delay or (is_live and model.reading.has_lasted(problem, overdue)):
        return False
    # A snapshot has objects that were read after its time. On a live cluster, the future comes from a wrong clock.
    earliest = -overdue if is_live else -inf
    if earliest < problem.input_age(model) < problem.delay:
        return True
    can_outlast = is_live and (model.reading.is_repeated or problem.delay <= sum(WAITS))
    return (
        waits
        and not can_outlast
        and problem.severity is not Severity.INFO
        and problem.is_being_written(model)
    )


def _add_unread(result: CheckResult, subject: Subject, error: UnreadError) -> None:
    result.unread[subject] = [*result.unread.get(subject, ()), error]


def _add_lasting(model: Model, suspects: Sequence[Problem], result: CheckResult) -> None:
    if not model.cluster.live:
        for problem in suspects:
            is_new = _is_younger(model, problem.subject, SNAPSHOT_SECONDS)
            (result.expected if is_new else result.problems).append(problem)
        return
    suspects = [
        problem
        for problem in suspects
        if problem.is_in_flows or not _is_newer_than_its_node(model, problem.subject)
    ]
    _confirm(model, [problem for problem in suspects if problem.identity not in model.settled])
    for problem in suspects:
        outcome = model.settled[problem.identity]
        if isinstance(outcome, UnreadError):
            _add_unread(result, problem.subject, outcome)
        (result.problems if outcome is True else result.passing).append(problem)


def _is_newer_than_its_node(model: Model, subject: Subject) -> bool:
    """Return whether a subject was set up after the results that are kept of its node."""
    is_kept = model.budget is not None and subject.node in model.budget.kept
    return is_kept and _is_younger(model, subject, now() - model.read_at.get(subject.node, inf))


def _is_younger(model: Model, subject: Subject, seconds: float) -> bool:
    with suppress(UnreadError):  # such as in a database file without objects
        return subject.age(model) < seconds
    return False


def _confirm(model: Model, suspects: Sequence[Problem]) -> None:
    """Record in ``model.settled`` which suspects last. The session remembers those for the next questions."""
    if not suspects:
        return
    cache = model.cluster.cache
    earlier: Mapping[Hashable, float] = cache.get(_confirm, dict, max_age=inf).value
    confirmed = {identity: time for identity, time in earlier.items() if now() - time < CONFIRMED_SECONDS}
    outcomes: _Outcomes = {problem.identity: problem.identity in confirmed for problem in suspects}
    new = [problem for problem in suspects if problem.identity not in confirmed]
    awaited = []
    for problem in new:
        if _is_slow(problem) and model.reading.is_repeated:
            outcomes[problem.identity] = model.reading.has_lasted(problem, problem.delay + model.rows_age)
        elif _is_slow(problem) and problem.severity is Severity.INFO:  # a note is not worth the wait
            outcomes[problem.identity] = True
        else:
            awaited.append(problem)
    outcomes |= _await(model, awaited)
    alarms = [problem for problem in new if outcomes[problem.identity] is True]
    if alarms and model.reading.is_repeated and model.cluster.source.reopen_silent_watches():
        outcomes |= _await(model, alarms)
    model.settled.update(outcomes)
    cache.put(
        _confirm, confirmed | {identity: now() for identity, lasts in outcomes.items() if lasts is True}
    )


def _await(model: Model, suspects: Sequence[Problem]) -> _Outcomes:
    """Wait, and return whether each suspect is still there on new models, or why that is unknown."""
    outcomes: _Outcomes = {}
    models = [model]

    def is_idle(problems: Sequence[Problem]) -> bool:
        with suppress(UnreadError):
            return all(problem.is_idle(*models[-2:]) for problem in filter(_is_slow, problems))
        return False

    def read_again(problems: Sequence[Problem]) -> list[Problem]:
        models.append(
            Model(model.cluster, is_narrow=True, budget=_budget_for(model, problems), is_fresh=True)
        )
        again = _read_again(models[-1], problems)
        errors = {subject.identity: errors[0] for subject, errors in again.unread.items() if subject}
        outcomes.update(
            (problem.identity, errors.get(problem.subject.identity, False)) for problem in problems
        )
        return again.problems

    confirmed = lasting(suspects, read_again, current_cancel(), is_idle) if suspects else ()
    for fresh in models[1:]:
        fresh.close()
    return outcomes | {problem.identity: True for problem in confirmed}


def _read_again(fresh: Model, problems: Sequence[Problem]) -> CheckResult:
    """Check the subjects of problems on a new model, unless they are gone or have begun to change."""
    subjects = []
    unread: dict[Subject | None, list[UnreadError]] = {}
    for earlier in dict.fromkeys(problem.subject for problem in problems):
        try:
            if (subject := earlier.in_model(fresh)) and not subject.is_in_transition(fresh):
                subjects.append(subject)
        except UnreadError as error:
            unread[earlier] = [error]
    result = _find(fresh, subjects)
    result.unread |= unread
    return result


def _budget_for(model: Model, problems: Sequence[Problem]) -> Budget:
    """Return the part of a model's budget that problems concern."""
    nodes = {node for problem in problems for node in problem.nodes if model.may_query(node)}
    kept = sorted(nodes & model.budget.kept) if model.budget else []
    owners = filter(None, (problem.subject.owner for problem in problems))
    pods = frozenset(owner.path for owner in owners if model.may_enter(owner.path))
    basic = {node for problem in problems for node in problem.nodes if model.may_query(node, basic=True)}
    return Budget(
        frozenset(nodes.difference(kept[MAX_KEPT_NODES:])), pods=pods, basic=frozenset(basic - nodes)
    )
