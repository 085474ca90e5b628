"""The rows of a trace's rail as lines: what each stage did to the packet, and which registers it set."""

from collections.abc import Callable, Iterable, Sequence
from itertools import takewhile

from rich.cells import cell_len

from ko_tui.ovn.effects import PASSING, STOPPING, Effect, Part
from ko_tui.ovn.explain.catalogue import meaning_of
from ko_tui.ovn.explain.dataflow import earlier_stages, values_first
from ko_tui.ovn.explain.labels import port_label
from ko_tui.ovn.explain.model import EffectKey, PathStep, Symptom, Weight
from ko_tui.ovn.explain.objects import ObjectNames
from ko_tui.ovn.explain.trace.symbolic_packet import RunningPacket
from ko_tui.render.glyphs import adapt_glyphs, glyphs
from ko_tui.render.lines import Line, Piece, Tone, cut, cut_line, padded, plain
from ko_tui.render.outcome import loss_sign
from ko_tui.render.trace.steps import step_pieces
from ko_tui.texts.i18n import N_, plural, tr
from ko_tui.util.escaping import one_line
lazy from ko_tui.ovn.explain.model import ExplainedStage
lazy from ko_tui.ovn.explain.trace.rail import Rail, RailRow

NUMBER_CELLS = 5  # for the sign and the number of a table
TABLE_CELLS = 15  # for the title of a table
NAME_CELLS = 19  # for OVN's name of it; a longer one moves the rest of its row
NAMES_FROM = 70  # cells of a row that has room for OVN's names
UNCUT = 1000  # cells of a row that is searched, copied or folded
CARD_INDENT = 7
MIN_NOTE_CELLS = 20  # of a note that is cut
_EFFECT_TONES: dict[str, Tone] = {"rewrite": "strong", "doubt": "warn", "drop": "drop", "block": "drop"}


def row_line(rail: Rail, row: RailRow, width: int, margin: int = 0, *, registers: bool = True) -> Line:
    """Return a row in ``width`` cells, less a ``margin`` for further columns."""
    if row.kind == "stage":
        return _stage_line(rail, row.stage, width, margin, registers=registers)
    if row.step is not None:
        return step_line(row.step, width, margin)
    left, right = _LANDMARKS[row.kind](rail, row)
    return spread(left, right, width - margin)


def tier_note(rail: Rail, index: int) -> str:
    """Return how many tiers were tried, for the last turn of a loop in which no rule matches."""
    stages = rail.stages
    idle = takewhile(lambda earlier: stages[earlier].is_idle_tier, earlier_stages(stages, index))
    count = sum(stages[earlier].effect.key == EffectKey.NEXT_TIER for earlier in idle)
    is_default = not (stages[index].is_idle_tier or rail.is_decided_by_rule(index))
    return tr(" ({count} ACL tiers)", count=count + 1) if count and is_default else ""


def is_effect_cut(stage: ExplainedStage, row: Line) -> bool:
    """Return whether the row of a stage lacks a part of what the stage did."""
    return _effect_text(stage) not in plain(row)


def indented(card: Iterable[Line]) -> list[Line]:
    """Return the lines of a card beside the rail, below their row."""
    return [[(padded(glyphs().down, CARD_INDENT), "dim"), *line] for line in card]


def table_name(stage: str) -> str:
    """Return the title of a stage's table; OVN's own name for an unknown one."""
    meaning = meaning_of("stages", stage)
    return meaning.title if meaning else one_line(stage)


def _effect_text(stage: ExplainedStage) -> str:
    return adapt_glyphs(one_line(stage.effect.text))


def effect_tone(stage: ExplainedStage) -> Tone:
    """Return the tone for what a stage did."""
    return _EFFECT_TONES.get(stage.effect.kind, "dim" if stage.effect.weight is Weight.DETAIL else "")


def signed_effect(stage: ExplainedStage) -> str:
    """Return what a stage does, for a list without a column of signs. A loss has its sign before it."""
    if not stage.effect.loses or stage.stage.name.endswith("_action"):  # that applies an earlier verdict
        return _effect_text(stage)
    return f"{loss_sign(stage.effect)[0]} {_effect_text(stage)}"


