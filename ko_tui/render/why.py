"""Render ``ko-tui why``."""

from collections.abc import Iterable, Iterator, Sequence
from itertools import takewhile

from msgspec.structs import replace

from ko_tui.backend.commands.pod_states.steps import Started
from ko_tui.backend.commands.report_result import ReportResult
from ko_tui.backend.commands.status.unreached import lost_target
from ko_tui.backend.commands.whois.query import WhoisResult
from ko_tui.backend.commands.why.answer import DifferingField, FailedRead, ObjectReport, ServiceReport
from ko_tui.backend.commands.why.checked_steps import AddressInside
from ko_tui.backend.commands.why.connection_faults import PathNotChecked
from ko_tui.backend.commands.why.destinations import Unaccepted
from ko_tui.backend.commands.why.doubts import is_only_allowed
from ko_tui.backend.commands.why.endpoints import ServiceEndpoints
from ko_tui.backend.commands.why.open_steps import OpenStep
from ko_tui.backend.commands.why.purposes import ObjectPurpose
from ko_tui.backend.commands.why.query import Why, WhyResult
from ko_tui.backend.commands.why.sources import SourcesResult
from ko_tui.backend.commands.why.workloads import WorkloadPods
from ko_tui.backend.model.advice import own_command
from ko_tui.backend.model.fault import Passed
from ko_tui.backend.model.finding import Finding, NotRead
from ko_tui.backend.model.findings import in_brief, is_of_problem
from ko_tui.backend.model.outcome import Outcome
from ko_tui.backend.model.severity import PASSED, RANK, Severity
from ko_tui.backend.network.messages.errors import ObjectError
from ko_tui.backend.network.object_view import ObjectView
from ko_tui.backend.network.ports.records import RecordsDiffer
from ko_tui.backend.network.ports.subject import PortProblem
from ko_tui.backend.network.services.endpoints import NoEndpoints
from ko_tui.render.finding import detail_lines
from ko_tui.render.lines import BLANK, Line, section, spaced, text_lines
from ko_tui.render.object_view import (
    MAX_ERRORS,
    MESSAGES_TITLE,
    failed_read_lines,
    message_lines,
    other_problem_lines,
    view_sections,
    without_stated,
)
from ko_tui.render.outcome import outcome_sign
from ko_tui.render.page import Block, Page
from ko_tui.render.report import report_lines, step_lines
from ko_tui.render.sources import port_lines, source_lines, trace_advice
from ko_tui.render.status.signs import sign
from ko_tui.render.trace.command import render_trace
from ko_tui.render.whois import whois_lines
from ko_tui.texts.i18n import N_, english, join, tr
from ko_tui.util.escaping import visible
from ko_tui.util.regex import regex

_QUOTE_END = 80  # characters
_SENTENCE_START = regex(r"(?<=\.) |(?<=。)(?=.)")


class _Setup(Passed, frozen=True):
    """One row for several steps that are done."""

    key = "pod.setup"
    title = N_("Setup")
    evidence: str


class _FirstSteps(_Setup, frozen=True):
    title = N_("Done")


def render_why(result: WhyResult, query: Why, page: Page) -> Iterator[Block]:
    """Yield the verdict and the checks, and for an object its neighbours, fields and messages."""
    view = result.view if isinstance(result, ObjectReport | ServiceReport) else None
    if view and isinstance(result, ReportResult) and not query.all:
        view = without_stated(view, " ".join(f"{step.title} {step.evidence}" for step in result.checks))
    sections = view_sections(view, page.text_width, is_unfolded=query.all) if view else {}
    evidence: list[Line] = []
    if view and isinstance(result, ReportResult) and result.ok is False and not query.all:
        evidence = message_lines(
            view, is_cut_off=any(isinstance(step.fault, OpenStep) for step in result.checks)
        )
        sections[MESSAGES_TITLE] = failed_read_lines(view)
        result = replace(result, checks=[_without_quote(step, view) for step in result.checks])
    yield from _checks(result, query, page, evidence)
    for title, lines in sections.items():
        yield from section(tr(title), lines)
    if isinstance(result, ReportResult):
        yield from _next_step(result, page)


