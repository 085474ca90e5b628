"""The parts of a path outside of the logical flows."""

from collections.abc import Iterator, Mapping, Sequence

from rich.cells import cell_len

from ko_tui.backend.model.outcome import Outcome
from ko_tui.ovn.effects import Basis, Effect, Part
from ko_tui.ovn.explain.model import PathStep, Symptom
from ko_tui.render.glyphs import adapt_glyphs, glyphs
from ko_tui.render.lines import Line, Piece, padded, text_lines
from ko_tui.render.outcome import outcome_sign
from ko_tui.texts.i18n import N_, tr
from ko_tui.util.escaping import one_line

_PARTS: Mapping[Part, str] = {
    Part.DNS: N_("DNS"),
    Part.ROUTE: N_("kernel route"),
    Part.DEVICE: N_("interface"),
    Part.NEIGHBOUR: N_("neighbour"),
    Part.FIREWALL: N_("firewall"),
    Part.NAT: N_("kernel NAT"),
    Part.PROXY: N_("proxy"),
    Part.OPENFLOW: N_("OpenFlow"),
    Part.METER: N_("meter"),
    Part.WIRE: N_("network"),
    Part.SOCKET: N_("socket"),
    Part.HOSTS: N_("hosts"),
    Part.TRAFFIC: N_("traffic"),
    Part.PROBE: N_("probe"),
}


def step_pieces(step: PathStep) -> tuple[Piece, str, Piece]:
    """Return the sign of a step, the name of its part, and its text."""
    signs = glyphs()
    by_effect: Mapping[Effect, Piece] = {
        Effect.REWRITES: (signs.changed, ""),
        Effect.STOPS: (signs.bad, "bad"),
        Effect.STOPS_SOME: (signs.bad, "bad"),
        Effect.BLOCKS: outcome_sign(Outcome.BLOCKED),
        Effect.MAY_STOP: (signs.unknown, "warn"),
        Effect.NOT_READ: (signs.unknown, "warn"),
    }
    passing: Piece = (signs.dashed, "dim") if step.basis is Basis.ASSUMED else (signs.down, "")
    symptom: Piece = (signs.warn, "warn")
    sign, tone = symptom if isinstance(step, Symptom) else by_effect.get(step.effect, passing)
    return (
        (sign, tone or "dim"),
        tr(_PARTS.get(step.part, step.part)),
        (adapt_glyphs(one_line(step.text)), tone),
    )


def step_lines(steps: Sequence[PathStep]) -> Iterator[Line]:
    """Yield a line for each step, with its whole text."""
    cells = max(cell_len(tr(name)) for name in _PARTS.values())
    for step in steps:
        sign, part, text = step_pieces(step)
        place = f"{one_line(step.place)}: " if step.place else ""
        yield [(" ", ""), sign, (f" {padded(part, cells)}  ", "name"), (place, "dim"), text]


def step_title(step: PathStep) -> str:
    """Return the part and the place of a step."""
    return f" {glyphs().dot} ".join(
        filter(None, (tr(_PARTS.get(step.part, step.part)), one_line(step.place)))
    )


def step_card(step: PathStep, next_steps: Sequence[str]) -> list[Line]:
    """Return the whole text of a step. One that loses the packet also has the trace's ``next_steps``."""
    _, _, text = step_pieces(step)
    advice = () if step.passes else next_steps
    return [[text], *text_lines(*(f"{glyphs().arrow} {line}" for line in advice))]
