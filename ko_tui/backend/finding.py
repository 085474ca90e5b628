"""Findings: the one type for everything that a check, a rule or a trace finds."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from enum import StrEnum
from functools import cache
from pathlib import Path
from typing import Any

from msgspec import Struct, field, to_builtins

from ko_tui.catalog import has_text, text_for
from ko_tui.i18n import encode_phrase, join, tr
from ko_tui.ovn.explain.model import ObjectRef
from ko_tui.ovn.output.trace_model import Verdict
from ko_tui.util.data_files import load_toml


class Severity(StrEnum):
    """The most serious first."""

    CRITICAL = "critical"
    WARNING = "warning"
    UNKNOWN = "unknown"  # asked, but no answer came
    INFO = "info"
    SKIPPED = "skipped"  # not asked, with the reason
    OK = "ok"


RANK = {severity: rank for rank, severity in enumerate(Severity)}
PASSED = frozenset({Severity.OK, Severity.SKIPPED})


class Finding(Struct, frozen=True):
    """One result of a check or rule: what was seen, what effect it has, and what to do next.

    Code decides by ``key``, ``severity``, ``facts`` and ``verdict``, and never by the texts. ``key`` is stable and
    appears in JSON. ``object`` is the name of the node, pod or other object that the finding is about, or "".
    ``facts`` holds plain values only, since they appear in JSON. ``cause`` is the object that a person would change.
    ``verdict`` is set if the finding decides what happens to a packet.
    """

    severity: Severity
    key: str
    title: str
    evidence: str = ""
    effect: str = ""
    next_step: str = ""
    object: str = ""
    facts: Mapping[str, Any] = field(default_factory=dict)
    cause: ObjectRef | None = None
    verdict: Verdict | None = None


@cache
def severities() -> Mapping[str, str]:
    """Return the severity of each check, and of its cases as ``KEY.CASE``."""
    return load_toml(Path(__file__).with_name("severities.toml"))


def declared(key: str, cases: Iterable[str]) -> dict[str, str]:
    """Return severity, and the key of each text, of a check in these cases; "" is none.

    What a case lacks is that of the check itself, and what this lacks that of its family, the first part of the key.
    """
    family = key.partition(".")[0]
    entry = _entry(family) | _entry(key)
    found = entry
    for case in cases:
        if case in RANK:
            found = {"severity": case, "title": entry["title"]}
        found = found | (_entry(f"{key}.{case}") or _entry(f"{family}.{case}"))
    return found


@cache
def _entry(name: str) -> dict[str, str]:
    texts = {part: f"checks.{name}.{part}" for part in ("title", "evidence", "effect", "next")}
    entry = {part: key for part, key in texts.items() if has_text(key)}
    return entry | ({"severity": severities()[name]} if name in severities() else {})


def make_finding(key: str, /, *cases: str, about: str = "", **facts: object) -> Finding:
    """Return the check ``key`` about an object. The case ``many`` applies when the fact ``count`` is not 1."""
    texts = declared(key, ("many" if facts.get("count", 1) != 1 else "", *cases))
    title, evidence, effect, step = (
        text_for(texts[part], **facts) if part in texts else ""
        for part in ("title", "evidence", "effect", "next")
    )
    return Finding(Severity(texts["severity"]), key, title, evidence, effect, step, about)


def unread(name: str, why: str, advice: str = "", *, about: str = "") -> Finding:
    """Return the check of something that did not answer."""
    return make_finding("unread", about=about, name=name, why=why, advice=advice)


class Report(Struct):
    """All checks of a run."""

    title: str
    checks: list[Finding] = field(default_factory=list)

    @property
    def partial(self) -> list[str]:
        """Return what did not answer, with the reason."""
        unknown = (check for check in self.checks if check.severity is Severity.UNKNOWN)
        return [join(": ", filter(None, (check.object or check.title, check.evidence))) for check in unknown]

    @property
    def worst(self) -> Severity:
        """Return the most serious severity among the checks, UNKNOWN for none."""
        return min((c.severity for c in self.checks), key=RANK.__getitem__, default=Severity.UNKNOWN)

    @property
    def summary(self) -> str:
        """Return the number of checks by severity, the most serious first: ``1 critical, 12 ok``."""
        counts = Counter(c.severity for c in self.checks)
        levels = sorted(counts, key=RANK.__getitem__)
        return join(", ", (tr("{count} {level}", count=counts[e], level=tr(str(e))) for e in levels))

    def to_json(self) -> dict[str, Any]:
        return {
            "title": self.title,
            "worst": str(self.worst),
            "summary": self.summary,
            "partial": self.partial,
            "checks": [to_builtins(c, enc_hook=encode_phrase) for c in self.checks],
        }


OnFindings = Callable[[list[Finding]], None]
OnText = Callable[[str], None]


def quiet(_: object) -> None:
    """Ignore progress."""
