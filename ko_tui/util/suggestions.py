"""Suggest the correct spelling of a mistyped word."""

from collections.abc import Iterable

lazy from rapidfuzz import fuzz, process

from ko_tui.texts.i18n import tr


def similar(word: str, candidates: Iterable[str], count: int, cutoff: float) -> list[str]:
    """Return at most ``count`` candidates that have the similarity ``cutoff``, from 0 to 1; the most similar first."""
    ordered = sorted(candidates, reverse=True)  # decides between equals
    found = process.extract(word, ordered, scorer=fuzz.ratio, limit=count, score_cutoff=cutoff * 100)
    return [candidate for candidate, _, _ in found]


def most_similar(word: str, candidates: Iterable[str], cutoff: float = 0.65) -> str:
    """Return the candidate that is most similar to ``word``; "" if none has the similarity ``cutoff``."""
    return "".join(similar(word, candidates, 1, cutoff))


def did_you_mean(suggestion: str) -> str:
    """Return a suggestion as a question; "" for none."""
    return suggestion and tr("Did you mean {near}?", near=suggestion)


def correction(word: str, candidates: Iterable[str], otherwise: str) -> str:
    """Return the question for the most similar candidate; ``otherwise`` if none is similar."""
    return did_you_mean(most_similar(word, candidates)) or otherwise
