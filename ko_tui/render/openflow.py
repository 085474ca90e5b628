"""The trace of a packet through the nodes' OpenFlow: all its tables, one pass, or one lookup."""

from collections.abc import Iterator
from itertools import groupby

from ko_tui.ovn.explain.openflow.fields import OpenFlowContext, logical_terms
from ko_tui.ovn.explain.openflow.syntax import describe_match, describe_traced
from ko_tui.ovn.ovs_flow import matched_protocol
from ko_tui.ovn.versions import DEFAULT
from ko_tui.render.glyphs import glyphs
from ko_tui.render.highlight import code_line
from ko_tui.render.lines import BLANK, Line, Tone, points, section, spaced, text_lines, warnings
from ko_tui.render.status.signs import sign
from ko_tui.texts.i18n import N_, plural, tr
from ko_tui.util.escaping import one_line, visible
lazy from ko_tui.backend.paths.trace.ofproto_model import DatapathTrace, NodePass, TableLookup

_FIT_TEXTS: dict[str, tuple[str, Tone]] = {
    "same": (N_("The logical trace matches the same flow."), "good"),
    "quiet": (N_("This flow only continues to the next table; ovn-trace does not print such flows."), "dim"),
    "other-flow": (N_("The logical trace is in the same stage, but matches another flow."), "warn"),
    "follows": (N_("Not the flow that the logical trace matches."), "warn"),
    "parts": (N_("Paths diverge here."), "bad"),
}
_ROW_TONES: dict[str, Tone] = {"parts": "bad", "quiet": "dim"}


def summary_lines(trace: DatapathTrace) -> list[Line]:
    """Return whether the nodes agree with the logical trace, and the first notes."""
    state = "ok" if trace.agrees else "unknown"
    glyph, tone = sign("critical" if trace.findings else state)
    return [[(f" {glyph} ", tone), (visible(trace.summary), tone)], *warnings(trace.notes[:3])]


def datapath_lines(trace: DatapathTrace, *, everything: bool = True) -> list[Line]:
    """Return each pass with its lookups and actions. Without ``everything``, tables without effect are only counted."""
    arrow = glyphs().arrow
    lines = summary_lines(trace)
    if trace.findings:
        lines += text_lines(*(finding.evidence for finding in trace.findings[1:]), tone="bad", indent="   ")
        lines.append([(f" {arrow} {visible(trace.findings[0].next_step)}", "")])
    for node_pass in trace.passes:
        port = tr("in via {port}", port=one_line(node_pass.port))
        lines += [BLANK, [(one_line(node_pass.node), "head"), (f"  {port}", "dim")]]
        lines += text_lines(node_pass.continuation, tone="warn", indent="   ")
        lines += _lookup_rows(node_pass, everything)
        lines += points(node_pass.actions, "   ")
        lines += warnings((tr("slow path: {why}", why=reason) for reason in node_pass.slow_path), "   ")
        lines.append(_end_line(node_pass, f"   {arrow} "))
    return lines


def pass_lines(node_pass: NodePass) -> list[Line]:
    """Return the details of one pass."""
    return [
        [(tr("Node {node}", node=one_line(node_pass.node)), "head")],
        [(tr("in via {port}", port=one_line(node_pass.port)), "name")],
        *spaced(text_lines(node_pass.continuation, tone="warn")),
        *section(tr("The packet"), [code_line(node_pass.flow, "openflow")]),
        *section(tr("Datapath actions"), points(node_pass.actions)),
        BLANK,
        _end_line(node_pass, ""),
    ]


def step_lines(trace: DatapathTrace, node_pass: NodePass, lookup: TableLookup) -> list[Line]:
    """Return the details of one lookup: how it fits the logical trace, its flow and its actions."""
    title = lookup.title or lookup.stage or tr("A table of bridge {bridge}", bridge=lookup.bridge)
    place = tr(
        "OpenFlow table {table} of {bridge} on {node}",
        table=lookup.rule.table,
        bridge=lookup.bridge,
        node=node_pass.node,
    )
    return [
        [(one_line(title), "head")],
        [(one_line(lookup.stage or lookup.bridge), "name"), (f"  {one_line(place)}", "dim")],
        *_fit_lines(trace, lookup),
        *_match_lines(lookup),
        *_origin_lines(lookup),
        *section(tr("Then"), _action_lines(lookup)),
    ]


