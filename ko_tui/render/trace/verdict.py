"""The verdict of a trace and its notes."""

from __future__ import annotations

import time
from collections.abc import Mapping
from typing import TYPE_CHECKING

from ko_tui.i18n import N_, tr
from ko_tui.ovn.explain.model import EndpointRemark, Remark
from ko_tui.ovn.explain.verdict import main_outcome
from ko_tui.render.history.log import moment_text
from ko_tui.render.lines import (
    Line,
    Piece,
    Tone,
    glyphs,
    text_lines,
    warnings,
)
from ko_tui.util.escaping import visible
from ko_tui.util.regex import regex

if TYPE_CHECKING:
    from ko_tui.backend.trace.model import ReturnPath, TraceResult
    from ko_tui.ovn.explain.model import ExplainedTrace


def note_lines(explained: ExplainedTrace) -> list[Line]:
    """The flow that dropped the packet, and what to know about the trace."""
    cause = text_lines(*explained.cause.splitlines(), tone="strong")
    decided = text_lines(f"{explained.decided} {flow_age(explained)}".strip(), tone="dim")
    return (
        cause + decided + [line for note in dict.fromkeys(explained.notes) for line in _note(note, explained)]
    )


def _note(note: str, explained: ExplainedTrace) -> list[Line]:
    """Return a doubt as a warning and a remark in grey. A random endpoint is a doubt if no other was traced."""
    is_doubt = not isinstance(note, Remark) or (isinstance(note, EndpointRemark) and not explained.endpoints)
    return warnings([note], "") if is_doubt else text_lines(note, tone="dim")


def flow_age(explained: ExplainedTrace) -> str:
    """Return since when the deciding flow exists; "" when that is not known."""
    text = (
        N_("This flow exists since before {time}.")
        if explained.decided_earlier
        else N_("This flow exists since {time}.")
    )
    known = explained.decided and explained.decided_since
    return tr(text, time=moment_text(explained.decided_since, time.time())) if known else ""


def entry_point_lines(result: TraceResult) -> list[Line]:
    """Where a packet entered from outside or from a NAT gateway, and who translated it before."""
    reasons = (reason for part in result.parts for reason in part.plan.reasons)
    return text_lines(*(reason.why for reason in reasons if reason.field == "way in"))


# Option -> the command whose key does it, and what is typed there.
_DOES = {
    "--backend": "trace.edit",
    "--ovs": "trace.openflow",
    "--reply": "trace.reply",
    "--why-not": "trace.why-not",
    "--ct": "",
}
_OPTION = regex("|".join(rf"{option}(?![\w-])" for option in _DOES))


def replace_options_with_keys(text: str, keys: Mapping[str, str]) -> str:
    """``text`` with the keys of the commands (by their ids) in the place of options; one without a key stays."""
    known = {"": "ct=", **keys}
    return _OPTION.sub(lambda option: known.get(_DOES[option[0]], option[0]), text)


_TONES: dict[str, Tone] = {"delivered": "good", "replied": "good", "dropped": "bad", "left": "accent"}


def verdict_line(explained: ExplainedTrace, back: ReturnPath | None = None) -> Line:
    """The verdict as a sign and a sentence, and more about a drop where more is known. A lost reply is a warning."""
    g = glyphs()
    partly = explained.verdict == "partly" or bool(back and back.why)
    tone: Tone = "warn" if partly else _TONES.get(str(explained.verdict), "warn")
    sign = {"good": g.ok, "bad": g.bad, "accent": g.arrow}.get(tone, g.warn if partly else g.unknown)
    said, more = verdict_sentences(explained)
    words: list[Piece] = [(f"{sign} {said}", tone)]
    if more:
        words.append((f" {more}", "strong"))
    return words


def verdict_sentences(explained: ExplainedTrace) -> tuple[str, str]:
    """What became of the packet, beginning with the verdict; and why, where that is a sentence of its own."""
    headline = visible(explained.headline)
    outcome = main_outcome(explained.trace)
    stage = outcome.decided if outcome is not None else None
    by_ends = explained.headline == explained.reason  # sender and receiver decide, not the flow
    if explained.why and not explained.cause and not by_ends and outcome is not None and stage is not None:
        where = tr("Dropped on {datapath} in {stage}.", datapath=outcome.datapath, stage=stage.name)
        return visible(where), visible(explained.why)
    return headline, ""


def return_path_piece(found: ReturnPath) -> Piece:
    """What became of the answer."""
    g = glyphs()
    if found.why:
        return (f"{g.bad} {visible(tr('Reply is lost: {reason}', reason=found.why))}", "bad")
    return (f"{g.ok} {tr('Return path OK.')}", "good")
