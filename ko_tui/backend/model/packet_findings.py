"""Findings about a traced packet. Their texts are ``end.KEY`` and ``next.KEY`` in texts/explain.toml."""

from __future__ import annotations

from ko_tui.backend.model.finding import Finding, Severity
from ko_tui.catalog import has_text, text_for
from ko_tui.ovn.verdict import Verdict

SKIPS_POLICY = "skips_policy"  # the fact that a connection meets a policy that is not enforced as specified
SEVERITY_OF = {
    Verdict.DELIVERED: Severity.OK,
    Verdict.REPLIED: Severity.OK,
    Verdict.LEFT: Severity.INFO,
    Verdict.PARTLY: Severity.WARNING,
    Verdict.CONTROLLER: Severity.UNKNOWN,
    Verdict.UNKNOWN: Severity.UNKNOWN,
    Verdict.DROPPED: Severity.CRITICAL,
}


def packet_finding(key: str, verdict: Verdict | None, /, **facts: object) -> Finding:
    """Return the finding ``key`` with ``facts`` in its texts. Without a verdict, it is a warning beside the trace."""
    severity = Severity.WARNING if verdict is None else SEVERITY_OF[verdict]
    title = text_for(f"end.{key}", **facts)
    next_step = text_for(f"next.{key}", **facts) if has_text(f"next.{key}") else ""
    return Finding(severity, key, title, next_step=next_step, facts=facts, verdict=verdict)


def verdict_finding(
    key: str, verdict: Verdict, title: str, next_step: str = "", /, **facts: object
) -> Finding:
    """Return a finding that decides a verdict, with texts that the caller has made."""
    return Finding(SEVERITY_OF[verdict], key, title, next_step=next_step, facts=facts, verdict=verdict)


def warning_note(key: str, text: str, /, **facts: object) -> Finding:
    """Return a note that casts doubt on the verdict of a trace."""
    return Finding(Severity.WARNING, key, text, facts=facts)


def info_note(key: str, text: str, /, **facts: object) -> Finding:
    """Return a note that only adds information to a trace."""
    return Finding(Severity.INFO, key, text, facts=facts)
