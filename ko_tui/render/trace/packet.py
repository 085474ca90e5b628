"""The packet and its registers after a stage of a trace, with what the stage changed marked."""

from collections.abc import Sequence

from rich.cells import cell_len

from ko_tui.ovn.explain.dataflow import OUTPORT, is_register, registers_in_use
from ko_tui.ovn.explain.labels import port_label
from ko_tui.ovn.explain.objects import ObjectNames
from ko_tui.ovn.explain.trace.symbolic_packet import UNKNOWN
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import BLANK, Line, Piece, cut, padded, plain
from ko_tui.texts.i18n import tr
from ko_tui.util.escaping import one_line
lazy from ko_tui.ovn.explain.model import ExplainedStage, RegisterValue

_LAYERS = (
    "eth",
    "vlan",
    "arp",
    "ip4",
    "ip6",
    "ip",
    "nd",
    "tcp",
    "udp",
    "sctp",
    "icmp4",
    "icmp6",
    "pkt",
    "ct",
)
_STATE = "ct_state"


def changed_fields(stage: ExplainedStage, selected: str = "") -> list[Line]:
    """Return ``ip.ttl 64 → 63`` for each header field that a stage changed; MAC addresses come last."""
    items: list[Line] = []
    for name in sorted(changed_headers(stage), key=lambda name: name.startswith("eth.")):
        before = stage.packet_before.get(name, "")
        items.append(
            [
                (one_line(name), "marked" if name == selected else "name"),
                (f" {one_line(before)} {glyphs().arrow} " if before else f" {glyphs().arrow} ", "dim"),
                (one_line(stage.packet.get(name, UNKNOWN)), "change"),
            ]
        )
    return items


def changed_headers(stage: ExplainedStage) -> list[str]:
    """Return the names of the header fields that a stage changed."""
    return [name for name in stage.changed if not is_register(name) and name not in (_STATE, "inport")]


def layer_lines(stage: ExplainedStage) -> list[Line]:
    """Return a row for each layer of the packet after a stage."""
    return [_layer_line(stage, layer) for layer in _LAYERS if _fields_of(stage, layer)]


def state_lines(stages: Sequence[ExplainedStage], index: int, width: int, selected: str = "") -> list[Line]:
    """Return the packet after a stage, a row for each layer, and below it the registers with their meanings."""
    stage = stages[index]
    registers = [
        _register_line(
            register, stages[setter], width, is_new=setter == index, is_selected=register.name == selected
        )
        for register, setter in registers_in_use(stages, index)
        if register.value != "0" or setter == index or register.name == selected
    ]
    return [*layer_lines(stage), BLANK, *(registers or [[(tr("no register is set"), "dim")]])]


def _marked(value: str, before: str) -> Piece:
    if value == before:
        return one_line(value), "code"
    return f"{glyphs().changed}{one_line(value)}", "change"


def _field(stage: ExplainedStage, name: str) -> Piece:
    value = stage.packet.get(name, UNKNOWN).removesuffix("|trk")  # every other state implies it
    return _marked(value, "" if name in stage.changed else value)


def _fields_of(stage: ExplainedStage, layer: str) -> list[str]:
    return [name for name in stage.packet if name.startswith((f"{layer}.", f"{layer}_"))]


def _layer_line(stage: ExplainedStage, layer: str) -> Line:
    pieces: list[Piece] = [(padded(layer, 6), "name")]
    for name in sorted(_fields_of(stage, layer), key=lambda name: (not name.endswith("src"), name)):
        pieces += [(f"{one_line(name[len(layer) + 1 :])} ", "dim"), _field(stage, name), ("  ", "")]
    return pieces[:-1]


def _value(register: RegisterValue) -> str:
    return one_line(port_label(register.value, ObjectNames()) if register.name == OUTPORT else register.value)


def _register_line(
    register: RegisterValue, setter: ExplainedStage, width: int, *, is_new: bool, is_selected: bool
) -> Line:
    name = one_line(register.name)
    start: Line = [
        (f"{glyphs().changed} " if is_new else "  ", "change"),
        (name, "marked" if is_selected else "name"),
        (" " * max(1, 15 - len(name)), ""),
        (f"{_value(register)} ", "change" if is_new else "code"),
    ]
    origin = f" {tr('table {table}', table=setter.stage.number)}"
    room = max(0, width - cell_len(plain(start) + origin))
    meaning = cut(one_line(register.fact or register.title), room)
    return [*start, (padded(meaning, room), "" if is_new else "dim"), (origin, "dim")]
