"""Findings about a traced packet."""

from ko_tui.backend.model.finding import Finding
from ko_tui.backend.model.severity import SEVERITY_OF, Severity
from ko_tui.backend.model.untyped import untyped_finding
from ko_tui.ovn.effects import Effect
from ko_tui.texts.i18n import Phrase


def verdict_finding(
    key: str, verdict: Effect | None, title: str, next_step: str = "", /, **facts: object
) -> Finding:
    """Return a finding that decides a verdict; without one, a warning. The values in its texts are facts too."""
    for text in (title, next_step):
        if isinstance(text, Phrase) and not text.context:
            facts = {**text.named_values, **facts}
    return untyped_finding(
        SEVERITY_OF[verdict], key, title, next_step=next_step, facts=facts, verdict=verdict
    )


def warning_note(key: str, text: str, /, **facts: object) -> Finding:
    """Return a note that casts doubt on the verdict of a trace."""
    return untyped_finding(Severity.WARNING, key, text, facts=facts)


def info_note(key: str, text: str, /, **facts: object) -> Finding:
    """Return a note that only adds information to a trace."""
    return untyped_finding(Severity.INFO, key, text, facts=facts)
