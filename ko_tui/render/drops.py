"""Dropped packets: a line for each rule that drops them."""

from collections import Counter
from collections.abc import Callable, Iterable, Sequence

from rich.cells import cell_len

from ko_tui.backend.commands.drops.query import DropsResult
from ko_tui.ovn.explain.rules import blocks_by_policy
from ko_tui.render.flows.traffic import rate_text
from ko_tui.render.glyphs import glyphs
from ko_tui.render.highlight import code_line
from ko_tui.render.lines import (
    BLANK,
    Line,
    Tone,
    named,
    plain,
    section,
    table_lines,
    text_lines,
    warnings,
)
from ko_tui.render.page import Block, Page
from ko_tui.texts.catalog import find_text
from ko_tui.texts.i18n import N_, english, join, plural, tr
from ko_tui.util.escaping import one_line, visible
lazy from ko_tui.backend.commands.drops.counters import DropReport, RuleDrops
lazy from ko_tui.backend.commands.drops.query import Drops

HEADINGS = (N_("RATE"), N_("TOTAL"), N_("NODE"), N_("WHERE"), N_("RULE"), N_("OBJECT"), N_("AGE"))
_NARROW_HEADINGS = (N_("RATE"), N_("TOTAL"), N_("NODE"), N_("RULE"))
NUMERIC_COLUMNS = 2  # the first ones, which are right-aligned
_MAX_NAMED_NODES = 3


def render_drops(result: DropsResult, query: Drops, page: Page) -> Sequence[Block]:
    """Return the output of the command ``drops``: a table of counters."""
    width = 0 if query.output_format == "wide" else page.columns
    return drops_lines(result.report, everything=query.all, new_only=bool(query.duration), width=width)


def drops_lines(
    report: DropReport, *, everything: bool = False, new_only: bool = False, width: int = 0
) -> list[Line]:
    """Return a summary, what could not be read, and the table of rules.

    Routine drops are listed only with ``everything``. ``new_only`` leaves out the rules without new drops.
    A table that exceeds ``width`` has fewer columns; 0 is unlimited.
    """
    rows = [row for row in report.rows if row.new] if new_only else report.rows
    shown = rows if everything else [row for row in rows if not row.routine]
    lines = [summary_line(report), *fault_lines(report)]
    if not new_only:
        lines += text_lines(top_rule(shown))
    lines += warnings(
        (join("  ", filter(None, (finding.title, finding.next_step))) for finding in report.unread), ""
    )
    lines += _table_lines(shown, width) + _hidden_note(len(rows) - len(shown))
    if shown and not new_only:
        lines += [
            BLANK,
            *text_lines(tr("Each total starts when its flow is installed: see AGE in -o wide."), tone="dim"),
        ]
    if report.has_only_flows:
        lines += [BLANK, [(tr("Only OpenFlow counters were read, not those of the kernel."), "dim")]]
    elif report.nodes_read:
        lines += [BLANK, *text_lines(uncounted_text(), tone="dim")]
    return lines


def uncounted_text() -> str:
    """Return which losses the counters do not show."""
    return tr("Not counted: drops by firewalls, by MTU limits, and between nodes. Use follow to find these.")


def fault_lines(report: DropReport) -> list[Line]:
    """Return the first faults that lose packets without a counter, each with its remedy."""
    lines: list[Line] = []
    for fault in report.faults[:_MAX_NAMED_NODES]:
        lines += [
            [(f"{glyphs().bad} {one_line(fault.title)}", "bad")],
            *text_lines(fault.next_step, indent="  "),
        ]
    if len(report.faults) > _MAX_NAMED_NODES:
        lines += text_lines(tr("More nodes are affected: ko-tui status"))
    return lines


def summary_line(report: DropReport) -> Line:
    """Return how many packets were dropped, and how many nodes were read."""
    read = report.nodes_read
    if report.nodes and not read:
        return [(tr("None of {count:,} nodes could be read", count=report.nodes), "bad")]
    if report.faults and not report.dropped:
        dropped = tr("Packets for a broken tunnel are lost without being counted")
    elif report.seconds is None:
        dropped = plural(
            report.dropped, "{count:,} packet dropped in total", "{count:,} packets dropped in total"
        )
    else:
        dropped = plural(
            report.dropped,
            "{count:,} packet dropped in {seconds:.0f} s",
            "{count:,} packets dropped in {seconds:.0f} s",
            seconds=report.seconds,
        )
    if report.faults and report.dropped:
        dropped = tr("{dropped}, and more at a broken tunnel", dropped=dropped)
    nodes = tr("{count:,} of {all:,} nodes read", count=read, all=report.nodes)
    return [
        (dropped, "strong" if report.dropped or report.faults or read < report.nodes else "good"),
        (f"  {nodes}", "warn" if read < report.nodes else "dim"),
    ]


def top_rule(rows: Iterable[RuleDrops]) -> str:
    """Return which rule has dropped the most packets in total; "" unless there are several rules."""
    totals = Counter[str]()
    for row in rows:
        totals[_rule_name(row)] += row.packets
    if len(totals) < 2:
        return ""
    rule = max(sorted(totals, key=english), key=totals.__getitem__)
    return tr("Most drops: {rule} ({count:,})", rule=rule, count=totals[rule])