def text_column(width: int) -> int:
    """Return the cells before the text of a stage or a step, in a row of ``width`` cells."""
    return NUMBER_CELLS + 2 + (NAME_CELLS if width >= NAMES_FROM else TABLE_CELLS)


def _name_cell(name: str, width: int) -> str:
    return padded(f"{one_line(name)} ", text_column(width) - NUMBER_CELLS)


def _stage_line(rail: Rail, index: int, width: int, margin: int = 0, *, registers: bool) -> Line:
    stage = rail.stages[index]
    name = stage.stage.name if width >= NAMES_FROM else table_name(stage.stage.name)
    sign, tone = stage_sign(rail, index)
    lead: Line = [
        (sign, tone),
        (f" {stage.stage.number:>2} ", "dim"),
        (_name_cell(name, width), "dim" if stage.effect.weight is Weight.DETAIL else "name"),
    ]
    room = width - margin - cell_len(plain(lead))
    effect = _effect_text(stage)
    note = tier_note(rail, index)
    spare = room - cell_len(effect + note) - 2
    sets = _sets_column(stage, spare, may_cut=not margin) if registers else ""
    room = max(0, room - cell_len(sets))
    effect += note if cell_len(effect + note) <= room else ""
    text = padded(cut(effect, room), room if sets else 0)
    return [*lead, (text, tone if index == rail.culprit else effect_tone(stage)), (sets, "dim")]


def step_line(step: PathStep, width: int, margin: int = 0) -> Line:
    """Return the row of a part outside of OVN."""
    sign, part, text = step_pieces(step)
    return spread(
        [sign, (f"    {_name_cell(part, width)}", "name"), text], (step.place, "dim"), width - margin
    )


def stage_sign(rail: Rail, index: int) -> Piece:
    """Return the sign of a stage. Only the one that decides a loss has that of the verdict."""
    stage = rail.stages[index]
    if index == rail.culprit:
        return loss_sign(stage.effect)
    signs = glyphs()
    by_kind: dict[str, Piece] = {"rewrite": (signs.changed, "dim"), "doubt": (signs.unknown, "warn")}
    return by_kind.get(stage.effect.kind, (signs.dashed if stage.assumed else signs.down, "dim"))


def _sets_column(stage: ExplainedStage, cells: int, *, may_cut: bool) -> str:
    """Return what a stage set in ``cells``: its values, or else the name of the first. Its card has all of them.

    With ``may_cut``, the shortest form is returned even if it does not fit.
    """
    values = assigned_values(stage)
    if not values:
        return ""
    firsts = (values[0], tr("sets {register}", register=values[0].partition("=")[0]))
    texts = (*(first_items([first, *values[1:]], cells) for first in firsts), *firsts)
    shortest = min(firsts, key=cell_len) if may_cut else ""
    text = next((text for text in texts if cell_len(text) <= cells), shortest)
    return text and f"  {text}"


def assigned_values(stage: ExplainedStage) -> list[str]:
    """Return ``reg0[7]=1`` for each register that a stage sets. Cleared ones come last."""
    return [one_line(f"{register.name}={register.value}") for register in values_first(stage)]


def first_items(names: Sequence[str], cells: int) -> str:
    """Return as many names as fit, but at least one, and the number of the others."""
    text = ""
    for count in range(len(names), 0, -1):
        text = " ".join(names[:count])
        if count < len(names):
            text = tr("{names}, {count} more", names=text, count=len(names) - count)
        if cell_len(text) <= cells:
            break
    return text


def spread(left: Line, right: Piece, width: int) -> Line:
    """Return ``left`` at the left edge and ``right`` at the right edge, as much of it as fits."""
    room = width - cell_len(plain(left)) - 2
    note = adapt_glyphs(one_line(right[0]))
    note = cut(note, room, middle=True) if room >= min(MIN_NOTE_CELLS, cell_len(note)) else ""
    return (
        [*left, (" " * (room + 2 - cell_len(note)), ""), (note, right[1])] if note else cut_line(left, width)
    )


def _on_node(stage: ExplainedStage) -> str:
    return tr("on {node}", node=stage.node) if stage.node else ""


def _endpoint(sign: Piece, name: str, address: str, tone: Tone) -> Line:
    if name in address:
        return [sign, (f" {one_line(address)}", tone)]
    return [sign, (f" {one_line(name)}", tone), (f"  {one_line(address)}", "dim")]


