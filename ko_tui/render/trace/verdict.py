"""The verdict of a trace and its notes."""

from collections.abc import Mapping

from ko_tui.backend.model.outcome import Outcome
from ko_tui.ovn.effects import PASSING, UNCERTAIN
from ko_tui.ovn.explain.model import EndpointRemark, ExplainedTrace, Remark
from ko_tui.render.lines import Line, Piece, text_lines, warnings
from ko_tui.render.outcome import outcome_piece
from ko_tui.texts.i18n import tr
from ko_tui.util.regex import regex
lazy from ko_tui.backend.paths.connection.model import Connection

_OPTION_SHORTCUTS = {  # the shortcut of the trace screen that does the same as an option
    "--backend": "edit",
    "--ovs": "openflow",
    "--probe": "probe",
    "--why-not": "why",
}
_OPTION = regex(rf"(?:{'|'.join(_OPTION_SHORTCUTS)}|--ct|--reply)(?![\w-])|--engine ")


def outcome_line(result: Connection, *, is_provisional: bool = False) -> Line:
    """Return the headline of a connection. ``is_provisional``: only the flows are read."""
    if is_provisional and result.outcome is Outcome.ALLOWED:
        return [
            outcome_piece(Outcome.NOT_CHECKED, tr("Allowed so far. The rest of the path is not checked yet."))
        ]
    return [_headline_piece(result.outcome, result.headline, result.explained)]


def verdict_line(explained: ExplainedTrace) -> Line:
    """Return what the flows do with a single packet, which is not traced as a connection."""
    works = None if explained.effect in UNCERTAIN else explained.effect in PASSING
    return [
        _headline_piece(Outcome.of(works, is_by_policy=explained.is_blocked), explained.headline, explained)
    ]


def _headline_piece(outcome: Outcome, headline: str, explained: ExplainedTrace) -> Piece:
    """Return a headline after its symbol. It is a warning if the packet passes a policy that is not in force."""
    text, tone = outcome_piece(outcome, headline)
    return text, "warn" if explained.skips_policy and explained.arrives else tone


def note_lines(explained: ExplainedTrace, *, has_all_endpoints: bool = False) -> list[Line]:
    """Return the cause, the notes, and the flow that dropped the packet. Doubts are warnings, and remarks grey."""
    lines = text_lines(*explained.cause.splitlines(), tone="strong")
    for note in sorted(dict.fromkeys(explained.notes), key=lambda each: isinstance(each, Remark)):
        lines += warnings([note], "") if _is_doubt(note, has_all_endpoints) else text_lines(note, tone="dim")
    return lines + text_lines(explained.decided, tone="dim")


def _is_doubt(note: str, has_all_endpoints: bool) -> bool:
    if isinstance(note, EndpointRemark):  # a random endpoint is a doubt if the others were not traced
        return not has_all_endpoints
    return not isinstance(note, Remark)


def entry_point_lines(result: Connection) -> list[Line]:
    """Return where a packet from outside or from a NAT gateway enters OVN, and what translated it before."""
    if any(step.stops for step in result.explained.steps_before):
        return []
    reasons = (reason for part in result.path.legs for reason in part.plan.reasons)
    return text_lines(*(reason.why for reason in reasons if reason.field == "way in"))


def replace_options_with_keys(text: str, keys: Mapping[str, str]) -> str:
    """Replace command-line options in a text with what does the same on the screen.

    ``keys`` are by the id of their shortcut. An option without a key stays.
    """
    replacements = {option: keys.get(name, option) for option, name in _OPTION_SHORTCUTS.items()}
    replacements["--ct"] = "ct="  # it is typed into the form
    replacements["--reply"] = ":reply"
    replacements["--engine "] = "engine="
    return _OPTION.sub(lambda option: replacements[option[0]], text)
