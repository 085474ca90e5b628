"""The flow that won a stage and its nearest rivals, each with the whole reason why it lost."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from rich.cells import cell_len

from ko_tui.render.flows.logical import priority_label
from ko_tui.render.flows.traffic import nodes_read_text, rate_text
from ko_tui.render.folding import packed
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line, Tone, padded, plain, section
from ko_tui.render.trace.rail import signed_effect, spread
from ko_tui.render.trace.stage_card import LABEL_CELLS, match_line, match_parts, squeezed
from ko_tui.texts.i18n import N_, plural, tr
from ko_tui.util.escaping import one_line
lazy from ko_tui.backend.model.flows.counts import FlowCounts
lazy from ko_tui.backend.paths.debugger.rivals import ListedFlow, TableFlows

_STANDINGS = {"wins": N_("Won"), "ties": N_("Tied")}
MAX_UNASKED = 3  # rivals
NEAR = 0.5  # by how much more a further rival may miss than the first


class ShownRivals(NamedTuple):
    """The flows of a stage's table, and of those before it that the trace omits. ``selected`` counts the losers."""

    tables: "Sequence[TableFlows]"
    counts: "FlowCounts | None" = None
    selected: int | None = None

    @property
    def losers(self) -> list[ListedFlow]:
        """The flows that lost, the nearest first."""
        return [flow for table in self.tables for flow in table.flows if flow.reasons]

    @property
    def current(self) -> ListedFlow | None:
        """The selected flow."""
        return None if self.selected is None else self.losers[self.selected]

    def lines(self, width: int, height: int, *, is_brief: bool) -> list[Line]:
        """Return the winner, the losers that fit whole, and the number of the others.

        Without a selection, only the nearest losers are listed. ``is_brief`` is for a card that lacks the flow: it has
        the match of the winner, and one such loser.
        """
        winners = [flow for flow in self.tables[0].flows if not flow.reasons]
        head = [row for flow in winners for row in self.block(flow, width, with_match=is_brief)]
        room = height - len(head) - 1
        page = self._page(width, room, 1 if is_brief else MAX_UNASKED)
        rest = sum(table.count for table in self.tables) + len(winners)
        rest -= sum(len(flow.rival.uuids) for flow in (*winners, *(flow for flow, _ in page)))
        text = plural(rest, "1 more flow", "{count:,} more flows", none="no other flow")
        last = spread([(" " * LABEL_CELLS + text, "dim")], (nodes_read_text(self.counts), "dim"), width)
        return [*head, *squeezed([block for _, block in page], width, max(1, room)), last]

    def _page(self, width: int, room: int, unasked: int) -> list[tuple[ListedFlow, list[Line]]]:
        """Return the losers with their lines, as many as fit in ``room`` rows with the selected one."""
        losers = self.losers
        if self.selected is None:
            near = losers[:unasked]
            losers = [flow for flow in near if abs(flow.rival.distance - near[0].rival.distance) <= NEAR]
        page: list[tuple[ListedFlow, list[Line]]] = []
        for number, flow in enumerate(losers):
            block = self.block(flow, width, with_match=number == self.selected)
            if page and sum(len(lines) for _, lines in page) + len(block) > room:
                if number > (self.selected or 0):
                    break
                page = []
            page.append((flow, block))
        return page

    def block(self, flow: ListedFlow, width: int, *, with_match: bool) -> list[Line]:
        """Return the lines of one flow: its action, owner, priority and packets, and why it lost."""
        is_own = flow.stage.stage.name == self.tables[0].name  # only these are counted
        title = _title(flow, "" if is_own else flow.stage.stage.name, is_selected=flow is self.current)
        traffic = _traffic(flow, self.counts) if is_own else ""
        inside = width - LABEL_CELLS
        label, *parts = title
        rows = packed(([part] for part in parts), inside)
        if cell_len(plain(rows[-1]) + traffic) + 2 > inside:
            rows = packed(([part] for part in parts), inside - cell_len(traffic) - 2)
        rows[-1] = spread(rows[-1], (traffic, "dim"), inside)
        if flow.reasons:
            *reasons, last = map(one_line, flow.reasons)
            texts = [*(reason + tr("; ").strip() for reason in reasons), last]
            rows += packed(([(text, "")] for text in texts), inside, " ")
        if with_match and plain(match_line(flow.stage, is_short=True)) not in "".join(flow.reasons):
            rows += packed(match_parts(flow.stage, is_short=True), inside, " ")
        first, *others = rows
        return [[label, *first], *([(" " * LABEL_CELLS, ""), *row] for row in others)]


def why_not_lines(tables: Sequence[TableFlows], width: int) -> Iterator[Line]:
    """Yield each table below its name, for the shell."""
    for table in tables:
        shown = ShownRivals([table])
        rows = (row for flow in table.flows for row in shown.block(flow, width, with_match=not flow.reasons))
        count = plural(
            table.count, "1 other flow", "{count:,} other flows; the nearest:", none="no other flow"
        )
        yield from section(one_line(table.name), rows, (f"  {count}", "dim"))


def _title(flow: ListedFlow, table: str, *, is_selected: bool) -> Line:
    """Return ``Lost``, ``allowed``, ``prod/np1`` and ``priority 3001``. A ``table`` is named before the action."""
    label = tr(_STANDINGS.get(flow.rival.standing, N_("Lost")))
    action = signed_effect(flow.stage)
    owners = [each.owner or each for each in flow.stage.objects[:1]]
    tone: Tone = "" if flow.reasons else "strong"
    if flow.stage.effect.loses:
        tone = "drop"
    return [
        (
            padded(f"{label} {glyphs().crumb}" if is_selected else label, LABEL_CELLS),
            "accent" if is_selected else "dim",
        ),
        (f"{one_line(table)} {action}".lstrip(), "match" if is_selected else tone),
        *((one_line(owner.path or owner.kind), "name") for owner in owners if owner.path not in action),
        (priority_label(flow.stage.stage.priority), "dim"),
    ]


def _traffic(flow: ListedFlow, counts: FlowCounts | None) -> str:
    if counts is None or not counts.nodes:
        return ""
    traffic = counts.of(flow.rival.uuids)
    if traffic is None:
        return tr("not installed")
    rate = f", {rate_text(traffic.per_second)}" if traffic.per_second else ""
    text = plural(traffic.packets, "{count:,} packet", "{count:,} packets") + rate
    return tr("{packets}, shared with another ACL", packets=text) if traffic.is_shared else text
