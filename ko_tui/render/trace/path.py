"""The path of a packet as a picture: a chain of ports, switches and routers, with the nodes below."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from msgspec.structs import replace
from rich.cells import cell_len

from ko_tui.ovn.explain.model import ExplainedTrace, Waypoint
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Line, Piece, Tone, cut
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.escaping import one_line

_ENDINGS = {"drop": N_("DROPPED"), "reply": N_("answered"), "controller": N_("to controller")}
_TONES: dict[str, Tone] = {
    "drop": "bad",
    "reply": "good",
    "controller": "warn",
    "router": "accent",
    "switch": "name",
}
_BRACKETS = {"switch": ("[", "]"), "router": ("(", ")")}


def picture(
    hops: Sequence[Waypoint],
    width: int,
    *,
    nodes: Sequence[str] = (),
    is_underlay: bool = False,
) -> list[Line]:
    """Return the path in ``width`` cells, as a chain of names.

    Below it are the ``nodes`` that the packet passes, and the notes of the hops.
    """
    if not hops:
        return []
    return [*_chain_lines(hops, width), *_node_lines(nodes, is_underlay), *_note_lines(hops)]


def path_lines(trace: ExplainedTrace, width: int) -> list[Line]:
    """Return the path of a traced packet as a chain of names, for ``width`` cells."""
    ending = trace.resumed or trace
    hops = without_repeated_notes(ending.hops, trace.headline)
    return picture(hops, width, nodes=ending.nodes, is_underlay=ending.is_underlay)


def without_repeated_notes(hops: Sequence[Waypoint], headline: str) -> list[Waypoint]:
    """Return the hops without the notes that are already on the screen, in the headline or in their own names."""
    return [
        replace(hop, note="") if hop.kind == "drop" or hop.note in f"{headline} {hop.name}" else hop
        for hop in hops
    ]


def _chain_lines(hops: Sequence[Waypoint], width: int) -> list[Line]:
    """Return the names with arrows between them, in as many rows as they need."""
    arrow = f" {glyphs().line}{glyphs().head} "
    first, *others = (_chain_link(hop, width - len(arrow) - 4) for hop in hops)
    rows: list[list[Piece]] = [[(" ", ""), first]]
    used = 1 + cell_len(first[0])
    for link in others:
        needed = len(arrow) + cell_len(link[0])
        if used + needed > width:
            rows.append([("  ", "")])
            used = 2
        rows[-1] += [(arrow, "dim"), link]
        used += needed
    return list(rows)


def _chain_link(hop: Waypoint, size: int) -> Piece:
    opening, closing = _BRACKETS.get(hop.kind, ("", ""))
    return f"{opening}{cut(_label(hop), size, middle=True)}{closing}", _tone(hop)


def _node_lines(nodes: Sequence[str], is_underlay: bool) -> list[Line]:
    if not any(nodes):
        return []
    signs = glyphs()
    tunnel = f" {signs.line} {tr('underlay') if is_underlay else tr('tunnel')} {signs.line}{signs.head} "
    return [[(f" {tr('on {nodes}', nodes=tunnel.join(map(one_line, nodes)))}", "dim")]]


def _note_lines(hops: Sequence[Waypoint]) -> Iterator[Line]:
    for hop in hops:
        is_routine = hop.kind == "router" and not hop.translates  # it only chose the next hop
        if not hop.note or is_routine:
            continue
        note = one_line(hop.note).replace("->", glyphs().arrow)
        if hop.kind in _ENDINGS:
            yield [(f" {_sign(hop)} ", _tone(hop)), (note, _tone(hop))]
        else:
            name = f"{one_line(hop.label or hop.name)}: " if hop.name else ""
            yield [(f" {glyphs().changed} ", "change"), (name, "dim"), (note, "change")]


def _kind(hop: Waypoint) -> str:
    return tr(_ENDINGS.get(hop.kind, hop.kind))


def _label(hop: Waypoint) -> str:
    name = one_line(hop.label or hop.name or _kind(hop))
    return f"{_sign(hop)} {name}" if hop.kind in _ENDINGS else name


def _sign(ending: Waypoint) -> str:
    signs = glyphs()
    return {"drop": signs.bad, "reply": signs.ok, "controller": signs.unknown}[ending.kind]


def _tone(hop: Waypoint) -> Tone:
    return _TONES.get(hop.kind, "strong")
