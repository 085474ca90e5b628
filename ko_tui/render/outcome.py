"""The symbol and the colour of each outcome of a connection."""

from ko_tui.backend.model.outcome import Outcome
from ko_tui.render.glyphs import glyphs
from ko_tui.render.lines import Piece
from ko_tui.util.escaping import visible
lazy from ko_tui.ovn.explain.model import StageEffect


def outcome_sign(outcome: Outcome) -> Piece:
    """Return the symbol of an outcome, in its tone."""
    signs = glyphs()
    match outcome:
        case Outcome.FAILS:
            return signs.bad, "bad"
        case Outcome.BLOCKED:
            return signs.blocked, "drop"
        case Outcome.NOT_CHECKED:
            return signs.unknown, "warn"
        case Outcome.ALLOWED:
            return signs.allowed, "accent"
        case Outcome.DELIVERED:
            return signs.ok, "good"


def loss_sign(effect: StageEffect) -> Piece:
    """Return the symbol of a stage that loses a packet."""
    return outcome_sign(Outcome.of(False, is_by_policy=effect.kind == "block"))


def outcome_piece(outcome: Outcome, headline: str = "") -> Piece:
    """Return the symbol of an outcome, followed by a headline or else by its name."""
    sign, tone = outcome_sign(outcome)
    return f"{sign} {visible(headline or outcome.label)}", tone
