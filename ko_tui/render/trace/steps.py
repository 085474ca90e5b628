"""The parts of a path outside of the logical flows."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from rich.cells import cell_len

from ko_tui.i18n import N_, tr
from ko_tui.ovn.explain.model import PathPart, PathStep, StepKind
from ko_tui.render.glyphs import adapt_glyphs, glyphs
from ko_tui.render.lines import Line, Piece, padded, text_lines
from ko_tui.util.escaping import one_line

_PARTS: Mapping[PathPart, str] = {
    "dns": N_("DNS"),
    "route": N_("kernel route"),
    "device": N_("interface"),
    "neighbour": N_("neighbour"),
    "firewall": N_("firewall"),
    "nat": N_("kernel NAT"),
    "proxy": N_("proxy"),
    "openflow": N_("OpenFlow"),
    "wire": N_("network"),
    "socket": N_("socket"),
    "hosts": N_("hosts"),
    "probe": N_("probe"),
}


def step_pieces(step: PathStep) -> tuple[Piece, str, Piece]:
    """Return the sign of a step, the name of its part, and its text."""
    signs = glyphs()
    by_kind: Mapping[StepKind, Piece] = {
        "plain": (signs.down, ""),
        "rewrite": (signs.changed, "change"),
        "drop": (signs.bad, "bad"),
        "doubt": (signs.unknown, "warn"),
        "unread": (signs.unknown, "warn"),
        "untested": (signs.dashed, "dim"),
    }
    sign, tone = by_kind[step.kind]
    return (sign, tone or "dim"), tr(_PARTS[step.part]), (adapt_glyphs(one_line(step.text)), tone)


def step_lines(steps: Sequence[PathStep]) -> Iterator[Line]:
    """Yield a line for each step, with its whole text."""
    cells = max(cell_len(tr(name)) for name in _PARTS.values())
    for step in steps:
        sign, part, text = step_pieces(step)
        place = f"{one_line(step.place)}: " if step.place else ""
        yield [(" ", ""), sign, (f" {padded(part, cells)}  ", "name"), (place, "dim"), text]


def step_title(step: PathStep) -> str:
    """Return the part and the place of a step."""
    return f" {glyphs().dot} ".join(filter(None, (tr(_PARTS[step.part]), one_line(step.place))))


def step_card(step: PathStep, next_steps: Sequence[str]) -> list[Line]:
    """Return the whole text of a step. One that loses the packet also has the trace's ``next_steps``."""
    _, _, text = step_pieces(step)
    advice = next_steps if step.kind in ("drop", "doubt", "unread") else ()
    return [[text], *text_lines(*(f"{glyphs().arrow} {line}" for line in advice))]