def cells(drops: RuleDrops) -> tuple[str, ...]:
    """Return the cells of a rule's row, in the order of HEADINGS."""
    return (
        rate_text(drops.per_second),
        f"{drops.packets:,}",
        drops.node,
        drops.where,
        drops.rule,
        drops.owner_label,
        age_text(drops),
    )


def drop_tone(drops: RuleDrops) -> Tone:
    """Return the tone of a row: that of Blocked or red if the rule drops now, dim for routine drops."""
    if drops.routine:
        return "dim"
    if not drops.new:
        return ""
    return "drop" if blocks_by_policy(drops.stage) else "bad"


def age_text(drops: RuleDrops) -> str:
    """Return the age of the counter as kubectl writes an age; "" if it is not known."""
    if not drops.seconds:
        return ""
    for unit, size in (("d", 86400), ("h", 3600), ("m", 60)):
        if drops.seconds >= 2 * size:
            return f"{drops.seconds / size:.0f}{unit}"
    return f"{drops.seconds:.0f}s"


def drop_lines(drops: RuleDrops, rows: Iterable[RuleDrops] = ()) -> list[Line]:
    """Return the details of one row. ``rows`` are all rows, for the total of its rule."""
    return [
        *_title_lines(drops.rule, drops.owner_label),
        *text_lines(find_text(f"drops.meaning.{drops.reason}") or ""),
        *section(tr("Counters"), _counter_lines(drops, rows)),
        *section(
            tr("Logical flow"), [code_line(drops.logical_match, "match")] if drops.logical_match else ()
        ),
        *_openflow_lines(drops),
    ]


def _table_lines(rows: Sequence[RuleDrops], width: int) -> list[Line]:
    if not rows:
        return []
    first = 0 if any(row.per_second is not None for row in rows) else 1  # a single reading has no rates

    def table(headings: Sequence[str], cells_of: Callable[[RuleDrops], Sequence[str]]) -> list[Line]:
        return table_lines(
            [tr(heading) for heading in headings[first:]],
            (cells_of(row)[first:] for row in rows),
            right=NUMERIC_COLUMNS - first,
            tones=map(drop_tone, rows),
        )

    lines = table(HEADINGS, cells)
    if width and any(cell_len(plain(line)) > width for line in lines):
        lines = table(_NARROW_HEADINGS, _narrow_cells)
    return [BLANK, *lines]


def _narrow_cells(drops: RuleDrops) -> tuple[str, ...]:
    """Return the cells for _NARROW_HEADINGS. The rule has its object, unless the row already names it."""
    is_named = drops.owner is None or drops.owner.name == drops.node or drops.owner_label in drops.rule
    rule = drops.rule if is_named else f"{drops.rule} ({drops.owner_label})"
    return rate_text(drops.per_second), f"{drops.packets:,}", drops.node, rule


def _hidden_note(count: int) -> list[Line]:
    if not count:
        return []
    text = plural(
        count,
        "{count} routine drop is not listed (--all): multicast copies and similar",
        "{count} routine drops are not listed (--all): multicast copies and similar",
    )
    return [BLANK, [(text, "dim")]]


def _rule_name(drops: RuleDrops) -> str:
    """Return the name that the rows of one rule share, on all nodes and for all pods."""
    if drops.owner is None or drops.owner.kind in ("Node", "Pod"):
        return drops.rule
    return drops.owner_label or drops.rule


def _title_lines(rule: str, owner: str) -> list[Line]:
    lines = text_lines(rule, tone="strong")
    if owner not in rule:
        lines.append([(one_line(owner), "name")])
    return lines


def _counter_lines(drops: RuleDrops, rows: Iterable[RuleDrops]) -> list[Line]:
    counted = plural(drops.packets, "{count:,} packet", "{count:,} packets")
    if drops.bytes:
        counted = tr("{packets}, {bytes:,} bytes", packets=counted, bytes=drops.bytes)
    if age := age_text(drops):
        counted = tr("{counted} in the last {age}", counted=counted, age=age)
    rate = tr("  {rate} now", rate=rate_text(drops.per_second)) if drops.new else ""
    lines: list[Line] = [[(f" {counted}{rate}", "")]]
    if drops.idle is not None:
        lines.append([(tr(" last packet {seconds} s before this count", seconds=drops.idle), "dim")])
    same_rule = [row for row in rows if _rule_name(row) == _rule_name(drops)]
    if len(same_rule) > 1:
        nodes = named(sorted({row.node for row in same_rule}), _MAX_NAMED_NODES)
        total = tr(
            "Total for this rule: {count:,} on {nodes}",
            count=sum(row.packets for row in same_rule),
            nodes=nodes,
        )
        lines += text_lines(total, indent=" ")
    return lines


def _openflow_lines(drops: RuleDrops) -> list[Line]:
    match = visible(drops.flow.match)
    if drops.flow.table is None:
        title = tr("Kernel counter") if drops.in_kernel else tr("Open vSwitch counter")
        return section(title, [[("   ", ""), (match, "")]])
    table = tr("Table {table}", table=drops.flow.table)
    return section(f"OpenFlow  {table}", [code_line(match or tr("any packet"), "openflow")])
