"""Explain one match, or one list of actions."""

from ko_tui.backend.commands.explain.result import ExplainResult
from ko_tui.ovn.explain.actions import action_sentences
from ko_tui.ovn.explain.match import MatchContext, match_sentence
from ko_tui.ovn.versions import DEFAULT, OvnVersion

MAX_EXPRESSION = 4000  # characters


def explain_expression(text: str, version: OvnVersion, stage: str, *, is_match: bool) -> ExplainResult:
    """Explain a match or a list of actions in the table ``stage``, which may be ""."""
    context = MatchContext(version, stage)
    sentences = [match_sentence(text, context)] if is_match else action_sentences(text, context)
    return ExplainResult(ok=True, sentences=sentences)


def explain_if_expression(text: str, version: OvnVersion = DEFAULT, stage: str = "") -> ExplainResult | None:
    """Explain a text that is a valid match or list of actions; return None for other text, and for a number.

    The last action may lack its semicolon.
    """
    text = text.strip()
    if len(text) > MAX_EXPRESSION or text.isdecimal():
        return None
    readings = [(text, False)] if text.endswith(";") else [(text, True), (f"{text};", False)]
    for source, is_match in readings:
        result = explain_expression(source, version, stage, is_match=is_match)
        if result.sentences and all(sentence.is_recognized for sentence in result.sentences):
            return result
    return None