def _without_quote(step: Finding, view: ObjectView) -> Finding:
    """Return a logged error without its shortened quote, if the messages above it have more of that."""
    ends = (
        each.lines[-1][-_QUOTE_END:] for each in view.messages[:MAX_ERRORS] if each.is_error and each.lines
    )
    is_shown = isinstance(step.fault, ObjectError) and any(map(step.evidence.endswith, ends))
    return replace(step, evidence="") if is_shown else step


def _checks(result: WhyResult, query: Why, page: Page, messages: Sequence[Line]) -> Iterable[Block]:
    words = (query.pod, *query.words)
    view = result.view if isinstance(result, ObjectReport | ServiceReport) else None
    others = other_problem_lines(view, is_unfolded=query.all) if view else []
    match result:
        case ReportResult():
            shown = _with_done_steps_folded(result) if page.is_screen else result
            return _report(
                result if query.all else _with_setup_folded(shown), messages, others, page.text_width
            )
        case SourcesResult():
            return _sources(result, query, page, others)
        case WhoisResult():
            return whois_lines(result)
    return render_trace(result, query.trace_query(words), page)


def _sources(result: SourcesResult, query: Why, page: Page, others: Sequence[Line]) -> list[Line]:
    """Return the endpoints, the problems and the sources. If only some endpoints fail, the sources are folded."""
    is_empty = any(each.fault.is_like(NoEndpoints) and is_of_problem(each) for each in result.findings[:1])
    endpoints = None if is_empty else result.endpoints  # that problem states more
    causes = [
        each
        for each in result.findings
        if is_of_problem(each) or each.fault.is_like(NotRead, Unaccepted, DifferingField, FailedRead)
    ]
    sources = [
        *source_lines(result.sources, result.port, causes, lists_all=query.all),
        *port_lines(result.other_ports),
    ]
    state = endpoints.fault if endpoints else None
    if (
        isinstance(state, ServiceEndpoints)
        and state.best
        and state.best.missed
        and state.reached
        and not query.all
    ):
        sources = text_lines(tr("--all lists the sources."), tone="dim")
    parts = (
        _endpoint_lines(result, endpoints, page.text_width) if endpoints else [],
        [*report_lines(causes, page.text_width, show_passed=True)[1:], *others],  # the first line is empty
        [*sources, *trace_advice(result, (query.pod, *query.words))],
    )
    return [line for part in parts if part for line in (BLANK, *part)][1:]


def _endpoint_lines(result: SourcesResult, endpoints: Finding, width: int) -> list[Line]:
    """Return the headline of a Service. It has the sign of its outcome only if the whole result has that."""
    outcome = (
        endpoints.fault.outcome if isinstance(endpoints.fault, ServiceEndpoints) else Outcome.NOT_CHECKED
    )
    is_verdict = endpoints.severity is not Severity.INFO and outcome.works == result.ok
    glyph, tone = outcome_sign(outcome) if is_verdict else sign(Severity.INFO)
    return [
        [(f"{glyph} ", tone), (visible(endpoints.title), "strong")],
        *detail_lines(endpoints, width, indent=2),
    ]


def _with_setup_folded(result: ReportResult) -> ReportResult:
    """Return a pod's result with one row for the steps up to its address, if all of these are done."""
    passed = [step for step in result.checks if step.severity is Severity.OK]
    ends = [index for index, step in enumerate(passed) if isinstance(step.fault, Started | AddressInside)]
    if not ends:
        return result
    setup = passed[: ends[-1] + 1]
    text = tr(
        "{count} steps done: {address} on {node}",
        count=len(setup),
        address=setup[-1].evidence,
        node=setup[0].evidence,
    )
    others = (step for step in result.checks if step not in setup)
    return replace(result, checks=[Finding.of(_Setup(text)), *others])


def _with_done_steps_folded(result: ReportResult) -> ReportResult:
    """Return a pod's result with one row for the steps before a failed one, so that this fits on a small screen."""
    done = list(takewhile(lambda step: not isinstance(step.fault, OpenStep), result.checks))
    if not 1 < len(done) < len(result.checks) or any(step.severity is not Severity.OK for step in done):
        return result
    text = tr("the first {count} steps of its setup on {node}", count=len(done), node=done[0].evidence)
    return replace(result, checks=[Finding.of(_FirstSteps(text)), *result.checks[len(done) :]])


