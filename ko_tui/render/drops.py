"""Dropped packets: a line for each rule that drops, the hottest first."""

from __future__ import annotations

from itertools import groupby
from typing import TYPE_CHECKING

from rich.cells import cell_len

from ko_tui.catalog import has_text, text_for
from ko_tui.i18n import N_, plural, tr
from ko_tui.ovn.explain.objects import owner_label
from ko_tui.render.flows.logical import logical_flow_lines
from ko_tui.render.highlight import code_line
from ko_tui.render.lines import (
    BLANK,
    Line,
    Tone,
    glyphs,
    named,
    padded,
    points,
    section,
    spaced,
    table_lines,
    text_lines,
    warnings,
)
from ko_tui.util.escaping import one_line, visible

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from ko_tui.backend.cluster.endpoints import Endpoint
    from ko_tui.backend.drops.counters import DropReport, RuleDrops
    from ko_tui.backend.drops.details import DropDetails
    from ko_tui.backend.drops.packets import DroppedPacket

HEADINGS = ("RATE", N_("TOTAL"), "NODE", N_("WHERE"), "RULE", N_("OBJECT"), "AGE")
PODS = 8  # that are named
NODES = 3
NUMBERS = 2  # columns that are aligned at the right


def rate_text(drop: RuleDrops) -> str:
    """Packets a second since the last look; "" when there was none."""
    if drop.per_second is None:
        return ""
    return (
        f"{drop.per_second:,.0f}/s" if drop.per_second >= 10 or not drop.new else f"{drop.per_second:.1f}/s"
    )


def since_text(drop: RuleDrops) -> str:
    """For how long the total has been counted, as kubectl writes an age; "" when the switch does not tell."""
    if not drop.seconds:
        return ""
    for unit, size in (("d", 86400), ("h", 3600), ("m", 60)):
        if drop.seconds >= 2 * size:
            return f"{drop.seconds / size:.0f}{unit}"
    return f"{drop.seconds:.0f}s"


def drop_tone(drop: RuleDrops) -> Tone:
    """Red for what drops now, dim for what every network drops."""
    return "dim" if drop.routine else "bad" if drop.new else ""


def cells(drop: RuleDrops) -> tuple[str, ...]:
    """The columns of a drop."""
    return (
        rate_text(drop),
        f"{drop.packets:,}",
        drop.node,
        drop.where,
        tr(drop.rule),
        drop.object,
        since_text(drop),
    )


def drop_lines(drop: RuleDrops, details: DropDetails | None, rows: Iterable[RuleDrops] = ()) -> list[Line]:
    """Return the details of a drop: counters, the total of its rule among ``rows``, what it allows, and its flow."""
    counted = tr(plural(drop.packets, "{count:,} packet", "{count:,} packets"))
    if drop.bytes:
        counted = tr("{packets}, {bytes:,} bytes", packets=counted, bytes=drop.bytes)
    rate = tr("  {rate} now", rate=rate_text(drop)) if drop.new else ""
    counters: list[Line] = [[(f" {counted}{rate}", "")]]
    if drop.idle is not None:
        counters.append([(tr(" last packet {seconds} s before this count", seconds=drop.idle), "dim")])
    if len(alike := [row for row in rows if _rule(row) == _rule(drop)]) > 1:
        count = sum(row.packets for row in alike)
        nodes = named(sorted({row.node for row in alike}), NODES)
        total = tr("Total of this rule: {count:,} on {nodes}", count=count, nodes=nodes)
        counters += text_lines(total, indent=" ")
    addresses = details.addresses if details is not None and drop.reason == "port_security" else ()
    match = visible(drop.flow.match)
    table = drop.flow.table
    meaning = f"drops.meaning.{drop.reason}"
    return [
        *text_lines(drop.rule, tone="strong"),
        *([[(one_line(drop.object), "accent")]] if drop.object else ()),
        *text_lines(text_for(meaning) if has_text(meaning) else ""),
        *section(tr("Counters"), counters),
        *section(tr("Allowed addresses"), ([(one_line(f" {address}"), "")] for address in addresses)),
        *_rule_lines(details),
        *(
            section(tr("Counter of Open vSwitch"), [[("   ", ""), (match, "")]])
            if table is None
            else section(
                f"OpenFlow  {tr('Table {table}', table=table)}",
                [code_line(match or tr("any packet"), "openflow")],
            )
        ),
    ]


def _rule(drop: RuleDrops) -> str:
    """Return the name of a rule, which its counters of all nodes and pods have in common."""
    return drop.rule if not drop.owner or drop.owner.kind in ("Node", "Pod") else drop.object or drop.rule


def top_rule(rows: Iterable[RuleDrops]) -> str:
    """Return which rule has dropped the most packets in total; "" when there is only one."""
    rules = [[*alike] for _, alike in groupby(sorted(rows, key=_rule), _rule)]
    if len(rules) < 2:
        return ""
    top = max(rules, key=lambda alike: sum(row.packets for row in alike))
    return tr("Most drops: {rule} ({count:,})", rule=_rule(top[0]), count=sum(row.packets for row in top))


