"""The output of the command ``trace``."""

from collections.abc import Iterator

from msgspec import UNSET

from ko_tui.backend.commands.trace.options import TraceOptions
from ko_tui.backend.commands.trace.reports import (
    AnyTraceReport,
    ComparisonReport,
    FlowsReport,
    PlanReport,
    SimulatorOutput,
    StagesReport,
    TraceReport,
    UnsentReport,
)
from ko_tui.backend.model.severity import Severity
from ko_tui.backend.paths.connection.model import Connection
from ko_tui.render.lines import BLANK, spaced, text_lines, warnings
from ko_tui.render.outcome import outcome_piece
from ko_tui.render.page import Block, Page, Unfolded, Verbatim
from ko_tui.render.trace.commands import command_lines, next_step_lines, trace_command
from ko_tui.render.trace.plan import packet_lines
from ko_tui.render.trace.stages import explained_trace_lines, path_lines
from ko_tui.render.trace.verdict import entry_point_lines, note_lines, outcome_line
from ko_tui.texts.i18n import tr
from ko_tui.util.escaping import visible
lazy from ko_tui.render.openflow import datapath_lines
lazy from ko_tui.render.trace.fork import comparison_lines
lazy from ko_tui.render.trace.rivals import why_not_lines


def render_trace(report: AnyTraceReport, query: TraceOptions, page: Page) -> Iterator[Block]:
    """Yield the output for any result of ``trace``."""
    match report:
        case TraceReport() if query.raw:
            yield from _raw_output(report.trace)
        case TraceReport():
            yield from _explained_output(report.trace, query, page)
        case FlowsReport():
            yield from explained_trace_lines(report.explained, page.width)
            yield Unfolded(next_step_lines(report.explained.next_steps))
        case UnsentReport():
            yield from _unsent_output(report)
        case PlanReport():
            yield [(visible(report.line), "strong")]
            yield from packet_lines(report.plan)
            yield Unfolded(
                [[(visible(line), "dim")] for line in (trace_command(report.plan), report.command)]
            )
        case ComparisonReport():
            yield from comparison_lines(report.comparison, (report.a, report.b), page.width, report.traces)
        case SimulatorOutput():
            yield Verbatim(report.text)
    if isinstance(report, StagesReport) and report.why_not is not UNSET:
        if not report.why_not.drops:
            yield from spaced(text_lines(tr("No flow drops this packet.")))
        yield from why_not_lines(report.why_not.tables, page.width)


def _unsent_output(report: UnsentReport) -> Iterator[Block]:
    yield [outcome_piece(report.outcome, report.headline)]
    for note in report.findings[1:]:
        yield from text_lines(note.title) if note.severity is Severity.INFO else warnings([note.title], "")
    yield Unfolded(next_step_lines([report.findings[0].next_step])[1:])


def _raw_output(result: Connection) -> Iterator[Block]:
    """Yield the output of ovn-trace, and that of ofproto/trace."""
    for part in result.path.legs:
        yield Verbatim(part.flows.trace.text)
    if result.datapath is not None:
        yield Verbatim(f"\n{result.datapath.text}")


def _explained_output(result: Connection, query: TraceOptions, page: Page) -> Iterator[Block]:
    explained = result.explained
    yield outcome_line(result)
    yield from entry_point_lines(result)
    yield from note_lines(explained, has_all_endpoints=bool(result.endpoints))
    yield from path_lines(result, page.text_width, is_verbose=query.verbose)
    if result.datapath is not None:
        yield from [BLANK, *datapath_lines(result.datapath, everything=False)]
    commands = command_lines(result, next_steps=not query.why_not, commands=query.verbose)
    yield Unfolded(commands)
    if explained.stages and not query.verbose:
        yield [(tr("-v prints all stages and the commands."), "dim")]
