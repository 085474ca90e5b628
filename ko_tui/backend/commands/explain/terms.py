"""``explain TERM``."""

from __future__ import annotations

from pathlib import Path

from ko_tui.backend.commands.explain.result import ExplainResult
from ko_tui.backend.model.finding import Finding, Severity
from ko_tui.errors import UsageError
from ko_tui.ovn.explain.glossary import look_up, term_names
from ko_tui.ovn.versions import DEFAULT, OvnVersion
from ko_tui.texts.i18n import tr
from ko_tui.util.input_limits import read_error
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


def existing_path(name: str, advice: str) -> Path:
    """Return the path for an argument that is not a term. Raises UsageError if it does not exist."""
    try:
        Path(name).stat()
    except OSError as error:
        if "/" in name or not isinstance(error, FileNotFoundError):
            raise UsageError(read_error(name, error).what, advice) from error
        suggestion = did_you_mean(most_similar(name, term_names()))
        raise UsageError(tr("Unknown term or file: {name}.", name=name), suggestion or advice) from error
    return Path(name)