def _rule_lines(details: DropDetails | None) -> list[Line]:
    """What a NetworkPolicy allows, the pods that it selects, and the logical flow that drops."""
    if details is None:
        return []
    flow = logical_flow_lines(details.flow, details.match) if details.flow is not None else ()
    return [
        *section(tr("Allowed traffic"), points(details.allows)),
        *section(tr("Selected pods"), text_lines(named(details.pods, PODS), indent=" ")),
        *spaced(flow),
    ]


def packet_lines(packet: DroppedPacket, details: DropDetails | None) -> list[Line]:
    """All that is known of one dropped packet: its ends, the place, and the rule that dropped it."""
    behind = owner_label(packet.owner)
    arrow = glyphs().arrow
    ends: list[Line] = [[(one_line(f" {packet.source} {arrow} {packet.destination}  {packet.protocol}"), "")]]
    if any(packet.addresses):
        ends.append([(one_line(f" {packet.addresses[0]} {arrow} {packet.addresses[1]}"), "dim")])
    return [
        *text_lines(packet.rule, tone="strong"),
        *([[(one_line(behind), "accent")]] if behind else ()),
        *section(tr("Packet"), [*ends, [(one_line(f" {packet.where}  {packet.node}"), "dim")]]),
        *_rule_lines(details),
    ]


def drops_lines(drops: DropReport, *, everything: bool = False, new_only: bool = False) -> list[Line]:
    """A summary, what is missing, and the table. Routine drops are only counted without ``everything``.

    With ``new_only`` rules that have dropped nothing since the last look are left out.
    """
    from ko_tui.backend.drops.counters import failure_words

    rows = [drop for drop in drops.rows if drop.new or not new_only]
    shown = [drop for drop in rows if everything or not drop.routine]
    lines: list[Line] = [
        summary_line(drops),
        *text_lines("" if new_only else top_rule(shown)),
        *warnings(failure_words(drops), ""),
    ]
    if shown:
        tones = map(drop_tone, shown)
        lines += [BLANK, *table_lines(list(map(tr, HEADINGS)), map(cells, shown), right=NUMBERS, tones=tones)]
    if hidden := len(rows) - len(shown):
        one = N_("{count} routine drop is not listed (--all): copies of multicast packets and the like")
        many = N_("{count} routine drops are not listed (--all): copies of multicast packets and the like")
        words = plural(hidden, one, many)
        lines += [BLANK, [(tr(words), "dim")]]
    return lines


def summary_line(drops: DropReport) -> Line:
    """How many packets were dropped, and where."""
    if drops.nodes and len(drops.failed) == drops.nodes:
        return [(tr("None of {count:,} nodes could be read", count=drops.nodes), "bad")]
    counted = [drop for drop in drops.rows if not drop.routine]
    if drops.seconds is None:
        packets = sum(drop.packets for drop in counted)
        words = plural(packets, "{count:,} packet dropped in total", "{count:,} packets dropped in total")
    else:
        packets = sum(drop.new or 0 for drop in counted)
        one = N_("{count:,} packet dropped in {seconds:.0f} s")
        many = N_("{count:,} packets dropped in {seconds:.0f} s")
        words = plural(packets, one, many, seconds=drops.seconds)
    nodes = tr("{count:,} of {all:,} nodes read", count=drops.nodes - len(drops.failed), all=drops.nodes)
    return [(tr(words), "strong" if packets else "good"), (f"  {nodes}", "warn" if drops.failed else "dim")]


# -- Dropped packets, a line each --

PACKET_HEADINGS = ("TIME", "FROM", "TO", N_("PROTO"), "NODE", N_("DROPPED BY"))
MOST_WIDTH = 48  # of a column of names


def _time(packet: DroppedPacket) -> str:
    """Return the node's time in the zone of this machine."""
    from ko_tui.render.capture import time_of_day

    return time_of_day(packet.time)[:12]


PACKET_CELLS: tuple[Callable[[DroppedPacket], str], ...] = (
    _time,
    lambda packet: packet.source,
    lambda packet: packet.destination,
    lambda packet: packet.protocol,
    lambda packet: packet.node,
    lambda packet: tr(packet.dropped_by),
)
"""What each column shows of a dropped packet."""


class PacketLines:
    """Dropped packets as lines of text. They are printed as they come, so columns have room for all ``ends``."""

    def __init__(self, ends: Iterable[Endpoint]) -> None:
        name = 24
        node = 16
        for end in ends:
            name = max(name, cell_len(f"{end.key}:65535"))
            node = max(node, cell_len(end.node))
        self._widths = [12, min(name, MOST_WIDTH), min(name, MOST_WIDTH), 5, node, 0]

    def title(self) -> str:
        """Return the headings."""
        return self._row(tuple(map(tr, PACKET_HEADINGS)))

    def line(self, packet: DroppedPacket) -> str:
        """Return a packet below them."""
        return self._row(tuple(one_line(cell(packet)) for cell in PACKET_CELLS))

    def _row(self, row: tuple[str, ...]) -> str:
        return "  ".join(map(padded, row, self._widths)).rstrip()