def lookup_match(lookup: TableLookup) -> str:
    """Return the match of a lookup in the language of logical flows."""
    terms = logical_terms(lookup.rule.match, _context(lookup).for_reads())
    return " && ".join(str(term) for _, term in terms) or tr("any packet")


def _context(lookup: TableLookup) -> OpenFlowContext:
    return OpenFlowContext(
        lookup.release or DEFAULT,
        stages=tuple(lookup.stage.split(" / ")),
        protocol=matched_protocol(lookup.rule.match),
        is_ovn=lookup.release is not None,
    )


def _lookup_rows(node_pass: NodePass, everything: bool) -> list[Line]:
    lines: list[Line] = []
    for is_hidden, lookups in groupby(
        node_pass.lookups, lambda lookup: lookup.fit == "quiet" and not everything
    ):
        if is_hidden:
            lines += text_lines(
                plural(
                    len(list(lookups)), "   {count} table without effect", "   {count} tables without effect"
                ),
                tone="dim",
            )
        else:
            lines += [line for lookup in lookups for line in _lookup_row(lookup)]
    return lines


def _lookup_row(lookup: TableLookup) -> list[Line]:
    rule = lookup.rule
    if rule.no_match:
        flow = tr("no flow matches")
    else:
        flow = tr("{match}, priority {priority}", match=lookup_match(lookup), priority=rule.priority)
    row: Line = [
        (f"   {'  ' * min(lookup.rule.depth, 4)}{rule.table:>3} ", "dim"),
        (f"{one_line(lookup.stage or lookup.bridge):<25} ", "name"),
        (visible(flow), _ROW_TONES.get(lookup.fit, "")),
        (f"  {lookup.uuid}", "dim"),
    ]
    return [row, *text_lines(lookup.fit_reason, tone="warn", indent="       ")]


def _fit_lines(trace: DatapathTrace, lookup: TableLookup) -> list[Line]:
    if lookup.fit not in _FIT_TEXTS:
        return []
    text, tone = _FIT_TEXTS[lookup.fit]
    lines: list[Line] = [BLANK, [(tr(text), tone)], *text_lines(lookup.fit_reason, tone=tone)]
    if trace.findings:
        first = trace.findings[0]
        if lookup.fit == "parts" or 0 <= lookup.stage_index == trace.differing_stage:
            lines += section(tr("Next steps"), [[(visible(first.next_step), "")]])
    return lines


def _match_lines(lookup: TableLookup) -> list[Line]:
    rule = lookup.rule
    if rule.no_match:
        return [BLANK, [(tr("No flow of this table matched."), "head")]]
    match = points(describe_match(rule.match, _context(lookup)), " ")
    return section(tr("When"), match, (tr("  priority {priority}", priority=rule.priority), "dim"))


def _origin_lines(lookup: TableLookup) -> list[Line]:
    if lookup.match:
        return section(
            tr("Created from logical flow"), [code_line(lookup.match, "match")], (f"  {lookup.uuid}", "dim")
        )
    if lookup.uuid:
        text = tr(
            "No logical flow has cookie {uuid}: ovn-controller created this flow itself.", uuid=lookup.uuid
        )
        return [BLANK, [(text, "dim")]]
    return []


def _action_lines(lookup: TableLookup) -> Iterator[Line]:
    for line in describe_traced(lookup.rule.lines, _context(lookup)):
        if line.startswith("->"):  # a remark of ofproto/trace on the action before it
            yield [(f"     {glyphs().arrow} {visible(line[2:].strip())}", "dim")]
        else:
            yield [(f" {glyphs().bullet} ", "dim"), (visible(line), "")]


def _end_line(node_pass: NodePass, prefix: str) -> Line:
    return [
        (
            f"{prefix}{visible(node_pass.end_text)}",
            "bad" if node_pass.end in ("dropped", "unknown") else "good",
        )
    ]
