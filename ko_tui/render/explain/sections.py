"""The explained outputs of a text. Several outputs get an overview of their verdicts first."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping

from ko_tui.backend.commands.explain.destinations import Destination
from ko_tui.backend.commands.explain.openflow import (
    ExplainedDatapathDump,
    ExplainedDump,
)
from ko_tui.backend.commands.explain.result import ExplainResult
from ko_tui.backend.commands.explain.sections import ExplainedSection
from ko_tui.backend.commands.explain.switch_trace import ExplainedSwitchTrace
from ko_tui.backend.commands.explain.text import Disagreement, Skipped
from ko_tui.ovn.explain.model import ExplainedTrace
from ko_tui.ovn.explain.objects import object_tokens, owner_label
from ko_tui.ovn.explain.outputs.model import ExplainedState
from ko_tui.ovn.object_ref import ObjectRef
from ko_tui.ovn.ovs_flow import summarize_flow
from ko_tui.render.explain.openflow import (
    datapath_dump_lines,
    dump_lines,
)
from ko_tui.render.explain.state import state_lines
from ko_tui.render.explain.switch_trace import switch_trace_lines, switch_verdict_line
from ko_tui.render.flows.logical import clause_lines, flow_lines
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import BLANK, Line, plain, text_lines, warnings
from ko_tui.render.trace.stages import explained_trace_lines
from ko_tui.render.trace.verdict import verdict_line
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.escaping import visible

_KIND_TITLES = {
    "trace": N_("ovn-trace"),
    "ofproto": N_("ofproto/trace"),
    "flows": N_("logical flows"),
    "openflow": N_("OpenFlow flows"),
    "datapath": N_("datapath flows"),
}
_TONE_ORDER = {"bad": 0, "warn": 1}


def explanation_lines(result: ExplainResult, width: int) -> list[Line]:
    """Return the explanation for a screen, followed by what could not be read; [] if no part of it is explained."""
    if not (result.sentences or result.sections):
        return []
    return [
        *clause_lines(result.sentences or []),
        *section_lines(result, width),
        *text_lines(*skipped_notes(result), tone="warn"),
    ]


def skipped_notes(result: ExplainResult) -> list[str]:
    """Return a sentence for each part of the text that could not be read, then what to do."""
    skipped = [finding for finding in result.findings if isinstance(finding.fault, Skipped)]
    steps = dict.fromkeys(finding.next_step for finding in skipped if finding.next_step)
    if steps and not result.sections:  # only listings
        return list(steps)
    return [*(finding.title for finding in skipped), *steps]


def section_lines(result: ExplainResult, width: int, *, everything: bool = False) -> Iterator[Line]:
    """Yield each output for ``width`` cells. ``everything`` adds paths, actions, and the purposes of tables."""
    for finding in result.findings:
        if isinstance(finding.fault, Destination):
            yield from text_lines(finding.title, tone="strong")
            yield from text_lines(finding.next_step)
    if len(result.sections) == 1 and not result.sections[0].file:
        yield from _content_lines(result.sections[0], result.objects, width, everything)
        return
    overview = _overview_lines(result)
    yield from overview
    for number, section in enumerate(result.sections, 1):
        if number > 1 or overview:
            yield BLANK
        yield [(f"=== {number}. {_title(section)}", "head")]
        lines = _content_lines(section, result.objects, width, everything)
        if _is_titled_by_summary(section):
            next(lines)
        yield from lines


def _overview_lines(result: ExplainResult) -> list[Line]:
    """Return the disagreements, then the verdicts with the worst first. Without a trace, only problems are listed."""
    lines: list[Line] = []
    if result.is_diff and result.sections:
        lines += text_lines(
            tr(
                "This is a diff of two traces, without the tables they have in common. For complete traces:"
                " ko-tui explain A --compare B"
            )
        )
    disagreements = [finding.title for finding in result.findings if isinstance(finding.fault, Disagreement)]
    lines += text_lines(*disagreements, tone="bad", indent=f"{glyphs().warn} ")
    return lines + list(_verdict_list(result))


def _verdict_list(result: ExplainResult) -> Iterator[Line]:
    has_trace = any(section.kind in ("trace", "ofproto") for section in result.sections)
    listed = [
        (number, section)
        for number, section in enumerate(result.sections, 1)
        if has_trace or _problem(section)
    ]
    for number, section in sorted(listed, key=lambda item: _rank(item[1])):
        title = _title(section)
        verdict = _verdict(section)
        yield [(f"{number}. ", ""), *(verdict or [(title, "strong")])]
        if _problem(section) or (verdict and not _is_titled_by_summary(section)):
            yield [(f"   {title}", "dim")]


def _rank(section: ExplainedSection) -> int:
    verdict = _verdict(section)
    return _TONE_ORDER.get(verdict[0][1] if verdict else "", len(_TONE_ORDER))


def _problem(section: ExplainedSection) -> str:
    """Return the first line of the most serious problem of a state; "" if there is none."""
    if isinstance(section.content, ExplainedState) and section.content.problems:
        return section.content.problems[0].partition("\n")[0]
    return ""


def _verdict(section: ExplainedSection) -> Line:
    """Return the verdict of a trace, or the worst problem or summary of a state; empty for a list of flows."""
    if isinstance(section.content, ExplainedTrace):
        return verdict_line(section.content)
    if isinstance(section.content, ExplainedSwitchTrace):
        return switch_verdict_line(section.content)
    if problem := _problem(section):
        return warnings([problem], "")[0]
    return [(visible(section.headline), "strong")] if section.headline else []


def _is_titled_by_summary(section: ExplainedSection) -> bool:
    return section.kind == "state" and not section.command


def _title(section: ExplainedSection) -> str:
    """Return the kind of a trace with its packet, else the command that printed the output, else its kind."""
    name = section.headline if section.kind == "state" else tr(_KIND_TITLES[section.kind])
    packet = summarize_flow(section.packet)
    title = f"{name}: {packet}" if packet else section.command or name
    return visible(f"{section.file}: {title}" if section.file else title)


def _content_lines(
    section: ExplainedSection, objects: Mapping[str, ObjectRef], width: int, everything: bool
) -> Iterator[Line]:
    lines: Iterable[Line]
    match section.content:
        case ExplainedTrace() as trace:  # it names its objects itself
            return iter(explained_trace_lines(trace, width))
        case list() as flows:
            lines = (line for flow in flows for line in flow_lines(flow, everything=everything))
        case ExplainedState() as state:
            lines = state_lines(state)
        case ExplainedDump() as dump:
            lines = dump_lines(dump)
        case ExplainedSwitchTrace() as switch_trace:
            lines = switch_trace_lines(switch_trace, everything=everything)
        case ExplainedDatapathDump() as datapath_dump:
            lines = datapath_dump_lines(datapath_dump)
    return _with_object_names(lines, objects) if objects else iter(lines)


def _with_object_names(lines: Iterable[Line], objects: Mapping[str, ObjectRef]) -> Iterator[Line]:
    """Append the name of each object to the first line that has its address, port, UUID or cookie."""
    unnamed = dict(objects)
    for line in lines:
        tokens_by_owner = defaultdict(list)
        for token in object_tokens(plain(line)):
            if token in unnamed:
                tokens_by_owner[owner_label(unnamed.pop(token))].append(token)
        names = "; ".join(f"{', '.join(tokens)}: {owner}" for owner, tokens in tokens_by_owner.items())
        yield [*line, (visible(f"  [{names}]"), "name")] if names else line
