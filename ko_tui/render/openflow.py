"""One lookup of a datapath trace explained: how it fits the logical trace, its flow, and what it does."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

from ko_tui.i18n import tr
from ko_tui.render.highlight import code_line, highlight
from ko_tui.render.lines import BLANK, Line, Tone, glyphs, points, section, spaced, text_lines, warnings
from ko_tui.util.escaping import one_line, visible

if TYPE_CHECKING:
    from ko_tui.backend.trace.ofproto_counts import FlowCount
    from ko_tui.backend.trace.ofproto_model import DatapathTrace, NodePass, TableLookup


_FITS: dict[str, tuple[str, Tone]] = {
    "same": (tr("The logical trace matches the same flow."), "good"),
    "quiet": (
        tr("This flow only continues to the next table; ovn-trace does not print such flows."),
        "dim",
    ),
    "other-flow": (tr("The logical trace is in the same stage, but matches another flow."), "warn"),
    "follows": (tr("Not the flow that the logical trace matches."), "warn"),
    "parts": (tr("Paths diverge here."), "bad"),
}


def summary_lines(trace: DatapathTrace) -> list[Line]:
    """The agreement in words, for the head of the screen."""
    g = glyphs()
    tone: Tone = "bad" if trace.findings else "good" if trace.agrees else "warn"
    sign = g.bad if trace.findings else g.ok if trace.agrees else g.unknown
    lines: list[Line] = [[(f" {sign} ", tone), (visible(tr(trace.summary)), tone)]]
    return lines + warnings(trace.notes[:3])


def datapath_lines(trace: DatapathTrace, *, everything: bool = True) -> list[Line]:
    """Every node, its tables, what the datapath does. Without ``everything`` quiet tables are only counted."""
    g = glyphs()
    lines = summary_lines(trace)
    lines += text_lines(*(finding.what for finding in trace.findings[1:]), tone="bad", indent="   ")
    lines += [[(f" {g.arrow} {visible(tr(finding.next_step))}", "")] for finding in trace.findings[:1]]
    for part in trace.passes:
        port = tr("in by {port}", port=one_line(part.port))
        lines += [BLANK, [(one_line(part.node), "head"), (f"  {port}", "dim")]]
        lines += text_lines(part.why, tone="warn", indent="   ")
        quiet = 0
        for step in part.steps:
            if step.fit == "quiet" and not everything:
                quiet += 1
                continue
            lines += [*_quiet(quiet), *_lookup(step)]
            quiet = 0
        lines += _quiet(quiet)
        lines += points(part.actions, "   ")
        lines += warnings((tr("slow path: {why}", why=reason) for reason in part.slow_path), "   ")
        lines.append(_end_line(part, f"   {g.arrow} "))
    return lines


def _quiet(count: int) -> list[Line]:
    return text_lines(tr("   {count} tables without effect", count=count) if count else "", tone="dim")


def _lookup(step: TableLookup) -> list[Line]:
    """One table of a pass: its flow, and how that fits the logical trace."""
    rule = step.rule
    what = (
        tr("no flow matches")
        if rule.no_match
        else tr("{match}, priority {priority}", match=rule.match or tr("any packet"), priority=rule.priority)
    )
    tone: Tone = "bad" if step.fit == "parts" else "dim" if step.fit == "quiet" else ""
    lines: list[Line] = [
        [
            (f"   {'  ' * min(step.depth, 4)}{rule.table:>3} ", "dim"),
            (f"{one_line(step.stage or step.bridge):<25} ", "name"),
            (visible(what), tone),
            (f"  {step.uuid}", "dim"),
        ]
    ]
    return lines + text_lines(step.why, tone="warn", indent="       ")


def step_lines(
    trace: DatapathTrace, part: NodePass, step: TableLookup, count: FlowCount | None = None
) -> list[Line]:
    """All that is known of one lookup."""
    rule = step.rule
    place = tr(
        "OpenFlow table {table} of {bridge} on {node}", table=rule.table, bridge=step.bridge, node=part.node
    )
    title = step.title or step.stage or tr("A table of bridge {bridge}", bridge=step.bridge)
    lines: list[Line] = [
        [(one_line(title), "head")],
        [(one_line(step.stage or step.bridge), "name"), (f"  {one_line(place)}", "dim")],
    ]
    if step.fit in _FITS:
        words, tone = _FITS[step.fit]
        lines += [BLANK, [(tr(words), tone)]]
        lines += text_lines(step.why, tone=tone)
        if trace.findings and (step.fit == "parts" or step.at == trace.findings[0].at >= 0):
            lines += section(tr("Next steps"), [[(visible(tr(trace.findings[0].next_step)), "")]])
    if count is not None:
        grown = "" if count.grown is None else tr(", {grown:,} since the last refresh", grown=count.grown)
        counted = tr(" {packets:,} packets{grown}", packets=count.packets, grown=grown)
        lines += section(tr("Counters"), [[(counted, "")]])
    if rule.no_match:
        lines += [BLANK, [(tr("No flow of this table matched."), "head")]]
    else:
        match = code_line(rule.match or tr("any packet"), "openflow")
        lines += section(tr("When"), [match], (tr("  priority {priority}", priority=rule.priority), "dim"))
    if step.match:
        title = tr("Created from logical flow")
        lines += section(title, [code_line(step.match, "match")], (f"  {step.uuid}", "dim"))
    elif step.uuid:
        lines += [
            BLANK,
            [
                (
                    tr(
                        "No logical flow has cookie {uuid}: ovn-controller created this flow itself.",
                        uuid=step.uuid,
                    ),
                    "dim",
                )
            ],
        ]
    return lines + section(tr("Then"), _rule_lines(step))


def _rule_lines(step: TableLookup) -> Iterator[Line]:
    g = glyphs()
    for line in step.rule.lines:
        if line.startswith("->"):
            yield [(f"     {g.arrow} {visible(line[2:].strip())}", "dim")]
        elif line:
            yield [(f" {g.bullet} ", "dim"), *highlight(visible(line), "openflow")]


def pass_lines(part: NodePass) -> list[Line]:
    """One ofproto/trace as a whole."""
    return [
        [(tr("Node {node}", node=one_line(part.node)), "head")],
        [(tr("in by {port}", port=one_line(part.port)), "name")],
        *spaced(text_lines(part.why, tone="warn")),
        *section(tr("The packet"), [code_line(part.flow, "openflow")]),
        *section(tr("What the datapath does"), points(part.actions)),
        BLANK,
        _end_line(part, ""),
    ]


def _end_line(part: NodePass, lead: str) -> Line:
    return [(f"{lead}{visible(tr(part.ends))}", "bad" if part.end in ("dropped", "unknown") else "good")]
