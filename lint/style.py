"""Refuse phrases that a tired reader has to read twice, in texts, docstrings and comments: ``python -m lint.style``."""

import re
import sys
from collections.abc import Iterator
from pathlib import Path

from lint.limits import PACKAGE
from lint.translations import po_path, read_catalog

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
_PROSE = re.compile(r'""".*?"""|(?<=\s)# [^\n]*', re.DOTALL)


def faults(text: str) -> list[str]:
    """Return what is refused in a text, each with what to write instead."""
    return [
        f"{found[0]!r} (write: {instead})"
        for pattern, instead in BANNED.items()
        if (found := re.search(pattern, text, re.IGNORECASE))
    ]


def violations(package: Path) -> Iterator[str]:
    """Yield a message for each refused phrase."""
    for message in read_catalog(po_path("zh")):
        yield from (f"{fault}: {message.id}" for fault in faults(str(message.id)))
    for path in sorted(package.rglob("*.py")):
        source = path.read_text("utf-8")
        prose = re.sub(r"(?i)there\s+is\s+no", "", " | ".join(_PROSE.findall(source)))
        yield from (f"{path.relative_to(package)}: {fault}" for fault in faults(prose))


if __name__ == "__main__":
    sys.exit("\n".join(violations(PACKAGE)) or 0)
