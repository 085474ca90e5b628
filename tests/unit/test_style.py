"""Plain English in every text that a person reads: phrases that a tired reader has to read twice are refused."""

from __future__ import annotations

import re

from tests.support.folders import ROOT
from tests.support.texts import PACKAGE, english_templates

# What is refused -> what to write instead.
BANNED: dict[str, str] = {
    r"the answer (comes|does not come)": "Return path OK, Reply is lost",
    r"\bask(s|ed|ing)? (it |them )?again\b": "refresh, retry",
    r"\blook(s|ed)? again\b": "refresh, check again",
    r"\btr(y|ies|ying) again now\b": "retry",
    r"\bis no\b(?! longer)": "Unknown X: name, X not found, is not a",
    r"\bnobody\b": "no pod, no client, or the passive",
    r"\banew\b": "rebuild, again",
    r"\bastray\b": "cannot reach",
    r"\bby way of\b": "through, with",
    r"\b(take|takes|taken) away\b": "clear, remove, hide",
    r"\b(told|tells?|telling)\b": "shows, reports",
    r"\b(says?|said)\b": "reports, printed",
    r"\bknows\b": "has, is not known",
    r"\b(is|are|be|not|more|member|databases) well\b|^well\b": "healthy",
    r"\ball the same\b": "anyway, still",
    r"\bof late\b": "recent",
    r"\bturn(s|ed)? round\b": "reverse, hairpin, loop back",
    r"\bby (its|their) own word\b": "reports itself as",
    r"\bmajority\b": "quorum",
    r"\bthe ways? parts?\b|\bthey part\b": "paths diverge",
    r"\b(is|are|makes?) (much )?trouble\b|\busual trouble\b": "common problem",
    r"\bthe truth\b": "partial result",
    r"\bthrow\b": "drop",
    r"\bmakes? no sense\b": "is invalid",
    r"\bwhat (is|was) wanted\b": "name the thing",
}

# Texts that hold such a phrase for a good reason.
EXCEPTIONS: frozenset[str] = frozenset()


def faults(text: str) -> list[str]:
    """Return what is refused in a text, each with what to write instead."""
    return [
        f"{found[0]!r} (write: {instead})"
        for pattern, instead in BANNED.items()
        if (found := re.search(pattern, text, re.IGNORECASE))
    ]


def test_texts_are_plain_english() -> None:
    texts = english_templates()
    assert len(texts) > 3000
    found = [
        f"{', '.join(wrong)}: {text}" for text in texts if text not in EXCEPTIONS and (wrong := faults(text))
    ]
    assert not found, f"{len(found)} texts:\n" + "\n".join(found)


def test_a_planted_phrase_is_found() -> None:
    assert faults("Clients of the leader go astray.") == ["'astray' (write: cannot reach)"]
    assert faults(":ns is no command here.")
    assert not faults("Unknown command: ns. Press ? for help.")


def test_docstrings_and_comments_are_plain_english() -> None:
    prose = re.compile(r'""".*?"""|(?<=\s)# [^\n]*', re.DOTALL)
    found = [
        f"{path.relative_to(PACKAGE)}: {fault}"
        for path in sorted(PACKAGE.rglob("*.py"))
        for fault in faults(
            re.sub(r"(?i)there\s+is\s+no", "", " | ".join(prose.findall(path.read_text("utf-8"))))
        )
    ]
    assert not found, "\n".join(found)


def test_no_group_has_a_possessive_quantifier() -> None:
    """Use an atomic group instead. In Python 3.11.2 (Debian 12), a failed repetition keeps what it has consumed."""
    paths = (ROOT / "ko_tui").rglob("*.py")
    assert [path.name for path in paths if re.search(r"\)[*+?]\+", path.read_text())] == []
