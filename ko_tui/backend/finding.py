"""Results of checks and operations as data, the same for screens, command line and JSON."""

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


class Check(Struct, frozen=True):
    """One thing that was looked at: what was seen, what it does to people, and what to do next.

    ``key`` is that of its texts, ``checks.KEY.title`` and so on; ``object`` the node, pod or other object that it is
    about, or "".
    """

    severity: Severity
    key: str
    title: str
    evidence: str = ""
    effect: str = ""
    next_step: str = ""
    object: str = ""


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


def found(key: str, /, *cases: str, about: str = "", **facts: object) -> Check:
    """Return the check ``key`` about an object. The case ``many`` applies when the fact ``count`` is not 1."""
    texts = declared(key, ("many" if facts.get("count", 1) != 1 else "", *cases))
    title, evidence, effect, step = (
        text_for(texts[part], **facts) if part in texts else ""
        for part in ("title", "evidence", "effect", "next")
    )
    return Check(Severity(texts["severity"]), key, title, evidence, effect, step, about)


def unread(name: str, why: str, advice: str = "", *, about: str = "") -> Check:
    """Return the check of something that did not answer."""
    return found("unread", about=about, name=name, why=why, advice=advice)


class Report(Struct):
    """All checks of a run."""

    title: str
    checks: list[Check] = field(default_factory=list)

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


OnChecks = Callable[[list[Check]], None]
OnText = Callable[[str], None]


def quiet(_: object) -> None:
    """Ignore progress."""
