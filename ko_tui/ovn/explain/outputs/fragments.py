"""Explain an output line by line, where it has no parser or its parser does not cover those lines."""

from ko_tui.ovn.explain.clues import sentences, text_clues
from ko_tui.ovn.explain.outputs.model import ExplainedState
from ko_tui.texts.i18n import tr


def explain_fragment(text: str) -> ExplainedState | None:
    """Explain the known lines of a text. Return None if it has none."""
    clues = text_clues(text)
    if not clues:
        return None
    total = sum(bool(line.strip()) for line in text.splitlines())
    summary = tr("What the text means:")
    if len(clues) < total:
        summary = tr(
            "Part of an output. Lines recognized: {count} of {total}.", count=len(clues), total=total
        )
    return ExplainedState(summary, sentences(clues, "problems"), sentences(clues, "facts"), kind="fragment")
