"""The packet and its registers after a stage of a trace, with what the stage changed marked."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import TYPE_CHECKING

from rich.cells import cell_len

from ko_tui.ovn.explain.dataflow import OUTPORT, is_register, registers_in_use
from ko_tui.ovn.explain.labels import port_label
from ko_tui.ovn.explain.objects import ObjectNames
from ko_tui.ovn.explain.trace.symbolic_packet import UNKNOWN, RunningPacket
from ko_tui.render.glyphs import adapt_glyphs, glyphs
from ko_tui.render.lines import BLANK, Line, Piece, cut, padded, plain
from ko_tui.texts.i18n import tr
from ko_tui.util.escaping import one_line
from ko_tui.util.regex import regex

if TYPE_CHECKING:
    from ko_tui.ovn.explain.model import ExplainedStage, RegisterValue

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
_PROTOCOLS = ("tcp", "udp", "sctp", "icmp4", "icmp6", "arp")
_ADDRESSES = tuple(
    f"{layer}.{side}" for layer in ("ip4", "ip6", "tcp", "udp", "sctp") for side in ("src", "dst")
)
_BIT = regex(r"(reg\d+)\[(\d+)\]")
_STATE = "ct_state"


def changed_fields(stage: ExplainedStage) -> list[Line]:
    """Return ``ip.ttl 64 → 63`` for each header field that a stage changed; MAC addresses come last."""
    items: list[Line] = []
    for name in sorted(_changed_headers(stage), key=lambda name: name.startswith("eth.")):
        before = stage.packet_before.get(name, "")
        items.append(
            [
                (f"{one_line(name)} ", "name"),
                (f"{one_line(before)} {glyphs().arrow} " if before else f"{glyphs().arrow} ", "dim"),
                (one_line(stage.packet.get(name, UNKNOWN)), "change"),
            ]
        )
    return items


def packet_strip(stage: ExplainedStage, width: int) -> Line:
    """Return the packet after a stage in one line of at most ``width`` cells, with the old value of what changed."""
    items = [_addresses(stage)]
    if "ip.ttl" in stage.packet:
        items.append(
            [("ttl ", "dim"), *_with_old(stage.packet["ip.ttl"], stage.packet_before.get("ip.ttl", ""))]
        )
    if stage.packet.get(_STATE, UNKNOWN) != UNKNOWN:
        items.append([("ct ", "dim"), _field(stage, _STATE)])
    shown = (_STATE, "ip.ttl", *_ADDRESSES)
    others = [name for name in _changed_headers(stage) if name not in shown]
    items += [[(f"{glyphs().changed}{one_line(name)}", "change")] for name in others]
    return _strip(items, width)


def _addresses(stage: ExplainedStage) -> Line:
    after = RunningPacket(stage.packet)
    before = RunningPacket(stage.packet_before)
    protocol = next((name for name in _PROTOCOLS if _fields_of(stage, name)), after.family or "eth")
    source, destination = (
        _with_old(after.endpoint(side), before.endpoint(side))
        if after.family
        else [_field(stage, f"eth.{side}")]
        for side in ("src", "dst")
    )
    return [(f"{protocol} ", "dim"), *source, (f" {glyphs().arrow} ", "dim"), *destination]


def _with_old(value: str, before: str) -> Line:
    old = tr(" (was {value})", value=one_line(before)) if before not in ("", value) else ""
    return [_marked(value, before), (old, "dim")]


def _changed_headers(stage: ExplainedStage) -> list[str]:
    return [name for name in stage.changed if not is_register(name) and name not in (_STATE, "inport")]


def register_strip(stages: Sequence[ExplainedStage], index: int, width: int) -> Line:
    """Return the registers in use after a stage in one line: those that it set come first, then the others."""
    in_use_now = registers_in_use(stages, index)
    written = [register for register, setter in in_use_now if setter == index]
    kept = [register for register, setter in in_use_now if setter != index and register.value != "0"]
    items: list[Line] = [[(f"{glyphs().changed}{text}", "change")] for text in _assignments(written)]
    items += [[(text, "dim")] for text in _assignments(kept)]
    return _strip(items, width) if items else [(tr("no register is set"), "dim")]


def state_lines(stages: Sequence[ExplainedStage], index: int, width: int, selected: str = "") -> list[Line]:
    """Return the packet after a stage, a row for each layer, and below it the registers with their meanings."""
    stage = stages[index]
    layers = [_layer_line(stage, layer) for layer in _LAYERS if _fields_of(stage, layer)]
    registers = [
        _register_line(
            register, stages[setter], width, is_new=setter == index, is_selected=register.name == selected
        )
        for register, setter in registers_in_use(stages, index)
        if register.value != "0" or setter == index or register.name == selected
    ]
    return [*layers, BLANK, *(registers or [[(tr("no register is set"), "dim")]])]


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
    return pieces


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


def _assignments(registers: Iterable[RegisterValue]) -> Iterator[str]:
    """Yield ``name=value``; bits of one register with the same value are joined, as in ``reg0[0,2]=1``."""
    bits: dict[tuple[str, str], list[str]] = {}
    for register in registers:
        bit = _BIT.fullmatch(register.name)
        numbers = bits.setdefault((bit[1] if bit else one_line(register.name), _value(register)), [])
        if bit:
            numbers.append(bit[2])
    for (name, value), numbers in bits.items():
        yield f"{name}[{','.join(numbers)}]={value}" if numbers else f"{name}={value}"


def _strip(items: Sequence[Line], width: int) -> Line:
    """Return as many items as fit in ``width`` cells, and the number of the others."""
    for count in range(len(items), 0, -1):
        pieces = [piece for item in items[:count] for piece in (("  ", ""), *item)][1:]
        more = f"  +{len(items) - count}" if count < len(items) else ""
        line: Line = [*pieces, (more, "dim")]
        if cell_len(adapt_glyphs(plain(line))) <= width:
            return line
    return [(cut(adapt_glyphs(plain(items[0])), width, middle=True), "code")]