def _sender(rail: Rail, row: RailRow) -> tuple[Line, Piece]:
    if client := rail.trace.client:
        return _endpoint((glyphs().filled, "strong"), client, client, "strong"), ("", "")
    stage = rail.stages[row.stage]
    hops = rail.trace.hops
    name = hops[0].label if hops and hops[0].label else tr("unknown sender")
    address = RunningPacket(stage.packet_before).endpoint("src")
    return _endpoint((glyphs().filled, "strong"), name, address, "strong"), (_on_node(stage), "dim")


def _receiver(rail: Rail, row: RailRow) -> tuple[Line, Piece]:
    stage = rail.stages[row.stage]
    address = RunningPacket(stage.packet).endpoint("dst")
    if rail.effect in PASSING:
        return _reached_receiver(rail, stage, address)
    name = rail.ending.target or tr("receiver")
    # Failed attempts alone do not show whether the request or its reply is lost.
    is_only_seen = any(
        step.part is Part.TRAFFIC and step.effect in STOPPING and not isinstance(step, Symptom)
        for step in rail.trace.steps_after
    )
    if rail.effect in STOPPING and not is_only_seen:
        return _endpoint((glyphs().dashed, "dim"), name, address, "dim"), (tr("not reached"), "dim")
    return _endpoint((glyphs().unknown, "warn"), name, address, ""), (tr("not checked"), "warn")


def _reached_receiver(rail: Rail, stage: ExplainedStage, address: str) -> tuple[Line, Piece]:
    ending = rail.ending
    signs = glyphs()
    port = ending.hops[-1].label if ending.hops else ""
    if rail.effect is Effect.LEAVES:
        note = tr("leaves OVN via {port}", port=port)
        return _endpoint((signs.filled, "accent"), ending.target or port, address, "strong"), (note, "dim")
    if ending.is_answered:
        return _endpoint((signs.filled, "good"), port, address, "strong"), (tr("gets the reply"), "dim")
    note = (ending.hops[-1].note if port else "") or _on_node(stage)
    return _endpoint((signs.filled, "good"), port or ending.target, address, "strong"), (note, "dim")


def datapath_kind(stage: ExplainedStage) -> str:
    """Return "switch" or "router"."""
    return tr("router") if stage.stage.name.startswith("lr_") else tr("switch")


def pipeline_title(stage: ExplainedStage, *, has_egress: bool = False) -> Line:
    """Return `` switch ovn-default egress``. With ``has_egress``, it names both pipelines."""
    return [
        (f" {datapath_kind(stage)} ", "dim"),
        (one_line(stage.datapath), "head"),
        (f" {stage.pipeline}{', egress' if has_egress else ''}", "dim"),
    ]


def folded_note(row: RailRow) -> Piece:
    """Return `` · 7 folded`` for a row that stands for stages."""
    return (f" {glyphs().dot} {tr('{count} folded', count=row.folded)}" if row.folded else ""), "dim"


def _pipeline(rail: Rail, row: RailRow) -> tuple[Line, Piece]:
    index = row.stage
    stage = rail.stages[index]
    name = [*pipeline_title(stage, has_egress=row.has_egress), folded_note(row)]
    if rail.crosses_tunnel(index):
        return [(glyphs().dashed, "accent"), *name], _tunnel_note(rail, index)
    title: Line = [(glyphs().tee, "dim"), *name]
    if index in rail.path or stage.block is None:
        return title, ("", "")
    port = port_label(stage.block.outport or stage.block.inport, ObjectNames())
    return title, (tr("another packet: {port}", port=port), "dim")


def _tunnel_note(rail: Rail, index: int) -> Piece:
    template = N_("underlay to {node}") if rail.trace.is_underlay else N_("tunnel to {node}")
    return tr(template, node=rail.stages[index].node), "accent"


def _copies(_rail: Rail, row: RailRow) -> tuple[Line, Piece]:
    text = plural(row.folded, "{count:,} stage of a copy or a reply", "{count:,} stages of copies or replies")
    return [(f"{glyphs().tee} {text}", "dim")], ("", "")


_LANDMARKS: dict[str, Callable[[Rail, RailRow], tuple[Line, Piece]]] = {
    "sender": _sender,
    "pipeline": _pipeline,
    "copies": _copies,
    "receiver": _receiver,
}
