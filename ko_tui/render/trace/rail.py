"""The rows of a trace's rail as lines: what each stage did to the packet, and which registers it set."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

from msgspec.structs import replace
from rich.cells import cell_len

from ko_tui.i18n import N_, plural, tr
from ko_tui.ovn.explain.catalogue import meaning_of
from ko_tui.ovn.explain.dataflow import values_first
from ko_tui.ovn.explain.labels import port_label
from ko_tui.ovn.explain.model import PathStep, Weight
from ko_tui.ovn.explain.objects import ObjectNames
from ko_tui.ovn.explain.trace.symbolic_packet import RunningPacket
from ko_tui.ovn.verdict import Verdict
from ko_tui.render.glyphs import adapt_glyphs, glyphs
from ko_tui.render.lines import Line, Piece, Tone, cut, padded, plain
from ko_tui.render.trace.stage_card import printed_card
from ko_tui.render.trace.steps import step_pieces
from ko_tui.util.escaping import one_line

if TYPE_CHECKING:
    from ko_tui.ovn.explain.model import ExplainedStage
    from ko_tui.ovn.explain.trace.rail import Rail, RailRow

TABLE_CELLS = 13  # for the short name of a table
LEAD_CELLS = TABLE_CELLS + 7  # before the effect
MAX_CELLS = 120  # of a printed row
CARD_INDENT = 7
MIN_SETS_CELLS = 8  # cells that a long effect leaves to the registers
_EFFECT_TONES: dict[str, Tone] = {"rewrite": "change", "drop": "bad", "doubt": "warn"}


def row_line(rail: Rail, row: RailRow, width: int, counts: Sequence[Piece] = ()) -> Line:
    """Return a row in at most ``width`` cells. A stage shows its ``counts``, if any, in place of its registers."""
    if row.kind == "stage":
        return _stage_line(rail.stages[row.stage], width, counts)
    if row.step is not None:
        return step_line(row.step, width)
    left, right = _LANDMARKS[row.kind](rail, row.stage)
    return spread(left, right, width)


def rail_lines(rail: Rail, width: int, least: Weight) -> list[Line]:
    """Return the rows of the stages that have at least this weight."""
    return [row_line(rail, row, width) for row in rail.rows(least)]


def verbose_rail_lines(rail: Rail, width: int) -> list[Line]:
    """Return all rows, each stage with its card below it. Of the ACL tiers, only the one that decides is shown."""
    width = min(width, MAX_CELLS)
    lines: list[Line] = []
    for row in rail.rows(Weight.IDLE):
        if row.kind != "stage":
            lines.append(row_line(rail, row, width))
        elif rail.stages[row.stage].effect.key not in ("no_rule_in_tier", "next_tier"):
            lines += _verbose_stage_lines(rail.stages[row.stage], width)
    return lines


def _verbose_stage_lines(stage: ExplainedStage, width: int) -> list[Line]:
    is_cut = cell_len(_effect_text(stage)) > width - LEAD_CELLS
    indent: Piece = (padded(glyphs().down, CARD_INDENT), "dim")
    card = printed_card(stage, width - CARD_INDENT, with_effect=is_cut)
    return [_stage_line(replace(stage, registers=[]), width, ()), *([indent, *line] for line in card)]


def table_name(stage: str) -> str:
    """Return the short name of a stage's table; OVN's own name for an unknown one."""
    meaning = meaning_of("stages", stage)
    return meaning.short if meaning else one_line(stage)


def _effect_text(stage: ExplainedStage) -> str:
    return adapt_glyphs(one_line(stage.effect.text))


def _stage_line(stage: ExplainedStage, width: int, counts: Sequence[Piece]) -> Line:
    is_detail = stage.effect.weight is Weight.DETAIL
    tone = _EFFECT_TONES.get(stage.effect.kind, "dim" if is_detail else "")
    room = width - LEAD_CELLS
    effect = _effect_text(stage)
    last_column = list(counts) or _sets_column(stage, room, cell_len(effect))
    effect_room = room - cell_len(plain(last_column))
    return [
        _stage_sign(stage),
        (f" {stage.stage.table:>2} ", "dim"),
        (
            f"{padded(cut(table_name(stage.stage.name), TABLE_CELLS), TABLE_CELLS)}  ",
            "dim" if is_detail else "name",
        ),
        (padded(cut(effect, effect_room), effect_room if last_column else 0), tone),
        *last_column,
    ]


def step_line(step: PathStep, width: int) -> Line:
    """Return the row of a part outside of OVN."""
    sign, part, (text, tone) = step_pieces(step)
    left: Line = [sign, (f"    {padded(part, TABLE_CELLS)}  ", "name"), (cut(text, width - LEAD_CELLS), tone)]
    return spread(left, (step.place, "dim"), width)


def _stage_sign(stage: ExplainedStage) -> Piece:
    signs = glyphs()
    by_kind: dict[str, Piece] = {
        "rewrite": (signs.changed, "change"),
        "drop": (signs.bad, "bad"),
        "doubt": (signs.unknown, "warn"),
    }
    return by_kind.get(stage.effect.kind, (signs.dashed if stage.assumed else signs.down, "dim"))


def _sets_column(stage: ExplainedStage, room: int, effect_cells: int) -> list[Piece]:
    """Return the registers that a stage set, in what the effect leaves of ``room``."""
    names = set_register_names(stage)
    if not names:
        return []
    least = max(MIN_SETS_CELLS, cell_len(names[0]) + len(" +9"))
    return [(f"  {_first_names(names, max(least, room - effect_cells - 2))}", "dim")]


def set_register_names(stage: ExplainedStage) -> list[str]:
    """Return ``reg0[7]`` for a register that got a value and ``reg0[1]=0`` for a cleared one, which come last."""
    return [
        one_line(f"{value.name}=0" if value.value == "0" else value.name) for value in values_first(stage)
    ]


def _first_names(names: Sequence[str], cells: int) -> str:
    """Return as many names as fit, and the number of the others."""
    for count in range(len(names), 0, -1):
        more = f" +{len(names) - count}" if count < len(names) else ""
        if cell_len(text := " ".join(names[:count]) + more) <= cells:
            return text
    return cut(" ".join(names), cells)


def spread(left: Line, right: Piece, width: int) -> Line:
    """Return ``left`` at the left edge and ``right`` at the right edge, as much of it as fits."""
    room = width - cell_len(plain(left)) - 2
    note = cut(adapt_glyphs(one_line(right[0])), room, middle=True) if room >= MIN_SETS_CELLS else ""
    return [*left, (" " * (room + 2 - cell_len(note)), ""), (note, right[1])] if note else left


def _on_node(stage: ExplainedStage) -> str:
    return tr("on {node}", node=stage.node) if stage.node else ""


def _endpoint(sign: Piece, name: str, address: str, tone: Tone) -> Line:
    if name in address:
        return [sign, (f" {one_line(address)}", tone)]
    return [sign, (f" {one_line(name)}", tone), (f"  {one_line(address)}", "dim")]


def _sender(rail: Rail, index: int) -> tuple[Line, Piece]:
    if client := rail.trace.client:
        return _endpoint((glyphs().filled, "strong"), client, client, "strong"), ("", "")
    stage = rail.stages[index]
    hops = rail.trace.hops
    name = hops[0].label if hops and hops[0].label else tr("unknown sender")
    address = RunningPacket(stage.packet_before).endpoint("src")
    return _endpoint((glyphs().filled, "strong"), name, address, "strong"), (_on_node(stage), "dim")


def _receiver(rail: Rail, index: int) -> tuple[Line, Piece]:
    stage = rail.stages[index]
    address = RunningPacket(stage.packet).endpoint("dst")
    if rail.verdict in (Verdict.DELIVERED, Verdict.REPLIED, Verdict.LEFT):
        return _reached_receiver(rail, stage, address)
    name = rail.ending.target or tr("receiver")
    if rail.verdict is Verdict.DROPPED:
        return _endpoint((glyphs().hollow, "dim"), name, address, "dim"), (tr("not reached"), "dim")
    return _endpoint((glyphs().unknown, "warn"), name, address, ""), (tr("not checked"), "warn")


def _reached_receiver(rail: Rail, stage: ExplainedStage, address: str) -> tuple[Line, Piece]:
    ending = rail.ending
    signs = glyphs()
    port = ending.hops[-1].label if ending.hops else ""
    if rail.verdict is Verdict.LEFT:
        note = tr("leaves OVN via {port}", port=port)
        return _endpoint((signs.head, "accent"), ending.target or port, address, "strong"), (note, "dim")
    if rail.verdict is Verdict.REPLIED:
        return _endpoint((signs.filled, "good"), port, address, "strong"), (tr("gets the reply"), "dim")
    note = (ending.hops[-1].note if port else "") or _on_node(stage)
    return _endpoint((signs.filled, "good"), port or ending.target, address, "strong"), (note, "dim")


def _datapath_title(stage: ExplainedStage) -> Line:
    is_router = stage.stage.name.startswith("lr_")
    return [
        (f" {tr('router') if is_router else tr('switch')} ", "dim"),
        (one_line(stage.datapath), "head"),
    ]


def _datapath(rail: Rail, index: int) -> tuple[Line, Piece]:
    stage = rail.stages[index]
    signs = glyphs()
    if rail.crosses_tunnel(index):
        return [(signs.dashed, "accent"), *_datapath_title(stage)], _tunnel_note(rail, index)
    return [(signs.tee, "dim"), *_datapath_title(stage)], ("", "")


def _pipeline(rail: Rail, index: int) -> tuple[Line, Piece]:
    stage = rail.stages[index]
    title: Line = [(glyphs().tee, "dim"), *_datapath_title(stage), (f" {stage.pipeline}", "dim")]
    if index in rail.path or stage.block is None:
        return title, ("", "")
    port = port_label(stage.block.outport or stage.block.inport, ObjectNames())
    return title, (tr("another packet: {port}", port=port), "dim")


def _tunnel(rail: Rail, index: int) -> tuple[Line, Piece]:
    return [(f"{glyphs().dashed} {one_line(_tunnel_note(rail, index)[0])}", "accent")], ("", "")


def _tunnel_note(rail: Rail, index: int) -> Piece:
    template = N_("underlay to {node}") if rail.trace.is_underlay else N_("tunnel to {node}")
    return tr(template, node=rail.stages[index].node), "accent"


def _copies(rail: Rail, _index: int) -> tuple[Line, Piece]:
    count = len(rail.stages) - len(rail.path)
    text = plural(count, "{count:,} stage of a copy or a reply", "{count:,} stages of copies or replies")
    return [(f"{glyphs().tee} {text}", "dim")], ("", "")


_LANDMARKS: dict[str, Callable[[Rail, int], tuple[Line, Piece]]] = {
    "sender": _sender,
    "datapath": _datapath,
    "pipeline": _pipeline,
    "tunnel": _tunnel,
    "copies": _copies,
    "receiver": _receiver,
}
