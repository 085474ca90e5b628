"""``explain TERM``."""

from __future__ import annotations

from ko_tui.backend.commands.explain.result import ExplainResult
from ko_tui.backend.model.finding import Finding, Severity
from ko_tui.errors import UsageError
from ko_tui.ovn.explain.glossary import look_up, term_names
from ko_tui.ovn.versions import DEFAULT, OvnVersion
from ko_tui.texts.i18n import tr
from ko_tui.util.suggestions import did_you_mean, most_similar

MAX_TERM = 80  # characters


def is_term(text: str) -> bool:
    """Return whether a text is a term of any OVN release."""
    return 1 <= len(text) <= MAX_TERM and text != "-" and bool(look_up(text, DEFAULT))


def explain_term(text: str, version: OvnVersion) -> ExplainResult:
    """Return the meanings of a text that passes :func:`is_term`, with a finding if they are of another release."""
    terms = look_up(text, version)
    findings = []
    if terms[0].version != version:
        title = tr("OVN {version} does not have {name}.", version=version, name=terms[0].name)
        findings.append(Finding(key="explain.other_release", severity=Severity.INFO, title=title))
    return ExplainResult(terms=terms, ok=True, findings=findings)


def unreadable_error(name: str, error: OSError, advice: str = "") -> UsageError:
    """Return the error for an argument that is not a term, and cannot be read as a file."""
    advice = advice or tr("Specify a term such as reg0[2], a file, or - for standard input.")
    if "/" in name or not isinstance(error, FileNotFoundError):
        return UsageError(
            tr("{name} cannot be read: {strerror}.", name=name, strerror=error.strerror), advice
        )
    suggestion = did_you_mean(most_similar(name, term_names()))
    return UsageError(tr("Unknown term or file: {name}.", name=name), suggestion or advice)