def _report(
    result: ReportResult, messages: Sequence[Line], related: Sequence[Line], width: int
) -> list[Line]:
    """Return the fault with its log lines and its next step, the other problems, and then the other steps."""
    checks = [
        step
        for step in result.checks
        if not isinstance(step.fault, ObjectPurpose | WorkloadPods)
        or step.title not in result.title
        or step.next_step
    ]
    problems = [
        step
        for step in checks
        if RANK[step.severity] < RANK[Severity.INFO] and not isinstance(step.fault, PathNotChecked)
    ]
    steps = list(_with_causes_once(step for step in checks if step not in problems))
    problems = list(_without_repeats(problems, result.title))
    fault = next(iter(problems or [step for step in steps if step.severity is Severity.INFO]), None)
    if fault and (title := _joined_title(result, fault)):
        first = [
            _verdict(result, title),
            *detail_lines(replace(fault, next_step=""), width, indent=2),
            *messages,
            *detail_lines(replace(fault, evidence="", effect=""), width, indent=2),
            *step_lines(problems[1:], width),
        ]
        steps = [step for step in steps if step is not fault]
    else:
        first = [_verdict(result, result.title), *step_lines(problems, width), *messages]
    others = step_lines(steps, width)
    return [*first, *related, *(spaced(others) if problems else others)]


def _without_repeats(problems: Sequence[Finding], headline: str) -> Iterator[Finding]:
    """Yield each problem without the evidence and the effect that the headline or an earlier one has."""
    effects = {tr(PortProblem.impact)} if "has no network" in english(headline) else set()
    quoted = ""
    for problem in problems:
        evidence = "" if problem.evidence in quoted else problem.evidence.removesuffix(quoted).rstrip()
        yield replace(problem, evidence=evidence, effect="" if problem.effect in effects else problem.effect)
        effects.add(problem.effect)
        quoted = quoted or problem.evidence


def _with_causes_once(steps: Iterable[Finding]) -> Iterator[Finding]:
    """Yield the steps. A note with the same cause as an earlier one has only the sentences that are new."""
    said: set[str] = set()
    for step in steps:
        sentences = _SENTENCE_START.split(step.evidence) if step.severity is Severity.INFO else []
        new = [sentence for sentence in sentences if sentence not in said]
        is_repeated = step.evidence and sentences[:1] != new[:1]
        yield replace(step, evidence=" ".join([tr("Same cause as above."), *new])) if is_repeated else step
        said.update(sentences)


def _joined_title(result: ReportResult, fault: Finding) -> str:
    """Return one title for the headline and the first problem; "" if they state different things."""
    if isinstance(fault.fault, RecordsDiffer):
        return ""
    brief = in_brief(fault).title
    if fault.title in result.title:  # after the title, the brief cause would repeat the evidence
        return fault.title if result.title == join(": ", (fault.title, brief)) else result.title
    if result.title.endswith(brief):
        names_pod = fault.object and fault.object in fault.title
        return fault.title if names_pod else result.title.removesuffix(brief) + fault.title
    return f"{result.source} {fault.title}" if lost_target(fault) and result.source else ""


def _verdict(result: ReportResult, title: str) -> Line:
    glyph, tone = sign("info" if result.worst == "skipped" else result.worst)
    if result.worst in PASSED and is_only_allowed(result.checks):
        glyph, tone = outcome_sign(Outcome.ALLOWED)
    return [(f"{glyph} ", tone), (title, "strong")]


def _next_step(result: ReportResult, page: Page) -> list[Line]:
    """Return how to check what only a connection has, for a pod without a problem."""
    unchecked = [step for step in result.checks if isinstance(step.fault, PathNotChecked) and step.next_step]
    if result.ok is None and unchecked:
        return spaced(text_lines(unchecked[0].next_step, tone="dim"))
    if page.is_screen or not (result.ok and result.source):
        return []
    command = own_command("trace", result.source, "DESTINATION")
    return spaced(text_lines(tr("To trace a connection: {command}", command=command), tone="dim"))
